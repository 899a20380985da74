"""Parses and validates the registry's request bodies and parameters."""

import asyncio
import json
from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from typing import NoReturn

from starlette.requests import Request

from engine.base.nesting import NestedTooDeeply, parse_json
from engine.http.body import BodyRefused, read_body
from engine.http.paths import SLASH
from engine.registry import errors
from engine.registry.errors import RegistryError
from engine.registry.large_bodies import LARGE_BODIES
from engine.registry.model import (
    ID_MAX,
    OPTION_TYPES,
    VERSION_MAX,
    Level,
    Mode,
    Options,
    Schema,
    SchemaReference,
    SchemaType,
    plain,
    qualified,
)
from engine.registry.registry import LATEST, SchemaRequest

BODY_BYTES_MAX = 4 << 20
SMALL_BODY_BYTES = 64 << 10
"""Smaller bodies are parsed on the loop thread and bypass the memory budget."""
SUBJECT_CHARS_MAX = 1_000
CONTEXT = "registry.context"
"""Scope key of the context named in the path."""
_TYPES = (
    "application/vnd.schemaregistry.v1+json",
    "application/vnd.schemaregistry+json",
    "application/vnd.schemaregistry.json",
)
CONTENT_TYPES = (*_TYPES, "application/json", "application/octet-stream")


def _size(request: Request) -> int:
    """Return an upper bound of the body's size, from Content-Length if present."""
    length = request.headers.get("content-length", "")
    return min(int(length), BODY_BYTES_MAX) if length.isdecimal() else BODY_BYTES_MAX


async def json_body(request: Request) -> object:
    """Read and parse a JSON body. Raises `RegistryError`."""
    kind = request.headers.get("content-type", "").partition(";")[0].strip().lower()
    if kind not in CONTENT_TYPES:
        raise RegistryError(
            415, f"Content-Type must be {_TYPES[0]} or application/json, not {kind[:100] or 'missing'}"
        )
    try:
        size = _size(request)
        with nullcontext() if size < SMALL_BODY_BYTES else LARGE_BODIES.reserve(size):
            text = bytes(await read_body(request, BODY_BYTES_MAX)) or b"{}"
            # Parsing a large body would block the loop.
            body = _read(text) if len(text) < SMALL_BODY_BYTES else await asyncio.to_thread(_read, text)
    except BodyRefused as refusal:
        raise RegistryError(refusal.status, refusal.message) from None
    except UnicodeEncodeError:
        message = "the body contains a lone surrogate"
        raise RegistryError(errors.INVALID_BODY, message) from None
    except NestedTooDeeply as error:
        raise RegistryError(errors.INVALID_BODY, f"the body is invalid: {error}") from None
    except ValueError as error:
        raise RegistryError(errors.INVALID_BODY, f"the body is not JSON: {str(error)[:200]}") from None
    return body


async def _json(request: Request, known: frozenset[str]) -> Mapping[str, object]:
    body = await json_body(request)
    if not isinstance(body, Mapping):
        raise RegistryError(errors.INVALID_BODY, "the body must be a JSON object")
    unknown = body.keys() - known
    if unknown:
        raise RegistryError(errors.INVALID_BODY, f"Unrecognized field: {sorted(unknown)[0][:100]}")
    return body


def _read(text: bytes) -> object:
    body = parse_json(text, parse_constant=_reject_constant)
    if b"\\u" in text:
        json.dumps(body, ensure_ascii=False).encode()  # rejects lone surrogates, which cannot be stored
    return body


def _reject_constant(name: str) -> NoReturn:
    raise ValueError(f"{name} is not a valid JSON number")


_SCHEMA = frozenset(
    {"schema", "schemaType", "references", "id", "version", "metadata", "ruleSet", "subject", "guid"}
)
"""With `subject` and `guid`, a version can be sent back as it was fetched."""


async def parse_schema_body(request: Request) -> SchemaRequest:
    """Parse the schema in the body. Raises `RegistryError`."""
    body = await _json(request, _SCHEMA)
    text, kind = body.get("schema"), body.get("schemaType")
    if not isinstance(text, str) or not text.strip():
        raise RegistryError(errors.INVALID_SCHEMA, "Empty schema")
    if kind not in (None, "", *SchemaType):
        raise RegistryError(
            errors.INVALID_BODY, f"Invalid schema type {str(kind)[:100]}. Valid types: AVRO, PROTOBUF, JSON"
        )
    references = body.get("references") or []
    if not isinstance(references, list):
        raise RegistryError(errors.INVALID_BODY, "references must be a list")
    return SchemaRequest(
        Schema(
            SchemaType(str(kind or "AVRO")),
            text,
            tuple(_reference(each) for each in references),
            _object(body, "metadata"),
            _object(body, "ruleSet"),
        ),
        _positive(body, "id", ID_MAX),
        _positive(body, "version", VERSION_MAX),
        flag(request, "normalize"),
    )


def _reference(value: object) -> SchemaReference:
    match value:
        case {"name": str(name), "subject": str(subject), "version": int(version)} if not isinstance(
            version, bool
        ) and (version == -1 or 0 < version <= VERSION_MAX):
            return SchemaReference(name, plain(subject), version)
    raise RegistryError(errors.INVALID_BODY, "a reference needs name, subject and version")


def _object(body: Mapping[str, object], name: str) -> str | None:
    value = body.get(name)
    if value is None:
        return None
    if not isinstance(value, Mapping):
        raise RegistryError(errors.INVALID_BODY, f"{name} must be an object")
    try:
        return json.dumps(value, separators=(",", ":"), ensure_ascii=False, allow_nan=False)
    except ValueError:
        raise RegistryError(errors.INVALID_BODY, f"{name} has a number that is too large") from None


def _positive(body: Mapping[str, object], name: str, maximum: int) -> int | None:
    value = body.get(name)
    if value in (None, -1, 0) and value is not False:
        return None
    if not isinstance(value, int) or isinstance(value, bool) or not 0 < value <= maximum:
        raise RegistryError(errors.INVALID_BODY, f"{name} must be a number from 1 to {maximum}")
    return value


async def parse_config_body(request: Request) -> tuple[Level | None, Options]:
    """Parse the compatibility level and options; the level may be omitted if there are options. Raises
    `RegistryError`.
    """
    body = await _json(request, frozenset({"compatibility", "compatibilityLevel", *OPTION_TYPES}))
    options = {name: _option(name, body[name]) for name in OPTION_TYPES if name in body}
    # GET calls it compatibilityLevel, and clients send back what they fetched.
    value = body.get("compatibility", body.get("compatibilityLevel") if options else None)
    return (None if value is None and options else _level(value)), options


def _option(name: str, value: object) -> object:
    """Validate an option's value. None or an empty string removes the option."""
    if value is None or value == "":
        return None
    if OPTION_TYPES[name] is bool:
        if str(value).lower() not in ("true", "false"):
            raise RegistryError(errors.INVALID_BODY, f"{name} must be true or false")
        return str(value).lower() == "true"
    if not isinstance(value, str) or len(value) > SUBJECT_CHARS_MAX or not value.isprintable():
        raise RegistryError(
            errors.INVALID_BODY, f"{name} must have at most {SUBJECT_CHARS_MAX} printable characters"
        )
    return value


def _level(value: object) -> Level:
    if not isinstance(value, str) or value.upper() not in Level.__members__:
        raise RegistryError(
            errors.INVALID_LEVEL, f"Invalid compatibility level. Valid values are {', '.join(Level)}"
        )
    return Level(value.upper())


async def parse_mode_body(request: Request) -> Mode:
    """Parse the mode in the body. Raises `RegistryError`."""
    value = (await _json(request, frozenset({"mode"}))).get("mode")
    if not isinstance(value, str) or value.upper() not in Mode.__members__:
        raise RegistryError(errors.INVALID_MODE, f"Invalid mode. Valid values are {', '.join(Mode)}")
    return Mode(value.upper())


def check_subject(name: str) -> None:
    """Raise `RegistryError` if `name` is not a valid subject."""
    if not name or len(name) > SUBJECT_CHARS_MAX or not name.isprintable():
        raise RegistryError(
            errors.INVALID_SUBJECT, f"Invalid subject: 1 to {SUBJECT_CHARS_MAX} printable characters"
        )


def subject_of(request: Request) -> str:
    """Return the subject in the path, qualified with its context. Raises `RegistryError`."""
    name = str(request.path_params["subject"]).replace(SLASH, "/")
    check_subject(name)
    return plain(qualified(request.scope.get(CONTEXT, "."), name))


def version_of(request: Request) -> int:
    """Return the version in the path, or `LATEST`. Raises `RegistryError`."""
    text = str(request.path_params["version"])
    if text in ("latest", "-1"):
        return LATEST
    if not (text.isascii() and text.isdecimal() and len(text) <= 10 and 0 < int(text) <= VERSION_MAX):
        raise RegistryError(
            errors.INVALID_VERSION,
            f"The specified version '{text[:100]}' is not a valid version id. Allowed values are between [1, 2^31-1] and the"
            ' string "latest"',
        )
    return int(text)


def flag(request: Request, name: str) -> bool:
    """Return a case-insensitive boolean query parameter, False if missing. Raises `RegistryError`."""
    text = request.query_params.get(name, "false").lower()
    if text not in ("true", "false", "1", "0", ""):
        raise RegistryError(errors.INVALID_BODY, f"Parameter {name} must be true or false")
    return text in ("true", "1", "")


def deleted_only(request: Request) -> bool:
    """Return the parameter `deletedOnly`, or `deleted_only` from Confluent's Python client. Raises `RegistryError`."""
    return flag(request, "deletedOnly") or flag(request, "deleted_only")


def page[Item](request: Request, items: Sequence[Item]) -> list[Item]:
    """Apply the `offset` and `limit` parameters; a limit that is not positive means none. Raises `RegistryError`."""
    offset, limit = _integer(request, "offset"), _integer(request, "limit")
    if offset < 0:
        raise RegistryError(errors.INVALID_BODY, "Parameter offset must not be negative")
    return list(items[offset : offset + limit if limit > 0 else None])


def _integer(request: Request, name: str) -> int:
    text = request.query_params.get(name) or "0"
    if not (text.isascii() and text.removeprefix("-").isdecimal() and len(text) <= 20):
        raise RegistryError(errors.INVALID_BODY, f"Parameter {name} must be an integer")
    return int(text)
