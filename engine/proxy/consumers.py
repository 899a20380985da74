"""The consumer instances of this broker. An instance is removed when it is idle for too long or its user is deleted."""

import asyncio
import logging
import secrets
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from engine.base.tasks import BackgroundTask, TaskSet, shielded
from engine.config.proxy_config import ProxyConfig
from engine.proxy import conditions
from engine.proxy.budget import has_share
from engine.proxy.consumer import Consumer, Options
from engine.proxy.errors import CONSUMER_EXISTS, CONSUMER_UNKNOWN, NOT_ALLOWED, TOO_MANY_REQUESTS, ProxyError
from engine.proxy.ports import Client, Cluster
from engine.security.acls import Operation, Resource

logger = logging.getLogger(__name__)

CONSUMERS_MAX = 10_000
IDLE_CHECK_S = 1.0
CLOSE_S = 1.5
"""Timeout for leaving the groups at shutdown."""


class Consumers:
    """Consumer instances by group and name. Close it while the coordinator is still reachable. Loop thread only."""

    def __init__(self, cluster: Cluster, settings: ProxyConfig) -> None:
        self._cluster = cluster
        self._settings = settings
        self._instances: dict[tuple[str, str], Consumer] = {}
        self._by_client: Counter[str] = Counter()
        """`Client.fairness_key` → number of consumers."""
        self._leaving = TaskSet()
        self._idle_check = BackgroundTask(self._remove_idle, "idle HTTP consumers")

    def __len__(self) -> int:
        return len(self._instances)

    def create(self, client: Client, group: str, name: str | None, options: Options) -> str:
        """Create a consumer and return its name. Raises `ProxyError`."""
        if not self._cluster.may(client, Operation.READ, Resource.GROUP, group):
            message = f"{client.name} may not read with the group {group} (from {client.host})"
            conditions.GROUP_DENIED.report(group, message)
            raise ProxyError(NOT_ALLOWED, message)
        name = name or f"rest-consumer-{secrets.token_hex(16)}"
        if (group, name) in self._instances:
            raise ProxyError(
                CONSUMER_EXISTS,
                "Consumer with specified consumer ID already exists in the specified consumer group.",
            )
        if not has_share(self._by_client[client.fairness_key], len(self._instances), CONSUMERS_MAX):
            conditions.CONSUMER_LIMIT.report(
                client.fairness_key,
                f"it has {self._by_client[client.fairness_key]} consumers, and all clients {len(self._instances)} of {CONSUMERS_MAX}",
            )
            raise ProxyError(
                TOO_MANY_REQUESTS, f"this broker has {len(self._instances)} consumers already: delete some"
            )
        self._by_client[client.fairness_key] += 1
        self._instances[group, name] = Consumer(self._cluster, client, group, options, self._settings.client)
        self._idle_check.start()
        conditions.GROUP_DENIED.clear(group)
        return name

    @contextmanager
    def used(self, client: Client, group: str, name: str) -> Iterator[Consumer]:
        """Yield a consumer and mark it as in use. Raises `ProxyError` unless it exists and belongs to the
        client's user.
        """
        consumer = self._instances.get((group, name))
        if consumer is None or consumer.client.user != client.user or consumer.client.login.revocation():
            conditions.UNKNOWN_CONSUMER.report(
                group,
                f"{client.name} used the consumer {name[:200]}; consumers exist on one broker, and are removed "
                f"after {self._settings.consumer_instance_timeout_ms} ms without a request",
            )
            raise ProxyError(
                CONSUMER_UNKNOWN,
                f"there is no consumer {name[:200]} of the group {group[:200]} at this broker: use its base_uri, or create it again",
            )
        consumer.requests_in_flight += 1
        try:
            yield consumer
        finally:
            consumer.requests_in_flight -= 1
            consumer.used_at = asyncio.get_running_loop().time()

    async def delete(self, client: Client, group: str, name: str) -> None:
        """Delete a consumer, which leaves its group. Raises `ProxyError` unless it belongs to the client's user."""
        with self.used(client, group, name) as consumer:
            self._remove(group, name)
            await shielded(self._leave(consumer))  # continues if the client disconnects

    def _remove(self, group: str, name: str) -> None:
        fairness_key = self._instances.pop((group, name)).client.fairness_key
        self._by_client[fairness_key] -= 1
        if not self._by_client[fairness_key]:
            del self._by_client[fairness_key]

    def _leave(self, consumer: Consumer) -> asyncio.Task[None]:
        return self._leaving.spawn(consumer.close(), "HTTP consumer leaves")

    async def _remove_idle(self) -> None:
        timeout_s = self._settings.consumer_instance_timeout_ms / 1000
        while True:
            await asyncio.sleep(min(IDLE_CHECK_S, timeout_s / 4))
            now = asyncio.get_running_loop().time()
            for (group, name), consumer in list(self._instances.items()):
                reason = consumer.client.login.revocation()
                if not consumer.requests_in_flight and now - consumer.used_at > timeout_s:
                    reason = f"idle for {timeout_s:g} s"
                if reason:
                    logger.info(
                        "HTTP Proxy: removed the consumer %s of the group %s: %s", name, group, reason
                    )
                    self._remove(group, name)
                    self._leave(consumer)

    async def close(self) -> None:
        """Leave all groups, so that the partitions are reassigned immediately."""
        await self._idle_check.stop()
        consumers, self._instances = list(self._instances.values()), {}
        for consumer in consumers:
            self._leave(consumer)
        with suppress(TimeoutError):
            await asyncio.wait_for(self._leaving.wait(), CLOSE_S)
        self._leaving.cancel()
