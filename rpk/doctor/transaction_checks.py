"""Checks for long-running and hanging transactions, which hold back the last stable offset."""

import time
from shlex import quote
from typing import TYPE_CHECKING

from rpk.client.kafka.model import LATEST, by_topic
from rpk.client.kafka.open_transactions import find_open
from rpk.cluster.health.finding import FATAL, WARNING, Finding
from rpk.doctor.survey import PARTITIONS_MAX, capped, named_partitions
from rpk.out.errors import RpkError
from rpk.out.wording import counted

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from rpk.client.kafka.model import TopicPartition
    from rpk.client.kafka.open_transactions import OpenTransaction
    from rpk.client.kafka.transactions import Transaction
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


def check_transactions(survey: Survey) -> list[Finding]:
    """Find the transactions that block partitions, and report the old ones."""
    keys = survey.limit(AREA, "partitions' open transactions", list(survey.partitions), PARTITIONS_MAX)

    def latest(partitions: Sequence[TopicPartition], *, read_committed: bool) -> dict[TopicPartition, int]:
        listed = survey.client.offsets.list(dict.fromkeys(partitions, LATEST), read_committed=read_committed)
        survey.omit_errors(AREA, "some open transactions", listed)
        return {key: each.offset for key, each in listed.items() if not isinstance(each, RpkError)}

    # In this order, ordinary writes between the requests cannot look like an open transaction.
    ends = latest(keys, read_committed=False)
    stable = latest(list(ends), read_committed=True)
    search = find_open(survey.client, [key for key, offset in stable.items() if offset < ends[key]])
    survey.omit_errors(AREA, "some open transactions", search.partition_errors)
    replicas = {node for each in survey.partitions.values() for node in each.replicas}
    is_complete = not search.coordinator_errors and replicas.issubset(survey.client.reachable)
    if search.transactions and not is_complete:
        survey.omit_errors(AREA, "hanging transactions", search.coordinator_errors)
        survey.omit(AREA, "hanging transactions", "a broker that may coordinate them is unreachable")
    return list(
        transaction_findings(list(search.blocking.values()), ends, time.time(), is_complete=is_complete)
    )


def transaction_kind(transactional_id: str) -> str:
    """Return the kind by which another finding refers to the finding about this transaction."""
    return f"transaction {transactional_id}"


def transaction_findings(
    blockers: Sequence[OpenTransaction],
    ends: Mapping[TopicPartition, int],
    now_s: float,
    *,
    is_complete: bool,
) -> Iterator[Finding]:
    """Report each long transaction, and all hanging ones together. `is_complete`: every coordinator responded."""
    by_owner: dict[Transaction, list[OpenTransaction]] = {}
    for each in blockers:
        if each.owner is not None and each.is_tracked and each.owner.started_ms >= 0:
            by_owner.setdefault(each.owner, []).append(each)
    long = []
    for owner in sorted(by_owner, key=lambda each: each.started_ms):
        age_s = now_s - owner.started_ms / 1000
        if age_s >= LONG_S or min(age_s, *(each.idle_s(now_s) for each in by_owner[owner])) >= IDLE_S:
            long.append(_long(owner, _effect(by_owner[owner], ends), age_s))
    yield from capped(long, "transactions are open for long")
    hanging = [each for each in blockers if not each.is_tracked and each.idle_s(now_s) >= IDLE_S]
    if hanging and is_complete:
        yield _hanging(hanging, _effect(hanging, ends), now_s)


def _long(owner: Transaction, effect: str, age_s: float) -> Finding:
    name = quote(owner.transactional_id)
    return Finding(
        AREA,
        WARNING,
        f"the open transaction of {owner.transactional_id} blocks read_committed consumers",
        f"{owner.state} for {age_s:.0f} s, with a timeout of {owner.timeout_ms / 1000:.0f} s; {effect}",
        f"if its producer is stuck or gone: rpk cluster txn abort {name}"
        if owner.state == "Ongoing"
        else "its coordinator cannot write the markers; rpk cluster health shows the unavailable partitions",
        kinds=(transaction_kind(owner.transactional_id),),
        explains=_CONDITIONS,
    )


def _hanging(hanging: Sequence[OpenTransaction], effect: str, now_s: float) -> Finding:
    idle_s = max(each.idle_s(now_s) for each in hanging)
    selection = (
        f"--topics {','.join(sorted(by_topic(each.key for each in hanging)))} --older-than {IDLE_S:.0f}s"
    )
    return Finding(
        AREA,
        FATAL if idle_s > TIMEOUT_MAX_S else WARNING,
        "a hanging transaction blocks read_committed consumers",
        f"idle for {idle_s:.0f} s, and part of no transaction that this user may describe; {effect}",
        f"as a user who may describe all transactional ids: rpk cluster txn abort --hanging {selection}",
        explains=_CONDITIONS,
    )


def _effect(blockers: Sequence[OpenTransaction], ends: Mapping[TopicPartition, int]) -> str:
    hidden = sum(ends[each.key] - each.producer.transaction_start for each in blockers)
    return f"it holds back {counted(hidden, 'record')} in {named_partitions(each.key for each in blockers)}"
