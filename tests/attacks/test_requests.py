"""Security tests of Kafka requests from authenticated clients: ACL enforcement and decompression bombs."""

import time
from contextlib import contextmanager

import pytest

from engine.security.acls import Operation, Pattern, Permission, Resource
from engine.wire.api_keys import ApiKey
from engine.wire.batch_header import TRANSACTIONAL
from engine.wire.error_codes import ErrorCode
from engine.wire.records import build_batch
from tests.attacks.conftest import ADMIN
from tests.support.clients.raw_kafka import Closed, plain
from tests.support.data.lying_batches import bomb

pytestmark = [pytest.mark.integration, pytest.mark.xdist_group("attacks"), pytest.mark.timeout(180)]
TOPIC_DENIED = ErrorCode.TOPIC_AUTHORIZATION_FAILED
TRANSACTION_DENIED = ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
GIBIBYTE = 1 << 30


def produce(records, **topic):
    partition = {"index": 0, "records": records}
    topics = [{"name": "", "topic_id": None, **topic, "partition_data": [partition]}]
    return {"transactional_id": None, "acks": -1, "timeout_ms": 20_000, "topic_data": topics}


def batch(**options):
    return bytes(build_batch([(b"k", b"v")], timestamp_ms=int(time.time() * 1000), **options))


def produce_error_code(connection, records, version=12, **topic):
    """Produce `records` and return the partition's error code."""
    response = connection.ask(ApiKey.PRODUCE, version, produce(records, **topic))
    return response.responses[0].partition_responses[0].error_code


def fetch(replica_id=-1, **topic):
    partition = {
        "partition": 0,
        "current_leader_epoch": -1,
        "fetch_offset": 0,
        "last_fetched_epoch": -1,
        "log_start_offset": -1,
        "partition_max_bytes": 1 << 20,
    }
    return {
        "replica_id": replica_id,
        "replica_state": {"replica_id": replica_id, "replica_epoch": -1},
        "max_wait_ms": 0,
        "min_bytes": 1,
        "max_bytes": 1 << 20,
        "session_epoch": -1,
        "topics": [{"topic": "", "topic_id": None, **topic, "partitions": [partition]}],
    }


def acl(name, operation=Operation.ALL, *, pattern=Pattern.LITERAL, permission=Permission.ALLOW):
    """Return a CreateAcls entry for user alice on a topic."""
    return {
        "resource_type": Resource.TOPIC,
        "resource_name": name,
        "resource_pattern_type": pattern,
        "principal": "User:alice",
        "host": "*",
        "operation": operation,
        "permission_type": permission,
    }


@contextmanager
def acls(admin, *entries):
    """Create the ACLs for the duration of the `with` block."""
    response = admin.ask(ApiKey.CREATE_ACLS, 3, {"creations": list(entries)})
    assert {each.error_code for each in response.results} == {0}
    try:
        yield
    finally:
        delete(admin, *entries)


def delete(admin, *entries):
    """Delete the ACLs and return the number of matches of each filter."""
    filters = [
        {
            "resource_type_filter": entry["resource_type"],
            "resource_name_filter": entry["resource_name"],
            "pattern_type_filter": entry["resource_pattern_type"],
            "principal_filter": entry["principal"],
            "host_filter": entry["host"],
            "operation": entry["operation"],
            "permission_type": entry["permission_type"],
        }
        for entry in entries
    ]
    response = admin.ask(ApiKey.DELETE_ACLS, 3, {"filters": filters})
    return [len(each.matching_acls) for each in response.filter_results]


@pytest.fixture
def admin(target, secret_topic):
    with target.connect(ADMIN) as connection:
        yield connection


@pytest.fixture
def alice(target):
    with target.connect("alice") as connection:
        yield connection


def test_row_6_decompression_bomb_is_rejected_in_bounded_memory(target, admin):
    before = target.rss_bytes()
    for codec in range(1, 5):
        records = bomb(
            codec, GIBIBYTE // 4 if codec == 2 else GIBIBYTE
        )  # snappy has the lowest compression ratio
        assert produce_error_code(admin, records[: 1 << 24], name="secret") in {
            ErrorCode.MESSAGE_TOO_LARGE,
            ErrorCode.CORRUPT_MESSAGE,
        }
    assert target.rss_bytes() - before < 256 << 20
    assert produce_error_code(admin, batch(), name="secret") == 0


def test_row_9_transactional_batch_without_transactional_id_is_rejected(admin):
    # INVALID_TXN_STATE is also a valid rejection, because the producer has no open transaction.
    refused = {TRANSACTION_DENIED, ErrorCode.INVALID_TXN_STATE}
    records = batch(attributes=TRANSACTIONAL, producer_id=1, producer_epoch=0, base_sequence=0)
    assert produce_error_code(admin, records, name="secret") in refused


@pytest.mark.parametrize("version", [12, 15])
def test_row_10_client_cannot_fetch_as_a_replica(alice, admin, version):
    with acls(admin, acl("secret", Operation.READ)):
        name = {"topic": "secret"} if version < 13 else {"topic_id": topic_id(admin)}
        response = alice.ask(ApiKey.FETCH, version, fetch(replica_id=0, **name))
        codes = {each.error_code for topic in response.responses for each in topic.partitions}
        assert {response.error_code, *codes} & {TOPIC_DENIED, ErrorCode.CLUSTER_AUTHORIZATION_FAILED}
        assert not any(each.records for topic in response.responses for each in topic.partitions)


def topic_id(admin):
    response = admin.ask(ApiKey.METADATA, 12, {"topics": [{"name": "secret", "topic_id": None}]})
    return response.topics[0].topic_id


TRANSACTIONS = {
    ApiKey.FIND_COORDINATOR: (3, {"key": "x", "key_type": 1}),
    ApiKey.INIT_PRODUCER_ID: (4, {"transactional_id": "x", "transaction_timeout_ms": 1_000}),
    ApiKey.ADD_PARTITIONS_TO_TXN: (
        3,
        {
            "v3_and_below_transactional_id": "x",
            "v3_and_below_topics": [{"name": "secret", "partitions": [0]}],
        },
    ),
    ApiKey.ADD_OFFSETS_TO_TXN: (3, {"transactional_id": "x", "group_id": "g"}),
    ApiKey.END_TXN: (3, {"transactional_id": "x"}),
    ApiKey.TXN_OFFSET_COMMIT: (
        3,
        {
            "transactional_id": "x",
            "group_id": "g",
            "topics": [{"name": "secret", "partitions": [{"partition_index": 0}]}],
        },
    ),
    ApiKey.DESCRIBE_TRANSACTIONS: (0, {"transactional_ids": ["x"]}),
}


@pytest.mark.parametrize("key", TRANSACTIONS, ids=lambda key: key.name)
def test_row_11_transaction_requests_require_an_acl(alice, key):
    version, body = TRANSACTIONS[key]
    served = {each.api_key for each in alice.ask(ApiKey.API_VERSIONS, 0, {}).api_keys}
    if key in served:
        assert TRANSACTION_DENIED in set(codes(plain(alice.ask(key, version, body))))
    else:
        with pytest.raises(Closed):
            alice.ask(key, version, body)


def codes(value):
    """Yield every error code in a response that was converted to dicts and lists."""
    if isinstance(value, dict):
        yield from (inner for name, inner in value.items() if name.endswith("error_code"))
        value = list(value.values())
    if isinstance(value, list):
        for inner in value:
            yield from codes(inner)


def test_row_12_topic_id_does_not_bypass_acls_or_reveal_the_name(alice, secret_topic):
    by_id = {"name": None, "topic_id": secret_topic}
    for key, version, body in (
        (ApiKey.METADATA, 12, {"topics": [by_id]}),
        (ApiKey.DELETE_TOPICS, 6, {"topics": [by_id]}),
        (ApiKey.PRODUCE, 13, produce(batch(), topic_id=secret_topic)),
        (ApiKey.FETCH, 17, fetch(topic_id=secret_topic)),
    ):
        response = plain(alice.ask(key, version, body))
        assert TOPIC_DENIED in set(codes(response)), key.name
        assert "secret" not in repr(response), key.name


def test_row_13_a_denied_prefix_beats_an_allowed_name(alice, admin):
    with acls(admin, acl("secret")):
        assert produce_error_code(alice, batch(), name="secret") == 0
        with acls(admin, acl("sec", pattern=Pattern.PREFIXED, permission=Permission.DENY)):
            assert produce_error_code(alice, batch(), name="secret") == TOPIC_DENIED
        assert produce_error_code(alice, batch(), name="secret") == 0


def test_row_14_deleting_one_acl_keeps_the_others(alice, admin):
    entries = [acl("secret", each) for each in (Operation.WRITE, Operation.READ, Operation.ALTER)]
    with acls(admin, *entries):
        assert delete(admin, entries[2]) == [1]
        assert produce_error_code(alice, batch(), name="secret") == 0
        response = alice.ask(ApiKey.FETCH, 12, fetch(topic="secret"))
        assert response.responses[0].partitions[0].error_code == 0
        assert delete(admin, entries[0]) == [1]
        assert produce_error_code(alice, batch(), name="secret") == TOPIC_DENIED


@pytest.mark.parametrize("resource", [(2, "secret", TOPIC_DENIED), (4, "", 31), (4, "0", 31)])
def test_row_17_unauthorized_alter_configs_does_not_evaluate_values(alice, resource):
    kind, name, refused = resource
    config_provider_reference = "${file:/etc/passwd:root}"
    config = {"name": "retention.ms", "value": config_provider_reference, "config_operation": 0}
    config_resource = {"resource_type": kind, "resource_name": name, "configs": [config]}
    for key, version in ((ApiKey.ALTER_CONFIGS, 2), (ApiKey.INCREMENTAL_ALTER_CONFIGS, 1)):
        fields = {
            name: value
            for name, value in config.items()
            if key != ApiKey.ALTER_CONFIGS or name != "config_operation"
        }
        body = {"resources": [{**config_resource, "configs": [fields]}]}
        response = plain(alice.ask(key, version, body))
        assert set(codes(response)) == {refused}
        assert "file" not in repr(response)
        assert "root" not in repr(response)
