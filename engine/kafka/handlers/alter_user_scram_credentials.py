"""AlterUserScramCredentials 0: creates, updates and deletes users; clients send a salted password, never the password (KIP-554)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.controller.decisions.commands import UserChange, UserOutcome
from engine.controller.errors import ControllerError
from engine.kafka.dispatch import ColdApi
from engine.kafka.handlers.describe_user_scram_credentials import MECHANISM_CODES
from engine.security.scram import derive_credential
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.kafka.context import RequestContext
    from engine.wire.request_types import AlterUserScramCredentialsRequest

_MECHANISM_NAMES = {code: name for name, code in MECHANISM_CODES.items()}


async def handle(request: AlterUserScramCredentialsRequest, context: RequestContext) -> Mapping[str, object]:
    """Apply the changes and return one result per user."""
    changes = []
    unknown = []
    for deletion in request.deletions:
        if mechanism := _MECHANISM_NAMES.get(deletion.mechanism):
            changes.append(UserChange(user=deletion.name, mechanism=mechanism))
        else:
            unknown.append(deletion.name)
    for item in request.upsertions:
        if mechanism := _MECHANISM_NAMES.get(item.mechanism):
            credential = derive_credential(mechanism, item.salted_password, item.salt, item.iterations)
            changes.append(UserChange(user=item.name, credential=credential))
        else:
            unknown.append(item.name)
    refused = [
        UserOutcome(user=name, error=ErrorCode.UNSUPPORTED_SASL_MECHANISM, message="unknown SCRAM mechanism")
        for name in dict.fromkeys(unknown)
    ]
    changes = [change for change in changes if change.user not in unknown]
    outcomes: list[UserOutcome] = []
    if changes:
        try:
            outcomes = await context.services.controller.alter_users(changes)
        except ControllerError as error:
            names = dict.fromkeys(change.user for change in changes)
            outcomes = [UserOutcome(user=name, error=error.code, message=str(error)) for name in names]
    return {
        "throttle_time_ms": 0,
        "results": [
            {"user": item.user, "error_code": item.error, "error_message": item.message}
            for item in (*outcomes, *refused)
        ],
    }


API = ColdApi(
    key=ApiKey.ALTER_USER_SCRAM_CREDENTIALS,
    versions=(0, 0),
    handle=handle,
    kips=(554,),
    deviations=(
        "names with spaces, commas, colons, equals signs or non-ASCII characters return UNACCEPTABLE_CREDENTIAL",
    ),
)
