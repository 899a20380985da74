"""Tuning of Python's garbage collector for producing and consuming.

Records form no reference cycles, but each batch allocates tens of thousands of objects, which the collector
would scan several times. So does importing the client libraries.
"""

import gc
from collections.abc import Iterator
from contextlib import contextmanager

_ALLOCATIONS = 200_000


def collect_infrequently() -> None:
    """Collect every 200,000 allocations instead of every 700, until the process exits."""
    gc.set_threshold(_ALLOCATIONS)


@contextmanager
def infrequent_gc() -> Iterator[None]:
    """Collect infrequently within the context."""
    before = gc.get_threshold()
    collect_infrequently()
    try:
        yield
    finally:
        gc.set_threshold(*before)
