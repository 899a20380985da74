"""An in-memory replacement of the `obstore` library's requests, of which a chosen one fails. `ObjectStore` runs unchanged on it."""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from enum import Enum, auto
from types import SimpleNamespace
from typing import Any, NamedTuple

import obstore
import pytest

from engine.objectstore import store


class Fault(Enum):
    """The failure of the chosen request."""

    ONCE = auto()
    """It fails; a bulk delete removes half of its keys."""
    OUTAGE = auto()
    """It and all later requests fail, until `heal`."""
    NO_RESPONSE = auto()
    """It takes effect and fails."""
    NO_RESPONSES = auto()
    """It and all later writes take effect and fail, until `heal`."""
    CRASH = auto()
    """It takes effect, and an outage begins. The test restarts the writer before `heal`."""
    LATE = auto()
    """It fails, and takes effect at `heal`."""
    REPEATED = auto()
    """The first response is lost, and the library repeats the request."""


class Request(NamedTuple):
    method: str
    key: str

    @property
    def is_write(self) -> bool:
        return self.method in {"put", "create", "delete"}

    @property
    def faults(self) -> list[Fault]:
        """The faults that have different results for this request."""
        if not self.is_write:
            return [Fault.ONCE, Fault.OUTAGE]
        return [fault for fault in Fault if fault is not Fault.REPEATED or self.method == "create"]


class FailingBucket:
    """Counts requests while `is_armed`, and applies `fault` to the one with the number `position`."""

    def __init__(self, position: int = -1, fault: Fault = Fault.ONCE) -> None:
        self.position, self.fault = position, fault
        self.objects: dict[str, bytes] = {}
        self.requests: list[Request] = []
        self.is_armed = False
        self.is_failing = False
        """Whether the fault has happened, and `heal` has not."""
        self.has_conditional_writes = True
        self.wall_ms: Callable[[], int] = lambda: 0
        self.on_fault: Callable[[], object] = lambda: None
        self._written_ms: dict[str, int] = {}
        self._delayed: list[Callable[[], object]] = []

    def install(self, patch: pytest.MonkeyPatch) -> None:
        patch.setattr(store, "_open", lambda *_arguments, **_options: None)
        for name in ("put_async", "get_async", "get_range_async", "head_async", "delete_async", "list"):
            patch.setattr(obstore, name, getattr(self, f"_{name}"))

    def heal(self) -> None:
        self.is_failing = False
        while self._delayed:
            with suppress(FileExistsError):
                self._delayed.pop()()

    async def _send(
        self, request: Request, apply: Callable[[], Any], apply_partly: Callable[[], object] = tuple
    ) -> Any:
        await asyncio.sleep(0)
        fault, is_chosen = self.fault, self.is_armed and len(self.requests) == self.position
        if self.is_armed:
            self.requests.append(request)
        if is_chosen:
            self.is_failing = True
            self.on_fault()
        elif self.is_failing and fault in {Fault.OUTAGE, Fault.CRASH}:
            fault = Fault.OUTAGE
        elif not (self.is_failing and fault is Fault.NO_RESPONSES and request.is_write):
            return apply()
        if fault is Fault.ONCE:
            apply_partly()
        elif fault is Fault.LATE:
            self._delayed.append(apply)
        elif fault is not Fault.OUTAGE:
            with suppress(FileExistsError):
                apply()
        if fault is Fault.REPEATED:
            return apply()
        raise ConnectionResetError("injected fault")

    def _content(self, key: str) -> bytes:
        if key not in self.objects:
            raise FileNotFoundError(key)
        return self.objects[key]

    def _metadata(self, key: str) -> dict[str, object]:
        size = len(self._content(key))
        return {
            "path": key,
            "size": size,
            "last_modified": datetime.fromtimestamp(self._written_ms[key] / 1000, UTC),
        }

    async def _put_async(
        self, _store: None, key: str, data: Any, mode: str = "put", **_options: object
    ) -> None:
        content = b"".join([part async for part in data]) if isinstance(data, AsyncIterator) else bytes(data)

        def write() -> None:
            if mode == "create" and self.has_conditional_writes and key in self.objects:
                raise FileExistsError(key)
            self.objects[key], self._written_ms[key] = content, self.wall_ms()

        await self._send(Request(mode, key), write)

    async def _get_range_async(self, _store: None, key: str, start: int, end: int | None = None) -> bytes:
        return await self._send(Request("get", key), lambda: self._content(key)[start:end])

    async def _get_async(self, _store: None, key: str, options: dict | None) -> SimpleNamespace:
        start = options["range"]["offset"] if options else 0
        return SimpleNamespace(bytes_async=lambda: self._get_range_async(None, key, start))

    async def _head_async(self, _store: None, key: str) -> dict[str, object]:
        return await self._send(Request("head", key), lambda: self._metadata(key))

    async def _delete_async(self, _store: None, keys: Sequence[str]) -> None:
        def delete(count: int = len(keys)) -> None:
            for key in keys[:count]:
                self.objects.pop(key, None)

        await self._send(Request("delete", keys[0]), delete, lambda: delete(len(keys) // 2))

    async def _list(self, _store: None, folder: str, **_options: object) -> AsyncIterator[list[dict]]:
        yield await self._send(
            Request("list", folder),
            lambda: [self._metadata(key) for key in sorted(self.objects) if key.startswith(folder)],
        )
