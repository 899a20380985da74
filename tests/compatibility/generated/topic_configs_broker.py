"""Runs the lives of many topics on one broker, with one batched request for each stage."""

import warnings
from collections.abc import Mapping, Sequence
from concurrent.futures import Future
from pathlib import Path
from typing import Any, NamedTuple

import requests
from confluent_kafka import KafkaException, Producer
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic

from engine.wire.api_keys import ApiKey
from tests.compatibility.generated.comparison import Step
from tests.compatibility.stored_broker import BUCKET, StoredBroker, results
from tests.support.waiting import WAIT_SECONDS_MAX, wait_until

REQUESTS = 3
UPLOADS, READS = "uploads", "reads remotely"
TIERED = {"redpanda.storage.mode": "tiered"}
PROPERTIES = {
    "cloud_storage_bucket": BUCKET,
    "cloud_storage_segment_max_upload_interval_sec": 1,
    "cloud_storage_manifest_max_upload_interval_sec": 1,
    "cloud_storage_topic_purge_grace_period_ms": 1,
}
TIMEOUT = {"request_timeout": WAIT_SECONDS_MAX}

Configs = dict[str, str | None]


class Cluster(NamedTuple):
    """The cluster properties at a topic's creation, and those that change before it is altered."""

    properties: Mapping[str, object]
    later: Mapping[str, object] = {}

    @property
    def has_bucket(self) -> bool:
        return bool({**self.properties, **self.later}.get("cloud_storage_enabled"))


_ON = {"cloud_storage_enabled": True}
_WRITE, _READ = "cloud_storage_enable_remote_write", "cloud_storage_enable_remote_read"
CLUSTERS = {
    # These two come first, so that they interrupt no uploads of other topics.
    "no bucket": Cluster({}),
    "bucket disabled later": Cluster(_ON, {"cloud_storage_enabled": False}),
    "bucket": Cluster(_ON),
    "switches on": Cluster(_ON | {_WRITE: True, _READ: True, "log_retention_ms": 86_400_000}),
    "uploads on": Cluster(_ON | {_WRITE: True, "iceberg_delete": False}, {_READ: True}),
    **{mode: Cluster(_ON | {"default_redpanda_storage_mode": mode}) for mode in ("local", "tiered", "cloud")},
}


class Request(NamedTuple):
    """AlterConfigs or IncrementalAlterConfigs. None is a null value in the first, and a deletion in the second."""

    replaces: bool
    configs: Configs


class Life(NamedTuple):
    """One input. Its steps are the creation, each request and the deletion."""

    cluster: str
    is_replica: bool
    created: Configs
    requests: tuple[Request, ...]


def observe(checkout: Path, directory: Path, lives: Sequence[Life]) -> list[list[Step]]:
    # Not `catch_warnings`, since the releases run in two threads. pytest restores the filters.
    warnings.filterwarnings("ignore", "alter_configs has been deprecated", DeprecationWarning)
    topics = {f"t{index}": life for index, life in enumerate(lives)}
    with (
        StoredBroker(directory, PROPERTIES, checkout=checkout, sasl=False) as broker,
        requests.Session() as http,
    ):
        run = _Run(broker, http, topics)
        for name, cluster in CLUSTERS.items():
            run.create_and_alter(cluster, [topic for topic, life in topics.items() if life.cluster == name])
        run.delete()
    return list(run.steps.values())


def _accepted(futures: Mapping[Any, Future[Any]]) -> set[str]:
    """Return the topics for which a request succeeded."""
    names = set()
    for key, future in futures.items():
        try:
            future.result(2 * WAIT_SECONDS_MAX)
        except KafkaException as error:
            assert not error.args[0].retriable() and error.args[0].code() > 0, error  # not a refusal
        else:
            names.add(getattr(key, "name", key))
    return names


class _Run:
    def __init__(self, broker: StoredBroker, http: requests.Session, topics: Mapping[str, Life]) -> None:
        self._broker, self._http, self._topics = broker, http, topics
        self._admin = broker.admin_client()
        self._existing: list[str] = []
        self.steps: dict[str, list[Step]] = {name: [] for name in topics}

    def create_and_alter(self, cluster: Cluster, names: Sequence[str]) -> None:
        self._set_properties(cluster.properties)
        self._leave_archives([name for name in names if self._topics[name].is_replica])
        replica = {"redpanda.remote.readreplica": BUCKET}
        created = self._create(
            {
                name: self._topics[name].created | (replica if self._topics[name].is_replica else {})
                for name in names
            }
        )
        for name in set(names) - created:
            self.steps[name] = [Step(succeeded=False, facts={})] * (REQUESTS + 2)
        names = [name for name in names if name in created]
        self._existing += names
        self._record(names, created)
        self._set_properties({**cluster.properties, **cluster.later})
        for index in range(REQUESTS):
            self._record(names, self._alter({name: self._topics[name].requests[index] for name in names}))

    def _set_properties(self, properties: Mapping[str, object]) -> None:
        used = {name for each in CLUSTERS.values() for name in (*each.properties, *each.later)}
        change = {"upsert": properties, "remove": sorted(used - properties.keys())}
        self._broker.admin("PUT", "/v1/cluster_config", json=change)

    def _create(self, topics: Mapping[str, Mapping[str, str | None]]) -> set[str]:
        new = [NewTopic(name, 1, config=dict(configs)) for name, configs in topics.items()]
        return _accepted(self._admin.create_topics(new, **TIMEOUT)) if new else set()

    def _leave_archives(self, names: Sequence[str]) -> None:
        """Put topics into the bucket, as the sources of read replicas."""
        if names:
            self._create(dict.fromkeys(names, TIERED | {"redpanda.remote.delete": "false"}))
            self._upload(names)
            results(self._admin.delete_topics(list(names), **TIMEOUT))

    def _alter(self, changes: Mapping[str, Request]) -> set[str]:
        replaced, incremental, with_nulls = [], [], []
        for name, (replaces, configs) in changes.items():
            if not replaces:
                entries = [
                    ConfigEntry(
                        key, value, incremental_operation=AlterConfigOpType["SET" if value else "DELETE"]
                    )
                    for key, value in configs.items()
                ]
                incremental.append(ConfigResource("topic", name, incremental_configs=entries))
            elif all(configs.values()):
                replaced.append(ConfigResource("topic", name, configs))
            else:
                items = [{"name": key, "value": value} for key, value in configs.items()]
                with_nulls.append({"resource_type": 2, "resource_name": name, "configs": items})
        accepted = set()
        if replaced:
            accepted |= _accepted(self._admin.alter_configs(replaced, **TIMEOUT))
        if incremental:
            accepted |= _accepted(self._admin.incremental_alter_configs(incremental, **TIMEOUT))
        if with_nulls:  # librdkafka cannot send them
            body = {"resources": with_nulls, "validate_only": False}
            responses = self._broker.kafka_request(ApiKey.ALTER_CONFIGS, 2, body)["responses"]
            accepted |= {each["resource_name"] for each in responses if not each["error_code"]}
        return accepted

    def _record(self, names: Sequence[str], accepted: set[str]) -> None:
        """Add a step to each topic. A single broker has applied a change by the time it acknowledges it."""
        resources = [ConfigResource("topic", name) for name in names]
        described = results(self._admin.describe_configs(resources, **TIMEOUT)) if names else {}
        for resource, configs in described.items():
            mode = self._status(resource.name)["cloud_storage_mode"]
            facts: dict[str, Any] = {name: entry.value for name, entry in configs.items()}
            facts[UPLOADS] = mode in ("full", "write_only", "cloud")
            facts[READS] = mode in ("full", "read_only", "cloud", "read_replica")
            self.steps[resource.name].append(Step(resource.name in accepted, facts))

    def _status(self, name: str) -> dict[str, Any]:
        url = f"{self._broker.admin_url}/v1/cloud_storage/status/{name}/0"
        response = self._http.get(url, timeout=WAIT_SECONDS_MAX)
        assert response.ok, response.text
        return response.json()

    def _has_segments(self, name: str) -> bool:
        return any(self._broker.bucket.glob(f"*/kafka/{name}/*/*.log.*"))

    def _upload(self, names: Sequence[str]) -> None:
        """Write a record to each topic, and wait until the bucket has it."""
        producer = Producer(self._broker.client_config())
        producer.list_topics(timeout=WAIT_SECONDS_MAX)
        for name in names:
            producer.produce(name, b"value", b"key", partition=0)
        assert producer.flush(WAIT_SECONDS_MAX) == 0
        for name in names:
            wait_until(lambda name=name: "cloud_log_last_offset" in self._status(name), f"{name} is uploaded")
            assert self._has_segments(name)

    def delete(self) -> None:
        """Delete the topics, and record whether the archives of those that upload outlive them."""
        self._set_properties(_ON)
        archived = [name for name in self._existing if self._has_own_uploads(name)]
        self._create({"witness": TIERED})
        self._upload([*archived, "witness"])
        deleted = _accepted(self._admin.delete_topics(self._existing, **TIMEOUT)) if self._existing else set()
        # Purges run in the order of the deletions.
        results(self._admin.delete_topics(["witness"], **TIMEOUT))
        wait_until(lambda: not self._has_segments("witness"), "the purges have run")
        for name in self._existing:
            facts = {"keeps its archive": self._has_segments(name)} if name in archived else {}
            self.steps[name].append(Step(name in deleted, facts))

    def _has_own_uploads(self, name: str) -> bool:
        """An import rejects producers, and a cloud topic shares its objects with others."""
        is_import = "import.source" in self.steps[name][-1].facts
        return not is_import and self._status(name)["cloud_storage_mode"] in ("full", "write_only")
