"""Retries of Kafka requests after retriable errors, disconnects and leader or coordinator changes."""

import json
import socket
import time

import pytest
from kafka.protocol.admin import (
    CreatePartitionsRequest,
    CreateTopicsRequest,
    DeleteGroupsRequest,
    DeleteRecordsRequest,
    DeleteTopicsRequest,
    DescribeConfigsRequest,
    DescribeGroupsRequest,
    DescribeLogDirsRequest,
    IncrementalAlterConfigsRequest,
    ListGroupsRequest,
)
from kafka.protocol.consumer import (
    ListOffsetsRequest,
    OffsetCommitRequest,
    OffsetDeleteRequest,
    OffsetFetchRequest,
)
from kafka.protocol.metadata import FindCoordinatorRequest

from rpk.client.deadline import Deadline
from rpk.client.retries import retry
from rpk.out.errors import TransientError
from tests.support.fakes.kafka import FakeBroker
from tests.support.fakes.refusing_kafka import RefusingCluster

NOT_LEADER, COORDINATOR_LOADING, NOT_COORDINATOR, TIMED_OUT, NOT_CONTROLLER = 6, 14, 16, 7, 41
UNKNOWN, EXISTS, INVALID_PARTITIONS, GROUP_UNKNOWN = 3, 36, 37, 69


class FlakyCluster(RefusingCluster):
    """A fake cluster that fails the first request of one type.

    It responds with the error `code`, or disconnects if there is none, after calling `after` to apply the
    request's effect. Later requests of that type get the error code `refusal`.
    """

    def __init__(self, request, *, code=None, after=None, refusal=0, **options):
        super().__init__(refuses_cluster=False, **options)
        self.code = 0
        self.topic_code = self.group_code = lambda _name: self.code
        self.request_count = 0
        kind, handler = self.broker.handlers[request.API_KEY]

        def fail_once(message):
            self.request_count += 1
            if self.request_count > 1:
                self.code = refusal
            elif code is None:
                if after is not None:
                    after(self.broker)
                return None
            else:
                self.code = code
            response = handler(message)
            if request is FindCoordinatorRequest:
                response.error_code = self.code
            self.code = 0
            return response

        self.broker.handlers[request.API_KEY] = (kind, fail_once)


@pytest.fixture
def run(invoke):
    """Return a function that runs a command with JSON output against a fake cluster."""

    def run(cluster, *argv):
        with cluster.broker as broker:
            return invoke(*argv, "--format", "json", "-X", f"brokers={broker.address}", "--timeout", "20s")

    return run


CREATE = ("topic", "create", "new")
GROW = ("topic", "set-partitions", "orders", "-n", "3")


@pytest.mark.parametrize(
    ("request_", "code", "argv"),
    [
        (ListOffsetsRequest, NOT_LEADER, ("topic", "describe", "orders", "-p")),
        (ListOffsetsRequest, UNKNOWN, ("topic", "describe", "orders", "-p")),
        (DeleteRecordsRequest, NOT_LEADER, ("topic", "trim-prefix", "orders", "-o", "5", "-y")),
        (CreateTopicsRequest, NOT_CONTROLLER, CREATE),
        (DeleteTopicsRequest, TIMED_OUT, ("topic", "delete", "orders")),
        (CreatePartitionsRequest, NOT_CONTROLLER, GROW),
        (DescribeConfigsRequest, TIMED_OUT, ("topic", "describe", "orders")),
        (IncrementalAlterConfigsRequest, NOT_CONTROLLER, ("topic", "alter-config", "orders", "-s", "a=b")),
        (FindCoordinatorRequest, COORDINATOR_LOADING, ("group", "describe", "mine")),
        (DescribeGroupsRequest, NOT_COORDINATOR, ("group", "describe", "mine")),
        (OffsetFetchRequest, None, ("group", "describe", "mine")),
        (OffsetCommitRequest, NOT_COORDINATOR, ("group", "seek", "mine", "--to", "start")),
        (OffsetDeleteRequest, None, ("group", "offset-delete", "mine", "-t", "orders:0")),
        (DeleteGroupsRequest, NOT_COORDINATOR, ("group", "delete", "mine")),
        (ListGroupsRequest, None, ("group", "list")),
        (DescribeLogDirsRequest, None, ("cluster", "logdirs", "describe")),
    ],
)
@pytest.mark.parametrize("hangs_up", [False, True], ids=["refuses", "hangs up"])
def test_command_succeeds_on_retry(run, request_, code, argv, hangs_up):
    cluster = FlakyCluster(request_, code=None if hangs_up else code)
    result = run(cluster, *argv)
    assert (result.status, result.stderr) == (0, ""), result
    json.loads(result.stdout)
    assert cluster.request_count > 1


def create_topic(broker):
    broker.topics = (*broker.topics, "new")


def delete_topic(broker):
    broker.topics = tuple(name for name in broker.topics if name != "orders")


def add_partition(broker):
    broker.leaders = (1, 1, 1)


@pytest.mark.parametrize(
    ("request_", "after", "refusal", "argv"),
    [
        (CreateTopicsRequest, create_topic, EXISTS, CREATE),
        (DeleteTopicsRequest, delete_topic, UNKNOWN, ("topic", "delete", "orders")),
        (CreatePartitionsRequest, add_partition, INVALID_PARTITIONS, GROW),
        (DeleteGroupsRequest, None, GROUP_UNKNOWN, ("group", "delete", "mine")),
    ],
)
def test_request_applied_before_a_lost_response_is_reported_as_success(run, request_, after, refusal, argv):
    cluster = FlakyCluster(request_, after=after, refusal=refusal)
    result = run(cluster, *argv)
    assert (result.status, result.stderr) == (0, ""), result
    (item,) = json.loads(result.stdout)
    assert item["ok"] is True
    assert item.get("created", True) is True
    assert cluster.request_count == 2


@pytest.mark.parametrize(
    ("request_", "after", "refusal", "argv"),
    [
        (CreateTopicsRequest, create_topic, EXISTS, CREATE),
        (CreatePartitionsRequest, add_partition, INVALID_PARTITIONS, GROW),
    ],
)
def test_applied_request_is_recognized_although_the_seed_broker_lags(invoke, request_, after, refusal, argv):
    cluster = FlakyCluster(request_, after=after, refusal=refusal)
    with cluster.broker as controller, FakeBroker(topics=controller.topics) as seed:
        seed.leaders, seed.advertised = controller.leaders, ("127.0.0.1", controller.port)
        result = invoke(*argv, "-X", f"brokers={seed.address}")
    assert (result.status, result.stderr, cluster.request_count) == (0, "", 2), result


@pytest.mark.parametrize(
    ("request_", "refusal", "argv", "name"),
    [
        (CreateTopicsRequest, EXISTS, ("topic", "create", "orders"), "TOPIC_ALREADY_EXISTS"),
        (CreatePartitionsRequest, INVALID_PARTITIONS, GROW, "INVALID_PARTITIONS"),
    ],
)
def test_conflict_that_predates_the_request_remains_an_error(run, request_, refusal, argv, name):
    result = run(FlakyCluster(request_, refusal=refusal), *argv)
    assert result.status == 1
    (item,) = json.loads(result.stdout)
    assert item["error"]["name"] == name


def test_unconfirmed_request_error_suggests_how_to_check(invoke):
    cluster = FlakyCluster(CreateTopicsRequest)
    cluster.broker.handlers[CreateTopicsRequest.API_KEY] = (CreateTopicsRequest, lambda _: None)
    with cluster.broker as broker:
        result = invoke(*CREATE, "-X", f"brokers={broker.address}", "--timeout", "500ms")
    assert (result.status, result.stdout) == (3, "")
    assert "no broker confirmed the request" in result.stderr
    assert "rpk topic list" in result.stderr


def test_seed_that_disconnects_after_handshake_is_skipped(invoke):
    """The first seed disconnects after ApiVersions, as a broker that requires SASL would."""
    with FakeBroker(close_after=1) as dying, FakeBroker(topics=("orders",)) as other:
        result = invoke("topic", "list", "-X", f"brokers={dying.address},{other.address}")
    assert result.status == 0, result
    assert "orders" in result.stdout


def test_unresponsive_seed_is_skipped(invoke):
    with FakeBroker(silent=True) as paused, FakeBroker(topics=("orders",)) as other:
        result = invoke("topic", "list", "-X", f"brokers={paused.address},{other.address}", "--timeout", "5s")
    assert result.status == 0, result


def test_silent_broker_in_the_metadata_does_not_hide_the_others(invoke):
    """Apache Kafka lists a frozen broker until its session expires."""
    with FakeBroker(silent=True) as paused:
        cluster = RefusingCluster(refuses_cluster=False, others={0: ("127.0.0.1", paused.port)})
        with cluster.broker as live:
            result = invoke("group", "list", "-X", f"brokers={live.address}", "--timeout", "6s")
    assert result.status == 1, result
    assert "GROUP" in result.stdout
    assert "broker 0" in result.stderr


def test_unknown_topic_is_looked_up_on_another_broker(invoke):
    with FakeBroker(topics=("orders",), node_id=2) as other:
        address = ("127.0.0.1", other.port)
        with FakeBroker(topics=(), node_id=1, others={2: address}) as cut_off:
            result = invoke("topic", "list", "orders", "-X", f"brokers={cut_off.address}")
    assert result.status == 0, result


def test_unknown_leader_is_looked_up_on_another_broker(invoke):
    with FakeBroker(topics=("orders",), node_id=2, leaders=(2,)) as other:
        address = ("127.0.0.1", other.port)
        with FakeBroker(topics=("orders",), node_id=1, leaders=(-1,), others={2: address}) as cut_off:
            result = invoke("topic", "list", "orders", "-d", "-X", f"brokers={cut_off.address}")
    assert result.status == 0, result
    assert "LEADER_NOT_AVAILABLE" not in result.stdout
    assert result.stdout.splitlines()[-1].split()[:2] == ["0", "2"]


def test_command_survives_a_seed_disconnect_in_a_two_broker_cluster(invoke):
    """Only one seed is configured, and it disconnects on the first ListOffsets request."""
    with FakeBroker(topics=("orders",), node_id=2) as other:
        cluster = FlakyCluster(ListOffsetsRequest, others={2: ("127.0.0.1", other.port)})
        with cluster.broker as broker:
            result = invoke("topic", "describe", "orders", "-X", f"brokers={broker.address}")
    assert result.status == 0, result


def test_no_retry_when_all_seeds_refuse_connections(invoke):
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
    result = invoke("topic", "list", "-v", "-X", f"brokers=127.0.0.1:{port},localhost:{port}")
    assert result.status == 3
    assert "retrying" not in result.stderr


def test_retries_stop_at_the_retry_timeout():
    tries = []

    def attempt():
        tries.append(time.monotonic())
        raise TransientError("not yet")

    with pytest.raises(TransientError, match="not yet"):
        retry(attempt, "asking", Deadline(600, retry_s=0.5))
    assert len(tries) > 1
