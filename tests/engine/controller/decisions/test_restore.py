"""The stored restore plan: it is atomic, only one runs at a time, and an item's first result is final."""

from dataclasses import replace
from uuid import UUID

import pytest

from engine.controller.command_codec import decode_command, encode_command
from engine.controller.decisions.commands import (
    BeginRestore,
    CreateTopics,
    DeleteTopics,
    EndRestoreItems,
    NewTopic,
    RegisterBroker,
)
from engine.controller.decisions.decide import decide
from engine.controller.decisions.limits import Limits
from engine.controller.tables.restore import FAILED, RESTORED, TOPIC, RestoreItem
from engine.controller.tables.state import CODEC, ClusterState
from engine.controller.tables.versions import SUPPORTED

ITEMS = tuple(
    RestoreItem(kind=TOPIC, name=f"t{number}", topic_id=UUID(int=100 + number), spec="x" * 50_000)
    for number in range(7)
)
BEGIN = BeginRestore(restore_id=UUID(int=1), source=UUID(int=9), copied_ms=5, items=ITEMS)


def run(state, command, records=slice(None)):
    """Execute the command through both codecs, and check that a snapshot reproduces the restore table."""
    decision = decide(state, decode_command(encode_command(command)), Limits())
    for record in decision.records[records]:
        state.replay(CODEC.decode(*CODEC.encode(record)))
    rebuilt = ClusterState()
    for record in state.snapshot():
        rebuilt.replay(record)
    assert rebuilt.restore == state.restore
    return decision


def cluster():
    state = ClusterState()
    register = RegisterBroker(
        host_uuid=UUID(int=1),
        node_id=0,
        host="h",
        rack=None,
        endpoints=(),
        cluster_uuid=UUID(int=2),
        versions=SUPPORTED,
        founding_version=SUPPORTED.latest,
    )
    run(state, register)
    return state


def create(state, name, topic_id):
    return run(state, CreateTopics(topics=(NewTopic(name=name, topic_id=topic_id),))).topics[0]


@pytest.mark.parametrize("written", [1, 2, 3])
def test_partially_written_plan_is_ignored(written):
    state = cluster()
    assert len(run(state, BEGIN, slice(written)).records) == 4
    assert (state.restore.plan, state.restore.pending) == (None, 0)
    run(state, replace(BEGIN, restore_id=UUID(int=2), items=ITEMS[-1:]))
    assert list(state.restore.items.values()) == [ITEMS[-1]]


def test_one_plan_runs_at_a_time_and_first_results_are_final():
    state, second = cluster(), replace(BEGIN, restore_id=UUID(int=2))
    run(state, BEGIN)
    assert run(state, BEGIN).refusal is None
    assert "a restore is running" in run(state, second).refusal
    for restore_id, result in (
        (second.restore_id, FAILED),
        (BEGIN.restore_id, RESTORED),
        (BEGIN.restore_id, FAILED),
    ):
        run(state, EndRestoreItems(restore_id=restore_id, items=tuple(item.ended(result) for item in ITEMS)))
    assert {(item.state, item.spec) for item in state.restore.items.values()} == {(RESTORED, "")}
    assert run(state, second).refusal is None
    assert state.restore.pending == len(ITEMS)


def test_clients_cannot_create_or_delete_a_pending_topic():
    state = cluster()
    run(state, BEGIN)
    assert "is being restored" in create(state, "t0", UUID(int=7)).message
    assert create(state, "t0", ITEMS[0].topic_id).ok
    assert "is being restored" in run(state, DeleteTopics(targets=("t0",))).topics[0].message


def test_a_topic_created_while_planning_refuses_the_plan():
    state = cluster()
    create(state, "t3", UUID(int=7))
    assert "topic t3 was created" in run(state, BEGIN).refusal
