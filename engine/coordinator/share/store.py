"""Reads and writes share-partition state at the group's coordinator, on this broker or another."""

from collections.abc import Callable
from itertools import count

from engine.coordinator.errors import CoordinatorError
from engine.coordinator.groups.coordinator import GroupCoordinator
from engine.coordinator.groups.share.records import StateKey
from engine.coordinator.groups.share.state import Run, ShareState
from engine.rpc.errors import PeerUnknown, PeerUnreachable, RpcError
from engine.rpc.messages import ShareProgress, ShareProgressRequest, ShareProgressResponse
from engine.rpc.methods import Method
from engine.rpc.network import RpcNetwork
from engine.wire.error_codes import ErrorCode

RESPONSE_TIMEOUT_MS = 7_000
"""The RPC timeout, which exceeds the coordinator's write timeout."""


class ShareStateStore:
    """The client and server of the share-partition state RPC. Use it only from the event loop's thread."""

    def __init__(
        self, network: RpcNetwork, coordinator: GroupCoordinator, leader_of: Callable[[int], int]
    ) -> None:
        """`leader_of` returns the broker that leads a partition of `__consumer_offsets`, or -1 if there is none."""
        self._network = network
        self._coordinator = coordinator
        self._leader_of = leader_of
        self._numbers = count(1)

    def serve(self) -> None:
        """Start serving the requests of other brokers."""
        Method.SHARE_PROGRESS.serve(self._network, self._serve_request)

    async def open(self, key: StateKey, leader_epoch: int) -> ShareState:
        """Return the stored state, and fence leaders of earlier epochs. Raises `CoordinatorError`."""
        response = await self._send(self._request(key, leader_epoch, None))
        if response.code or response.progress is None:
            raise CoordinatorError(ErrorCode.of(response.code or ErrorCode.UNKNOWN_SERVER_ERROR))
        return _state(response.progress)

    async def store(self, key: StateKey, state: ShareState) -> ErrorCode:
        """Store the state. After any error other than fencing, it is unknown whether it was stored."""
        response = await self._send(self._request(key, state.leader_epoch, _progress(state)))
        return ErrorCode.of(response.code)

    def _request(
        self, key: StateKey, leader_epoch: int, progress: ShareProgress | None
    ) -> ShareProgressRequest:
        return ShareProgressRequest(
            group_id=key.group_id,
            topic_id=key.topic_id,
            partition=key.partition,
            leader_epoch=leader_epoch,
            progress=progress,
            number=next(self._numbers),
        )

    async def _send(self, request: ShareProgressRequest) -> ShareProgressResponse:
        try:
            leader = self._leader_of(await self._coordinator.locate(request.group_id))
        except CoordinatorError as error:
            return ShareProgressResponse(code=error.code)
        if leader < 0:
            return ShareProgressResponse(code=ErrorCode.COORDINATOR_NOT_AVAILABLE)
        if leader == self._network.identity.node_id:
            return await self._handle(request)
        try:
            return await Method.SHARE_PROGRESS.call(
                self._network, leader, request, timeout_ms=RESPONSE_TIMEOUT_MS
            )
        except PeerUnknown, PeerUnreachable:
            return ShareProgressResponse(code=ErrorCode.COORDINATOR_NOT_AVAILABLE)
        except RpcError:
            return ShareProgressResponse(code=ErrorCode.NETWORK_EXCEPTION)

    async def _serve_request(self, _sender: int, request: ShareProgressRequest) -> ShareProgressResponse:
        return await self._handle(request)

    async def _handle(self, request: ShareProgressRequest) -> ShareProgressResponse:
        key = StateKey(request.group_id, request.topic_id, request.partition)
        if request.progress is not None:
            code = await self._coordinator.store_share_state(key, _state(request.progress), request.number)
            return ShareProgressResponse(code=code)
        opened = await self._coordinator.open_share_state(key, request.leader_epoch)
        progress = None if opened.state is None else _progress(opened.state)
        return ShareProgressResponse(code=opened.error, progress=progress)


def _progress(state: ShareState) -> ShareProgress:
    return ShareProgress(
        epoch=state.epoch,
        leader_epoch=state.leader_epoch,
        start=state.start,
        runs=[(run.first, run.last, run.state, run.deliveries) for run in state.runs],
    )


def _state(progress: ShareProgress) -> ShareState:
    runs = tuple(Run(*row) for row in progress.runs)
    return ShareState(progress.epoch, progress.leader_epoch, progress.start, runs)
