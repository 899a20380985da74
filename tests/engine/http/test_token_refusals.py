"""The Schema Registry and the HTTP Proxy record why they refuse a token, and do not tell the client."""

import asyncio
from types import SimpleNamespace

import pytest

from engine.base.conditions import TABLE
from engine.proxy.app import _Application
from engine.proxy.errors import ProxyError
from engine.registry.access import caller
from engine.registry.errors import RegistryError
from engine.security.errors import LoginFailed


async def reject(_token):
    raise LoginFailed("the audience is api://default")


def log_in_to_proxy(rules, scope):
    service = SimpleNamespace(logins=rules, settings=SimpleNamespace(client=None))
    return _Application._authenticate(SimpleNamespace(_service=service), scope)


@pytest.mark.parametrize("log_in", [caller, log_in_to_proxy])
@pytest.mark.parametrize(
    ("accepts_tokens", "cause", "setting"),
    [(True, "api://default", "oidc_token_audience"), (False, "does not include OIDC", "http_authentication")],
)
def test_the_condition_has_the_reason(monkeypatch, log_in, accepts_tokens, cause, setting):
    rules = SimpleNamespace(tokens=lambda: accepts_tokens, login_required=lambda _: True, check_token=reject)
    scope = {"headers": [(b"authorization", b"Bearer secret")], "client": ("10.0.0.7", 4000)}
    for now in (0.0, 5.0):
        monkeypatch.setattr(TABLE, "_monotonic", lambda now=now: now)
        with pytest.raises((RegistryError, ProxyError)) as refusal:
            asyncio.run(log_in(rules, scope))
    (condition,) = TABLE.active()
    assert cause in condition.cause
    assert setting in condition.fix
    assert cause not in refusal.value.message
    assert "wrong password" not in refusal.value.message
