"""`rpk redpanda recover --snapshot` and `--topic` keep the records that only the write-ahead log has."""

import asyncio
import errno
import io
import json
import os
import shutil
from contextlib import redirect_stdout

import pytest
from confluent_kafka import Producer

from engine.base.startup import StartFailed
from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.node import recover as engine_recover
from engine.node import recover_topic
from engine.node.arguments import parse_arguments
from engine.node.pid_file import PidFile
from engine.storage.directory_lock import DirectoryLock
from engine.storage.disk import HostDisk
from rpk.redpanda import recover as rpk_recover
from tests.engine.storage.helpers import append_durably, open_storage, read_values
from tests.support.brokers.broker import BrokerProcess
from tests.support.data.snapshots import snapshot
from tests.support.fakes.unreadable import make_unreadable
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration
NOBODY = 65534


@pytest.fixture(scope="module")
def crashed(tmp_path_factory):
    """The data directory of a broker that was killed under load, and its acknowledged values."""
    broker = BrokerProcess(tmp_path_factory.mktemp("crashed"), cluster={"auto_create_topics_enabled": True})
    acknowledged = set()

    def delivered(error, record):
        if error is None:
            acknowledged.add(record.value().decode())

    def produce():
        for _ in range(20):
            producer.produce("orders", os.urandom(8).hex(), on_delivery=delivered)
            producer.poll(0.002)
        return len(acknowledged) > 300

    with broker:
        producer = Producer({"bootstrap.servers": broker.bootstrap, "linger.ms": 0, "log_level": 0})
        wait_until(produce)
        broker.kill()
        producer.purge()
    return broker.data_directory, acknowledged


@pytest.fixture
def target(tmp_path):
    broker = BrokerProcess(tmp_path / "target")
    broker.data_directory.mkdir()
    yield broker
    broker.kill()


@pytest.fixture
def rpk(invoke, target):
    def run(*arguments, status=0):
        result = invoke(*map(str, arguments), "--config", str(target.config_path))
        assert result.status == status, result.stdout + result.stderr
        return result

    return run


@pytest.fixture
def recover(rpk):
    return lambda *arguments, **expected: rpk("redpanda", "recover", "--no-confirm", *arguments, **expected)


def served(rpk):
    return set(rpk("topic", "consume", "orders", "-o", ":end", "-f", "%v\n").stdout.split())


def contents(directory):
    return {path: (path.stat().st_mtime_ns, path.stat().st_size) for path in directory.rglob("*")}


def save_shard(directory, partition, *values, set_aside=False):
    """Write a shard as a crash leaves it."""

    async def write():
        storage = await open_storage(directory.with_name("live"))
        log = storage.create_log(7 + partition, TopicPartition("orders", partition), TopicConfig())
        await append_durably(log, *values)
        if set_aside:
            await storage.set_aside.take(log, "no partition claims it")
        snapshot(storage.directory, directory, dirs_exist_ok=True)
        await storage.close()
        shutil.rmtree(storage.directory)

    asyncio.run(write())
    return directory


def stored(directory):
    """Return the values of each partition of the topic, and the ids of the lost logs."""

    async def read():
        storage = await open_storage(directory)
        logs = [log for log in storage.logs.values() if log.partition.topic == "orders"]
        values = sorted((log.partition.partition, read_values(log)) for log in logs)
        await storage.close()
        return values, set(storage.lost.ends)

    return asyncio.run(read())


def test_snapshot_keeps_every_acknowledged_record(crashed, target, rpk, recover):
    saved, acknowledged = crashed
    shutil.copytree(saved, target.data_directory, dirs_exist_ok=True)
    before = contents(target.data_directory)
    recover("--snapshot", "--dry-run")
    assert contents(target.data_directory) == before
    for _ in range(2):
        assert not recover("--snapshot").stderr
    target.start()
    assert acknowledged <= served(rpk)
    assert "write-ahead" not in rpk("cluster", "health").stdout


def test_health_reports_a_removed_write_ahead_log(target, rpk, recover):
    target.start()
    rpk("topic", "create", "orders")
    target.settle_storage()
    producer = Producer({"bootstrap.servers": target.bootstrap, "log_level": 0})
    producer.produce("orders", b"value")
    assert producer.flush(60) == 0
    target.kill()
    shutil.rmtree(target.data_directory / "wal")
    for path in target.data_directory.glob("checkpoint*"):
        path.unlink()
    assert "orders may lack" in recover("--snapshot").stderr
    target.start()
    assert "topic orders may have lost" in rpk("cluster", "health").stdout


def test_snapshot_covers_all_shards_or_none_if_one_runs(target, recover):
    shards = [target.data_directory, target.data_directory / "shards/1"]
    for index, path in enumerate(shards):
        save_shard(path, index, b"a")
    running = PidFile(shards[1])
    before = contents(shards[0] / "wal")
    assert "in use" in recover("--snapshot", status=1).stderr
    assert contents(shards[0] / "wal") == before
    running.release()
    recover("--snapshot")
    assert [stored(path) for path in shards] == [([(0, [b"a"])], {0, 7}), ([(1, [b"a"])], {0, 8})]


def test_import_keeps_every_acknowledged_record_and_the_saved_copy(crashed, target, rpk, recover):
    saved, acknowledged = crashed
    before, flags = contents(saved), ("--topic", "orders", "--from", saved)
    target.start()
    rpk("topic", "create", "takes-the-log-id")
    assert "in use" in recover(*flags, status=1).stderr
    target.stop()
    assert "write-ahead" not in recover(*flags).stderr
    assert "already has a topic orders" in recover(*flags, status=1).stderr
    target.start()
    assert acknowledged <= served(rpk)
    assert "takes-the-log-id" in rpk("topic", "list").stdout
    assert contents(saved) == before


def run_in_this_process(_run, path, arguments):
    with redirect_stdout(io.StringIO()) as report:
        engine_recover.run_recover(parse_arguments([f"--config={path}", *arguments]))
    return json.loads(report.getvalue())


def test_import_refuses_a_shard_that_is_closed_to_this_user(tmp_path, target, monkeypatch):
    saved = save_shard(tmp_path / "saved", 0, b"a")
    make_unreadable(monkeypatch, save_shard(saved / "shards/1", 1, b"b"), errno.EACCES)
    flags = ["--recover=apply", "--recover-topic=orders", f"--recover-from={saved}"]
    with pytest.raises(StartFailed, match="Permission denied"):
        run_in_this_process(None, target.config_path, flags)
    assert not list(target.data_directory.glob("kafka/orders/*"))


def test_losses_are_stated_before_the_confirmation(tmp_path, target, invoke):
    saved = save_shard(tmp_path / "saved", 1, b"a")
    result = invoke(
        "redpanda", "recover", "--config", target.config_path, "--topic=orders", f"--from={saved}"
    )
    assert result.status == 2
    assert "no log remains for orders/0" in result.stderr


def test_import_warns_about_an_unreadable_shard_and_takes_the_others(tmp_path, target, recover, monkeypatch):
    saved = save_shard(tmp_path / "saved", 0, b"a")
    make_unreadable(monkeypatch, save_shard(saved / "shards/1", 1, b"b"))
    monkeypatch.setattr(rpk_recover, "run_engine", run_in_this_process)
    result = recover("--topic=orders", f"--from={saved}", "--format=json")
    assert f"{saved}/shards/1: Input/output error: any logs there are left out" in result.stderr
    assert "unreadable" not in json.loads(result.stdout)
    assert stored(target.data_directory) == ([(0, [b"a"])], set())


def test_import_takes_the_newest_replica_from_all_shards_and_hosts(tmp_path, target, recover):
    first = save_shard(tmp_path / "first", 0, b"a", b"b")
    save_shard(first / "shards/1", 1, b"c")
    second = save_shard(tmp_path / "second", 0, b"a")
    aside = save_shard(tmp_path / "third", 3, b"d", set_aside=True) / "set_aside/1"
    sources = (f"--from={path}" for path in (first, second, aside))
    report = json.loads(recover("--topic=orders", *sources, "--format=json").stdout)
    assert (report["missing_partitions"], report["without_wal"]) == (["orders/2"], [])
    assert stored(target.data_directory) == ([(0, [b"a", b"b"]), (1, [b"c"]), (3, [b"d"])], set())


@pytest.mark.parametrize(
    ("module", "step"), [(recover_topic, "write_checkpoint"), (engine_recover, "_recovery")]
)
def test_interrupted_import_can_be_repeated(tmp_path, target, recover, monkeypatch, module, step):
    def interrupt(*_arguments, **_options):
        raise SystemExit

    saved = save_shard(tmp_path / "saved", 0, b"a")
    monkeypatch.setattr(module, step, interrupt)
    flags = ["--recover=apply", "--recover-topic=orders", f"--recover-from={saved}"]
    with pytest.raises(SystemExit):
        engine_recover.run_recover(parse_arguments([f"--config={target.config_path}", *flags]))
    recover("--topic=orders", "--from", saved)
    assert stored(target.data_directory) == ([(0, [b"a"])], set())


@pytest.mark.parametrize("imports", [True, False])
def test_logs_without_their_write_ahead_log_cause_a_warning(crashed, tmp_path, target, recover, imports):
    directory = tmp_path / "saved" if imports else target.data_directory
    shutil.copytree(crashed[0] / "kafka", directory / "kafka")
    assert "orders may lack" in recover(*(("--topic=orders", "--from", directory) if imports else ())).stderr


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_root_leaves_the_files_to_the_directory_owner(tmp_path, target, recover):
    os.chown(target.data_directory, NOBODY, NOBODY)
    recover("--topic=orders", "--from", save_shard(tmp_path / "saved", 0, b"a"))
    assert {path.stat().st_uid for path in target.data_directory.rglob("*")} == {NOBODY}


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_root_keeps_its_other_files_in_the_directory(tmp_path, target, recover):
    os.chown(target.data_directory, NOBODY, NOBODY)
    (target.data_directory / "backup").mkdir()
    private = [target.data_directory / name for name in ("ca.key", "backup", "backup/checkpoint")]
    for path in private:
        path.touch()
    recover("--topic=orders", "--from", save_shard(tmp_path / "saved", 0, b"a"))
    assert {path.stat().st_uid for path in private} == {0}


def test_wrong_input_is_refused(tmp_path, recover):
    saved = save_shard(tmp_path / "saved", 0, b"a")
    for flags in (["--topic=orders"], ["--from", saved], ["--snapshot", "--shard=1"]):
        recover(*flags, status=2)
    assert "holds no logs" in recover("--snapshot", status=1).stderr
    assert "no kafka/other" in recover("--topic=other", "--from", saved, status=1).stderr
    running = DirectoryLock(HostDisk(), str(saved))
    assert "running broker" in recover("--topic=orders", "--from", saved, status=1).stderr
    running.release()
