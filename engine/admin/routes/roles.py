"""Roles and their members. Errors follow Redpanda: `message` holds a JSON object with a more specific code."""

import json
from collections.abc import Iterable

from starlette.requests import Request
from starlette.responses import Response

from engine.admin.body import read_json
from engine.admin.errors import ApiError, status_of
from engine.admin.query import flag
from engine.admin.responses import json_response
from engine.admin.routing import Routes
from engine.admin.services.roles import RoleService
from engine.base.errors import ChangeRefused
from engine.controller.decisions.commands import ChangeRole, CreateRole, DeleteRole, RoleOutcome
from engine.controller.errors import ControllerError
from engine.http.audited import USER

MALFORMED, BAD_NAME, UNKNOWN_FIELD, CONTRADICTION = 40001, 40002, 40003, 40004
NOT_FOUND, EXISTS = 40401, 40901
_CODES = {400: BAD_NAME, 404: NOT_FOUND, 409: EXISTS}

routes = Routes()


def _error(status: int, code: int, message: str) -> ApiError:
    return ApiError(
        status, json.dumps({"message": message, "code": code}), "ALREADY_EXISTS" if status == 409 else ""
    )


async def _apply(roles: RoleService, command: CreateRole | DeleteRole | ChangeRole) -> RoleOutcome:
    try:
        return await roles.apply(command)
    except (ChangeRefused, ControllerError) as error:
        if (status := status_of(error)) not in _CODES:
            raise
        raise _error(status, _CODES[status], str(error)) from error


async def _fields(request: Request, *known: str) -> dict[str, object]:
    body = await read_json(request)
    if not isinstance(body, dict):
        raise _error(400, MALFORMED, "the body must be an object")
    if extra := set(body) - set(known):
        raise _error(400, UNKNOWN_FIELD, f"unexpected field {min(extra)[:100]!r}")
    return body


def _principals(value: object, field: str) -> tuple[str, ...]:
    """Convert each {name, principal_type} to ``User:name``."""
    principals = []
    for member in value if isinstance(value, list) else [None]:
        if not isinstance(member, dict) or not isinstance(member.get("name"), str):
            raise _error(400, MALFORMED, f"{field} must be a list of {{name, principal_type}}")
        if member.get("principal_type", "User") != "User":
            raise _error(400, MALFORMED, "only users can have roles")
        principals.append(f"User:{member['name']}")
    return tuple(principals)


def _members_json(principals: Iterable[str]) -> list[dict[str, str]]:
    return [
        {"name": name, "principal_type": kind}
        for kind, _, name in (principal.partition(":") for principal in sorted(principals))
    ]


def _roles_json(request: Request, roles: RoleService, principal: str | None) -> object:
    prefix = request.query_params.get("filter", "")
    return {
        "roles": [
            {"name": role}
            for role, members in sorted(roles.members().items())
            if role.startswith(prefix) and (principal is None or principal in members)
        ]
    }


def _members_of(roles: RoleService, role: str) -> list[dict[str, str]]:
    members = roles.members().get(role)
    if members is None:
        raise _error(404, NOT_FOUND, f"role {role[:300]} does not exist")
    return _members_json(members)


def _role_json(roles: RoleService, role: str) -> dict[str, object]:
    return {"name": role, "members": _members_of(roles, role)}


@routes.add("GET", "/v1/security/roles")
async def list_roles(request: Request, roles: RoleService) -> object:
    """List roles; `filter` selects a name prefix and `principal` a member."""
    name = request.query_params.get("principal")
    kind = request.query_params.get("principal_type", "User")
    return _roles_json(request, roles, None if name is None else f"{kind}:{name}")


@routes.add("GET", "/v1/security/users/roles")
async def list_own_roles(request: Request, roles: RoleService) -> object:
    """List the roles of the authenticated user."""
    return _roles_json(request, roles, f"User:{request.scope.get(USER, 'ANONYMOUS')}")


@routes.add("POST", "/v1/security/roles", dry_run=True)
async def create_role(request: Request, roles: RoleService) -> Response:
    """Create a role."""
    role = (await _fields(request, "role")).get("role")
    if not isinstance(role, str):
        raise _error(400, MALFORMED, "role must be a string")
    await _apply(roles, CreateRole(role=role))
    return json_response({"role": role}, 201)


@routes.add("GET", "/v1/security/roles/{role:path}/members")
async def list_members(request: Request, roles: RoleService) -> object:
    """List the members of a role."""
    role = request.path_params["role"]
    # Routes match the decoded path, but a%2Fmembers is one segment: the role a/members.
    if (request.scope.get("raw_path") or b"").lower().endswith(b"%2fmembers"):
        return _role_json(roles, f"{role}/members")
    return {"members": _members_of(roles, role)}


@routes.add("POST", "/v1/security/roles/{role:path}/members", dry_run=True)
async def change_members(request: Request, roles: RoleService) -> object:
    """Add and remove members of a role; `create=true` creates a missing role."""
    role, create = request.path_params["role"], flag(request, "create", default=False)
    body = await _fields(request, "add", "remove")
    add, remove = (_principals(body.get(field, []), field) for field in ("add", "remove"))
    if both := {*add} & {*remove}:
        raise _error(400, CONTRADICTION, f"{min(both)} cannot be both added and removed")
    outcome = await _apply(roles, ChangeRole(role=role, add=add, remove=remove, create=create))
    return {
        "role": role,
        "added": _members_json(outcome.added),
        "removed": _members_json(outcome.removed),
        "created": outcome.created,
    }


# A name may contain slashes, so these come after the routes that end in /members.
@routes.add("GET", "/v1/security/roles/{role:path}")
async def describe_role(request: Request, roles: RoleService) -> object:
    """Describe a role."""
    return _role_json(roles, request.path_params["role"])


@routes.add("DELETE", "/v1/security/roles/{role:path}", dry_run=True)
async def delete_role(request: Request, roles: RoleService) -> Response:
    """Delete a role; `delete_acls=true` also deletes its ACLs."""
    delete_acls = flag(request, "delete_acls", default=False)
    await _apply(roles, DeleteRole(role=request.path_params["role"], delete_acls=delete_acls))
    return Response(b"", 204)
