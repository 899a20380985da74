"""The pure function `decide`, which computes a command's records and response from the cluster state."""

from collections.abc import Callable
from typing import Any

from engine.controller.decisions import commands
from engine.controller.decisions.acls import decide_create, decide_delete
from engine.controller.decisions.alter_topic_configs import decide_alter_topic_configs
from engine.controller.decisions.archive_partitions import decide_archive, decide_purged
from engine.controller.decisions.cluster_config import decide_cluster_config
from engine.controller.decisions.commands import AllocateProducerIds, Command, TopicOutcome
from engine.controller.decisions.create_partitions import decide_create_partitions
from engine.controller.decisions.create_topics import decide_create_topics
from engine.controller.decisions.decision import Decision
from engine.controller.decisions.delete_topics import decide_delete_topics, decide_table_dropped
from engine.controller.decisions.disable_partitions import decide_disable
from engine.controller.decisions.features import decide_feature
from engine.controller.decisions.force_recovery import decide_force
from engine.controller.decisions.group_configs import decide_group_configs
from engine.controller.decisions.limits import Limits
from engine.controller.decisions.membership import (
    decide_decommission,
    decide_maintenance,
    decide_register,
    decide_remove_broker,
)
from engine.controller.decisions.mounts import decide_advance_mount, decide_start_mount
from engine.controller.decisions.move_replicas import decide_finish_move, decide_moves
from engine.controller.decisions.quotas import decide_quotas
from engine.controller.decisions.restore import decide_begin_restore, decide_end_restore_items
from engine.controller.decisions.roles import decide_change_role, decide_create_role, decide_delete_role
from engine.controller.decisions.transforms import decide_change, decide_delete_transform, decide_deploy
from engine.controller.decisions.users import decide_users
from engine.controller.tables.producers import PRODUCER_ID_MAX, ProducerIdsAllocated
from engine.controller.tables.records import Record
from engine.controller.tables.state import ClusterState

_Decide = Callable[[ClusterState, Any, Limits], Decision]


def decide(state: ClusterState, command: Command, limits: Limits) -> Decision:
    """Decide one command against the state. Nothing changes until the records are replayed."""
    return DECISIONS[type(command)](state, command, limits)


def _allocate_producer_ids(state: ClusterState, command: AllocateProducerIds) -> Decision:
    first = state.producers.next_producer_id
    end = first + command.count
    if command.count < 1 or end > PRODUCER_ID_MAX:
        return Decision(records=[], topics=[], refusal="all producer ids are used up")
    record = ProducerIdsAllocated(node_id=command.node_id, next_producer_id=end)
    return Decision(records=[record], topics=[], first_id=first)


def _per_topic(
    function: Callable[[ClusterState, Any, Limits], tuple[list[TopicOutcome], list[Record]]],
) -> _Decide:
    def decided(state: ClusterState, command: Command, limits: Limits) -> Decision:
        outcomes, records = function(state, command, limits)
        return Decision(records=records, topics=outcomes)

    return decided


def _unlimited(function: Callable[[ClusterState, Any], Decision]) -> _Decide:
    return lambda state, command, _limits: function(state, command)


DECISIONS: dict[type[Command], _Decide] = {
    commands.CreateTopics: _per_topic(decide_create_topics),
    commands.DeleteTopics: _per_topic(decide_delete_topics),
    commands.CreatePartitions: _per_topic(decide_create_partitions),
    commands.AlterTopicConfigs: _per_topic(decide_alter_topic_configs),
    commands.StartMount: decide_start_mount,
    commands.AdvanceMount: decide_advance_mount,
    commands.DeployTransform: decide_deploy,
    commands.SetClusterConfig: _unlimited(decide_cluster_config),
    commands.EditClusterConfig: _unlimited(decide_cluster_config),
    commands.AllocateProducerIds: _unlimited(_allocate_producer_ids),
    commands.RegisterBroker: _unlimited(decide_register),
    commands.SetMaintenance: _unlimited(decide_maintenance),
    commands.SetDecommission: _unlimited(decide_decommission),
    commands.RemoveBroker: _unlimited(decide_remove_broker),
    commands.MoveReplicas: _unlimited(decide_moves),
    commands.FinishMove: _unlimited(decide_finish_move),
    commands.DisablePartitions: _unlimited(decide_disable),
    commands.ForceRecovery: _unlimited(decide_force),
    commands.ArchivePartitions: _unlimited(decide_archive),
    commands.FinishPurge: _unlimited(decide_purged),
    commands.FinishTableDrop: _unlimited(decide_table_dropped),
    commands.BeginRestore: _unlimited(decide_begin_restore),
    commands.EndRestoreItems: _unlimited(decide_end_restore_items),
    commands.AlterUsers: _unlimited(decide_users),
    commands.CreateAcls: _unlimited(decide_create),
    commands.DeleteAcls: _unlimited(decide_delete),
    commands.CreateRole: _unlimited(decide_create_role),
    commands.DeleteRole: _unlimited(decide_delete_role),
    commands.ChangeRole: _unlimited(decide_change_role),
    commands.AlterQuotas: _unlimited(decide_quotas),
    commands.AlterGroupConfigs: _unlimited(decide_group_configs),
    commands.ChangeTransform: _unlimited(decide_change),
    commands.DeleteTransform: _unlimited(decide_delete_transform),
    commands.SetFeatureLevel: _unlimited(decide_feature),
    commands.SetClusterVersion: _unlimited(decide_feature),
}
"""The function that decides each class of command."""
