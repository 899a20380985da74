"""Bounds the memory of large HTTP responses that clients have not read yet."""

import asyncio
import time
from contextlib import suppress

from starlette.responses import Response
from starlette.types import Message, Receive, Scope, Send

from engine.http.protocol import ABORT

UNSENT_BYTES_MAX = 16 * 1024 * 1024
CHUNK_BYTES = 128 * 1024
STALL_S = 60.0
"""When memory is short, a client that has accepted no chunk for this time is disconnected. Progress shows only once
much of the socket buffer, which can hold several MiB, has drained."""
POLL_S = 0.25


def lifting_deadline(send: Send, deadline: asyncio.Timeout) -> Send:
    """Wrap `send` so that `deadline` does not cover sending a large body, which takes long on a slow link."""

    async def lifting(message: Message) -> None:
        if message.get("more_body") and not deadline.expired():
            deadline.reschedule(None)
        await send(message)

    return lifting


class LargeBodies:
    """The bodies that a group of routes is sending. They call `wait_for_room` before building one, under a lock."""

    def __init__(self) -> None:
        self._sending: dict[_LargeResponse, Scope] = {}
        self._freed = asyncio.Event()

    async def wait_for_room(self) -> None:
        """Wait until at most `UNSENT_BYTES_MAX` are unsent, excluding the largest body, which may exceed it alone."""
        self._abort_stalled()
        while not self._has_room():
            self._freed.clear()
            with suppress(TimeoutError):
                await asyncio.wait_for(self._freed.wait(), POLL_S)
            self._abort_stalled()

    def _has_room(self) -> bool:
        unsent: dict[int, int] = {}  # a shared body counts once, for its slowest reader
        for each in self._sending:
            unsent[id(each.body)] = max(unsent.get(id(each.body), 0), len(each.body) - each.sent_bytes)
        return sum(sorted(unsent.values())[:-1]) <= UNSENT_BYTES_MAX

    def _abort_stalled(self) -> None:
        # A body stays in memory whole, however little of it is unsent.
        if sum({id(each.body): len(each.body) for each in self._sending}.values()) > UNSENT_BYTES_MAX:
            for each, scope in tuple(self._sending.items()):
                if time.monotonic() - each.progressed_at >= STALL_S:
                    scope[ABORT]()

    def response(self, body: bytes, media_type: str) -> Response:
        """Return a response whose body, if large, is counted until it is sent."""
        if len(body) <= CHUNK_BYTES:
            return Response(body, media_type=media_type)
        return _LargeResponse(body, media_type, self._sending, self._freed)


class _LargeResponse(Response):
    """A response that is sent in chunks, because the transport would buffer a whole body without waiting."""

    def __init__(
        self, body: bytes, media_type: str, sending: dict[_LargeResponse, Scope], freed: asyncio.Event
    ) -> None:
        super().__init__(body, media_type=media_type)
        self._sending = sending
        self._freed = freed
        self.sent_bytes = 0
        self.progressed_at = time.monotonic()

    async def __call__(self, scope: Scope, _receive: Receive, send: Send) -> None:
        self._sending[self] = scope
        try:
            await send({"type": "http.response.start", "status": 200, "headers": self.raw_headers})
            while chunk := self.body[self.sent_bytes : self.sent_bytes + CHUNK_BYTES]:
                self.sent_bytes += len(chunk)
                self.progressed_at = time.monotonic()
                more = self.sent_bytes < len(self.body)
                await send({"type": "http.response.body", "body": chunk, "more_body": more})
        finally:
            del self._sending[self]
            self._freed.set()
