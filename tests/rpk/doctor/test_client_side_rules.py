"""The decisions of doctor's client-side checks, on hand-made cluster states."""

from dataclasses import replace

import pytest

from rpk.client.kafka.errors import broker_error
from rpk.client.kafka.groups import Member
from rpk.client.kafka.log_dirs import LogDir
from rpk.client.kafka.model import Broker, Metadata, Partition, Topic
from rpk.client.kafka.open_transactions import OpenTransaction
from rpk.client.kafka.transactions import PartitionProducer, Transaction
from rpk.cluster.health.finding import FATAL, NOT_CHECKED, WARNING
from rpk.doctor import group_checks, operation_checks, topic_settings
from rpk.doctor.group_checks import Retention
from rpk.doctor.http_checks import registry_findings
from rpk.doctor.listeners import Probe, listener_findings
from rpk.doctor.replication_checks import Replication, replication_findings
from rpk.doctor.transaction_checks import transaction_findings
from rpk.group.history import RESTARTING, Bounds, GroupHistory, GroupSample, Recorded
from rpk.out.errors import AuthError, ConfigError, TransientError

BROKERS = tuple(Broker(node, f"host{node}", 9092) for node in range(3))
REFUSED = TransientError("nothing is listening", name="CONNECTION_REFUSED")
KEY, OTHER = ("orders", 0), ("orders", 1)


def partition(replicas=(0, 1, 2), in_sync=None, leader=None, offline=()):
    return Partition(0, replicas[0] if leader is None else leader, 0, replicas, in_sync or replicas, offline)


def metadata(*partitions, brokers=BROKERS, name="orders"):
    numbered = tuple(each._replace(index=index) for index, each in enumerate(partitions))
    return Metadata("ours", 0, brokers, (Topic(name, "", internal=False, partitions=numbered),))


def working(broker):
    return Probe(broker, cluster_id="ours", configs={})


def listeners(probe, *partitions):
    return list(listener_findings([working(BROKERS[0]), probe], metadata(*partitions), "host0:9092"))


@pytest.mark.parametrize(
    ("probe", "text"),
    [
        (Probe(BROKERS[1], cluster_id="theirs", configs={}), "leads to another cluster"),
        (Probe(BROKERS[1], cluster_id="ours", configs=broker_error(42, "")), "leads to another broker"),
        (Probe(BROKERS[1], ConfigError("HTTP", name="HTTP_PEER")), "not a Kafka broker"),
        (Probe(Broker(1, "localhost", 9092), REFUSED), "localhost:9092 is local"),
        (Probe(Broker(1, "host0", 9092), configs=broker_error(31, "")), "0, 1 advertise the same address"),
        (Probe(BROKERS[1], TransientError("unknown", name="DNS_FAILED")), "cannot reach broker 1"),
    ],
)
def test_address_that_does_not_lead_to_its_broker_is_one_fatal_finding(probe, text):
    (finding,) = listeners(probe)
    assert (finding.severity, text in finding.finding) == (FATAL, True)


def test_denied_identity_and_shared_proxy_address_are_not_problems():
    assert not listeners(Probe(BROKERS[1], cluster_id="ours", configs=broker_error(31, "")))
    assert not listeners(working(Broker(1, "host0", 9092)))


@pytest.mark.parametrize(("leader", "severity"), [(0, WARNING), (1, FATAL)])
def test_stopped_broker_is_fatal_only_while_it_leads(leader, severity):
    (finding,) = listeners(Probe(BROKERS[1], REFUSED), partition(leader=leader))
    assert finding.severity == severity


def sample(committed=10, state="Stable", members=("a",)):
    assigned = [Member(each, None, each, "h", (), (KEY,) if each == "a" else ()) for each in members]
    return GroupSample(state, assigned, {KEY: committed})


def history(*samples, start=0, late=0, overdue=0):
    bounds = {KEY: Bounds(start, 100, 100), OTHER: Bounds(0, 4, 4)}
    seconds = 11.0 * (len(samples) > 1)
    return GroupHistory(
        "g", list(samples), {KEY}, bounds, bounds, seconds, late={KEY: late - 1}, overdue={KEY: overdue - 1}
    )


def group_findings(groups):
    return group_checks.group_findings(groups, lambda _: None)


@pytest.mark.parametrize(
    "group",
    [
        history(sample()),
        history(sample(state="Empty", members=()), late=100, overdue=100),
        history(sample(), sample(100), late=100, overdue=100),
        history(sample(99), late=100, overdue=100),
        history(sample(state="PreparingRebalance"), *[sample(members=("a", "b"))] * 6),
        history(sample(), sample(60), start=50),
    ],
    ids=["recent lag", "empty", "caught up", "off by one", "one rebalance", "committed since"],
)
def test_healthy_group_has_no_finding_and_is_not_sampled_further(group):
    assert (list(group_findings([group])), group_checks.is_suspicious(group)) == ([], False)


@pytest.mark.parametrize(("end", "count"), [(105, 0), (500, 1)])
def test_an_old_backlog_is_a_finding_only_while_it_grows(end, count):
    group = history(sample(), sample(30), late=100, overdue=100)
    findings = list(group_findings([replace(group, after={KEY: Bounds(0, end, end)})]))
    assert ["falling behind" in each.finding for each in findings] == [True] * count


def test_group_that_may_commit_infrequently_is_undecided():
    group = history(sample(), late=100)
    assert ([each.severity for each in group_findings([group])], group_checks.is_suspicious(group)) == (
        [NOT_CHECKED],
        False,
    )


@pytest.mark.parametrize(
    ("group", "text"),
    [
        (
            history(*[sample(members=("a", "b"))] * 2, late=100, overdue=100),
            "1 of 2 members have no partition",
        ),
        (history(*[sample(state="PreparingRebalance")] * 9), "does not finish its rebalance"),
        (
            history(*[sample(members=("a", each)) for each in "bcde"]),
            "joined or left: b at h, c at h, d at h and 1 more",
        ),
        (history(sample(members=()), start=50), "40 offsets in orders/0"),
        (history(sample(500)), "beyond the end of the log"),
    ],
)
def test_group_problem_is_one_warning(group, text):
    (finding,) = group_findings([group])
    assert (finding.severity, text in f"{finding.finding} {finding.evidence}") == (WARNING, True)


def restarts(last_offset):
    empty = sample(state="Empty", members=())
    visits = [each for name in "bc" for each in (sample(members=(name,)), empty)]
    return history(empty, *visits, sample(last_offset, "Empty", ()), late=100)


def test_restart_loop_names_the_offset_only_if_it_is_stuck():
    unseen = replace(
        history(*[sample(state="Empty", members=())] * 2, late=100),
        recorded=[Recorded(RESTARTING, "", "10 members left", "")],
    )
    assert [each.evidence.partition(";")[0] for each in group_findings([unseen])] == ["10 members left"]
    (finding,) = group_findings([restarts(10)])
    assert "do not get past offset 10 of orders/0" in finding.finding
    assert "-p 0 -o 10 -n 1" in finding.fix
    assert "'orders 0 11'" in finding.fix
    assert not restarts(11).stalled_by_restarts


def test_offsets_are_not_held_by_transactions_that_commit():
    busy = [sample(offset)._replace(unstable=frozenset([KEY])) for offset in (10, 11)]
    assert not list(group_findings([history(*busy)]))


def test_partition_is_unassigned_only_while_the_group_stays_stable():
    (finding,) = group_findings([replace(history(sample(), sample(11)), unowned={OTHER})])
    assert finding.finding == "no member of group g is assigned orders/1"
    assert not replace(history(sample(), sample(state="PreparingRebalance")), unowned={OTHER}).unassigned


@pytest.mark.parametrize(
    ("retention", "limit"),
    [
        (Retention(1000, 50, 60), "retention.bytes (50)"),
        (Retention(1000, None, 60), "retention.ms (1000) or a trim"),
        (Retention(None, None, 60), "a trim"),
        (Retention(1000, 50, None), "retention or trimming"),
    ],
)
def test_limit_that_deleted_unread_records_is_named(retention, limit):
    (finding,) = group_checks.group_findings([history(sample(), start=50)], lambda _: retention)
    assert finding.finding.startswith(f"{limit} deleted")


@pytest.mark.parametrize("committed", [10, 500])
def test_out_of_range_offset_reports_the_offsets_skipped_by_a_reset(committed):
    (finding,) = group_findings([history(sample(committed), start=30)])
    assert "also skip 70 offsets that can still be read" in finding.evidence


def test_many_groups_with_one_problem_are_counted():
    groups = [replace(history(sample(500)), name=f"g{index}") for index in range(20)]
    assert [each.finding for each in group_findings(groups)][5:] == [
        "15 more groups have offsets outside the log"
    ]


def test_counted_groups_keep_their_fixes():
    groups = [replace(history(sample(500)), name=f"g{index}") for index in range(8)]
    *_, summary = group_findings(groups)
    assert [summary.fix, *summary.other_fixes] == [
        one.fix for each in groups[5:] for one in group_findings([each])
    ]


def transactions(age_s, idle_s, partitions=(KEY,), *, is_complete=True):
    owner = Transaction("pay day", 0, 7, 0, "Ongoing", (5000 - age_s) * 1000, 900_000, partitions)
    blocker = OpenTransaction(KEY, PartitionProducer(0, 7, 0, 0, (5000 - idle_s) * 1000, 0, 3), owner)
    return list(transaction_findings([blocker], {KEY: 12}, 5000, is_complete=is_complete))


def test_transaction_is_reported_if_old_or_idle():
    assert not transactions(30, 1)
    assert not transactions(1, 4000)  # its records carry old timestamps
    for (finding,) in (transactions(90, 1), transactions(30, 30)):
        assert finding.fix.endswith("rpk cluster txn abort 'pay day'")


def test_transaction_hangs_only_if_no_coordinator_can_know_it():
    (finding,) = transactions(1, 1000, (OTHER,))
    assert (finding.severity, "abort --hanging --topics orders" in finding.fix) == (FATAL, True)
    assert not transactions(1, 1000, (OTHER,), is_complete=False)


def test_topic_settings_that_cannot_work():
    configs = {"orders": {"min.insync.replicas": "2", "max.message.bytes": "2000"}}
    brokers = {0: {"socket.request.max.bytes": "1000", "offsets.topic.replication.factor": "5"}}
    insync, size, offsets = topic_settings.setting_findings(
        metadata(partition((0,))), configs, brokers, is_apache_kafka=True
    )
    assert insync.fix.endswith("min.insync.replicas=1")
    assert size.fix.endswith("max.message.bytes=1000")
    assert "cannot be created" in offsets.finding
    assert not list(
        topic_settings.setting_findings(metadata(partition()), configs, {}, is_apache_kafka=False)
    )


def test_one_rack_is_reported_unless_requested():
    racked = tuple(each._replace(rack=rack) for each, rack in zip(BROKERS, "aab", strict=True))
    cluster = metadata(partition((0, 2)), partition((0, 1)), partition((0,)), brokers=racked)
    (finding,) = topic_settings.one_rack(cluster, {}, is_apache_kafka=False)
    assert finding.fix.endswith("move orders -p 1:0,2")
    assert not list(
        topic_settings.one_rack(cluster, {"orders": {"placement.racks": "a"}}, is_apache_kafka=False)
    )


def test_leader_imbalance_is_reported_only_if_it_will_last():
    def evidence(cluster, *, is_on):
        return [
            each.evidence
            for each in topic_settings.leader_imbalance(cluster, is_balancer_on=is_on, is_apache_kafka=True)
        ]

    restarted = metadata(*[partition((index % 3, (index + 1) % 3), leader=0) for index in range(30)])
    assert evidence(restarted, is_on=True) == []
    assert evidence(restarted, is_on=False) == ["auto.leader.rebalance.enable is false"]
    assert "preferred leaders" in evidence(metadata(*[partition()] * 30), is_on=True)[0]
    assert evidence(metadata(*[partition()] * 3), is_on=False) == []


def replication(*partitions, live=(0, 1, 2), configs=None, **fields):
    keyed = {("orders", index): each for index, each in enumerate(partitions)}
    brokers = {0: {"leader.replication.throttled.rate": "1024"}}
    return list(replication_findings(Replication(keyed, live, {"orders": configs or {}}, brokers, **fields)))


def test_missing_broker_is_one_finding_with_its_effects():
    partitions = partition(in_sync=(0, 1)), partition((0, 2), (0,)), partition((2,), leader=-1)
    (finding,) = replication(*partitions, live=(0, 1), configs={"min.insync.replicas": "2"})
    assert (finding.severity, finding.finding) == (FATAL, "broker 2 is down")
    assert [each.split()[2] for each in finding.evidence.split("; ")] == [
        "without",
        "below",
        "under-replicated",
    ]
    assert [each.severity for each in replication(partitions[0], live=(0, 1))] == [WARNING]


def test_out_of_sync_replicas_are_traced_to_their_cause():
    behind = partition(in_sync=(0, 1))
    (disk,) = replication(behind, directories=[LogDir(2, "/data", (), -1, -1, broker_error(56, ""))])
    (move,) = replication(behind, adding={KEY: [2]})
    (lagging,) = replication(behind)
    assert "/data of broker 2 is offline" in disk.finding
    assert "throttled.rate=1024" in move.evidence
    assert lagging.finding == "replicas on broker 2 are out of sync"


def test_throttle_is_left_over_only_without_a_reassignment():
    configs = {"leader.replication.throttled.replicas": "*"}
    assert "--delete leader.replication" in replication(partition(), configs=configs, adding={})[0].fix
    assert not replication(partition(), configs=configs, adding=None)
    assert not replication(partition(), adding={})


def test_unfinished_operations():
    brokers = [
        {"node_id": 0, "version": "1", "maintenance_status": {"draining": True}},
        {"node_id": 1, "version": "2", "membership_status": "draining"},
    ]
    maintenance, decommission, upgrade = operation_checks.broker_findings(brokers)
    assert maintenance.fix.endswith("maintenance disable 0")
    assert "recommission 1" in decommission.fix
    assert upgrade.evidence == "broker 0: 1; broker 1: 2"
    assert "broker 3" in next(operation_checks.restart_findings([{"node_id": 3, "restart": True}])).evidence
    assert "t/4" in next(operation_checks.move_findings([{"topic": "t", "partition": 4}])).evidence


def test_security_rollout_is_unfinished_until_its_last_step():
    from rpk.security.rollout.plan import ORDER

    steps = [{"name": each.name, "done": True} for each in ORDER]
    assert not list(operation_checks.rollout_findings(steps, None))
    assert list(operation_checks.rollout_findings(steps[:-1], None))
    assert list(operation_checks.rollout_findings((), {"doors": {"kafka": "both"}}))


def test_registry_failure_is_not_repeated_for_a_down_broker():
    def severities(error, absent):
        return [each.severity for each in registry_findings({"a:1": None, "b:1": error}, absent)]

    assert (severities(REFUSED, 0), severities(REFUSED, 1)) == ([WARNING], [])
    assert severities(AuthError("denied"), 0) == [NOT_CHECKED]
