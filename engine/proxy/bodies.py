"""Parses and validates the proxy's requests: media types, parameters and bodies."""

from collections.abc import Collection, Mapping, Sequence
from typing import Any

from starlette.requests import Request

from engine.base.nesting import parse_json
from engine.config.proxy_config import ProxyClientConfig
from engine.http.paths import SLASH
from engine.model.topic_name import topic_name_error
from engine.proxy.consumer import Committed, Options
from engine.proxy.errors import (
    BAD_PARAMETER,
    INVALID_BODY,
    NOT_ACCEPTABLE,
    UNSUPPORTED_TYPE,
    ProxyError,
)
from engine.proxy.reading import EARLIEST, LATEST, TopicPartition
from engine.proxy.records import CONTROL, Format
from engine.proxy.streams import Tail, offsets_of

NAME_CHARS_MAX = 500
PATTERN_CHARS_MAX = 10_000
METADATA_CHARS_MAX = 4_096
ENTRIES_MAX = 1_000
"""Maximum number of topics or partitions in a request."""
CONTROL_BYTES_MAX = 1 << 20
"""Size limit for bodies that contain no records."""
TIMEOUT_MS_MAX = 30_000
BYTES_MAX = 8 << 20
NUMBER_MAX = 2**63 - 1
_LIST_KEYS = ("partitions", "offsets")
"""The keys that may hold a body's list; Confluent's clients use the second for entries with offsets."""
_WILDCARD_TYPES = ("*/*", "application/*")
_FORMATS = {form.value: form for form in Format}


def _types(header: str) -> list[str]:
    return [each.partition(";")[0].strip().lower() for each in header.split(",")]


def accepts_control(request: Request) -> None:
    """Raise `ProxyError` if the Accept header excludes the media type of responses without records."""
    header = request.headers.get("accept", "").strip()
    if header and not {CONTROL, "application/json", *_WILDCARD_TYPES}.intersection(_types(header)):
        raise ProxyError(NOT_ACCEPTABLE, f"the response type is {CONTROL}, which the Accept header excludes")


def accepted_format(request: Request, default_format: Format | None = None) -> Format:
    """Return the record format that Accept selects, or `default_format` for a wildcard. Raises `ProxyError` if there is none."""
    for each in _types(request.headers.get("accept", "*/*")):
        if each in _FORMATS:
            return _FORMATS[each]
        if each in _WILDCARD_TYPES and default_format is not None:
            return default_format
    raise ProxyError(NOT_ACCEPTABLE, f"the Accept header must name one of {', '.join(_FORMATS)}")


def _content_type(request: Request) -> str:
    return _types(request.headers.get("content-type", ""))[0]


def request_format(request: Request) -> Format:
    """Return the record format given by Content-Type. Raises `ProxyError`."""
    record_format = _FORMATS.get(_content_type(request))
    if record_format is None:
        raise ProxyError(
            UNSUPPORTED_TYPE,
            f"Content-Type must be one of {', '.join(_FORMATS)}; records with schemas are written through a Kafka client",
        )
    return record_format


def _json(request: Request, body: bytes, known: Collection[str]) -> Mapping[str, Any]:
    """Parse the body as a JSON object with only `known` keys; empty if there is no body. Raises `ProxyError`."""
    kind = _content_type(request)
    if kind not in (CONTROL, *_FORMATS) and (body or kind):  # many examples send a record media type here
        raise ProxyError(UNSUPPORTED_TYPE, f"Content-Type must be {CONTROL}, not {kind[:100] or 'missing'}")
    if len(body) > CONTROL_BYTES_MAX:
        raise ProxyError(413, f"the body is larger than {CONTROL_BYTES_MAX} bytes")
    if not body.strip():
        return {}
    try:
        document = parse_json(body)
    except ValueError as error:
        raise ProxyError(INVALID_BODY, f"the body is not JSON: {str(error)[:200]}") from None
    if not isinstance(document, Mapping):
        raise ProxyError(INVALID_BODY, "the body must be a JSON object")
    unknown = sorted(document.keys() - set(known))
    if unknown:
        raise ProxyError(
            INVALID_BODY,
            f"unknown key {unknown[0][:100]!r}; valid keys: {', '.join(sorted(known)) or 'none'}",
        )
    return document


def no_body(request: Request, body: bytes) -> None:
    """Raise `ProxyError` unless the body is absent or an empty object."""
    _json(request, body, ())


def name(request: Request, parameter: str) -> str:
    """Return a validated path parameter. Raises `ProxyError`."""
    value = str(request.path_params[parameter]).replace(SLASH, "/")
    return _name(value, parameter, BAD_PARAMETER)


def _name(unchecked: str, label: str, code: int) -> str:
    if not unchecked or len(unchecked) > NAME_CHARS_MAX or not unchecked.isprintable():
        raise ProxyError(code, f"{label} must have 1 to {NAME_CHARS_MAX} printable characters")
    return unchecked


def number(text: object, label: str, minimum: int = 0, maximum: int = NUMBER_MAX) -> int:
    """Parse an integer within the given range. Raises `ProxyError`."""
    digits = str(text)
    if len(digits) <= 20 and digits.isascii() and digits.removeprefix("-").isdecimal():
        value = int(digits)
        if minimum <= value <= maximum:
            return value
    raise ProxyError(
        BAD_PARAMETER, f"{label} must be a number from {minimum} to {maximum}, not {digits[:100]!r}"
    )


def parameter(request: Request, label: str, default: int | None = None) -> int:
    """Return an integer query parameter, which is required unless it has a default. Raises `ProxyError`."""
    text = request.query_params.get(label)
    if text is None:
        if default is None:
            raise ProxyError(BAD_PARAMETER, f"the parameter {label} is missing")
        return default
    return number(text, f"the parameter {label}")


def bounds(request: Request, timeout_ms: int | None, max_bytes: int | None) -> tuple[int, int]:
    """Return the `timeout` and `max_bytes` parameters, capped at the proxy's limits. Raises `ProxyError`."""
    return (
        min(parameter(request, "timeout", timeout_ms), TIMEOUT_MS_MAX),
        min(parameter(request, "max_bytes", max_bytes), BYTES_MAX),
    )


# ---- consumers

_OPTIONS = (
    "name",
    "format",
    "auto.offset.reset",
    "auto.commit.enable",
    "fetch.min.bytes",
    "consumer.request.timeout.ms",
)


def options(request: Request, body: bytes, settings: ProxyClientConfig) -> tuple[str | None, Options]:
    """Parse the name and options of a new consumer. Raises `ProxyError`."""
    fields = _json(request, body, _OPTIONS)

    def choice(key: str, default: str, known: Mapping[str, Any]) -> Any:  # noqa: ANN401  # one of the values
        text = str(fields.get(key, default)).lower()
        if text not in known:
            raise ProxyError(INVALID_BODY, f"{key} must be one of {', '.join(known)}, not {text[:100]!r}")
        return known[text]

    def at_most(key: str, default: int, maximum: int) -> int:
        value = number(fields.get(key, default), key, -1)
        return default if value < 0 else min(value, maximum)

    raw_name = fields.get("name")
    parsed = Options(
        format=choice("format", "", {"json": Format.JSON, "binary": Format.BINARY, "": None}),
        reset=choice("auto.offset.reset", "earliest", {"earliest": EARLIEST, "latest": LATEST}),
        auto_commit=choice("auto.commit.enable", "false", {"false": False, "true": True}),
        min_bytes=at_most("fetch.min.bytes", settings.consumer_request_min_bytes, BYTES_MAX),
        request_timeout_ms=at_most(
            "consumer.request.timeout.ms", settings.consumer_request_timeout_ms, TIMEOUT_MS_MAX
        ),
    )
    if raw_name is not None and not isinstance(raw_name, str):
        raise ProxyError(INVALID_BODY, "name must be a string")
    return (None if raw_name is None else _name(raw_name, "name", INVALID_BODY)), parsed


def subscription(request: Request, body: bytes) -> frozenset[str] | str:
    """Parse a subscription's topics or pattern. Raises `ProxyError`."""
    fields = _json(request, body, ("topics", "topic_pattern"))
    pattern = fields.get("topic_pattern")
    if pattern is not None:
        if fields.get("topics"):
            raise ProxyError(
                INVALID_BODY, "topics and topic_pattern are mutually exclusive: send one of them"
            )
        if (
            not isinstance(pattern, str)
            or not 0 < len(pattern) <= PATTERN_CHARS_MAX
            or not pattern.isprintable()
        ):
            raise ProxyError(
                INVALID_BODY, f"topic_pattern must have 1 to {PATTERN_CHARS_MAX} printable characters"
            )
        return pattern
    topics = fields.get("topics")
    if not isinstance(topics, list) or not 0 < len(topics) <= ENTRIES_MAX:
        raise ProxyError(INVALID_BODY, f'the body must be {{"topics": [names]}}, with {ENTRIES_MAX} at most')
    return frozenset(_topic(topic) for topic in topics)


def _topic(unchecked: object) -> str:
    problem = topic_name_error(unchecked) if isinstance(unchecked, str) else "the name of a topic is missing"
    if problem is not None:
        raise ProxyError(INVALID_BODY, problem)
    return str(unchecked)


def topic_partitions(request: Request, body: bytes) -> Sequence[TopicPartition] | None:
    """Parse a list of partitions; None if there is no body. Raises `ProxyError`."""
    fields = _json(request, body, _LIST_KEYS)
    return list(dict.fromkeys(_topic_partition(each) for each in _entries(fields))) if fields else None


def offsets(request: Request, body: bytes) -> Mapping[TopicPartition, int] | None:
    """Parse offsets by partition; None if there is no body. Raises `ProxyError`."""
    fields = _json(request, body, _LIST_KEYS)
    return (
        {_topic_partition(each): number(each.get("offset"), "offset") for each in _entries(fields)}
        if fields
        else None
    )


def commits(request: Request, body: bytes) -> Sequence[Committed] | None:
    """Parse the offsets to commit; None if there is no body. Raises `ProxyError`.

    Redpanda's form, `partitions`, gives the next offset to read. Confluent's, `offsets`, gives the last
    offset processed.
    """
    fields = _json(request, body, _LIST_KEYS)
    if not fields:
        return None
    step = 1 if "offsets" in fields else 0
    committed = [
        Committed(
            _topic_partition(each),
            number(each.get("offset"), "offset", -step, NUMBER_MAX - step) + step,
            _metadata(each),
        )
        for each in _entries(fields)
    ]
    return list({each.tp: each for each in committed}.values())


def _metadata(entry: Mapping[str, Any]) -> str:
    metadata = entry.get("metadata")
    if metadata is None:
        return ""
    if not isinstance(metadata, str) or len(metadata) > METADATA_CHARS_MAX:
        raise ProxyError(
            INVALID_BODY, f"metadata must be a string of at most {METADATA_CHARS_MAX} characters"
        )
    return metadata.encode("utf-8", "replace").decode()


def _entries(fields: Mapping[str, Any]) -> Sequence[Mapping[str, Any]]:
    """Return the entries of the body's only list."""
    entries = next(iter(fields.values())) if len(fields) == 1 else None
    if not isinstance(entries, list) or not all(isinstance(entry, Mapping) for entry in entries):
        raise ProxyError(INVALID_BODY, "the body must have one list of objects, partitions")
    if len(entries) > ENTRIES_MAX:
        raise ProxyError(INVALID_BODY, f"the list has more than {ENTRIES_MAX} entries")
    return entries


def _topic_partition(entry: Mapping[str, Any]) -> TopicPartition:
    return _topic(entry.get("topic")), number(entry.get("partition"), "partition", 0, 2**31 - 1)


# ---- streams

_NAMED_POSITIONS = {"beginning": EARLIEST, "earliest": EARLIEST, "end": LATEST, "latest": LATEST}


def tail(request: Request, topic: str, partition_count: int) -> tuple[Tail, int | Mapping[int, int]]:
    """Parse a stream's selection and start: a timestamp, `EARLIEST`, `LATEST` or offsets. Raises `ProxyError`."""
    query = request.query_params
    unknown = sorted(query.keys() - {"partition", "offset", "timestamp", "format", "last_event_id"})
    if unknown:
        raise ProxyError(BAD_PARAMETER, f"unknown parameter {unknown[0][:100]!r}")
    selected = {
        number(each, "the parameter partition", 0, partition_count - 1) for each in query.getlist("partition")
    }
    form = query.get("format", "text")
    if form not in ("text", "binary"):
        raise ProxyError(BAD_PARAMETER, f"the parameter format must be text or binary, not {form[:100]!r}")
    selection = Tail(topic, selected or range(partition_count), not selected, form == "binary")
    last = request.headers.get("last-event-id") or query.get("last_event_id")
    if last:
        return selection, offsets_of(last)
    if "timestamp" in query:
        return selection, parameter(request, "timestamp")
    text = query.get("offset", "end")
    if text in _NAMED_POSITIONS:
        return selection, _NAMED_POSITIONS[text]
    offset = number(text, "the parameter offset")
    if len(selection.partitions) > 1:
        raise ProxyError(
            BAD_PARAMETER,
            "an offset belongs to one partition: name it, as partition=0, or write beginning or end",
        )
    return selection, dict.fromkeys(selection.partitions, offset)
