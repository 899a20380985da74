"""The helper process that makes HTTP requests for a transform; the worker itself has no network access.

The helper runs no user code and connects only to the allowed hosts, even if the worker is compromised. It
exits with the worker. Messages are `engine.base.frames` frames:

    worker → caller   {id, method, url, headers, timeout_ms}   request body
    caller → worker   {id, status, headers} or {id, error}     response body
"""

import asyncio
import json
import os
import signal
import socket
from collections.abc import Sequence
from contextlib import suppress
from typing import Any
from urllib.parse import SplitResult, urlsplit

import h11

from engine.base.frames import LENGTHS, pack
from engine.model.host_port import host_and_port
from engine.transforms.worker.sandbox import kernel
from engine.transforms.worker.sandbox.enter import enter_caller

CALLS_MAX = 32
"""Maximum number of requests in flight; the worker queues the rest."""
RESPONSE_BYTES_MAX = 4 << 20
REQUEST_BYTES_MAX = 4 << 20
HEAD_BYTES_MAX = 64 << 10
FRAME_BYTES_MAX = REQUEST_BYTES_MAX + (1 << 20)
READ_BYTES = 64 << 10
RETRIES_MAX, RETRY_DELAY_S = 3, 0.1
"""Retry count and delay for a busy service that resets new connections."""
RESERVED_HEADERS = frozenset(
    {b"host", b"content-length", b"transfer-encoding", b"connection", b"upgrade", b"expect"}
)
"""Transport-level headers, which user code may not set."""

Address = tuple[str, int]


class _CallRejected(Exception):
    """A request is not allowed, or its response is unacceptable."""


class _Connection:
    """An HTTP/1.1 connection that carries one request at a time."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer
        self._http = h11.Connection(h11.CLIENT, max_incomplete_event_size=HEAD_BYTES_MAX)
        self.nothing_received = True
        """Whether no bytes have been received for the last request."""

    async def call(self, request: h11.Request, body: bytes) -> tuple[h11.Response, bytes]:
        """Send a request and return the complete response."""
        self.nothing_received = True
        for part in (request, h11.Data(data=body), h11.EndOfMessage()):
            self._writer.write(self._http.send(part) or b"")
        await self._writer.drain()
        response, parts, size = None, [], 0
        while True:
            event = self._http.next_event()
            if event is h11.NEED_DATA:
                data = await self._reader.read(READ_BYTES)
                self.nothing_received = self.nothing_received and not data
                self._http.receive_data(data)
            elif isinstance(event, h11.Response):
                response = event
            elif isinstance(event, h11.Data):
                size += len(event.data)
                if size > RESPONSE_BYTES_MAX:
                    raise _CallRejected(f"the response exceeds {RESPONSE_BYTES_MAX} bytes")
                parts.append(bytes(event.data))
            elif isinstance(event, h11.EndOfMessage) and response is not None:
                return response, b"".join(parts)
            elif not isinstance(event, h11.InformationalResponse):
                raise _CallRejected("the service closed the connection without a response")

    def is_reusable(self) -> bool:
        """Prepare the connection for another request; return False if it cannot be reused."""
        if self._http.our_state is not h11.DONE or self._http.their_state is not h11.DONE:
            return False
        self._http.start_next_cycle()
        return True

    def close(self) -> None:
        """Abort the connection, even with a request in flight."""
        self._writer.transport.abort()


class _Caller:
    def __init__(self, allowed: Sequence[str]) -> None:
        self._allowed = frozenset(map(host_and_port, allowed))
        self._idle: dict[Address, list[_Connection]] = {}

    async def perform(self, head: dict[str, Any], body: bytes) -> tuple[dict[str, Any], bytes]:
        """Perform one HTTP request and return the head and body of the frame for the worker."""
        timeout_ms = int(head["timeout_ms"])
        try:
            async with asyncio.timeout(timeout_ms / 1000):
                response, data = await self._call(head, body)
        except TimeoutError:
            return {"id": head["id"], "error": f"no answer after {timeout_ms} ms"}, b""
        except OSError as error:
            return {"id": head["id"], "error": error.strerror or str(error)}, b""
        except (_CallRejected, h11.ProtocolError, ValueError) as error:
            return {"id": head["id"], "error": str(error)}, b""
        headers = [(name.decode("latin-1"), value.decode("latin-1")) for name, value in response.headers]
        return {"id": head["id"], "status": response.status_code, "headers": headers}, data

    async def _call(self, head: dict[str, Any], body: bytes) -> tuple[h11.Response, bytes]:
        url = urlsplit(head["url"])
        if url.scheme != "http" or not url.hostname:
            raise _CallRejected("the address must begin with http://HOST")
        address = url.hostname, url.port or 80
        if address not in self._allowed:
            host = f"[{address[0]}]" if ":" in address[0] else address[0]
            raise _CallRejected(f"this host is not allowed: deploy with --allow-host {host}:{address[1]}")
        request = _request(head, url, body)
        idle = self._idle.setdefault(address, [])
        retries = RETRIES_MAX
        while True:
            is_used = bool(idle)
            connection = idle.pop() if idle else _Connection(*await asyncio.open_connection(*address))
            try:
                result = await connection.call(request, body)
            except OSError, _CallRejected:
                connection.close()
                if not connection.nothing_received or not (is_used or retries):
                    raise
                if not is_used:  # a reused connection may just have been closed while idle: retry for free
                    retries -= 1
                    await asyncio.sleep(RETRY_DELAY_S)
            except BaseException:
                connection.close()
                raise
            else:
                if connection.is_reusable():
                    idle.append(connection)
                else:
                    connection.close()
                return result


def _request(head: dict[str, Any], url: SplitResult, body: bytes) -> h11.Request:
    headers = [(name.encode("latin-1"), value.encode("latin-1")) for name, value in head["headers"]]
    for name, _ in headers:
        if name.lower() in RESERVED_HEADERS:
            raise _CallRejected(f"the header {name.decode('latin-1')} is set automatically: omit it")
    target = (url.path or "/") + (f"?{url.query}" if url.query else "")
    host = url.netloc.rpartition("@")[2]
    return h11.Request(
        method=head["method"],
        target=target.encode("ascii"),
        headers=[("Host", host), ("Content-Length", str(len(body))), *headers],
    )


async def _serve(connection: socket.socket, allowed: Sequence[str]) -> None:
    caller = _Caller(allowed)
    reader, writer = await asyncio.open_unix_connection(sock=connection)
    slots = asyncio.Semaphore(CALLS_MAX)
    calls: set[asyncio.Task[None]] = set()

    async def serve(head: dict[str, Any], body: bytes) -> None:
        writer.writelines(pack(*await caller.perform(head, body)))
        await writer.drain()
        slots.release()

    while True:
        await slots.acquire()
        size, head_size = LENGTHS.unpack(await reader.readexactly(LENGTHS.size))
        if size > FRAME_BYTES_MAX:
            return  # the worker broke the protocol
        frame = await reader.readexactly(size)
        task = asyncio.create_task(serve(json.loads(frame[:head_size]), frame[head_size:]))
        calls.add(task)
        task.add_done_callback(calls.discard)


def start_caller(allowed: Sequence[str]) -> int:
    """Fork the helper and return the descriptor connected to it. Call before sandboxing or starting threads."""
    ours, theirs = socket.socketpair()
    parent = os.getpid()
    if os.fork():
        theirs.close()
        return ours.detach()
    status = 1
    try:
        kernel.die_with_parent(signal.SIGKILL)
        if os.getppid() == parent:
            kept = theirs.fileno()
            os.closerange(3, kept)
            os.closerange(kept + 1, os.sysconf("SC_OPEN_MAX"))
            enter_caller([host_and_port(each)[1] for each in allowed])
            with suppress(EOFError, ConnectionError):
                asyncio.run(_serve(theirs, allowed))
            status = 0
    finally:
        os._exit(status)
