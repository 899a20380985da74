"""InitProducerId 0-5: ids for idempotent producers, and epochs for transactional ones (KIP-98, KIP-360,
KIP-588).

Without a transactional id, every request gets a new producer id at epoch 0. If transactions are unavailable,
clients normally learn that from FindCoordinator. Here they get TRANSACTIONAL_ID_AUTHORIZATION_FAILED, the
only error that every client treats as fatal (librdkafka retries any other until its timeout).
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.controller.errors import ControllerError
from engine.coordinator.conditions import NO_PRODUCER_IDS
from engine.coordinator.transactions.messages import InitRequest
from engine.kafka.conditions.features import IDEMPOTENCE_DISABLED, TRANSACTIONS_UNAVAILABLE
from engine.kafka.conditions.rejection import describe_client
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.kafka.transaction_check import producer_error
from engine.model.ids import NO_PRODUCER
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.controller.runtime import Controller
    from engine.wire.request_types import InitProducerIdRequest


NO_EPOCH = -1
FENCED_FROM = 4


async def handle(request: InitProducerIdRequest, context: RequestContext) -> Mapping[str, object]:
    """Allocate a new producer id."""
    controller: Controller = context.services.controller
    if request.transactional_id == "":
        return _response(ErrorCode.INVALID_REQUEST)
    if (request.producer_id == NO_PRODUCER) != (request.producer_epoch == NO_EPOCH):
        return _response(ErrorCode.INVALID_REQUEST)
    if request.transactional_id is not None:
        return await _transactional(request.transactional_id, request, context)
    if context.services.cluster_config.get("enable_idempotence") is False:
        IDEMPOTENCE_DISABLED.report(
            "", f"{describe_client(context.session, context.client_id)} requested a producer id"
        )
        return _response(ErrorCode.UNSUPPORTED_VERSION)
    try:
        producer_id = await controller.next_producer_id()
    except ControllerError as error:
        NO_PRODUCER_IDS.report("", f"cannot allocate a producer id for client {context.client_id!r}: {error}")
        return _response(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    NO_PRODUCER_IDS.clear()
    return _response(ErrorCode.NONE, producer_id, 0)


async def _transactional(
    transactional_id: str, request: InitProducerIdRequest, context: RequestContext
) -> Mapping[str, object]:
    coordinator = context.services.transaction_coordinator
    if (reason := coordinator.refusal()) is not None:
        TRANSACTIONS_UNAVAILABLE.report(
            "", f"{describe_client(context.session, context.client_id)}: {reason}"
        )
        return _response(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
    result = await coordinator.init(
        InitRequest(
            transactional_id=transactional_id,
            timeout_ms=request.transaction_timeout_ms,
            producer_id=request.producer_id,
            producer_epoch=request.producer_epoch,
        )
    )
    error = producer_error(result.error, supports_producer_fenced=context.api_version >= FENCED_FROM)
    return _response(error, result.producer_id, result.producer_epoch)


def _response(
    code: ErrorCode, producer_id: int = NO_PRODUCER, producer_epoch: int = NO_EPOCH
) -> Mapping[str, object]:
    return {
        "throttle_time_ms": 0,
        "error_code": code,
        "producer_id": producer_id,
        "producer_epoch": producer_epoch,
    }


API = ColdApi(
    key=ApiKey.INIT_PRODUCER_ID,
    versions=(0, 5),
    handle=handle,
    kips=(98, 360, 588, 890),
)
