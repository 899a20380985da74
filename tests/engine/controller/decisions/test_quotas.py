"""Client quota changes: applied per entity, in order, and preserved by snapshots."""

import pytest

from engine.controller.command_codec import decode_command, encode_command
from engine.controller.decisions import quotas
from engine.controller.decisions.commands import AlterQuotas, QuotaChange
from engine.controller.tables.state import ClusterState
from engine.wire.error_codes import ErrorCode
from tests.engine.controller.helpers import execute

ALICE = (("user", "alice"),)
OK, BAD = ErrorCode.NONE, ErrorCode.INVALID_REQUEST


def change(entity, **limits):
    return QuotaChange(entity=entity, limits=tuple(limits.items()))


def alter(state, *changes, validate_only=False):
    command = AlterQuotas(changes=changes, validate_only=validate_only)
    assert decode_command(encode_command(command)) == command
    return execute(state, command)


def test_quotas_are_set_changed_and_removed(state):
    decision = alter(
        state,
        change(ALICE, producer_byte_rate=1000.0, request_percentage=12.5),
        change((("client-id", None), ("user", None)), controller_mutation_rate=0.5),
        change((("client-id", "a"),), producer_byte_rate=0.0),
    )
    assert [outcome.error for outcome in decision.quotas] == [OK, OK, BAD]
    assert state.quotas.index.limits[ALICE] == {"producer_byte_rate": 1000, "request_percentage": 12.5}
    rebuilt = ClusterState()
    for record in state.snapshot():
        rebuilt.replay(record)
    assert rebuilt.quotas == state.quotas
    assert not alter(state, change(ALICE, producer_byte_rate=1000.0)).records
    decision = alter(state, change(ALICE, producer_byte_rate=None, consumer_byte_rate=None, old_name=None))
    assert len(decision.records) == 1
    alter(state, change(ALICE, request_percentage=None))
    assert ALICE not in state.quotas.index.limits


def test_validate_only_changes_nothing(state):
    decision = alter(
        state,
        change(ALICE, producer_byte_rate=1.0),
        change(ALICE, producer_byte_rate=1.5),
        validate_only=True,
    )
    assert [outcome.error for outcome in decision.quotas] == [OK, BAD]
    assert not state.quotas.index.limits


def test_quotas_can_be_replaced_in_one_request(state):
    """Redpanda's rpk imports quotas this way: it removes the existing limits, then sets the new ones."""
    alter(state, change(ALICE, producer_byte_rate=1.0, consumer_byte_rate=1.0))
    alter(
        state,
        change(ALICE, producer_byte_rate=None, consumer_byte_rate=None),
        change(ALICE, producer_byte_rate=1.0),
    )
    assert state.quotas.index.limits == {ALICE: {"producer_byte_rate": 1.0}}


@pytest.mark.parametrize(
    "limits",
    [
        (("producer_byte_rate", 1.5),),
        (("producer_byte_rate", -1.0),),
        (("request_percentage", float("inf")),),
        (("request_percentage", float("nan")),),
        (("connection_creation_rate", 5.0),),
        (("request_percentage", 1.0), ("request_percentage", None)),
    ],
)
def test_invalid_limits_are_rejected(state, limits):
    decision = execute(state, AlterQuotas(changes=(QuotaChange(entity=ALICE, limits=limits),)))
    assert [outcome.error for outcome in decision.quotas] == [BAD]
    assert not decision.records


def test_ip_quotas_accept_only_plain_addresses_and_connection_rates(state):
    decision = alter(
        state,
        change((("ip", "10.0.0.1"),), connection_creation_rate=5.0),
        change((("ip", None),), connection_creation_rate=5.0),
        change((("ip", "10.0.0.1"),), producer_byte_rate=5.0),
        change((("ip", "10.0.0.0/8"),), connection_creation_rate=5.0),
        change((("ip", "::ffff:10.0.0.1"),), connection_creation_rate=5.0),
    )
    assert [outcome.error for outcome in decision.quotas] == [OK, OK, BAD, BAD, BAD]


def test_entity_count_and_name_length_are_limited(state, monkeypatch):
    monkeypatch.setattr(quotas, "ENTITIES_MAX", 2)
    names = [(("client-id", name),) for name in "abc"]
    decision = alter(state, *(change(name, producer_byte_rate=1.0) for name in names))
    assert [outcome.error for outcome in decision.quotas] == [OK, OK, BAD]
    decision = alter(
        state, change(names[0], producer_byte_rate=None), change(names[2], producer_byte_rate=1.0)
    )
    assert [outcome.error for outcome in decision.quotas] == [OK, OK]
    (outcome,) = alter(state, change((("client-id", "x" * 256),), producer_byte_rate=1.0)).quotas
    assert "at most 255 characters" in outcome.message
