"""Registrations at a broker that has yet to learn of a change of permissions."""

import asyncio
import json
from types import SimpleNamespace
from unittest.mock import AsyncMock, MagicMock, Mock

import pytest

from engine.metrics.http import HttpMetrics
from engine.registry.app import Service, registry_app
from engine.registry.table import Table
from tests.support.fakes.freshness import FakeFreshness


async def register(before, after, *, is_new):
    """Return the status, and whether the broker caught up. `before` and `after` name what is denied."""
    denied, freshness = [before], FakeFreshness()
    freshness.on_catch_up = lambda: denied.append(after)
    acls = SimpleNamespace(strict=True, allows=lambda _operation, _resource, name: name != denied[-1])
    auth = Mock(login_required=lambda _: denied[-1] == "login", acls_of=lambda *_: acls)

    async def store(_subject, request, before_write):
        if is_new:
            await before_write()
        return SimpleNamespace(id=1, schema=request.schema)

    registry = Mock(table=AsyncMock(return_value=Table()), register=store)
    parts = {name: Mock() for name in Service._fields}
    parts |= {"metrics": HttpMetrics(), "audit": MagicMock(is_enabled=lambda: False)}
    service = Service(**parts)._replace(registry=registry, auth=auth, freshness=freshness)
    path = "/subjects/subject/versions"
    scope = {"type": "http", "method": "POST", "path": path, "raw_path": path.encode(), "query_string": b""}
    scope["headers"] = [(b"content-type", b"application/json")]
    body = {"schema": '"string"', "references": [{"name": "r", "subject": "reference", "version": 1}]}
    received, sent = asyncio.Queue(), asyncio.Queue()
    received.put_nowait({"type": "http.request", "body": json.dumps(body).encode()})
    await registry_app(service)()(scope, received.get, sent.put)
    return sent.get_nowait()["status"], len(denied) > 1


@pytest.mark.parametrize("denied", ["login", "subject", "reference"])
@pytest.mark.parametrize("is_new", [False, True])
def test_new_permission_applies(denied, is_new):
    assert asyncio.run(register(denied, None, is_new=is_new)) == (200, True)


@pytest.mark.parametrize(("denied", "status"), [("login", 401), ("subject", 403), ("reference", 403)])
def test_missing_or_revoked_permission_denies(denied, status):
    assert asyncio.run(register(denied, denied, is_new=False))[0] == status
    assert asyncio.run(register(None, denied, is_new=True))[0] == status


def test_known_schema_does_not_wait():
    assert asyncio.run(register(None, None, is_new=False)) == (200, False)
