"""Writes the output and errors of transforms to the topic `_redpanda.transform_logs`.

As in Redpanda, each line is an OpenTelemetry log record in JSON, keyed by the transform's name, so either
tool's `rpk transform logs` can read it.
"""

import asyncio
import logging
import random
import re
from collections import Counter, deque
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress

import msgspec

from engine.base.clock import Clock
from engine.base.errors import OperatingError
from engine.base.intervals import sleep_interval
from engine.base.pace import paced
from engine.base.tasks import TaskSet
from engine.client.client import Client
from engine.model.topic_name import TRANSFORM_LOGS
from engine.transforms.results import LogLine
from engine.transforms.settings import TransformSettings
from engine.wire.partitioner import partition_of
from engine.wire.records import NewRecord

logger = logging.getLogger(__name__)

INFO, WARN, ERROR = 9, 13, 17
"""OpenTelemetry's severity numbers: stdout, stderr, and the broker's own lines."""
BATCH_BYTES = 64 * 1024
"""Approximate size of one append."""
APPEND_MS = 5_000
STOP_S = 1.0
LINES_PER_SLICE = 8
"""Lines to process before yielding to the event loop."""
PRINTED_SHARE, WARNINGS_SHARE = 0.8, 0.9
"""Fractions of the buffer available to the code's output, and to that plus the broker's warnings.

The rest is reserved for the broker's errors, which are logged only once.
"""
JITTER = 0.2
"""Random fraction added to the flush interval, so that brokers do not write simultaneously."""
_CONTROL = re.compile(r"[\x00-\x08\x0b-\x1f\x7f]")


class TransformLogs:
    """A shard's buffered log writer. Lines are dropped and counted while the buffer is full. Loop thread only."""

    def __init__(
        self,
        client: Client,
        ensure: Callable[[str], Awaitable[int]],
        clock: Clock,
        node_id: int,
        settings: Callable[[], TransformSettings],
    ) -> None:
        """`ensure` creates a missing internal topic and returns its partition count, or raises `OperatingError`."""
        self._client = client
        self._ensure = ensure
        self._clock = clock
        self._node_id = node_id
        self._settings = settings
        self._lines: deque[tuple[str, int, NewRecord]] = deque()
        """Buffered lines as (transform name, size in bytes, record)."""
        self._bytes = 0
        self._dropped: Counter[str] = Counter()
        """Number of lines dropped since the last flush, by transform."""
        self._wake = asyncio.Event()
        self._writer = TaskSet()

    def start(self) -> None:
        self._writer.spawn(self._flush_each_interval(), "transform logs")

    async def close(self) -> None:
        """Flush the remaining lines, waiting at most `STOP_S`."""
        await self._writer.stop()
        with suppress(OperatingError, TimeoutError):
            async with asyncio.timeout(STOP_S):
                await self._flush()

    async def log_lines_of(self, transform: str, lines: Iterable[LogLine]) -> None:
        """Log lines that the transform's code printed."""
        async for line in paced(lines, LINES_PER_SLICE):
            self._add(transform, line.severity, line.text, PRINTED_SHARE)

    def note(self, transform: str, severity: int, text: str) -> None:
        """Log a message from the broker about a transform."""
        self._add(transform, severity, text, 1 if severity == ERROR else WARNINGS_SHARE)

    def _add(self, transform: str, severity: int, text: str, share: float) -> None:
        """Buffer a line, unless that would fill more than the fraction `share` of the buffer."""
        settings = self._settings()
        text = text[: settings.log_line_bytes]
        free_bytes = settings.log_buffer_bytes * share - self._bytes
        if len(text) > free_bytes:
            self._dropped[transform] += 1  # drop before encoding: a script can print faster than we write
            return
        value = log_record(
            transform,
            severity,
            _sanitize(text, settings.log_line_bytes),
            node_id=self._node_id,
            time_ns=self._clock.wall_ms() * 1_000_000,
        )
        size = len(value) + len(transform)
        if size > free_bytes:
            self._dropped[transform] += 1
            return
        key = transform.encode()
        self._lines.append((transform, size, NewRecord(key, value)))
        self._bytes += size
        self._wake.set()

    async def _sleep(self, *, spread: float) -> None:
        await sleep_interval(lambda: self._settings().log_flush_s * spread)

    async def _flush_each_interval(self) -> None:
        while True:
            await self._wake.wait()
            await self._sleep(spread=1 + JITTER * random.random())
            self._wake.clear()
            try:
                await self._flush()
            except OperatingError as error:
                logger.warning("cannot write the logs of transforms: %s", error)
                self._wake.set()
            else:
                self._log_dropped()

    def _log_dropped(self) -> None:
        dropped, self._dropped = self._dropped, Counter()
        for transform, count in dropped.items():
            text = f"lines dropped: {count}; they were logged faster than they can be written"
            logger.warning("transform %s: %s", transform, text)
            self.note(transform, WARN, text)

    async def _flush(self) -> None:
        """Write the buffered lines. Raises `OperatingError`; unwritten lines stay buffered."""
        while self._lines:
            partitions = await self._ensure(TRANSFORM_LOGS)
            transform, size, records = self._lines[0][0], 0, []
            for name, each, record in self._lines:
                if name != transform or size >= BATCH_BYTES:
                    break
                size += each
                records.append(record)
            partition = partition_of(transform.encode(), partitions)
            await self._client.append(TRANSFORM_LOGS, partition, records, timeout_ms=APPEND_MS)
            for _ in records:
                self._lines.popleft()
            self._bytes -= size


def log_record(transform: str, severity: int, text: str, *, node_id: int, time_ns: int) -> bytes:
    """Encode a line as an OpenTelemetry log record in JSON."""
    body = {
        "body": {"stringValue": text},
        "timeUnixNano": time_ns,
        "severityNumber": severity,
        "attributes": [
            {"key": "transform_name", "value": {"stringValue": transform}},
            {"key": "node", "value": {"intValue": node_id}},
        ],
    }
    return msgspec.json.encode(body)


def _sanitize(text: str, bytes_max: int) -> str:
    """Escape control characters other than newline and tab, and truncate to `bytes_max`."""
    text = _CONTROL.sub(lambda match: f"\\x{ord(match[0]):02x}", text)
    return text.encode("utf-8", "replace")[:bytes_max].decode("utf-8", "ignore")
