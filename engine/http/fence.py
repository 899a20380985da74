"""Middleware that keeps every HTTP API from acting on outdated metadata (ADR 69). It runs before authentication."""

from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager, nullcontext
from enum import Enum, auto
from typing import Protocol

from starlette.responses import Response
from starlette.types import ASGIApp, Receive, Scope, Send

READ_METHODS = ("GET", "HEAD", "OPTIONS")


class Freshness(Protocol):
    """The state of this broker's metadata; see `engine.controller.freshness`."""

    @property
    def is_fenced(self) -> bool: ...

    def describe_lag(self) -> str: ...

    def authorizing(self) -> AbstractAsyncContextManager[object]: ...


class Need(Enum):
    """The state of this broker's metadata that a request requires."""

    NOTHING = auto()
    """Diagnoses or repairs this broker."""
    UNFENCED = auto()
    CURRENT = auto()
    """Changes the cluster."""


class Fence:
    """Responds with 503 while the broker is fenced, and catches up before a change is authenticated."""

    def __init__(
        self,
        app: ASGIApp,
        freshness: Freshness,
        need_of: Callable[[str, str], Need],
        refused: Callable[[Scope, str], Response],
        forward: Callable[[Scope, Receive], Awaitable[Response | None]] | None = None,
    ) -> None:
        """`need_of` takes a method and a path, and `refused` builds the API's 503 from a message.

        `forward` returns another broker's response, or None if the request had no effect.
        """
        self._app = app
        self._freshness = freshness
        self._need_of = need_of
        self._refused = refused
        self._forward = forward

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        freshness, need = self._freshness, self._need_of(scope["method"], scope["path"])
        async with freshness.authorizing() if need is Need.CURRENT else nullcontext():
            if need is Need.NOTHING or not freshness.is_fenced:
                await self._app(scope, receive, send)
                return
        message = f"this broker is fenced: {freshness.describe_lag()}; use another broker"
        response = await self._forward(scope, receive) if self._forward else None
        if response is None:
            response = self._refused(scope, message)
            response.headers.update({"Retry-After": "1", "X-Error-Reason": "BROKER_FENCED"})
        await response(scope, receive, send)
