"""The continuous measurement of sync latency."""

import errno
from concurrent.futures import Future
from unittest.mock import Mock

from engine.storage.sync_monitor import SyncMonitor


def test_a_failed_probe_does_not_make_a_slow_disk_look_fast():
    storage = Mock(flushes=0)
    clock = storage.context.clock.monotonic
    clock.return_value = 0

    def run_at_once(_executor, function, *arguments):
        future = Future()
        future.set_result(function(*arguments))
        return future

    def write_slowly(*_arguments):
        clock.return_value += 0.25

    storage.context.loop.run_in_executor = run_at_once
    monitor = SyncMonitor(storage)
    for effect in (write_slowly, OSError(errno.EMFILE, "Too many open files")):
        storage.disk.write_durable.side_effect = effect
        times = [monitor.tick(is_urgent=True) for _ in range(12)]
        assert times[-1].fastest_ms == 250
    monitor.close()
