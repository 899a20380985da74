"""UpdateFeatures 0-2 (KIP-584, KIP-1022): accepts the current feature levels and rejects any others."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.kafka.dispatch import ColdApi
from engine.kafka.handlers.api_versions import FINALIZED
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.kafka.context import RequestContext
    from engine.wire.request_types import UpdateFeaturesRequest


async def handle(request: UpdateFeaturesRequest, context: RequestContext) -> Mapping[str, object]:
    """Confirm the requested levels, or reject the whole request if any differs from the finalized level."""
    reasons = (_refusal(update) for update in request.feature_updates)
    refusal = next(filter(None, reasons), None)
    code = ErrorCode.NONE if refusal is None else ErrorCode.INVALID_UPDATE_VERSION
    confirmed = request.feature_updates if refusal is None else ()
    return {
        "throttle_time_ms": 0,
        "error_code": code,
        "error_message": refusal,
        "results": [
            {"feature": update.feature, "error_code": code, "error_message": None} for update in confirmed
        ],
    }


def _refusal(update: UpdateFeaturesRequest.FeatureUpdates) -> str | None:
    name, requested = update.feature, update.max_version_level
    if name not in FINALIZED:
        return f"unknown feature {name!r}; supported: {', '.join(FINALIZED)}"
    level = FINALIZED[name]
    if requested == level:
        return None
    return f"{name} stays at {level}: feature levels are determined by the release that all brokers run"


API = ColdApi(
    key=ApiKey.UPDATE_FEATURES,
    versions=(0, 2),
    handle=handle,
    kips=(584, 1022),
    deviations=(
        "feature levels are raised automatically and never lowered",
        "the feature metadata.version, which consoles show as the broker's version, is 4.2-IV1",
        "timeout_ms, validate_only, allow_downgrade and upgrade_type are ignored, because no request changes a level",
    ),
)
