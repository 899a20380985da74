"""Inter-broker RPC methods: table completeness, wire compatibility with earlier releases, and malformed messages."""

import asyncio
import contextlib
from uuid import UUID

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec import UNSET

from engine.rpc.codec import NOTHING, json, packed
from engine.rpc.errors import MalformedMessage, RemoteError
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
    QuorumMember,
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
    ShareProgress,
    ShareProgressRequest,
    ShareProgressResponse,
    StorageReport,
    TableOffsets,
    TransferLeadership,
    TransformStatus,
    VerifyTransaction,
    WaitingUpload,
)
from engine.rpc.methods import METHODS, Method
from engine.rpc.stubs import Call, OneWay, by_number
from engine.wire.error_codes import ErrorCode
from tests.support.fakes.memory_network import MemoryHub
from tests.support.properties import examples

I16 = st.integers(-(2**15), 2**15 - 1)
I32, I64, U64 = st.integers(-(2**31), 2**31 - 1), st.integers(-(2**63), 2**63 - 1), st.integers(0, 2**64 - 1)
U32 = st.integers(0, 2**32 - 1)
BYTES = st.binary(max_size=50)
NODE, OPTIONAL_NODE = st.integers(-1, 2**31 - 1), st.none() | st.integers(0, 2**31 - 1)
TEXTS, NONE = st.text(max_size=20), st.none()
HEADERS = st.lists(st.tuples(BYTES, BYTES), max_size=3)
PORTS = st.integers(1, 65_535)
ADDRESSES = st.lists(st.tuples(NODE, TEXTS, PORTS), max_size=3)
COMMITTED = st.none() | st.builds(CommittedBatch, I64, I64, I64, I64)
COMMANDS = st.builds(CommandRequest, st.integers(0, 2**32 - 1), BYTES)
COMMAND_RESPONSES = st.builds(CommandResponse, st.booleans(), BYTES)
SECRETS = st.builds(SecretMessage, NONE | TEXTS, st.booleans())
QUORUM_MEMBERS = st.lists(st.builds(QuorumMember, NODE, I64, I64, I64), max_size=3).map(tuple)
PROGRESS = st.builds(
    ShareProgress,
    epoch=I32,
    leader_epoch=I32,
    start=I64,
    runs=st.lists(st.tuples(I64, I64, I16, I16), max_size=3),
)

# Hypothesis strategies per method: one for a one-way message, or two for a request and its response.
CONDITION = st.builds(ActiveCondition, *[st.text()] * 8, I64, I64, I64, st.lists(st.text()))
MESSAGES = {
    Method.RAFT: (st.lists(BYTES, min_size=1, max_size=1).map(tuple),),
    Method.READ_BATCHES: (
        st.builds(BatchesRequest, I64, I64, I64, I64, I64, I64),
        st.builds(Batches, st.sampled_from(ReadStatus), I64, BYTES),
    ),
    Method.RECOVERY_END: (
        st.builds(RecoveryRequest, U64, st.lists(st.builds(LostLog, U64, I64), max_size=4)),
        st.lists(st.builds(RecoveryEnd, st.booleans(), I64, I32), max_size=4),
    ),
    Method.PURGED_OFFSET: (st.builds(PurgedOffsetRequest, U64, I64), st.builds(PurgedOffset, I64)),
    Method.CONTAINS: (
        st.builds(ContainsRequest, U64, I64, I64, I64),
        st.builds(EntryResponse, st.booleans()),
    ),
    Method.HAS_ENTRY: (
        st.builds(HasEntryRequest, U64, I64, I64, I32, I64),
        st.builds(EntryResponse, st.booleans()),
    ),
    Method.SUBMIT_COMMAND: (COMMANDS, COMMAND_RESPONSES),
    Method.DESCRIBE_BROKER: (
        NONE,
        st.builds(
            BrokerDescription,
            uuid=st.uuids(),
            process=NONE | TEXTS,
            node=OPTIONAL_NODE,
            id=OPTIONAL_NODE,
            cluster=NONE | st.uuids(),
            up=ADDRESSES,
            seeds=st.lists(TEXTS, max_size=3),
            ids=st.dictionaries(st.uuids(), NODE, max_size=3),
            peers=ADDRESSES,
            versions=NONE | st.tuples(NODE, NODE),
            metadata=st.just(UNSET) | st.tuples(TEXTS, NODE),
            share=TEXTS,
        ),
    ),
    Method.REGISTER_BROKER: (COMMANDS, COMMAND_RESPONSES),
    Method.GOSSIP: (
        st.builds(
            Gossip,
            node=NODE,
            incarnation=I64,
            since=I64,
            upto=I64,
            leaders=st.lists(st.tuples(I64, NODE, I64, st.lists(NODE, max_size=3)), max_size=3),
            report=st.dictionaries(TEXTS, I64 | TEXTS | st.booleans(), max_size=3),
            at=NONE | st.tuples(TEXTS, PORTS),
        ),
        st.builds(GossipResponse, incarnation=I64, seen=I64, unreached=TEXTS),
    ),
    Method.TRANSFER_LEADERSHIP: (st.builds(TransferLeadership, I64, NODE), TEXTS),
    Method.REBALANCE_REPLICAS: (NONE, NONE),
    Method.DESCRIBE_QUORUM: (NONE, NONE | st.builds(Quorum, NODE, I64, I64, QUORUM_MEMBERS, QUORUM_MEMBERS)),
    Method.FORCE_CONTROLLER: (st.lists(NODE, max_size=4).map(tuple), TEXTS),
    Method.REPLICA_SIZES: (NONE, st.lists(st.tuples(I64, I64), max_size=4)),
    Method.GET_SECRET: (st.builds(SecretRequest, st.uuids()), SECRETS),
    Method.SET_SECRET: (SECRETS, NONE),
    Method.FORWARD_COMMAND: (COMMANDS, COMMAND_RESPONSES),
    Method.ACCEPT_DATA_LOSS: (st.lists(I64, max_size=4).map(tuple), NONE),
    Method.STALE_TERMS: (st.lists(st.tuples(I64, I64), max_size=4), NONE),
    Method.COMPARE_METADATA: (
        COMMITTED,
        st.builds(
            MetadataComparison, age=I64, process=TEXTS, committed=COMMITTED, agrees=NONE | st.booleans()
        ),
    ),
    Method.PROBE_RELAY: (NODE, st.booleans()),
    Method.RELAY: (
        st.builds(RelayRequest, NODE, PORTS, U32, BYTES),
        st.builds(RelayResponse, st.integers(0, 255), BYTES),
    ),
    Method.RELAYED: (
        st.builds(RelayedRequest, NODE, PORTS, BYTES),
        st.lists(BYTES, min_size=1, max_size=1).map(tuple),
    ),
    Method.CONTROLLER_LEADER: (NONE, NODE),
    Method.CATCH_UP: (NONE, NONE),
    Method.PROBE_DISK: (NONE, st.lists(I64, max_size=1).map(tuple)),
    Method.LIST_CONDITIONS: (NONE, st.lists(CONDITION, max_size=2)),
    Method.ENDED_CONDITIONS: (NONE, st.lists(st.builds(ConditionPeriod, CONDITION, I64, I64), max_size=2)),
    Method.KEEP_LEADER: (st.builds(KeepLeader, I64),),
    Method.PULSE: (st.lists(BYTES, min_size=1, max_size=1).map(tuple),),
    Method.PROBE: (NONE,),
    Method.LOG_ORIGINS: (
        st.lists(I64).map(tuple),
        st.lists(st.builds(LogSummary, st.integers(0, 3), I64, I64, I32)),
    ),
    Method.PARTITION_OFFSETS: (
        st.lists(I64, max_size=4),
        st.lists(st.builds(PartitionOffsets, I64, I64, I64), max_size=4),
    ),
    Method.TRANSFORM_STATUS: (
        NONE,
        st.lists(st.builds(TransformStatus, st.text(), I64, st.text(), I64, st.text(), I64, I64), max_size=4),
    ),
    Method.SELF_TEST: (
        st.builds(SelfTestRequest, TEXTS, TEXTS, st.lists(NODE), st.just([{"type": "disk"}])),
        st.builds(SelfTestReport, TEXTS, TEXTS, st.just([{"p50": 1}])),
    ),
    Method.STORAGE_REPORT: (
        NONE,
        st.builds(
            StorageReport,
            TEXTS,
            TEXTS,
            I64,
            I64,
            st.lists(st.builds(WaitingUpload, TEXTS, I32, I64, I64, TEXTS)),
        ),
    ),
    Method.CLOSED_LOGS: (st.lists(I32), st.lists(st.builds(ClosedLog, I32, I64, I64))),
    Method.TABLE_OFFSETS: (
        st.lists(TEXTS),
        st.lists(st.builds(TableOffsets, TEXTS, st.lists(st.tuples(I32, I64)))),
    ),
    **dict.fromkeys(
        (Method.ADMIN_REQUEST, Method.REGISTRY_REQUEST, Method.PROXY_REQUEST),
        (
            st.builds(
                HttpRequest, TEXTS, TEXTS, TEXTS, BYTES, BYTES, HEADERS, NONE | st.tuples(TEXTS, PORTS), BYTES
            ),
            st.builds(HttpResponse, I16, HEADERS, BYTES),
        ),
    ),
    Method.CLIENT_REQUEST: (
        st.builds(ClientRequest, NONE, TEXTS, TEXTS, I16, I16, BYTES, TEXTS),
        st.lists(BYTES, min_size=1, max_size=1).map(tuple),
    ),
    Method.COUNT_BYTES: (
        st.lists(BYTES, min_size=1, max_size=1).map(tuple),
        st.lists(I64, min_size=1, max_size=1),
    ),
    Method.APPEND_RECORDS: (
        st.builds(AppendRequest, U64, U32, BYTES),
        st.builds(AppendResult, st.sampled_from(ErrorCode), I64, BYTES),
    ),
    Method.APPEND_AT: (
        st.builds(AppendAtRequest, U64, I64, U32, BYTES),
        st.builds(AppendResult, st.sampled_from(ErrorCode), I64, BYTES),
    ),
    Method.COMMITTED_RANGE: (
        st.tuples(U64, U32),
        st.builds(CommittedRange, st.sampled_from(ErrorCode), I64, I64),
    ),
    Method.OLDEST_SHARED_OBJECT: (st.lists(I64, max_size=4), TEXTS),
    Method.READ_RECORDS: (
        st.builds(ReadRequest, U64, I64, U32, U32),
        st.builds(ReadResult, st.sampled_from(ErrorCode), I64, I64, BYTES),
    ),
    Method.VERIFY_TRANSACTION: (
        st.builds(
            VerifyTransaction,
            transactional_id=TEXTS,
            producer_id=I64,
            producer_epoch=I16,
            partitions=st.lists(st.tuples(TEXTS, I32), max_size=3),
            add=st.booleans(),
        ),
        st.lists(I16, max_size=3),
    ),
    Method.SHARE_PROGRESS: (
        st.builds(
            ShareProgressRequest,
            group_id=TEXTS,
            topic_id=st.uuids(),
            partition=I32,
            leader_epoch=I32,
            progress=st.none() | PROGRESS,
            number=U64,
        ),
        st.builds(ShareProgressResponse, code=I16, progress=st.none() | PROGRESS),
    ),
    Method.WRITE_MARKERS: (
        st.lists(
            st.builds(Marker, U64, I64, I16, st.booleans(), I32, st.integers(0, 255), I32, U64, U64),
            max_size=3,
        ),
        st.lists(st.builds(MarkerResult, st.sampled_from(ErrorCode)), max_size=3),
    ),
}
UUID_ONE = UUID(int=1)
HEX_ONE = b"00000000000000000000000000000001"
RELEASED_ENCODINGS = [
    (
        Method.READ_BATCHES.request,
        BatchesRequest(1, 2, 3, 4, 5, 6),
        b"".join(bytes([0] * 7 + [n]) for n in range(1, 7)),
    ),
    (Method.READ_BATCHES.response, Batches(ReadStatus.DELETED, 9, b""), b"\3" + bytes(7) + b"\x09"),
    (Method.READ_BATCHES.response, Batches(ReadStatus.FOUND, 9, b"batches"), bytes(8) + b"\x09batches"),
    (
        Method.RECOVERY_END.request,
        RecoveryRequest(7, [LostLog(1, 2), LostLog(3, -1)]),
        bytes.fromhex(
            "0000000000000007 00000002 0000000000000001 0000000000000002 0000000000000003 ffffffffffffffff"
        ),
    ),
    (
        Method.RECOVERY_END.response,
        [RecoveryEnd(True, 5, 1), RecoveryEnd(False, 0, 0)],
        bytes.fromhex("01 0000000000000005 00000001 00 0000000000000000 00000000"),
    ),
    (
        Method.HAS_ENTRY.request,
        HasEntryRequest(1, 2, 3, 4, 5),
        bytes.fromhex("0000000000000001 0000000000000002 0000000000000003 00000004 0000000000000005"),
    ),
    (Method.HAS_ENTRY.response, EntryResponse(True), b"\1"),
    (
        Method.CONTAINS.request,
        ContainsRequest(1, 2, 3, 4),
        b"".join(number.to_bytes(8, "big") for number in (1, 2, 3, 4)),
    ),
    (Method.PURGED_OFFSET.request, PurgedOffsetRequest(1, 2), b"".join(n.to_bytes(8, "big") for n in (1, 2))),
    (Method.PURGED_OFFSET.response, PurgedOffset(-1), b"\xff" * 8),
    (Method.CONTAINS.response, EntryResponse(False), b"\0"),
    (Method.SUBMIT_COMMAND.request, CommandRequest(5, b"{}"), b"\0\0\0\5{}"),
    (Method.SUBMIT_COMMAND.response, CommandResponse(False, b"{}"), b"\0{}"),
    (Method.SUBMIT_COMMAND.response, CommandResponse(True, b"{}"), b"\1{}"),
    (
        Method.DESCRIBE_BROKER.response,
        BrokerDescription(
            uuid=UUID_ONE,
            process="p",
            node=None,
            id=3,
            cluster=UUID_ONE,
            up=[(1, "h", 2)],
            seeds=["h:2"],
            ids={UUID_ONE: 3},
            peers=[],
            versions=(1, 2),
            share="",
        ),
        b'{"uuid":"%b","process":"p","node":null,"id":3,"cluster":"%b","up":[[1,"h",2]],"seeds":["h:2"],"ids":{"%b":3},'
        b'"peers":[],"versions":[1,2],"share":""}' % (HEX_ONE, HEX_ONE, HEX_ONE),
    ),
    (
        Method.GOSSIP.request,
        Gossip(
            node=1,
            incarnation=2,
            since=3,
            upto=4,
            leaders=[(5, 6, 7, [8, 9])],
            report={"cores": 1},
            at=("h", 2),
        ),
        b'{"node":1,"incarnation":2,"since":3,"upto":4,"leaders":[[5,6,7,[8,9]]],"report":{"cores":1},"at":["h",2]}',
    ),
    (Method.GOSSIP.response, GossipResponse(incarnation=1, seen=2), b'{"incarnation":1,"seen":2}'),
    (Method.TRANSFER_LEADERSHIP.request, TransferLeadership(12, -1), b"12 -1"),
    (
        Method.DESCRIBE_QUORUM.response,
        Quorum(1, 2, 3, (QuorumMember(1, 4, 5, 6),), ()),
        b"[1,2,3,[[1,4,5,6]],[]]",
    ),
    (Method.DESCRIBE_QUORUM.response, None, b""),
    (Method.FORCE_CONTROLLER.request, (1, 2), b"1 2"),
    (Method.REPLICA_SIZES.response, [(1, 2)], b"[[1,2]]"),
    (Method.GET_SECRET.request, SecretRequest(UUID_ONE), b'{"uuid":"%b"}' % HEX_ONE),
    (Method.SET_SECRET.request, SecretMessage(None, False), b'{"secret":null,"required":false}'),
    (Method.KEEP_LEADER.message, KeepLeader(7), b"7"),
    (Method.PARTITION_OFFSETS.response, [PartitionOffsets(1, 2, 3)], b"[[1,2,3]]"),
    (
        Method.TRANSFORM_STATUS.response,
        [TransformStatus("mask", 1, "running", 5)],
        b'[["mask",1,"running",5,"",-1,0]]',
    ),
    (Method.SELF_TEST.request, SelfTestRequest("stop"), b'["stop","",[],[]]'),
    (Method.SELF_TEST.response, SelfTestReport("idle", "idle", []), b'["idle","idle",[]]'),
    (Method.COUNT_BYTES.response, [3], b"[3]"),
    (Method.TABLE_OFFSETS.response, [TableOffsets("ab", [(0, 7)])], b'[["ab",[[0,7]]]]'),
    (Method.CLOSED_LOGS.response, [ClosedLog(1, 0, 7)], b"[[1,0,7]]"),
    (
        Method.STORAGE_REPORT.response,
        StorageReport("keys", "no", 5, 10, [WaitingUpload("t", 0, 10, 3)]),
        b'{"fault":"keys","reason":"no","written_ms":5,"waiting_bytes":10,"waiting":[["t",0,10,3,""]],"disk_full":false,"unwritten":[],"failed_tables":[],"taken_over":[],"misfits":[],"unreadable":[]}',
    ),
]


def codecs(method):
    return (method.message,) if isinstance(method, OneWay) else (method.request, method.response)


ROWS = [
    pytest.param(codec, messages, id=f"{method.name}-{'answer' if index else 'message'}")
    for method, strategies in MESSAGES.items()
    for index, (codec, messages) in enumerate(zip(codecs(method), strategies, strict=True))
]


def test_every_method_is_in_the_table_once():
    assert set(METHODS.values()) == set(MESSAGES)


def test_two_methods_with_one_number_are_refused():
    with pytest.raises(ValueError, match="FIRST and SECOND are both method 108"):

        class _Table:
            FIRST = Call(108, NOTHING, NOTHING)
            SECOND = OneWay(108, NOTHING)

        by_number(_Table)


@pytest.mark.parametrize(("codec", "message", "data"), RELEASED_ENCODINGS)
def test_encoding_matches_earlier_releases(codec, message, data):
    assert b"".join(codec.encode(message)) == data
    assert codec.decode(memoryview(data)) == message


@pytest.mark.parametrize(("codec", "messages"), ROWS)
@given(data=st.data())
@settings(max_examples=examples(20))
def test_every_message_survives_the_round_trip(codec, messages, data):
    message = data.draw(messages)
    assert codec.decode(memoryview(b"".join(codec.encode(message)))) == message


@pytest.mark.parametrize(("codec", "messages"), ROWS)
@given(data=st.data())
@settings(max_examples=examples(30))
def test_truncated_or_corrupt_payload_raises_only_malformed_message(codec, messages, data):
    whole = bytearray(b"".join(codec.encode(data.draw(messages))))
    for at in data.draw(st.lists(st.integers(0, max(len(whole) - 1, 0)), max_size=3)) if whole else ():
        whole[at] = data.draw(st.integers(0, 255))
    cut = whole[: data.draw(st.integers(0, len(whole)))]
    for payload in (whole, cut, data.draw(st.binary(max_size=60))):
        with contextlib.suppress(MalformedMessage):
            codec.decode(memoryview(payload))


def test_lone_surrogates_are_replaced_when_encoding():
    codec = json(dict[str, str])
    assert codec.decode(memoryview(codec.encode({"disk_path": "/data\udcff"})[0])) == {"disk_path": "/data?"}


def test_unknown_fields_from_later_releases_are_ignored():
    assert Method.GOSSIP.response.decode(memoryview(b'{"seen":3,"later":[1]}')).seen == 3
    assert Method.DESCRIBE_QUORUM.response.decode(memoryview(b"[1,2,3,[[1,4,5,6,7]],[],8]")).leader == 1
    assert Method.HAS_ENTRY.response.decode(memoryview(b"\1later")).found


def test_malformed_request_is_logged_once_and_returns_an_error(caplog):
    async def scenario():
        hub = MemoryHub()
        node1, node2 = hub.node(1), hub.node(2)

        async def never(_sender, _request):
            raise AssertionError

        Method.HAS_ENTRY.serve(node2, never)
        with pytest.raises(RemoteError):
            await node1.call(2, Method.HAS_ENTRY.number, (b"short",), timeout_ms=1_000)

    asyncio.run(scenario())
    assert [record.getMessage().partition(":")[0] for record in caplog.records] == [
        "node 1 sent a malformed HAS_ENTRY request"
    ]


def test_malformed_response_is_logged_once_and_raised(caplog):
    async def scenario():
        hub = MemoryHub()
        node1, node2 = hub.node(1), hub.node(2)

        async def garbage(_sender, _request):
            return (b"",)

        node2.on_request(Method.HAS_ENTRY.number, garbage)
        with pytest.raises(MalformedMessage):
            await Method.HAS_ENTRY.call(node1, 2, HasEntryRequest(1, 2, 3, 4, 5), timeout_ms=1_000)

    asyncio.run(scenario())
    assert [record.getMessage().partition(":")[0] for record in caplog.records] == [
        "node 2 sent a malformed answer to HAS_ENTRY"
    ]


def test_a_malformed_one_way_message_is_logged_once_and_dropped(caplog):
    class Table:
        NOTIFICATION = OneWay(5, packed(EntryResponse, ">?"))

    async def scenario():
        hub = MemoryHub()
        node1, node2 = hub.node(1), hub.node(2)
        received = []
        Table.NOTIFICATION.serve(node2, lambda sender, message: received.append((sender, message)))
        node1.send(2, 5, (b"",))
        Table.NOTIFICATION.send(node1, 2, EntryResponse(True))
        async with asyncio.timeout(10):
            while not received:  # noqa: ASYNC110 - what is awaited has no event of its own
                await asyncio.sleep(0)
        assert received == [(1, EntryResponse(True))]

    asyncio.run(scenario())
    assert len(caplog.records) == 1
