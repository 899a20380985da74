"""The controller's commands and outcomes. A command carries all its inputs, even random ids, so that `decide`
is pure.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import IntEnum
from typing import TypeAlias
from uuid import UUID

from engine.config.list_edits import ListEdit
from engine.controller.tables.brokers import Endpoint, ShardPlace
from engine.controller.tables.mounts import MountedTopic
from engine.controller.tables.records import Json
from engine.controller.tables.restore import RestoreItem
from engine.controller.tables.topics import Archive, ArchiveOrigin, TopicMetadata
from engine.controller.tables.transforms import Transform
from engine.controller.tables.versions import BASELINE, BASELINE_ONLY, VersionRange
from engine.model.client_quotas import Entity
from engine.model.ids import NO_TOPIC_ID
from engine.security.acls import Acl, AclFilter
from engine.security.scram import ScramCredential
from engine.wire.error_codes import ErrorCode

UNSET = -1
"""A partition count or replication factor that means "use the cluster default" (KIP-464)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ArchivedTopic:
    """The data in object storage from which a topic is to be created."""

    origin: ArchiveOrigin
    archives: tuple[Archive | None, ...]
    """The archive of each partition; None if nothing was uploaded."""
    epochs: tuple[int, ...]
    """The latest archived leader epoch of each partition, or -1."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NewTopic:
    """One topic to create."""

    name: str
    topic_id: UUID = NO_TOPIC_ID
    """The new topic's id. Unless the caller presets it, the controller client generates a random one."""
    partitions: int = UNSET
    replication_factor: int = UNSET
    assignments: tuple[tuple[int, tuple[int, ...]], ...] = ()
    """(partition, node ids) in request order. If empty, the allocator chooses."""
    configs: tuple[tuple[str, str | None], ...] = ()
    """(name, value) in request order, including duplicates."""
    archived: ArchivedTopic | None = None
    """If set, the topic is created from this data in object storage."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CreateTopics:
    """Create topics; one topic's failure does not affect the others."""

    topics: tuple[NewTopic, ...]
    validate_only: bool = False
    internal: bool = False
    """Sent by the engine itself, to create an internal topic."""


@dataclass(frozen=True, slots=True, kw_only=True)
class DeleteTopics:
    """Delete topics by name or by id, in the client's order."""

    targets: tuple[str | UUID, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class NewPartitions:
    """Increase one topic's partitions to `count`."""

    name: str
    count: int
    assignments: tuple[tuple[int, ...], ...] | None = None
    """The node ids of each added partition. If None, the allocator chooses."""
    follows: bool = False
    """Set by the engine when a read replica follows its source topic's partition count."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CreatePartitions:
    """Add partitions to topics."""

    topics: tuple[NewPartitions, ...]
    validate_only: bool = False


class ConfigOperation(IntEnum):
    """The operations of IncrementalAlterConfigs (KIP-339)."""

    SET = 0
    DELETE = 1
    APPEND = 2
    SUBTRACT = 3


@dataclass(frozen=True, slots=True, kw_only=True)
class ConfigChange:
    """A change to one config."""

    name: str
    operation: int
    """A `ConfigOperation`, or whatever number the client sent."""
    value: str | None


@dataclass(frozen=True, slots=True, kw_only=True)
class TopicConfigChanges:
    """The config changes of one topic or group."""

    name: str
    changes: tuple[ConfigChange, ...]
    replace: bool = False
    """Configs that are not listed are removed (the older AlterConfigs)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class AlterTopicConfigs:
    """Change topic configs, atomically per topic."""

    topics: tuple[TopicConfigChanges, ...]
    validate_only: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class SetClusterConfig:
    """Set and unset cluster properties. Values were validated against the property table by the caller."""

    upserts: Mapping[str, Json] = field(default_factory=dict)
    removes: tuple[str, ...] = ()
    is_first_start: bool = False
    """These are a new cluster's bootstrap properties, which may require logins before any user exists."""


@dataclass(frozen=True, slots=True, kw_only=True)
class EditClusterConfig(SetClusterConfig):
    """A `SetClusterConfig` that also changes single items of other properties. Needs the feature `LIST_EDITS`."""

    edits: tuple[ListEdit, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class AllocateProducerIds:
    """Allocate a block of `count` ids to a broker."""

    node_id: int
    count: int


@dataclass(frozen=True, slots=True, kw_only=True)
class RegisterBroker:
    """Register a starting broker: bootstrap the cluster if needed, assign the node id and record the addresses."""

    host_uuid: UUID
    node_id: int | None
    """The configured node id. If None, the controller assigns one."""
    host: str
    rack: str | None
    endpoints: tuple[Endpoint, ...]
    cluster_uuid: UUID
    """A random UUID, used only if this command creates the cluster."""
    rpc: Endpoint | None = None
    """The broker's advertised RPC address."""
    place: ShardPlace | None = None
    """The shard's position among the shards of its host."""
    versions: VersionRange = BASELINE_ONLY
    """The cluster versions that its release supports."""
    founding_version: int = BASELINE
    """The initial cluster version if this command creates the cluster. All bootstrap brokers support it."""
    founders: tuple[int, ...] = ()
    """The node ids of all bootstrap brokers, if there are several. They are never assigned to other brokers."""
    age: int = 0
    """The data directory's age, a counter of its starts and running hours; 0 keeps the recorded age."""
    process: str = ""
    """The id of this broker process, which distinguishes two copies of a data directory that have the same age."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SetMaintenance:
    """Begin or end a broker's maintenance mode: it transfers its leaderships to other brokers."""

    node_id: int
    enabled: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class SetDecommission:
    """Begin or cancel the decommission of a broker."""

    node_id: int
    enabled: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class RemoveBroker:
    """Remove a decommissioned broker that has no replicas left. Sent by the controller leader itself."""

    node_id: int


@dataclass(frozen=True, slots=True, kw_only=True)
class ReplicaMove:
    """The new replicas of one partition."""

    topic: str
    partition: int
    replicas: tuple[int, ...] | None
    """The preferred leader first; None: cancel the move in progress."""


@dataclass(frozen=True, slots=True, kw_only=True)
class MoveReplicas:
    """Move partitions; one partition's failure does not affect the others."""

    moves: tuple[ReplicaMove, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class FinishMove:
    """Complete a move. Sent by the partition's leader once its Raft group has the target members."""

    topic_id: UUID
    partition: int
    replicas: tuple[int, ...]
    """The group's members, in any order. The command is ignored unless they are the current target."""
    revision: int | None = None
    """The revision of the assignment that the leader acted on; None matches any."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ForceRecovery:
    """Unsafe recovery: continue without a permanently lost majority of replicas."""

    partitions: tuple[tuple[str, int], ...]
    """(topic, partition) pairs."""
    terms: tuple[int, ...]
    """The term of each partition's last known leader, or -1."""
    dead: tuple[int, ...]
    """The node ids that the operator declared permanently lost."""
    alive: tuple[int, ...]
    """Node ids that may take replicas."""


@dataclass(frozen=True, slots=True, kw_only=True)
class DisablePartitions:
    """Disable or enable one partition, or all current partitions of a topic."""

    topic: str
    partition: int | None
    disabled: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class ArchiveChange:
    """A new manifest of one partition's data in object storage."""

    topic_id: UUID
    partition: int
    log_id: int
    """The change is ignored unless the partition still has this log."""
    replaces: str
    """The manifest that the new one is based on, empty for the first. The change is ignored unless this is
    the current one.
    """
    archive: Archive


@dataclass(frozen=True, slots=True, kw_only=True)
class ArchivePartitions:
    """Record uploads to object storage. Sent by partition leaders; each change is accepted or ignored independently."""

    changes: tuple[ArchiveChange, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class FinishPurge:
    """Record that a deleted topic's objects have been removed. Sent by the controller leader itself."""

    topic_id: UUID


@dataclass(frozen=True, slots=True, kw_only=True)
class FinishTableDrop:
    """Record that a deleted topic's Iceberg tables have been dropped. Sent by the controller leader itself."""

    topic_id: UUID


@dataclass(frozen=True, slots=True, kw_only=True)
class StartMount:
    """Start unmounting topics to object storage (`leaves`), or mounting them from it."""

    topics: tuple[MountedTopic, ...]
    leaves: bool
    """True for an unmount, False for a mount."""


@dataclass(frozen=True, slots=True, kw_only=True)
class AdvanceMount:
    """Move a mount from the state `before` to `state`, creating or deleting its topics at the cutover."""

    mount_id: int
    before: str
    state: str
    ends: tuple[tuple[UUID, int, int], ...] = ()
    """For an unmount: (topic id, partition, offset up to which it must be uploaded before the topic is deleted)."""
    created: tuple[NewTopic, ...] = ()
    """For a mount: the topics to create."""
    error: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class BeginRestore:
    """Store the plan of a restore; see `RestoreBegun`."""

    restore_id: UUID
    source: UUID
    copied_ms: int
    items: tuple[RestoreItem, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class EndRestoreItems:
    """Record the results of restore items. Sent by the broker that executed them."""

    restore_id: UUID
    items: tuple[RestoreItem, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class SetFeatureLevel:
    """Turn a feature on (`level` ≥ 1) or off (0)."""

    name: str
    level: int


@dataclass(frozen=True, slots=True, kw_only=True)
class SetClusterVersion:
    """Activate `version`, the next one, which every broker supports. Sent by the controller leader itself."""

    version: int


@dataclass(frozen=True, slots=True, kw_only=True)
class UserChange:
    """A change that sets or deletes a user's SCRAM credential."""

    user: str
    credential: ScramCredential | None = None
    """The new credential, or None to delete one."""
    mechanism: str = ""
    """The mechanism of the credential to delete. Empty deletes all of them, and so the user."""
    exists: bool | None = None
    """Refuse the change unless the user exists (True) or does not (False)."""
    only: bool = False
    """Whether to delete the user's credentials for other mechanisms."""


@dataclass(frozen=True, slots=True, kw_only=True)
class AlterUsers:
    """Create, update or delete users; one user's failure does not affect the others."""

    changes: tuple[UserChange, ...]
    secret: bytes = field(default=b"", repr=False)
    """Random bytes: the seed of new account IDs, and `Users.secret` if the cluster has none yet."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CreateAcls:
    """Create ACLs; one that is refused does not affect the others."""

    acls: tuple[Acl, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class DeleteAcls:
    """Delete the ACLs that match any of the filters."""

    filters: tuple[AclFilter, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class CreateRole:
    role: str


@dataclass(frozen=True, slots=True, kw_only=True)
class DeleteRole:
    role: str
    delete_acls: bool = False
    """Whether to delete the role's ACLs too."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ChangeRole:
    """Add principals, such as ``User:alice``, to a role and remove others."""

    role: str
    add: tuple[str, ...] = ()
    remove: tuple[str, ...] = ()
    create: bool = False
    """Whether to create the role if it does not exist."""


@dataclass(frozen=True, slots=True, kw_only=True)
class QuotaChange:
    """New limits of one entity."""

    entity: Entity
    limits: tuple[tuple[str, float | None], ...]
    """(name, value) pairs; a value of None removes the limit."""


@dataclass(frozen=True, slots=True, kw_only=True)
class AlterQuotas:
    """Set and remove client quotas; one entity's failure does not affect the others."""

    changes: tuple[QuotaChange, ...]
    validate_only: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class AlterGroupConfigs:
    """Change groups' configs; one group's failure does not affect the others."""

    groups: tuple[TopicConfigChanges, ...]
    """The changes of each group, with the group id as `name`."""
    validate_only: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class DeployTransform:
    """Deploy a data transform whose code is already stored at `transform.code`."""

    transform: Transform
    """`transform_id` is used only if no transform has this name yet."""
    validate_only: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class ChangeTransform:
    """Change a transform's settings without new code. Fields that are None stay unchanged."""

    name: str
    paused: bool | None = None
    environment: tuple[tuple[str, str], ...] | None = None
    compression: str | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class DeleteTransform:
    name: str


Command: TypeAlias = (
    CreateTopics
    | DeleteTopics
    | CreatePartitions
    | AlterTopicConfigs
    | SetClusterConfig
    | EditClusterConfig
    | AllocateProducerIds
    | RegisterBroker
    | SetFeatureLevel
    | SetClusterVersion
    | SetMaintenance
    | SetDecommission
    | RemoveBroker
    | MoveReplicas
    | FinishMove
    | DisablePartitions
    | ForceRecovery
    | ArchivePartitions
    | FinishPurge
    | FinishTableDrop
    | StartMount
    | AdvanceMount
    | BeginRestore
    | EndRestoreItems
    | AlterUsers
    | CreateAcls
    | DeleteAcls
    | CreateRole
    | DeleteRole
    | ChangeRole
    | AlterQuotas
    | AlterGroupConfigs
    | DeployTransform
    | ChangeTransform
    | DeleteTransform
)


@dataclass(frozen=True, slots=True, kw_only=True)
class RoleOutcome:
    """The result of a command about a role."""

    error: ErrorCode = ErrorCode.NONE
    message: str | None = None
    created: bool = False
    added: tuple[str, ...] = ()
    """The principals that became members."""
    removed: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class AclOutcome:
    """The result for one ACL of a CreateAcls, or for one filter of a DeleteAcls."""

    error: ErrorCode = ErrorCode.NONE
    message: str | None = None
    acls: tuple[Acl, ...] = ()
    """The ACLs that the filter matched."""


@dataclass(frozen=True, slots=True, kw_only=True)
class QuotaOutcome:
    """The result for one change of an AlterQuotas."""

    error: ErrorCode = ErrorCode.NONE
    message: str | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class UserOutcome:
    """The result for one user of an AlterUsers."""

    user: str
    error: ErrorCode = ErrorCode.NONE
    message: str | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class MoveOutcome:
    """The result for one partition of a MoveReplicas."""

    topic: str
    partition: int
    error: ErrorCode = ErrorCode.NONE
    message: str | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class TopicOutcome:
    """The result for one topic of a command."""

    name: str | None
    """None only for an unknown topic id."""
    topic_id: UUID | None = None
    error: ErrorCode = ErrorCode.NONE
    message: str | None = None
    """The reason for a failure, or a warning about what was done."""
    topic: TopicMetadata | None = None
    """The topic after the command (or as it would be, with `validate_only`); None on failure and after deletion."""

    @property
    def ok(self) -> bool:
        return self.error is ErrorCode.NONE
