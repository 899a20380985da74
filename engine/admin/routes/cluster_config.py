"""Cluster properties: values, schema, changes and their status."""

from collections.abc import Mapping

from msgspec import Struct
from starlette.requests import Request

from engine.admin.access import AdminAccess
from engine.admin.body import read_as
from engine.admin.errors import ApiError
from engine.admin.query import flag
from engine.admin.responses import json_response
from engine.admin.routing import Routes
from engine.admin.services.state import ClusterView
from engine.config.cluster_config import (
    ClusterConfig,
    canonical,
    check_change,
    masked_value,
    schema,
    without_effect,
)
from engine.config.errors import InvalidProperty
from engine.config.list_edits import ITEM_KEYS, ListEdit, as_whole_values
from engine.config.properties.unsupported import unsupported_errors
from engine.config.property import PropertyValue
from engine.objectstore.directory_check import directory_error

routes = Routes()


class Items(Struct, forbid_unknown_fields=True):
    """Items to add to a list property, and items to remove from it."""

    add: tuple[str, ...] = ()
    remove: tuple[str, ...] = ()


class Change(Struct, forbid_unknown_fields=True):
    """Properties to set, properties to reset to their defaults, and lists of which to change single items."""

    upsert: dict[str, object]
    remove: list[str]
    edit: dict[str, Items] = {}


async def _warnings(
    config: ClusterConfig, values: Mapping[str, PropertyValue], *, dry_run: bool
) -> dict[str, str]:
    """Return a warning for each new value that does not work yet."""
    after = {**config.overrides, **values}
    if "cloud_storage_bucket" not in values:
        return {}
    if after.get("cloud_storage_enabled") is True and not dry_run:
        return {}  # /v1/cloud_storage/problems covers every broker and every kind of bucket
    fault = await directory_error(after)
    return {"cloud_storage_bucket": fault} if fault else {}


@routes.add("GET", "/v1/cluster_config")
async def get_config(request: Request, config: ClusterConfig) -> object:
    """Return all cluster properties, or the one named by `key`."""
    name = request.query_params.get("key")
    if name is None:
        return config.shown(include_defaults=flag(request, "include_defaults", default=True))
    try:
        value = config.cluster_wide(name)
    except InvalidProperty:
        raise ApiError(400, f"Unknown property {{{name[:100]}}}") from None
    return {name: masked_value(canonical(name), value)}


@routes.add("PUT", "/v1/cluster_config")
async def set_config(
    request: Request, config: ClusterConfig, state: ClusterView, access: AdminAccess
) -> object:
    """Set or reset cluster properties, or edit items of lists; `dry_run=true` only validates them."""
    if not state.ready():
        raise ApiError(503, "the broker is starting")
    force = flag(request, "force", default=False)
    dry_run = flag(request, "dry_run", default=False)
    change = await read_as(request, Change)
    for name in change.edit:
        if name not in ITEM_KEYS or name in change.upsert or name in change.remove:
            reason = f"only {' and '.join(ITEM_KEYS)} can be edited, and not set or reset in the same request"
            return json_response({name[:128]: reason}, 400)
    edits = [ListEdit(name=name, add=items.add, remove=items.remove) for name, items in change.edit.items()]
    lists, emptied = as_whole_values(edits, config.overrides)  # only to validate the edits
    values, removes, errors = check_change(change.upsert | lists, change.remove + emptied, config.overrides)
    errors |= unsupported_errors(values, config.overrides)
    if "cluster_id" in values or "cluster_id" in removes:
        errors["cluster_id"] = "the cluster id cannot be changed"
    for name in change.remove:
        if canonical(name) not in config.values and not force:
            errors[name] = "Unknown property"
    before = config.overrides
    changed = {name: value for name, value in values.items() if name not in before or before[name] != value}
    removed = [name for name in dict.fromkeys(removes) if name in before and name not in values]
    errors = errors or access.lockout_errors(request.scope, changed, removed)
    errors = errors or access.denial_errors(changed, removed)
    if errors:
        return json_response(errors, 400)
    notes = {
        "without_effect": without_effect(values),
        "warnings": await _warnings(config, values, dry_run=dry_run),
    }
    version = config.version
    if (values or removes or edits) and not dry_run:
        # Not only `changed` and `removed`: this broker's copy may be stale.
        version = await state.set_cluster_config(
            {name: value for name, value in values.items() if name not in change.edit},
            [name for name in removes if name not in change.edit and name not in values],
            edits,
        )
    return {"config_version": version, **{key: note for key, note in notes.items() if note}}


@routes.add("GET", "/v1/cluster_config/schema")
async def get_schema() -> object:
    """Describe every cluster property."""
    return schema()


@routes.add("GET", "/v1/cluster_config/status")
async def config_status(config: ClusterConfig, state: ClusterView) -> object:
    """Report each broker's configuration version and whether it needs a restart."""
    return [
        {
            "node_id": broker.node_id,
            "restart": config.needs_restart if broker.needs_restart is None else broker.needs_restart,
            "config_version": config.version if broker.config_version is None else broker.config_version,
            "invalid": config.invalid,
            "unknown": config.unknown,
        }
        for broker in state.brokers()
    ]
