"""Request bodies: limited in size, and parsed as JSON whatever their content type, because rpk also sends raw bodies."""

import msgspec
from starlette.requests import Request

from engine.admin.errors import ApiError
from engine.base.nesting import parse_json
from engine.http.body import read_body

BODY_BYTES_MAX = 1_048_576


async def read_json(request: Request) -> object:
    """Return the body's JSON value."""
    received = await read_body(request, BODY_BYTES_MAX)
    try:
        return parse_json(received)
    except ValueError as error:
        raise ApiError(400, f"JSON parse error: {str(error)[:200]}") from None


async def read_as[Body](request: Request, schema: type[Body]) -> Body:
    """Return the body, validated against `schema`."""
    return validate(await read_json(request), schema)


def validate[Body](value: object, schema: type[Body]) -> Body:
    """Convert a JSON value to `schema`. Raises `ApiError` 400."""
    try:
        return msgspec.convert(value, schema)
    except (msgspec.ValidationError, UnicodeError) as error:
        raise schema_error(str(error)[:300]) from None


def schema_error(reason: str) -> ApiError:
    """Build the error for JSON of the wrong shape."""
    return ApiError(400, f"JSON request body does not conform to schema: {reason}")
