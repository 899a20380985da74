"""The endpoints of Redpanda's HTTP Proxy, and those of Confluent's REST Proxy (v2) that its clients also use."""

import asyncio
import json
from collections.abc import Callable, Coroutine, Mapping, Sequence
from functools import partial
from itertools import count
from typing import TYPE_CHECKING, TypeAlias
from urllib.parse import quote

from starlette.requests import Request
from starlette.routing import Route

from engine.base.fair_lock import FairLock
from engine.proxy import bodies
from engine.proxy.answers import Response, Stream
from engine.proxy.consumer import Consumer
from engine.proxy.errors import BAD_PARAMETER, PARTITION_UNKNOWN, ProxyError
from engine.proxy.ports import Client, PartitionView, not_allowed
from engine.proxy.producing import check_may_write, produce
from engine.proxy.reading import EARLIEST, LATEST, Fetched, Reader, TopicPartition, offset_at
from engine.proxy.records import Format, encode_records, parse_records
from engine.proxy.streams import PARTITIONS_MAX
from engine.security.acls import Operation, Resource

if TYPE_CHECKING:
    from engine.proxy.app import Service

CLIENT = "proxy.client"
"""Scope key of the request's `Client`."""
RESERVATION = "proxy.held"
"""Scope key of the request's memory account."""
SENDER = "proxy.sender"
"""Scope key of the request's `Sender`, for endpoints that must know whether the response was delivered."""
PUBLIC = frozenset({"/", "/status/ready"})
"""Paths served without authentication."""
ON_LOOP_BYTES_MAX = 64 << 10
"""Bodies and responses larger than this are decoded and encoded in a thread."""
RECORD_BYTES = 100
"""Overhead of a record in a response, beyond its value."""

Endpoint: TypeAlias = Callable[[Request, bytes], Coroutine[object, object, Response | Stream | None]]


class Endpoints:
    """The endpoint handlers. Each takes the request and its body."""

    def __init__(self, service: Service) -> None:
        self._cluster, self._settings = service.cluster, service.settings
        self._consumers, self._streams = service.consumers, service.streams
        self._budget = service.budget
        self._fair_lock = FairLock()
        self._next_partition = count()
        self._advertised = {entry.name: entry.address for entry in service.settings.advertised}

    def routes(self) -> Sequence[Route]:
        topic, partition = "/topics/{topic}", "/topics/{topic}/partitions/{partition}"
        group = "/consumers/{group}"
        consumer = f"{group}/instances/{{instance}}"
        table: tuple[tuple[str, str, Endpoint], ...] = (
            ("GET", "/", self.root),
            ("GET", "/status/ready", self.ready),
            ("GET", "/brokers", self.brokers),
            ("GET", "/topics", self.topics),
            ("GET", topic, self.topic),
            ("POST", topic, self.produce),
            ("GET", f"{topic}/stream", self.stream),
            ("GET", f"{topic}/partitions", self.partitions),
            ("GET", partition, self.partition),
            ("POST", partition, self.produce),
            ("GET", f"{partition}/records", self.records),
            ("GET", f"{partition}/offsets", self.offset_range),
            ("POST", group, self.create_consumer),
            ("DELETE", consumer, self.delete_consumer),
            ("GET", f"{consumer}/subscription", self.subscription),
            ("POST", f"{consumer}/subscription", self.subscribe),
            ("DELETE", f"{consumer}/subscription", self.unsubscribe),
            ("GET", f"{consumer}/assignments", self.assignments),
            ("POST", f"{consumer}/assignments", self.assign),
            ("GET", f"{consumer}/records", self.consume),
            ("GET", f"{consumer}/offsets", self.committed),
            ("POST", f"{consumer}/offsets", self.commit),
            ("POST", f"{consumer}/positions", self.seek),
            ("POST", f"{consumer}/positions/beginning", partial(self.seek_end, EARLIEST)),
            ("POST", f"{consumer}/positions/end", partial(self.seek_end, LATEST)),
        )
        return [Route(path, endpoint, methods=[method]) for method, path, endpoint in table]

    # ---- the cluster

    async def root(self, _request: Request, _body: bytes) -> Response:
        """Respond with an empty object, to show that the proxy is running."""
        return _json({})

    async def ready(self, _request: Request, _body: bytes) -> Response:
        """Respond to a readiness probe."""
        return Response()

    async def brokers(self, request: Request, _body: bytes) -> Response:
        """List the ids of the live brokers."""
        bodies.accepts_control(request)
        return _json({"brokers": self._cluster.brokers()})

    async def topics(self, request: Request, _body: bytes) -> Response:
        """List the topic names."""
        bodies.accepts_control(request)
        return _json(await self._cluster.topics(_client(request)))

    async def topic(self, request: Request, _body: bytes) -> Response:
        """Describe a topic's configs and partitions."""
        bodies.accepts_control(request)
        name, configs, partitions = await self._describe_partitions(request)
        if not self._cluster.may(_client(request), Operation.DESCRIBE_CONFIGS, Resource.TOPIC, name):
            configs = {}
        return _json({"name": name, "configs": configs, "partitions": partitions})

    async def partitions(self, request: Request, _body: bytes) -> Response:
        """Describe a topic's partitions."""
        bodies.accepts_control(request)
        return _json((await self._describe_partitions(request))[2])

    async def partition(self, request: Request, _body: bytes) -> Response:
        """Describe one partition."""
        bodies.accepts_control(request)
        partitions = (await self._describe_partitions(request))[2]
        return _json(partitions[self._partition(request)[1]])

    async def _describe_partitions(
        self, request: Request
    ) -> tuple[str, Mapping[str, str], list[dict[str, object]]]:
        name = bodies.name(request, "topic")
        await self._cluster.open_topic(_client(request), Operation.DESCRIBE, name)
        metadata = self._cluster.topic(name)
        if metadata is None:
            raise ProxyError(PARTITION_UNKNOWN, f"there is no topic {name}")
        return name, metadata.configs, [_partition(at, view) for at, view in enumerate(metadata.partitions)]

    # ---- records

    async def produce(self, request: Request, body: bytes) -> Response:
        bodies.accepts_control(request)
        form = bodies.request_format(request)
        topic = bodies.name(request, "topic")
        await check_may_write(self._cluster, _client(request), topic)
        path_partition = self._partition(request)[1] if "partition" in request.path_params else None
        partitions = max(self._cluster.partition_count(topic), 1)
        default_partition = next(self._next_partition) % partitions
        batch_bytes_max = self._cluster.batch_bytes_max(topic)
        parse = partial(
            parse_records,
            body,
            form,
            partitions,
            default_partition,
            path_partition,
            key_bytes_max=batch_bytes_max,
        )
        by_partition = await self._run_codec(request, len(body), parse)
        delay_s = self._cluster.quotas.charge_write(_client(request), len(body))
        return _json({"offsets": await produce(self._cluster, topic, by_partition)})._replace(delay_s=delay_s)

    async def records(self, request: Request, _body: bytes) -> Response:
        """Read a partition from an offset."""
        form = bodies.accepted_format(request)
        tp = self._partition(request)
        offset = bodies.parameter(request, "offset")
        timeout_ms, max_bytes = bodies.bounds(request, None, None)
        await self._cluster.open_topic(_client(request), Operation.READ, tp[0])
        reader = Reader(self._cluster, _client(request), reset=None)
        reader.positions[tp] = offset
        fetched, _ = await reader.read(
            _client(request),
            request.scope[RESERVATION],
            max_bytes=max_bytes,
            min_bytes=1,
            timeout_ms=timeout_ms,
        )
        return await self._records_response(request, fetched, form)

    async def offset_range(self, request: Request, _body: bytes) -> Response:
        """Return a partition's start and end offsets."""
        bodies.accepts_control(request)
        tp = self._partition(request)
        self._check(request, Operation.DESCRIBE, tp[0])
        begin, end = [
            await offset_at(self._cluster, _client(request), tp, time) for time in (EARLIEST, LATEST)
        ]
        return _json({"beginning_offset": begin, "end_offset": end})

    async def stream(self, request: Request, _body: bytes) -> Stream:
        """Stream a topic's records as server-sent events."""
        topic = bodies.name(request, "topic")
        await self._cluster.open_topic(_client(request), Operation.READ, topic)
        partitions = self._cluster.partition_count(topic)
        if not partitions:
            raise ProxyError(PARTITION_UNKNOWN, f"there is no topic {topic}")
        tail, begin = bodies.tail(request, topic, partitions)
        if len(tail.partitions) > PARTITIONS_MAX:
            raise ProxyError(
                BAD_PARAMETER,
                f"the topic has {partitions} partitions: name up to {PARTITIONS_MAX}, as partition=0",
            )
        return await self._streams.open(_client(request), tail, begin)

    async def _records_response(self, request: Request, fetched: Sequence[Fetched], form: Format) -> Response:
        serialize = partial(encode_records, fetched, form)
        size = sum(len(record.value or b"") + RECORD_BYTES for _, records in fetched for record in records)
        return Response(200, await self._run_codec(request, size, serialize), form.value)

    async def _run_codec[T](self, request: Request, size: int, work: Callable[[], T]) -> T:
        """Run `work` inline if `size` is small, or else in a thread, one request at a time and fairly among clients."""
        if size <= ON_LOOP_BYTES_MAX:
            return work()
        async with self._fair_lock.hold(_client(request).fairness_key):
            return await asyncio.get_running_loop().run_in_executor(None, work)

    # ---- consumers

    async def create_consumer(self, request: Request, body: bytes) -> Response:
        """Create a consumer instance on this broker."""
        bodies.accepts_control(request)
        group = bodies.name(request, "group")
        name, options = bodies.options(request, body, self._settings.client)
        name = self._consumers.create(_client(request), group, name, options)
        base = f"{self._own_url(request)}/consumers/{quote(group, safe='')}/instances/{quote(name, safe='')}"
        return _json({"instance_id": name, "base_uri": base})

    def _own_url(self, request: Request) -> str:
        """Return the base URL at which the client reaches this particular broker."""
        port = (request.scope.get("server") or ("", 0))[1]
        listener = next((entry for entry in self._settings.api if entry.address.port == port), None)
        advertised = None if listener is None else self._advertised.get(listener.name)
        host = request.headers.get("host") or f"{self._settings.api[0].address.host}:{port}"
        # A TLS-terminating load balancer sets this header. A client that forges it only gets a wrong URL itself.
        scheme = request.headers.get("x-forwarded-proto", "")
        scheme = scheme if scheme in ("http", "https") else request.scope["scheme"]
        return f"{scheme}://{host if advertised is None else advertised}"

    async def delete_consumer(self, request: Request, body: bytes) -> Response:
        """Delete a consumer instance, which leaves its group."""
        bodies.no_body(request, body)
        await self._consumers.delete(*_instance(request))
        return Response(204)

    async def subscription(self, request: Request, _body: bytes) -> Response:
        """List the consumer's subscribed topics."""
        with self._consumers.used(*_instance(request)) as consumer:
            return _json({"topics": consumer.topics})

    async def subscribe(self, request: Request, body: bytes) -> Response:
        """Subscribe the consumer to topics or a pattern."""
        with self._consumers.used(*_instance(request)) as consumer:
            subscription = bodies.subscription(request, body)
            if isinstance(subscription, str):
                await consumer.subscribe_pattern(subscription)
            else:
                for topic in sorted(subscription):
                    self._check(request, Operation.READ, topic)
                await consumer.subscribe(subscription)
        return Response(204)

    async def unsubscribe(self, request: Request, body: bytes) -> Response:
        with self._consumers.used(*_instance(request)) as consumer:
            bodies.no_body(request, body)
            await consumer.subscribe(())
        return Response(204)

    async def assignments(self, request: Request, _body: bytes) -> Response:
        """List the consumer's manually assigned partitions."""
        with self._consumers.used(*_instance(request)) as consumer:
            return _json(
                {"partitions": [{"topic": each[0], "partition": each[1]} for each in consumer.assigned]}
            )

    async def assign(self, request: Request, body: bytes) -> Response:
        """Assign partitions to the consumer manually."""
        with self._consumers.used(*_instance(request)) as consumer:
            topic_partitions = bodies.topic_partitions(request, body) or ()
            self._check_partitions(request, topic_partitions)
            await consumer.assign(topic_partitions)
        return Response(204)

    async def consume(self, request: Request, _body: bytes) -> Response | None:
        """Poll the consumer for records, and send the response."""
        with self._consumers.used(*_instance(request)) as consumer:
            form = bodies.accepted_format(request, consumer.options.format)
            timeout_ms, max_bytes = bodies.bounds(
                request, consumer.options.request_timeout_ms, self._settings.client.consumer_request_max_bytes
            )
            async with consumer.poll_lock(timeout_ms / 1000) as left_s:
                if left_s is None:  # another poll held the consumer for the whole timeout
                    return await self._records_response(request, (), form)
                response, after = await self._poll(
                    request, consumer, form, max_bytes=max_bytes, timeout_ms=int(left_s * 1000)
                )
                # Advance only after delivery, so that a disconnected client gets these records again.
                if await request.scope[SENDER].send(response):
                    consumer.move(after)
            return None

    async def _poll(
        self, request: Request, consumer: Consumer, form: Format, *, max_bytes: int, timeout_ms: int
    ) -> tuple[Response, Mapping[TopicPartition, int]]:
        """Poll, and return the response and the positions after its records."""
        client = _client(request)
        with self._budget.request(client.fairness_key) as reservation:
            fetched, after = await consumer.read(
                client, reservation, max_bytes=max_bytes, timeout_ms=timeout_ms
            )
            return await self._records_response(request, fetched, form), after

    async def committed(self, request: Request, body: bytes) -> Response:
        """Return the group's committed offsets."""
        bodies.accepts_control(request)
        with self._consumers.used(*_instance(request)) as consumer:
            offsets = await consumer.committed(bodies.topic_partitions(request, body) or ())
            return _json(
                {
                    "offsets": [
                        {"topic": topic, "partition": partition, "offset": offset, "metadata": metadata}
                        for (topic, partition), offset, metadata in offsets
                    ]
                }
            )

    async def commit(self, request: Request, body: bytes) -> Response:
        """Commit the given offsets, or the consumer's positions."""
        with self._consumers.used(*_instance(request)) as consumer:
            await consumer.commit(bodies.commits(request, body))
        return Response(204)

    async def seek(self, request: Request, body: bytes) -> Response:
        """Set the consumer's positions."""
        with self._consumers.used(*_instance(request)) as consumer:
            await consumer.seek(bodies.offsets(request, body) or {})
        return Response(204)

    async def seek_end(self, end: int, request: Request, body: bytes) -> Response:
        """Seek to the start or the end of partitions."""
        with self._consumers.used(*_instance(request)) as consumer:
            await consumer.seek(dict.fromkeys(bodies.topic_partitions(request, body) or (), end))
        return Response(204)

    # ---- checks

    def _check(self, request: Request, operation: Operation, topic: str) -> None:
        client = _client(request)
        if not self._cluster.may(client, operation, Resource.TOPIC, topic):
            raise not_allowed(client, operation, topic)

    def _check_partitions(self, request: Request, topic_partitions: Sequence[TopicPartition]) -> None:
        for topic, partition in topic_partitions:
            self._check(request, Operation.READ, topic)
            if partition >= self._cluster.partition_count(topic):
                raise ProxyError(PARTITION_UNKNOWN, f"there is no partition {topic}-{partition}")

    def _partition(self, request: Request) -> TopicPartition:
        topic = bodies.name(request, "topic")
        partition = bodies.number(request.path_params["partition"], "the partition", 0, 2**31 - 1)
        if partition >= self._cluster.partition_count(topic):
            self._check(request, Operation.DESCRIBE, topic)
            raise ProxyError(PARTITION_UNKNOWN, f"there is no partition {topic}-{partition}")
        return topic, partition


def _json(value: object) -> Response:
    return Response(
        200, json.dumps(value, separators=(",", ":"), ensure_ascii=False).encode("utf-8", "replace")
    )


def _client(request: Request) -> Client:
    client = request.scope[CLIENT]
    assert isinstance(client, Client)
    return client


def _instance(request: Request) -> tuple[Client, str, str]:
    return _client(request), bodies.name(request, "group"), bodies.name(request, "instance")


def _partition(number: int, view: PartitionView) -> dict[str, object]:
    return {
        "partition": number,
        "leader": view.leader,
        "replicas": [
            {"broker": replica, "leader": replica == view.leader, "in_sync": replica in view.in_sync}
            for replica in view.replicas
        ],
    }
