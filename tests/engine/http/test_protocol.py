"""HTTP/1.1 parsing of requests that are split at arbitrary positions."""

import asyncio

import pytest
from uvicorn import Config
from uvicorn.server import ServerState

from engine.base.conditions import TABLE
from engine.http.protocol import BoundedProtocol

UPGRADE_HEADERS = (
    b"Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAEAAEAAAAIAAAAB\r\n"
)
"""The upgrade headers that Java's HttpClient and ``curl --http2`` send."""


async def echo(scope, receive, send):
    """Respond with the request's content."""
    body, more = b"", True
    while more:
        message = await receive()
        body, more = body + message.get("body", b""), message.get("more_body", False)
    response = b"%s %s=%s;" % (scope["method"].encode(), scope["raw_path"], body)
    headers = [(b"content-length", b"%d" % len(response))]
    await send({"type": "http.response.start", "status": 200, "headers": headers})
    await send({"type": "http.response.body", "body": response})


async def response_bodies(pieces, count, limit=None):
    """Return the bodies of the responses on one connection."""
    config = Config(echo, log_config=None, lifespan="off", ws="none", limit_concurrency=limit)
    config.load()
    loop = asyncio.get_running_loop()
    server = await loop.create_server(
        lambda: BoundedProtocol(config, ServerState(), {}, loop), "127.0.0.1", 0
    )
    async with server:
        reader, writer = await asyncio.open_connection(*server.sockets[0].getsockname())
        writer.get_extra_info("socket").setsockopt(6, 1, 1)  # each piece is sent as it is written
        for piece in pieces:
            writer.write(piece)
            await asyncio.sleep(0.002)
        bodies = []
        while len(bodies) < count:
            head = await asyncio.wait_for(reader.readuntil(b"\r\n\r\n"), 30)
            (length,) = (
                int(line[15:]) for line in head.split(b"\r\n") if line.startswith(b"content-length:")
            )
            bodies.append(await reader.readexactly(length))
        writer.close()
        return bodies


PUT = b"PUT /a?b=c HTTP/1.1\r\nHost: x\r\n%sContent-Length: 5\r\n\r\nhello"
POST = b"POST /d HTTP/1.1\r\nHost: x\r\n%sTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n2\r\nde\r\n0\r\n\r\n"
GET = b"GET /e HTTP/1.1\r\nHost: x\r\n%s\r\n"
ALL_REQUESTS = b"".join(request % offer for offer in (UPGRADE_HEADERS, b"") for request in (PUT, POST, GET))
EXPECTED = [b"PUT /a=hello;", b"POST /d=abcde;", b"GET /e=;"] * 2


@pytest.mark.parametrize("size", [len(ALL_REQUESTS), 211, 50, 7])
def test_http2_upgrade_offer_is_ignored(size):
    pieces = [ALL_REQUESTS[at : at + size] for at in range(0, len(ALL_REQUESTS), size)]
    assert asyncio.run(response_bodies(pieces, len(EXPECTED))) == EXPECTED


def test_pipelined_upgrade_offers_all_get_responses():
    assert asyncio.run(response_bodies([GET % UPGRADE_HEADERS * 1500], 1500)) == [b"GET /e=;"] * 1500


@pytest.mark.parametrize("hosts", [b"", b"Host: x\r\nHost: x\r\n", b"Host: x\r\nHost: y\r\n"])
def test_request_without_exactly_one_host_header_is_served(hosts):
    assert asyncio.run(response_bodies([b"GET /e HTTP/1.1\r\n%s\r\n" % hosts], 1)) == [b"GET /e=;"]


def test_request_beyond_the_connection_limit_is_a_condition():
    assert asyncio.run(response_bodies([GET % b""], 1, limit=2)) == [b"GET /e=;"]
    assert TABLE.active() == []
    assert asyncio.run(response_bodies([GET % b""], 1, limit=1)) == [b"Service Unavailable"]
    assert [each.kind.name for each in TABLE.active()] == ["http_connection_limit"]
