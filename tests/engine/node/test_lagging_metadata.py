"""Kafka requests to a broker whose hung disk keeps it from applying the controller's log."""

import pytest
import yaml
from confluent_kafka.admin import (
    AclBinding,
    AclOperation,
    AclPermissionType,
    AdminClient,
    NewPartitions,
    NewTopic,
    ResourcePatternType,
    ResourceType,
)

from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode
from tests.support.brokers.cluster import ClusterProcesses
from tests.support.clients.raw_kafka import Closed, RawKafka, frame
from tests.support.ports import free_ports
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

FAULTS = "/v1/debug/faults"
TOPICS = {"app.grown": 2, "app.new": 1}


def complete(futures):
    for future in futures.values():
        future.result(60)


@pytest.fixture(scope="module")
def ports():
    """The ports of the brokers' second listener."""
    return free_ports(3)


@pytest.fixture(scope="module")
def address(tmp_path_factory, ports):
    """The second listener of the former controller. Its disk hung before the topics changed and ACLs took effect."""
    cluster = ClusterProcesses(
        tmp_path_factory.mktemp("lagging"),
        cluster={
            "auto_create_topics_enabled": True,
            "enable_rack_awareness": True,
            "superusers": ["admin"],
            "kafka_enable_authorization": False,
            "admin_api_require_auth": False,
        },
        environment={"RP_BOOTSTRAP_USER": "admin:admin-password"},
    )
    for broker, port in zip(cluster.brokers, ports, strict=True):
        broker.add_listener("second", port)
        broker.add_listener("sasl", *free_ports(1), "sasl")  # or enforcing ACLs is refused as a lockout
        document = yaml.safe_load(broker.config_path.read_text())
        document["redpanda"]["developer_mode"] = True
        broker.config_path.write_text(yaml.safe_dump(document))

    def controller(at):
        return cluster.admin("/v1/cluster/health_overview", at=at)["controller_id"]

    with cluster:
        cluster.wait_healthy(brokers=3)
        hung = controller(0)
        healthy = (hung + 1) % 3
        admin = AdminClient({"bootstrap.servers": cluster.brokers[healthy].bootstrap})
        complete(
            admin.create_topics([NewTopic(name, 1, 3) for name in ("app.grown", "app.deleted", "private")])
        )
        cluster.admin(f"{FAULTS}/slow_disk", at=hung, method="PUT", body={"delay_ms": 60_000})
        allow = (
            ResourcePatternType.PREFIXED,
            "User:ANONYMOUS",
            "127.0.0.1",
            AclOperation.ALL,
            AclPermissionType.ALLOW,
        )
        complete(admin.create_acls([AclBinding(ResourceType.TOPIC, "app.", *allow)]))
        wait_until(lambda: controller(hung) not in (hung, -1))
        changes = [
            admin.create_partitions([NewPartitions("app.grown", 2)]),
            admin.create_topics([NewTopic("app.new", 1, replica_assignment=[[healthy]])]),
            admin.delete_topics(["app.deleted"]),
        ]
        for change in changes:
            complete(change)
        del admin
        enforce = {"upsert": {"kafka_enable_authorization": True}, "remove": []}
        cluster.admin("/v1/cluster_config", at=healthy, method="PUT", body=enforce)
        address = f"127.0.0.1:{ports[hung]}"
        wait_until(lambda: "app.new" in partition_counts(metadata(address, 12)))
        yield address
        cluster.admin(FAULTS, at=hung, method="DELETE")


def metadata(address, version, names=None, **fields):
    topics = None if names is None else [{"name": name} for name in names]
    with RawKafka(address) as client:
        return client.ask(ApiKey.METADATA, version, {"topics": topics, **fields})


def partition_counts(response):
    return {topic.name: len(topic.partitions) for topic in response.topics if topic.name != "app.automatic"}


@pytest.mark.parametrize("version", [1, 12])
def test_metadata_has_the_current_topics_and_the_addresses_of_the_listener(address, ports, version):
    response = metadata(address, version)
    assert partition_counts(response) == TOPICS
    assert [broker.port for broker in response.brokers] == list(ports)


def test_described_partitions_are_current(address):
    with RawKafka(address) as client:
        request = {"topics": [], "response_partition_limit": 100, "cursor": None}
        assert partition_counts(client.ask(ApiKey.DESCRIBE_TOPIC_PARTITIONS, 0, request)) == TOPICS


@pytest.mark.parametrize("count", [1, 100])
def test_configs_of_a_new_topic_are_described(address, count):
    resources = [{"resource_type": 2, "resource_name": "app.new", "configuration_keys": None}] * count
    with RawKafka(address) as client:
        results = client.ask(ApiKey.DESCRIBE_CONFIGS, 4, {"resources": resources}).results
    assert [(result.error_code, bool(result.configs)) for result in results] == [(0, True)] * count


def test_broker_describes_its_own_configs(address, ports):
    node = ports.index(int(address.rpartition(":")[2]))
    resources = [{"resource_type": 4, "resource_name": str(node), "configuration_keys": None}]
    with RawKafka(address) as client:
        (result,) = client.ask(ApiKey.DESCRIBE_CONFIGS, 4, {"resources": resources}).results
    assert result.error_code == ErrorCode.NONE


def test_errors_follow_the_clients_permissions(address):
    topics = metadata(address, 12, ["private", "app.deleted"], allow_auto_topic_creation=False).topics
    errors = [ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]
    assert [topic.error_code for topic in topics] == errors


def test_topic_is_created_automatically(address):
    wait_until(
        lambda: metadata(address, 12, ["app.automatic"], allow_auto_topic_creation=True).topics[0].partitions
    )


def test_truncated_request_closes_the_connection(address):
    with RawKafka(address) as client:
        request = frame(ApiKey.METADATA, 1, {"topics": [{"name": "app.new"}]})
        client.send(request.replace(b"\0\7app.new", b"\0\77app.new"))
        with pytest.raises(Closed):
            client.receive()


def test_a_change_is_authorized_by_the_current_acls(address):
    topics = [{"name": name, "count": 3, "assignments": None} for name in ("app.grown", "private")]
    with RawKafka(address) as client:
        request = {"topics": topics, "timeout_ms": 10_000, "validate_only": True}
        results = client.ask(ApiKey.CREATE_PARTITIONS, 3, request).results
    errors = {result.name: result.error_code for result in results}
    assert errors == {"app.grown": ErrorCode.NONE, "private": ErrorCode.TOPIC_AUTHORIZATION_FAILED}


def test_a_deletion_closes_the_connection(address):
    with RawKafka(address) as client, pytest.raises(Closed):
        client.ask(ApiKey.DELETE_GROUPS, 2, {"groups_names": ["any"]})


def test_records_are_served_neither_as_leader_nor_as_follower(address):
    partition = {"partition": 0, "fetch_offset": 0, "partition_max_bytes": 1000}
    request = {
        "max_wait_ms": 0,
        "min_bytes": 0,
        "rack_id": "a",
        "topics": [{"topic": "private", "partitions": [partition]}],
    }

    def errors():
        with RawKafka(address) as client:
            responses = [client.ask(ApiKey.FETCH, 11, request) for _ in range(20)]
        return {each.responses[0].partitions[0].error_code for each in responses}

    wait_until(lambda: errors() == {ErrorCode.NOT_LEADER_OR_FOLLOWER})
