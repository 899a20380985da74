"""Each procedure of docs/disaster-recovery.md, with topics of one, two and three replicas, and the records that remain."""

import shutil
from pathlib import Path

import pytest

from tests.chaos.recovery.hosts import MANUAL, RECORDS, TOPICS, Procedure, Site
from tests.support.data.snapshots import snapshot
from tests.support.machines.hosts import missing

pytestmark = [
    pytest.mark.soak,
    pytest.mark.timeout(900),
    pytest.mark.skipif(missing() is not None, reason=str(missing())),
]
UNHEALTHY = (10,)


@pytest.fixture(scope="module")
def built(tmp_path_factory):
    site = Site(tmp_path_factory.mktemp("site"))
    try:
        site.build()
        yield site
    finally:
        site.close()


@pytest.fixture
def site(built):
    built.reset()
    yield built
    built.kill(*built.lan.hosts)
    for host in built.lan.hosts:
        if host.broker.log_path.exists():
            assert "Traceback" not in host.broker.log_path.read_text(errors="replace")


def expect(site, *lost, topics=TOPICS):
    """Return a check that the cluster is healthy, and has exactly the records that had a replica outside `lost`."""
    expected = {topic: site.survivors(topic, *lost) for topic in topics}
    assert len(expected["orders"]) == RECORDS

    def check():
        site.wait_healthy()
        assert {topic: site.records(topic) for topic in topics} == expected

    return check


def wait_down(site, *hosts):
    nodes = sorted(node for host in hosts for node in site.nodes[host])
    site.wait_for_health(lambda health: sorted(health["nodes_down"]) == nodes)


def replace_host(site, new):
    with Procedure(site, "Replace a lost host or disk") as procedure:
        procedure.step(1, new)
        site.wait_ready(new)
        wait_down(site, site.hosts[2])
        procedure.step(2, new, statuses=UNHEALTHY)
        procedure.step(3, new)
        if new is not site.hosts[2]:
            procedure.step(4, new)
            return
        lost = next(
            host
            for host in site.json("cluster health", UNHEALTHY)["hosts"]
            if host["nodes"] == site.nodes[new]
        )
        procedure.step(4, new, replace=[(new.address, lost["host_id"])])


@pytest.mark.parametrize("lost", ["host", "disk"])
def test_replace_a_lost_host_or_disk(site, lost):
    third = site.hosts[2]
    check = expect(site, third)
    site.kill(third)
    shutil.rmtree(third.broker.data_directory)
    replace_host(site, third if lost == "disk" else site.spares[0])
    check()


@pytest.mark.parametrize("restarted", [False, True])
def test_a_majority_of_the_hosts_is_lost(site, restarted):
    first, *lost = site.hosts
    check = expect(site, *lost)
    site.kill(*lost)
    if restarted:
        site.kill(first)
        site.spawn(first)
        site.wait_logged(first, "#a-majority-of-the-hosts-is-lost")
        with Procedure(site, "Most brokers lost the metadata") as procedure:
            for number in (1, 2, 3):
                procedure.step(number, first)
        site.wait_ready(first)
    wait_down(site, *lost)
    with Procedure(site, "A majority of the hosts is lost") as procedure:
        procedure.step(1, first, statuses=UNHEALTHY)
        procedure.step(2, first)
        assert len(site.records("orders")) == RECORDS
        for new in site.spares:
            Procedure(site, "Replace a lost host or disk").step(1, new)
            site.wait_ready(new)
        site.run(first, f"rpk profile set brokers={first.address} admin.hosts={first.address}")
        procedure.step(3, first)
        procedure.step(4, first)
    check()
    (orders,) = site.json("topic describe orders -p")
    assert {len(each["replicas"]) for each in orders["partitions"]} == {3}


@pytest.mark.parametrize(
    ("heading", "count"), [("Recover cluster metadata", 3), ("Most brokers lost the metadata", 2)]
)
def test_rebuild_the_metadata(site, heading, count):
    check = expect(site)
    site.kill(*site.hosts)
    for host in site.hosts[-count:]:
        site.remove(host, "redpanda")
    for host in site.hosts:
        site.spawn(host)
    site.wait_logged(site.hosts[0], "waiting for a majority")
    with Procedure(site, heading) as procedure:
        for host in site.hosts:
            procedure.step(1, host)
        procedure.step(2, site.hosts[0])
        for host in site.hosts:
            procedure.step(3, host)
    site.wait_ready(*site.hosts)
    check()


def take_snapshot(site, host):
    """Copy the disk of a running host, and return a function that restores it."""
    data, copy = host.broker.data_directory, host.directory / "snapshot"
    shutil.rmtree(copy, ignore_errors=True)
    with site.paused(host):
        snapshot(data, copy)

    def restore():
        shutil.rmtree(data)
        copy.rename(data)

    return restore


def test_restore_a_disk_snapshot(site):
    third = site.hosts[2]
    with site.load("single", "orders") as acknowledged:
        before_snapshot = acknowledged()["single"]
        restore = take_snapshot(site, third)
        site.create("newer", 3)
        site.kill(third)
    restore()
    with Procedure(site, "Restore a disk snapshot") as procedure:
        procedure.step(1, third)
        site.wait_for_health(lambda health: health["nodes_down"])
        procedure.step(2, third)
    assert "the log of this replica is lost" in site.log(third)
    assert before_snapshot <= site.offsets("single")
    assert acknowledged()["orders"] <= site.offsets("orders")
    assert len(site.records("newer")) == len(site.records("pair")) == RECORDS
    assert "write-ahead" not in site.run(third, "rpk cluster health")


def test_restore_a_disk_snapshot_without_its_write_ahead_log(site):
    third = site.hosts[2]
    restore = take_snapshot(site, third)
    site.create("newer", 3)
    check = expect(site, topics=(*TOPICS, "newer"))
    site.kill(third)
    restore()
    for name in ("wal", "checkpoint*"):
        site.remove(third, name)
    site.start(third)
    check()
    conditions = site.json("cluster health")["conditions"]
    assert {each["subject"] for each in conditions if each["kind"] == "write_ahead_log_missing"} == {"single"}


def test_get_a_topic_back_after_a_crash(site):
    first = site.hosts[0]
    with site.load("pair") as acknowledged:
        site.kill(*site.hosts)
    sources = " ".join(f"--from {host.broker.data_directory}" for host in site.hosts[1:])
    Procedure(site, "A broker has newer metadata").step(1, first)
    with Procedure(site, "Get a topic back from its files") as procedure:
        procedure.step(1, first)
        procedure.step(2, first, replace=[("orders", f"pair {sources}")])
        site.start(*site.hosts)
        procedure.step(3, first, replace=[("orders orders", "pair rescued")])
    assert acknowledged()["pair"] <= site.offsets("rescued")


def test_a_broker_has_newer_metadata(site):
    restored, complete, lagging = site.hosts
    check = expect(site)
    restore = take_snapshot(site, restored)
    site.kill(lagging)
    wait_down(site, lagging)
    site.create("newer", 3)
    records = site.records("newer")
    site.kill(restored, complete)
    restore()
    site.start(restored, lagging)
    site.create("takes-the-log-ids", 3)
    site.spawn(complete)
    assert site.exit_status(complete) == 1
    assert "may hold the only copy" in site.log(complete)
    assert "has committed metadata that the cluster has lost" in site.run(
        lagging, "rpk cluster health", statuses=UNHEALTHY
    )

    with Procedure(site, "A broker has newer metadata") as procedure:
        procedure.step(1, complete)
        procedure.step(2, complete)
    site.wait_ready(complete)
    site.wait_healthy()
    with Procedure(site, "Get a topic back from its files") as procedure:
        for number in (1, 2, 3):
            procedure.step(number, complete, replace=[("orders", "newer")])
    assert site.records("newer") == records
    assert len(site.records("takes-the-log-ids")) == RECORDS
    check()


def test_lost_logs(site):
    third = site.hosts[2]
    check = expect(site, third)
    site.stop(third)
    site.remove(third, "kafka")
    site.start(third)
    site.wait_for_health(lambda health: health["lost_records"])
    with Procedure(site, "Lost logs") as procedure:
        procedure.step(2, third)
        site.wait_ready(third)
        procedure.step(3, third)
    check()


def test_crashes_with_write_caching(site):
    site.create("cached", 3, "-c write.caching=true")
    check = expect(site, site.hosts[2], topics=(*TOPICS, "cached"))
    site.kill(*site.hosts)
    site.start(*site.hosts[:2])
    wait_down(site, site.hosts[2])
    with Procedure(site, "Crashes with write caching") as procedure:
        assert "cached" in procedure.step(2, site.hosts[0])
    replace_host(site, site.spares[0])
    check()


def test_a_majority_lost_its_logs(site):
    lost = site.hosts[1:]
    check = expect(site, *lost)
    site.stop(*lost)
    for host in lost:
        site.remove(host, "kafka")
    site.start(*lost)
    for host in lost:
        Procedure(site, "Lost logs").step(2, host)
        site.wait_ready(host)
    site.wait_for_health(lambda health: not health["nodes_down"] and health["refilling_replicas"])
    with Procedure(site, "A majority lost its logs") as procedure:
        procedure.step(3, site.hosts[0])
        procedure.step(4, site.hosts[0])
    check()


def test_every_procedure_is_followed():
    source = Path(__file__).read_text()
    sections = (section.split("\n", 1) for section in MANUAL.read_text().split("\n## ")[1:])
    assert [heading for heading, text in sections if "```sh" in text and f'"{heading}"' not in source] == []
