"""The message types of the RPC methods in `methods.py`.

Named tuples use a packed binary layout, and `msgspec` types use JSON. A later release may append a field with
a default value, which earlier releases ignore. A field never changes its type or meaning.
"""

from enum import IntEnum
from typing import Annotated, Any, NamedTuple
from uuid import UUID

from msgspec import UNSET, Meta, Struct, UnsetType

from engine.wire.error_codes import ErrorCode

# --- Raft


class ReadStatus(IntEnum):
    """The availability of the requested offsets on a replica."""

    FOUND = 0
    UNAVAILABLE = 1
    """The replica may have the offsets, but cannot confirm that now."""
    MISSING = 2
    """The offsets are corrupt on this replica too, or are not in its log."""
    DELETED = 3
    """The replica's log starts after the requested offsets, at the returned offset."""
    NEVER_RECEIVED = 4
    """The replica follows the requesting leader in the same term, and its log does not contain the offsets."""


class BatchesRequest(NamedTuple):
    """A request for the batches from `offset` up to `end`, from a replica that lacks them."""

    group: int
    offset: int
    end: int
    end_marks: int
    """The number of Raft marks (entries without a Kafka offset) at `end`. Both logs must match up to this position."""
    end_term: int
    """The term of the entry before that position."""
    term: int
    """The requesting replica's term."""


class Batches(NamedTuple):
    """The response to `BatchesRequest`: whole batches, or a status that explains their absence."""

    status: ReadStatus
    next_offset: int
    data: memoryview | bytes


class LostLog(NamedTuple):
    """A Raft group whose log the requesting replica has lost."""

    group: int
    term: int


class RecoveryRequest(NamedTuple):
    """A request to the leader, from a replica that lost its logs, for the positions up to which it must be refilled."""

    incarnation: int
    """The incarnation of the requesting process."""
    groups: list[LostLog]


class RecoveryEnd(NamedTuple):
    """The log position that a replica must reach to have recovered its lost data."""

    known: bool
    """False if the position is not available yet, or this broker does not lead the group."""
    offset: int
    marks: int


class LogSummary(NamedTuple):
    """A replica's log origin and log end, in a `LOG_ORIGINS` response; see `engine.raft.copied_logs`."""

    origin: int
    last_term: int = -1
    offset: int = 0
    marks: int = 0


class HasEntryRequest(NamedTuple):
    """A leader's request to check that a follower still has an entry that it acknowledged."""

    group: int
    term: int
    """The leader's term."""
    offset: int
    marks: int
    entry_term: int


class ContainsRequest(NamedTuple):
    """A request, from any replica, to check that another replica's log matches up to a position."""

    group: int
    offset: int
    marks: int
    entry_term: int


class EntryResponse(NamedTuple):
    """Whether the replica has the entry. Also False if it follows another leader."""

    found: bool


class PurgedOffsetRequest(NamedTuple):
    """A follower's request to the leader of `term` for its `PurgedOffset`."""

    group: int
    term: int


class PurgedOffset(NamedTuple):
    """Tombstones and transaction markers below `offset` may have been removed; -1 from a replica that is not that leader."""

    offset: int


# --- controller and cluster


class CommandRequest(NamedTuple):
    """A command for the controller."""

    timeout_ms: int
    command: memoryview | bytes
    """The command, encoded by `engine.controller.command_codec`."""


class CommandResponse(NamedTuple):
    """The result of a controller command."""

    failed: bool
    result: memoryview | bytes
    """The decision or error, encoded by `engine.controller.command_codec`."""


class RelayRequest(NamedTuple):
    """A request that the receiver passes on to `target`."""

    target: int
    method: int
    timeout_ms: int
    data: memoryview | bytes


class RelayedRequest(NamedTuple):
    """A request that the sender passes on for `origin`."""

    origin: int
    method: int
    data: memoryview | bytes


class RelayOutcome(IntEnum):
    """The outcome of a relayed request. An unknown value counts as `LOST`."""

    RESPONSE = 0
    NOT_SENT = 1
    REMOTE_ERROR = 2
    UNKNOWN_METHOD = 3
    TIMED_OUT = 4
    LOST = 5
    """The target may or may not have executed it."""


class RelayResponse(NamedTuple):
    """The result of a relayed request."""

    outcome: int
    data: memoryview | bytes
    """The target's response, or the text of the error."""


class BrokerDescription(Struct, frozen=True, kw_only=True):
    """A broker's identity and its view of the cluster."""

    uuid: UUID
    """The uuid of the broker's data directory."""
    process: str | None = None
    """A per-process id, which distinguishes brokers that run on copies of the same data directory."""
    node: int | None
    """The configured node id."""
    id: int | None = None
    """The effective node id, configured or assigned."""
    cluster: UUID | None
    up: list[tuple[int, str, int]]
    """The brokers that it is connected to, as (node id, host, port)."""
    seeds: list[str]
    ids: dict[UUID, int]
    """Node ids computed by the bootstrap brokers, by broker uuid."""
    peers: list[tuple[int, str, int]]
    """All known members, as (node id, host, port)."""
    versions: tuple[int, int] | None = None
    """The lowest and highest cluster version that the broker supports."""
    metadata: tuple[str, int] | UnsetType = UNSET
    """The state of the cluster metadata on the broker's disk ("whole", "lost", or "alone" if no other broker
    shares it), and the controller leader's node id or -1. Optional, like `versions`, so that a broker that is too old
    for a rolling upgrade can be recognized.
    """
    share: str
    """The broker's share of the cluster secret during bootstrap; empty afterwards."""


class CommittedBatch(Struct, frozen=True):
    """The last batch of the controller log that a broker knows to be committed."""

    term: int
    end: int
    """The offset after its last record."""
    crc: int
    known_term: int
    """The broker's current term. Every leader from that term on must have the batch."""


class MetadataComparison(Struct, frozen=True, kw_only=True):
    """A broker's record of a starting broker's data directory, and its view of the controller log."""

    age: int
    """The directory's recorded age, or 0."""
    process: str
    """The start that recorded it."""
    committed: CommittedBatch | None
    agrees: bool | None
    """Whether the log has the starting broker's `CommittedBatch`. None unless this is the controller leader."""
    end: tuple[int, int] = (-1, 0)
    """The last term and the end offset of the log, unless it is lost. Sent from cluster version 30 on."""


class Gossip(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A broker's status and changes to its partition leaderships."""

    node: int
    incarnation: int
    since: int
    upto: int
    """`leaders` holds the changes from version `since` up to this version."""
    leaders: list[tuple[int, int, int, list[int]]]
    """Group, leader's node id, term, in-sync replicas."""
    report: dict[str, Any]
    """An `engine.controller.members.gossip.Report`. A field with an unexpected type gets its default."""
    at: tuple[str, Annotated[int, Meta(gt=0, le=65_535)]] | None = None
    """The sender's RPC address."""
    relayed: tuple[tuple[int, Gossip], ...] = ()
    """The gossip of brokers in `GossipResponse.wanted`, each after its age in milliseconds."""
    up: tuple[int, ...] | None = None
    """From a hub: the running brokers whose gossip it forwards to the receiver."""
    up_relayed: tuple[int, ...] = ()
    """The same for brokers that are behind a broken link."""
    forwarded: tuple[Gossip, ...] = ()
    """The gossip of these brokers that the receiver has not confirmed."""


class GossipResponse(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The version of the sender's leaderships that the receiver has seen."""

    incarnation: int = -1
    seen: int = 0
    unreached: str = ""
    """Why the receiver cannot connect to the sender; empty while it can."""
    wanted: tuple[tuple[int, int, int], ...] = ()
    """Brokers whose gossip the sender should relay: node id, and the incarnation and version seen so far."""
    forwarded: tuple[tuple[int, int], ...] = ()
    """The node id and the version seen, for the forwarded gossip that the receiver accepted."""
    receiver: int = -1
    """The receiver's own incarnation, if it accepts forwarded gossip from the sender."""
    unreached_errno: str | None = None
    """The errno of `unreached`, such as EMFILE; empty if it has none, and None without `unreached`."""


class TransferLeadership(NamedTuple):
    """A request to transfer a group's leadership to the node `target`, or to any replica if it is -1."""

    group: int
    target: int


class KeepLeader(NamedTuple):
    """A request to exclude a Raft group from leader balancing, because an operator chose its leader."""

    group: int


class PartitionOffsets(NamedTuple):
    """A partition's log start offset and high watermark."""

    group: int
    start: int
    high_watermark: int


class TransformStatus(NamedTuple):
    """The status of a data transform on one input partition, reported by the partition's leader."""

    transform: str
    partition: int
    state: str
    """running, inactive or errored."""
    lag: int
    """Committed records of the input that have not reached every output."""
    error: str = ""
    """The current or most recent error."""
    offset: int = -1
    """The offset of the record that caused the error, or -1."""
    line: int = 0
    """The source line of the error, or 0 if unknown."""


class QuorumMember(Struct, frozen=True, array_like=True):
    """A replica of the controller's Raft group. Unknown values are -1; times are the leader's wall clock in ms."""

    node_id: int
    end_offset: int = -1
    last_response_ms: int = -1
    """Time of the last response to the leader; the current time for the leader itself."""
    caught_up_ms: int = -1
    """Time at which the replica was last caught up."""


class Quorum(Struct, frozen=True, array_like=True):
    """The state of the controller's Raft quorum, as seen by its leader."""

    leader: int
    term: int
    high_watermark: int
    voters: tuple[QuorumMember, ...]
    observers: tuple[QuorumMember, ...]


class ClientRequest(Struct, array_like=True):
    """A forwarded Kafka request, with the identity of the client to authorize it for."""

    user: str | None
    """The authenticated user, or None for an anonymous client."""
    host: str
    client_id: str
    api_key: int
    version: int
    body: bytes
    listener: str = ""
    """The Kafka client's listener; empty for an HTTP client."""
    credentials: str | None = None
    """A digest of the user's passwords as the sender knows them; None from the HTTP Proxy."""
    config_version: int = -1
    """The version of the cluster properties under which the sender accepted the login."""


class HttpRequest(Struct, array_like=True):
    """A forwarded HTTP request: the fields of its ASGI scope, and its body."""

    method: str
    scheme: str
    path: str
    raw_path: bytes
    query_string: bytes
    headers: list[tuple[bytes, bytes]]
    client: tuple[str, int] | None
    body: bytes
    policy: str = ""
    """The settings of the client's listener, which one of the receiver's must share. Empty for the Admin API."""


class HttpResponse(Struct, array_like=True):
    """The response to an `HttpRequest`."""

    status: int
    headers: list[tuple[bytes, bytes]]
    body: bytes


class SelfTestRequest(Struct, frozen=True, array_like=True):
    """A request to start, stop or query the self-test; see `engine.admin.services.self_test`."""

    action: str
    """start, stop or status."""
    test_id: str = ""
    nodes: list[int] = []
    """The node ids of all participating brokers."""
    tests: list[dict[str, object]] = []


class SelfTestReport(Struct, frozen=True, array_like=True):
    """The self-test's progress and results on one broker."""

    status: str
    """running or idle."""
    stage: str
    results: list[dict[str, object]]


class WaitingUpload(Struct, frozen=True, array_like=True):
    """A partition with records that are not in object storage yet."""

    topic: str
    partition: int
    bytes: int
    seconds: int
    """How long the oldest closed segment has been waiting for upload."""
    error: str = ""
    """The error of the last attempt."""


class TableInvalidRecords(Struct, frozen=True, array_like=True):
    """A count of a topic's records that do not match the schema of its Iceberg table."""

    topic: str
    records: int
    table: str
    """The table that received the invalid records, or empty if there is none."""
    reason: str
    """The error for the most recent invalid record."""


class StorageReport(Struct, frozen=True):
    """One broker's object storage health report; see `engine.tiered.health`."""

    fault: str = ""
    """A fault from `engine.objectstore.bucket_check`, or empty if the bucket is usable."""
    reason: str = ""
    written_ms: int = 0
    """The timestamp that the broker just wrote to its probe object, or 0."""
    waiting_bytes: int = 0
    waiting: list[WaitingUpload] = []
    """Partitions whose uploads are overdue or have failed."""
    disk_full: bool = False
    unwritten: list[WaitingUpload] = []
    """Partitions with records that are kept past their retention because they are not in their Iceberg tables yet."""
    failed_tables: list[tuple[str, str]] = []
    """Topics that are not written to their tables, and why."""
    taken_over: list[WaitingUpload] = []
    """Partitions whose topic another cluster has taken over."""
    misfits: list[TableInvalidRecords] = []
    unreadable: list[WaitingUpload] = []
    """Partitions whose archived records could not be read on request, although the bucket is usable."""


class ActiveCondition(Struct, frozen=True):
    """One row of a broker's table of conditions; see `engine.base.conditions` for the fields."""

    kind: str
    area: str
    severity: str
    resource: str
    subject: str
    summary: str
    cause: str
    fix: str
    age_s: int
    idle_s: int
    count: int
    explains: list[str]
    subject_node: int | None = -1
    """The broker that the subject names, or -1. None in entries that were stored before cluster version 30."""
    group: str = ""
    """The consumer group that was refused last, if the subject does not name it."""


class ConfigChange(Struct, frozen=True):
    """The effective values of a config before and after a change, with secrets masked."""

    name: str
    old: str
    new: str


class Event(Struct, frozen=True):
    """The facts of an outage or a change; see `engine.admin.services.history_events`."""

    offset: int = -1
    """The offset of a change in the controller log, which identifies it on every broker."""
    changes: list[ConfigChange] = []
    nodes: list[int] = []
    """The brokers of `host` that were down."""
    host: str = ""
    is_stopped: bool = False
    """Whether the broker wrote this entry as it shut down, so that the outage ends with its next start."""
    partition_count: int = 0
    topics: list[str] = []
    """The topics with the most partitions among the `partition_count` that had no leader."""


class ConditionPeriod(Struct, frozen=True):
    """An entry of the history: a condition as it was last seen, with the wall-clock times of its start and end."""

    condition: ActiveCondition
    since_ms: int
    until_ms: int
    event: Event | None = None
    """Set if this is an outage or a change instead of a condition."""


class ClosedLog(NamedTuple):
    """A log that no longer accepts records because its topic is being unmounted."""

    group: int
    start: int
    end: int
    """The log end offset."""


class TableOffsets(NamedTuple):
    """The offsets up to which a topic has been written to its Iceberg table."""

    topic_id: str
    """The topic id in hexadecimal."""
    offsets: list[tuple[int, int]]
    """(partition, offset) pairs. Partitions without records in the table are omitted."""


class SecretRequest(Struct, frozen=True):
    """A newly registered broker's request for the cluster secret."""

    uuid: UUID


class SecretMessage(Struct, frozen=True):
    """The cluster secret, masked with the join secret. It is None if the cluster has none yet."""

    secret: str | None
    required: bool


# --- partitions

NOT_APPENDED = -1
MAYBE_APPENDED = -2


class AppendRequest(NamedTuple):
    """A request to a partition's leader to append one batch."""

    log_id: int
    timeout_ms: int
    """Timeout for the acks=all acknowledgement."""
    batch: memoryview | bytearray | bytes


class AppendResult(NamedTuple):
    """The result of an append."""

    code: ErrorCode
    """NONE if the batch is committed."""
    base_offset: int
    """The batch's offset in the leader's log, even if uncommitted; or `NOT_APPENDED` or `MAYBE_APPENDED`."""
    reason: bytes
    """The error message in UTF-8."""


class AppendAtRequest(NamedTuple):
    """A request to a partition's leader to append one batch only if it gets `offset`."""

    log_id: int
    offset: int
    timeout_ms: int
    batch: memoryview | bytearray | bytes


class CommittedRange(NamedTuple):
    """The range of committed offsets in a partition, from its confirmed leader."""

    code: ErrorCode
    start_offset: int
    end_offset: int
    """The offset after the last committed record."""


class ReadRequest(NamedTuple):
    """A request to a partition's leader for committed records."""

    log_id: int
    offset: int
    max_bytes: int
    wait_ms: int
    """How long to wait for new records at the end of the log."""


class ReadResult(NamedTuple):
    """Whole batches, starting with the one that contains the requested offset."""

    code: ErrorCode
    next_offset: int
    """The offset after the returned batches."""
    high_watermark: int
    data: memoryview | bytes
    """The batches, or the error message in UTF-8 if `code` is not NONE."""


class Marker(NamedTuple):
    """A transaction marker to be written by a partition's leader."""

    log_id: int
    producer_id: int
    producer_epoch: int
    committed: bool
    """True for a commit, False for an abort."""
    coordinator_epoch: int
    """The term in which the coordinator leads its partition of `__transaction_state`."""
    transaction_version: int
    """2: `producer_epoch` is the one after the transaction's (KIP-890); 1: it is the transaction's own."""
    leader_epoch: int = -1
    """The expected term of the partition leader, or -1 for any."""
    process: int = 0
    """A random id of the sending process, or 0 if other brokers cannot call the sender."""
    number: int = 0
    """A sequence number that increases with each marker that the process sends."""


class VerifyTransaction(Struct, frozen=True, kw_only=True):
    """A request to a transaction coordinator to verify that partitions belong to the producer's ongoing transaction."""

    transactional_id: str
    producer_id: int
    producer_epoch: int
    partitions: list[tuple[str, int]]
    """(topic, partition) pairs. The response has an error code for each, in the same order."""
    add: bool = False
    """Whether to add the partitions to the transaction (KIP-890)."""


class ShareProgress(Struct, frozen=True, kw_only=True):
    """A share group's progress in one partition; see `engine.coordinator.groups.share.state`."""

    epoch: int
    leader_epoch: int
    start: int
    runs: list[tuple[int, int, int, int]] = []
    """(first offset, last offset, state, delivery count) for each range of records."""


class ShareProgressRequest(Struct, frozen=True, kw_only=True):
    """A partition leader's request to a share group's coordinator to load or store progress."""

    group_id: str
    topic_id: UUID
    partition: int
    leader_epoch: int
    progress: ShareProgress | None = None
    """The progress to store, or None to load the stored progress and fence earlier leaders."""
    number: int = 0
    """A per-broker sequence number, which identifies stale requests delivered late by a broken connection."""


class ShareProgressResponse(Struct, frozen=True, kw_only=True):
    """An error code, or the stored progress for a load request."""

    code: int = 0
    progress: ShareProgress | None = None


class MarkerResult(NamedTuple):
    """The result of writing a transaction marker."""

    code: ErrorCode
    """NONE if the marker is committed."""
