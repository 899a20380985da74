"""Topics that are created, altered and deleted under several cluster defaults."""

import random

from tests.compatibility.generated.comparison import Difference, Subject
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


def _stays_local(difference: Difference) -> bool:
    """AlterConfigs without a storage mode stopped the uploads, because it left the mode local."""
    old, new = difference.old, difference.new
    if not (1 <= difference.index <= REQUESTS and old.succeeded and new.succeeded):
        return False
    request = difference.input.requests[difference.index - 1]
    return (
        request.replaces
        and MODE not in request.configs
        and new.facts[MODE] == "local"
        and (old.facts[UPLOADS], new.facts[UPLOADS]) == (True, False)
    )


SUBJECT = Subject(
    generate=generate,
    observe=observe,
    known_regression=_stays_local,
    sample=120,
    setting_of=str,
)
