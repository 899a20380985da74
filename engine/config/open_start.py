"""The starts that keep the Admin API open when Kafka clients must log in, as Redpanda does.

Compose files and test libraries enable SASL, and then create users and read health without a login. rpk recognizes
such a start, and passes the reason to the broker in `VARIABLE`.
"""

import os
from collections.abc import Mapping
from types import MappingProxyType

VARIABLE = "RPK_INTERNAL_OPEN_START"
DEVELOPMENT_CONTAINER, COMPATIBLE = "development-container", "compatible"
OPEN_ADMIN_API: Mapping[str, bool] = MappingProxyType(
    {"admin_api_require_auth": False, "admin_api_anonymous_metrics": True}
)


def is_open_start(environment: Mapping[str, str] = os.environ) -> bool:
    """Return whether a cluster that this broker creates defaults to `OPEN_ADMIN_API`."""
    return environment.get(VARIABLE) in (DEVELOPMENT_CONTAINER, COMPATIBLE)
