"""Brokers that run the real `Shard`, and in-memory connections to their Kafka and HTTP servers."""

import asyncio
import json
from functools import cache

from engine.config.node_config import load_node_config
from engine.http.protocol import LOST
from engine.node.arguments import Arguments
from engine.node.memory import plan_memory
from engine.node.shard import Shard
from engine.rpc.hello import Identity
from engine.wire import cold
from engine.wire.header import is_flexible
from tests.simulation.cluster.discovery import address, discover
from tests.simulation.cluster.loop import Process
from tests.simulation.cluster.network import Endpoint
from tests.support.clients.raw_kafka import frame

REQUEST_TIMEOUT_S = 40


class Unavailable(Exception):
    """A request failed, or a state has not been reached yet."""


def node_config(directory, node, properties):
    """Write a broker's configuration files, and load them."""
    host, port = address(node)
    (directory / "data").mkdir(parents=True)
    section = {
        "data_directory": str(directory / "data"),
        "node_id": node,
        "rpc_server": {"address": host, "port": port},
        "kafka_api": [{"address": host, "port": 9092}],
    }
    file = directory / "redpanda.yaml"
    file.write_text(json.dumps({"redpanda": section, "schema_registry": {}, "pandaproxy": {}}))
    (directory / ".bootstrap.yaml").write_text(json.dumps(properties))
    return load_node_config(file)


class _Connection(asyncio.Transport):
    """The transport of a `KafkaConnection`, with one request at a time."""

    def __init__(self, server):
        super().__init__({"peername": ("127.0.0.1", 1)})
        self.is_closed = False
        self._protocol = server._factory(next(iter(server.addresses)), server._shared, server)
        self._protocol.connection_made(self)

    def send(self, request, response):
        self._received, self._response = b"", response
        data = len(request).to_bytes(4) + request
        self._protocol.get_buffer(len(data))[: len(data)] = data
        self._protocol.buffer_updated(len(data))

    def write(self, data):
        self._received += bytes(data)
        if len(self._received) == 4 + int.from_bytes(self._received[:4]) and not self._response.done():
            self._response.set_result(self._received[4:])

    def close(self):
        if not self.is_closed:
            self.is_closed = True
            asyncio.get_running_loop().call_soon(self._protocol.connection_lost, None)

    def is_closing(self):
        return self.is_closed

    def get_write_buffer_size(self, **_limits):
        return 0

    abort = close
    set_write_buffer_limits = pause_reading = resume_reading = get_write_buffer_size


class Broker(Process):
    """One run of a broker, from its start to its end. `Environment` sets `cluster` and `kafka`."""

    def __init__(self, name, environment, hub, config, founders):
        super().__init__(f"{name} {config.node_id}")
        self.node = config.node_id
        self.is_serving = False
        self._loop, self._hub, self._founders = environment.loop, hub, founders
        self._apps, self._idle = {}, []
        self._client_id = "raw"
        self._ended = self._loop.create_future()
        self._shard = self.run(
            lambda: Shard(
                config,
                Arguments(),
                memory=plan_memory(1 << 30),
                disk=environment.disk,
                started=self._loop.now,
            )
        )
        self._shard.failed.add_done_callback(lambda failed: self._loop.fail(failed.result()))

    async def find_cluster(self, local, identity, _stops):
        network = Endpoint(self._hub, Identity(node_id=self.node, host_uuid=identity.host_uuid), self)
        network.metrics = None
        self._hub.listen(network)
        return await discover(local, identity, network, self._founders)

    def serve(self, name, build):
        self._apps[name] = cache(build)

    async def start(self):
        await self._wait(self.run(self._loop.create_task, self._shard.start()))
        self.is_serving = True

    async def stop(self):
        assert await self._wait(self.run(self._loop.create_task, self._shard.stop()))
        self.kill()

    def kill(self):
        self.alive = self.is_serving = False
        self._hub.disconnect(self.node, resets=True)
        self._ended.set_result(None)

    async def _wait(self, future):
        await asyncio.wait(
            [future, self._ended], timeout=REQUEST_TIMEOUT_S, return_when=asyncio.FIRST_COMPLETED
        )
        if not future.done():
            raise Unavailable(f"{self.name} did not respond")
        return future.result()

    async def _reach(self):
        await asyncio.sleep(self._hub.delay_s())
        if not self.is_serving:
            raise Unavailable(f"{self.name} is down")

    def reconnect(self, client_id):
        """Close the idle Kafka connections, and send later requests as another client."""
        self._client_id = client_id
        while self._idle:
            self.run(self._idle.pop().close)

    async def request(self, api, version, body):
        """Send a Kafka request, and return the decoded response."""
        await self._reach()
        if self.kafka.server._drained is not None or self.kafka.server._sweep_timer is None:
            raise Unavailable(f"{self.name} has stopped listening")
        self._idle = [each for each in self._idle if not each.is_closed]
        connection = self._idle.pop() if self._idle else self.run(_Connection, self.kafka.server)
        response = self._loop.create_future()
        self.run(connection.send, frame(api, version, body, self._client_id), response)
        data = await self._wait(response)
        self._idle.append(connection)
        return cold.decode_response(api, version, data, 5 if is_flexible(api, version) else 4)

    async def http(
        self,
        method,
        url,
        body=None,
        *,
        server="Admin API",
        suffix=b"",
        accept=b"*/*",
        content_type=b"application/json",
        parse=json.loads,
    ):
        """Send an HTTP request with a JSON body, and return the decoded response."""
        await self._reach()
        path, _, query = url.partition("?")
        requests, sent = asyncio.Queue(1), []
        requests.put_nowait(
            {"type": "http.request", "body": b"" if body is None else json.dumps(body).encode() + suffix}
        )
        scope = {
            "type": "http",
            "scheme": "http",
            LOST: lambda: False,
            "method": method,
            "path": path,
            "raw_path": path.encode(),
            "query_string": query.encode(),
            "headers": [(b"content-type", content_type), (b"accept", accept)],
            "client": ("127.0.0.1", 1),
            "server": ("127.0.0.1", 2),
        }

        async def send(message):
            sent.append(message)

        app = self.run(self._apps[server])
        await self._wait(self.run(self._loop.create_task, app(scope, requests.get, send)))
        content = b"".join(each.get("body", b"") for each in sent)
        if sent[0]["status"] >= 300:
            raise Unavailable(f"{method} {url}: {sent[0]['status']} {content.decode()}")
        return parse(content or b"null")
