"""Kafka requests that one broker serves for a client of another, with that client's permissions.

The HTTP Proxy sends them to leaders and coordinators. A broker whose disk delays its controller log sends its topic
lookups to the controller leader, because clients would otherwise miss new topics and partitions (ADR 63).
"""

import asyncio
import logging
from collections.abc import Mapping
from dataclasses import replace

from engine.kafka import authorization
from engine.kafka.call import Call
from engine.kafka.context import RequestContext, Services
from engine.kafka.dispatch import CloseConnection, ColdApi
from engine.kafka.handlers import metadata
from engine.kafka.large_messages import ELEMENTS_MAX
from engine.kafka.permissions import Permissions
from engine.rpc.errors import MalformedMessage, RpcError
from engine.rpc.frame import Payload
from engine.rpc.messages import ClientRequest
from engine.rpc.methods import Method
from engine.rpc.network import Network
from engine.security.session import session_of
from engine.wire import cold
from engine.wire.api_keys import ApiKey
from engine.wire.errors import DecodeError, EncodeError

FORWARDED_APIS = frozenset(
    {
        ApiKey.JOIN_GROUP,
        ApiKey.SYNC_GROUP,
        ApiKey.HEARTBEAT,
        ApiKey.LEAVE_GROUP,
        ApiKey.OFFSET_COMMIT,
        ApiKey.OFFSET_FETCH,
        ApiKey.LIST_OFFSETS,
        ApiKey.METADATA,
        ApiKey.DESCRIBE_CONFIGS,
        ApiKey.DESCRIBE_TOPIC_PARTITIONS,
    }
)
LOOKUPS_MAX = 4
"""Lookups that a shard has in flight, which bounds the controller leader's work and memory for them."""
LOOKUP_BYTES_MAX = 256 * 1024
"""A larger request is not forwarded, because the controller leader decodes it on its event loop."""
LOOKUP_TIMEOUT_MS = 2_000

logger = logging.getLogger(__name__)


class Forwarder:
    """Client and server of forwarded requests. Event loop thread only."""

    def __init__(self, services: Services, network: Network) -> None:
        """Start accepting requests from other brokers."""
        self._services = services
        self._network = network
        self._lookups = asyncio.Semaphore(LOOKUPS_MAX)
        Method.CLIENT_REQUEST.serve(network, self._on_peer_request)

    async def send(self, node_id: int, request: ClientRequest, timeout_ms: int) -> bytes:
        """Return the response body of a broker, which may be this one. Raises `RpcError` or `TimeoutError`."""
        if node_id == self._services.node_id:
            async with asyncio.timeout(timeout_ms / 1000):
                return await self._serve(request)
        return b"".join(
            await Method.CLIENT_REQUEST.call(self._network, node_id, request, timeout_ms=timeout_ms)
        )

    async def forward_lookup(self, call: Call) -> bool:
        """Respond with the controller leader's view if this broker lags. Return False if it must respond itself."""
        leader, session = self._services.controller.route.lags_behind, call.session
        if leader is None or len(call.frame) > LOOKUP_BYTES_MAX:
            return False
        try:
            async with asyncio.timeout(LOOKUP_TIMEOUT_MS / 1000), self._lookups:
                request = ClientRequest(
                    user=session.principal.name,
                    host=session.host,
                    client_id=call.client_id or "",
                    api_key=call.api_key,
                    version=call.api_version,
                    body=bytes(call.frame[call.body_at :]),
                    listener=session.listener,
                )
                body = await self.send(leader, request, LOOKUP_TIMEOUT_MS)
        except (RpcError, TimeoutError) as error:
            logger.debug("cannot forward a topic lookup to broker %d: %r", leader, error)
            return False
        call.respond_body(body)
        return True

    async def _on_peer_request(self, _sender: int, request: ClientRequest) -> Payload:
        return (await self._serve(request),)

    async def _serve(self, request: ClientRequest) -> bytes:
        services = self._services
        api = services.dispatch.find(request.api_key)
        if request.api_key not in FORWARDED_APIS or api is None:
            raise MalformedMessage(f"API key {request.api_key} is not served for clients of other brokers")
        session = replace(session_of(request.user, request.host), listener=request.listener)
        context = RequestContext(
            services=services,
            api_key=request.api_key,
            api_version=request.version,
            client_id=request.client_id,
            session=session,
            permissions=Permissions(services.authorizer, session),
        )
        try:
            message = cold.decode_request(request.api_key, request.version, request.body)
            if not isinstance(api, ColdApi):
                return await metadata.serve_forwarded(message, context)
            response = await (services.serve_cold or authorization.serve)(api, message, context)
            return await self._encode(request.api_key, request.version, response)
        except (DecodeError, EncodeError, CloseConnection) as error:
            raise MalformedMessage(str(error)) from error

    async def _encode(self, key: int, version: int, response: Mapping[str, object]) -> bytes:
        encoded = cold.codec(key, cold.RESPONSE, version).encode_if_small(response, ELEMENTS_MAX)
        if encoded is not None:
            return encoded
        return await self._services.partitions.worker.run(
            self, lambda _room: cold.encode_response(key, version, response)
        )
