"""Checks for long-running and hanging transactions, which hold back the last stable offset."""

from __future__ import annotations

import time
from shlex import quote
from typing import TYPE_CHECKING, NamedTuple

from rpk.client.kafka.errors import broker_error
from rpk.client.kafka.model import LATEST, by_topic
from rpk.client.kafka.transactions import Transaction
from rpk.cluster.health.finding import FATAL, WARNING, Finding
from rpk.doctor.survey import PARTITIONS_MAX, capped, counted, merged, named_partitions

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence

    from rpk.client.kafka.connection import Connection
    from rpk.client.kafka.model import TopicPartition
    from rpk.doctor.survey import Survey

AREA = "transactions"
LONG_S = 60.0
"""The age from which an open transaction is reported: the clients' default transaction timeout."""
IDLE_S = 20.0
"""The time without a write after which a younger transaction is reported."""
TIMEOUT_MAX_S = 900.0
"""The brokers' default for the longest transaction timeout."""
_CONDITIONS = ("open_transaction",)
"""The brokers' own report of a blocked topic, which cannot name the transactional id."""


class Blocker(NamedTuple):
    """The oldest open transaction in a partition."""

    producer_id: int
    start_offset: int
    last_write_s: float
    hidden: int
    """The number of offsets that read_committed consumers cannot read."""


def check_transactions(survey: Survey) -> list[Finding]:
    """Find the transactions that block partitions, and report the old ones."""
    keys = survey.limit(AREA, "partitions' open transactions", list(survey.partitions), PARTITIONS_MAX)
    # In this order, ordinary writes between the requests cannot look like an open transaction.
    ends = survey.offsets(AREA, keys, LATEST)
    stable = survey.offsets(AREA, ends, LATEST, read_committed=True)
    blockers = _blockers(survey, {key: ends[key] for key, offset in stable.items() if offset < ends[key]})
    if not blockers:
        return []
    owners, is_complete = _owners(survey, {each.producer_id for each in blockers.values()})
    # A transaction that ended before its coordinator was queried would look as if it were hanging.
    again = _blockers(survey, {key: ends[key] for key in blockers})
    lasting = {key: each for key, each in again.items() if each[:2] == blockers[key][:2]}
    return list(transaction_findings(lasting, owners, time.time(), is_complete=is_complete))


def open_transactions(survey: Survey) -> list[Transaction]:
    """Describe the ongoing transactions that this user may see."""
    return _owners(survey, (), ("Ongoing",))[0]


def transaction_kind(transactional_id: str) -> str:
    """Return the kind by which another finding refers to the finding about this transaction."""
    return f"transaction {transactional_id}"


def transaction_findings(
    blockers: Mapping[TopicPartition, Blocker],
    owners: Sequence[Transaction],
    now_s: float,
    *,
    is_complete: bool,
) -> Iterator[Finding]:
    """Report each long transaction, and all hanging ones together. `is_complete`: every coordinator responded."""
    untracked = dict(blockers)
    long = []
    for owner in sorted(owners, key=lambda each: each.started_ms):
        held = {
            key: untracked.pop(key)
            for key in owner.partitions
            if key in untracked and untracked[key].producer_id == owner.producer_id
        }
        if held and owner.started_ms >= 0:
            age_s = now_s - owner.started_ms / 1000
            idle_s = min(age_s, now_s - max(each.last_write_s for each in held.values()))
            if age_s >= LONG_S or idle_s >= IDLE_S:
                long.append(_long(owner, held, age_s))
    yield from capped(long, "transactions are open for long")
    hanging = {key: each for key, each in untracked.items() if now_s - each.last_write_s >= IDLE_S}
    if hanging and is_complete:
        yield _hanging(hanging, now_s)


def _long(owner: Transaction, held: Mapping[TopicPartition, Blocker], age_s: float) -> Finding:
    name = quote(owner.transactional_id)
    return Finding(
        AREA,
        WARNING,
        f"the open transaction of {owner.transactional_id} blocks read_committed consumers",
        f"{owner.state} for {age_s:.0f} s, with a timeout of {owner.timeout_ms / 1000:.0f} s; {_effect(held)}",
        f"if its producer is stuck or gone: rpk cluster txn abort {name}"
        if owner.state == "Ongoing"
        else "its coordinator cannot write the markers; rpk cluster health shows the unavailable partitions",
        kinds=(transaction_kind(owner.transactional_id),),
        explains=_CONDITIONS,
    )


def _hanging(hanging: Mapping[TopicPartition, Blocker], now_s: float) -> Finding:
    idle_s = now_s - min(each.last_write_s for each in hanging.values())
    selection = f"--topics {','.join(sorted(by_topic(hanging)))} --older-than {IDLE_S:.0f}s"
    return Finding(
        AREA,
        FATAL if idle_s > TIMEOUT_MAX_S else WARNING,
        "a hanging transaction blocks read_committed consumers",
        f"idle for {idle_s:.0f} s, and part of no transaction that this user may describe; {_effect(hanging)}",
        f"as a user who may describe all transactional ids: rpk cluster txn abort --hanging {selection}",
        explains=_CONDITIONS,
    )


def _effect(blockers: Mapping[TopicPartition, Blocker]) -> str:
    hidden = sum(each.hidden for each in blockers.values())
    return f"it holds back {counted(hidden, 'record')} in {named_partitions(blockers)}"


def _blockers(survey: Survey, ends: Mapping[TopicPartition, int]) -> dict[TopicPartition, Blocker]:
    grouped = survey.by_leader(ends)

    def send(node: int, connection: Connection) -> dict[TopicPartition, Blocker]:
        topics = [{"name": name, "partition_indexes": each} for name, each in by_topic(grouped[node]).items()]
        blockers = {}
        for topic in connection.call("DescribeProducers", 0, topics=topics).topics:
            for each in topic.partitions:
                key = topic.name, each.partition_index
                if each.error_code:
                    error = broker_error(each.error_code, f"cannot describe the producers of {topic.name}")
                    survey.omit(AREA, "some open transactions", error)
                elif opened := [one for one in each.active_producers if one.current_txn_start_offset >= 0]:
                    first = min(opened, key=lambda one: one.current_txn_start_offset)
                    start = first.current_txn_start_offset
                    blockers[key] = Blocker(
                        first.producer_id, start, first.last_timestamp / 1000, ends[key] - start
                    )
        return blockers

    return merged(survey.call(AREA, "open transactions", send, grouped))


def _owners(
    survey: Survey, producer_ids: Collection[int], in_states: Collection[str] = ()
) -> tuple[list[Transaction], bool]:
    """Describe the transactions of these producers (default: all), and return whether every broker responded."""

    def send(node: int, connection: Connection) -> list[Transaction]:
        listed = connection.call(
            "ListTransactions", 0, state_filters=list(in_states), producer_id_filters=list(producer_ids)
        )
        _raise_first([listed.error_code], node)
        if not (ids := [each.transactional_id for each in listed.transaction_states]):
            return []
        states = connection.call("DescribeTransactions", 0, transactional_ids=ids).transaction_states
        _raise_first((each.error_code for each in states), node)
        return [
            Transaction(
                each.transactional_id,
                node,
                each.producer_id,
                each.producer_epoch,
                each.transaction_state,
                each.transaction_start_time_ms,
                each.transaction_timeout_ms,
                tuple((topic.topic, index) for topic in each.topics for index in topic.partitions),
            )
            for each in states
        ]

    results = survey.call(AREA, "hanging transactions", send)
    replicas = {node for each in survey.partitions.values() for node in each.replicas}
    is_complete = results.keys() >= replicas | {each.node_id for each in survey.metadata.brokers}
    if not is_complete:
        survey.omit(AREA, "hanging transactions", "a broker that may coordinate them is unreachable")
    return [each for owners in results.values() for each in owners], is_complete


def _raise_first(codes: Iterable[int], node: int) -> None:
    if code := next(filter(None, codes), 0):
        raise broker_error(code, f"cannot describe the transactions of broker {node}")
