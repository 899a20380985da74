"""Helpers shared by the `rpk security user` commands."""

from rpk.client.users import MECHANISMS
from rpk.out.errors import UsageError


def parse_mechanism(text: str) -> str:
    """Return the canonical name of a SCRAM mechanism. Raises UsageError for an unknown one."""
    mechanism = text.upper()
    if mechanism not in MECHANISMS:
        raise UsageError(f"unknown --mechanism {text}", hint=f"use one of {', '.join(MECHANISMS)}")
    return mechanism
