"""The RPC client and server for controller commands.

A controller error is sent as ``{"kind", "message"}``. It keeps its type, so that the caller knows whether to
retry.
"""

import asyncio
import json
from collections.abc import Awaitable, Callable
from functools import partial
from typing import TYPE_CHECKING

from engine.controller import errors
from engine.controller.command_codec import (
    BadCommand,
    decode_command,
    decode_decision,
    encode_command,
    encode_decision,
    is_large,
)
from engine.controller.decisions.commands import Command, RegisterBroker
from engine.controller.decisions.decision import Decision
from engine.controller.errors import ControllerError, ControllerTimeout, LeadershipLost, NotController
from engine.rpc.errors import CallTimeout, MalformedMessage, PeerUnreachable, RpcError
from engine.rpc.messages import CommandRequest, CommandResponse
from engine.rpc.methods import Method

if TYPE_CHECKING:
    from engine.controller.runtime import Controller
    from engine.rpc.network import RpcNetwork


BYTES_MAX = 64 * 1024
"""Larger messages are decoded in a thread."""
LOOKUP_TIMEOUT_MS = 1_000
"""Timeout for learning the controller leader from another broker."""

_KINDS = {
    kind.__name__: kind
    for kind in (
        errors.ControllerUnavailable,
        errors.NotController,
        errors.LeadershipLost,
        errors.ControllerLogRefused,
        errors.ControllerBusy,
        errors.ControllerTimeout,
    )
}


class RemoteController:
    """The RPC implementation of `Remote`, and the handlers that serve it."""

    def __init__(self, network: RpcNetwork) -> None:
        self._network = network
        self._controller: Controller | None = None
        self.before_join: Callable[[], Awaitable[None]] | None = None
        """Awaited before another broker is registered: an unreplicated controller log becomes a Raft group. Raises OperatingError."""

    def serve(self, controller: Controller) -> None:
        """Register the RPC handlers, which pass commands to `controller`."""
        self._controller = controller
        Method.SUBMIT_COMMAND.serve(self._network, self._submit)
        Method.FORWARD_COMMAND.serve(self._network, self._forward)
        Method.CONTROLLER_LEADER.serve(self._network, self._leader)
        Method.REGISTER_BROKER.serve(self._network, self._register)

    async def submit(self, leader: int, command: Command, timeout_ms: int) -> Decision:
        if leader < 0:
            raise NotController(
                "the controller has no leader: a majority of its voters is down or unreachable"
            )
        if not await self._network.reach(leader):
            raise NotController(f"the controller leader, broker {leader}, is unreachable")
        return await self._call(leader, command, timeout_ms)

    async def relay(self, command: Command, timeout_ms: int) -> Decision:
        refused = NotController("no reachable broker knows the controller leader")
        loop = asyncio.get_running_loop()
        deadline = loop.time() + timeout_ms / 1000
        for node_id in self._neighbors():
            if not await self._network.reach(node_id):
                continue
            callee = await self._leader_known_to(node_id)
            if callee < 0 or not await self._network.has_route(callee):
                continue
            if (left_ms := int((deadline - loop.time()) * 1000)) <= 0:
                break
            try:
                return await self._call(callee, command, left_ms)
            except NotController as error:
                refused = error
        raise refused

    async def _leader_known_to(self, node_id: int) -> int:
        """Return the controller leader according to another broker, or -1. Only Raft announces it, on the direct link."""
        try:
            return await Method.CONTROLLER_LEADER.call(
                self._network, node_id, None, timeout_ms=LOOKUP_TIMEOUT_MS
            )
        except RpcError:
            return -1

    def _neighbors(self) -> list[int]:
        """Return the connected brokers, which may all be on this host, and then the first one at each address."""
        peers = self._network.peers()
        connected = [node_id for node_id in peers if self._network.is_up(node_id)]
        first = {peers[node_id].host: node_id for node_id in sorted(peers, reverse=True)}
        return list(dict.fromkeys((*connected, *first.values())))

    async def _call(self, node_id: int, command: Command, timeout_ms: int) -> Decision:
        encoded = await _run(partial(encode_command, command), takes_long=is_large(command))
        request = CommandRequest(timeout_ms, encoded)
        try:
            response = await Method.SUBMIT_COMMAND.call(
                self._network, node_id, request, timeout_ms=timeout_ms
            )
        except PeerUnreachable as error:
            raise LeadershipLost(
                f"the connection to broker {node_id} was lost; the outcome is unknown"
            ) from error
        except MalformedMessage as error:
            raise LeadershipLost(
                f"malformed response from broker {node_id}; the outcome is unknown"
            ) from error
        except CallTimeout as error:
            raise ControllerTimeout(str(error)) from error
        except RpcError as error:
            raise NotController(str(error)) from error
        return await _run(partial(decode_response, response), takes_long=len(response.result) > BYTES_MAX)

    async def _leader(self, _sender: int, _request: None) -> int:
        return -1 if self._controller is None else self._controller.controller_id

    async def _submit(self, _sender: int, request: CommandRequest) -> CommandResponse:
        return await self._respond(
            request, lambda one, command: one.writer.submit(command, request.timeout_ms)
        )

    async def _forward(self, _sender: int, request: CommandRequest) -> CommandResponse:
        return await self._respond(
            request, lambda one, command: one.route.forward(command, request.timeout_ms)
        )

    async def _register(self, _sender: int, request: CommandRequest) -> CommandResponse:
        async def admit(controller: Controller, command: Command) -> Decision:
            if not isinstance(command, RegisterBroker):
                raise BadCommand("only a registration is accepted here")
            if self.before_join is not None:
                await self.before_join()
            return await controller.route.submit(command, request.timeout_ms)

        return await self._respond(request, admit)

    async def _respond(
        self, request: CommandRequest, execute: Callable[[Controller, Command], Awaitable[Decision]]
    ) -> CommandResponse:
        data = request.command
        command = await _run(partial(decode_command, data), takes_long=len(data) > BYTES_MAX)
        try:
            if self._controller is None:
                raise NotController("this broker is starting")
            decision = await execute(self._controller, command)
            result = await _run(partial(encode_decision, decision), takes_long=is_large(decision))
            return CommandResponse(failed=False, result=result)
        except ControllerError as error:
            body = {"kind": type(error).__name__, "message": str(error)}
            return CommandResponse(failed=True, result=json.dumps(body).encode())


async def _run[T](work: Callable[[], T], *, takes_long: bool) -> T:
    """Call `work` and return its result, in a thread if it `takes_long`."""
    return await asyncio.to_thread(work) if takes_long else work()


def decode_response(response: CommandResponse) -> Decision:
    """Decode a remote decision. Raises the `ControllerError` that was sent, or `LeadershipLost` for an
    invalid response.
    """
    try:
        if not response.failed:
            return decode_decision(response.result)
        body = json.loads(bytes(response.result))
        kind, message = body["kind"], str(body["message"])
    except (BadCommand, ValueError, KeyError, TypeError) as error:
        raise LeadershipLost(f"invalid response from the other broker: {error}") from error
    raise _KINDS.get(kind, ControllerError)(message)
