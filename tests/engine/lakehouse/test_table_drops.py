"""The controller keeps a table's drop until its leader has carried it out."""

import asyncio
from contextlib import nullcontext
from unittest.mock import AsyncMock, Mock
from uuid import UUID

import pytest

from engine.base.conditions import TABLE
from engine.controller.decisions.commands import CreateTopics, DeleteTopics, NewTopic
from engine.controller.tables.cluster_config import ClusterConfigChanged
from engine.lakehouse import table_drops
from engine.lakehouse.errors import TableError
from engine.lakehouse.table_drops import RETRY_S, TableDropper
from tests.engine.controller.conftest import single_broker_cluster
from tests.engine.controller.helpers import execute_and_verify
from tests.support.virtual_time import run_virtually


class Deletion:
    """The controller leader, just after the deletion of a topic whose table it wrote."""

    def __init__(self, **properties):
        self.state = state = single_broker_cluster(29)
        state.replay(ClusterConfigChanged(version=1, upserts={"iceberg_enabled": True}, removes=()))
        new = NewTopic(name="t", topic_id=UUID(int=7), configs=(("redpanda.iceberg.mode", "key_value"),))
        execute_and_verify(state, CreateTopics(topics=(new,)))
        state.replay(ClusterConfigChanged(version=2, upserts=properties, removes=()))
        execute_and_verify(state, DeleteTopics(targets=("t",)))
        self.controller = Mock(state=state, leading=True, node_id=0, brokers=[0], freshness=AsyncMock())
        self.controller.execute = AsyncMock(side_effect=lambda command: execute_and_verify(state, command))
        self.request = AsyncMock()
        self.dropper = TableDropper(self.controller, Mock())

    async def step(self):
        for drop in self.dropper.due():
            await self.dropper.drop(drop, lambda: nullcontext(Mock(send_request=self.request)))


@pytest.mark.parametrize("switch", ["iceberg_delete", "iceberg_enabled"])
def test_a_table_that_is_to_be_kept_has_no_drop(switch):
    assert not Deletion(**{switch: False}).dropper.pending_names()


async def test_a_denied_drop_is_reported_and_does_not_block_a_successor():
    deletion = Deletion()
    deletion.request.return_value = {"denied": "Forbidden"}
    await deletion.step()
    assert not deletion.dropper.pending_names()
    assert [each.kind.name for each in TABLE.active()] == ["iceberg_drop_denied"]


def test_a_failing_drop_is_retried_and_reported_by_the_leader_only():
    async def main(_loop):
        deletion = Deletion()
        deletion.request.side_effect = [TableError("down"), TableError("down"), {}]
        for _ in range(3):
            await deletion.step()
            await asyncio.sleep(RETRY_S * 0.6)
        assert deletion.request.call_count == 2
        assert [each.kind.name for each in TABLE.active()] == ["iceberg_drop_failed"]
        deletion.controller.leading = False
        await deletion.step()
        assert not TABLE.active()
        assert deletion.dropper.pending_names() == {"t"}
        deletion.controller.leading = True
        await deletion.step()
        assert not deletion.dropper.pending_names()

    run_virtually(main)


async def test_a_drop_waits_for_other_brokers_and_for_current_metadata(monkeypatch):
    deletion = Deletion()
    deletion.controller.brokers = [0, 1]
    monkeypatch.setattr(table_drops, "request_offsets", AsyncMock(side_effect=[[Mock()], [], []]))
    deletion.controller.freshness.confirm.side_effect = [False, True]
    for requests in (0, 0, 1):
        await deletion.step()
        assert deletion.request.call_count == requests
