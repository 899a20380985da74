"""Property tests of `decide`: for any command sequence, replaying the log or a snapshot reproduces the state."""

import contextlib
from typing import get_args
from uuid import UUID

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from engine.controller.decisions.commands import (
    AdvanceMount,
    AllocateProducerIds,
    AlterGroupConfigs,
    AlterQuotas,
    AlterTopicConfigs,
    AlterUsers,
    ArchiveChange,
    ArchivePartitions,
    ChangeRole,
    ChangeTransform,
    Command,
    ConfigChange,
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
    FinishMove,
    FinishPurge,
    FinishTableDrop,
    ForceRecovery,
    MoveReplicas,
    NewPartitions,
    NewTopic,
    QuotaChange,
    RegisterBroker,
    RemoveBroker,
    ReplicaMove,
    SetClusterConfig,
    SetClusterVersion,
    SetDecommission,
    SetFeatureLevel,
    SetMaintenance,
    StartMount,
    TopicConfigChanges,
    UserChange,
)
from engine.controller.decisions.decide import DECISIONS, decide
from engine.controller.decisions.limits import Limits
from engine.controller.errors import UnknownRecord
from engine.controller.tables.brokers import Endpoint, ShardPlace
from engine.controller.tables.mounts import MountedTopic
from engine.controller.tables.snapshot import parts_of
from engine.controller.tables.state import CODEC, ClusterState
from engine.controller.tables.topics import Archive, ArchiveOrigin
from engine.controller.tables.transforms import CodePlace, Transform
from engine.controller.tables.versions import BASELINE_ONLY, SUPPORTED
from engine.security.acls import Acl, AclFilter
from engine.security.scram import ScramCredential
from tests.support.properties import examples

LIMITS = Limits(partitions_per_shard=40)
names = st.sampled_from(["a", "b", "c", "a.b", "a_b", "__consumer_offsets", "", "bad name"])
config_names = st.sampled_from(
    ["retention.ms", "cleanup.policy", "nope", "min.insync.replicas", "replication.factor"]
)
values = st.sampled_from(["1", "-1", "compact", "delete", "", "x"])
uuids = st.uuids(version=4)


credentials = st.builds(
    ScramCredential,
    mechanism=st.sampled_from(["SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN"]),
    iterations=st.sampled_from([4095, 4096]),
    salt=st.sampled_from([b"", b"\xff1"]),
    stored_key=st.just(b"s"),
    server_key=st.just(b"k"),
)


roles, users = st.sampled_from(["r", "s", "a b"]), st.sampled_from(["User:a", "User:b", "User:", "Group:g"])
security_commands = (
    st.builds(CreateRole, role=roles)
    | st.builds(DeleteRole, role=roles, delete_acls=st.booleans())
    | st.builds(
        ChangeRole,
        role=roles,
        add=st.lists(users, max_size=3).map(tuple),
        remove=st.lists(users, max_size=3).map(tuple),
        create=st.booleans(),
    )
    | st.builds(
        Acl,
        resource_type=st.just(2),
        resource_name=names,
        pattern=st.sampled_from([3, 4]),
        principal=st.sampled_from(["User:a", "RedpandaRole:r"]),
        host=st.just("*"),
        operation=st.just(3),
        permission=st.just(3),
    ).map(lambda acl: CreateAcls(acls=(acl,)))
    | st.builds(DeleteAcls, filters=st.just((AclFilter(principal="User:a"),)))
)


transform_commands = (
    st.builds(
        DeployTransform,
        transform=st.builds(
            Transform,
            name=names,
            transform_id=uuids,
            input_topic=names,
            output_topics=st.lists(names, max_size=3).map(tuple),
            language=st.just("python"),
            code=st.just(CodePlace(code_id=UUID(int=1), offset=0, size=1, sha256="")),
            environment=st.lists(st.tuples(names, values), max_size=2).map(tuple),
        ),
        validate_only=st.booleans(),
    )
    | st.builds(ChangeTransform, name=names, paused=st.none() | st.booleans())
    | st.builds(DeleteTransform, name=names)
)


group_commands = st.builds(
    AlterGroupConfigs,
    groups=st.lists(
        st.builds(
            TopicConfigChanges,
            name=names,
            changes=st.lists(
                st.builds(
                    ConfigChange,
                    name=st.sampled_from(["consumer.session.timeout.ms", "nope"]),
                    operation=st.integers(-1, 3),
                    value=st.sampled_from(["50000", "1", "x"]) | st.none(),
                ),
                max_size=2,
            ).map(tuple),
            replace=st.booleans(),
        ),
        max_size=3,
    ).map(tuple),
    validate_only=st.booleans(),
)


manifests = st.sampled_from(["", "manifest.json.1.1.0", "manifest.json.1.2.0"])
archive_commands = st.builds(
    ArchivePartitions,
    changes=st.lists(
        st.builds(
            ArchiveChange,
            topic_id=uuids,
            partition=st.integers(-1, 3),
            log_id=st.integers(0, 3),
            replaces=manifests,
            archive=st.builds(
                Archive, manifest=manifests, start_offset=st.just(0), end_offset=st.integers(0, 9)
            ),
        ),
        max_size=3,
    ).map(tuple),
) | st.one_of(st.builds(kind, topic_id=uuids) for kind in (FinishPurge, FinishTableDrop))
origins = st.builds(ArchiveOrigin, cluster=uuids, name=names, topic_id=uuids)
mount_commands = st.builds(
    StartMount,
    topics=st.lists(st.builds(MountedTopic, name=names, topic_id=uuids, origin=origins), max_size=2).map(
        tuple
    ),
    leaves=st.booleans(),
) | st.builds(
    AdvanceMount,
    mount_id=st.integers(0, 2),
    before=st.sampled_from(["executing", "cut_over"]),
    state=st.sampled_from(["cut_over", "finished", "canceling", "cancelled", "x"]),
    created=st.lists(st.builds(NewTopic, name=names, topic_id=uuids), max_size=2).map(tuple),
)


@st.composite
def commands(draw):
    kind = draw(st.integers(0, 16))
    if kind == 16:
        return draw(mount_commands)
    if kind == 15:
        return draw(archive_commands)
    if kind == 14:
        return draw(group_commands)
    if kind == 13:
        return draw(transform_commands)
    if kind == 11:
        return draw(security_commands)
    if kind == 12:
        part = st.tuples(
            st.sampled_from(["client-id", "client-id-prefix", "user"]), st.none() | st.sampled_from("ab")
        )
        change = st.builds(
            QuotaChange,
            entity=st.lists(part, max_size=2).map(tuple),
            limits=st.lists(
                st.tuples(
                    st.sampled_from(["producer_byte_rate", "request_percentage"]),
                    st.none() | st.sampled_from([0.0, 0.5, 7.0]),
                ),
                max_size=2,
            ).map(tuple),
        )
        return AlterQuotas(
            changes=tuple(draw(st.lists(change, max_size=3))), validate_only=draw(st.booleans())
        )
    if kind == 10:
        change = st.builds(
            UserChange,
            user=st.sampled_from(["alice", "bob", "a,b"]),
            credential=st.none() | credentials,
            mechanism=st.sampled_from(["", "SCRAM-SHA-256", "SCRAM-SHA-512"]),
            exists=st.none() | st.booleans(),
            only=st.booleans(),
        )
        return AlterUsers(changes=tuple(draw(st.lists(change, max_size=3))), secret=b"x")
    if kind >= 8:
        node = st.integers(0, 4)
        return draw(
            st.builds(SetMaintenance, node_id=node, enabled=st.booleans())
            | st.builds(SetDecommission, node_id=node, enabled=st.booleans())
            | st.builds(RemoveBroker, node_id=node)
            | st.builds(
                MoveReplicas,
                moves=st.lists(
                    st.builds(
                        ReplicaMove,
                        topic=names,
                        partition=st.integers(-1, 3),
                        replicas=st.none() | st.lists(node, max_size=3).map(tuple),
                    ),
                    max_size=3,
                ).map(tuple),
            )
            | st.builds(
                DisablePartitions,
                topic=names,
                partition=st.none() | st.integers(-1, 3),
                disabled=st.booleans(),
            )
            | st.tuples(st.lists(st.tuples(names, st.integers(-1, 3)), max_size=3), st.sets(node)).map(
                lambda asked: ForceRecovery(
                    partitions=tuple(asked[0]),
                    terms=(3,) * len(asked[0]),
                    dead=tuple(sorted(asked[1])),
                    alive=tuple(node for node in range(5) if node not in asked[1]),
                )
            )
            | st.builds(
                FinishMove,
                topic_id=uuids,
                partition=st.integers(-1, 3),
                replicas=st.lists(node, max_size=3).map(tuple),
            )
        )
    if kind <= 1:
        return CreateTopics(
            topics=tuple(
                draw(
                    st.lists(
                        st.builds(
                            NewTopic,
                            name=names,
                            topic_id=uuids,
                            partitions=st.integers(-2, 9),
                            replication_factor=st.integers(-2, 3),
                            assignments=st.just(()) | st.just(((0, (0,)), (1, (1,)))),
                            configs=st.lists(st.tuples(config_names, values | st.none()), max_size=2).map(
                                tuple
                            ),
                        ),
                        max_size=3,
                    )
                )
            ),
            validate_only=draw(st.booleans()),
            internal=draw(st.booleans()),
        )
    if kind == 2:
        return DeleteTopics(targets=tuple(draw(st.lists(names | uuids, max_size=3))))
    if kind == 3:
        return CreatePartitions(
            topics=tuple(
                draw(
                    st.lists(
                        st.builds(
                            NewPartitions,
                            name=names,
                            count=st.integers(-1, 12),
                            assignments=st.none() | st.just(((0,),)),
                        ),
                        max_size=2,
                    )
                )
            )
        )
    if kind == 4:
        change = st.builds(
            ConfigChange, name=config_names, operation=st.integers(-1, 4), value=values | st.none()
        )
        return AlterTopicConfigs(
            topics=tuple(
                draw(
                    st.lists(
                        st.builds(
                            TopicConfigChanges,
                            name=names,
                            changes=st.lists(change, max_size=2).map(tuple),
                            replace=st.booleans(),
                        ),
                        max_size=2,
                    )
                )
            )
        )
    if kind == 5:
        return SetClusterConfig(
            upserts=draw(
                st.dictionaries(st.sampled_from("xyz"), st.integers(0, 2) | st.booleans() | st.none())
            ),
            removes=tuple(draw(st.lists(st.sampled_from("xyz"), max_size=2))),
        )
    if kind == 6:
        return draw(
            st.builds(AllocateProducerIds, node_id=st.integers(0, 2), count=st.integers(0, 1000))
            | st.builds(SetClusterVersion, version=st.integers(13, SUPPORTED.latest + 1))
            | st.builds(SetFeatureLevel, name=st.sampled_from("fg"), level=st.integers(-1, 2))
        )
    return RegisterBroker(
        host_uuid=UUID(int=draw(st.integers(1, 4))),
        node_id=draw(st.none() | st.integers(0, 4)),
        host=draw(st.sampled_from(["h1", "h2"])),
        rack=draw(st.none() | st.just("r")),
        endpoints=(Endpoint(name="kafka", host="localhost", port=9092),),
        cluster_uuid=draw(uuids),
        versions=draw(st.sampled_from([BASELINE_ONLY, SUPPORTED])),
        founding_version=draw(st.integers(14, SUPPORTED.latest)),
        place=draw(st.none() | st.builds(ShardPlace, index=st.integers(0, 3), host_id=uuids)),
    )


def round_trip(records):
    """Encode and decode the records, as a restart would."""
    return [CODEC.decode(*CODEC.encode(record)) for record in records]


@settings(max_examples=examples(150))
@given(st.lists(commands(), max_size=25), st.integers(1, 2000))
def test_log_replay_and_snapshot_reproduce_the_state(sequence, part_bytes):
    state = ClusterState()
    log = []
    for command in sequence:
        decision = decide(state, command, LIMITS)
        for record in decision.records:
            state.replay(record)
        log += decision.records
    replayed = ClusterState()
    for record in round_trip(log):
        replayed.replay(record)
    assert replayed == state

    parts = parts_of(state.snapshot(), CODEC, part_bytes)
    from_snapshot = ClusterState()
    for part in round_trip(parts):
        from_snapshot.replay(part)
    assert from_snapshot == state
    over_old_state = ClusterState()
    for record in [*log[: len(log) // 2], *parts[:-1], *log[len(log) // 2 :], *parts]:
        over_old_state.replay(record)
    assert over_old_state == state


@settings(max_examples=examples(150))
@given(st.lists(commands(), max_size=30))
def test_ids_are_never_reused(sequence):
    state = ClusterState()
    log_ids: set[int] = set()
    next_producer = 0
    cluster_uuids = set()
    for command in sequence:
        decision = decide(state, command, LIMITS)
        for record in decision.records:
            before = {p.log_id for t in state.topics.by_name.values() for p in t.partitions}
            state.replay(record)
            after = {p.log_id for t in state.topics.by_name.values() for p in t.partitions}
            assert not (after - before) & log_ids
            log_ids |= after
        if isinstance(command, AllocateProducerIds) and decision.refusal is None:
            assert decision.first_id >= next_producer
            next_producer = decision.first_id + command.count
        cluster_uuids.add(state.features.cluster_uuid)
        assert 0 not in log_ids
        assert state.topics.by_id == {t.topic_id: t for t in state.topics.by_name.values()}
        held = sum(len(p.replicas) for t in state.topics.by_name.values() for p in t.partitions)
        assert held == sum(state.topics.replicas_by_node.values())
        moving = {
            (t.name, p.index) for t in state.topics.by_name.values() for p in t.partitions if p.previous
        }
        assert moving == state.topics.moving.keys()
        assert held <= LIMITS.partitions_per_shard * max(1, len(state.brokers.by_id))
    assert len(cluster_uuids - {None}) <= 1


@settings(max_examples=examples(50))
@given(st.lists(commands(), max_size=15))
def test_decide_is_pure_and_validate_only_writes_no_records(sequence):
    state = ClusterState()
    for command in sequence:
        before = written(state)
        decision = decide(state, command, LIMITS)
        assert written(state) == before
        if getattr(command, "validate_only", False):
            assert decision.records == []
        for record in decision.records:
            state.replay(record)


def written(state):
    return [CODEC.encode(record) for record in state.snapshot()]


@pytest.mark.parametrize(
    ("key", "value", "message_part"),
    [
        (b"topic_moved", b"\x01{}", "does not know"),
        (None, b"\x01{}", "does not know"),
        (b"topic_deleted", b"\x02{}", "version 2"),
        (b"topic_deleted", b"\x00{}", "version 0"),
        (b"topic_deleted", b"", "does not know"),
        (b"topic_deleted", b"\x01{", "damaged"),
        (b"topic_deleted", b"\x01[]", "damaged"),
        (b"topic_deleted", b"\x01\xff", "damaged"),
        (b"topic_deleted", b'\x01{"id":7}', "damaged"),
        (b"topic_created", b'\x01{"name":"a"}', "damaged"),
        (b"\xff" * 300, b"\x01{}", "does not know"),
    ],
)
def test_unknown_or_corrupt_records_are_rejected(key, value, message_part):
    with pytest.raises(UnknownRecord, match=message_part):
        CODEC.decode(key, value)


@given(st.binary(max_size=60), st.sampled_from(["topic_created", "cluster_config", "snapshot_part", "x"]))
def test_arbitrary_bytes_decode_or_raise_unknown_record(value, kind):
    with contextlib.suppress(UnknownRecord):
        CODEC.decode(kind.encode(), b"\x01" + value)


def test_out_of_order_snapshot_part_is_rejected():
    with pytest.raises(UnknownRecord, match="part 1"):
        ClusterState().replay(parts_of([], CODEC)[0].__class__(index=1, count=2, entries=()))


def test_every_command_has_a_decision():
    assert set(DECISIONS) == set(get_args(Command))
