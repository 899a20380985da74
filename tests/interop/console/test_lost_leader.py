"""Searches, exports and resends are complete although the partition's leader is killed while they read."""

import json
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest
from confluent_kafka.admin import AdminClient, NewTopic

from rpk.config.run import Run
from rpk.console.api.produce import ResendParams, resend
from rpk.console.api.records import ExportParams, SearchParams, export, search
from rpk.console.call import Call
from rpk.console.records import search as search_module
from rpk.console.records.reader import Reader
from tests.support.brokers.cluster import ClusterProcesses
from tests.support.brokers.console import user_environment
from tests.support.data.sample_records import produce
from tests.support.external import apache_kafka
from tests.support.external.apache_kafka import ApacheKafka
from tests.support.ports import free_ports
from tests.support.waiting import WAIT_SECONDS_MAX, wait_until

pytestmark = [pytest.mark.interop, pytest.mark.timeout(400)]

TOPIC = "orders"
RECORDS = 4000
"""At 5 KB each, several times what a reader fetches ahead."""


@pytest.fixture(params=["bundled", pytest.param("apache-kafka", marks=pytest.mark.soak)])
def brokers(request, tmp_path):
    """Three running brokers, indexed by node ID."""
    with ExitStack() as stack:
        if request.param == "bundled":
            yield stack.enter_context(ClusterProcesses(tmp_path / "cluster")).brokers
            return
        if reason := apache_kafka.missing():
            pytest.skip(reason)
        quorum = {"controllers": dict(enumerate(free_ports(3))), "cluster": apache_kafka.cluster_id()}
        nodes = [ApacheKafka(tmp_path / f"kafka-{at}", heap="384m", node_id=at, **quorum) for at in range(3)]
        for node in nodes:
            stack.callback(node.kill)
        with ThreadPoolExecutor(3) as pool:
            list(pool.map(ApacheKafka.start, nodes))
        yield nodes


def test_search_export_and_resend_survive_the_loss_of_the_leader(brokers, tmp_path, monkeypatch):
    bootstrap = ",".join(each.bootstrap for each in brokers)
    admin = AdminClient({"bootstrap.servers": bootstrap})
    wait_until(lambda: len(admin.list_topics(timeout=WAIT_SECONDS_MAX).brokers) == 3)
    admin.create_topics([NewTopic(TOPIC, 1, 3)])[TOPIC].result(WAIT_SECONDS_MAX)
    keys = [f"{'needle' if at % 100 == 0 else 'other'}-{at}" for at in range(RECORDS)]
    produce(bootstrap, TOPIC, [{"key": key, "value": b"x" * 5000} for key in keys])
    call = Call(Run(environment={**user_environment(tmp_path, bootstrap), "RPK_BROKERS": bootstrap}), ())
    monkeypatch.setattr(search_module, "SEARCH_S", WAIT_SECONDS_MAX)

    searching = search(call, SearchParams(TOPIC, text="needle", oldest=True))
    next(searching)
    exports = [
        export(call, ExportParams(topic=TOPIC, format="jsonl", uncommitted=each)) for each in (False, True)
    ]
    first_parts = [next(part for part in each if part and part["text"]) for each in exports]
    assert all(part["percent"] < 50 for part in first_parts)
    plan = resend(call, ResendParams(TOPIC, [(0, "0"), (0, "2000"), (0, "3900")], to=TOPIC))
    leader = admin.list_topics(TOPIC, timeout=WAIT_SECONDS_MAX).topics[TOPIC].partitions[0].leader

    with ThreadPoolExecutor(3) as pool:
        read, remainders = Reader.read, []

        def read_then_kill(reader, ranges):
            yield from read(reader, ranges)
            monkeypatch.setattr(Reader, "read", read)
            brokers[leader].kill()
            remainders.extend(pool.submit(list, each) for each in (searching, *exports))

        monkeypatch.setattr(Reader, "read", read_then_kill)
        assert plan.apply(call)["message"] == f"Resent 3 records to {TOPIC}."
        pages, *other_parts = (each.result() for each in remainders)

    assert [row["key"]["text"] for row in pages[-1]["records"]] == keys[::100]
    for first, others in zip(first_parts, other_parts, strict=True):
        lines = "".join(part["text"] for part in (first, *others) if part).splitlines()
        assert [(each["key"], each.get("transaction")) for each in map(json.loads, lines)] == [
            (key, None) for key in keys
        ]
    *_, copies = search(call, SearchParams(TOPIC, offset=str(RECORDS)))
    assert [row["key"]["text"] for row in copies["records"]] == ["needle-0", "needle-2000", "needle-3900"]
