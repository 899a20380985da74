"""The faults that a chaos run can inject.

Each fault is a context manager that takes the `World` and a random generator, injects the fault, yields a
description, and heals the fault on exit. The `_fault` decorator registers it with its range of durations.
"""

import shutil
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from random import Random

from tests.chaos.switch import CLIENTS, CUT, Link
from tests.chaos.world import Host, World

FaultFunction = Callable[[World, Random], AbstractContextManager[str]]


@dataclass(frozen=True, slots=True)
class Fault:
    """A kind of fault and its range of durations. `minority` is true if the unaffected brokers can keep serving."""

    name: str
    function: FaultFunction
    seconds_min: float
    seconds_max: float
    minority: bool


FAULTS: dict[str, Fault] = {}
REFILLED_SECONDS_MAX = 30
"""How long `lost_files` waits for replicas to recover from earlier file losses."""


def _fault(
    seconds_min: float, seconds_max: float, *, minority: bool
) -> Callable[[Callable[[World, Random], Iterator[str]]], FaultFunction]:
    def register(function: Callable[[World, Random], Iterator[str]]) -> FaultFunction:
        manager = contextmanager(function)
        name = function.__name__.replace("_", "-")
        FAULTS[name] = Fault(name, manager, seconds_min, seconds_max, minority)
        return manager

    return register


def _names(hosts: list[Host]) -> str:
    return ", ".join(str(host.number) for host in sorted(hosts, key=lambda host: host.number))


# Processes.


def _kill(world: World, hosts: list[Host]) -> Iterator[str]:
    for host in hosts:
        host.broker.kill()
    yield _names(hosts)
    world.start_missing()


@_fault(0, 8, minority=True)
def kill_one(world: World, rng: Random) -> Iterator[str]:
    """Kill one broker with SIGKILL."""
    yield from _kill(world, [rng.choice(world.hosts)])


@_fault(0, 6, minority=False)
def kill_two(world: World, rng: Random) -> Iterator[str]:
    """Kill a majority of the brokers with SIGKILL."""
    yield from _kill(world, rng.sample(world.hosts, 2))


@_fault(0, 4, minority=False)
def kill_all(world: World, rng: Random) -> Iterator[str]:
    """Kill all brokers with SIGKILL, in random order."""
    yield from _kill(world, rng.sample(world.hosts, len(world.hosts)))


@_fault(0, 5, minority=True)
def kill_repeatedly(world: World, rng: Random) -> Iterator[str]:
    """Kill one broker repeatedly, during or just after its recovery."""
    host = rng.choice(world.hosts)
    for _ in range(rng.randint(1, 3)):
        host.broker.kill()
        world.start_missing()
        time.sleep(rng.uniform(0.1, 2.0))
    host.broker.kill()
    yield _names([host])
    world.start_missing()


@_fault(0, 3, minority=True)
def restart(world: World, rng: Random) -> Iterator[str]:
    """Stop one broker with SIGTERM and restart it."""
    host = rng.choice(world.running())
    host.shim.end_hang()  # a clean shutdown needs the disk
    host.broker.stop(60)
    yield _names([host])
    world.start_missing()


def _pause(hosts: list[Host]) -> Iterator[str]:
    for host in hosts:
        host.pause()
    yield _names(hosts)
    for host in hosts:
        host.resume()


@_fault(1, 15, minority=True)
def pause_one(world: World, rng: Random) -> Iterator[str]:
    """Pause one broker with SIGSTOP."""
    yield from _pause([rng.choice(world.running())])


@_fault(1, 8, minority=False)
def pause_two(world: World, rng: Random) -> Iterator[str]:
    """Pause a majority of the brokers with SIGSTOP."""
    yield from _pause(world.running()[:2])


@_fault(3, 8, minority=True)
def pauses(world: World, rng: Random) -> Iterator[str]:
    """Pause random brokers briefly, one at a time, as if their hosts were starved of CPU."""
    for _ in range(rng.randint(3, 6)):
        host = rng.choice(world.running())
        host.pause()
        time.sleep(rng.uniform(0.2, 2.0))
        host.resume()
    yield from _pause([rng.choice(world.running())])


# The network.


@_fault(3, 15, minority=True)
def cut_off_from_brokers(world: World, rng: Random) -> Iterator[str]:
    """Partition one broker from the other brokers. Clients can still reach all of them."""
    host = rng.choice(world.hosts)
    world.link(world.pairs([host], world.hosts), CUT)
    yield _names([host])
    world.switch.heal()


@_fault(3, 15, minority=True)
def cut_off_from_all(world: World, rng: Random) -> Iterator[str]:
    """Partition one broker from the other brokers and from the clients."""
    host = rng.choice(world.hosts)
    world.link(world.pairs([host], world.hosts) + world.client_pairs([host]), CUT)
    yield _names([host])
    world.switch.heal()


@_fault(3, 15, minority=True)
def cut_off_from_clients(world: World, rng: Random) -> Iterator[str]:
    """Partition one broker from the clients only."""
    host = rng.choice(world.hosts)
    world.link(world.client_pairs([host]), CUT)
    yield _names([host])
    world.switch.heal()


@_fault(3, 15, minority=True)
def bridge(world: World, rng: Random) -> Iterator[str]:
    """Cut the link between two brokers. Both can still reach the third."""
    hosts = rng.sample(world.hosts, 2)
    world.link(world.pairs(hosts), CUT)
    yield _names(hosts)
    world.switch.heal()


@_fault(3, 15, minority=True)
def drop_inbound(world: World, rng: Random) -> Iterator[str]:
    """Drop the packets that one broker receives from other brokers."""
    host = rng.choice(world.hosts)
    world.link([(other.node, host.node) for other in world.hosts if other is not host], CUT)
    yield _names([host])
    world.switch.heal()


@_fault(3, 15, minority=True)
def drop_outbound(world: World, rng: Random) -> Iterator[str]:
    """Drop the packets that one broker sends to other brokers."""
    host = rng.choice(world.hosts)
    world.link([(host.node, other.node) for other in world.hosts if other is not host], CUT)
    yield _names([host])
    world.switch.heal()


@_fault(3, 12, minority=True)
def one_way_to_clients(world: World, rng: Random) -> Iterator[str]:
    """Drop the packets that one broker sends to clients."""
    host = rng.choice(world.hosts)
    world.link([(host.node, CLIENTS)], CUT)
    yield _names([host])
    world.switch.heal()


@_fault(3, 10, minority=False)
def cut_all_links(world: World, _: Random) -> Iterator[str]:
    """Cut all links between brokers."""
    world.link(world.pairs(world.hosts), CUT)
    yield "all"
    world.switch.heal()


@_fault(3, 15, minority=True)
def flapping(world: World, rng: Random) -> Iterator[str]:
    """Partition and reconnect one broker repeatedly."""
    host = rng.choice(world.hosts)
    for _ in range(rng.randint(3, 6)):
        world.link(world.pairs([host], world.hosts), CUT)
        time.sleep(rng.uniform(0.1, 1.5))
        world.switch.heal()
        time.sleep(rng.uniform(0.1, 1.0))
    world.link(world.pairs([host], world.hosts), CUT)
    yield _names([host])
    world.switch.heal()


@_fault(4, 20, minority=False)
def lossy(world: World, rng: Random) -> Iterator[str]:
    """Drop, duplicate and reorder packets on all links."""
    link = Link(loss=rng.uniform(0.01, 0.2), repeated=rng.uniform(0, 0.1), jitter_ms=rng.uniform(0, 20))
    world.link(world.pairs(world.hosts) + world.client_pairs(world.hosts), link)
    yield f"loss {link.loss:.0%}, repeated {link.repeated:.0%}, jitter {link.jitter_ms:.0f} ms"
    world.switch.heal()


@_fault(4, 20, minority=True)
def lossy_broker(world: World, rng: Random) -> Iterator[str]:
    """Drop 20 to 70% of the packets between one broker and the others."""
    host = rng.choice(world.hosts)
    link = Link(loss=rng.uniform(0.2, 0.7))
    world.link(world.pairs([host], world.hosts), link)
    yield f"{host.number}, loss {link.loss:.0%}"
    world.switch.heal()


@_fault(4, 15, minority=False)
def slow_links(world: World, rng: Random) -> Iterator[str]:
    """Add intercontinental latency to the links between brokers."""
    link = Link(delay_ms=rng.uniform(20, 300), jitter_ms=rng.uniform(0, 50))
    world.link(world.pairs(world.hosts), link)
    yield f"{link.delay_ms:.0f} ms + 0 … {link.jitter_ms:.0f} ms"
    world.switch.heal()


# Clocks.


@_fault(3, 12, minority=False)
def clock_jump(world: World, rng: Random) -> Iterator[str]:
    """Shift one wall clock forward or back by minutes or hours. Half of the time the shift stays after the fault."""
    host = rng.choice(world.hosts)
    offset_ms = rng.choice((-1, 1)) * int(60_000 * 60 ** rng.uniform(0, 2))
    host.shim.set_clock(offset_ms)
    yield f"{host.number} by {offset_ms / 60_000:+.0f} minutes"
    if rng.random() < 0.5:
        host.shim.set_clock(0)


@_fault(3, 8, minority=False)
def clock_strobe(world: World, rng: Random) -> Iterator[str]:
    """Shift all wall clocks back and forth rapidly."""
    for _ in range(rng.randint(5, 20)):
        for host in world.hosts:
            host.shim.set_clock(rng.randint(-7_200_000, 7_200_000))
        time.sleep(rng.uniform(0.05, 0.3))
    yield "all"
    for host in world.hosts:
        host.shim.set_clock(0)


# Disks.


def _fill(hosts: list[Host]) -> Iterator[str]:
    for host in hosts:
        host.fill_disk()
    yield _names(hosts)
    for host in hosts:
        host.free_disk()


@_fault(4, 12, minority=True)
def full_disk(world: World, rng: Random) -> Iterator[str]:
    """Fill one broker's disk."""
    yield from _fill([rng.choice(world.hosts)])


@_fault(4, 10, minority=False)
def full_disks(world: World, _: Random) -> Iterator[str]:
    """Fill every broker's disk."""
    yield from _fill(world.hosts)


@_fault(5, 12, minority=True)
def kill_on_a_full_disk(world: World, rng: Random) -> Iterator[str]:
    """Kill a broker while its disk is full, and restart it after freeing the space."""
    host = rng.choice(world.hosts)
    host.fill_disk()
    time.sleep(rng.uniform(0.5, 3))
    host.broker.kill()
    yield _names([host])
    host.free_disk()
    world.start_missing()


def _slow(world: World, rng: Random, hosts: list[Host]) -> Iterator[str]:
    sync_ms, write_ms = rng.uniform(20, 600), rng.uniform(0, 20)
    for host in hosts:
        host.shim.set_disk(sync_delay_us=int(sync_ms * 1000), write_delay_us=int(write_ms * 1000))
    yield f"{_names(hosts)}: syncs + {sync_ms:.0f} ms, writes + {write_ms:.0f} ms"
    for host in hosts:
        host.shim.set_disk()


@_fault(5, 15, minority=True)
def slow_disk(world: World, rng: Random) -> Iterator[str]:
    """Delay the writes and syncs of one broker."""
    yield from _slow(world, rng, [rng.choice(world.hosts)])


@_fault(5, 12, minority=False)
def slow_disks(world: World, rng: Random) -> Iterator[str]:
    """Delay the writes and syncs of all brokers."""
    yield from _slow(world, rng, world.hosts)


@_fault(4, 12, minority=True)
def stalled_disk(world: World, rng: Random) -> Iterator[str]:
    """Delay each sync of one broker by several seconds."""
    host = rng.choice(world.hosts)
    seconds = rng.uniform(2, 8)
    host.shim.set_disk(sync_delay_us=int(seconds * 1e6))
    yield f"{host.number}: syncs + {seconds:.1f} s"
    host.shim.set_disk()


@_fault(5, 30, minority=True)
def hung_disk(world: World, rng: Random) -> Iterator[str]:
    """Block all writes and syncs of one broker."""
    host = rng.choice(world.hosts)
    host.shim.hang_disk()
    yield _names([host])
    host.shim.set_disk()


@_fault(0, 5, minority=True)
def kill_on_a_hung_disk(world: World, rng: Random) -> Iterator[str]:
    """Kill a broker whose disk hangs, so that it loses records that its followers have committed."""
    host = rng.choice(world.hosts)
    host.shim.hang_disk()
    time.sleep(rng.uniform(0.2, rng.choice((1, 6))))
    host.broker.kill()
    host.shim.set_disk()
    yield _names([host])
    world.start_missing()


# Files.


@_fault(0, 6, minority=True)
def lost_files(world: World, rng: Random) -> Iterator[str]:
    """Kill a broker and delete its topic logs, internal logs, write-ahead log or checkpoint.

    The cluster must be healthy first, because no leader could be elected with two of three replicas emptied.
    """
    target = rng.choice(("kafka", "redpanda", "wal", "checkpoint"))
    host = rng.choice(world.hosts)
    try:
        world.wait_healthy(brokers=len(world.hosts), seconds=REFILLED_SECONDS_MAX)
    except AssertionError, OSError:
        yield "none: the cluster is not whole"
        return
    host.broker.kill()
    for path in (host.disk / "data").glob(f"{target}*"):
        if path.is_dir():
            shutil.rmtree(path)
        else:
            path.unlink()
    yield f"{host.number}: {target}"
    world.start_missing()
