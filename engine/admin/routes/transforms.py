"""Data transforms, with Redpanda's routes. A deploy's body is a JSON object followed directly by the code."""

import json
from collections.abc import Iterable

from msgspec import Struct
from starlette.requests import Request

from engine.admin.access import AdminAccess
from engine.admin.body import read_as, schema_error, validate
from engine.admin.errors import ApiError
from engine.admin.query import flag
from engine.admin.routing import Routes
from engine.admin.services.transforms import NewTransform, TransformService, Variable, as_pairs
from engine.base.dry_run import is_dry_run
from engine.base.nesting import check_depth
from engine.config.cluster_config import SECRET_SHOWN
from engine.controller.decisions.commands import ChangeTransform
from engine.controller.tables.transforms import Transform
from engine.http.body import read_body
from engine.rpc.messages import TransformStatus

HEAD_BYTES_MAX = 2 * 2**20
"""Limit of the JSON before the code: 128 variables of the maximum length, with every character escaped."""

routes = Routes()


class Metadata(Struct, forbid_unknown_fields=True):
    """Changes to a deployed transform; None keeps the current value."""

    is_paused: bool | None = None
    env: list[Variable] | None = None
    compression: str | None = None
    skip_deleted_input: bool = False
    """Continue after records that were deleted before the transform read them. Not in Redpanda."""


def _split(body: bytearray) -> tuple[NewTransform, bytes]:
    """Split a deploy's body into its settings and its code."""
    text = bytes(body[:HEAD_BYTES_MAX]).decode("utf-8", "surrogateescape")
    try:
        fields, end = json.JSONDecoder().raw_decode(text, len(text) - len(text.lstrip()))
        check_depth(text[:end])
    except (ValueError, RecursionError) as error:
        raise ApiError(400, f"JSON parse error: {str(error)[:200]}") from None
    if not isinstance(fields, dict):
        raise schema_error("an object is expected before the code")
    new = validate({**fields, "environment": fields.get("environment") or []}, NewTransform)
    return new, bytes(body[len(text[:end].encode("utf-8", "surrogateescape")) :])


def _status_json(node_id: int, status: TransformStatus, *, secrets: bool) -> dict[str, object]:
    _, partition, state, lag, error, offset, line = status
    fields: dict[str, object] = {"node_id": node_id, "partition": partition, "status": state, "lag": lag}
    if error:
        fields["error"] = error if secrets else SECRET_SHOWN
        if offset >= 0:
            fields["offset"] = offset
        if line:
            fields["line"] = line
    return fields


def _transform_json(
    transform: Transform, statuses: Iterable[tuple[int, TransformStatus]], *, secrets: bool
) -> dict[str, object]:
    """Format a transform. `secrets` shows variable values (often passwords) and errors (which often quote a record)."""
    return {
        "name": transform.name,
        "input_topic": transform.input_topic,
        "output_topics": transform.output_topics,
        "status": [_status_json(node_id, status, secrets=secrets) for node_id, status in statuses],
        "environment": [
            {"key": key, "value": value if secrets else SECRET_SHOWN} for key, value in transform.environment
        ],
        "compression": transform.compression,
        "language": transform.language,
        "code_sha256": transform.code.sha256,
        "on_error": transform.on_error,
        "dead_letter_topic": transform.dead_letter,
        "allowed_hosts": transform.allowed_hosts,
        "is_paused": transform.paused,
        "on_write": transform.on_write,
    }


@routes.add("GET", "/v1/transform")
async def list_transforms(request: Request, transforms: TransformService, access: AdminAccess) -> object:
    """List the data transforms with their status on each partition."""
    secrets = access.is_superuser(request.scope)
    return [_transform_json(*each, secrets=secrets) for each in await transforms.with_statuses()]


@routes.add("POST", "/v1/transform/deploy", dry_run=True)
async def deploy(request: Request, transforms: TransformService) -> object:
    """Deploy a data transform; the body is a JSON object followed by the code. `before_topic=true` lets an on-write transform precede its topic."""
    limit = transforms.code_bytes_max
    new, source = _split(await read_body(request, limit + HEAD_BYTES_MAX))
    if not source:
        raise ApiError(400, "Invalid transform source: there is no code after the JSON object")
    if len(source) > limit:
        raise ApiError(
            400,
            f"Invalid transform source: {len(source)} bytes, data_transforms_binary_max_size allows {limit}",
        )
    warnings = await transforms.deploy(new, source, before_topic=flag(request, "before_topic", default=False))
    return {"warnings": warnings} if warnings else None


@routes.add("PUT", "/v1/transform/{name:path}/meta", dry_run=True)
async def update(request: Request, transforms: TransformService) -> object:
    """Pause or resume a transform, or change its environment or compression. `skip_deleted_input: true` continues after input that was deleted unread, which the dry run of a resume lists."""
    body, name = await read_as(request, Metadata), request.path_params["name"]
    await transforms.apply(
        ChangeTransform(
            name=name,
            paused=body.is_paused,
            environment=None if body.env is None else as_pairs(body.env),
            compression=body.compression,
        )
    )
    if not (body.skip_deleted_input or (is_dry_run() and body.is_paused is False)):
        return None
    gaps, unchecked = await transforms.deleted_input(name, skip=body.skip_deleted_input)
    return {"deleted_input": gaps, "warnings": unchecked} if gaps or unchecked else None


@routes.add("DELETE", "/v1/transform/{name:path}", dry_run=True)
async def delete(request: Request, transforms: TransformService) -> None:
    """Delete the transform if it exists."""
    await transforms.delete(request.path_params["name"])


@routes.add("GET", "/v1/transform/debug/committed_offsets")
async def committed_offsets(request: Request, transforms: TransformService) -> object:
    """List the committed offsets of transforms; `show_unknown=true` includes deleted transforms."""
    offsets = await transforms.committed_offsets(unknown=flag(request, "show_unknown", default=False))
    return [
        {"transform_name": name, "partition": partition, "offset": offset}
        for (name, partition), offset in offsets.items()
    ]


@routes.add("POST", "/v1/transform/debug/committed_offsets/garbage_collect")
async def delete_unused_offsets(transforms: TransformService) -> None:
    """Delete the committed offsets of deleted transforms."""
    await transforms.delete_unused_offsets()
