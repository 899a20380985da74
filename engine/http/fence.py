"""Middleware that keeps every HTTP API from acting on outdated metadata (ADR 69). It runs before authentication."""

from collections import deque
from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager, nullcontext
from enum import Enum, auto
from typing import Protocol, TypeAlias

from starlette.responses import Response
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from engine.base.errors import OperatingError

READ_METHODS = ("GET", "HEAD", "OPTIONS")

Forward: TypeAlias = Callable[[Scope, Receive], Awaitable[Response | None]]
"""Returns another broker's response, or None if the request had no effect. Raises `ResponseLost`."""


class ResponseLost(OperatingError):
    """A forwarded request may have had an effect, so it must not be served again."""


class Freshness(Protocol):
    """The state of this broker's metadata; see `engine.controller.freshness`."""

    @property
    def is_fenced(self) -> bool: ...

    @property
    def has_outdated_access(self) -> bool: ...

    def describe_lag(self) -> str: ...

    def authorizing(self) -> AbstractAsyncContextManager[object]: ...


class Need(Enum):
    """The state of this broker's metadata that a request requires."""

    NOTHING = auto()
    """Diagnoses or repairs this broker."""
    LOCAL_ACCESS = auto()
    """Needs current permissions, and cannot be forwarded because its state is on this broker."""
    ACCESS = auto()
    """Needs only current permissions, if it cannot be forwarded."""
    UNFENCED = auto()
    CURRENT = auto()
    """Changes the cluster."""


class Fence:
    """Forwards requests while the metadata is outdated, and catches up before a change is authenticated."""

    def __init__(
        self,
        app: ASGIApp,
        freshness: Freshness,
        need_of: Callable[[str, str], Need],
        error: Callable[[Scope, int, str], Response],
        forward: Forward | None = None,
    ) -> None:
        """`need_of` takes a method and a path, and `error` builds the API's response from a status and a message."""
        self._app = app
        self._freshness = freshness
        self._need_of = need_of
        self._error = error
        self._forward = forward

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        freshness, need = self._freshness, self._need_of(scope["method"], scope["path"])
        if need is Need.NOTHING:
            await self._app(scope, receive, send)
            return
        async with freshness.authorizing() if need is Need.CURRENT else nullcontext():
            response = None
            if (
                self._forward
                and need is not Need.LOCAL_ACCESS
                and (freshness.is_fenced or freshness.has_outdated_access)
            ):
                body = _RecordedBody(receive)
                receive = body.replay
                try:
                    response = await self._forward(scope, body.record)
                except ResponseLost as error:
                    response = self._error(scope, 504, str(error))
                if response is not None:
                    body.messages.clear()  # a slow client must not pin them
            if response is None and not self._can_serve(need):
                response = self._refusal(scope)
            await (response or self._serve)(scope, receive, send)

    def _can_serve(self, need: Need) -> bool:
        return not self._freshness.is_fenced or (
            need in (Need.ACCESS, Need.LOCAL_ACCESS) and not self._freshness.has_outdated_access
        )

    async def _serve(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Serve the request here, and replace a denial by outdated permissions with an error that clients retry."""
        was_outdated, is_replaced = self._freshness.has_outdated_access, False

        async def send_unless_denied(message: Message) -> None:
            nonlocal is_replaced
            if message.get("status") in (401, 403) and (was_outdated or self._freshness.has_outdated_access):
                is_replaced = True
                await self._refusal(scope)(scope, receive, send)
            elif not is_replaced:
                await send(message)

        await self._app(scope, receive, send_unless_denied)

    def _refusal(self, scope: Scope) -> Response:
        state = "fenced" if self._freshness.is_fenced else "behind"
        message = f"this broker is {state}: {self._freshness.describe_lag()}; use another broker"
        response = self._error(scope, 503, message)
        response.headers.update({"Retry-After": "1", "X-Error-Reason": "BROKER_FENCED"})
        return response


class _RecordedBody:
    """Lets the application read a request body that an attempt to forward it has consumed."""

    def __init__(self, receive: Receive) -> None:
        self._receive = receive
        self.messages: deque[Message] = deque()

    async def record(self) -> Message:
        self.messages.append(await self._receive())
        return self.messages[-1]

    async def replay(self) -> Message:
        return self.messages.popleft() if self.messages else await self._receive()
