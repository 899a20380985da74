"""The replication part of a broker's health report is bounded, and compatible with the previous release."""

from dataclasses import asdict
from types import SimpleNamespace

from engine.controller.members.gossip import Report, _report
from engine.model.ids import TopicPartition
from engine.node.own_report import CAUSE_LENGTH_MAX, STALLED_MAX, with_replication
from engine.partition.manager import CONTROLLER_LOG_ID
from engine.raft.stalls import Stall


def report(stalls=(), lost=(), unverified=()):
    store = SimpleNamespace(is_added=False)
    incomplete = [
        SimpleNamespace(group_id=log_id, core=SimpleNamespace(lost_log=log_id in lost), store=store)
        for log_id in (*lost, *unverified)
    ]
    groups = SimpleNamespace(
        stalls=SimpleNamespace(current=list(stalls)), refill=SimpleNamespace(incomplete=lambda: incomplete)
    )
    return with_replication(Report(), groups)


def stall(index, cause="its disk is full", log_id=7):
    return Stall(TopicPartition("t", index), 2, 40, cause, 15_000, log_id)


def test_stalls_name_the_partition_follower_and_cause():
    assert report([stall(1), stall(0, log_id=CONTROLLER_LOG_ID)]).stalled == [
        "kafka/t/1 on node 2 at offset 40: its disk is full",
        "redpanda/controller/0 on node 2 at offset 40: its disk is full",
    ]


def test_the_list_of_stalls_is_bounded_and_the_count_is_not():
    sent = report(stall(index, "x" * 10_000) for index in range(1000))
    assert (len(sent.stalled), sent.stalled_count) == (STALLED_MAX, 1000)
    assert {each.count("x") for each in sent.stalled} == {CAUSE_LENGTH_MAX}


def test_a_report_without_the_new_fields_treats_unverified_logs_as_refilling():
    sent = report([stall(0)], lost=[5], unverified=[3])
    assert sent.unverified == [3]
    assert _report(asdict(sent)) == sent
    previous = {
        key: value for key, value in asdict(sent).items() if not key.startswith(("stalled", "unverified"))
    }
    assert _report(previous) == Report(refilling=[3, 5])
