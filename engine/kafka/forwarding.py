"""Kafka requests that one broker serves for a client of another, with that client's permissions.

The HTTP Proxy sends them to leaders and coordinators. A broker whose metadata is outdated sends requests about
the cluster to the controller leader (`fence`).
"""

import asyncio
import hashlib
import logging
from collections.abc import Mapping
from contextlib import nullcontext
from dataclasses import replace

from engine.kafka import authorization
from engine.kafka.call import Call
from engine.kafka.context import RequestContext, Services
from engine.kafka.dispatch import CloseConnection, ColdApi
from engine.kafka.fence import SCOPES, Scope
from engine.kafka.handlers import metadata
from engine.kafka.large_messages import ELEMENTS_MAX
from engine.kafka.permissions import Permissions
from engine.rpc.errors import MalformedMessage, RpcError
from engine.rpc.frame import Payload
from engine.rpc.messages import ClientRequest
from engine.rpc.methods import Method
from engine.rpc.network import Network
from engine.security.session import ANONYMOUS, session_of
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
        *(key for key, scope in SCOPES.items() if scope is not Scope.DELETION),
    }
)
IN_FLIGHT_MAX = 4
"""Requests of one API that a shard has in flight, which bounds the controller leader's work and memory for them."""
REQUEST_BYTES_MAX = 256 * 1024
"""A larger request is not forwarded, because the controller leader decodes it on its event loop."""
TIMEOUTS_MS = {Scope.LOOKUP: 2_000, Scope.CHANGE: 30_000}

logger = logging.getLogger(__name__)


class Forwarder:
    """Client and server of forwarded requests. Event loop thread only."""

    def __init__(self, services: Services, network: Network) -> None:
        """Start accepting requests from other brokers."""
        self._services = services
        self._network = network
        self._in_flight = {key: asyncio.Semaphore(IN_FLIGHT_MAX) for key in SCOPES}
        Method.CLIENT_REQUEST.serve(network, self._on_peer_request)

    async def send(self, node_id: int, request: ClientRequest, timeout_ms: int) -> bytes:
        """Return the response body of a broker, which may be this one. Raises `RpcError` or `TimeoutError`."""
        if node_id == self._services.node_id:
            async with asyncio.timeout(timeout_ms / 1000):
                return await self._serve(request)
        return b"".join(
            await Method.CLIENT_REQUEST.call(self._network, node_id, request, timeout_ms=timeout_ms)
        )

    async def forward_to_leader(self, call: Call) -> bool:
        """Send the client the controller leader's response, and return whether there was one."""
        controller, session = self._services.controller, call.session
        leader, timeout_ms = controller.freshness.leader_report(), TIMEOUTS_MS[SCOPES[call.api_key]]
        if leader is None or len(call.frame) > REQUEST_BYTES_MAX:
            return False
        credentials, config_version = self._digest(session.principal.name), controller.cluster_config_version
        try:
            async with asyncio.timeout(timeout_ms / 1000), self._in_flight[call.api_key]:
                request = ClientRequest(
                    user=session.principal.name,
                    host=session.host,
                    client_id=call.client_id or "",
                    api_key=call.api_key,
                    version=call.api_version,
                    body=bytes(call.frame[call.body_at :]),
                    listener=session.listener,
                    credentials=credentials,
                    config_version=config_version,
                )
                body = await self.send(leader.node_id, request, timeout_ms)
        except (RpcError, TimeoutError) as error:
            logger.debug("cannot forward a request to broker %d: %r", leader.node_id, error)
            return False
        call.respond_body(body)
        return True

    async def _on_peer_request(self, _sender: int, request: ClientRequest) -> Payload:
        is_change = SCOPES.get(request.api_key) is Scope.CHANGE
        async with self._services.controller.freshness.authorizing() if is_change else nullcontext():
            if request.credentials is not None and not self._is_login_current(request, is_change=is_change):
                raise MalformedMessage("the client's login was checked against outdated metadata")
            return (await self._serve(request),)

    def _digest(self, user: str | None) -> str:
        """Return a value that changes with the user's passwords."""
        stored = self._services.controller.users.by_name.get(user or "", {})
        return hashlib.sha256(b"".join(sorted(each.stored_key for each in stored.values()))).hexdigest()

    def _is_login_current(self, request: ClientRequest, *, is_change: bool) -> bool:
        """Return whether this broker would have accepted the login. Properties decide that for external users."""
        logins, controller = self._services.logins, self._services.controller
        if request.user == ANONYMOUS.name:
            return logins is None or logins.revocation(request.listener, None) is None
        return request.credentials == self._digest(request.user) and (
            not is_change
            or request.user in controller.users.by_name
            or request.config_version == controller.cluster_config_version
        )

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
