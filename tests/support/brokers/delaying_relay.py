"""A relay that makes a local broker behave like a distant one."""

import asyncio
import math
import threading
from collections import Counter
from contextlib import closing, suppress

from tests.support.waiting import WAIT_SECONDS_MAX

FETCH = 1
_ADDRESS_APIS = {3, 10, 60}
"""Metadata, FindCoordinator and DescribeCluster, whose responses name brokers."""


class DelayingRelay:
    """Relays plaintext Kafka connections to one broker, and delays each response by `delay_s`; a context manager.

    Responses name the relay instead of the broker. `requests` counts requests by API key.
    """

    def __init__(self, broker: str, delay_s: float, *, bytes_per_s: float = math.inf) -> None:
        self._bytes_per_s = bytes_per_s
        self.responses_to_lose: Counter[int] = Counter()
        """By API key, how many of the next requests reach the broker and then break their connection."""
        self._host, _, port = broker.rpartition(":")
        self._port, self._delay_s = int(port), delay_s
        self.requests: Counter[int] = Counter()
        self._listening = threading.Event()
        self._thread = threading.Thread(target=lambda: asyncio.run(self._serve()), daemon=True)

    def __enter__(self) -> DelayingRelay:
        self._thread.start()
        assert self._listening.wait(WAIT_SECONDS_MAX), "the relay did not start"
        self.bootstrap = f"{self._host}:{self._own_port}"
        return self

    def __exit__(self, *_exception: object) -> None:
        self._loop.call_soon_threadsafe(self._stopped.set)
        self._thread.join(WAIT_SECONDS_MAX)

    async def _serve(self) -> None:
        self._loop, self._stopped = asyncio.get_running_loop(), asyncio.Event()
        with closing(await asyncio.start_server(self._relay, self._host, 0)) as server:
            self._own_port = server.sockets[0].getsockname()[1]
            self._listening.set()
            await self._stopped.wait()

    async def _relay(self, from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
        to_rewrite: set[bytes] = set()
        to_lose: set[bytes] = set()
        delayed: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(64)
        actual, relayed = (self._host.encode() + port.to_bytes(4) for port in (self._port, self._own_port))

        async def forward() -> None:
            while frame := await _frame(from_client):
                api_key, correlation_id = int.from_bytes(frame[4:6]), frame[8:12]
                self.requests[api_key] += 1
                if api_key in _ADDRESS_APIS:
                    to_rewrite.add(correlation_id)
                await asyncio.sleep(len(frame) / self._bytes_per_s)
                if self.responses_to_lose[api_key]:
                    self.responses_to_lose[api_key] -= 1
                    to_lose.add(correlation_id)
                to_broker.write(frame)
                await to_broker.drain()

        async def receive() -> None:
            while frame := await _frame(from_broker):
                if frame[4:8] in to_lose:
                    raise ConnectionResetError
                if frame[4:8] in to_rewrite:
                    to_rewrite.remove(frame[4:8])
                    frame = frame.replace(actual, relayed)
                await delayed.put((self._loop.time() + self._delay_s, frame))

        async def deliver() -> None:
            while True:
                due_s, frame = await delayed.get()
                await asyncio.sleep(due_s - self._loop.time())
                to_client.write(frame)
                await to_client.drain()

        # Either side closing its connection, or the relay stopping, ends all three tasks.
        with closing(to_client), suppress(OSError, ExceptionGroup, asyncio.CancelledError):
            from_broker, to_broker = await asyncio.open_connection(self._host, self._port)
            with closing(to_broker):
                async with asyncio.TaskGroup() as tasks:
                    for each in (forward, receive, deliver):
                        tasks.create_task(each())


async def _frame(reader: asyncio.StreamReader) -> bytes:
    size = await reader.readexactly(4)
    return size + await reader.readexactly(int.from_bytes(size))
