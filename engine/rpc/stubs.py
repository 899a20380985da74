"""Typed client and server stubs for RPC methods: `Call` has a response, and `OneWay` has none.

    response = await Method.READ_BATCHES.call(network, node_id, BatchesRequest(...), timeout_ms=...)
    Method.READ_BATCHES.serve(network, handler)

Malformed messages are logged once, here, and the caller gets an error for a malformed request or response.
The connection stays open, because its framing is intact.
"""

import logging
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING

from engine.rpc.codec import Codec
from engine.rpc.errors import MalformedMessage

if TYPE_CHECKING:
    from engine.rpc.frame import Payload
    from engine.rpc.network import Network, RpcNetwork

logger = logging.getLogger("engine.rpc")


class MethodStub:
    """Base class of `Call` and `OneWay`."""

    def __init__(self, number: int) -> None:
        self.number = number
        """The method number on the wire. Numbers are never reused."""
        self.name = ""

    def __set_name__(self, owner: type, name: str) -> None:
        self.name = name


class OneWay[Request](MethodStub):
    """A method without a response. Its messages may be lost."""

    def __init__(self, number: int, message: Codec[Request]) -> None:
        super().__init__(number)
        self.message = message

    def send(self, network: Network, node_id: int, message: Request) -> bool:
        """Send the message. Return False if it was dropped locally."""
        return network.send(node_id, self.number, self.message.encode(message))

    def serve(self, network: Network, handler: Callable[[int, Request], None]) -> None:
        """Register `handler`, which receives the sender's node id and the message."""

        def receive(sender: int, payload: memoryview) -> None:
            try:
                message = self.message.decode(payload)
            except MalformedMessage as error:
                logger.warning("node %d sent a malformed %s message: %s", sender, self.name, error)
                return
            handler(sender, message)

        network.on_message(self.number, receive)


class Call[Request, Response](MethodStub):
    """A request-response method."""

    def __init__(
        self,
        number: int,
        request: Codec[Request],
        response: Codec[Response],
        *,
        for_guests: bool = False,
        direct: bool = False,
    ) -> None:
        super().__init__(number)
        self.request = request
        self.response = response
        self.for_guests = for_guests
        """Whether brokers that are not members of the cluster may call it."""
        self.direct = direct or for_guests
        """Whether it is never relayed (`relay.py`): it belongs to Raft, tests the link, or carries a secret."""

    async def call(self, network: Network, node_id: int, request: Request, *, timeout_ms: int) -> Response:
        """Call the node and return its response. Raises `RpcError`."""
        payload = self.request.encode(request)
        response_payload = await network.call(node_id, self.number, payload, timeout_ms=timeout_ms)
        return self._decoded(response_payload, f"node {node_id}")

    async def call_address(
        self,
        network: RpcNetwork,
        host: str,
        port: int,
        request: Request,
        *,
        timeout_ms: int,
        as_guest: bool = False,
    ) -> Response:
        """Call the broker at an address and return its response; see `RpcNetwork.call_address`. Raises `RpcError`."""
        payload = self.request.encode(request)
        response_payload = await network.call_address(
            host, port, self.number, payload, timeout_ms=timeout_ms, as_guest=as_guest
        )
        return self._decoded(response_payload, f"{host}:{port}")

    def _decoded(self, response_payload: memoryview, peer: str) -> Response:
        try:
            return self.response.decode(response_payload)
        except MalformedMessage as error:
            logger.warning("%s sent a malformed answer to %s: %s", peer, self.name, error)
            raise

    def serve(self, network: Network, handler: Callable[[int, Request], Awaitable[Response]]) -> None:
        """Register `handler`, which receives the sender's node id (-1 for a guest) and may raise
        `OperatingError`.

        A handler that decodes part of the request itself should raise `MalformedMessage` for invalid data.
        """

        async def handle_request(sender: int, payload: memoryview) -> Payload:
            try:
                response = await handler(sender, self.request.decode(payload))
            except MalformedMessage as error:
                logger.warning("node %d sent a malformed %s request: %s", sender, self.name, error)
                raise
            return self.response.encode(response)

        network.on_request(self.number, handle_request, for_guests=self.for_guests)


def by_number(table: type) -> dict[int, MethodStub]:
    """Return the methods of a class by number. Raises ValueError for a duplicate number."""
    methods: dict[int, MethodStub] = {}
    for method in vars(table).values():
        if isinstance(method, MethodStub):
            other = methods.setdefault(method.number, method)
            if other is not method:
                raise ValueError(f"{other.name} and {method.name} are both method {method.number}")
    return methods
