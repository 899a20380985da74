"""`rpk topic copy --keep-offsets` and `rpk topic cutover` between two real brokers."""

import json
import random
import re
import shlex
import uuid
from contextlib import closing

import pytest
from confluent_kafka import AcknowledgeType, Consumer, KafkaError, Producer, ShareConsumer, TopicPartition
from confluent_kafka.admin import AdminClient
from kafka import KafkaConsumer
from kafka import TopicPartition as KafkaPartition

from engine.wire.api_keys import ApiKey
from engine.wire.compression import decompress
from engine.wire.errors import DecodeError
from engine.wire.imported_runs import decode_run, encode_run
from engine.wire.records import build_batch
from engine.wire.restored_batches import restored_batches
from rpk.client.kafka.acls import Acls
from rpk.client.kafka.configs import Configs
from rpk.client.records import batch_consumer
from rpk.client.records.batch_consumer import BatchConsumer
from rpk.client.records.batches import batches
from rpk.out.errors import AuthError, OperationFailed
from rpk.topic import copy_stalls
from rpk.topic.migration import importer, key_set
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.cluster import ClusterProcesses
from tests.support.clients.raw_kafka import RawKafka
from tests.support.data.topic_contents import commit, committed_offsets, fill
from tests.support.waiting import wait_until


class Migration:
    """One topic, and the commands that move it."""

    def __init__(self, invoke, old, new):
        self.invoke, self.old, self.new, self.topic = invoke, old, new, f"t{uuid.uuid4().hex}"

    def rpk(self, line, status=0, at="old"):
        result = self.invoke(*line.replace("TOPIC", self.topic).split(), "--profile", at)
        assert result.status == status, result.stdout + result.stderr
        return result.stdout + result.stderr

    def copy(self, status=0):
        return self.rpk("topic copy TOPIC --keep-offsets --to-profile new", status)

    def cutover(self, flags="", status=0):
        return self.rpk(
            f"topic cutover TOPIC --to-profile new --quiet-for 100ms --skip-schema-check {flags}", status
        )

    def refused(self):
        """Check that a dry run and a cutover leave the topic closed, and return the commands of the hint."""
        self.cutover("--dry-run", status=10)
        flags = "--to-profile new --quiet-for 100ms --wait-for 100ms --skip-schema-check --format json"
        result = self.invoke("topic", "cutover", self.topic, *flags.split(), "--profile", "old")
        assert result.status != 0
        assert self.produce(self.new, b"early")[0].code() == KafkaError.POLICY_VIOLATION
        return list(dict.fromkeys(re.findall(r"rpk (.*? --profile \w+)", result.stdout + result.stderr)))

    def follow(self, *commands):
        for each in commands:
            result = self.invoke(*shlex.split(each))
            assert result.status == 0, result.stderr

    def records(self, at):
        layout = r"%p,%o,%d,%k{hex},%v{hex}\n"
        result = self.invoke(
            "topic", "consume", self.topic, "-o", ":end", "--read-committed", "-f", layout, "--profile", at
        )
        assert result.status == 0, result.stderr
        return sorted(result.stdout.splitlines())

    def produce(self, bootstrap, *values, partition=0, key=None):
        producer, results = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True}), []
        for value in values:
            producer.produce(
                self.topic,
                value,
                key,
                partition,
                on_delivery=lambda error, each: results.append(error or each.offset()),
            )
        assert producer.flush(30) == 0
        return results

    def send_run(self, bootstrap, start, offset, value=b"v"):
        run = encode_run(
            restored_batches(
                bytes(build_batch([(None, value)], base_offset=offset, timestamp_ms=2**40)), start, offset + 1
            )
        )
        request = {
            "acks": -1,
            "timeout_ms": 10_000,
            "topic_data": [{"name": self.topic, "partition_data": [{"index": 0, "records": run}]}],
        }
        with RawKafka(bootstrap) as connection:
            return connection.ask(ApiKey.PRODUCE, 9, request).responses[0].partition_responses[0].error_code


@pytest.fixture(scope="module")
def brokers(tmp_path_factory):
    cluster = {"log_compaction_interval_ms": 200, "auto_create_topics_enabled": False}
    with (
        BrokerProcess(tmp_path_factory.mktemp("old"), cluster=cluster) as old,
        BrokerProcess(tmp_path_factory.mktemp("new"), cluster=cluster) as new,
    ):
        yield old, new


@pytest.fixture
def move(brokers, invoke, home):
    for name, broker in zip(("old", "new"), brokers, strict=True):
        addresses = ("-s", f"brokers={broker.bootstrap}", "-s", f"admin.hosts={broker.admin_url}")
        assert invoke("profile", "create", name, *addresses).status == 0
    return Migration(invoke, *(each.bootstrap for each in brokers))


@pytest.mark.smoke
def test_offsets_survive_transactions_trims_and_new_partitions(move):
    move.rpk("topic create TOPIC -p 3 -c retention.ms=-1")
    fill(move.old, move.topic)
    move.rpk("topic trim-prefix TOPIC -o 3 -p 0 --no-confirm")
    move.copy()
    assert "import.source" not in move.rpk("cluster export --only topics", at="new")
    assert move.produce(move.new, b"early")[0].code() == KafkaError.POLICY_VIOLATION
    move.rpk("topic trim-prefix TOPIC -o 5 -p 1 --no-confirm")
    move.rpk("topic add-partitions TOPIC -n 1")
    move.produce(move.old, b"added", partition=3)
    (last,) = move.produce(move.old, b"last")
    move.cutover()
    assert move.records("new") == move.records("old")
    assert move.produce(move.new, b"next") == [last + 1]
    assert set(move.rpk(r"topic consume TOPIC -p 1 -o :end -f %x\n", at="new").split()) == {"-1"}
    assert "not being imported" in move.copy(status=1)


@pytest.mark.integration
def test_group_offsets_lose_their_epoch_and_are_bounded_and_never_rewound(move):
    move.rpk("topic create TOPIC -p 3")
    for index in range(3):
        move.produce(move.old, *[b"v"] * 9, partition=index)
    move.copy()
    commit(move.old, "g", move.topic, {1: 99, 2: 2})
    commit(move.new, "g", move.topic, {2: 6})
    with closing(Consumer({"bootstrap.servers": move.old, "group.id": "g"})) as consumer:
        consumer.commit(offsets=[TopicPartition(move.topic, 0, 4, "state", 50)], asynchronous=False)
    move.cutover()
    assert committed_offsets(move.new, "g", move.topic) == {0: 4, 1: 9, 2: 6}
    with closing(Consumer({"bootstrap.servers": move.new, "group.id": "g"})) as consumer:
        (moved,) = consumer.committed([TopicPartition(move.topic, 0)], 30)
    assert (moved.metadata, moved.leader_epoch) == ("state", None)


@pytest.mark.integration
def test_members_and_open_transactions_block_all_but_a_forced_cutover(move):
    move.rpk("topic create TOPIC a-forgotten")
    move.rpk("security acl create --allow-principal app --operation read --topic TOPIC")
    move.produce(move.old, b"committed")
    producer = Producer({"bootstrap.servers": move.old, "transactional.id": move.topic, "log_level": 0})
    producer.init_transactions(30)
    producer.begin_transaction()
    producer.produce(move.topic, b"open")
    producer.flush(30)
    move.copy()
    with closing(
        Consumer({"bootstrap.servers": move.old, "group.id": "live", "auto.offset.reset": "earliest"})
    ) as consumer:
        consumer.subscribe([move.topic])
        assert consumer.poll(30)
        report = move.cutover("--dry-run", status=10)
        for text in (
            "a-forgotten",
            "transaction is open",
            "live has members",
            "app has ACLs, but no password",
        ):
            assert text in report
        assert "were not cut over" in move.cutover("--wait-for 100ms", status=3)
    assert "name the source" in move.rpk("topic cutover TOPIC --to-profile new", status=2, at="new")
    assert "may be incomplete" in move.cutover("--force --yes")
    assert move.produce(move.new, b"v") == [1]


@pytest.mark.integration
def test_a_recreated_source_stops_only_its_topic(move):
    move.rpk("topic create TOPIC TOPIC-2")
    move.copy()
    move.rpk("topic delete TOPIC")
    move.rpk("topic create TOPIC")
    arguments = (
        "topic",
        "copy",
        f"{move.topic},{move.topic}-2",
        "--keep-offsets",
        "--profile",
        "old",
        "--to-profile",
        "new",
    )
    result = move.invoke(*arguments, "--format", "json")
    assert [each["state"] for each in json.loads(result.stdout)] == ["stopped", "importing"]
    assert result.status
    assert "recreated" in result.stderr


@pytest.mark.integration
def test_a_truncated_source_is_detected_even_after_it_has_grown_again(move):
    move.rpk("topic create TOPIC")
    move.copy()
    assert move.send_run(move.new, 0, 0, b"lost by the source") == 0
    assert "truncated" in move.copy(status=1)
    move.produce(move.old, b"another")
    assert "differs from its source at offset 0" in move.cutover(status=1)


@pytest.mark.integration
@pytest.mark.parametrize("is_paused", [False, True])
def test_compaction_is_tolerated_unless_a_tombstone_was_missed(move, monkeypatch, is_paused):
    monkeypatch.setattr(key_set, "IN_MEMORY_MAX", 0)
    move.rpk(
        "topic create TOPIC -c cleanup.policy=compact -c segment.bytes=100 -c min.cleanable.dirty.ratio=0"
    )
    move.produce(move.old, b"v", key=b"gone")
    move.copy()
    move.produce(move.old, None, key=b"gone")
    if not is_paused:
        move.copy()
    move.rpk("topic alter-config TOPIC --set delete.retention.ms=1")
    wait_until(
        lambda: move.produce(move.old, b"v" * 200, key=b"k") and b"gone".hex() not in str(move.records("old"))
    )
    assert ("missed their tombstones" in move.cutover(status=int(is_paused))) == is_paused


@pytest.mark.integration
def test_runs_are_idempotent_and_clients_read_across_a_huge_gap(move):
    far = 2**33
    move.rpk("topic create TOPIC -c import.source=test -c retention.ms=-1")
    assert [move.send_run(move.old, *each) for each in ((1, 1), (0, 0), (0, 0), (1, far))] == [1, 0, 0, 0]
    assert "rpk topic cutover" in move.rpk("topic alter-config TOPIC --delete import.source", status=2)
    move.rpk("topic cutover TOPIC --to-profile old --force --yes")
    assert move.send_run(move.old, far + 1, far + 1) != 0
    move.copy()
    assert [int(each.split(",")[1]) for each in move.records("new")] == [0, far]
    with closing(
        KafkaConsumer(bootstrap_servers=move.new, auto_offset_reset="earliest", consumer_timeout_ms=30_000)
    ) as consumer:
        consumer.assign([KafkaPartition(move.topic, 0)])
        assert [next(consumer).offset for _ in range(2)] == [0, far]


def test_a_damaged_run_is_rejected_or_keeps_its_records():
    batches = restored_batches(bytes(build_batch([(b"k", b"v")] * 3, base_offset=5, codec=4)), 0, 12)
    draw, rejected = random.Random(0), 0
    for _ in range(500):
        run = bytearray(encode_run(batches))
        run[draw.randrange(len(run))] ^= 1 << draw.randrange(8)
        try:
            assert [each[16:] for each in decode_run(run, decompress)] == [each[16:] for each in batches]
        except DecodeError:
            rejected += 1
    assert rejected > 400


def config_of(move, name, at):
    lines = move.rpk("topic describe TOPIC -c", at=at).splitlines()
    return next(line.split()[1] for line in lines if line.startswith(f"{name} "))


@pytest.mark.integration
def test_the_cutover_corrects_or_names_each_config_that_differs(move):
    move.rpk("topic create TOPIC -c retention.ms=60000 -c segment.bytes=2000000 -c delete.retention.ms=5")
    move.copy()
    move.rpk(
        "topic alter-config TOPIC --set retention.ms=-1 --set compression.type=zstd "
        "--delete segment.bytes --delete delete.retention.ms"
    )
    assert f"would change retention.ms of topic {move.topic} from 60000 to the source's -1" in move.cutover(
        "--dry-run"
    )
    assert config_of(move, "retention.ms", "new") == "60000"
    report = move.cutover()
    for name in ("retention.ms", "compression.type", "delete.retention.ms"):
        assert f"changed {name}" in report
        assert config_of(move, name, "new") == config_of(move, name, "old")
    assert (
        f"segment.bytes of topic {move.topic} is 134217728 in the source, but 2000000 in the destination"
        in report
    )


@pytest.mark.integration
def test_a_shorter_retention_that_cannot_be_corrected_stops_the_cutover(move, monkeypatch):
    move.rpk("topic create TOPIC -c retention.ms=60000")
    move.copy()
    move.rpk("topic alter-config TOPIC --set retention.ms=-1")
    alter = Configs.alter

    def refuse_retention(self, kind, changes, **options):
        if any(each.name == "retention.ms" for each in changes[move.topic]):
            return {move.topic: OperationFailed("refused by a policy")}
        return alter(self, kind, changes, **options)

    monkeypatch.setattr(Configs, "alter", refuse_retention)
    assert "would delete records that the source keeps" in move.cutover("--dry-run", status=10)
    assert "refused by a policy" in move.cutover(status=1)
    assert move.produce(move.new, b"early")[0].code() == KafkaError.POLICY_VIOLATION


@pytest.mark.integration
def test_only_topics_of_the_brokers_stay_behind_and_each_is_named(move):
    state = ["_confluent-ksql-default__command_topic", "__debezium-heartbeat.shop", "_schemas_audit"]
    forgotten = [f"forgotten-{number}" for number in range(12)]
    move.rpk(f"topic create TOPIC TOPIC-twin _confluent-metrics {' '.join(state + forgotten)}")
    move.rpk("topic create TOPIC-twin", at="new")
    move.invoke("topic", "produce", f"{move.topic}-twin", "--profile", "old", stdin="only in the source\n")
    command = "topic copy --all --keep-offsets --dry-run --profile old --to-profile new"
    plan = move.invoke(*command.split()).stdout
    assert all(name in plan for name in state)
    assert "_confluent-metrics" not in plan
    move.copy()
    report = move.cutover()
    assert all(name in report for name in (*state, *forgotten, f"{move.topic}-twin", "_confluent-metrics"))


@pytest.mark.integration
def test_a_topic_that_the_source_deleted_does_not_stop_the_cutover_of_others(move):
    move.rpk("topic create TOPIC TOPIC-2")
    move.rpk("topic copy TOPIC,TOPIC-2 --keep-offsets --to-profile new")
    move.rpk("topic delete TOPIC-2")
    report = move.cutover("TOPIC-2")
    assert f"{move.topic}-2 was deleted in the source, and is not cut over" in report
    assert "Cut over 1 topic(s)" in report
    assert move.produce(move.new, b"v") == [0]


@pytest.mark.integration
def test_a_trim_before_every_fetch_does_not_stall_other_topics(move, monkeypatch):
    move.rpk("topic create TOPIC TOPIC-2")
    move.produce(move.old, b"kept")
    purged, fetch = Migration(move.invoke, move.old, move.new), BatchConsumer.fetch_batches
    purged.topic, admin = f"{move.topic}-2", AdminClient({"bootstrap.servers": move.old, "log_level": 0})
    purged.produce(move.old, b"purged")

    def purge_and_fetch(self, timeout_s):
        purged.produce(move.old, b"purged")
        for each in admin.delete_records([TopicPartition(purged.topic, 0, -1)]).values():
            each.result(30)
        return fetch(self, timeout_s)

    with monkeypatch.context() as patch:
        patch.setattr(BatchConsumer, "fetch_batches", purge_and_fetch)
        move.rpk("topic copy TOPIC,TOPIC-2 --keep-offsets --to-profile new")
    assert move.records("new") == move.records("old")


@pytest.mark.integration
def test_an_unreadable_batch_stops_only_its_topic(move, monkeypatch):
    move.rpk("topic create TOPIC TOPIC-2")
    move.produce(move.old, b"intact")
    move.invoke("topic", "produce", f"{move.topic}-2", "-z", "none", "--profile", "old", stdin="damaged\n")
    monkeypatch.setattr(
        batch_consumer, "batches", lambda data: batches(bytes(data).replace(b"damaged", b"DAMAGED"))
    )
    monkeypatch.setattr(importer, "REFRESH_S", 0.05)
    report = move.rpk("topic copy TOPIC,TOPIC-2 --keep-offsets --to-profile new", status=1)
    assert f"{move.topic}-2/0" in report
    assert move.records("new") == move.records("old")


@pytest.mark.integration
def test_a_quota_and_an_open_transaction_are_named(move, monkeypatch):
    monkeypatch.setattr("rpk.out.output.Output.is_attended", True)
    move.rpk("topic create TOPIC")
    move.produce(move.old, random.Random(0).randbytes(300_000))
    producer = Producer({"bootstrap.servers": move.old, "transactional.id": move.topic, "log_level": 0})
    producer.init_transactions(30)
    producer.begin_transaction()
    producer.produce(move.topic, b"open")
    producer.flush(30)
    move.rpk(f"cluster quotas alter --name client-id={move.topic} --add producer_byte_rate=10000", at="new")
    move.rpk(f"profile set-globals globals.kafka_protocol_request_client_id={move.topic}")
    report = move.copy()
    assert "a quota of the destination throttles the copy" in report
    assert f"the copy of {move.topic}/0 waits for an open transaction" in report


@pytest.mark.integration
def test_an_unreachable_broker_is_named_while_other_partitions_are_copied(move, tmp_path, monkeypatch):
    monkeypatch.setattr(copy_stalls, "REPORT_AFTER_S", 0)
    with ClusterProcesses(tmp_path / "three") as cluster:
        move.rpk(f"profile set brokers={cluster.brokers[0].bootstrap}")
        move.rpk("topic create TOPIC -p 3 -r 1")
        for index in range(3):
            move.produce(cluster.bootstrap, b"v", partition=index)
        cluster.brokers[2].kill()
        report = move.rpk("topic copy TOPIC --keep-offsets --to-profile new --timeout 3s", status=3)
    assert "makes no progress" in report
    assert len(move.records("new")) == 2


MASK = 'export default (record) => ({ ...record, value: "masked" })'


@pytest.mark.integration
def test_a_missing_on_write_transform_stops_the_cutover(move, tmp_path):
    (code := tmp_path / "mask.js").write_text(MASK)
    move.rpk("topic create TOPIC")
    move.rpk(f"transform deploy {code} --name TOPIC --on-write TOPIC")
    move.produce(move.old, b"card")
    assert "lacks the on-write transform" in move.copy()
    (deploy,) = move.refused()
    assert deploy == f"transform deploy FILE --name {move.topic} --on-write {move.topic} --profile new"
    move.follow(deploy.replace("FILE", str(code)))
    assert move.produce(move.new, b"early")[0].code() == KafkaError.POLICY_VIOLATION
    move.rpk("transform delete TOPIC --no-confirm")
    move.produce(move.old, b"imported")
    move.cutover()
    move.produce(move.new, b"card")
    values = move.rpk(r"topic consume TOPIC -o :end -f %v\n", at="new")
    assert values.split() == ["masked", "imported", "masked"]


@pytest.mark.integration
def test_a_transform_with_output_topics_is_named(move, tmp_path):
    (code := tmp_path / "mask.js").write_text(MASK)
    move.rpk("topic create TOPIC TOPIC-out")
    move.rpk(f"transform deploy {code} --name TOPIC -i TOPIC -o TOPIC-out")
    move.copy()
    assert f"deploy transform {move.topic} in the destination" in move.cutover()


@pytest.mark.integration
def test_missing_denials_and_members_of_denied_roles_stop_the_cutover(move):
    move.rpk("topic create TOPIC")
    move.copy()
    commit(move.old, move.topic, move.topic, {0: 0})
    move.rpk("security role create TOPIC")
    move.rpk("security role assign TOPIC --principal eve")
    for flags in (
        "--deny-role TOPIC --topic TOPIC",
        f"--deny-principal bob --deny-host ::1 --group {move.topic[:20]} --resource-pattern-type prefixed",
        "--deny-principal bob --topic unrelated",
    ):
        move.rpk(f"security acl create --operation read {flags}")
    move.follow(*move.refused())
    move.cutover()
    assert move.rpk("security acl list", at="new").count("DENY") == 2
    assert "eve" in move.rpk("security role describe TOPIC", at="new")


@pytest.mark.integration
def test_unreadable_acls_stop_the_cutover_only_if_the_destination_admits_others(move, monkeypatch):
    describe = Acls.describe

    def deny_at_source(self, filters):
        if move.old.endswith(f":{self._client.bootstrap().address.rpartition(':')[2]}"):
            raise AuthError("cannot list ACLs", name="CLUSTER_AUTHORIZATION_FAILED")
        return describe(self, filters)

    move.rpk("topic create TOPIC")
    move.copy()
    monkeypatch.setattr(Acls, "describe", deny_at_source)
    move.cutover("--dry-run")
    move.rpk("security acl create --allow-principal * --operation read --topic TOPIC", at="new")
    assert "DENY ACLs cannot be read" in move.cutover(status=1)


@pytest.mark.integration
def test_schema_validation_that_the_destination_rejects_stops_the_cutover(move):
    move.rpk("cluster config set enable_schema_id_validation redpanda")
    move.rpk("topic create TOPIC -c redpanda.value.schema.id.validation=true")
    move.copy()
    assert "would accept records that the source's schema validation rejects" in move.cutover(status=1)
    move.rpk("cluster config set enable_schema_id_validation redpanda", at="new")
    move.cutover()
    assert config_of(move, "redpanda.value.schema.id.validation", "new") == "true"


def work(move, bootstrap, count, release=()):
    """Take `count` records as a member of the topic's share group, and return their values."""
    settings = {"group.id": move.topic, "share.acknowledgement.mode": "explicit", "log_level": 0}
    values = []
    with closing(ShareConsumer({"bootstrap.servers": bootstrap, **settings})) as consumer:
        consumer.subscribe([move.topic])

        def has_all():
            for each in consumer.poll(0.2):
                values.append(each.value())
                is_released = each.value() in release
                consumer.acknowledge(each, AcknowledgeType.RELEASE if is_released else AcknowledgeType.ACCEPT)
            return len(values) >= count

        wait_until(has_all, "the share group gets its records")
        consumer.commit_sync(30)
    return values


def start_share_group(move, *values):
    move.rpk("topic create TOPIC")
    move.rpk("group alter-config TOPIC --set share.auto.offset.reset=earliest")
    move.produce(move.old, *values)


@pytest.mark.integration
def test_a_share_group_moves_with_its_backlog_and_configs(move):
    start_share_group(move, b"done")
    move.rpk("group alter-config TOPIC --set share.isolation.level=read_committed")
    work(move, move.old, 1)
    move.produce(move.old, b"waiting")
    move.copy()
    move.cutover()
    assert "read_committed" in move.rpk("group describe-config TOPIC", at="new")
    assert work(move, move.new, 1) == [b"waiting"]


@pytest.mark.integration
def test_a_share_group_that_would_repeat_or_skip_records_stops_the_cutover(move):
    start_share_group(move, b"open", b"done")
    work(move, move.old, 2, release=[b"open"])
    move.copy()
    (accept_redelivery,) = move.refused()
    move.follow(accept_redelivery)
    move.rpk("group alter-config TOPIC --set share.auto.offset.reset=earliest", at="new")
    work(move, move.new, 2)
    use_source, _ = move.refused()
    move.follow(use_source)
    move.cutover()
    assert work(move, move.new, 2) == [b"open", b"done"]
