"""The table of RPC methods, with each one's number, message codecs and access.

Numbers 1 … 99 are for Raft, 100 … 199 for the controller and joining, 200 … 299 for partitions, and 300 … 399
for the RPC layer itself. A duplicate number fails at import. To add a method, add it here, its messages to
`messages.py`, and an example to `tests/engine/rpc/test_methods.py`.
"""

import struct

from engine.rpc.codec import NOTHING, TEXT, Codec, integers, json, or_none, packed, packed_rows
from engine.rpc.frame import Payload
from engine.rpc.messages import (
    ActiveCondition,
    AppendAtRequest,
    AppendRequest,
    AppendResult,
    Batches,
    BatchesRequest,
    BrokerDescription,
    ClientRequest,
    ClosedLog,
    CommandRequest,
    CommandResponse,
    CommittedBatch,
    CommittedRange,
    ConditionPeriod,
    ContainsRequest,
    EntryResponse,
    Gossip,
    GossipResponse,
    HasEntryRequest,
    HttpRequest,
    HttpResponse,
    KeepLeader,
    LogSummary,
    LostLog,
    Marker,
    MarkerResult,
    MetadataComparison,
    PartitionOffsets,
    PurgedOffset,
    PurgedOffsetRequest,
    Quorum,
    ReadRequest,
    ReadResult,
    ReadStatus,
    RecoveryEnd,
    RecoveryRequest,
    RelayedRequest,
    RelayRequest,
    RelayResponse,
    SecretMessage,
    SecretRequest,
    SelfTestReport,
    SelfTestRequest,
    ShareProgressRequest,
    ShareProgressResponse,
    StorageReport,
    TableOffsets,
    TransferLeadership,
    TransformStatus,
    VerifyTransaction,
)
from engine.rpc.stubs import Call, OneWay, by_number
from engine.wire.error_codes import ErrorCode

_RECOVERY_HEAD = struct.Struct(">QI")
_LOST_LOG = struct.Struct(">Qq")


def _encode_recovery(request: RecoveryRequest) -> Payload:
    head = _RECOVERY_HEAD.pack(request.incarnation, len(request.groups))
    return (head, *(_LOST_LOG.pack(*group) for group in request.groups))


def _decode_recovery(payload: memoryview) -> RecoveryRequest:
    incarnation, count = _RECOVERY_HEAD.unpack_from(payload)
    rows = payload[_RECOVERY_HEAD.size :][: count * _LOST_LOG.size]
    if len(rows) < count * _LOST_LOG.size:
        raise ValueError(f"{count} groups do not fit {len(payload)} bytes")
    return RecoveryRequest(incarnation, [LostLog(*values) for values in _LOST_LOG.iter_unpack(rows)])


def _batches(status: int, next_offset: int, data: memoryview) -> Batches:
    return Batches(ReadStatus(status), next_offset, data)


def _append_result(code: int, base_offset: int, reason: memoryview) -> AppendResult:
    return AppendResult(_error_code(code), base_offset, bytes(reason))


def _marker_result(code: int) -> MarkerResult:
    return MarkerResult(_error_code(code))


def _read_result(code: int, next_offset: int, high_watermark: int, data: memoryview) -> ReadResult:
    return ReadResult(_error_code(code), next_offset, high_watermark, data)


def _committed_range(code: int, start_offset: int, end_offset: int) -> CommittedRange:
    return CommittedRange(_error_code(code), start_offset, end_offset)


def _error_code(code: int) -> ErrorCode:
    return ErrorCode.of(code)


FRAMES: Codec[Payload] = Codec(lambda parts: parts, lambda payload: (payload,))
"""Passes payloads through unchanged. Raft uses its own codec (`engine.raft.codec`), because replication is a
hot path.
"""


_COMMAND = packed(CommandRequest, ">I", data=True)
_COMMAND_RESPONSE = packed(CommandResponse, ">?", data=True)


class Method:
    """All RPC methods."""

    RAFT = OneWay(1, FRAMES)
    """Batched Raft messages for many groups."""
    READ_BATCHES = Call(2, packed(BatchesRequest, ">6q"), packed(_batches, ">Bq", data=True), direct=True)
    """Read batches to repair a replica whose copy is corrupt; see `engine.raft.repair`."""
    RECOVERY_END = Call(
        3, Codec(_encode_recovery, _decode_recovery), packed_rows(RecoveryEnd, ">?qi"), direct=True
    )
    """Get the positions up to which replicas that lost their logs must be refilled; see `engine.raft.refill`."""
    HAS_ENTRY = Call(4, packed(HasEntryRequest, ">Qqqiq"), packed(EntryResponse, ">?"), direct=True)
    """Check that a replica still has an entry that it acknowledged; see `engine.raft.refill`."""
    CONTAINS = Call(5, packed(ContainsRequest, ">Qqqq"), packed(EntryResponse, ">?"), direct=True)
    """Check that a replica's log matches up to a position; see `engine.raft.tombstone_guard`."""
    PURGED_OFFSET = Call(6, packed(PurgedOffsetRequest, ">Qq"), packed(PurgedOffset, ">q"), direct=True)
    """Get the offset below which a leader's log may lack tombstones; see `engine.raft.tombstone_guard`."""

    PULSE = OneWay(7, FRAMES)
    """List running shards; see `engine.raft.hubs`."""
    PROBE = OneWay(8, NOTHING)
    """Request an empty Raft frame as a sign of life."""
    LOG_ORIGINS = Call(9, integers(tuple), packed_rows(LogSummary, ">Bqqi"), direct=True)
    """Get whether the logs of groups are originals; see `engine.raft.copied_logs`. Cluster version 29 rejects it."""

    SUBMIT_COMMAND = Call(100, _COMMAND, _COMMAND_RESPONSE)
    """Submit a command to the controller leader."""
    DESCRIBE_BROKER = Call(101, NOTHING, json(BrokerDescription), for_guests=True)
    """Get a broker's identity and its view of the cluster."""
    REGISTER_BROKER = Call(102, _COMMAND, _COMMAND_RESPONSE, for_guests=True)
    """Register a broker that has no node id yet. Any member forwards the request."""
    GOSSIP = Call(103, json(Gossip), json(GossipResponse), direct=True)
    """Report a broker's liveness, status and leaderships."""
    TRANSFER_LEADERSHIP = Call(104, integers(TransferLeadership._make), TEXT)
    """Transfer a group's leadership. The response is the reason for a failure, or empty."""
    REBALANCE_REPLICAS = Call(105, NOTHING, NOTHING)
    """Request the controller leader to spread replicas evenly."""
    DESCRIBE_QUORUM = Call(106, NOTHING, or_none(json(Quorum)))
    """Get the state of the controller's Raft group. A broker that is not its leader returns None."""
    FORCE_CONTROLLER = Call(107, integers(tuple), TEXT)
    """Force the controller's group to continue with only these voters, on an operator's request. The response
    is an error message, or empty.
    """
    REPLICA_SIZES = Call(108, NOTHING, json(list[tuple[int, int]]))
    """Get (group, size in bytes) for each replica on the broker."""
    GET_SECRET = Call(109, json(SecretRequest), json(SecretMessage), for_guests=True)
    SET_SECRET = Call(110, json(SecretMessage), NOTHING, direct=True)
    FORWARD_COMMAND = Call(111, _COMMAND, _COMMAND_RESPONSE, direct=True)
    """Forward a command to the controller leader. Served only for cluster version 29, which sends it while it has
    not replayed its log: to register a new address, without which the leader cannot reach it.
    """
    ACCEPT_DATA_LOSS = Call(112, integers(tuple), NOTHING)
    """Let the replicas of these groups vote despite lost data, on an operator's request."""
    KEEP_LEADER = OneWay(113, integers(KeepLeader._make))
    """Exclude a group from leadership balancing for a while."""
    PARTITION_OFFSETS = Call(114, json(list[int]), json(list[PartitionOffsets]))
    """Get the offsets of the listed groups that the broker leads."""
    TRANSFORM_STATUS = Call(115, NOTHING, json(list[TransformStatus]))
    """Get the status of transforms on partitions that the broker leads."""
    SELF_TEST = Call(116, json(SelfTestRequest), json(SelfTestReport), direct=True)
    """Control the self-test, on an operator's request."""
    COUNT_BYTES = Call(117, FRAMES, json(list[int]), direct=True)
    """Return the number of bytes received, to measure network throughput."""
    STORAGE_REPORT = Call(118, NOTHING, json(StorageReport))
    """Get the broker's object storage health, on an operator's request."""
    CLOSED_LOGS = Call(119, json(list[int]), json(list[ClosedLog]))
    """Get the listed logs that no longer accept records; see `engine.tiered.recovery.mounts`."""
    TABLE_OFFSETS = Call(121, json(list[str]), json(list[TableOffsets]))
    """Get the Iceberg table offsets of the listed topic ids whose tables the broker writes."""
    PROBE_DISK = Call(122, NOTHING, integers(tuple))
    """Measure the milliseconds of one disk sync; the response is empty if it fails."""
    LIST_CONDITIONS = Call(123, NOTHING, json(list[ActiveCondition]))
    """Get the broker's active conditions, on an operator's request."""
    ENDED_CONDITIONS = Call(125, NOTHING, json(list[ConditionPeriod]))
    """Get the broker's history of conditions."""
    CATCH_UP = Call(126, NOTHING, NOTHING)
    """Wait until the broker has applied all committed metadata."""
    STALE_TERMS = Call(124, json(list[tuple[int, int]]), NOTHING)
    """Make the leader of each (log id, term) continue after that term."""
    COMPARE_METADATA = Call(127, or_none(json(CommittedBatch)), json(MetadataComparison), direct=True)
    """Check a starting broker's metadata; see `engine.controller.peers.metadata_check`."""
    CONTROLLER_LEADER = Call(140, NOTHING, json(int), direct=True)
    """Get the controller leader's node id, or -1."""
    ADMIN_REQUEST = Call(141, json(HttpRequest), or_none(json(HttpResponse)))
    """Serve a fenced broker's request; see `engine.node.http_forwarding`."""
    REGISTRY_REQUEST = Call(142, json(HttpRequest), or_none(json(HttpResponse)))
    """Serve a forwarded Schema Registry request; None if no listener has the policy."""
    PROXY_REQUEST = Call(143, json(HttpRequest), or_none(json(HttpResponse)))
    """Like `REGISTRY_REQUEST`, for the HTTP Proxy."""
    CLIENT_REQUEST = Call(120, json(ClientRequest), FRAMES)
    """Serve a Kafka request for another broker's client; see `engine.kafka.forwarding`."""

    APPEND_RECORDS = Call(
        200, packed(AppendRequest, ">QI", data=True), packed(_append_result, ">hq", data=True)
    )
    """Append a batch at a partition's leader; see `engine.client`."""
    READ_RECORDS = Call(201, packed(ReadRequest, ">QqII"), packed(_read_result, ">hqq", data=True))
    """Read committed batches from a partition's leader; see `engine.client`."""
    VERIFY_TRANSACTION = Call(203, json(VerifyTransaction), json(list[int]))
    """Verify partitions with a transaction coordinator; see `engine.coordinator.transactions.verification`."""
    SHARE_PROGRESS = Call(206, json(ShareProgressRequest), json(ShareProgressResponse))
    """Load or store a share group's progress; see `engine.coordinator.share.store`."""
    WRITE_MARKERS = Call(202, packed_rows(Marker, ">Qqh?iBiQQ"), packed_rows(_marker_result, ">h"))
    """Write transaction markers at partition leaders; see `engine.coordinator.markers`."""

    APPEND_AT = Call(
        204, packed(AppendAtRequest, ">QqI", data=True), packed(_append_result, ">hq", data=True)
    )
    """Append a batch at a partition's leader, only if it gets the given offset."""
    COMMITTED_RANGE = Call(205, integers(tuple), packed(_committed_range, ">hqq"))
    """Get a partition's committed offset range, given (log id, timeout in ms)."""

    OLDEST_SHARED_OBJECT = Call(207, json(list[int]), TEXT)
    """Get the oldest shared object that the listed partitions, led by the broker, still need."""

    PROBE_RELAY = Call(300, json(int), json(bool), direct=True)
    """Get whether the broker can connect to a node; see `engine.rpc.relay`."""
    RELAY = Call(
        301, packed(RelayRequest, ">iHI", data=True), packed(RelayResponse, ">B", data=True), direct=True
    )
    """The first hop of a relayed call."""
    RELAYED = Call(302, packed(RelayedRequest, ">iH", data=True), FRAMES, direct=True)
    """The second hop of a relayed call."""


METHODS = by_number(Method)
