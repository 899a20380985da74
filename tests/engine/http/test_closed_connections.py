"""Closed HTTPS connections release their TLS buffers without the garbage collector."""

import asyncio
import socket
import ssl
import struct

import pytest
import uvloop
from starlette.applications import Starlette
from starlette.responses import Response
from starlette.routing import Route

from engine.http.hosts import KnownHosts
from engine.http.server import HttpListener, HttpServer
from engine.net.acceptor import ListenerTls, TlsMode
from engine.security.contexts import server_context
from tests.support.data.authority import SERVER, Authority
from tests.support.tls_objects import tls_objects
from tests.support.waiting import WAIT_SECONDS_MAX, until

GET = b"GET /%b HTTP/1.1\r\nHost: localhost\r\n\r\n"
REQUESTS = {
    "complete": GET % b"",
    "not found": GET % b"missing",
    "pipelined": GET % b"" + GET % b"?wait" + GET % b"",
    "invalid": b"\0\r\n\r\n",
}


async def respond(request):
    while request.url.query and not request.scope["engine.lost"]():  # noqa: ASYNC110  # there is no event
        await asyncio.sleep(0.001)
    return Response()


@pytest.mark.parametrize("reset", [False, True])
@pytest.mark.parametrize("name", REQUESTS)
def test_a_closed_connection_is_freed_without_the_collector(tmp_path, name, reset):
    authority = Authority()
    context = server_context(*authority.issue(tmp_path, "CN=server", "localhost", usages=[SERVER]))
    client = ssl.create_default_context(cadata=authority.certificate)

    def exchange(address):
        plain = socket.create_connection(address, WAIT_SECONDS_MAX)
        with client.wrap_socket(plain, server_hostname="localhost") as sock:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", reset, 0))
            sock.sendall(REQUESTS[name])
            return sock.recv(1000)

    async def scenario():
        server = HttpServer("Admin API", KnownHosts())
        tls = ListenerTls(mode=TlsMode.TLS_ONLY, context=context)
        server.bind([HttpListener(name="", host="127.0.0.1", port=0, tls=tls)])
        server.serve_lazily(lambda: Starlette(routes=[Route("/", respond)]))
        try:
            with tls_objects(context) as objects:
                assert (await asyncio.to_thread(exchange, server.addresses[0])).startswith(b"HTTP/1.1")
                assert objects.created == 1
                await until(lambda: not objects.alive)
        finally:
            await server.stop(0)

    uvloop.run(scenario())
