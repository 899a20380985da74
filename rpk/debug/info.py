"""`rpk debug info`, which sent telemetry in early releases of Redpanda's rpk and does nothing in later ones."""

from typing import Annotated

from typer import Option

from rpk.config.run import current


def command(send: Annotated[bool, Option("--send", hidden=True)] = False) -> None:
    """Do nothing (kept for compatibility)."""
    del send
    current().out.no_effect(
        "rpk debug info", "nothing is collected or sent; use rpk debug bundle to collect diagnostics"
    )
