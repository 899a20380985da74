"""Temporary clusters that are deleted when their creator exits, for `rpk container run` and `rpk.testing`."""

import os
import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager

from rpk.container import addresses
from rpk.container.brokers import START_S, ProcessRuntime, with_bytecode_cache
from rpk.container.cluster import Cluster, Node
from rpk.system import process
from rpk.system.platform import require_broker_support
from rpk.system.python import module_command


def start(
    count: int,
    settings: Sequence[str],
    environment: Mapping[str, str],
    notice: Callable[[str], None],
    *,
    start_s: float = START_S,
) -> tuple[Cluster, int]:
    """Start `count` brokers on free ports in a temporary directory, and wait until they listen.

    Return the cluster and a lifeline descriptor: closing it, also by exiting, stops the brokers and deletes
    their data. `settings` are validated `--set` values. If a broker fails, pass its last log lines to
    `notice` and raise OperationFailed.
    """
    with watched_directory(environment) as (directory, lifeline):
        return start_in(directory, count, settings, environment, notice, start_s=start_s), lifeline


@contextmanager
def watched_directory(environment: Mapping[str, str]) -> Iterator[tuple[str, int]]:
    """Yield a temporary directory and a descriptor whose closing deletes it and its cluster.

    The caller owns the descriptor; it is closed here only on an exception.
    """
    require_broker_support()
    directory = tempfile.mkdtemp(prefix="rpk-container-")
    lifeline = _watch(directory, environment)
    try:
        yield directory, lifeline
    except BaseException:
        os.close(lifeline)
        raise


def start_in(
    directory: str,
    count: int,
    settings: Sequence[str],
    environment: Mapping[str, str],
    notice: Callable[[str], None],
    *,
    start_s: float = START_S,
) -> Cluster:
    """Start the brokers of `start` in a watched directory."""
    with addresses.port_lock():
        plan, _ = addresses.plan(count, dict.fromkeys(addresses.DEFAULT_PORTS), strict=True)
        members = tuple(Node(node_id=at, ports=ports) for at, ports in enumerate(plan))
        cluster = Cluster(directory=directory, nodes=members, settings=tuple(settings))
        return ProcessRuntime(start_s).start(cluster, environment, notice)


def _watch(directory: str, environment: Mapping[str, str]) -> int:
    """Start a watchdog for `directory`, and return the descriptor whose closing triggers the cleanup."""
    reader, writer = os.pipe()
    try:
        process.spawn(
            module_command("rpk.container.watchdog", directory, str(reader)),
            log_path=os.devnull,
            environment=with_bytecode_cache(environment),
            inherit=[reader],
        )
    except BaseException:
        os.close(writer)
        raise
    finally:
        os.close(reader)
    return writer
