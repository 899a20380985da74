"""Measures a server-side assignor over seeded joins, leaves and restarts.

Requests and assignments have the JSON form of `tests/interop/programs/Assignors.java`.
"""

import random
from collections import Counter
from collections.abc import Callable, Iterator
from typing import Any
from uuid import UUID

from engine.coordinator.groups.modern.assignors import Candidate, range_assign, uniform
from engine.coordinator.groups.modern.partitions import by_topic, from_topics
from engine.coordinator.groups.share.assignor import simple
from engine.coordinator.groups.streams import assignor as streams
from engine.coordinator.groups.streams.tasks import Role, Task, by_subtopology, of_role

Assignment = dict[str, dict[str, list[int]]]
Assign = Callable[[dict[str, Any]], Assignment]
KINDS = ("uniform", "mixed", "range", "share", "streams")
"""The assignors. `mixed` is `uniform` with different subscriptions."""


def assign(request: dict[str, Any]) -> Assignment:
    """Run the broker's assignor."""
    counts, members = request["counts"], request["members"]
    if request["assignor"] == "streams":
        threads = {
            name: streams.Candidate(
                process_id=member["process"],
                target=of_role(Role.ACTIVE, member["target"].items()),
                offsets={
                    Task(Role.ACTIVE, topic, number): offset
                    for topic, offsets in member["offsets"].items()
                    for number, offset in offsets.items()
                },
            )
            for name, member in members.items()
        }
        tasks = streams.assign(threads, counts, stateful=counts)
        return {name: by_subtopology(target, Role.ACTIVE) for name, target in tasks.items()}
    ids = {topic: UUID(int=int(topic)) for topic in counts}
    candidates = {
        name: Candidate(
            topics=frozenset(ids[topic] for topic in member["topics"]),
            target=from_topics({ids[topic]: numbers for topic, numbers in member["target"].items()}),
        )
        for name, member in members.items()
    }
    assignor = {"range": range_assign, "share": simple}.get(request["assignor"], uniform)
    targets = assignor(candidates, {ids[topic]: count for topic, count in counts.items()})
    return {
        name: {str(topic.int): numbers for topic, numbers in by_topic(target).items()}
        for name, target in targets.items()
    }


def _history(rng: random.Random) -> Iterator[tuple[list[int], list[int]]]:
    """Yield the running processes after each event, and those of them that just started."""
    running: list[int] = []
    for step in range(20):
        event = rng.choice(["join", "join", "join", "leave", "restart"]) if len(running) > 1 else "join"
        if event == "join":
            running.append(step)
            yield running, [step]
        elif event == "leave":
            running.remove(rng.choice(running))
            yield running, []
        else:
            yield running, rng.choice([running, [rng.choice(running)]])


def _run(kind: str, assignor: Assign, seed: int) -> Iterator[dict[str, int]]:
    rng = random.Random(seed)
    size = rng.choice([2, 8, 12, 30])
    counts = {"0": size, "1": size} | {str(at): rng.randint(1, size) for at in range(2, rng.randint(3, 6))}
    threads = rng.randint(1, 3) if kind == "streams" else 1
    names: dict[int, list[str]] = {}
    targets: Assignment = {}
    before: dict[int, set[tuple[str, int]]] = {}
    for running, started in _history(rng):
        members = {}
        for process in running:
            offsets: dict[str, dict[int, int]] = {}
            if process in started:
                names[process] = [rng.randbytes(8).hex() for _ in range(threads)]
                for topic, number in sorted(before.get(process, ())):
                    offsets.setdefault(topic, {})[number] = 1_000
            topics = [topic for topic in counts if not (kind == "mixed" and process % 2 and topic == "2")]
            for name in names[process]:
                members[name] = {
                    "process": str(process),
                    "topics": topics,
                    "target": targets.get(name, {}),
                    "offsets": offsets,
                }
        targets = assignor({"assignor": kind, "counts": counts, "members": members})
        after = {
            process: {
                (topic, number)
                for name in names[process]
                for topic, numbers in targets.get(name, {}).items()
                for number in numbers
            }
            for process in running
        }
        loads = [Counter(topic for topic, _ in owned) for owned in after.values()]
        lost = {process: len(before.get(process, set()) - after[process]) for process in running}
        yield {
            "skew": _spread([load.total() for load in loads]),
            "topic_skew": max(_spread([load[topic] for load in loads]) for topic in "01"),
            "moves": sum(lost[process] for process in running if process not in started),
            "restart_moves": sum(lost[process] for process in started),
            "split_pairs": sum(
                ("1", number) not in owned
                for owned in after.values()
                for topic, number in owned
                if topic == "0"
            ),
        }
        before = after


def _spread(loads: list[int]) -> int:
    return max(loads) - min(loads)


def measure(kind: str, assignor: Assign, seeds: range) -> dict[str, float]:
    """Return the mean figures per rebalance. Lower is better.

    `skew` and `topic_skew` are the largest difference between two processes, in total and within a topic.
    `moves` and `restart_moves` count the partitions that running and restarted processes lose. `split_pairs`
    counts the partition numbers of two co-partitioned topics that have different owners.
    """
    steps = [step for seed in seeds for step in _run(kind, assignor, seed)]
    return {name: round(sum(step[name] for step in steps) / len(steps), 2) for name in steps[0]}
