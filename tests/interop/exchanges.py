"""A script of labeled requests for differential testing, with normalization of the responses."""

import re
import struct
import time
import uuid
from collections.abc import Callable, Iterator, Mapping, Sequence

from engine.wire.api_keys import ApiKey
from engine.wire.batch_header import CONTROL, TRANSACTIONAL
from engine.wire.records import build_batch
from tests.support.clients.raw_kafka import Closed, RawKafka, plain

IGNORED_FIELDS = {"throttle_time_ms", "error_message", "documentation", "batch_index_error_message"}
NEW_TOPIC = {"num_partitions": 1, "replication_factor": 1, "assignments": (), "configs": ()}
ZERO = uuid.UUID(int=0)
UNKNOWN_TOPIC_ID = uuid.UUID("11111111-2222-3333-4444-555555555555")
TIMESTAMP_MS = int(time.time()) * 1000
"""The record timestamp. It must be recent, or retention deletes the records."""
SETTLING_SECONDS = 0.05
"""A delay after changes that Apache Kafka acknowledges before its brokers have applied them."""


class Recorder:
    """A client that sends requests to one engine and records the normalized responses by label."""

    def __init__(self, bootstrap: str, versions: Mapping[int, tuple[int, int]]) -> None:
        self.raw = RawKafka(bootstrap, seconds=5)
        self.port = self.raw.address[1]
        self.versions = versions
        self.responses: dict[str, object] = {}
        self.topic_ids: dict[str, uuid.UUID] = {}
        self.cluster_id = "?"

    def common_versions(self, key: ApiKey, first: int = 0, last: int = 99) -> Iterator[int]:
        """Yield the versions that both engines support, within [first, last]."""
        low, high = self.versions.get(key, (0, -1))
        yield from range(max(low, first), min(high, last) + 1)

    def newest_version(self, key: ApiKey) -> int:
        """Return the newest version that both engines support."""
        return self.versions[key][1]

    def request_unrecorded(
        self, key: ApiKey, body: Mapping[str, object], version: int | None = None
    ) -> object:
        """Send a request without recording the response."""
        return plain(self.raw.ask(key, self.newest_version(key) if version is None else version, body))

    def ask(self, note: str, key: ApiKey, version: int, body: Mapping[str, object]) -> object:
        """Send a request, record the normalized response, and return the original response."""
        label = f"{key.name} {version} {note}"
        assert label not in self.responses, label
        try:
            response = plain(self.raw.ask(key, version, body))
        except Closed:
            response = "CLOSED"
        except TimeoutError:
            self.raw.close()
            response = "NO ANSWER"
        self.responses[label] = self.normalize(response)
        return response

    def raw_frame(self, label: str, frame: bytes) -> None:
        """Send a raw frame and record the response, or that the connection was closed."""
        self.raw.send(frame)
        try:
            self.responses[label] = self.raw.receive()[4:]
        except Closed:
            self.responses[label] = "CLOSED"

    def request_all_versions(
        self, note: str, key: ApiKey, body: Mapping[str, object], first: int = 0, last: int = 99
    ) -> None:
        """Send the request in every common version."""
        for version in self.common_versions(key, first, last):
            self.ask(note, key, version, body)

    # --- normalization

    def normalize(self, value: object, name: str = "") -> object:
        """Return `value` with the fields that differ between engines or runs removed or replaced."""
        if isinstance(value, dict):
            return {
                key: self.normalize(field, key)
                for key, field in sorted(value.items())
                if key not in IGNORED_FIELDS
            }
        if isinstance(value, list):
            shown = [self.normalize(item, name) for item in value]
            if name == "partitions" and all(isinstance(item, int) for item in shown):
                return sorted(shown)
            named = shown and isinstance(shown[0], dict) and shown[0].keys() & SORTED_BY
            return sorted(shown, key=repr) if named else shown
        if name == "records" and value:
            return whole_batches(value)
        if name == "port" and value == self.port:
            return "PORT"
        if name == "cluster_id" and value:
            return "CLUSTER"
        if name in {"producer_id"} and isinstance(value, int) and value > 0:
            return "PID"
        if name == "session_id" and value:
            return "SESSION"
        if name in {"log_append_time_ms", "last_timestamp", "transaction_start_time_ms"} and value != -1:
            return "NOW"
        if isinstance(value, uuid.UUID):
            result = [topic for topic, known in self.topic_ids.items() if known == value]
            return (
                f"ID OF {result[0]}" if result else "UNKNOWN ID" if value == UNKNOWN_TOPIC_ID else "SOME ID"
            )
        if isinstance(value, str):
            return re.sub(r"[\w.]+-[0-9a-f]{8}-[0-9a-f-]{27}", "MEMBER", value)
        return value

    # --- shared helpers

    def create(self, name: str, partitions: int = 1, **configs: str) -> None:
        """Create a topic, record its id, and wait until its partitions are available."""
        body = {
            "topics": [
                NEW_TOPIC
                | {
                    "name": name,
                    "num_partitions": partitions,
                    "configs": [
                        {"name": key.replace("_", "."), "value": value} for key, value in configs.items()
                    ],
                }
            ],
            "timeout_ms": 20_000,
            "validate_only": False,
        }
        self.request_unrecorded(ApiKey.CREATE_TOPICS, body)
        self.learn_ids(name)
        deadline = time.monotonic() + 20
        requested = [{"partition_index": index, "timestamp": -1} for index in range(partitions)]
        while True:  # Apache Kafka reports a leader before that broker has taken over
            response = self.request_unrecorded(
                ApiKey.LIST_OFFSETS, {"replica_id": -1, "topics": [{"name": name, "partitions": requested}]}
            )
            if not any(p["error_code"] for t in response["topics"] for p in t["partitions"]):
                return
            assert time.monotonic() < deadline
            time.sleep(0.02)

    def learn_ids(self, requested: str | None = None) -> None:
        """Record the ids of all topics, waiting until every partition has a leader."""
        deadline = time.monotonic() + 20
        while True:
            response = self.request_unrecorded(ApiKey.METADATA, {"topics": None}, 12)
            topics = response["topics"]
            self.topic_ids.update({topic["name"]: topic["topic_id"] for topic in topics})
            known = requested is None or requested in self.topic_ids
            if known and all(p["error_code"] == 0 for topic in topics for p in topic["partitions"]):
                return
            assert time.monotonic() < deadline
            time.sleep(0.1)

    def produce(
        self, topic: str, records: object, *, partition: int = 0, acks: int = -1
    ) -> dict[str, object]:
        """Return a Produce body with one batch, which has both the topic name and id."""
        entry = {"index": partition, "records": records}
        return {
            "transactional_id": None,
            "acks": acks,
            "timeout_ms": 10_000,
            "topic_data": [
                {
                    "name": topic,
                    "topic_id": self.topic_ids.get(topic, UNKNOWN_TOPIC_ID),
                    "partition_data": [entry],
                }
            ],
        }

    def fetch(self, topic: str, offset: int, **fields: object) -> dict[str, object]:
        """Return a Fetch body for one partition. `fields` overrides request or partition fields."""
        entry: dict[str, object] = {
            "partition": 0,
            "current_leader_epoch": -1,
            "fetch_offset": offset,
            "last_fetched_epoch": -1,
            "log_start_offset": -1,
            "partition_max_bytes": 1 << 20,
        }
        body: dict[str, object] = {
            "replica_id": -1,
            "max_wait_ms": 0,
            "min_bytes": 0,
            "max_bytes": 1 << 20,
            "isolation_level": 0,
            "session_id": 0,
            "session_epoch": -1,
            "forgotten_topics_data": (),
            "rack_id": "",
        }
        for name, value in fields.items():
            (entry if name in entry else body)[name] = value
        body["topics"] = [
            {"topic": topic, "topic_id": self.topic_ids.get(topic, UNKNOWN_TOPIC_ID), "partitions": [entry]}
        ]
        return body


SORTED_BY = {
    "last_sequence",
    "mechanism",
    "entity",
    "entity_type",
    "key",
    "partition_index",
    "partition",
    "name",
    "topic",
    "topic_id",
    "node_id",
    "broker_id",
    "group_id",
    "transactional_id",
    "resource_name",
    "api_key",
    "user",
}


def batch(*values: bytes, **fields: object) -> bytes:
    """One batch of keyless records."""
    return bytes(
        build_batch([(None, value) for value in values], **({"timestamp_ms": TIMESTAMP_MS} | fields))
    )


def whole_batches(data: bytes) -> bytes:
    """Return `data` without a trailing partial batch."""
    at = 0
    while len(data) - at > 12 and (end := at + 12 + struct.unpack_from(">i", data, at + 8)[0]) <= len(data):
        at = end
    return data[:at]


def patched(data: bytes, at: int, layout: str, value: int, *, crc: bool = True) -> bytes:
    """Return `data` with one field overwritten and, if `crc` is set, the CRC recomputed."""
    out = bytearray(data)
    struct.pack_into(layout, out, at, value)
    if crc and at != 17:
        from crc32c import crc32c

        struct.pack_into(">I", out, 17, crc32c(bytes(out[21:])))
    return bytes(out)


def run(recorder: Recorder) -> None:
    """Run all exchanges in order."""
    wait_for_coordinators(recorder)
    # Transactions go first, because a later exchange tries to create their internal topic.
    sections = (
        transactions,
        topics,
        produce,
        fetch,
        offsets,
        configs,
        groups,
        consumer_groups,
        share_groups,
        streams_groups,
    )
    for section in (*sections, replicas, acls, users, quotas, cluster):
        section(recorder)


def wait_for_coordinators(r: Recorder) -> None:
    """Wait until the group coordinator is available and InitProducerId succeeds."""
    deadline = time.monotonic() + 30
    requested = {
        "transactional_id": None,
        "transaction_timeout_ms": 60_000,
        "producer_id": -1,
        "producer_epoch": -1,
    }
    while (
        r.request_unrecorded(ApiKey.FIND_COORDINATOR, {"key_type": 0, "coordinator_keys": ["g"]})[
            "coordinators"
        ][0]["error_code"]
        or r.request_unrecorded(ApiKey.INIT_PRODUCER_ID, requested)["error_code"]
    ):
        assert time.monotonic() < deadline
        time.sleep(0.2)
    r.learn_ids("__consumer_offsets")


# --- topics -------------------------------------------------------------------------------------------------------


def topics(r: Recorder) -> None:
    key = ApiKey.CREATE_TOPICS
    for version in r.common_versions(key):
        name = f"created-{version}"
        body = {"topics": [NEW_TOPIC | {"name": name, "num_partitions": 2}], "timeout_ms": 10_000}
        r.ask("only checked", key, version, body | {"validate_only": True})
        r.ask("made", key, version, body | {"validate_only": False})
        r.ask("made again", key, version, body | {"validate_only": False})
    r.learn_ids()

    def one(**fields: object) -> dict[str, object]:
        return {"topics": [NEW_TOPIC | fields], "timeout_ms": 10_000, "validate_only": False}

    wrong = {
        "no name": one(name=""),
        "dot": one(name="."),
        "dots": one(name=".."),
        "a slash": one(name="a/b"),
        "a space": one(name="a b"),
        "too long": one(name="x" * 250),
        "longest": one(name="x" * 249),
        "umlaut": one(name="ä"),
        "no partitions": one(name="np", num_partitions=0),
        "negative partitions": one(name="np", num_partitions=-2),
        "default partitions": one(name="defaults", num_partitions=-1, replication_factor=-1),
        "no replicas": one(name="nr", replication_factor=0),
        "two replicas": one(name="nr", replication_factor=2),
        "negative replicas": one(name="nr", replication_factor=-2),
        "unknown config": one(name="uc", configs=[{"name": "no.such.config", "value": "1"}]),
        "bad config": one(name="bc", configs=[{"name": "retention.ms", "value": "soon"}]),
        "null config": one(name="nc", configs=[{"name": "retention.ms", "value": None}]),
        "low config": one(name="lc", configs=[{"name": "retention.ms", "value": "-2"}]),
        "bad policy": one(name="bp", configs=[{"name": "cleanup.policy", "value": "sometimes"}]),
        "two policies": one(name="tp", configs=[{"name": "cleanup.policy", "value": "delete, compact"}]),
        "config twice": one(
            name="ct",
            configs=[{"name": "retention.ms", "value": "1"}, {"name": "retention.ms", "value": "2"}],
        ),
        "assigned": one(
            name="as",
            num_partitions=-1,
            replication_factor=-1,
            assignments=[{"partition_index": 0, "broker_ids": [1]}],
        ),
        "assigned with counts": one(name="ac", assignments=[{"partition_index": 0, "broker_ids": [1]}]),
        "assigned to nobody": one(
            name="an",
            num_partitions=-1,
            replication_factor=-1,
            assignments=[{"partition_index": 0, "broker_ids": []}],
        ),
        "assigned to a stranger": one(
            name="at",
            num_partitions=-1,
            replication_factor=-1,
            assignments=[{"partition_index": 0, "broker_ids": [77]}],
        ),
        "assigned with a gap": one(
            name="ag",
            num_partitions=-1,
            replication_factor=-1,
            assignments=[{"partition_index": 1, "broker_ids": [1]}],
        ),
        "assigned twice to one": one(
            name="a2",
            num_partitions=-1,
            replication_factor=-1,
            assignments=[{"partition_index": 0, "broker_ids": [1, 1]}],
        ),
        "twice in one request": {
            "topics": [NEW_TOPIC | {"name": "twice"}, NEW_TOPIC | {"name": "twice"}],
            "timeout_ms": 10_000,
            "validate_only": False,
        },
        "nothing": {"topics": [], "timeout_ms": 10_000, "validate_only": False},
        "collides": one(name="created.2"),
        "internal": one(name="__transaction_state", num_partitions=1),
    }
    for note, body in wrong.items():
        r.ask(note, key, r.newest_version(key), body)
    r.learn_ids()
    metadata(r)
    partitions(r)
    deletions(r)


def metadata(r: Recorder) -> None:
    key = ApiKey.METADATA
    for version in r.common_versions(key):
        named = [{"name": "created-2", "topic_id": None}]
        r.ask("one", key, version, {"topics": named, "allow_auto_topic_creation": False})
        r.ask(
            "unknown",
            key,
            version,
            {"topics": [{"name": "missing", "topic_id": None}], "allow_auto_topic_creation": False},
        )
        r.ask(
            "bad name",
            key,
            version,
            {"topics": [{"name": "a/b", "topic_id": None}], "allow_auto_topic_creation": False},
        )
        r.ask("bad name, may create", key, version, {"topics": [{"name": "a/b", "topic_id": None}]})
        r.ask("twice", key, version, {"topics": named * 2, "allow_auto_topic_creation": False})
        r.ask(
            "operations",
            key,
            version,
            {
                "topics": [*named, {"name": "missing", "topic_id": None}],
                "allow_auto_topic_creation": False,
                "include_topic_authorized_operations": True,
                "include_cluster_authorized_operations": True,
            }
            if version >= 8
            else {"topics": named},
        )
        r.ask("all or none", key, version, {"topics": []})
        if version >= 1:
            response = r.request_unrecorded(key, {"topics": None}, version)
            r.responses[f"METADATA {version} null"] = {"created-2", "created-3"} <= {
                t["name"] for t in response["topics"]
            }
    by_id = r.topic_ids["created-3"]
    for version in r.common_versions(key, 10):
        r.ask("by id", key, version, {"topics": [{"name": None, "topic_id": by_id}]})
        r.ask("by unknown id", key, version, {"topics": [{"name": None, "topic_id": UNKNOWN_TOPIC_ID}]})
        r.ask("by both", key, version, {"topics": [{"name": "created-3", "topic_id": by_id}]})
        for note, topic_id in (("id", by_id), ("unknown id", UNKNOWN_TOPIC_ID)):
            r.ask(f"by {note}, empty name", key, version, {"topics": [{"name": "", "topic_id": topic_id}]})
        r.ask("by neither", key, version, {"topics": [{"name": None, "topic_id": None}]})
    key = ApiKey.DESCRIBE_TOPIC_PARTITIONS
    if key in r.versions:
        r.ask("two", key, 0, {"topics": [{"name": "created-3"}, {"name": "created-2"}]})
        r.ask("unknown", key, 0, {"topics": [{"name": "missing"}, {"name": "a/b"}]})
        r.ask(
            "limited",
            key,
            0,
            {"topics": [{"name": "created-3"}, {"name": "created-2"}], "response_partition_limit": 1},
        )
        r.ask("zero", key, 0, {"topics": [{"name": "created-3"}], "response_partition_limit": 0})
        r.ask(
            "cursor",
            key,
            0,
            {
                "topics": [{"name": "created-3"}, {"name": "created-2"}],
                "cursor": {"topic_name": "created-3", "partition_index": 1},
            },
        )
        r.ask(
            "cursor past the end",
            key,
            0,
            {"topics": [{"name": "created-3"}], "cursor": {"topic_name": "created-3", "partition_index": 9}},
        )
        r.ask(
            "negative cursor",
            key,
            0,
            {"topics": [{"name": "created-3"}], "cursor": {"topic_name": "created-3", "partition_index": -9}},
        )


def partitions(r: Recorder) -> None:
    key = ApiKey.CREATE_PARTITIONS

    def one(name: str, count: int, assignments: object = None, **fields: object) -> dict[str, object]:
        return {
            "topics": [{"name": name, "count": count, "assignments": assignments}],
            "timeout_ms": 10_000,
        } | fields

    for version in r.common_versions(key):
        name = f"created-{version + 2}"
        r.ask("only checked", key, version, one(name, 4, validate_only=True))
        r.ask("grown", key, version, one(name, 4))
        r.ask("same", key, version, one(name, 4))
        r.ask("fewer", key, version, one(name, 3))
        r.ask("none", key, version, one(name, 0))
        r.ask("negative", key, version, one(name, -1))
        r.ask("unknown", key, version, one("missing", 4))
        r.ask("assigned", key, version, one(name, 5, [{"broker_ids": [1]}]))
        r.ask("assigned too few", key, version, one(name, 7, [{"broker_ids": [1]}]))
        r.ask("assigned to a stranger", key, version, one(name, 6, [{"broker_ids": [9]}]))
        r.ask("twice", key, version, {"topics": one(name, 6)["topics"] * 2, "timeout_ms": 10_000})
    r.ask("of groups", key, r.newest_version(key), one("__consumer_offsets", 2))


def deletions(r: Recorder) -> None:
    key = ApiKey.DELETE_TOPICS
    for version in r.common_versions(key):
        names = [f"created-{version + 1}" if version > 1 else "defaults", "missing", "a/b", ""]
        if version < 6:
            r.ask("some", key, version, {"topic_names": names, "timeout_ms": 10_000})
            r.ask(
                "the same twice", key, version, {"topic_names": ["missing", "missing"], "timeout_ms": 10_000}
            )
            r.ask("none", key, version, {"topic_names": [], "timeout_ms": 10_000})
            continue
        ids = [
            {"name": None, "topic_id": r.topic_ids[names[0]]},
            {"name": None, "topic_id": UNKNOWN_TOPIC_ID},
        ]
        r.ask("by id", key, version, {"topics": ids, "timeout_ms": 10_000})
        r.ask(
            "by name",
            key,
            version,
            {"topics": [{"name": n, "topic_id": None} for n in names[1:]], "timeout_ms": 10_000},
        )
        r.ask(
            "by neither", key, version, {"topics": [{"name": None, "topic_id": None}], "timeout_ms": 10_000}
        )
        r.ask(
            "by both",
            key,
            version,
            {"topics": [{"name": "x", "topic_id": UNKNOWN_TOPIC_ID}], "timeout_ms": 10_000},
        )
        r.ask(
            "twice",
            key,
            version,
            {"topics": [{"name": "missing", "topic_id": None}] * 2, "timeout_ms": 10_000},
        )
    r.create("again")
    first = r.topic_ids["again"]
    r.request_unrecorded(key, {"topics": [{"name": "again", "topic_id": None}], "timeout_ms": 10_000})
    del r.topic_ids["again"]
    time.sleep(1)
    r.create("again")
    r.responses["a topic made again has another id"] = r.topic_ids["again"] != first


# --- produce ------------------------------------------------------------------------------------------------------


def produce(r: Recorder) -> None:
    key = ApiKey.PRODUCE
    r.create("produced", 2)
    r.create("stamped", message_timestamp_type="LogAppendTime")
    r.create("compacted", cleanup_policy="compact")
    r.create("small", max_message_bytes="200")
    r.create("timely", message_timestamp_before_max_ms="1000", message_timestamp_after_max_ms="1000")
    newest = r.newest_version(key)
    r.create("demanding", min_insync_replicas="2")
    r.ask("more replicas asked for than there are", key, newest, r.produce("demanding", batch(b"a")))
    for version in r.common_versions(key, 3):
        r.ask("a batch", key, version, r.produce("produced", batch(b"a", b"b", b"c")))
        r.ask("leader only", key, version, r.produce("produced", batch(b"d"), acks=1))
        r.ask("append time", key, version, r.produce("stamped", batch(b"d")))
        r.ask("acks 2", key, version, r.produce("produced", batch(b"a"), acks=2))
        r.ask("unknown topic", key, version, r.produce("missing", batch(b"a")))
        r.ask("unknown partition", key, version, r.produce("produced", batch(b"a"), partition=9))
        r.ask("negative partition", key, version, r.produce("produced", batch(b"a"), partition=-1))
        r.ask("bad CRC", key, version, r.produce("produced", patched(batch(b"a"), 17, ">I", 1)))
        r.ask("too large", key, version, r.produce("small", batch(b"a" * 300)))
        r.ask("compacted without a key", key, version, r.produce("compacted", batch(b"a")))
        r.ask("too old", key, version, r.produce("timely", batch(b"a", timestamp_ms=TIMESTAMP_MS - 60_000)))
        r.ask("zstd", key, version, r.produce("produced", batch(b"a" * 100, codec=4)))
        r.ask("snappy", key, version, r.produce("produced", batch(b"a" * 100, codec=2)))
        r.ask("control", key, version, r.produce("produced", batch(b"a", attributes=CONTROL)))
        r.ask("magic 1", key, version, r.produce("produced", patched(batch(b"a"), 16, ">b", 1)))
        r.ask("magic 3", key, version, r.produce("produced", patched(batch(b"a"), 16, ">b", 3)))
        r.ask("no records", key, version, r.produce("produced", b""))
        r.ask("two batches", key, version, r.produce("produced", batch(b"a") * 2))
        r.ask("batch and a half", key, version, r.produce("produced", batch(b"a") + batch(b"b")[:30]))
        r.ask("cut", key, version, r.produce("produced", batch(b"a")[:-1]))
        r.ask("cut header", key, version, r.produce("produced", batch(b"a")[:40]))
        r.ask("long count", key, version, r.produce("produced", patched(batch(b"a"), 57, ">i", 7)))
        r.ask("long delta", key, version, r.produce("produced", patched(batch(b"a"), 23, ">i", 7)))
        r.ask("no count", key, version, r.produce("produced", patched(batch(b"a"), 57, ">i", 0)))
        r.ask("codec 7", key, version, r.produce("produced", patched(batch(b"a"), 21, ">h", 7)))
        r.ask("nothing", key, version, r.produce("produced", b"") | {"topic_data": []})
        r.ask(
            "transactional without id",
            key,
            version,
            r.produce(
                "produced",
                batch(b"a", attributes=TRANSACTIONAL, producer_id=5, producer_epoch=0, base_sequence=0),
            ),
        )
        r.ask("the groups' topic", key, version, r.produce("__consumer_offsets", batch(b"a")))
        r.ask("base offset set", key, version, r.produce("produced", batch(b"a", base_offset=55)))
    r.ask(
        "newest for later",
        key,
        newest,
        r.produce("compacted", bytes(build_batch([(b"k", b"v")], timestamp_ms=TIMESTAMP_MS))),
    )
    sequences(r, newest)


def sequences(r: Recorder, version: int) -> None:
    r.create("sequences", 2)
    producers = ApiKey.INIT_PRODUCER_ID
    body = {
        "transactional_id": None,
        "transaction_timeout_ms": 60_000,
        "producer_id": -1,
        "producer_epoch": -1,
    }
    for each in r.common_versions(producers):
        r.ask("fresh", producers, each, body)
        r.ask("empty transactional id", producers, each, body | {"transactional_id": ""})
    for each in r.common_versions(producers, 3):
        r.ask("an id without an epoch", producers, each, body | {"producer_id": 5})
        r.ask("an epoch without an id", producers, each, body | {"producer_epoch": 5})
        r.ask("an id and an epoch", producers, each, body | {"producer_id": 5, "producer_epoch": 3})
    response = r.request_unrecorded(producers, body)
    pid = response["producer_id"]

    def send(
        note: str, sequence: int, *values: bytes, epoch: int = 0, producer: int = pid, partition: int = 0
    ) -> None:
        records = batch(
            *(values or (b"v",)), producer_id=producer, producer_epoch=epoch, base_sequence=sequence
        )
        r.ask(
            f"sequence: {note}", ApiKey.PRODUCE, version, r.produce("sequences", records, partition=partition)
        )

    send("does not start at 0", 5, partition=1)
    send("first", 0)
    send("first again", 0)
    send("second", 1, b"a", b"b")
    send("gap", 9)
    send("third", 3)
    send("second again", 1, b"a", b"b")
    send("second with another count", 1, b"a")
    for number in range(4, 9):
        send(f"number {number}", number)
    send("too old to remember", 0)
    send("old but remembered", 5)
    send("new epoch not from 0", 3, epoch=1)
    send("new epoch", 0, epoch=1)
    send("old epoch", 9, epoch=0)
    send("old epoch from 0", 0, epoch=0)
    send("epoch -1", 0, epoch=-1)
    send("unknown producer", 3, producer=pid + 1_000_000)
    send("unknown producer from 0", 0, producer=pid + 1_000_001)
    send("sequence -1", -1)
    send("last sequence", 2**31 - 1, producer=pid + 1_000_002)
    if ApiKey.DESCRIBE_PRODUCERS in r.versions:
        for topic, indexes in (("sequences", [0, 1, 9]), ("missing", [0]), ("produced", [0]), ("a/b", [0])):
            requested = [{"name": topic, "partition_indexes": indexes}]
            r.ask(f"of {topic}", ApiKey.DESCRIBE_PRODUCERS, 0, {"topics": requested})


# --- fetch --------------------------------------------------------------------------------------------------------


def fetch(r: Recorder) -> None:
    key = ApiKey.FETCH
    r.create("fetched", 2)
    version = r.newest_version(ApiKey.PRODUCE)
    for number in range(5):
        r.request_unrecorded(ApiKey.PRODUCE, r.produce("fetched", batch(b"%d" % number, b"x" * 100)), version)
    for version in r.common_versions(key):
        r.ask("from the start", key, version, r.fetch("fetched", 0))
        r.ask("from the middle of a batch", key, version, r.fetch("fetched", 3))
        r.ask("from the end", key, version, r.fetch("fetched", 10))
        r.ask("from the end, waiting", key, version, r.fetch("fetched", 10, min_bytes=1, max_wait_ms=50))
        r.ask("beyond the end", key, version, r.fetch("fetched", 11))
        r.ask("negative", key, version, r.fetch("fetched", -1))
        r.ask("one byte", key, version, r.fetch("fetched", 0, partition_max_bytes=1))
        r.ask("one byte in all", key, version, r.fetch("fetched", 4, max_bytes=1))
        r.ask("no bytes", key, version, r.fetch("fetched", 4, max_bytes=0))
        r.ask("two batches", key, version, r.fetch("fetched", 0, partition_max_bytes=400))
        r.ask("unknown topic", key, version, r.fetch("missing", 0))
        r.ask("unknown partition", key, version, r.fetch("fetched", 0, partition=7))
        r.ask("negative partition", key, version, r.fetch("fetched", 0, partition=-7))
        r.ask("read committed", key, version, r.fetch("fetched", 8, isolation_level=1))
        r.ask("isolation 7", key, version, r.fetch("fetched", 8, isolation_level=7))
        r.ask("old epoch", key, version, r.fetch("fetched", 9, current_leader_epoch=0))
        r.ask("new epoch", key, version, r.fetch("fetched", 9, current_leader_epoch=9))
        r.ask("last epoch", key, version, r.fetch("fetched", 9, last_fetched_epoch=0))
        r.ask("last epoch unknown", key, version, r.fetch("fetched", 9, last_fetched_epoch=9))
        both = r.fetch("fetched", 8)
        second = r.fetch("fetched", 0, partition=1)["topics"][0]["partitions"]
        both["topics"][0]["partitions"] += second
        r.ask("two partitions", key, version, both)
        r.ask("no topics", key, version, r.fetch("fetched", 8) | {"topics": ()})
        r.ask("append time", key, version, r.fetch("compacted", 0))
    for version in r.common_versions(key, 7):
        sessions(r, version)


def sessions(r: Recorder, version: int) -> None:
    key = ApiKey.FETCH
    topic = "fetched"
    response = r.ask("session: opened", key, version, r.fetch(topic, 8, session_epoch=0))
    session = response["session_id"]
    empty = {"topics": ()}
    r.ask(
        "session: nothing changed",
        key,
        version,
        r.fetch(topic, 8, session_id=session, session_epoch=1) | empty,
    )
    r.ask("session: moved on", key, version, r.fetch(topic, 10, session_id=session, session_epoch=2))
    r.ask(
        "session: nothing new", key, version, r.fetch(topic, 8, session_id=session, session_epoch=3) | empty
    )
    r.ask(
        "session: wrong epoch", key, version, r.fetch(topic, 8, session_id=session, session_epoch=9) | empty
    )
    r.ask(
        "session: after a wrong epoch",
        key,
        version,
        r.fetch(topic, 8, session_id=session, session_epoch=4) | empty,
    )
    r.ask("session: added", key, version, r.fetch(topic, 0, session_id=session, session_epoch=5, partition=1))
    r.ask(
        "session: a bad one added",
        key,
        version,
        r.fetch(topic, 0, session_id=session, session_epoch=6, partition=9),
    )
    r.ask("session: still bad", key, version, r.fetch(topic, 0, session_id=session, session_epoch=7) | empty)
    forgotten = [{"topic": topic, "topic_id": r.topic_ids[topic], "partitions": [9]}]
    r.ask(
        "session: forgotten",
        key,
        version,
        r.fetch(topic, 0, session_id=session, session_epoch=8) | empty | {"forgotten_topics_data": forgotten},
    )
    r.ask("session: without it", key, version, r.fetch(topic, 0, session_id=session, session_epoch=9) | empty)
    r.ask(
        "session: unknown topic added",
        key,
        version,
        r.fetch("missing", 0, session_id=session, session_epoch=10),
    )
    r.ask("session: back", key, version, r.fetch(topic, 8, session_id=session, session_epoch=11))
    r.ask("session: closed", key, version, r.fetch(topic, 8, session_id=session, session_epoch=-1))
    r.ask("session: gone", key, version, r.fetch(topic, 8, session_id=session, session_epoch=12))
    r.ask("session: unknown", key, version, r.fetch(topic, 8, session_id=12345, session_epoch=1))
    r.ask("session: unknown, anew", key, version, r.fetch(topic, 8, session_id=12345, session_epoch=0))
    r.ask("session: none at an epoch", key, version, r.fetch(topic, 8, session_id=0, session_epoch=5))


# --- offsets ------------------------------------------------------------------------------------------------------


def offsets(r: Recorder) -> None:
    key = ApiKey.LIST_OFFSETS
    r.create("listed", 2)
    for number in range(4):
        data = bytes(build_batch([(None, b"v"), (None, b"w")], timestamp_ms=TIMESTAMP_MS + number * 1000))
        r.request_unrecorded(ApiKey.PRODUCE, r.produce("listed", data))
    r.create("empty")

    def ask(note: str, version: int, timestamp: int, topic: str = "listed", **fields: object) -> None:
        entry = {"partition_index": 0, "current_leader_epoch": -1, "timestamp": timestamp} | fields
        body = {
            "replica_id": -1,
            "isolation_level": fields.pop("isolation", 0),
            "topics": [{"name": topic, "partitions": [entry]}],
        }
        entry.pop("isolation", None)
        r.ask(note, key, version, body)

    for version in r.common_versions(key):
        for timestamp in range(-8, 1):
            ask(f"at {timestamp}", version, timestamp)
            ask(f"at {timestamp}, empty", version, timestamp, "empty")
        for after in (0, 1, 1000, 1500, 3000, 3001):
            ask(f"{after} ms on", version, TIMESTAMP_MS + after)
        ask("unknown topic", version, -1, "missing")
        ask("unknown partition", version, -1, partition_index=9)
        ask("old epoch", version, -1, current_leader_epoch=0)
        ask("new epoch", version, -1, current_leader_epoch=9)
        ask("committed", version, -1, isolation=1)
        entry = {"partition_index": 0, "timestamp": -1}
        r.ask(
            "twice",
            key,
            version,
            {"replica_id": -1, "topics": [{"name": "listed", "partitions": [entry, entry]}]},
        )

    key = ApiKey.OFFSET_FOR_LEADER_EPOCH
    for version in r.common_versions(key):
        for epoch in (-2, -1, 0, 1, 9):
            for current in (-1, 0, 5):
                entry = {"partition": 0, "current_leader_epoch": current, "leader_epoch": epoch}
                r.ask(
                    f"epoch {epoch}, current {current}",
                    key,
                    version,
                    {"replica_id": -1, "topics": [{"topic": "listed", "partitions": [entry]}]},
                )
        entry = {"partition": 0, "current_leader_epoch": -1, "leader_epoch": 0}
        r.ask(
            "unknown topic",
            key,
            version,
            {"replica_id": -1, "topics": [{"topic": "missing", "partitions": [entry]}]},
        )
        r.ask(
            "unknown partition",
            key,
            version,
            {"replica_id": -1, "topics": [{"topic": "listed", "partitions": [entry | {"partition": 5}]}]},
        )
        r.ask(
            "empty", key, version, {"replica_id": -1, "topics": [{"topic": "empty", "partitions": [entry]}]}
        )

    key = ApiKey.DELETE_RECORDS
    for version in r.common_versions(key):
        for offset in (0, version + 1, 1, 9, -2, 2**62):
            entry = {"partition_index": 0, "offset": offset}
            r.ask(
                f"below {offset}",
                key,
                version,
                {"topics": [{"name": "listed", "partitions": [entry]}], "timeout_ms": 10_000},
            ) if offset != 1 or version else None
        r.ask(
            "unknown topic",
            key,
            version,
            {
                "topics": [{"name": "missing", "partitions": [{"partition_index": 0, "offset": 0}]}],
                "timeout_ms": 10_000,
            },
        )
        r.ask(
            "unknown partition",
            key,
            version,
            {
                "topics": [{"name": "listed", "partitions": [{"partition_index": 9, "offset": 0}]}],
                "timeout_ms": 10_000,
            },
        )
        r.ask(
            "compacted",
            key,
            version,
            {
                "topics": [{"name": "compacted", "partitions": [{"partition_index": 0, "offset": 0}]}],
                "timeout_ms": 10_000,
            },
        )
    newest = r.newest_version(ApiKey.FETCH)
    r.ask("below the start", ApiKey.FETCH, newest, r.fetch("listed", 1))
    r.ask("from inside the start's batch", ApiKey.FETCH, newest, r.fetch("listed", 3))
    for at in (-2, -1, TIMESTAMP_MS):
        entry = {"partition_index": 0, "timestamp": at}
        r.ask(
            f"at {at} after a deletion",
            ApiKey.LIST_OFFSETS,
            r.newest_version(ApiKey.LIST_OFFSETS),
            {"replica_id": -1, "topics": [{"name": "listed", "partitions": [entry]}]},
        )
    r.ask(
        "everything",
        key,
        r.newest_version(key),
        {
            "topics": [{"name": "listed", "partitions": [{"partition_index": 0, "offset": -1}]}],
            "timeout_ms": 10_000,
        },
    )
    r.ask("after everything is deleted", ApiKey.FETCH, newest, r.fetch("listed", 8))
    for at in (-3, -2, -1, TIMESTAMP_MS):
        entry = {"partition_index": 0, "timestamp": at}
        r.ask(
            f"at {at} after all is deleted",
            ApiKey.LIST_OFFSETS,
            r.newest_version(ApiKey.LIST_OFFSETS),
            {"replica_id": -1, "topics": [{"name": "listed", "partitions": [entry]}]},
        )


# --- configs ------------------------------------------------------------------------------------------------------


def configs(r: Recorder) -> None:
    r.create("configured", retention_ms="1000")

    def described(
        note: str,
        version: int,
        keys: Sequence[str] | None,
        kind: int = 2,
        name: str = "configured",
        **more: object,
    ) -> None:
        resource = {"resource_type": kind, "resource_name": name, "configuration_keys": keys}
        r.ask(note, ApiKey.DESCRIBE_CONFIGS, version, {"resources": [resource]} | more)

    for version in r.common_versions(ApiKey.DESCRIBE_CONFIGS):
        described("all", version, None)
        described("two", version, ["retention.ms", "cleanup.policy"])
        described("synonyms", version, ["retention.ms", "max.message.bytes"], include_synonyms=True)
        described("none", version, [])
        described("unknown key", version, ["no.such.key"])
        described("unknown topic", version, None, name="missing")
        described("bad topic", version, None, name="a/b")
        described("no name", version, None, name="")
        described("unknown type", version, None, kind=77)
        described("type 0", version, None, kind=0)
        described("group", version, None, kind=32, name="g")
        described("client metrics", version, None, kind=16, name="m")
        described("group without a name", version, None, kind=32, name="")
        described("client metrics without a name", version, None, kind=16, name="")
        described("other broker", version, None, kind=4, name="77")
        described("not a broker", version, None, kind=4, name="abc")
    for version in r.common_versions(ApiKey.INCREMENTAL_ALTER_CONFIGS):
        incremental_configs(r, version)
    for version in r.common_versions(ApiKey.ALTER_CONFIGS):
        alter_configs(r, version)
    key = ApiKey.LIST_CONFIG_RESOURCES
    if key in r.versions:
        for version in r.common_versions(key):
            r.ask("metrics", key, version, {"resource_types": [16]})
        for version in r.common_versions(key, 1):
            r.ask("brokers", key, version, {"resource_types": [4]})
            r.ask("unknown type", key, version, {"resource_types": [77]})


def incremental_configs(r: Recorder, version: int) -> None:
    key = ApiKey.INCREMENTAL_ALTER_CONFIGS

    def ask(
        note: str,
        *changes: tuple[str, int, str | None],
        kind: int = 2,
        name: str = "configured",
        check: bool = False,
    ) -> None:
        resource = {
            "resource_type": kind,
            "resource_name": name,
            "configs": [{"name": n, "config_operation": o, "value": v} for n, o, v in changes],
        }
        r.ask(note, key, version, {"resources": [resource], "validate_only": check})
        time.sleep(SETTLING_SECONDS)
        shown = {
            "resource_type": 2,
            "resource_name": "configured",
            "configuration_keys": ["retention.ms", "cleanup.policy", "segment.bytes", "max.message.bytes"],
        }
        r.ask(f"after incremental {version} {note}", ApiKey.DESCRIBE_CONFIGS, 4, {"resources": [shown]})

    ask("set", ("retention.ms", 0, "5000"))
    ask("only checked", ("retention.ms", 0, "6000"), check=True)
    ask("delete", ("retention.ms", 1, None))
    ask("delete again", ("retention.ms", 1, None))
    ask("delete with a value", ("retention.ms", 1, "7"))
    ask("append", ("cleanup.policy", 2, "compact"))
    ask("append again", ("cleanup.policy", 2, "compact"))
    ask("subtract", ("cleanup.policy", 3, "delete"))
    ask("subtract the last", ("cleanup.policy", 3, "compact"))
    ask("set back", ("cleanup.policy", 1, None))
    ask("append to a number", ("retention.ms", 2, "5"))
    ask("subtract from a number", ("retention.ms", 3, "5"))
    ask("operation 9", ("retention.ms", 9, "5"))
    ask("null value", ("retention.ms", 0, None))
    ask("append null", ("cleanup.policy", 2, None))
    ask("bad value", ("retention.ms", 0, "x"))
    ask("unknown key", ("no.such.key", 0, "x"))
    ask("unknown key deleted", ("no.such.key", 1, None))
    ask("same key twice", ("retention.ms", 0, "5"), ("retention.ms", 0, "6"))
    ask("one good, one bad", ("retention.ms", 0, "5"), ("segment.bytes", 0, "x"))
    ask("tiered storage", ("remote.storage.enable", 0, "true"))
    ask("nothing")
    ask("unknown topic", ("retention.ms", 0, "5"), name="missing")
    ask("no name", ("retention.ms", 0, "5"), name="")
    ask("unknown type", ("retention.ms", 0, "5"), kind=77)
    ask("other broker", ("retention.ms", 0, "5"), kind=4, name="77")
    ask("min isr", ("min.insync.replicas", 0, "0"))
    ask("small segment", ("segment.bytes", 0, "0"))
    ask("empty list", ("cleanup.policy", 0, ""))
    ask("spaces", ("retention.ms", 0, " 7000 "))
    ask("set back again", ("retention.ms", 1, None), ("cleanup.policy", 1, None), ("segment.bytes", 1, None))
    resource = {
        "resource_type": 2,
        "resource_name": "configured",
        "configs": [{"name": "retention.ms", "config_operation": 0, "value": "1"}],
    }
    r.ask("a topic twice", key, version, {"resources": [resource, resource], "validate_only": False})


def alter_configs(r: Recorder, version: int) -> None:
    key = ApiKey.ALTER_CONFIGS

    def ask(note: str, values: Mapping[str, str | None], name: str = "configured", kind: int = 2) -> None:
        resource = {
            "resource_type": kind,
            "resource_name": name,
            "configs": [{"name": n, "value": v} for n, v in values.items()],
        }
        r.ask(note, key, version, {"resources": [resource], "validate_only": False})
        time.sleep(SETTLING_SECONDS)
        shown = {
            "resource_type": 2,
            "resource_name": "configured",
            "configuration_keys": ["retention.ms", "cleanup.policy", "segment.bytes"],
        }
        r.ask(f"after altered {version} {note}", ApiKey.DESCRIBE_CONFIGS, 4, {"resources": [shown]})

    ask("set", {"retention.ms": "9000", "segment.bytes": "2000000"})
    ask("replaced", {"cleanup.policy": "compact"})
    ask("bad value", {"retention.ms": "x"})
    ask("null value", {"retention.ms": None})
    ask("unknown key", {"no.such.key": "x"})
    ask("unknown topic", {"retention.ms": "1"}, name="missing")
    ask("unknown type", {"retention.ms": "1"}, kind=77)
    ask("nothing", {})


# --- groups -------------------------------------------------------------------------------------------------------


def groups(r: Recorder) -> None:
    """Exercise the lifecycle of a classic group member in every version. test_group_protocol.py covers the
    state machine.
    """
    key = ApiKey.FIND_COORDINATOR
    for version in r.common_versions(key):
        for kind in (0, 5, -1):
            r.ask(
                f"type {kind}", key, version, {"key": "g", "key_type": kind, "coordinator_keys": ["g", "h"]}
            )
        r.ask("empty", key, version, {"key": "", "key_type": 0, "coordinator_keys": [""]})
    r.ask("nothing", key, r.newest_version(key), {"key_type": 0, "coordinator_keys": []})
    for version in r.common_versions(ApiKey.JOIN_GROUP):
        member(r, version)
    emptied_group(r)
    unknown = {
        ApiKey.HEARTBEAT: {"group_id": "nobody", "generation_id": 1, "member_id": "m"},
        ApiKey.SYNC_GROUP: {"group_id": "nobody", "generation_id": 1, "member_id": "m", "assignments": ()},
        ApiKey.LEAVE_GROUP: {"group_id": "nobody", "member_id": "m", "members": [{"member_id": "m"}]},
        ApiKey.DESCRIBE_GROUPS: {"groups": ["nobody", "", "nobody"]},
        ApiKey.DELETE_GROUPS: {"groups_names": ["nobody", ""]},
        ApiKey.OFFSET_DELETE: {
            "group_id": "nobody",
            "topics": [{"name": "listed", "partitions": [{"partition_index": 0}]}],
        },
        ApiKey.LIST_GROUPS: {"states_filter": ["NoSuchState"], "types_filter": ["classic"]},
    }
    for api, body in unknown.items():
        r.request_all_versions("unknown", api, body)
    for version in r.common_versions(ApiKey.OFFSET_FETCH, 1):
        stored = [
            {"name": "listed", "topic_id": r.topic_ids["listed"], "partition_indexes": [0, 1, 7]},
            {"name": "missing", "topic_id": UNKNOWN_TOPIC_ID, "partition_indexes": [0]},
        ]
        named = [{name: field for name, field in item.items() if name != "topic_id"} for item in stored]
        for group in ("nobody", "offsets"):
            r.ask(
                f"of {group}",
                ApiKey.OFFSET_FETCH,
                version,
                {"group_id": group, "topics": named, "groups": [{"group_id": group, "topics": stored}]},
            )
            if version >= 2:
                r.ask(
                    f"all of {group}",
                    ApiKey.OFFSET_FETCH,
                    version,
                    {"group_id": group, "topics": None, "groups": [{"group_id": group, "topics": None}]},
                )


def emptied_group(r: Recorder) -> None:
    """Delete all offsets of a group, which remains until the next cleanup."""
    topic = {"name": "listed", "topic_id": r.topic_ids["listed"]}
    offset = {"committed_offset": 3, "committed_leader_epoch": -1, "committed_metadata": ""}
    commit = {
        "group_id": "emptied",
        "generation_id_or_member_epoch": -1,
        "member_id": "",
        "topics": [topic | {"partitions": [{"partition_index": 0} | offset]}],
    }
    r.ask("to empty", ApiKey.OFFSET_COMMIT, 8, commit)
    partitions = {"partitions": [{"partition_index": 0}]}
    delete = {"group_id": "emptied", "topics": [{"name": "listed"} | partitions]}
    r.ask("all", ApiKey.OFFSET_DELETE, 0, delete)
    r.ask("again", ApiKey.OFFSET_DELETE, 0, delete)
    r.request_all_versions("emptied", ApiKey.DESCRIBE_GROUPS, {"groups": ["emptied"]})
    listed = r.request_unrecorded(ApiKey.LIST_GROUPS, {"states_filter": ["empty"], "types_filter": []})
    assert isinstance(listed, dict)
    shown = [group for group in listed["groups"] if group["group_id"] == "emptied"]
    r.responses[f"LIST_GROUPS {r.newest_version(ApiKey.LIST_GROUPS)} emptied"] = r.normalize(shown)
    r.ask("emptied", ApiKey.DELETE_GROUPS, 2, {"groups_names": ["emptied", "emptied"]})
    r.ask("emptied and deleted", ApiKey.DESCRIBE_GROUPS, 6, {"groups": ["emptied"]})


def member(r: Recorder, version: int) -> None:
    """Join, sync, heartbeat, commit, leave with matching versions."""
    group = f"group-{version}"
    body = {
        "group_id": group,
        "session_timeout_ms": 10_000,
        "rebalance_timeout_ms": 10_000,
        "member_id": "",
        "group_instance_id": None,
        "protocol_type": "consumer",
        "protocols": [{"name": "range", "metadata": b"\0\0\0\0\0\1\0\6listed\0\0\0\0"}],
        "reason": None,
    }
    key = ApiKey.JOIN_GROUP
    response = r.ask("join", key, version, body)
    if response["error_code"] == 79:
        response = r.ask("join with the id", key, version, body | {"member_id": response["member_id"]})
    member_fields = {
        "group_id": group,
        "member_id": response["member_id"],
        "generation_id": response["generation_id"],
    }
    r.ask("short session", key, version, body | {"session_timeout_ms": 1})
    r.ask("long session", key, version, body | {"session_timeout_ms": 2**31 - 1})
    r.ask("no group", key, version, body | {"group_id": ""})
    r.ask("no protocols", key, version, body | {"protocols": ()})
    r.ask("other protocol", key, version, body | {"protocols": [{"name": "other", "metadata": b""}]})
    r.ask("other type", key, version, body | {"protocol_type": "connect"})
    r.ask("stranger", key, version, body | {"member_id": "stranger"})
    key = ApiKey.SYNC_GROUP
    at = min(version, r.newest_version(key))
    sync = member_fields | {
        "protocol_type": "consumer",
        "protocol_name": "range",
        "assignments": [{"member_id": member_fields["member_id"], "assignment": b"mine"}],
    }
    r.ask(f"for {version}, stale", key, at, sync | {"generation_id": 77})
    r.ask(f"for {version}, stranger", key, at, sync | {"member_id": "stranger"})
    r.ask(f"for {version}", key, at, sync)
    r.ask(f"for {version}, again", key, at, sync)
    key = ApiKey.HEARTBEAT
    at = min(version, r.newest_version(key))
    r.ask(f"for {version}", key, at, member_fields)
    r.ask(f"for {version}, stale", key, at, member_fields | {"generation_id": 77})
    r.ask(f"for {version}, stranger", key, at, member_fields | {"member_id": "stranger"})
    r.ask(
        f"for {version}",
        ApiKey.DESCRIBE_GROUPS,
        min(version, r.newest_version(ApiKey.DESCRIBE_GROUPS)),
        {"groups": [group], "include_authorized_operations": True} if version >= 3 else {"groups": [group]},
    )
    r.ask(f"for {version}", ApiKey.DELETE_GROUPS, min(version, 2), {"groups_names": [group]})
    offset_commits(r, version, member_fields)
    key = ApiKey.LEAVE_GROUP
    at = min(version, r.newest_version(key))
    leave = {
        "group_id": group,
        "member_id": member_fields["member_id"],
        "members": [{"member_id": member_fields["member_id"]}],
    }
    r.ask(
        f"for {version}, stranger",
        key,
        at,
        leave | {"member_id": "stranger", "members": [{"member_id": "stranger"}]},
    )
    r.ask(f"for {version}", key, at, leave)
    r.ask(f"for {version}, again", key, at, leave)
    r.ask(
        f"after {version}",
        ApiKey.DESCRIBE_GROUPS,
        min(version, r.newest_version(ApiKey.DESCRIBE_GROUPS)),
        {"groups": [group]},
    )
    r.ask(f"after {version}", ApiKey.DELETE_GROUPS, min(version, 2), {"groups_names": [group, group]})


def consumer_groups(r: Recorder) -> None:
    """Exercise the consumer group protocol (KIP-848)."""
    key = ApiKey.CONSUMER_GROUP_HEARTBEAT
    for version in r.common_versions(key):
        invalid_heartbeats(r, version)
        group = f"new-{version}"
        join = {
            "group_id": group,
            "member_id": "one",
            "member_epoch": 0,
            "rebalance_timeout_ms": 60_000,
            "subscribed_topic_names": ["listed"],
            "topic_partitions": (),
        }
        epoch = r.ask("join", key, version, join)["member_epoch"]
        member_fields = {"group_id": group, "member_id": "one", "member_epoch": epoch}
        r.ask("again", key, version, member_fields)
        r.ask("all that is known", key, version, join | {"member_epoch": epoch})
        r.ask("stale epoch", key, version, member_fields | {"member_epoch": epoch + 1})
        r.ask("rejoin", key, version, join)
        r.ask("rejoin with partitions", key, version, join | {"topic_partitions": None})
        r.ask("stranger", key, version, member_fields | {"member_id": "stranger"})
        r.ask("other topics", key, version, member_fields | {"subscribed_topic_names": ["listed", "missing"]})
        r.ask("the epoch before", key, version, member_fields)
        r.ask("the epoch before, with partitions", key, version, member_fields | {"topic_partitions": ()})
        member_fields["member_epoch"] = epoch + 1
        offset_commit_epochs(r, version, member_fields)
        describe = {"group_ids": [group], "include_authorized_operations": True}
        r.ask("live", ApiKey.CONSUMER_GROUP_DESCRIBE, version, describe)
        r.request_all_versions(f"new {version}", ApiKey.DESCRIBE_GROUPS, {"groups": [group]})
        r.ask(f"new {version}", ApiKey.DELETE_GROUPS, 2, {"groups_names": [group]})
        classic = {
            "group_id": group,
            "session_timeout_ms": 10_000,
            "rebalance_timeout_ms": 10_000,
            "member_id": "",
            "protocol_type": "other",
            "protocols": [{"name": "range", "metadata": b""}],
        }
        r.ask(f"new {version}", ApiKey.JOIN_GROUP, 3, classic)
        r.ask("leave", key, version, member_fields | {"member_epoch": -1})
        r.ask("leave again", key, version, member_fields | {"member_epoch": -1})
        r.ask("after leaving", key, version, member_fields)
        r.ask("empty", ApiKey.CONSUMER_GROUP_DESCRIBE, version, describe)
        static_members(r, version, join | {"group_id": f"static-{version}"})
        r.ask(f"empty new {version}", ApiKey.DELETE_GROUPS, 2, {"groups_names": [group, group]})
        r.ask(
            "deleted", ApiKey.CONSUMER_GROUP_DESCRIBE, version, describe | {"group_ids": [group, "offsets"]}
        )


def share_groups(r: Recorder) -> None:
    """Exercise share groups (KIP-932)."""
    key = ApiKey.SHARE_GROUP_HEARTBEAT
    if key not in r.versions:
        return
    r.create("shared")
    config = {"name": "share.auto.offset.reset", "value": "earliest"}
    resource = {"resource_type": 32, "resource_name": "sharing", "configs": [config]}
    r.request_unrecorded(ApiKey.INCREMENTAL_ALTER_CONFIGS, {"resources": [resource], "validate_only": False})
    records = build_batch([(None, b"%d" % at) for at in range(10)], timestamp_ms=TIMESTAMP_MS)
    partition = {"index": 0, "records": bytes(records)}
    topic = {"name": "shared", "topic_id": r.topic_ids["shared"], "partition_data": [partition]}
    r.request_unrecorded(ApiKey.PRODUCE, {"acks": -1, "timeout_ms": 10_000, "topic_data": [topic]})
    member, unknown_member = "A" * 20 + "BQ", "A" * 20 + "Bg"  # ids as Kafka writes them
    join = {
        "group_id": "sharing",
        "member_id": member,
        "member_epoch": 0,
        "subscribed_topic_names": ["shared"],
    }
    for note, fields in {
        "no group": {"group_id": ""},
        "no member id": {"member_id": ""},
        "no topics": {"subscribed_topic_names": None},
        "epoch -3": {"member_epoch": -3},
        "empty rack": {"rack_id": ""},
        "unknown group": {"member_epoch": 1},
        "another kind of group": {"group_id": "offsets"},
    }.items():
        r.ask(note, key, 1, join | fields)
    epoch = r.ask("join", key, 1, join)["member_epoch"]
    member_fields = {"group_id": "sharing", "member_id": member, "member_epoch": epoch}
    deadline = time.monotonic() + 20
    while not r.request_unrecorded(key, join)["assignment"][
        "topic_partitions"
    ]:  # Apache Kafka first makes a topic for it
        assert time.monotonic() < deadline
        time.sleep(0.2)
    r.ask("again", key, 1, member_fields)
    r.ask("epoch ahead", key, 1, member_fields | {"member_epoch": epoch + 5})
    r.ask("stranger", key, 1, member_fields | {"member_id": unknown_member})
    describe = {"group_ids": ["sharing", "offsets", "missing"], "include_authorized_operations": True}
    r.ask("live", ApiKey.SHARE_GROUP_DESCRIBE, 1, describe)
    share_records(r, member)
    share_offsets(r, "live")
    r.ask("sharing", ApiKey.DELETE_GROUPS, 2, {"groups_names": ["sharing"]})
    r.ask("leave", key, 1, member_fields | {"member_epoch": -1})
    r.ask("leave again", key, 1, member_fields | {"member_epoch": -1})
    r.ask("empty", ApiKey.SHARE_GROUP_DESCRIBE, 1, describe)
    share_offsets(r, "empty")


def share_records(r: Recorder, member: str) -> None:
    """Fetch and acknowledge records in one share session."""

    def partition(*batches: tuple[int, int, list[int]]) -> list[dict[str, object]]:
        acknowledgements = [
            {"first_offset": first, "last_offset": last, "acknowledge_types": types}
            for first, last, types in batches
        ]
        entry = {"partition_index": 0, "acknowledgement_batches": acknowledgements}
        return [{"topic_id": r.topic_ids["shared"], "partitions": [entry]}]

    def fetch(note: str, epoch: int, **fields: object) -> object:
        body = {
            "group_id": "sharing",
            "member_id": member,
            "share_session_epoch": epoch,
            "max_wait_ms": 0,
            "min_bytes": 1,
            "max_bytes": 1 << 20,
            "max_records": 500,
            "batch_size": 500,
            **fields,
        }
        return r.ask(note, ApiKey.SHARE_FETCH, 1, body)

    def say(note: str, epoch: int, *batches: tuple[int, int, list[int]]) -> None:
        body = {
            "group_id": "sharing",
            "member_id": member,
            "share_session_epoch": epoch,
            "topics": partition(*batches),
        }
        r.ask(note, ApiKey.SHARE_ACKNOWLEDGE, 1, body)

    fetch("no session", 3)
    say("no session", 3, (0, 0, [1]))
    say("opening", 0, (0, 0, [1]))
    fetch("opening with acknowledgements", 0, topics=partition((0, 0, [1])))
    fetch("first", 0, topics=partition(), max_wait_ms=4_000)
    fetch("wrong epoch", 7)
    say("half", 1, (0, 3, [1]), (4, 4, [2]))
    say("again", 2, (0, 3, [1]))
    say("unknown type", 3, (5, 5, [9]))
    say("out of order", 4, (7, 7, [1]), (5, 5, [1]))
    say("never delivered", 5, (50, 50, [1]))
    say("one type each", 6, (5, 9, [1, 1, 3, 1, 1]))
    fetch("the released one", 7, max_wait_ms=4_000)
    fetch("the end", -1, topics=partition((4, 4, [1])))
    fetch("after the end", 8)
    later = {"group_id": "sharing", "member_id": member, "share_session_epoch": 9, "topics": partition()}
    r.request_all_versions("closed session", ApiKey.SHARE_FETCH, later, 2)
    r.request_all_versions("closed session", ApiKey.SHARE_ACKNOWLEDGE, later, 2)


def share_offsets(r: Recorder, note: str) -> None:
    """Describe, alter and delete a share group's offsets, with and without members."""
    requested = {"topic_name": "shared", "partitions": [0]}
    group = {"group_id": "sharing", "topics": [requested, {"topic_name": "missing", "partitions": [0]}]}
    r.request_all_versions(note, ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS, {"groups": [group]})
    unknown_group = {"group_id": "nobody", "topics": None}
    r.request_all_versions(
        f"{note}, unknown group", ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS, {"groups": [unknown_group]}
    )
    start = {"partition_index": 0, "start_offset": 3}
    body = {"group_id": "sharing", "topics": [{"topic_name": "shared", "partitions": [start]}]}
    r.ask(note, ApiKey.ALTER_SHARE_GROUP_OFFSETS, 0, body)
    r.request_all_versions(f"{note}, set", ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS, {"groups": [group]})
    topics = [{"topic_name": "shared"}, {"topic_name": "missing"}]
    r.ask(note, ApiKey.DELETE_SHARE_GROUP_OFFSETS, 0, {"group_id": "sharing", "topics": topics})
    r.ask(f"{note}, unknown", ApiKey.DELETE_SHARE_GROUP_OFFSETS, 0, {"group_id": "nobody", "topics": topics})


def streams_groups(r: Recorder) -> None:
    """Exercise streams groups (KIP-1071)."""
    r.request_all_versions("nobody", ApiKey.STREAMS_GROUP_DESCRIBE, {"group_ids": ["nobody"]})
    r.request_all_versions(
        "no group", ApiKey.STREAMS_GROUP_HEARTBEAT, {"group_id": "", "member_id": "m", "member_epoch": 0}
    )
    static_streams_members(r)


def static_streams_members(r: Recorder) -> None:
    """Restart a static member of a streams group. Epochs are recorded relative to the group's first."""
    r.create("streamed", 2)
    group = "streaming"
    no_tasks = dict.fromkeys(("active_tasks", "standby_tasks", "warmup_tasks"))
    join = dict.fromkeys(no_tasks, ()) | {
        "rebalance_timeout_ms": 60_000,
        "process_id": "p",
        "client_tags": (),
        "topology": {"subtopologies": [{"subtopology_id": "0", "source_topics": ["streamed"]}]},
    }

    def request(member_id: str, epoch: int, **fields: object) -> dict[str, object]:
        body = {"group_id": group, "member_id": member_id, "member_epoch": epoch, "instance_id": "i"}
        return body | (join if epoch == 0 else no_tasks) | fields

    first = r.request_unrecorded(ApiKey.STREAMS_GROUP_HEARTBEAT, request("one", 0))["member_epoch"]
    assert first > 0

    def relative(epoch: int) -> object:
        return f"first + {epoch - first}" if epoch > 0 else epoch

    def heartbeat(note: str, member_id: str, epoch: int, **fields: object) -> None:
        r.ask(note, ApiKey.STREAMS_GROUP_HEARTBEAT, 1, request(member_id, epoch, **fields))
        response = r.responses[f"STREAMS_GROUP_HEARTBEAT 1 {note}"]
        response["member_epoch"] = relative(response["member_epoch"])
        response["status"] = [status["status_code"] for status in response["status"]]
        # Each engine counts changes of endpoints in its own way, and clients only echo the count.
        del response["endpoint_information_epoch"], response["partitions_by_user_endpoint"]

    def describe(note: str, **fields: object) -> None:
        r.ask(note, ApiKey.STREAMS_GROUP_DESCRIBE, 1, {"group_ids": [group], **fields})
        (described,) = r.responses[f"STREAMS_GROUP_DESCRIBE 1 {note}"]["groups"]
        for name in ("group_epoch", "assignment_epoch"):
            described[name] = relative(described[name])
        for member in described["members"]:
            member["member_epoch"] = relative(member["member_epoch"])

    describe("static", include_topology_description=True)
    heartbeat("empty instance", "two", 0, instance_id="")
    heartbeat("pause without an instance", "one", -2, instance_id=None)
    heartbeat("epoch -3", "one", -3)
    heartbeat("unknown instance", "one", first, instance_id="other")
    heartbeat("unknown instance pauses", "one", -2, instance_id="other")
    heartbeat("instance in use", "two", 0)
    heartbeat("pause", "one", -2)
    describe("paused")
    heartbeat("while paused", "one", first)
    heartbeat("rejoin", "two", 0)
    describe("rejoined")
    for note, epoch in (("heartbeat", first), ("leave", -1), ("pause", -2)):
        heartbeat(f"{note} of the replaced member", "one", epoch)
    heartbeat("pause again", "two", -2)
    heartbeat("rejoin from another process", "three", 0, process_id="q")
    describe("moved")
    heartbeat("dynamic", "four", 0, instance_id=None, process_id="r")
    heartbeat("leave and shut down", "three", -1, shutdown_application=True)
    heartbeat("told to shut down", "four", 0, instance_id=None, process_id="r")
    heartbeat("last leave", "four", -1, instance_id=None)
    r.ask(group, ApiKey.DELETE_GROUPS, 3, {"groups_names": [group]})


def invalid_heartbeats(r: Recorder, version: int) -> None:
    """Send invalid heartbeats, which every group rejects."""
    key = ApiKey.CONSUMER_GROUP_HEARTBEAT
    join = {
        "group_id": "refused",
        "member_id": "one",
        "member_epoch": 0,
        "rebalance_timeout_ms": 60_000,
        "subscribed_topic_names": ["listed"],
        "topic_partitions": (),
    }
    owned = [{"topic_id": r.topic_ids["listed"], "partitions": [0]}]
    for note, fields in {
        "no group": {"group_id": ""},
        "no rebalance timeout": {"rebalance_timeout_ms": -1},
        "no topics": {"subscribed_topic_names": None},
        "owned unknown": {"topic_partitions": None},
        "owned already": {"topic_partitions": owned},
        "epoch -3": {"member_epoch": -3},
        "epoch -2": {"member_epoch": -2},
        "empty instance": {"instance_id": ""},
        "empty rack": {"rack_id": ""},
        "unknown assignor": {"server_assignor": "nobody"},
        "unknown group": {"member_epoch": 1},
        "leaving an unknown group": {"member_epoch": -1},
        "no member id": {"member_id": "", "member_epoch": 1},
    }.items():
        r.ask(note, key, version, join | fields)
    if version >= 1:
        r.ask("no member id, joining", key, version, join | {"member_id": ""})
        bad = {"subscribed_topic_names": None, "subscribed_topic_regex": "a("}
        r.ask("bad expression", key, version, join | bad)


def static_members(r: Recorder, version: int, join: Mapping[str, object]) -> None:
    """Exercise members that rejoin."""
    key = ApiKey.CONSUMER_GROUP_HEARTBEAT
    first, second = join | {"instance_id": "i"}, join | {"instance_id": "i", "member_id": "two"}
    r.ask("static", key, version, first)
    r.ask("static, taken", key, version, second)
    pause = {name: first[name] for name in ("group_id", "member_id", "instance_id")} | {"member_epoch": -2}
    r.ask("static pause of another", key, version, pause | {"member_id": "two"})
    r.ask("static pause", key, version, pause)
    r.ask("static return", key, version, second)
    r.ask("static, replaced", key, version, pause | {"member_epoch": 1})
    r.ask("static unknown", key, version, pause | {"member_epoch": 1, "instance_id": "j"})
    r.ask("static leave", key, version, pause | {"member_id": "two", "member_epoch": -1})


def offset_commit_epochs(r: Recorder, version: int, member_fields: Mapping[str, object]) -> None:
    """Commit and fetch the offsets of a consumer group with various member epochs."""
    entry = {"partition_index": 0, "committed_offset": 3, "committed_leader_epoch": -1}
    topic = {"name": "listed", "topic_id": r.topic_ids["listed"]}
    epoch = member_fields["member_epoch"]
    for note, member_id, given in (
        ("right", "one", epoch),
        ("stale", "one", 77),
        ("stranger", "stranger", epoch),
        ("outsider", "", -1),
    ):
        commit = {
            "group_id": member_fields["group_id"],
            "generation_id_or_member_epoch": given,
            "member_id": member_id,
            "topics": [topic | {"partitions": [entry]}],
        }
        r.request_all_versions(f"new {version}, {note}", ApiKey.OFFSET_COMMIT, commit, 9)
        if note == "right":
            r.ask(f"new {version}, too old", ApiKey.OFFSET_COMMIT, 8, commit)
        requested = {
            "group_id": member_fields["group_id"],
            "member_id": member_id or None,
            "member_epoch": given,
            "topics": [topic | {"partition_indexes": [0]}],
        }
        r.ask(f"new {version}, {note}", ApiKey.OFFSET_FETCH, 9, {"groups": [requested]})


def offset_commits(r: Recorder, version: int, member_fields: Mapping[str, object]) -> None:
    key = ApiKey.OFFSET_COMMIT
    if version < 2 or version > r.newest_version(key):
        return

    def body(
        partition: int = 0, topic: str = "listed", metadata: str | None = "m", **fields: object
    ) -> dict[str, object]:
        entry = {
            "partition_index": partition,
            "committed_offset": 3,
            "committed_leader_epoch": -1,
            "committed_metadata": metadata,
        }
        ids = {
            "group_id": member_fields["group_id"],
            "generation_id_or_member_epoch": member_fields["generation_id"],
            "member_id": member_fields["member_id"],
            "retention_time_ms": -1,
        }
        return (
            ids
            | {
                "topics": [
                    {
                        "name": topic,
                        "topic_id": r.topic_ids.get(topic, UNKNOWN_TOPIC_ID),
                        "partitions": [entry],
                    }
                ]
            }
            | fields
        )

    r.ask("commit", key, version, body())
    r.ask("null metadata", key, version, body(metadata=None))
    r.ask("long metadata", key, version, body(metadata="x" * 4097))
    r.ask("unknown partition", key, version, body(9))
    r.ask("unknown topic", key, version, body(topic="missing"))
    r.ask("stale", key, version, body(generation_id_or_member_epoch=77))
    r.ask("stranger", key, version, body(member_id="stranger"))
    r.ask("from outside", key, version, body(member_id="", generation_id_or_member_epoch=-1))
    r.ask(
        "a simple group",
        key,
        version,
        body(group_id="offsets", member_id="", generation_id_or_member_epoch=-1),
    )
    r.ask(
        "a generation in a simple group",
        key,
        version,
        body(group_id="offsets", member_id="", generation_id_or_member_epoch=4),
    )
    r.ask("no group", key, version, body(group_id="", member_id="", generation_id_or_member_epoch=-1))


# --- replicas -----------------------------------------------------------------------------------------------------


def replicas(r: Recorder) -> None:
    key = ApiKey.ELECT_LEADERS
    for version in r.common_versions(key):
        for kind in (0, 1) if version else (0,):
            for topic, index in (("fetched", 0), ("fetched", 9), ("missing", 0)):
                body = {"election_type": kind, "timeout_ms": 10_000} if version else {"timeout_ms": 10_000}
                body |= {"topic_partitions": [{"topic": topic, "partitions": [index]}]}
                r.ask(f"{kind} of {topic} {index}", key, version, body)
    key = ApiKey.ALTER_PARTITION_REASSIGNMENTS
    for version in r.common_versions(key):
        for note, topic, index, wanted in (
            ("cancelled", "fetched", 0, None),
            ("same", "fetched", 0, [1]),
            ("nobody", "fetched", 0, []),
            ("twice", "fetched", 0, [1, 1]),
            ("a stranger", "fetched", 0, [77]),
            ("negative", "fetched", 0, [-1]),
            ("unknown partition", "fetched", 9, [1]),
            ("unknown topic", "missing", 0, [1]),
        ):
            partition = {"partition_index": index, "replicas": wanted}
            body = {"timeout_ms": 10_000, "topics": [{"name": topic, "partitions": [partition]}]}
            r.ask(note, key, version, body)
    key = ApiKey.LIST_PARTITION_REASSIGNMENTS
    for version in r.common_versions(key) if key in r.versions else ():
        r.ask("all", key, version, {"topics": None, "timeout_ms": 10_000})
        for topic, index in (("fetched", 0), ("fetched", 9), ("missing", 0)):
            requested = [{"name": topic, "partition_indexes": [index]}]
            r.ask(f"{topic} {index}", key, version, {"topics": requested, "timeout_ms": 10_000})
    key = ApiKey.DESCRIBE_QUORUM
    for version in r.common_versions(key):
        for topic, index in (("__cluster_metadata", 0), ("__cluster_metadata", 9), ("fetched", 0)):
            requested = [{"topic_name": topic, "partitions": [{"partition_index": index}]}]
            r.ask(f"{topic} {index}", key, version, {"topics": requested})


# --- the cluster --------------------------------------------------------------------------------------------------


def acls(r: Recorder) -> None:
    """Send ACL requests to a cluster without an authorizer."""
    any_filter = {
        "resource_pattern_type": 3,
        "principal": "User:*",
        "host": "*",
        "operation": 3,
        "permission_type": 3,
    }
    some = [{"resource_type": 2, "resource_name": name, **any_filter} for name in ("one", "two")]
    everything = {"resource_type_filter": 1, "pattern_type_filter": 1, "operation": 1, "permission_type": 1}
    for count in (0, 2):
        r.request_all_versions(f"{count}", ApiKey.CREATE_ACLS, {"creations": some[:count]})
        r.request_all_versions(f"{count}", ApiKey.DELETE_ACLS, {"filters": [everything] * count})
    r.request_all_versions("all", ApiKey.DESCRIBE_ACLS, everything)


def quotas(r: Recorder) -> None:
    alter, describe = ApiKey.ALTER_CLIENT_QUOTAS, ApiKey.DESCRIBE_CLIENT_QUOTAS

    def change(entity: Mapping[str, str | None], *removed: str, **limits: float) -> dict[str, object]:
        sets = [{"key": key, "value": value, "remove": False} for key, value in limits.items()]
        return {
            "entity": [{"entity_type": kind, "entity_name": name} for kind, name in entity.items()],
            "ops": sets + [{"key": key, "value": 0.0, "remove": True} for key in removed],
        }

    user, pair = {"user": "quota-user"}, {"user": "quota-user", "client-id": "quota-client"}
    for version in r.common_versions(alter):
        for note, validate_only, entries in (
            ("checked", True, [change(user, producer_byte_rate=1.0)]),
            ("set", False, [change(user, producer_byte_rate=1e6, request_percentage=99.5)]),
            ("pair and default", False, [change(pair, consumer_byte_rate=1e6), change({"client-id": None}, controller_mutation_rate=1e3)]),
            ("removed, and what is not there", False, [change(user, "request_percentage", "consumer_byte_rate")]),
            ("unknown limit", False, [change(user, speed=1.0)]),
            ("limit of addresses", False, [change(user, connection_creation_rate=1.0)]),
            ("half a byte", False, [change(user, producer_byte_rate=0.5)]),
            ("unknown type", False, [change({"group": "a"}, producer_byte_rate=1.0)]),
            ("an address and all others", False, [change({"ip": "10.9.8.7"}, connection_creation_rate=1e3), change({"ip": None}, connection_creation_rate=1e3)]),
            ("other limits of an address", False, [change({"ip": "10.9.8.7"}, producer_byte_rate=1.0)]),
            ("an address and a user", False, [change({"ip": "10.9.8.7", "user": "a"}, producer_byte_rate=1.0)]),
            ("no entity", False, [change({}, producer_byte_rate=1.0)]),
            ("empty name", False, [change({"user": ""}, producer_byte_rate=1.0)]),
            ("nothing", False, []),
        ):  # fmt: skip
            r.ask(note, alter, version, {"entries": entries, "validate_only": validate_only})
    time.sleep(SETTLING_SECONDS)
    for version in r.common_versions(describe):
        for note, strict, components in (
            ("all", False, []),
            ("all, strict", True, []),
            ("a user", False, [("user", 0, "quota-user")]),
            ("a user, strict", True, [("user", 0, "quota-user")]),
            ("a default", False, [("client-id", 1, None)]),
            ("any client id", False, [("client-id", 2, None)]),
            ("any of both", True, [("client-id", 2, None), ("user", 2, None)]),
            ("addresses", False, [("ip", 2, None)]),
            ("an address", False, [("ip", 0, "10.9.8.7")]),
            ("an unknown type", False, [("group", 0, "a")]),
            ("an empty type", False, [("", 0, "a")]),
            ("a type twice", False, [("user", 0, "a"), ("user", 1, None)]),
            ("exactly nobody", False, [("user", 0, None)]),
            ("the default called a", False, [("user", 1, "a")]),
            ("match type 3", False, [("user", 3, None)]),
            ("user and address", False, [("user", 2, None), ("ip", 2, None)]),
        ):
            requested = [
                {"entity_type": kind, "match_type": how, "match": name} for kind, how, name in components
            ]
            r.ask(note, describe, version, {"components": requested, "strict": strict})
    all_entities = [change(user, "producer_byte_rate"), change(pair, "consumer_byte_rate"), change({"client-id": None}, "controller_mutation_rate"), change({"ip": "10.9.8.7"}, "connection_creation_rate"), change({"ip": None}, "connection_creation_rate")]  # fmt: skip
    r.request_unrecorded(alter, {"entries": all_entities, "validate_only": False})


def users(r: Recorder) -> None:
    alter, describe = ApiKey.ALTER_USER_SCRAM_CREDENTIALS, ApiKey.DESCRIBE_USER_SCRAM_CREDENTIALS

    def new(name: str, mechanism: int = 1, iterations: int = 4096) -> dict[str, object]:
        secret = {"salt": b"salt", "salted_password": b"s" * 32}
        return {"name": name, "mechanism": mechanism, "iterations": iterations, **secret}

    def old(name: str, mechanism: int = 1) -> dict[str, object]:
        return {"name": name, "mechanism": mechanism}

    for version in r.common_versions(alter):
        for note, deletions, upsertions in (
            ("two made", [], [new("alice"), new("bob", 2, 8192)]),
            ("a second credential", [], [new("alice", 2)]),
            ("few iterations", [], [new("carol", 1, 4095)]),
            ("many iterations", [], [new("carol", 1, 16_385)]),
            ("no name", [], [new("")]),
            ("twice", [], [new("carol"), new("carol", 2)]),
            ("made and deleted", [old("bob", 2)], [new("bob", 2)]),
            ("an unknown user deleted", [old("dave")], []),
            ("an unknown credential deleted", [old("bob")], []),
            ("an unknown mechanism", [], [new("carol", 7)]),
            ("nothing", [], []),
        ):
            r.ask(note, alter, version, {"deletions": deletions, "upsertions": upsertions})
        time.sleep(SETTLING_SECONDS)
        for note, names in (
            ("all", None),
            ("none named", []),
            ("some", ["bob", "dave"]),
            ("twice", ["bob", "bob"]),
        ):
            requested = None if names is None else [{"name": name} for name in names]
            r.ask(note, describe, 0, {"users": requested})
        gone = [old("alice"), old("bob", 2)]
        r.ask("deleted", alter, version, {"deletions": gone, "upsertions": []})
        r.ask("the rest", alter, version, {"deletions": [old("alice", 2)], "upsertions": []})


def cluster(r: Recorder) -> None:
    key = ApiKey.DESCRIBE_CLUSTER
    for version in r.common_versions(key):
        r.ask("plain", key, version, {"include_cluster_authorized_operations": False})
        r.ask("operations", key, version, {"include_cluster_authorized_operations": True})
    for version in r.common_versions(key, 1):
        r.ask("controllers", key, version, {"endpoint_type": 2})
        r.ask("endpoint type 9", key, version, {"endpoint_type": 9})
    key = ApiKey.UPDATE_FEATURES
    for version in r.common_versions(key):
        for note, feature, level in (
            ("unknown", "nothing.version", 1),
            ("in force", "transaction.version", 2),
            ("too high", "transaction.version", 99),
            ("negative", "transaction.version", -1),
            ("lower", "transaction.version", 1),
        ):
            r.ask(note, key, version, {"feature_updates": [{"feature": feature, "max_version_level": level}]})
    key = ApiKey.DESCRIBE_LOG_DIRS
    for version in r.common_versions(key):
        response = r.request_unrecorded(
            key,
            {"topics": [{"topic": "fetched", "partitions": [0, 9]}, {"topic": "missing", "partitions": [0]}]},
            version,
        )
        shown = [
            {
                "name": t["name"],
                "partitions": [
                    (p["partition_index"], p["offset_lag"], p["is_future_key"], p["partition_size"] > 0)
                    for p in t["partitions"]
                ],
            }
            for d in response["results"]
            for t in d["topics"]
        ]
        r.responses[f"DESCRIBE_LOG_DIRS {version} asked"] = [
            response.get("error_code"),
            [(d["error_code"], d.get("is_cordoned")) for d in response["results"]],
            shown,
        ]
    directory = response["results"][0]["log_dir"]
    requested = [{"name": "fetched", "partitions": [0, 9]}, {"name": "missing", "partitions": [0]}]
    for note, path in (("where it is", directory), ("nowhere", "/nowhere")):
        r.request_all_versions(
            note, ApiKey.ALTER_REPLICA_LOG_DIRS, {"dirs": [{"path": path, "topics": requested}]}
        )
    key = ApiKey.API_VERSIONS
    for version in r.common_versions(key, 3):
        r.ask("bad name", key, version, {"client_software_name": "a b", "client_software_version": "1"})
        r.ask("no name", key, version, {"client_software_name": "", "client_software_version": ""})
    cluster_id = r.request_unrecorded(ApiKey.METADATA, {"topics": []}, 12)["cluster_id"]
    software = {"client_software_name": "a", "client_software_version": "1"}
    for version in r.common_versions(key, 5):
        r.ask("another cluster", key, version, software | {"cluster_id": "other", "node_id": 1})
        r.ask("another node", key, version, software | {"cluster_id": cluster_id, "node_id": 2})
        r.ask("only the cluster", key, version, software | {"cluster_id": cluster_id})
        r.ask("only the node", key, version, software | {"node_id": 1})
        assert (
            r.request_unrecorded(key, software | {"cluster_id": cluster_id, "node_id": 1}, version)[
                "error_code"
            ]
            == 0
        )
    for version in r.common_versions(ApiKey.SASL_HANDSHAKE):
        r.ask("without SASL", ApiKey.SASL_HANDSHAKE, version, {"mechanism": "PLAIN"})
    for version in r.common_versions(ApiKey.SASL_AUTHENTICATE):
        r.ask("without SASL", ApiKey.SASL_AUTHENTICATE, version, {"auth_bytes": b"\0u\0p"})
    r.raw_frame("an unknown API", struct.pack(">hhih", 999, 0, 1, -1))
    r.raw_frame("an unknown version", struct.pack(">hhih", 3, 99, 1, -1))
    r.raw_frame("a negative version", struct.pack(">hhih", 3, -1, 1, -1))
    r.raw_frame("a negative API", struct.pack(">hhih", -3, 1, 1, -1))
    r.raw_frame("a cut Metadata", struct.pack(">hhihi", 3, 1, 1, -1, 5))


# --- transactions -------------------------------------------------------------------------------------------------


def transactions(r: Recorder) -> None:
    r.create("in-transactions", 2)
    initialize = ApiKey.INIT_PRODUCER_ID
    newest = r.newest_version(initialize)

    def until_served(key: ApiKey, body: dict[str, object], version: int, *, busy: tuple[int, ...]) -> dict:
        """Retry the request until the coordinator is available and the previous transaction has ended."""
        deadline = time.monotonic() + 30
        while (response := r.request_unrecorded(key, body, version)).get("error_code") in busy:
            assert time.monotonic() < deadline
            time.sleep(0.05)
        return response

    def owner(name: str, **fields: object) -> dict[str, object]:
        body = {
            "transactional_id": name,
            "transaction_timeout_ms": 60_000,
            "producer_id": -1,
            "producer_epoch": -1,
        }
        return body | fields

    def begin(name: str) -> dict[str, object]:
        """A fresh epoch of the id, for requests that name it."""
        result = until_served(initialize, owner(name), newest, busy=(14, 15, 16, 51))
        return {
            "transactional_id": name,
            "producer_id": result["producer_id"],
            "producer_epoch": result["producer_epoch"],
        }

    deadline = time.monotonic() + 30
    find = {"key_type": 1, "key": "tx", "coordinator_keys": ["tx"]}
    while r.request_unrecorded(ApiKey.FIND_COORDINATOR, find)["coordinators"][0]["error_code"]:
        assert time.monotonic() < deadline
        time.sleep(0.2)
    r.learn_ids("__transaction_state")
    begin("warm")
    for version in r.common_versions(ApiKey.FIND_COORDINATOR, 1):
        r.ask("of a transaction", ApiKey.FIND_COORDINATOR, version, find)
    for version in r.common_versions(initialize):
        r.ask("first", initialize, version, owner(f"first-{version}"))
        r.ask("again", initialize, version, owner(f"first-{version}"))
        r.ask("too long", initialize, version, owner("long", transaction_timeout_ms=2_000_000))
        r.ask("no time", initialize, version, owner("long", transaction_timeout_ms=0))
    for version in r.common_versions(initialize, 3):
        own_producer = begin(f"known-{version}")
        r.ask("with its own epoch", initialize, version, owner("") | own_producer)
        r.ask("the same again", initialize, version, owner("") | own_producer)
        r.ask(
            "a stranger's id",
            initialize,
            version,
            owner(f"known-{version}", producer_id=9**9, producer_epoch=0),
        )

    def add(pair: dict[str, object], *partitions: int, topic: str = "in-transactions") -> dict[str, object]:
        named = {f"v3_and_below_{name}": value for name, value in pair.items()}
        return named | {"v3_and_below_topics": [{"name": topic, "partitions": list(partitions)}]}

    adding = ApiKey.ADD_PARTITIONS_TO_TXN
    for version in r.common_versions(adding, 0, 3):
        own_producer = begin(f"adding-{version}")
        r.ask("one", adding, version, add(own_producer, 0))
        r.ask("the same", adding, version, add(own_producer, 0))
        r.ask("another, and one that is not there", adding, version, add(own_producer, 1, 7))
        r.ask("no such topic", adding, version, add(own_producer, 0, topic="missing"))
        r.ask("an old epoch", adding, version, add(own_producer | {"producer_epoch": -5}, 0))
        r.ask("another producer", adding, version, add(own_producer | {"producer_id": 9**9}, 0))
        r.ask("an unknown id", adding, version, add(own_producer | {"transactional_id": "nobody"}, 0))
    for version in r.common_versions(ApiKey.ADD_OFFSETS_TO_TXN):
        own_producer = begin(f"offsets-{version}") | {"group_id": "g"}
        r.ask("of a group", ApiKey.ADD_OFFSETS_TO_TXN, version, own_producer)
        r.ask("an old epoch", ApiKey.ADD_OFFSETS_TO_TXN, version, own_producer | {"producer_epoch": -5})
        r.ask(
            "an unknown id", ApiKey.ADD_OFFSETS_TO_TXN, version, own_producer | {"transactional_id": "nobody"}
        )
    ending = ApiKey.END_TXN
    for version in r.common_versions(ending):
        for committed in (True, False):
            own_producer = begin(f"ending-{version}-{committed}") | {"committed": committed}
            word = "commit" if committed else "abort"
            r.ask(f"{word} nothing", ending, version, own_producer)
            r.request_unrecorded(
                adding, add({k: v for k, v in own_producer.items() if k != "committed"}, 0), 3
            )
            old = own_producer | {"producer_epoch": -5}
            until_served(ending, old, version, busy=(51,))  # Apache Kafka may still be adding the partition
            r.ask(f"{word} an old epoch", ending, version, old)
            r.ask(f"{word} as another producer", ending, version, own_producer | {"producer_id": 9**9})
            r.ask(word, ending, version, own_producer)
            until_served(ending, own_producer, version, busy=(51,))
            r.ask(f"{word} again", ending, version, own_producer)
            r.ask(f"{word}, then otherwise", ending, version, own_producer | {"committed": not committed})
            r.ask(f"{word} of an unknown id", ending, version, own_producer | {"transactional_id": "nobody"})
    for version in r.common_versions(ending, 5):
        own_producer = begin(f"epochs-{version}")

        def end(
            note: str, pair: dict[str, object], *, committed: bool, version: int = version
        ) -> dict[str, object]:
            """EndTxn once the last transaction has its markers, then again; what the producer has after it."""
            body = pair | {"committed": committed}
            response = until_served(ending, body, version, busy=(51,))
            until_served(ending, body, version, busy=(51,))
            r.ask(note, ending, version, body)
            r.ask(f"{note}, then otherwise", ending, version, body | {"committed": not committed})
            return pair | {name: response[name] for name in ("producer_id", "producer_epoch")}

        for committed in (True, False):
            r.request_unrecorded(adding, add(own_producer, 0), 3)
            before, own_producer = (
                own_producer,
                end(f"an epoch each, {committed}", own_producer, committed=committed),
            )
            until_served(adding, add(own_producer, 0), 3, busy=(51,))
            for late in (True, False):
                r.ask(f"{late} late after {committed}", ending, version, before | {"committed": late})
            own_producer = end(f"the next after {committed}", own_producer, committed=committed)
        own_producer = end("abort without partitions", own_producer, committed=False)
        r.ask("commit without partitions", ending, version, own_producer | {"committed": True})

    own_producer = begin("shown")
    r.request_unrecorded(adding, add(own_producer, 0, 1), 3)
    for names in (["shown"], ["nobody", "ending-0-True", ""], []):
        r.ask(f"{len(names)}", ApiKey.DESCRIBE_TRANSACTIONS, 0, {"transactional_ids": names})
    for version in r.common_versions(ApiKey.LIST_TRANSACTIONS):
        filters = {"state_filters": (), "producer_id_filters": ()}
        r.ask("all", ApiKey.LIST_TRANSACTIONS, version, filters)
        for states in (["Ongoing"], ["Empty", "Asleep"], ["Dead"]):
            r.ask(f"{states}", ApiKey.LIST_TRANSACTIONS, version, filters | {"state_filters": states})
        r.ask("of a producer", ApiKey.LIST_TRANSACTIONS, version, filters | {"producer_id_filters": [9**9]})
    for pattern in ("", "sho", "sho.*", "(?i)SHOWN|nobody", "("):
        r.request_all_versions(
            f"matching {pattern!r}", ApiKey.LIST_TRANSACTIONS, {"transactional_id_pattern": pattern}, first=2
        )
    markers = {
        "producer_id": 9**9,
        "producer_epoch": 0,
        "transaction_result": False,
        "topics": [{"name": "missing", "partition_indexes": [0]}],
        "coordinator_epoch": 0,
    }
    for version in r.common_versions(ApiKey.WRITE_TXN_MARKERS):
        r.ask("none", ApiKey.WRITE_TXN_MARKERS, version, {"markers": ()})
        r.ask("of no such topic", ApiKey.WRITE_TXN_MARKERS, version, {"markers": [markers]})
    _transactional_offsets(r, begin)


def _transactional_offsets(r: Recorder, begin: Callable[[str], dict[str, object]]) -> None:
    key = ApiKey.TXN_OFFSET_COMMIT
    for version in r.common_versions(key):
        own_producer = begin(f"committing-{version}")
        group = f"transactional-{version}"
        r.request_unrecorded(ApiKey.ADD_OFFSETS_TO_TXN, own_producer | {"group_id": group}, 3)
        body = own_producer | {
            "group_id": group,
            "generation_id_or_member_epoch": -1,
            "member_id": "",
            "group_instance_id": None,
            "topics": [
                {
                    "name": "in-transactions",
                    "topic_id": r.topic_ids["in-transactions"],
                    "partitions": [
                        {
                            "partition_index": 0,
                            "committed_offset": 5,
                            "committed_leader_epoch": -1,
                            "committed_metadata": "m",
                        }
                    ],
                }
            ],
        }
        r.ask("offsets", key, version, body)
        r.ask(
            "offsets of a group with a generation",
            key,
            version,
            body | {"generation_id_or_member_epoch": 3, "member_id": "x"},
        )
        (topic,) = body["topics"]
        unknown = topic | {"name": "missing", "topic_id": UNKNOWN_TOPIC_ID}
        r.ask("offsets of an unknown topic", key, version, body | {"topics": [topic, unknown]})
        absent = {"group_id": f"absent-{version}", "generation_id_or_member_epoch": 3, "member_id": "x"}
        r.request_unrecorded(ApiKey.ADD_OFFSETS_TO_TXN, own_producer | {"group_id": absent["group_id"]}, 3)
        r.ask("offsets of an unknown group", key, version, body | absent)
        r.request_unrecorded(ApiKey.END_TXN, own_producer | {"committed": True}, 3)
