"""Sends HTTP responses, and detects clients that disconnect or stop reading."""

import asyncio
from collections.abc import AsyncGenerator, Callable, Coroutine, Iterable
from contextlib import aclosing
from typing import TYPE_CHECKING, NamedTuple

from engine.base.tasks import end_tasks
from engine.proxy.records import CONTROL

if TYPE_CHECKING:
    from starlette.types import Receive, Scope, Send

    from engine.proxy.budget import Budget

SEND_SECONDS_MAX = 60.0
"""Timeout for sending a response or one chunk of a stream; slower clients are disconnected."""


class ClientDisconnected(Exception):
    """The client disconnected before the response was sent."""


class Response(NamedTuple):
    """A complete HTTP response."""

    status: int = 200
    body: bytes = b""
    kind: str = CONTROL
    headers: tuple[tuple[bytes, bytes], ...] = ()
    delay_s: float = 0.0
    """Throttle time before the response is sent, if the client exceeded its quota."""


class Stream(NamedTuple):
    """A streaming response."""

    chunks: AsyncGenerator[bytes]
    end: Callable[[], None]
    """Must be called once, when the stream ends."""


async def while_connected[T](receive: Receive, work: Coroutine[object, object, T]) -> T:
    """Await `work`, but cancel it and raise `ClientDisconnected` if the client disconnects. The body must have been read."""

    async def wait_for_disconnect() -> None:
        while (await receive())["type"] != "http.disconnect":
            pass

    task, watch = asyncio.ensure_future(work), asyncio.ensure_future(wait_for_disconnect())
    try:
        await asyncio.wait((task, watch), return_when=asyncio.FIRST_COMPLETED)
        if not task.done():
            raise ClientDisconnected
        return task.result()
    finally:
        for each in (watch, task):
            if not each.done():
                await end_tasks(each)


class Sender:
    """Sends the response to one request."""

    def __init__(
        self, scope: Scope, send: Send, budget: Budget, extra_headers: Iterable[tuple[bytes, bytes]]
    ) -> None:
        self._scope = scope
        self._send = send
        self._budget = budget
        self._extra_headers = extra_headers
        self.fairness_key = ""
        """The `Client.fairness_key` that the response's memory is charged to."""
        self.on_start: Callable[[], None] | None = None
        """Called when the response starts."""
        self.status = 0
        """The response status; 0 until the response starts."""

    async def send(self, response: Response) -> bool:
        """Send a response and wait for the write buffer to drain. Return False if the client disconnected."""
        from engine.http.protocol import LOST

        self.status = response.status
        if self.on_start is not None:
            self.on_start()
        headers = [*response.headers, *self._extra_headers, (b"cache-control", b"no-store")]
        if response.status != 204:
            headers += [
                (b"content-type", response.kind.encode()),
                (b"content-length", str(len(response.body)).encode()),
            ]
        send = self._send
        with self._budget.request(self.fairness_key) as reservation:
            reservation.keep(len(response.body))
            if response.delay_s:
                await asyncio.sleep(response.delay_s)
            try:
                async with asyncio.timeout(SEND_SECONDS_MAX):
                    await send({"type": "http.response.start", "status": response.status, "headers": headers})
                    await send({"type": "http.response.body", "body": response.body, "more_body": True})
                    await send(
                        {"type": "http.response.body", "body": b"", "more_body": True}
                    )  # waits for the drain
                    is_lost = self._scope[
                        LOST
                    ]()  # checked now, because the server may close the connection after the response
                    await send({"type": "http.response.body", "body": b"", "more_body": False})
            except TimeoutError:
                self.abort()
                return False
        return not is_lost

    async def send_stream(self, stream: Stream) -> None:
        """Send a stream until it ends."""
        headers = [
            *self._extra_headers,
            (b"content-type", b"text/event-stream"),
            (b"cache-control", b"no-store"),
            (b"x-accel-buffering", b"no"),  # disables buffering in nginx
        ]
        send = self._send
        try:
            async with asyncio.timeout(SEND_SECONDS_MAX) as limit:
                await send({"type": "http.response.start", "status": 200, "headers": headers})
                async with aclosing(stream.chunks) as chunks:
                    async for chunk in chunks:
                        limit.reschedule(asyncio.get_running_loop().time() + SEND_SECONDS_MAX)
                        await send({"type": "http.response.body", "body": chunk, "more_body": True})
                        limit.reschedule(None)
                await send({"type": "http.response.body", "body": b"", "more_body": False})
        except TimeoutError:
            self.abort()

    def abort(self) -> None:
        """Abort the connection, because a partly sent response cannot be replaced with an error."""
        from engine.http.protocol import ABORT

        self._scope[ABORT]()
