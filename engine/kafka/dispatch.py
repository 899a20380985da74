"""The dispatch table: the supported API keys and versions, and their handlers.

Each API has one module, ``engine/kafka/handlers/<api>.py``, which defines the constant ``API``.
`load_handlers` discovers the module and ApiVersions advertises it, so nothing else needs editing.

A **cold** handler (most APIs) is a coroutine. It receives the request decoded by `engine.wire.cold`, with the
field names of Kafka's schemas in snake case. It returns the response body, including error codes, as nested
mappings and sequences, with times as plain ints. Fields that the version lacks are ignored::

    async def handle(request: "CreateTopicsRequest", context: RequestContext) -> Mapping[str, object]:
        created = await context.services.controller.create_topics(...)
        return {"throttle_time_ms": 0, "topics": [...]}

    API = ColdApi(key=ApiKey.CREATE_TOPICS, versions=(2, 7), handle=handle, kips=(464, 599))

`make reference` generates the request's type in `engine.wire.request_types`, for type checking only.

Raising `CloseConnection` or `DecodeError` closes the connection and logs one line. Any other exception is a
bug: it also closes the connection, and is logged with its traceback.

A cold handler runs in a reused task (`TaskPool`). It may use timeouts, but must not keep a reference to its task.
With ``starts_inline``, it starts in the read callback and gets a task only if it waits for anything but an
`OwnedFuture`, such as a coordinator's response.

The connection's next request starts after the response. Once the order of its effects is fixed, a handler may
call ``context.allow_next(key)`` to let requests of the same API start earlier.

A **hot** handler (Produce, Fetch and a few others) is a plain function that receives the undecoded `Call`. It
responds exactly once, immediately or from a later callback, with ``call.respond(parts)``,
``call.respond_nothing()`` or ``call.close(reason)``. It avoids tasks, futures and per-record work::

    API = HotApi(key=ApiKey.PRODUCE, versions=(3, 13), advertised_min=0, handle=handle, kips=(98,))

To keep start-up fast, handler modules import only lightweight modules. They reach broker components through
`context.services` and import those types under ``TYPE_CHECKING``.
"""

import importlib
import pkgutil
from collections.abc import Awaitable, Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from engine.base.errors import OperatingError, invariant

if TYPE_CHECKING:
    from engine.kafka.call import Call
    from engine.kafka.context import RequestContext

API_KEYS_MAX = 256
"""Exclusive upper bound of API keys."""


class CloseConnection(OperatingError):
    """Closes the connection, for errors that have no response in the protocol."""

    def __init__(
        self, reason: str, response: Mapping[str, object] | None = None, *, is_misuse: bool = False
    ) -> None:
        super().__init__(reason)
        self.is_misuse = is_misuse
        """Whether the client broke the protocol. Other causes are routine, or have their own condition."""
        self.response = response
        """The response to send before closing, if the protocol has one."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Api:
    """One API: its key, the supported versions, and notes for the documentation."""

    key: int
    versions: tuple[int, int]
    """Lowest and highest supported version."""
    advertised_min: int | None = None
    """Advertised instead of the lowest version, for clients that derive features from it."""
    kips: tuple[int, ...] = ()
    """Kafka Improvement Proposals the handler implements."""
    deviations: tuple[str, ...] = ()
    """Known differences from Apache Kafka, one sentence each."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ColdApi(Api):
    """An API whose requests are decoded by `engine.wire.cold` and handled by a coroutine."""

    handle: Callable[[Any, RequestContext], Awaitable[Mapping[str, object]]]
    starts_inline: bool = False
    """Whether the handler and its authorization rule keep the restrictions of `TaskPool.start_inline`. For
    frequent requests that rarely wait, or only for a coordinator.
    """


@dataclass(frozen=True, slots=True, kw_only=True)
class HotApi(Api):
    """An API whose raw requests are handled by a plain function and its callbacks."""

    handle: Callable[[Call], None]


class DispatchTable:
    """All APIs by key. Built once at start and never changed."""

    __slots__ = ("_by_key", "apis")

    def __init__(self, apis: Iterator[Api] | list[Api] | tuple[Api, ...]) -> None:
        self._by_key: list[Api | None] = [None] * API_KEYS_MAX
        for api in apis:
            invariant(0 <= api.key < API_KEYS_MAX, f"API key {api.key} is out of range")
            invariant(self._by_key[api.key] is None, f"two handlers for API key {api.key}")
            invariant(0 <= api.versions[0] <= api.versions[1], f"versions of API key {api.key} are reversed")
            self._by_key[api.key] = api
        self.apis: tuple[Api, ...] = tuple(api for api in self._by_key if api is not None)

    def find(self, key: int) -> Api | None:
        """Return the API with this key, or None. Accepts any int."""
        return self._by_key[key] if 0 <= key < API_KEYS_MAX else None

    def advertised(self) -> list[tuple[int, int, int]]:
        """Return (key, lowest version, highest version) for ApiVersions, in key order."""
        return [
            (api.key, api.versions[0] if api.advertised_min is None else api.advertised_min, api.versions[1])
            for api in self.apis
        ]


def load_handlers() -> DispatchTable:
    """Import every module of `engine.kafka.handlers` and collect its ``API``."""
    handlers = importlib.import_module("engine.kafka.handlers")
    loaded: list[Api] = []
    for module_info in pkgutil.iter_modules(handlers.__path__):
        module = importlib.import_module(f"{handlers.__name__}.{module_info.name}")
        api = getattr(module, "API", None)
        invariant(isinstance(api, Api), f"{module.__name__} has no API constant")
        loaded.append(api)  # type: ignore[arg-type]  # narrowed by the invariant above
    return DispatchTable(loaded)
