"""Runs one step: a warm-up and a measured period at one rate, then a wait for the records in flight.

At a fixed rate, record n is due n / rate seconds after the start, whatever happened to earlier records, and its latency
counts from then. A stall therefore shows in every record that it delayed (no coordinated omission).
"""

import math
import os
import time
from functools import partial
from typing import TYPE_CHECKING

from rpk.benchmark.histogram import Histogram
from rpk.benchmark.model import STAMP, Result, Workload
from rpk.client.records.load_clients import DELIVERY_TIMEOUT_S
from rpk.out.errors import TransientError

if TYPE_CHECKING:
    from collections.abc import Callable

    from rpk.client.records.load_clients import LoadClients

IN_FLIGHT_MAX = 200_000
IN_FLIGHT_BYTES_MAX = 128 << 20
CATCH_UP_S = 1.0
"""How long after the measured period overdue records are still sent."""
_SEND_MAX = 1000
"""Maximum records sent per loop iteration, so that acknowledgements are timed promptly."""
_PAUSE_S = 0.0001
_REPORT_S = 0.5
_UNSENT_SAMPLES = 1000


class Step:
    """One step of a load test. Acknowledged records count as missing once none has been consumed for
    `read_timeout_s`.
    """

    def __init__(
        self,
        clients: LoadClients,
        workload: Workload,
        rate: int | None,
        *,
        partitions: int,
        read_timeout_s: float,
    ) -> None:
        self._clients = clients
        self._workload = workload
        self._partitions = partitions
        self._read_timeout_s = read_timeout_s
        self._result = Result(rate=rate, end_to_end=Histogram() if workload.end_to_end else None)
        self._id = os.urandom(8)
        self._payload = os.urandom(workload.record_bytes - (STAMP.size if workload.end_to_end else 0))
        self._in_flight_max = max(1, min(IN_FLIGHT_MAX, IN_FLIGHT_BYTES_MAX // workload.record_bytes))
        self._total = math.ceil(round((rate or 0) * (workload.warmup_s + workload.duration_s), 6))
        self._idle_clients = list(range(workload.clients))
        self._acknowledged: list[float] = []
        """Due times of the records acknowledged in this loop iteration."""
        self._unconsumed: dict[int, float] = {}
        """Due times of the records not yet consumed, by record number."""
        self._start_s = self._progress_s = self._queue_full_s = time.monotonic()
        self._measure_from_s = self._start_s + workload.warmup_s
        self._measure_until_s = self._measure_from_s + workload.duration_s

    def run(self, stopped: Callable[[], bool], report: Callable[[Result, float], None]) -> Result:
        """Run until done or `stopped`; `report` receives the result so far and the elapsed seconds. Raises RpkError."""
        result = self._result
        now_s = report_s = self._start_s
        cpu_s, paused_s = time.process_time(), 0.0
        while self._has_more(now_s) and not stopped():
            if result.rate is None:
                self._send_next(now_s)
            else:
                self._send_due(result.rate, now_s)
            if not self._receive() or result.rate is not None:
                paused_s += _pause()
            now_s = time.monotonic()
            result.measured_s = min(max(now_s - self._measure_from_s, 0.0), self._workload.duration_s)
            if now_s >= report_s:
                report_s = now_s + _REPORT_S
                report(result, now_s - self._start_s)
        if now_s > self._start_s:
            result.busy_share = 1 - paused_s / (now_s - self._start_s)
            result.cpu_share = (time.process_time() - cpu_s) / (now_s - self._start_s) / _available_cores()
        if result.rate is not None and not stopped():
            self._count_unsent(result.rate, now_s)
        self._drain(stopped)
        return result

    def _has_more(self, now_s: float) -> bool:
        return now_s < self._measure_until_s + (CATCH_UP_S if self._result.sent < self._total else 0)

    def _unacknowledged(self) -> int:
        return self._result.sent - self._result.acknowledged - self._result.errors

    def _free_capacity(self) -> int:
        return self._in_flight_max - max(self._unacknowledged(), len(self._unconsumed))

    def _send_due(self, rate: int, now_s: float) -> None:
        first, capacity = self._result.sent, self._free_capacity()
        due = min(int((now_s - self._start_s) * rate) + 1, self._total) - first
        numbers = range(first, first + min(due, capacity, _SEND_MAX))
        due_times = [self._start_s + number / rate for number in numbers]
        self._send([number % self._workload.clients for number in numbers], due_times)
        if now_s >= self._measure_from_s:
            self._result.send_delay.add([now_s - max(each, self._queue_full_s) for each in due_times])
        if capacity < min(due, _SEND_MAX):
            self._queue_full_s = now_s

    def _send_next(self, now_s: float) -> None:
        capacity = self._free_capacity()
        clients, self._idle_clients = self._idle_clients[:capacity], self._idle_clients[capacity:]
        self._send(clients, [now_s] * len(clients))

    def _send(self, clients: list[int], due_times: list[float]) -> None:
        send, done, partitions = self._clients.send, self._on_delivery, self._partitions
        value, stamped = self._payload, self._workload.end_to_end
        # Shifting by one partition after each cycle makes every client write to every partition.
        cycle = math.lcm(self._workload.clients, partitions)
        for number, (client, due_s) in enumerate(zip(clients, due_times, strict=True), self._result.sent):
            if stamped:
                value = STAMP.pack(self._id, number) + self._payload
                self._unconsumed[number] = due_s
            send(client, (number + number // cycle) % partitions, value, partial(done, client, number, due_s))
        self._result.sent += len(clients)

    def _on_delivery(self, client: int, number: int, due_s: float, error: object, _message: object) -> None:
        result = self._result
        if result.rate is None:
            self._idle_clients.append(client)
        if error is None:
            self._acknowledged.append(due_s)
            return
        result.errors += 1
        result.first_error = result.first_error or self._clients.failure(error)
        self._unconsumed.pop(number, None)

    def _receive(self) -> bool:
        """Process acknowledgements and consumed records, and return whether there were any."""
        result = self._result
        self._clients.poll()
        acknowledged, self._acknowledged = self._acknowledged, []
        result.acknowledged += len(acknowledged)
        self._record(result.produce, acknowledged)
        if result.end_to_end is None:
            return bool(acknowledged)
        # Values of other producers and of earlier steps have another ID, and a duplicate is no longer unread.
        numbers = [
            STAMP.unpack_from(value)[1]
            for value in self._clients.read()
            if value.startswith(self._id) and len(value) == self._workload.record_bytes
        ]
        consumed = [due_s for number in numbers if (due_s := self._unconsumed.pop(number, None)) is not None]
        self._record(result.end_to_end, consumed)
        return bool(acknowledged or consumed)

    def _record(self, histogram: Histogram, due_times: list[float]) -> None:
        if not due_times:
            return
        now_s = self._progress_s = time.monotonic()
        from_s = self._measure_from_s
        histogram.add([now_s - due_s for due_s in due_times if due_s >= from_s])
        if histogram is self._result.latency and from_s <= now_s <= self._measure_until_s:
            self._result.completed += len(due_times)

    def _count_unsent(self, rate: int, now_s: float) -> None:
        """Add the records that were never sent to the histograms, with the time that they have waited so far."""
        result = self._result
        result.unsent = self._total - result.sent
        first = max(result.sent, math.ceil(self._workload.warmup_s * rate))
        stride = max(1, (self._total - first) // _UNSENT_SAMPLES)
        for number in range(first, self._total, stride):
            for histogram in filter(None, (result.produce, result.end_to_end)):
                histogram.add([now_s - self._start_s - number / rate], min(stride, self._total - number))

    def _drain(self, stopped: Callable[[], bool]) -> None:
        deadline_s = time.monotonic() + 2 * DELIVERY_TIMEOUT_S
        while not stopped():
            now_s = time.monotonic()
            if self._unacknowledged():
                if now_s > deadline_s:
                    raise TransientError(
                        f"{self._unacknowledged()} records were neither acknowledged nor refused",
                        hint="check for down brokers with rpk cluster health",
                        name="TIMED_OUT",
                    )
            elif not self._unconsumed or now_s > self._progress_s + self._read_timeout_s:
                self._result.missing = len(self._unconsumed)
                return
            if not self._receive():
                _pause()


def _pause() -> float:
    """Sleep briefly and return the elapsed seconds. librdkafka cannot poll several clients at once, or for
    less than 1 ms.
    """
    before_s = time.monotonic()
    time.sleep(_PAUSE_S)
    return time.monotonic() - before_s


def _available_cores() -> int:
    return os.process_cpu_count() or 1
