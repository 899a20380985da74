"""The data directory and the bucket of each earlier release and cluster version are still read completely."""

import json
import os
import shutil
import subprocess
import sys
import tarfile
import tomllib

import pytest
from confluent_kafka import Producer, ShareConsumer

from tests.compatibility.cluster_versions import FORMATS
from tests.compatibility.program import RELEASES, Program, check_out
from tests.compatibility.stored_broker import OBJECT_STORAGE, StoredBroker
from tests.compatibility.stored_contents import (
    assert_contains,
    check_passwords,
    contents,
    offsets,
    table_rows,
)
from tests.compatibility.stored_writer import (
    FEATURES,
    QUICK_UPLOADS,
    SCHEMAS,
    consume_and_commit,
    visit,
    write,
)
from tests.support.data.archives import extract
from tests.support.waiting import WAIT_SECONDS_MAX, wait_until

pytestmark = [pytest.mark.integration, pytest.mark.timeout(600)]

RECORDED = sorted(path.parent.name for path in RELEASES.glob("*/cluster.tar.xz"))
NEWEST = FORMATS[max(FORMATS)][0]


def unpack(release, directory):
    with tarfile.open(RELEASES / release / "cluster.tar.xz") as archive:
        extract(archive, directory)
    return json.loads((RELEASES / release / "cluster.json").read_text())


@pytest.mark.parametrize("release", RECORDED)
def test_recorded_cluster_is_readable_and_writable_after_an_upgrade(tmp_path, release):
    check_upgrade(tmp_path, unpack(release, tmp_path))


@pytest.mark.parametrize(
    "release", [each if each == NEWEST else pytest.param(each, marks=pytest.mark.soak) for each in RECORDED]
)
def test_a_new_cluster_is_restored_from_a_recorded_bucket(tmp_path, release):
    stored = unpack(release, tmp_path)
    shutil.rmtree(tmp_path / "data")
    check_restore(tmp_path, stored)


@pytest.mark.soak
@pytest.mark.parametrize("version", FORMATS)
def test_every_cluster_version_is_readable_and_writable_after_an_upgrade(tmp_path, version):
    """Needs the git history and a package index."""
    install_matching_typer(check_out(FORMATS[version][0], tmp_path / "checkout"))
    if version < 19 and not hasattr(os, "RWF_DSYNC"):
        remove_dsync_flag(tmp_path / "checkout")
    known = {name for number, (_, names) in FORMATS.items() if number <= version for name in names}
    features = [name for name in FEATURES if name in known]
    # Version 14 leaves no trace of a compaction since its last checkpoint: after a kill, that looks like damage.
    stored = write(tmp_path / "old", tmp_path / "checkout", features, kill=version > 14)
    assert stored["cluster_version"] == version
    if version >= 21:  # earlier buckets lack the schemas and the code of transforms
        shutil.copytree(tmp_path / "old/bucket", tmp_path / "restored/bucket")
        check_restore(tmp_path / "restored", stored)
    (tmp_path / "new").mkdir()
    for name in ("data", "bucket"):
        (tmp_path / "old" / name).rename(tmp_path / "new" / name)
    check_upgrade(tmp_path / "new", stored)


def install_matching_typer(checkout):
    """Commits that import click need a typer from before it bundled its own."""
    needed = tomllib.loads((checkout / "pyproject.toml").read_text())["project"]["dependencies"]
    pins = [each for each in needed if each.startswith(("typer", "click"))]
    pip = [sys.executable, "-m", "pip", "install", "--quiet", "--no-deps", "--target", checkout]
    subprocess.run([*pip, *pins], check=True)


def remove_dsync_flag(checkout):
    """Let a commit that requires os.RWF_DSYNC run on a Python build without it.

    The commit writes the same bytes, and the page cache keeps them when its process is killed.
    """
    path = checkout / "engine/storage/disk.py"
    path.write_text(path.read_text().replace("os.RWF_DSYNC", "0"))


def check_upgrade(directory, stored):
    features = stored["features"]
    with StoredBroker(directory) as broker:
        assert_contains(stored["contents"], contents(broker, features))
        for name in features:
            if name in CONTINUE_BY_FEATURE:
                CONTINUE_BY_FEATURE[name](broker)
        continued = contents(broker, features)
        assert broker.stop() == 0
        broker.start()
        assert_contains(continued, contents(broker, features))


def check_restore(directory, stored):
    """Restore from the bucket and compare the contents. Local topics are restored empty, so their offsets are
    ignored.
    """
    features = [
        name for name in stored["features"] if name not in ("transactions", "share_groups", "streams_groups")
    ]
    expected = {name: value for name, value in stored["contents"].items() if name in features}
    expected["properties"] = stored["contents"]["properties"]
    expected["offsets"] = {"archivist": stored["contents"]["offsets"]["archivist"]}
    expected["topics"] = {
        name: topic if _is_in_bucket(topic) else {**topic, "partitions": [[] for _ in topic["partitions"]]}
        for name, topic in stored["contents"]["topics"].items()
    }
    with (
        StoredBroker(directory, OBJECT_STORAGE | QUICK_UPLOADS) as broker,
        Program(directory / "home") as program,
    ):
        program.json(
            "cluster",
            "storage",
            "restore",
            "start",
            "--wait",
            "--polling-interval",
            "200ms",
            *broker.rpk_flags(),
        )
        assert_contains(expected, contents(broker, features))
        for name in sorted({"users", "schemas", "tiered", "iceberg", "on_write"}.intersection(features)):
            CONTINUE_BY_FEATURE[name](broker)
        broker.produce("input", (b"key", b"more"))
        wait_until(lambda: broker.values("from-script") == [b"seen more"], "the restored transform runs")


def _is_in_bucket(topic):
    configs = topic["configs"]
    return configs.get("redpanda.remote.write") == "true" or configs.get("redpanda.storage.mode") == "cloud"


def append(broker, topic):
    before = broker.values(topic)
    broker.produce(topic, (b"new key", b"more"))
    assert broker.values(topic) == [*before, b"more"]


def resume(broker, group, topic, **config):
    """The group continues exactly at its committed offset."""
    before = offsets(broker)[group][f"{topic}/0"]
    consume_and_commit(broker, group, topic, 1, **config)
    assert offsets(broker)[group][f"{topic}/0"] == before + 1


def logs(broker):
    append(broker, "plain")
    resume(broker, "classic", "codecs")


def consumer_groups(broker):
    resume(broker, "modern", "codecs", group_protocol="consumer")


def share_groups(broker):
    """Only the released record is delivered again."""
    consumer = ShareConsumer(broker.client_config(group_id="shared"))
    consumer.subscribe(["jobs"])
    broker.produce("jobs", (None, b"more"))
    delivered = []

    def work():
        delivered.extend(message.offset() for message in consumer.poll(0.5))
        return 4 in delivered

    wait_until(work, "the share group gets the new record")
    consumer.commit_sync(WAIT_SECONDS_MAX)
    consumer.close()
    assert delivered == [2, 4]


def transactions(broker):
    """A new producer with the same id aborts the open transaction."""
    producer = Producer(broker.client_config(transactional_id="writer"))
    producer.init_transactions(WAIT_SECONDS_MAX)
    producer.begin_transaction()
    producer.produce("transactions", b"more", partition=0)
    producer.commit_transaction(WAIT_SECONDS_MAX)
    wait_until(lambda: b"more" in broker.values("transactions"), "the commit is visible")
    assert broker.values("transactions") == [b"commit", b"commit", b"more"]


def schemas(broker):
    """Producers that register their schema again get its old id, and a new schema gets an unused one."""
    for number, (subject, request) in enumerate(SCHEMAS, 1):
        assert broker.registry("POST", f"/subjects/{subject}/versions", json=request)["id"] == number
    assert (
        broker.registry("POST", "/subjects/new/versions", json={"schema": '"bytes"'})["id"] > len(SCHEMAS) + 1
    )


def transforms(broker):
    """Both transforms resume at their committed offsets."""
    before = {topic: broker.values(topic) for topic in ("from-script", "from-module")}
    broker.produce("input", (b"key", b"more"))
    for topic, value in (("from-script", b"seen more"), ("from-module", b"MORE")):
        wait_until(lambda: value in broker.values(topic), f"{topic} gets the record")  # noqa: B023
        assert broker.values(topic) == [*before[topic], value]


def on_write(broker):
    broker.produce("masked", (b"key", b"more"))
    assert broker.values("masked") == [b"VALUE 0", b"VALUE 1", b"MORE"]


def tiered(broker):
    append(broker, "tiered")
    resume(broker, "archivist", "tiered")
    path = "/v1/cloud_storage/status/tiered/0"
    wait_until(lambda: broker.admin("GET", path)["cloud_log_last_offset"] == 20, "the new record is uploaded")


def unmounted(broker):
    broker.admin(
        "POST", "/v1/topics/mount", json={"topics": [{"source_topic_reference": {"topic": "unmounted"}}]}
    )
    wait_until(lambda: {each["state"] for each in broker.admin("GET", "/v1/migrations")} == {"finished"})
    assert broker.values("unmounted") == [b"value 0", b"value 1", b"value 2"]


def iceberg(broker):
    """The table grows, and each branch of the union stays in its column."""
    before = table_rows(broker, "visits")
    broker.produce("visits", (None, visit(3, "text")), (None, visit(4, 7)))
    wait_until(lambda: len(table_rows(broker, "visits")) >= 4, "the table grows")
    rows = table_rows(broker, "visits")
    assert rows[:2] == before
    assert [(row["n"], row["note"]) for row in rows[2:]] == [(3, before[0]["note"]), (4, before[1]["note"])]


CONTINUE_BY_FEATURE = {
    "users": check_passwords,
    "cloud_topics": lambda broker: append(broker, "cloud"),
    **{
        each.__name__: each
        for each in (
            logs,
            consumer_groups,
            share_groups,
            transactions,
            schemas,
            transforms,
            on_write,
            tiered,
            unmounted,
            iceberg,
        )
    },
}
"""For each feature, the function that uses its stored data and writes more."""
