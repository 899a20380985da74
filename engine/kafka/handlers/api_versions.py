"""ApiVersions 0-5: lists the supported APIs from the dispatch table (KIP-35).

Implements KIP-511 (the client software name is kept in the session; an unknown version gets
UNSUPPORTED_VERSION in a version 0 response), KIP-584 (features) and KIP-1242 (a client that reached the wrong
broker or cluster must rebootstrap).
"""

import re
from dataclasses import replace
from functools import lru_cache
from typing import TYPE_CHECKING

from engine.kafka.conditions import wrong_broker
from engine.kafka.dispatch import DispatchTable, HotApi
from engine.security.session import NAME_CHARS_MAX
from engine.wire import cold
from engine.wire.api_keys import ApiKey
from engine.wire.api_versions import encode_api_versions_response
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import DecodeError

if TYPE_CHECKING:
    from engine.kafka.call import Call
    from engine.kafka.context import Services
    from engine.wire.cold import Message

VERSIONS = (0, 5)

METADATA_VERSION = 29
"""Kafka's level 4.2-IV1, at which streams groups became generally available. Consoles derive the broker's release
from it. Later levels add features that this broker lacks, such as cordoned log directories.
"""

FEATURES = {
    "group.version": (0, 1),
    "metadata.version": (METADATA_VERSION, METADATA_VERSION),
    "share.version": (0, 1),
    "streams.version": (0, 1),
    "transaction.version": (0, 2),
}
"""Supported features and their (lowest, highest) level.

Level 1 of group.version enables consumer groups (KIP-848), of share.version share groups (KIP-932), and of
streams.version streams groups (KIP-1071). Level 2 of transaction.version enables transaction protocol v2
(KIP-890).
"""

FINALIZED = {name: highest for name, (_, highest) in FEATURES.items()}
"""The level of each feature."""

_SOFTWARE = re.compile(r"[a-zA-Z0-9](?:[a-zA-Z0-9.-]*[a-zA-Z0-9])?", re.ASCII)

REQUEST_BYTES_MAX = 64 * 1024
"""Twice the longest possible client id. Kept small because the request is unauthenticated and decoded on the
event loop.
"""


def _request_error(request: Message, services: Services) -> ErrorCode:
    """Validate the client software name and version, and the expected cluster id and node id (both or neither)."""
    if not all(map(_SOFTWARE.fullmatch, (request.client_software_name, request.client_software_version))):
        return ErrorCode.INVALID_REQUEST
    if (request.cluster_id is None) != (request.node_id == -1):
        return ErrorCode.INVALID_REQUEST
    if request.cluster_id is None:
        return ErrorCode.NONE
    is_intended_broker = (request.cluster_id, request.node_id) == (
        services.controller.cluster_id,
        services.node_id,
    )
    return ErrorCode.NONE if is_intended_broker else ErrorCode.REBOOTSTRAP_REQUIRED


def handle(call: Call) -> None:
    """Respond immediately, and record the client's software in its session."""
    if len(call.frame) > REQUEST_BYTES_MAX:
        raise DecodeError(f"the request has {len(call.frame)} bytes, more than {REQUEST_BYTES_MAX}")
    version = call.api_version
    dispatch = call.services.dispatch
    if not VERSIONS[0] <= version <= VERSIONS[1]:
        ranges = dispatch.advertised()
        call.respond_body(encode_api_versions_response(0, ranges, error_code=ErrorCode.UNSUPPORTED_VERSION))
        return
    name = software_version = ""
    if version >= 3:
        request = cold.decode_request(ApiKey.API_VERSIONS, version, call.frame, call.body_at)
        name, software_version = request.client_software_name, request.client_software_version
        if (error := _request_error(request, call.services)) is not ErrorCode.NONE:
            if (
                error is ErrorCode.REBOOTSTRAP_REQUIRED
                and request.cluster_id == call.services.controller.cluster_id
            ):
                wrong_broker.other_broker_expected(call.connection, call.client_id, request.node_id)
            call.respond_body(encode_api_versions_response(version, (), error_code=error))
            return
    call.connection.replace_session(
        replace(
            call.session,
            client_id=(call.client_id or "")[:NAME_CHARS_MAX],
            software_name=name[:NAME_CHARS_MAX],
            software_version=software_version[:NAME_CHARS_MAX],
        )
    )
    cluster = call.services.controller.state.features
    call.respond_body(_response(version, dispatch, cluster.version))


@lru_cache(maxsize=16)
def _response(version: int, dispatch: DispatchTable, cluster_version: int) -> bytes:
    """Encode the successful response, which is the same for all clients."""
    return encode_api_versions_response(
        version,
        dispatch.advertised(),
        supported_features=FEATURES,
        finalized_features=FINALIZED,
        # Clients accept new levels only with a higher epoch.
        finalized_features_epoch=cluster_version,
    )


API = HotApi(key=ApiKey.API_VERSIONS, versions=VERSIONS, handle=handle, kips=(35, 511, 584, 1242))
