"""Runs blocking operations on a bounded number of threads, and streams their events."""

import asyncio
import logging
from collections import Counter
from collections.abc import Callable, Generator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import msgspec
from starlette.responses import Response
from starlette.types import Receive, Scope, Send

from rpk.console.call import error_json
from rpk.out.errors import InternalError, RpkError, TransientError

logger = logging.getLogger(__name__)

SEND_S = 30.0
"""The send timeout, after which a browser that does not read its stream is disconnected."""

Events = Generator[Mapping[str, object] | None]
"""The events of a streaming operation. It yields at least every second (None without an event), so that it
can be canceled.
"""
StopCheck = Callable[[], RpkError | None]
"""A check that returns an error if a stream must stop, and otherwise None."""


def as_error(failure: Exception) -> RpkError:
    """Convert an exception to the error sent to the browser, and log it if it is a bug."""
    if isinstance(failure, RpkError):
        return failure
    logger.error("a console request failed", exc_info=failure)
    return InternalError("the console failed on this request", hint="its standard error has the details")


class Workers:
    """A pool of threads that refuses work beyond `admitted_max` running or queued tasks. Event loop only.

    `per_user_max` limits the streams of one user, so that nobody can fill the pool alone.
    """

    def __init__(
        self, work_name: str, threads: int, admitted_max: int, per_user_max: int | None = None
    ) -> None:
        self._work_name = work_name
        self._pool = ThreadPoolExecutor(threads, "console")
        self._admitted_max = admitted_max
        self._per_user_max = per_user_max or admitted_max
        self._admitted: Counter[str | None] = Counter()

    def run[T](self, work: Callable[[], T]) -> asyncio.Future[T]:
        """Start `work` and return its future. Raises TransientError, without starting it, if the pool is full."""
        self._admit(None)
        future = self._on_thread(work)
        future.add_done_callback(lambda _: self._release(None))
        return future

    async def stream(
        self, events: Events, stop_check: StopCheck, user: str | None, receive: Receive, send: Send
    ) -> None:
        """Send each event as a line of JSON, then `end` or `error`. A disconnect or a refusal closes `events`."""
        self._admit(user)
        disconnected = asyncio.ensure_future(receive())  # the body was read, so nothing else can arrive

        async def write(event: Mapping[str, object], *, more: bool) -> None:
            async with asyncio.timeout(SEND_S):
                body = msgspec.json.encode(event) + b"\n"
                await send({"type": "http.response.body", "body": body, "more_body": more})

        try:
            headers = [(b"content-type", b"application/x-ndjson"), (b"x-accel-buffering", b"no")]
            await send({"type": "http.response.start", "status": 200, "headers": headers})
            with suppress(TimeoutError):
                while not disconnected.done():
                    event = await self._on_thread(lambda: _next(events))
                    if error := stop_check():
                        event = {"error": error_json(error)}
                    is_last = event is not None and ("end" in event or "error" in event)
                    if event is not None:
                        await write(event, more=not is_last)
                    if is_last:
                        break
        finally:
            disconnected.cancel()
            try:
                await self._on_thread(lambda: _close(events))
            finally:
                self._release(user)

    def _admit(self, user: str | None) -> None:
        if user is not None and self._admitted[user] >= self._per_user_max:
            raise TransientError(
                f"you are already running {self._per_user_max} {self._work_name}",
                hint="stop one in another tab, then try again",
                name="BUSY",
            )
        if self._admitted.total() >= self._admitted_max:
            raise TransientError(
                f"the console is already running {self._admitted_max} {self._work_name}",
                hint="try again in a moment",
                name="BUSY",
            )
        self._admitted[user] += 1

    def _release(self, user: str | None) -> None:
        self._admitted -= Counter([user])  # also removes the users without work

    def _on_thread[T](self, work: Callable[[], T]) -> asyncio.Future[T]:
        return asyncio.get_running_loop().run_in_executor(self._pool, work)


class EventStream(Response):
    """The response of an operation that streams. `user` is None on a console without logins."""

    def __init__(self, workers: Workers, events: Events, stop_check: StopCheck, user: str | None) -> None:
        super().__init__()
        self._workers = workers
        self._events = events
        self._stop_check = stop_check
        self._user = user

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        await self._workers.stream(self._events, self._stop_check, self._user, receive, send)


def _next(events: Events) -> Mapping[str, object] | None:
    try:
        return next(events, {"end": True})
    except Exception as failure:  # noqa: BLE001 - the status was sent, so the error becomes the last event
        return {"error": error_json(as_error(failure))}


def _close(events: Events) -> None:
    # At shutdown, another thread may still be inside the generator.
    with suppress(ValueError):
        events.close()
