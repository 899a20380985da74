"""DescribeUserScramCredentials 0: the SCRAM mechanisms and iteration counts of users, without secrets (KIP-554)."""

from collections import Counter
from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.kafka.dispatch import ColdApi
from engine.kafka.large_messages import Rows, expect_elements
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.kafka.context import RequestContext
    from engine.security.scram import ScramCredential
    from engine.wire.request_types import DescribeUserScramCredentialsRequest

MECHANISM_CODES = {"SCRAM-SHA-256": 1, "SCRAM-SHA-512": 2}


async def handle(
    request: DescribeUserScramCredentialsRequest, context: RequestContext
) -> Mapping[str, object]:
    """Describe the requested users, or all users if the request lists none."""
    await expect_elements(context, len(request.users or context.services.controller.users.by_name))
    users = context.services.controller.users.by_name
    requested = Counter(user.name for user in request.users or ()) or Counter(list(users))
    return {
        "throttle_time_ms": 0,
        "error_code": 0,
        "error_message": None,
        "results": Rows(
            _described, list(requested), [users.get(name) for name in requested], list(requested.values())
        ),
    }


def _described(
    name: str, credentials: Mapping[str, ScramCredential] | None, count: int
) -> Mapping[str, object]:
    code, message = ErrorCode.NONE, None
    if count > 1:
        code, message = ErrorCode.DUPLICATE_RESOURCE, "the request names the user more than once"
    elif credentials is None:
        code, message = ErrorCode.RESOURCE_NOT_FOUND, f"user {name[:300]} does not exist"
    return {
        "user": name,
        "error_code": code,
        "error_message": message,
        "credential_infos": [
            {"mechanism": MECHANISM_CODES[credential.mechanism], "iterations": credential.iterations}
            for credential in credentials.values()
        ]
        if credentials is not None and code is ErrorCode.NONE
        else [],
    }


API = ColdApi(key=ApiKey.DESCRIBE_USER_SCRAM_CREDENTIALS, versions=(0, 0), handle=handle, kips=(554,))
