"""Tests of admin APIs on a three-broker cluster: DescribeQuorum, leader hints, leader elections and reassignments."""

import asyncio
import time
import uuid

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from engine.wire.api_keys import ApiKey
from engine.wire.records import NewRecord, build_batch
from tests.support.brokers.cluster import ClusterProcesses
from tests.support.brokers.engine_client import engine_client
from tests.support.clients.raw_kafka import RawKafka
from tests.support.waiting import WAIT_SECONDS_MAX, wait_until
from tests.support.waiting import until as async_until

pytestmark = [pytest.mark.integration, pytest.mark.xdist_group("chaos"), pytest.mark.timeout(180)]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    processes = ClusterProcesses(tmp_path_factory.mktemp("cluster-admin"))
    try:
        yield processes.start()
    finally:
        processes.stop()


@pytest.fixture
def topic(cluster):
    name = f"admin-{uuid.uuid4().hex[:8]}"
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    admin.create_topics([NewTopic(name, 2, 3)])[name].result(20)
    return name


def send_request(cluster, at, key, version, body):
    with RawKafka(cluster.brokers[at].bootstrap) as raw:
        return raw.ask(key, version, body)


def leaders_and_replicas(cluster, name, at=0):
    """Return the (leader, replicas) of each partition, according to the broker at index `at`."""
    body = {"topics": [{"topic_id": None, "name": name}], "allow_auto_topic_creation": False}
    response = send_request(cluster, at, ApiKey.METADATA, 12, body)
    return [(each.leader_id, list(each.replica_nodes)) for each in response.topics[0].partitions]


@pytest.mark.parametrize("at", range(3))
def test_every_broker_serves_describe_quorum(cluster, at):
    topics = [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]
    response = send_request(cluster, at, ApiKey.DESCRIBE_QUORUM, 2, {"topics": topics})
    (partition,) = response.topics[0].partitions
    assert partition.error_code == 0
    assert partition.leader_id in range(3)
    assert sorted(voter.replica_id for voter in partition.current_voters) == [0, 1, 2]
    assert max(voter.log_end_offset for voter in partition.current_voters) >= partition.high_watermark > 0
    now_ms = time.time() * 1000
    for voter in partition.current_voters:
        assert now_ms - 3000 < voter.last_fetch_timestamp <= now_ms
        assert 0 < voter.last_caught_up_timestamp <= now_ms
    names = {listener.name for node in response.nodes for listener in node.listeners}
    assert all(name == name.upper() for name in names), "Java's clients refuse others"


def test_non_replica_returns_a_leader_hint_for_a_topic_id(cluster):
    name = f"one-{uuid.uuid4().hex[:8]}"
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    admin.create_topics([NewTopic(name, 1, 1)])[name].result(20)
    body = {"topics": [{"topic_id": None, "name": name}], "allow_auto_topic_creation": False}
    metadata = send_request(cluster, 0, ApiKey.METADATA, 12, body).topics[0]
    leader = metadata.partitions[0].leader_id
    unknown_id = uuid.UUID(int=1)
    for at in set(range(3)) - {leader}:
        wait_until(lambda at=at: leaders_and_replicas(cluster, name, at) == [(leader, [leader])])
        for topic_id, code, hint in ((metadata.topic_id, 6, leader), (unknown_id, 100, -1)):

            def fetched(at=at, topic_id=topic_id):
                return (
                    send_request(cluster, at, ApiKey.FETCH, 16, fetch_request(topic_id))
                    .responses[0]
                    .partitions[0]
                )

            def produced(at=at, topic_id=topic_id):
                response = send_request(cluster, at, ApiKey.PRODUCE, 13, produce_request(topic_id))
                return response.responses[0].partition_responses[0]

            for tried in (fetched, produced):
                assert tried().error_code == code
                # The hint is omitted while the broker has not heard from the leader recently.
                wait_until(lambda tried=tried, hint=hint: tried().current_leader.leader_id == hint)


def fetch_request(topic_id):
    partition = {
        "partition": 0,
        "current_leader_epoch": -1,
        "fetch_offset": 0,
        "last_fetched_epoch": -1,
        "log_start_offset": -1,
        "partition_max_bytes": 1 << 20,
    }
    return {
        "max_wait_ms": 0,
        "min_bytes": 1,
        "max_bytes": 1 << 20,
        "isolation_level": 0,
        "session_id": 0,
        "session_epoch": -1,
        "topics": [{"topic_id": topic_id, "partitions": [partition]}],
        "forgotten_topics_data": [],
        "rack_id": "",
    }


def produce_request(topic_id):
    records = bytes(build_batch([(None, b"v")], timestamp_ms=int(time.time() * 1000)))
    partition = {"index": 0, "records": records}
    topics = [{"topic_id": topic_id, "partition_data": [partition]}]
    return {"transactional_id": None, "acks": -1, "timeout_ms": 5_000, "topic_data": topics}


@pytest.mark.parametrize("at", range(3))
def test_elect_leaders_restores_the_preferred_leader(cluster, topic, at):
    leader, replicas = leaders_and_replicas(cluster, topic)[0]
    preferred = next(node for node in replicas if node != leader)
    order = [preferred, *(node for node in replicas if node != preferred)]
    move = {"partition_index": 0, "replicas": order}
    body = {"timeout_ms": 10_000, "topics": [{"name": topic, "partitions": [move]}]}
    response = send_request(cluster, at, ApiKey.ALTER_PARTITION_REASSIGNMENTS, 0, body)
    assert response.error_code == 0
    assert response.responses[0].partitions[0].error_code == 0
    wait_until(lambda: leaders_and_replicas(cluster, topic, at)[0][1] == order)
    elect = {
        "election_type": 0,
        "topic_partitions": [{"topic": topic, "partitions": [0]}],
        "timeout_ms": 30_000,
    }
    codes = set()

    def elected():
        result = send_request(cluster, at, ApiKey.ELECT_LEADERS, 2, elect)
        codes.add(result.replica_election_results[0].partition_result[0].error_code)
        return leaders_and_replicas(cluster, topic, at)[0][0] == preferred

    wait_until(elected)
    assert codes <= {0, 84}, "done, or already so"


def test_reassignment_changes_the_replication_factor_only_if_allowed(cluster, topic):
    def reassign(replicas, *, may_change=True):
        move = {"partition_index": 0, "replicas": replicas}
        body = {
            "timeout_ms": 10_000,
            "allow_replication_factor_change": may_change,
            "topics": [{"name": topic, "partitions": [move]}],
        }
        response = send_request(cluster, 0, ApiKey.ALTER_PARTITION_REASSIGNMENTS, 1, body)
        return response.responses[0].partitions[0].error_code

    def moving():
        body = {"timeout_ms": 10_000, "topics": None}
        return send_request(cluster, 0, ApiKey.LIST_PARTITION_REASSIGNMENTS, 0, body).topics

    leader, replicas = leaders_and_replicas(cluster, topic)[0]
    assert reassign([leader], may_change=False) == 38
    for target in ([leader], replicas):
        assert reassign(target) == 0
        wait_until(lambda: not moving())
        assert leaders_and_replicas(cluster, topic)[0][1] == target
    assert reassign([0, 1, 2, 3]) == 39, "there is no broker 3"
    assert reassign([]) == 39


async def test_internal_client_survives_leadership_transfers(cluster, topic):
    """The internal client (`engine.client`) is set up as on a fourth broker that leads no partitions."""

    async with engine_client(cluster) as client:
        written = []

        async def write():
            for number in range(100):
                value = b"%d" % number
                await client.append(topic, 0, [NewRecord(b"key", value)])
                written.append(value)

        writing = asyncio.create_task(write())
        for moves in range(1, 4):
            await async_until(lambda moves=moves: len(written) >= 25 * moves)
            path = f"/v1/partitions/kafka/{topic}/0/transfer_leadership"
            await asyncio.to_thread(cluster.admin, path, method="POST")
        await writing
        consumed, offset = [], 0
        while records := (await client.read(topic, 0, offset, max_bytes=1_000)).records:
            consumed += [record.value for record in records]
            offset = records[-1].offset + 1
        assert consumed == written


def test_producer_finds_the_leader_of_a_recreated_topic(cluster):
    """librdkafka ignores a leader epoch lower than the last one it saw, even if the topic was recreated."""
    name = f"again-{uuid.uuid4().hex[:8]}"
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
    new_topic = NewTopic(name, 1, replica_assignment=[[0, 1, 2]])
    errors = []

    def produce():
        producer.produce(name, b"x", partition=0, on_delivery=lambda error, _: errors.append(error))
        assert producer.flush(WAIT_SECONDS_MAX) == 0

    admin.create_topics([new_topic])[name].result(20)
    wait_until(lambda: leaders_and_replicas(cluster, name)[0][0] == 0)
    cluster.admin(f"/v1/partitions/kafka/{name}/0/transfer_leadership?target=1", method="POST")
    wait_until(lambda: all(leaders_and_replicas(cluster, name, at)[0][0] == 1 for at in range(3)))
    produce()
    admin.delete_topics([name])[name].result(20)
    admin.create_topics([new_topic])[name].result(20)
    wait_until(lambda: leaders_and_replicas(cluster, name)[0][0] == 0)
    produce()
    assert errors == [None, None]
