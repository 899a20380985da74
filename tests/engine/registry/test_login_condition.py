"""Which rejected registry requests count as failed logins."""

import asyncio
from types import SimpleNamespace

import pytest

from engine.base.conditions import TABLE
from engine.registry.access import caller
from engine.registry.conditions import LOGIN_FAILED
from engine.registry.errors import RegistryError


@pytest.mark.parametrize(
    ("headers", "expected"), [([], []), ([(b"authorization", b"Bearer token")], [LOGIN_FAILED])]
)
def test_only_rejected_credentials_are_reported(monkeypatch, headers, expected):
    rules = SimpleNamespace(tokens=lambda: False, login_required=lambda _port: True)
    for now in (0.0, LOGIN_FAILED.after_s):
        monkeypatch.setattr(TABLE, "_monotonic", lambda now=now: now)
        with pytest.raises(RegistryError, match="authentication is required"):
            asyncio.run(caller(rules, {"headers": headers, "client": ("10.0.0.7", 4000)}))
    assert [each.kind for each in TABLE.active()] == expected
