"""The self-test: benchmarks of disks, the network and object storage.

Any broker accepts the request and forwards it to the chosen brokers. Each runs the tests in sequence, the disk test in
a separate process. The tests measure a machine, so only one shard of each host runs them. Results do not survive a
restart.
"""

import asyncio
import logging
import time
from array import array
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Annotated
from uuid import uuid4

import msgspec
from msgspec import Meta, Struct

from engine.admin.services.disk_test import DiskTest, DurationMs, Parallelism, summary
from engine.base import platform
from engine.base.errors import ChangeRefused
from engine.base.tasks import end_tasks
from engine.base.worker import Worker, WorkerFailed
from engine.rpc.errors import RpcError
from engine.rpc.frame import Payload
from engine.rpc.messages import SelfTestReport, SelfTestRequest
from engine.rpc.methods import Method

if TYPE_CHECKING:
    from engine.config.cluster_config import ClusterConfig
    from engine.controller.runtime import Controller
    from engine.controller.tables.brokers import Broker
    from engine.rpc.network import RpcNetwork

logger = logging.getLogger(__name__)

RESPONSE_TIMEOUT_MS = 5_000
TESTS_MAX = 20
DISK_MARGIN_S = 300.0
"""Extra time for the disk test's worker, to finish pending I/O and sort the latencies."""
CLOUD_BYTES = 1 << 20


class NetworkTest(Struct, frozen=True, tag="network"):
    """A test that sends messages of `request_size` bytes to each other broker in turn, `parallelism` at a time."""

    name: str = "network test"
    duration_ms: DurationMs = 30_000
    parallelism: Parallelism = 10
    request_size: Annotated[int, Meta(ge=1, le=1 << 20)] = 8192


class CloudTest(Struct, frozen=True, tag="cloud"):
    """A test that writes one object of `CLOUD_BYTES` to object storage and reads it back."""

    name: str = "cloud test"


class TestPlan(Struct, frozen=True):
    """The tests to run, and on which brokers (by default all)."""

    tests: Annotated[list[DiskTest | NetworkTest | CloudTest], Meta(min_length=1, max_length=TESTS_MAX)]
    nodes: list[int] = []


class SelfTest:
    """Coordinates a self-test and runs this broker's part."""

    def __init__(
        self, network: RpcNetwork, controller: Controller, data_directory: Path, config: ClusterConfig
    ) -> None:
        self._config = config
        self._network = network
        self._controller = controller
        self._directory = data_directory
        self._task: asyncio.Task[None] | None = None
        self._stage = "idle"
        self._results: list[dict[str, object]] = []

    def serve(self) -> None:
        """Start serving requests from other brokers."""
        Method.SELF_TEST.serve(self._network, self._handle)
        Method.COUNT_BYTES.serve(self._network, self._count_bytes)

    # ---- coordinating the cluster

    async def start(self, plan: TestPlan) -> str:
        """Start the tests and return the test id. Raises `ChangeRefused`."""
        if refusal := platform.linux_only("the self-test"):
            raise ChangeRefused(400, refusal)
        brokers = [int(node) for node in sorted(self._controller.brokers)]
        nodes = sorted(set(plan.nodes) or set(brokers))
        if unknown := sorted(set(nodes) - set(brokers)):
            raise ChangeRefused(400, f"unknown brokers: {unknown}; this cluster has {brokers}")
        for report in await self.status():
            if report["node_id"] in nodes and report["status"] != "idle":
                raise ChangeRefused(
                    409, f"broker {report['node_id']} is {report['status']}: no test was started"
                )
        request = SelfTestRequest(
            "start", str(uuid4()), nodes, [msgspec.to_builtins(test) for test in plan.tests]
        )
        responses = await asyncio.gather(*(self._request(node, request) for node in nodes))
        if lost := [node for node, response in zip(nodes, responses, strict=True) if response is None]:
            await self.stop()
            raise ChangeRefused(
                503, f"broker {', '.join(map(str, lost))} did not respond: no test was started"
            )
        return request.test_id

    async def stop(self) -> None:
        """Stop the tests on all brokers."""
        await asyncio.gather(
            *(self._request(node, SelfTestRequest("stop")) for node in self._controller.brokers)
        )

    async def status(self) -> Sequence[Mapping[str, object]]:
        """Return each broker's status and results."""
        nodes = sorted(self._controller.brokers)
        responses = await asyncio.gather(*(self._request(node, SelfTestRequest("status")) for node in nodes))
        missing = SelfTestReport("unreachable", "idle", [])
        return [
            {"node_id": node, **msgspec.structs.asdict(response or missing)}
            for node, response in zip(nodes, responses, strict=True)
        ]

    async def _request(self, node: int, request: SelfTestRequest) -> SelfTestReport | None:
        """Send a request; return None if the broker does not respond."""
        if node == self._controller.node_id:
            return await self._handle(node, request)
        try:
            return await Method.SELF_TEST.call(self._network, node, request, timeout_ms=RESPONSE_TIMEOUT_MS)
        except RpcError as error:
            logger.info("broker %d did not respond to a self-test request: %s", node, error)
            return None

    # ---- running on this broker

    async def _handle(self, _sender: int, request: SelfTestRequest) -> SelfTestReport:
        if request.action in ("start", "stop"):
            await self.end()
        if request.action == "start":
            self._results = []
            tests = msgspec.convert(request.tests, list[DiskTest | NetworkTest | CloudTest])
            logger.info("self-test %s started", request.test_id)
            self._task = asyncio.get_running_loop().create_task(self._run(request, tests), name="self-test")
        running = self._task is not None and not self._task.done()
        return SelfTestReport("running" if running else "idle", self._stage, self._results)

    @staticmethod
    async def _count_bytes(_sender: int, payload: Payload) -> list[int]:
        return [sum(map(len, payload))]

    async def end(self) -> None:
        """Stop the tests on this broker."""
        task, self._task = self._task, None
        await end_tasks(task)

    async def _run(
        self, request: SelfTestRequest, tests: Sequence[DiskTest | NetworkTest | CloudTest]
    ) -> None:
        own = self._controller.node_id
        testers = testers_by_node(self._controller.state.brokers.of(request.nodes))
        if (tester := testers.get(own, own)) != own:
            skipped = {"info": "", "warning": f"broker {tester} runs the tests for this host"}
            kind = msgspec.to_builtins(tests[0])["type"]
            self._results.append(_complete_result(skipped, tests[0].name, kind, request.test_id))
            return
        others = sorted(set(testers.values()) - {own})
        try:
            for test in tests:
                if isinstance(test, DiskTest):
                    self._stage = kind = "disk"
                    results = await self._test_disk(test)
                elif isinstance(test, NetworkTest):
                    self._stage, kind = "net", "network"
                    results = [await self._test_network(test, node, len(others)) for node in others]
                    results = results or [{"info": "", "warning": "the network test needs another broker"}]
                else:
                    self._stage = kind = "cloud"
                    results = [await self._test_cloud()]
                for each in results:
                    self._results.append(_complete_result(each, test.name, kind, request.test_id))
        finally:
            self._stage = "idle"
        logger.info("self-test %s finished", request.test_id)

    async def _test_disk(self, test: DiskTest) -> list[dict[str, object]]:
        worker = Worker("engine.admin.services.disk_test")
        request = {"directory": str(self._directory), "test": msgspec.to_builtins(test)}
        try:
            response = await worker.send_request(
                request, timeout_s=2 * test.duration_ms / 1000 + DISK_MARGIN_S
            )
        except WorkerFailed as error:
            return [{"info": "", "error": str(error)}]
        finally:
            await worker.close()
        return list(response.head["results"])

    async def _test_cloud(self) -> dict[str, object]:
        if not self._config.boolean("cloud_storage_enabled"):
            return {"info": "", "warning": "tiered storage is disabled (cloud_storage_enabled)"}
        from engine.objectstore.bucket_check import check_bucket
        from engine.objectstore.settings import store_settings

        settings = store_settings(self._config)
        if settings is None:
            return {"info": "", "error": "cloud_storage_bucket is not set"}
        info, started_at, start = f"bucket {settings.bucket}", int(time.time()), time.monotonic()
        fault = await check_bucket(settings, f"self_test/{self._controller.node_id}", bytes(CLOUD_BYTES))
        if fault is not None:
            return {"info": info, "error": fault.reason}
        seconds = time.monotonic() - start
        return {
            "info": info,
            "start_time": started_at,
            "end_time": int(started_at + seconds),
            "duration": int(seconds * 1000),
            "bps": int(2 * CLOUD_BYTES / seconds),
        }

    async def _test_network(self, test: NetworkTest, node: int, peer_count: int) -> dict[str, object]:
        """Send messages to one broker for its share of the duration."""
        payload = (bytes(test.request_size),)
        times = array("L")
        started_at, start = time.time(), time.monotonic()
        end = start + test.duration_ms / 1000 / peer_count

        async def send() -> None:
            while not times or time.monotonic() < end:
                before = time.perf_counter_ns()
                await Method.COUNT_BYTES.call(self._network, node, payload, timeout_ms=RESPONSE_TIMEOUT_MS)
                times.append((time.perf_counter_ns() - before) // 1000)

        senders = [asyncio.ensure_future(send()) for _ in range(test.parallelism)]
        info = f"to broker {node}"
        try:
            await asyncio.gather(*senders)
        except RpcError as error:
            return {"info": info, "error": str(error)}
        finally:
            for sender in senders:
                sender.cancel()
            await asyncio.gather(*senders, return_exceptions=True)
        seconds = time.monotonic() - start
        return {
            "info": info,
            "start_time": int(started_at),
            "end_time": int(started_at + seconds),
            "duration": int(seconds * 1000),
            **summary(times, seconds, test.request_size),
        }


def testers_by_node(brokers: Iterable[Broker]) -> dict[int, int]:
    """Map each chosen broker to the first chosen broker of its host."""
    first: dict[object, int] = {}
    return {broker.node_id: first.setdefault(broker.host_key, broker.node_id) for broker in brokers}


def _complete_result(measured: Mapping[str, object], name: str, kind: str, test_id: str) -> dict[str, object]:
    """Fill in the common fields: Redpanda's rpk reads the numbers even of a result without measurements."""
    now = int(time.time())
    numbers = dict.fromkeys(
        ("p50", "p90", "p99", "p999", "max_latency", "rps", "bps", "timeouts", "duration"), 0
    )
    return {
        "name": name,
        "test_type": kind,
        "test_id": test_id,
        "start_time": now,
        "end_time": now,
        **numbers,
        **measured,
    }
