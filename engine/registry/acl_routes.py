"""``/security/acls``: ACLs on subjects and on the registry, in the shape of Redpanda's API. The controller stores them."""

from collections.abc import Awaitable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from enum import IntEnum
from typing import Protocol

from starlette.requests import Request
from starlette.responses import Response

from engine.controller.decisions.commands import AclOutcome
from engine.controller.errors import CommandRefused, ControllerError
from engine.registry import bodies, errors
from engine.registry.access import caller_of
from engine.registry.errors import RegistryError
from engine.registry.model import plain
from engine.security.acls import (
    ANY,
    MATCH,
    REGISTRY_NAME,
    Acl,
    AclFilter,
    AclIndex,
    Operation,
    Pattern,
    Permission,
    RegistryResource,
    normalize_host,
)

ACLS_PER_REQUEST_MAX = 1_000
_FIELDS = ("principal", "resource", "resource_type", "pattern_type", "host", "operation", "permission")
_BAD_REQUEST = 400


class AclStore(Protocol):
    """The controller's ACL interface."""

    @property
    def acls(self) -> AclIndex:
        """All ACLs, including those on Kafka resources."""
        ...

    async def create_acls(self, acls: Sequence[Acl]) -> list[AclOutcome]:
        """Create ACLs and return one outcome per ACL. Raises `ControllerError`."""
        ...

    async def delete_acls(self, filters: Sequence[AclFilter]) -> list[AclOutcome]:
        """Delete the matching ACLs and return one outcome per filter. Raises `ControllerError`."""
        ...


class AclEndpoints:
    """The ACL endpoints, which require the same cluster permissions as Kafka's ACL requests."""

    def __init__(self, store: AclStore) -> None:
        self._store = store

    async def describe(self, request: Request) -> object:
        """List the ACLs that match the query."""
        caller_of(request.scope).check_cluster(Operation.DESCRIBE)
        filters = _filters(request.query_params)
        return [_to_json(acl) for acl_filter in filters for acl in self._store.acls.matching(acl_filter)]

    async def create(self, request: Request) -> object:
        """Create the ACLs in the body."""
        caller_of(request.scope).check_cluster(Operation.ALTER)
        await _execute(self._store.create_acls([_acl(each) for each in await _entries(request)]))
        return Response(status_code=201)

    async def delete(self, request: Request) -> object:
        """Delete the ACLs that match the filters in the body, and return them."""
        caller_of(request.scope).check_cluster(Operation.ALTER)
        filters = [acl_filter for each in await _entries(request) for acl_filter in _filters(each)]
        deleted = await _execute(self._store.delete_acls(filters))
        return [_to_json(acl) for acl in dict.fromkeys(acl for outcome in deleted for acl in outcome.acls)]


async def _execute(command: Awaitable[list[AclOutcome]]) -> list[AclOutcome]:
    try:
        outcomes = await command
    except CommandRefused as error:
        raise RegistryError(errors.NOT_PERMITTED, str(error)) from error
    except ControllerError as error:
        problem = (
            "the change of ACLs may still apply" if error.may_still_apply else "ACLs cannot be changed now"
        )
        raise RegistryError(503, f"{problem}: {error}") from error
    for at, outcome in enumerate(outcomes, 1):
        if outcome.error:
            raise RegistryError(_BAD_REQUEST, f"entry {at} was refused: {outcome.message}")
    return outcomes


async def _entries(request: Request) -> Sequence[Mapping[str, object]]:
    body = await bodies.json_body(request)
    if not isinstance(body, list) or not all(isinstance(each, Mapping) for each in body):
        raise RegistryError(_BAD_REQUEST, "the body must be a list of objects")
    if len(body) > ACLS_PER_REQUEST_MAX:
        raise RegistryError(_BAD_REQUEST, f"the body has more than {ACLS_PER_REQUEST_MAX} entries")
    return body


def _acl(entry: Mapping[str, object]) -> Acl:
    acl_filter, *others = _filters(entry)
    if (
        others
        or not entry.get("resource_type")
        or acl_filter.resource_name is None
        or acl_filter.principal is None
        or acl_filter.host is None
    ):
        raise RegistryError(_BAD_REQUEST, f"an ACL needs {', '.join(_FIELDS)}")
    return Acl(
        resource_type=acl_filter.resource_type,
        resource_name=acl_filter.resource_name,
        pattern=Pattern.LITERAL
        if acl_filter.resource_type == RegistryResource.REGISTRY
        else acl_filter.pattern,
        principal=acl_filter.principal,
        host=acl_filter.host,
        operation=acl_filter.operation,
        permission=acl_filter.permission,
    )


def _filters(entry: Mapping[str, object]) -> list[AclFilter]:
    """Return one filter per resource type that the entry selects. A missing or empty field matches everything."""
    for name, value in entry.items():
        # Ignoring a misspelled field would widen a deletion.
        if name not in _FIELDS or not isinstance(value, str | None):
            raise RegistryError(
                _BAD_REQUEST, f"{name[:100]}: the fields are the strings {', '.join(_FIELDS)}"
            )
    fields = {name: str(value) for name, value in entry.items() if value}
    host = fields.get("host")
    with suppress(ValueError):
        host = host and normalize_host(host)
    is_match = fields.get("pattern_type", "").upper() == "MATCH"
    subjects = AclFilter(
        resource_type=RegistryResource.SUBJECT,
        resource_name=plain(fields["resource"]) if "resource" in fields else None,
        pattern=MATCH if is_match else _number(fields, "pattern_type", Pattern),
        principal=fields.get("principal"),
        host=host,
        operation=_number(fields, "operation", Operation),
        permission=_number(fields, "permission", Permission),
    )
    registry = replace(subjects, resource_type=RegistryResource.REGISTRY, resource_name=REGISTRY_NAME)
    kind = _number(fields, "resource_type", RegistryResource)
    if kind == ANY:
        return [subjects] if "resource" in fields else [subjects, registry]
    return [registry if kind == RegistryResource.REGISTRY else subjects]


def _number(fields: Mapping[str, str], field: str, known: type[IntEnum]) -> int:
    text = fields.get(field, "ANY").upper()
    if text == "ANY":
        return ANY
    if text not in known.__members__:
        raise RegistryError(
            _BAD_REQUEST, f"{field} must be one of {', '.join(known.__members__)}, not {text[:100]}"
        )
    return known[text]


def _to_json(acl: Acl) -> Mapping[str, str]:
    return {
        "principal": acl.principal,
        "resource": "" if acl.resource_type == RegistryResource.REGISTRY else acl.resource_name,
        "resource_type": RegistryResource(acl.resource_type).name,
        "pattern_type": Pattern(acl.pattern).name,
        "host": acl.host,
        "operation": Operation(acl.operation).name,
        "permission": Permission(acl.permission).name,
    }
