"""Draws the form of a reading command, and the events of its life."""

import random
from dataclasses import dataclass

RECORDS = 30
"""The number of records that exist when the reader starts."""
FORMS = {
    "plain": (),
    "group": ("group",),
    "exec": ("group", "exec"),
    "exec over a range": ("group", "exec", "range"),
    "regex": ("regex",),
    "group with a regex": ("group", "regex"),
    "range": ("range",),
    "group over a range": ("group", "range"),
    "transaction": ("transaction",),
    "group with transactions": ("group", "transaction"),
}
EVENTS = {
    "restart": ("kill", "start"),
    "pause": ("pause", "resume"),
    "restart of a stalled broker": ("pause", "kill", "start"),
    "leader move": ("move_leader",),
    "added partition": ("add_partition",),
    "new topic": ("create_topic",),
    "trim": ("trim",),
    "rebalance": ("join",),
    "signal": ("signal",),
    "closed pipe": ("close_pipe",),
}
"""The steps of each event."""


@dataclass(frozen=True)
class Scenario:
    traits: tuple[str, ...]
    brokers: int
    partitions: int
    steps: tuple[tuple[int, str], ...]
    """Each step, after the number of records that the reader has printed by then unless it is stalled."""


def draw(seed: int) -> Scenario:
    rng = random.Random(f"reader {seed}")
    traits = FORMS[rng.choice(list(FORMS))]
    brokers = rng.choice((1, 1, 3))
    impossible = {
        "leader move": brokers == 1,
        "new topic": "regex" not in traits,
        "rebalance": "group" not in traits,
    }
    events = rng.sample([name for name in EVENTS if not impossible.get(name)], rng.choice((1, 2, 2, 3)))
    actions = [action for name in events for action in EVENTS[name]]
    points = sorted(rng.choice((0, RECORDS, *[rng.randrange(RECORDS)] * 3)) for _ in actions)
    return Scenario(traits, brokers, rng.randint(1, 3), tuple(zip(points, actions, strict=True)))
