"""The topics table's knowledge of which partitions a topic was created with."""

from dataclasses import replace
from uuid import UUID

import pytest

from engine.controller.tables.state import CODEC
from engine.controller.tables.topics import PartitionMetadata, PartitionsAdded, TopicCreated, Topics

TOPIC_ID = UUID(int=1)


def partitions(first_index, log_ids):
    return tuple(
        PartitionMetadata(index=index, log_id=log_id, leader=0, replicas=(0,), isr=(0,))
        for index, log_id in enumerate(log_ids, first_index)
    )


def replayed(records):
    table = Topics()
    for record in records:
        table.replay(CODEC.decode(*CODEC.encode(record)))
    return table


def grown_topic(added_log_ids):
    created = TopicCreated(name="t", topic_id=TOPIC_ID, partitions=partitions(0, (1, 2)), configs={})
    added = (
        PartitionsAdded(topic_id=TOPIC_ID, partitions=partitions(index, (log_id,)))
        for index, log_id in enumerate(added_log_ids, 2)
    )
    return replayed((created, *added))


@pytest.mark.parametrize("added_log_ids", [(), (3,), (3, 4), (7, 8)])
def test_the_initial_partitions_are_known_after_a_snapshot(added_log_ids):
    table = grown_topic(added_log_ids)
    assert table.by_name["t"].count_initial_partitions() == 2
    assert replayed(table.snapshot()) == table


def test_log_ids_tell_added_partitions_in_a_snapshot_of_an_earlier_release():
    _, created = grown_topic((7, 8)).snapshot()
    assert replayed([replace(created, first_added=None)]).by_name["t"].count_initial_partitions() == 2
