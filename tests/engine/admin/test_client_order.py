"""Which Kafka clients `GET /v1/security/clients` lists, and in which order."""

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from engine.admin.routes import clients as route
from engine.admin.services.clients import ClientView


@pytest.mark.parametrize(
    ("limit", "expected"), [(3, ["idle", "busy", "closed"]), (2, ["idle", "busy"]), (1, ["busy"])]
)
def test_traffic_neither_reorders_clients_nor_displaces_connected_ones(monkeypatch, limit, expected):
    blank = ClientView(**dict.fromkeys(ClientView._fields, ""))._replace(tls=False)
    groups = [
        (blank._replace(client_id=name), connections, 0, {"request_count": requests})
        for name, connections, requests in (("idle", 1, 0), ("busy", 1, 5), ("closed", 0, 9))
    ]
    clients = SimpleNamespace(connected=AsyncMock(return_value=groups), traffic=dict)
    monkeypatch.setattr(route, "LISTED_MAX", limit)
    report = asyncio.run(
        route.list_clients(SimpleNamespace(node_id=0), clients, SimpleNamespace(listed=list))
    )
    assert [each["client_id"] for each in report["kafka"]] == expected
