"""The routing of an HTTP request, for every need and state of the metadata (ADR 69)."""

import asyncio
from types import SimpleNamespace

import pytest
from starlette.requests import Request
from starlette.responses import Response

from engine.controller.standing import LeaderReport
from engine.http.fence import Fence, Need
from engine.node.http_forwarding import PROXY, HttpForwarder
from engine.rpc.errors import CallTimeout
from tests.support.fakes.freshness import FakeFreshness
from tests.support.fakes.memory_network import MemoryHub

HERE, LEADER = 201, 202
"""The status with which each broker responds."""
OBSTACLES = {
    "plaintext RPC": {"is_rpc_plain": True},
    "another policy": {"leader_policy": "none"},
    "large body": {"body": bytes(101)},
}


async def post(
    need,
    *,
    is_fenced=True,
    is_outdated=True,
    status=HERE,
    is_rpc_plain=False,
    leader_policy="basic",
    body=b"x",
    is_lost=False,
):
    """Send an HTTPS request through the fence, and return its status."""

    def responding(code):
        async def app(scope, receive, send):
            assert await Request(scope, receive).body() == body
            await Response(status_code=code)(scope, receive, send)

        return app

    async def time_out(*_arguments, **_options):
        raise CallTimeout("no response")

    hub, freshness, api = MemoryHub(), FakeFreshness(), PROXY._replace(body_bytes_max=100)
    freshness.is_fenced, freshness.has_outdated_access = is_fenced, is_outdated
    freshness.leader_report = lambda: LeaderReport(2, 1)
    network, tls = hub.node(1), SimpleNamespace(accepts_plaintext=is_rpc_plain)
    if is_lost:
        network.call = time_out
    HttpForwarder(api, FakeFreshness(), hub.node(2), tls, {20: leader_policy}).serving(
        lambda: responding(LEADER)
    )()
    await asyncio.sleep(0)
    forward = HttpForwarder(api, freshness, network, tls, {10: "basic"}).forward
    fence = Fence(
        responding(status), freshness, lambda *_: need, lambda _, code, text: Response(text, code), forward
    )
    scope = {"type": "http", "method": "POST", "scheme": "https", "path": "/", "raw_path": b"/"}
    scope |= {"query_string": b"", "headers": [], "client": None, "server": ("", 10)}
    received, sent = asyncio.Queue(), asyncio.Queue()
    received.put_nowait({"type": "http.request", "body": body})
    await fence(scope, received.get, sent.put)
    assert sent.qsize() == 2
    return sent.get_nowait()["status"]


@pytest.mark.parametrize("obstacle", OBSTACLES)
@pytest.mark.parametrize(
    ("need", "is_outdated", "if_forwardable", "otherwise"),
    [
        (Need.NOTHING, True, HERE, HERE),
        (Need.LOCAL_ACCESS, False, HERE, HERE),
        (Need.LOCAL_ACCESS, True, 503, 503),
        (Need.ACCESS, False, LEADER, HERE),
        (Need.ACCESS, True, LEADER, 503),
        (Need.UNFENCED, False, LEADER, 503),
        (Need.UNFENCED, True, LEADER, 503),
        (Need.CURRENT, False, LEADER, 503),
        (Need.CURRENT, True, LEADER, 503),
    ],
)
def test_request_routing_of_a_fenced_broker(need, is_outdated, if_forwardable, otherwise, obstacle):
    assert asyncio.run(post(need, is_outdated=is_outdated)) == if_forwardable
    assert asyncio.run(post(need, is_outdated=is_outdated, **OBSTACLES[obstacle])) == otherwise


@pytest.mark.parametrize("status", [401, 403])
def test_only_current_permissions_deny_fatally(status):
    assert asyncio.run(post(Need.ACCESS, is_fenced=False, is_outdated=False, status=status)) == status
    assert asyncio.run(post(Need.ACCESS, is_fenced=False, status=status)) == LEADER
    assert asyncio.run(post(Need.LOCAL_ACCESS, is_fenced=False, status=status)) == 503


def test_write_with_a_lost_response_is_not_served_again():
    assert asyncio.run(post(Need.ACCESS, is_outdated=False, is_lost=True)) == 504
