"""Concurrent requests to several brokers, so that one that does not respond cannot use up the others' time."""

import threading
from collections import deque
from collections.abc import Callable, Iterable
from contextlib import suppress
from itertools import zip_longest

from rpk.out.errors import RpkError

THREADS_MAX = 128
"""More than the shards of a large host, so that a silent host costs one timeout and does not delay the others."""


def alternating_hosts(addresses: Iterable[str]) -> list[str]:
    """Order addresses for failover: each host's first one, then each host's second one, and so on."""
    by_host: dict[str, list[str]] = {}
    for address in addresses:
        by_host.setdefault(address.rpartition(":")[0], []).append(address)
    return [address for turn in zip_longest(*by_host.values()) for address in turn if address is not None]


def fan_out[K, V](keys: Iterable[K], call: Callable[[K], V]) -> dict[K, V | RpkError]:
    """Call `call` concurrently for each distinct key, and return the results or errors in the order of `keys`.

    `call` must have its own timeout. An exception other than RpkError is raised once all calls have ended.
    """
    ordered = list(dict.fromkeys(keys))
    pending = deque(ordered)
    results: dict[K, V | RpkError] = {}
    unexpected: list[Exception] = []

    def work() -> None:
        while True:
            try:
                key = pending.popleft()
            except IndexError:
                return
            try:
                results[key] = call(key)
            except RpkError as error:
                results[key] = error
            except Exception as error:  # noqa: BLE001 - raised in the caller's thread
                unexpected.append(error)

    # Daemon threads, unlike those of ThreadPoolExecutor, do not delay the exit after Ctrl-C.
    threads = []
    with suppress(
        RuntimeError
    ):  # at the process's thread limit, the running threads make the remaining calls
        for _ in range(min(len(ordered), THREADS_MAX) - 1):
            thread = threading.Thread(target=work, name="fan-out", daemon=True)
            thread.start()
            threads.append(thread)
    work()
    for thread in threads:
        thread.join()
    if unexpected:
        raise unexpected[0]
    return {key: results[key] for key in ordered}
