"""Verifies a producer's partitions with its transaction coordinator, on this broker or another."""

import asyncio
from collections.abc import Collection, Mapping

from engine.client.directory import Directory
from engine.client.errors import UnknownPartition
from engine.coordinator.errors import CoordinatorError
from engine.coordinator.transactions.coordinator import TransactionCoordinator
from engine.coordinator.transactions.messages import AddRequest
from engine.model.ids import TopicPartition
from engine.model.topic_name import TRANSACTION_STATE
from engine.rpc.errors import PeerUnknown, PeerUnreachable, RpcError
from engine.rpc.messages import VerifyTransaction
from engine.rpc.methods import Method
from engine.rpc.network import RpcNetwork
from engine.wire.error_codes import ErrorCode

RESPONSE_TIMEOUT_MS = 5_000
BACKOFFS_S = (0.002, 0.005, 0.01, 0.02, 0.02, 0.02, 0.02)
"""The delays between checks of whether this broker has learned of a new partition."""


class VerificationService:
    """The `TransactionVerifier` implementation, and the server of its RPC. Use it only from the event loop's thread."""

    def __init__(
        self, network: RpcNetwork, coordinator: TransactionCoordinator, directory: Directory
    ) -> None:
        self._network = network
        self._coordinator = coordinator
        self._directory = directory

    def serve(self) -> None:
        """Start serving the requests of other brokers."""
        Method.VERIFY_TRANSACTION.serve(self._network, self._serve_request)

    def verify_locally(
        self,
        transactional_id: str,
        producer_id: int,
        producer_epoch: int,
        partitions: Collection[TopicPartition],
    ) -> Mapping[TopicPartition, ErrorCode] | None:
        partition = self._coordinator.partition_of(transactional_id)
        if (
            partition is None
            or self._directory.find(TRANSACTION_STATE, partition).leader != self._network.identity.node_id
        ):
            return None
        return self._coordinator.verify(_request(transactional_id, producer_id, producer_epoch, partitions))

    async def verify(
        self,
        transactional_id: str,
        producer_id: int,
        producer_epoch: int,
        partitions: Collection[TopicPartition],
        *,
        add: bool,
    ) -> Mapping[TopicPartition, ErrorCode]:
        try:
            partition = await self._coordinator.locate(transactional_id)
            leader = self._directory.find(TRANSACTION_STATE, partition).leader
        except CoordinatorError as error:
            return dict.fromkeys(partitions, error.code)
        if leader < 0:
            return dict.fromkeys(partitions, ErrorCode.COORDINATOR_NOT_AVAILABLE)
        if leader == self._network.identity.node_id:
            request = _request(transactional_id, producer_id, producer_epoch, partitions)
            return await self._handle(request, add=add)
        query = VerifyTransaction(
            transactional_id=transactional_id,
            producer_id=producer_id,
            producer_epoch=producer_epoch,
            partitions=[(entry.topic, entry.partition) for entry in partitions],
            add=add,
        )
        try:
            codes = await Method.VERIFY_TRANSACTION.call(
                self._network, leader, query, timeout_ms=RESPONSE_TIMEOUT_MS
            )
        except PeerUnknown, PeerUnreachable:
            return dict.fromkeys(partitions, ErrorCode.COORDINATOR_NOT_AVAILABLE)
        except RpcError:
            return dict.fromkeys(partitions, ErrorCode.NETWORK_EXCEPTION)
        if len(codes) != len(partitions):
            return dict.fromkeys(partitions, ErrorCode.NETWORK_EXCEPTION)
        return {partition: ErrorCode.of(code) for partition, code in zip(partitions, codes, strict=True)}

    async def _serve_request(self, _sender: int, query: VerifyTransaction) -> list[int]:
        partitions = [TopicPartition(*entry) for entry in query.partitions]
        request = _request(query.transactional_id, query.producer_id, query.producer_epoch, partitions)
        codes = await self._handle(request, add=query.add)
        return [int(codes[partition]) for partition in partitions]

    async def _handle(self, request: AddRequest, *, add: bool) -> Mapping[TopicPartition, ErrorCode]:
        if add:
            return dict.fromkeys(request.partitions, await self._add(request))
        return self._coordinator.verify(request)

    async def _add(self, request: AddRequest) -> ErrorCode:
        """Add partitions to the transaction.

        This broker must know each partition first. Otherwise it could mistake a new partition for a deleted
        one when the transaction ends, and write no marker there.
        """
        backoffs_s = iter(BACKOFFS_S)
        while not all(map(self._is_known, request.partitions)):
            if (backoff_s := next(backoffs_s, None)) is None:
                return ErrorCode.COORDINATOR_NOT_AVAILABLE
            await asyncio.sleep(backoff_s)
        return await self._coordinator.add(request)

    def _is_known(self, partition: TopicPartition) -> bool:
        try:
            self._directory.find(*partition)
        except UnknownPartition:
            return False
        return True


def _request(
    transactional_id: str, producer_id: int, producer_epoch: int, partitions: Collection[TopicPartition]
) -> AddRequest:
    return AddRequest(
        transactional_id=transactional_id,
        producer_id=producer_id,
        producer_epoch=producer_epoch,
        partitions=frozenset(partitions),
    )
