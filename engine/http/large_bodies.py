"""Bounds the memory of large HTTP responses that clients have not read yet."""

import asyncio

from starlette.responses import Response
from starlette.types import Receive, Scope, Send

from engine.http.protocol import ABORT

UNSENT_BYTES_MAX = 16 * 1024 * 1024
CHUNK_BYTES = 128 * 1024
STALL_S = 2.0
"""While a request waits for memory, a client that accepts no chunk for this time is disconnected."""


class LargeBodies:
    """The bodies that a group of routes is sending. They call `wait_for_room` before building one, under a lock."""

    def __init__(self) -> None:
        self._sending: dict[_LargeResponse, Scope] = {}
        self._freed = asyncio.Event()

    async def wait_for_room(self) -> None:
        """Wait until the bodies being sent take at most `UNSENT_BYTES_MAX`."""
        while sum(len(each.body) for each in self._sending) > UNSENT_BYTES_MAX:
            before = {each: each.sent_bytes for each in self._sending}
            self._freed.clear()
            try:
                await asyncio.wait_for(self._freed.wait(), STALL_S)
            except TimeoutError:
                for each, scope in tuple(self._sending.items()):
                    if each.sent_bytes == before.get(each):
                        scope[ABORT]()

    def response(self, body: bytes, media_type: str) -> Response:
        """Return a response whose body, if large, is counted until it is sent."""
        if len(body) <= CHUNK_BYTES:
            return Response(body, media_type=media_type)
        return _LargeResponse(body, media_type, self._sending, self._freed)


class _LargeResponse(Response):
    """A response that is sent in chunks, because the transport would buffer a whole body without waiting."""

    def __init__(
        self, body: bytes, media_type: str, sending: "dict[_LargeResponse, Scope]", freed: asyncio.Event
    ) -> None:
        super().__init__(body, media_type=media_type)
        self._sending = sending
        self._freed = freed
        self.sent_bytes = 0

    async def __call__(self, scope: Scope, _receive: Receive, send: Send) -> None:
        self._sending[self] = scope
        try:
            await send({"type": "http.response.start", "status": 200, "headers": self.raw_headers})
            while chunk := self.body[self.sent_bytes : self.sent_bytes + CHUNK_BYTES]:
                self.sent_bytes += len(chunk)
                more = self.sent_bytes < len(self.body)
                await send({"type": "http.response.body", "body": chunk, "more_body": more})
        finally:
            del self._sending[self]
            self._freed.set()
