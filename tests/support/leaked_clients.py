"""A pytest plugin that destroys the librdkafka clients that a test leaves behind.

A client's threads run until its object is freed. In a reference cycle, such as that of a caught exception, this waits for a
full garbage collection. Meanwhile the client logs connection errors, and may reach a later broker on the same port.
"""

import gc
from contextlib import suppress
from pathlib import Path

import pytest

_referenced: set[str] = set()
"""The clients that survived the last collection. Collections are slow, so these cause another only after their file."""


def running_clients() -> set[str]:
    """Return the ID of each client's main thread. Only Linux lists them."""
    threads = set()
    for task in Path("/proc/self/task").glob("*"):
        with suppress(OSError):  # the thread has exited
            if (task / "comm").read_bytes() == b"rdk:main\n":
                threads.add(task.name)
    return threads


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item, nextitem: pytest.Item | None):
    result = yield
    if nextitem is None or nextitem.path != item.path:
        _referenced.clear()
    if running_clients() - _referenced:
        gc.collect()
    if running_clients() - _referenced:
        gc.unfreeze()  # servers that run in this process freeze the heap
        gc.collect()
        gc.freeze()
        _referenced.update(running_clients())
    return result
