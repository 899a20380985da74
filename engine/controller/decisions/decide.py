"""The pure function `decide`, which computes a command's records and response from the cluster state."""

from engine.controller.decisions.acls import decide_create, decide_delete
from engine.controller.decisions.alter_topic_configs import decide_alter_topic_configs
from engine.controller.decisions.archive_partitions import decide_archive, decide_purged
from engine.controller.decisions.cluster_config import decide_cluster_config
from engine.controller.decisions.commands import (
    AdvanceMount,
    AllocateProducerIds,
    AlterGroupConfigs,
    AlterQuotas,
    AlterTopicConfigs,
    AlterUsers,
    ArchivePartitions,
    BeginRestore,
    ChangeRole,
    ChangeTransform,
    Command,
    CreateAcls,
    CreatePartitions,
    CreateRole,
    CreateTopics,
    DeleteAcls,
    DeleteRole,
    DeleteTopics,
    DeleteTransform,
    DeployTransform,
    DisablePartitions,
    EndRestoreItems,
    FinishMove,
    FinishPurge,
    ForceRecovery,
    MoveReplicas,
    RegisterBroker,
    RemoveBroker,
    SetClusterConfig,
    SetClusterVersion,
    SetDecommission,
    SetFeatureLevel,
    SetMaintenance,
    StartMount,
)
from engine.controller.decisions.create_partitions import decide_create_partitions
from engine.controller.decisions.create_topics import decide_create_topics
from engine.controller.decisions.decision import Decision
from engine.controller.decisions.delete_topics import decide_delete_topics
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
from engine.controller.tables.features import ClusterVersionSet
from engine.controller.tables.producers import PRODUCER_ID_MAX, ProducerIdsAllocated
from engine.controller.tables.state import CODEC, ClusterState


def decide(state: ClusterState, command: Command, limits: Limits) -> Decision:
    """Decide one command against the state. Nothing changes until the records are replayed."""
    return check_cluster_version(state, _decided(state, command, limits))


def check_cluster_version(state: ClusterState, decision: Decision) -> Decision:
    """Return the decision, or a rejection if its records need a newer cluster version than the active one."""
    active = state.features.version
    for record in decision.records:
        if isinstance(record, ClusterVersionSet):
            active = record.version
        needed = CODEC.needs(record)
        if needed > active:
            return Decision(
                records=[],
                refusal=f"this needs cluster version {needed}, and the cluster is at {active}: "
                "upgrade all brokers first",
            )
    return decision


def _decided(state: ClusterState, command: Command, limits: Limits) -> Decision:  # noqa: C901 - an arm a command
    match command:
        case CreateTopics():
            outcomes, records = decide_create_topics(state, command, limits)
        case DeleteTopics():
            outcomes, records = decide_delete_topics(state, command, limits)
        case CreatePartitions():
            outcomes, records = decide_create_partitions(state, command, limits)
        case AlterTopicConfigs():
            outcomes, records = decide_alter_topic_configs(state, command, limits)
        case SetClusterConfig():
            return decide_cluster_config(state, command)
        case AllocateProducerIds():
            return _allocate_producer_ids(state, command)
        case RegisterBroker():
            return decide_register(state, command)
        case SetMaintenance():
            return decide_maintenance(state, command)
        case SetDecommission():
            return decide_decommission(state, command)
        case RemoveBroker():
            return decide_remove_broker(state, command)
        case MoveReplicas():
            return decide_moves(state, command)
        case FinishMove():
            return decide_finish_move(state, command)
        case DisablePartitions():
            return decide_disable(state, command)
        case ForceRecovery():
            return decide_force(state, command)
        case ArchivePartitions():
            return decide_archive(state, command)
        case FinishPurge():
            return decide_purged(state, command)
        case StartMount():
            return decide_start_mount(state, command, limits)
        case AdvanceMount():
            return decide_advance_mount(state, command, limits)
        case BeginRestore():
            return decide_begin_restore(state, command)
        case EndRestoreItems():
            return decide_end_restore_items(state, command)
        case AlterUsers():
            return decide_users(state, command)
        case CreateAcls():
            return decide_create(state, command)
        case DeleteAcls():
            return decide_delete(state, command)
        case CreateRole():
            return decide_create_role(state, command)
        case DeleteRole():
            return decide_delete_role(state, command)
        case ChangeRole():
            return decide_change_role(state, command)
        case AlterQuotas():
            return decide_quotas(state, command)
        case AlterGroupConfigs():
            return decide_group_configs(state, command)
        case DeployTransform():
            return decide_deploy(state, command, limits)
        case ChangeTransform():
            return decide_change(state, command)
        case DeleteTransform():
            return decide_delete_transform(state, command)
        case SetFeatureLevel() | SetClusterVersion():
            return decide_feature(state, command)
    return Decision(records=records, topics=outcomes)


def _allocate_producer_ids(state: ClusterState, command: AllocateProducerIds) -> Decision:
    first = state.producers.next_producer_id
    end = first + command.count
    if command.count < 1 or end > PRODUCER_ID_MAX:
        return Decision(records=[], topics=[], refusal="all producer ids are used up")
    record = ProducerIdsAllocated(node_id=command.node_id, next_producer_id=end)
    return Decision(records=[record], topics=[], first_id=first)
