"""Parses and compares schemas in a worker process, and caches recent results.

The process starts at the first cache miss and exits when idle. A schema that times out or crashes the process
is invalid; the next request gets a new process.
"""

import asyncio
import json
import logging
from base64 import b64encode
from collections.abc import Iterator, Mapping, Sequence
from contextvars import ContextVar
from hashlib import sha256
from typing import Any, NamedTuple

from engine.base import platform
from engine.base.fair_lock import FairLock
from engine.base.worker import Worker, WorkerFailed
from engine.registry import conditions
from engine.registry.errors import INVALID_SCHEMA, STORE_FAILED, TIMED_OUT, RegistryError
from engine.registry.model import SchemaType
from engine.schemas.source import Parsed, Source

logger = logging.getLogger(__name__)

CPU_SECONDS_MAX = 10.0
"""CPU time limit per request; schemas with hundreds of fields take milliseconds."""
ELAPSED_SECONDS_MAX = 30.0
"""Elapsed time limit per request, for an overloaded host."""
WAITING_MAX = 1_000
"""Maximum number of queued requests."""
CURRENT_CLIENT: ContextVar[str] = ContextVar("registry.asking", default="")
"""The current client, for fair queuing: one client's slow schemas must delay only that client's requests."""
CACHE_BYTES_MAX = 8 << 20
"""Size limit of the result cache."""


CHUNK_SCHEMAS, CHUNK_BYTES = 100, 8 << 20
"""Limits on the earlier schemas in one compatibility request."""


PAYLOADS_BYTES = 1 << 20
"""Limit on the record bytes in one validation request."""


class IncompatibleSchema(NamedTuple):
    """An earlier schema that is incompatible with the new one."""

    position: int
    """The index in the list of earlier schemas."""
    reasons: list[str]


def _chunks(sources: Sequence[Source]) -> Iterator[tuple[int, Sequence[Source]]]:
    """Split `sources` into chunks, yielding (index of the first, chunk) in order."""
    first, size = 0, 0
    for at, source in enumerate(sources):
        own = len(source.text) + sum(len(each.text) for each in source.references)
        if at - first >= CHUNK_SCHEMAS or (at > first and size + own > CHUNK_BYTES):
            yield first, sources[first:at]
            first, size = at, 0
        size += own
    if first < len(sources):
        yield first, sources[first:]


class CachedResult(NamedTuple):
    value: Any
    size: int
    """The size of its JSON encoding."""


class HostBusy(Exception):
    """The worker got too little CPU time to finish."""


def _cpu_seconds(process_id: int | None) -> float:
    """Return a process's CPU time in seconds. Raises OSError if it has exited."""
    return platform.process_usage(process_id)[0]


async def _call_with_timeouts(worker: Worker, request: bytes) -> bytes:
    """Call the worker. Raises `TimeoutError` at the CPU limit, `HostBusy` at the elapsed limit, `WorkerFailed`."""
    now = asyncio.get_running_loop().time
    until = now() + ELAPSED_SECONDS_MAX
    process_id = worker.process_id
    before = _cpu_seconds(process_id)
    call = asyncio.create_task(worker.send_request({}, request))
    try:
        while not (await asyncio.wait({call}, timeout=1))[0]:
            if _cpu_seconds(process_id) - before >= CPU_SECONDS_MAX:
                raise TimeoutError
            if now() >= until:
                raise HostBusy
        return call.result().body
    finally:
        call.cancel()


def _packed(request: object) -> tuple[bytes, bytes]:
    """Return a request's cache key and encoding."""
    packed = json.dumps(request).encode()
    return sha256(packed).digest(), packed


class Checker:
    """The client of a schema worker process, with a result cache. Loop thread only."""

    def __init__(self) -> None:
        self._worker = Worker("engine.registry.worker")
        self._fair_lock = FairLock()
        self._waiting = 0
        self._cache: dict[bytes, CachedResult] = {}
        self._cache_bytes = 0

    async def parse(self, kind: SchemaType, source: Source, *, normalize: bool = False) -> Parsed:
        """Parse a schema and return its canonical text. Raises `RegistryError` if it is invalid."""
        text, names, fields_first = await self._cached_call("parse", kind, source, normalize)
        return Parsed(text, tuple(names), fields_first)

    async def inline_references(self, source: Source) -> str:
        """Return an Avro schema with its references inlined."""
        return str(await self._cached_call("whole", SchemaType.AVRO, source))

    async def lenient_canonical_text(self, source: Source) -> str:
        """Return an Avro schema's canonical text without validating its names and defaults."""
        return str(await self._cached_call("spelling", SchemaType.AVRO, source))

    async def descriptor(self, source: Source) -> str:
        """Return a Protobuf schema as a base64-encoded FileDescriptorProto."""
        return str(await self._cached_call("descriptor", SchemaType.PROTOBUF, source))

    async def descriptors(self, source: Source) -> list[str]:
        """Return a Protobuf schema's imports and itself as base64-encoded FileDescriptorProtos."""
        return list(await self._cached_call("descriptors", SchemaType.PROTOBUF, source))

    async def without_extensions(self, source: Source) -> str:
        return str(await self._cached_call("without_extensions", SchemaType.PROTOBUF, source))

    async def invalid_payloads(
        self, kind: SchemaType, source: Source, payloads: Sequence[bytes]
    ) -> Mapping[int, str]:
        """Return the reason for each invalid payload, by index. Raises `RegistryError` if the schema is unusable."""
        reasons: dict[int, str] = {}
        first, size = 0, 0
        for at, payload in enumerate((*payloads, None)):
            if payload is None or size >= PAYLOADS_BYTES:
                packed = [b64encode(each).decode() for each in payloads[first:at]]
                request = await asyncio.to_thread(_packed, ("misfits", kind, source, packed))
                result = (await self._queued_call(*request)).value
                reasons |= {first + position: reason for position, reason in result}
                first, size = at, 0
            size += len(payload or b"")
        return reasons

    async def message_name(self, source: Source, indexes: Sequence[int]) -> str | None:
        """Return the full name of the Protobuf message with these message indexes."""
        name = await self._cached_call("message_name", SchemaType.PROTOBUF, source, indexes)
        return None if name is None else str(name)

    async def first_incompatible(
        self, kind: SchemaType, new: Source, earlier: Sequence[Source], *, backward: bool, forward: bool
    ) -> IncompatibleSchema | None:
        """Return the first earlier schema that is incompatible with the new one, or None."""
        for first, chunk in _chunks(earlier):
            result = await self._cached_call("first_break", kind, new, chunk, backward, forward)
            if result is not None:
                return IncompatibleSchema(first + result[0], result[1])
        return None

    async def _cached_call(self, *request: object) -> Any:  # noqa: ANN401 - JSON
        """Call the worker through the cache: changes are evaluated more than once, and clients repeat requests."""
        key, packed = await asyncio.to_thread(_packed, request)
        cached = self._cache.pop(key, None)
        if cached is None:
            cached = await self._queued_call(key, packed)
            self._cache_bytes += cached.size
        self._cache[key] = cached
        while self._cache_bytes > CACHE_BYTES_MAX:
            self._cache_bytes -= self._cache.pop(next(iter(self._cache))).size
        return cached.value

    async def _queued_call(self, key: bytes, request: bytes) -> CachedResult:
        if self._waiting >= WAITING_MAX:
            conditions.OVERLOADED.report("", f"{self._waiting} schemas are waiting to be checked")
            raise RegistryError(TIMED_OUT, "too many schemas are waiting to be checked; try again")
        self._waiting += 1
        try:
            async with self._fair_lock.hold(CURRENT_CLIENT.get()):
                if key in self._cache:  # an identical request completed meanwhile
                    cached = self._cache.pop(key)
                    self._cache_bytes -= cached.size
                    return cached
                response, size = await self._call_worker(request)
        finally:
            self._waiting -= 1
        if "fault" in response:
            raise RegistryError(STORE_FAILED, f"schemas cannot be checked: {response['fault']}")
        if "invalid" in response:
            raise RegistryError(INVALID_SCHEMA, f"Invalid schema: {response['invalid']}")
        return CachedResult(response["found"], size)

    async def _call_worker(self, request: bytes) -> tuple[dict[str, object], int]:
        """Send a request to the worker, starting it if needed; return the response and its size."""
        try:
            is_new = await self._worker.start()
        except WorkerFailed as error:
            return {"fault": str(error)}, 0
        try:
            packed = await _call_with_timeouts(self._worker, request)
            response: dict[str, object] = await asyncio.to_thread(json.loads, packed)
        except HostBusy:
            self._worker.kill()
            return {
                "fault": f"the broker's host was too busy to check it within {ELAPSED_SECONDS_MAX:g} s"
            }, 0
        except TimeoutError:
            self._worker.kill()
            return {"invalid": f"it is too complex: it could not be checked within {CPU_SECONDS_MAX:g} s"}, 0
        except (WorkerFailed, OSError, ValueError) as error:
            self._worker.kill()
            if not is_new:  # earlier requests may have caused the exit, so retry in a fresh process
                return await self._call_worker(request)
            logger.warning("the schema checker process exited: %s", error)
            return {"invalid": "it is too complex: the schema checker process exited while checking it"}, 0
        except BaseException:  # cancelled: stop the work whose result is no longer needed
            self._worker.kill()
            raise
        return response, len(packed)

    async def close(self) -> None:
        await self._worker.close()
