"""Process set-up for a long test with many connections: SIGHUP handling and the limit on open files."""

import resource
import signal
import threading
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING

from rpk.out.errors import OperationFailed

if TYPE_CHECKING:
    from collections.abc import Iterator
    from types import FrameType

    from rpk.topic.interrupt import Interrupt

_FILES_PER_BROKER = 3
"""A librdkafka client has a socket and a wake-up pipe for each broker."""
_FILES_PER_CLIENT = 2
_OTHER_FILES = 16


@contextmanager
def stopping_on_hangup(interrupt: Interrupt) -> Iterator[None]:
    """Let SIGHUP stop the test as Ctrl-C does, unless it is ignored, as under nohup.

    A closed terminal can send it twice, so a second one does not cut the clean-up short.
    """

    def stop(number: int, _frame: FrameType | None) -> None:
        interrupt.signal_number = interrupt.signal_number or number

    is_main = threading.current_thread() is threading.main_thread()
    if not is_main or signal.getsignal(signal.SIGHUP) == signal.SIG_IGN:
        yield
        return
    before = signal.signal(signal.SIGHUP, stop)
    try:
        yield
    finally:
        signal.signal(signal.SIGHUP, before)


def reserve_open_files(clients: int, brokers: int) -> None:
    """Raise the soft limit on open files for these clients. Raises OperationFailed if the hard limit is too low.

    librdkafka reports a connection that it cannot open only as a delivery timeout, which would blame the cluster.
    """
    needed = clients * (brokers * _FILES_PER_BROKER + _FILES_PER_CLIENT) + _OTHER_FILES
    target = 2 * needed  # bootstrap connections and reconnects overlap with the others
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft == resource.RLIM_INFINITY or soft >= target:
        return
    if hard != resource.RLIM_INFINITY:
        target = min(target, hard)
    with suppress(OSError, ValueError):  # the kernel's own maximum can be below the hard limit
        resource.setrlimit(resource.RLIMIT_NOFILE, (target, hard))
        soft = target
    if soft < needed:
        raise OperationFailed(
            "the limit on open files is too low for this test",
            cause=f"its clients need about {needed} files, and the limit is {soft}",
            hint="lower --clients, or raise the hard limit (ulimit -Hn)",
            name="TOO_MANY_OPEN_FILES",
        )
