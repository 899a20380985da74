"""Topics that are created, altered and deleted under several cluster defaults."""

import random
from collections.abc import Callable, Mapping

from tests.compatibility.generated.comparison import Difference, Rule, Subject
from tests.compatibility.generated.topic_configs_broker import (
    CLUSTERS,
    READS,
    REQUESTS,
    UPLOADS,
    Configs,
    Life,
    Request,
    observe,
)

MODE, BOTH = "redpanda.storage.mode", "remote.storage.enable"
DIRECTIONS = {"redpanda.remote.write": UPLOADS, "redpanda.remote.read": READS}
SWITCHES = (*DIRECTIONS, BOTH)
PROTECTIONS = ("redpanda.remote.delete", "redpanda.iceberg.delete")
BOOLEAN = ("true", "true", "false")
TIERING = {MODE: ("unset", "local", "local", "tiered", "tiered", "cloud"), **dict.fromkeys(SWITCHES, BOOLEAN)}
OTHERS = {
    **dict.fromkeys(PROTECTIONS, ("true", "false", "false")),
    "cleanup.policy": ("delete", "compact", "compact,delete"),
    "compaction.strategy": ("offset",),
    "compression.type": ("producer", "zstd"),
    "flush.messages": ("1",),
    "import.source": ("cluster topic",),
    "local.retention.ms": ("-2", "7200000"),
    "min.insync.replicas": ("1", "0"),
    "remote.log.copy.disable": BOOLEAN,
    "remote.log.delete.on.disable": BOOLEAN,
    "replication.factor": ("1",),
    "retention.bytes": ("-1", "1000000000"),
    "retention.local.target.ms": ("-1", "3600000"),
    "retention.ms": ("-1", "2592000000"),
    "segment.bytes": ("1048576",),
    "write.caching": BOOLEAN,
}


def _configs(source: random.Random, unset: float = 0.0) -> Configs:
    """Return a few configs. Each has no value with the probability `unset`."""
    names = source.sample(list(TIERING), source.choice((0, 1, 1, 1, 2, 2, 3)))
    names += source.sample(list(OTHERS), source.randint(0, 2))
    names += [name for name in PROTECTIONS if source.random() < 0.15]
    values = TIERING | OTHERS
    return {name: None if source.random() < unset else source.choice(values[name]) for name in names}


def _request(source: random.Random) -> Request:
    if source.random() < 0.65:
        return Request(replaces=True, configs=_configs(source, source.choice((0, 0, 0, 0, 0.5))))
    return Request(replaces=False, configs=_configs(source, 0.25) or {"retention.ms": None})


def generate(source: random.Random) -> Life:
    cluster, created = source.choice(list(CLUSTERS)), _configs(source)
    is_replica = cluster == "bucket" and source.random() < 0.3
    if is_replica or (cluster == "no bucket" and source.random() < 0.7):  # else most would be refused
        created = {name: value for name, value in created.items() if name not in TIERING}
    return Life(cluster, is_replica, created, tuple(_request(source) for _ in range(REQUESTS)))


def _is_on(configs: Mapping[str, object], direction: str) -> bool:
    """Return whether the configs enable a direction of tiering, by the manual."""
    mode = configs.get(MODE) or "unset"
    return "true" in (configs.get(direction), configs.get(BOTH)) if mode == "unset" else mode != "local"


class Replacement:
    """A difference after an AlterConfigs request that the old release accepted."""

    def __init__(self, difference: Difference, requested: Configs) -> None:
        self.life, self.requested = difference.input, requested
        self.before, self.old, self.new = (
            difference.earlier[-1].facts,
            difference.old.facts,
            difference.new.facts,
        )
        self.is_refused = not difference.new.succeeded
        self.changed = difference.changed
        self.nulls = [
            name
            for name in TIERING
            if requested.get(name, "") is None and self.before[name] in ("true", "tiered")
        ]
        """The configs that had switched tiering on, and that the request gives a null value."""

    @classmethod
    def of(cls, difference: Difference) -> "Replacement | None":
        if not (1 <= difference.index <= REQUESTS and difference.old.succeeded):
            return None
        request = difference.input.requests[difference.index - 1]
        return cls(difference, request.configs) if request.replaces else None

    def is_named(self, direction: str) -> bool:
        """A null value decides a direction only beside a switch that is off, which removes the mode."""
        requested = self.requested
        if direction in requested and any(requested.get(each) == "false" for each in DIRECTIONS):
            return True
        return requested.get(MODE) not in (None, "unset") or bool(
            requested.get(direction) or requested.get(BOTH)
        )

    def is_wanted(self, direction: str) -> bool:
        """A direction follows the request if that sets it, and the configs that remain if not."""
        remaining = {name: value for name, value in self.before.items() if name not in self.nulls}
        if self.requested.get(MODE):
            remaining[MODE] = self.requested[MODE]
        return _is_on(self.requested if self.is_named(direction) else remaining, direction)

    def is_correct(self) -> bool:
        """Return whether the new release describes and does what is wanted, or refuses what it cannot do."""
        has_bucket = CLUSTERS[self.life.cluster].has_bucket
        if self.is_refused:
            must_delete = BOTH in self.nulls and self.requested.get("remote.log.delete.on.disable") == "true"
            return must_delete or (
                not has_bucket and any(_is_on(self.requested, each) for each in DIRECTIONS)
            )
        is_paused = self.new["remote.log.copy.disable"] == "true"
        for direction, fact in DIRECTIONS.items():
            is_wanted = self.is_wanted(direction)
            is_active = is_wanted and has_bucket and not (fact == UPLOADS and is_paused)
            if self.life.is_replica or self.before[MODE] == "cloud":  # their switches have no effect
                is_active = self.old[fact]
            if (_is_on(self.new, direction), self.new[fact]) != (is_wanted, is_active):
                return False
        return True

    def tiering_if(self, was_wrong: bool) -> set[str]:
        """Return the facts that a correction of tiering explains. A refusal leaves every config unchanged."""
        if not (was_wrong and self.is_correct()):
            return set()
        return {*self.new, *self.old} if self.is_refused else {*TIERING, UPLOADS, READS}


def _overridden_switch(step: Replacement) -> set[str]:
    """The old release accepted a switch, and kept a local mode that left it without effect."""
    is_requested = any(step.requested.get(name) == "true" for name in SWITCHES)
    return step.tiering_if(is_requested and not step.requested.get(MODE) and step.old[MODE] == "local")


def _other_direction(step: Replacement) -> set[str]:
    """For a request that switched one direction off, the old release also changed the other."""
    omitted = [each for each in DIRECTIONS if not step.is_named(each)]
    return step.tiering_if(len(omitted) == 1 and _is_on(step.old, omitted[0]) != step.is_wanted(omitted[0]))


def _ignored_null(step: Replacement) -> set[str]:
    """The old release accepted a null value, and left the config set."""
    return step.tiering_if(any(step.old[name] == step.before[name] for name in step.nulls))


def _lost_protection(step: Replacement) -> set[str]:
    """The old release reset a config that kept data from being deleted with the topic."""
    return {
        name
        for name in PROTECTIONS
        if name not in step.requested
        and (step.before[name], step.old[name], step.new[name]) == ("false", "true", "false")
    }


Explanation = Callable[[Replacement], set[str]]
EXPLANATIONS: dict[str, Explanation] = {
    "AlterConfigs that switches tiering on": _overridden_switch,
    "AlterConfigs that switches only uploads or remote reads off": _other_direction,
    "AlterConfigs with a null tiering config": _ignored_null,
    "AlterConfigs that omits `redpanda.remote.delete` or `redpanda.iceberg.delete`": _lost_protection,
}


def _rule(explain: Explanation) -> Rule:
    """One request can need several corrections, which together must explain every changed fact."""

    def applies(difference: Difference) -> bool:
        step = Replacement.of(difference)
        if step is None or not explain(step) or (step.is_refused and not step.is_correct()):
            return False
        return step.changed <= set().union(*(each(step) for each in EXPLANATIONS.values()))

    return applies


def _stays_local(difference: Difference) -> bool:
    step = Replacement.of(difference)
    return (
        step is not None
        and not step.is_refused
        and MODE not in step.requested
        and step.new[MODE] == "local"
        and (step.old[UPLOADS], step.new[UPLOADS]) == (True, False)
    )


SUBJECT = Subject(
    generate=generate,
    observe=observe,
    corrections={name: _rule(explain) for name, explain in EXPLANATIONS.items()},
    known_regression=_stays_local,
    sample=120,
)
