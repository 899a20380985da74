"""Short-lived clients, groups, topics, users and transactional ids, each with a name that is never used again."""

from contextlib import asynccontextmanager

from engine.model.topic_name import CONSUMER_OFFSETS, TRANSACTION_STATE
from engine.wire.api_keys import ApiKey
from engine.wire.batch_header import TRANSACTIONAL
from engine.wire.records import build_batch
from tests.simulation.features.cluster import TOPIC_RESOURCE, checked

STATE = "state"
"""A compacted topic that all rounds write the same keys to."""
KEYS = [b"a", b"b", b"c"]
GROUPS, TRANSACTIONS = (CONSUMER_OFFSETS, 0), (TRANSACTION_STATE, 0)
LITERAL = 3
EXPIRY_MS = 20_000
PROPERTIES = {
    "transactional_id_expiration_ms": EXPIRY_MS,
    "group_offset_retention_sec": EXPIRY_MS // 1000,
    "group_offset_retention_check_ms": EXPIRY_MS,
    "group_initial_rebalance_delay": 0,
    "log_compaction_interval_ms": 5_000,
    "sasl_mechanisms": ["SCRAM", "PLAIN"],
}
CLEANED = {"segment.ms": EXPIRY_MS, "delete.retention.ms": EXPIRY_MS, "min.cleanable.dirty.ratio": 0}


class Churn:
    def __init__(self, environment, cluster):
        self._clock, self._cluster, self._call = environment.clock, cluster, cluster.call

    async def prepare(self):
        for name, value in PROPERTIES.items():
            await self._cluster.set_property(name, value)
        await self._cluster.create(STATE, CLEANED | {"cleanup.policy": "compact"})
        for key_type, (topic, _) in enumerate((GROUPS, TRANSACTIONS)):
            await self._call(ApiKey.FIND_COORDINATOR, 3, key="any", key_type=key_type)
            await self._cluster.alter(topic, CLEANED)

    async def round(self, name):
        async with self._user(name), self._client(name), self._topic(name):
            for topic in (name, STATE):
                await self._produce(topic, await self._producer(None))
                await self._fetch(topic)
            for commits in (True, False):
                await self._transaction(f"{name}-{commits}", name, commits=commits)
            await self._classic_group(f"{name}-classic", name)
            await self._consumer_group(f"{name}-consumer", name)
            await self._share_group(f"{name}-share", name)

    @asynccontextmanager
    async def _client(self, name):
        await self._cluster.propagate()
        login = {"auth_bytes": f"\0{name}\0password".encode()}
        for broker in self._cluster.brokers.values():
            broker.reconnect(name)
            checked(await broker.request(ApiKey.SASL_HANDSHAKE, 1, {"mechanism": "PLAIN"}))
            checked(await broker.request(ApiKey.SASL_AUTHENTICATE, 2, login))
        yield
        for broker in self._cluster.brokers.values():
            broker.reconnect("admin")

    @asynccontextmanager
    async def _user(self, name):
        user = {"username": name, "password": "password", "algorithm": "SCRAM-SHA-256"}
        acl = {
            "principal": f"User:{name}",
            "host": "*",
            "resource_name": name,
            "resource_type": TOPIC_RESOURCE,
        }
        allow_all = {"operation": 2, "permission_type": 3}
        await self._cluster.http("POST", "/v1/security/users", user)
        await self._call(
            ApiKey.CREATE_ACLS, 2, creations=[acl | allow_all | {"resource_pattern_type": LITERAL}]
        )
        await self._quota(name, remove=False)
        yield
        await self._quota(name, remove=True)
        filters = {f"{field}_filter": value for field, value in acl.items()}
        await self._call(
            ApiKey.DELETE_ACLS, 2, filters=[filters | allow_all | {"pattern_type_filter": LITERAL}]
        )
        await self._cluster.http("DELETE", f"/v1/security/users/{name}")

    async def _quota(self, name, *, remove):
        entry = {
            "entity": [{"entity_type": "client-id", "entity_name": name}],
            "ops": [{"key": "producer_byte_rate", "value": 1e9, "remove": remove}],
        }
        await self._call(ApiKey.ALTER_CLIENT_QUOTAS, 1, entries=[entry], validate_only=False)

    @asynccontextmanager
    async def _topic(self, name):
        await self._cluster.create(name, {})
        await self._call(ApiKey.METADATA, 9, topics=[{"name": name}])
        yield
        await self._cluster.delete(name)

    async def _producer(self, name):
        response = await self._call(
            ApiKey.INIT_PRODUCER_ID,
            2,
            to=name and TRANSACTIONS,
            transactional_id=name,
            transaction_timeout_ms=60_000,
        )
        return {"producer_id": response.producer_id, "producer_epoch": response.producer_epoch}

    async def _produce(self, topic, producer, transactional_id=None):
        for sequence, key in enumerate(KEYS):
            batch = build_batch(
                [(key, b"value")],
                timestamp_ms=self._clock.wall_ms(),
                attributes=TRANSACTIONAL if transactional_id else 0,
                base_sequence=sequence,
                **producer,
            )
            await self._call(
                ApiKey.PRODUCE,
                9,
                to=(topic, 0),
                acks=-1,
                timeout_ms=5000,
                transactional_id=transactional_id,
                topic_data=[{"name": topic, "partition_data": [{"index": 0, "records": bytes(batch)}]}],
            )

    async def _fetch(self, topic):
        """Open a fetch session, and abandon it."""
        partitions = [{"partition": 0, "fetch_offset": 0, "partition_max_bytes": 1000}]
        topics = [{"topic": topic, "partitions": partitions}]
        await self._call(ApiKey.FETCH, 11, to=(topic, 0), session_epoch=0, topics=topics)

    async def _transaction(self, name, topic, *, commits):
        producer = await self._producer(name)
        # A topic that stays keeps the index of its aborted transactions; see docs/limits.md.
        topics = (topic, STATE) if commits else (topic,)
        identity = {"transactional_id": name, **producer}
        fields = identity | {"topics": [{"name": each, "partitions": [0]} for each in topics]}
        fields = {f"v3_and_below_{field}": value for field, value in fields.items()}
        await self._call(ApiKey.ADD_PARTITIONS_TO_TXN, 3, to=TRANSACTIONS, **fields)
        for each in topics:
            await self._produce(each, producer, name)
        identity_and_group = identity | {"group_id": name}
        await self._call(ApiKey.ADD_OFFSETS_TO_TXN, 3, to=TRANSACTIONS, **identity_and_group)
        await self._call(ApiKey.TXN_OFFSET_COMMIT, 2, to=GROUPS, topics=_offsets(topic), **identity_and_group)
        await self._call(ApiKey.END_TXN, 3, to=TRANSACTIONS, committed=commits, **identity)

    async def _classic_group(self, group, topic):
        """The group's member vanishes without leaving."""
        joined = await self._call(
            ApiKey.JOIN_GROUP,
            3,
            to=GROUPS,
            group_id=group,
            member_id="",
            session_timeout_ms=10_000,
            rebalance_timeout_ms=10_000,
            protocol_type="consumer",
            protocols=[{"name": "range", "metadata": b""}],
        )
        member = {"to": GROUPS, "group_id": group, "member_id": joined.member_id}
        await self._call(ApiKey.SYNC_GROUP, 3, generation_id=joined.generation_id, assignments=[], **member)
        await self._commit(topic, joined.generation_id, member)

    async def _consumer_group(self, group, topic):
        member = {"to": GROUPS, "group_id": group, "member_id": group}
        joined = await self._call(
            ApiKey.CONSUMER_GROUP_HEARTBEAT,
            1,
            member_epoch=0,
            rebalance_timeout_ms=10_000,
            subscribed_topic_names=[topic, STATE],
            topic_partitions=[],
            **member,
        )
        await self._commit(topic, joined.member_epoch, member)
        await self._call(ApiKey.CONSUMER_GROUP_HEARTBEAT, 1, member_epoch=-1, **member)

    async def _commit(self, topic, epoch, member):
        await self._call(
            ApiKey.OFFSET_COMMIT, 9, generation_id_or_member_epoch=epoch, topics=_offsets(topic), **member
        )

    async def _share_group(self, group, topic):
        """It is deleted, because an empty share group does not expire."""
        member = {"group_id": group, "member_id": group}
        topics = [topic, STATE]
        await self._call(
            ApiKey.SHARE_GROUP_HEARTBEAT,
            1,
            to=GROUPS,
            member_epoch=0,
            subscribed_topic_names=topics,
            **member,
        )
        for each in topics:
            topic_id = self._cluster.metadata.topics[each].topic_id
            await self._call(
                ApiKey.SHARE_FETCH,
                1,
                to=(each, 0),
                share_session_epoch=0,
                max_records=10,
                batch_size=10,
                topics=[{"topic_id": topic_id, "partitions": [{"partition_index": 0}]}],
                **member,
            )
        await self._call(ApiKey.SHARE_GROUP_HEARTBEAT, 1, to=GROUPS, member_epoch=-1, **member)
        await self._call(ApiKey.DELETE_GROUPS, 2, to=GROUPS, groups_names=[group])


def _offsets(topic):
    partitions = [{"partition_index": 0, "committed_offset": 1, "committed_metadata": ""}]
    return [{"name": each, "partitions": partitions} for each in (topic, STATE)]
