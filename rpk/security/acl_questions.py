"""Shared code of `rpk security acl explain` and `who-can`: parsing the arguments and reading the
authorization settings.
"""

from collections.abc import Mapping
from typing import Annotated, Any, TypeAlias

from typer import Argument

from engine.security.acls import CLUSTER_NAME, Acl, AclIndex, Operation, Resource, are_enforced
from engine.security.roles import ROLE_TYPE, role_principal
from rpk.client import admin
from rpk.client.admin import AdminClient
from rpk.client.kafka import acls
from rpk.client.kafka.acls import EVERY_ACL, OPERATIONS, PATTERNS, PERMISSIONS, RESOURCES
from rpk.client.kafka.client import KafkaClient, connect
from rpk.client.kafka.configs import BROKER
from rpk.config.run import Run
from rpk.out.errors import NotFound, RpkError, UsageError
from rpk.security.access import Access, AccessRequest, operation_text, type_text

ResourceArgument: TypeAlias = Annotated[
    str, Argument(metavar="RESOURCE", help="topic:NAME, group:NAME, transactional-id:NAME or cluster.")
]

AUTHORIZER = "authorizer.class.name"
"""The broker config whose presence identifies Apache Kafka, which has no Admin API."""
SUPER_USERS = "super.users"
NO_ACL = "allow.everyone.if.no.acl.found"
ADMIN_TIMEOUT_S = 3.0

_SUPPORTED = {
    Resource.TOPIC: (
        Operation.READ,
        Operation.WRITE,
        Operation.CREATE,
        Operation.DELETE,
        Operation.ALTER,
        Operation.DESCRIBE,
        Operation.DESCRIBE_CONFIGS,
        Operation.ALTER_CONFIGS,
    ),
    Resource.GROUP: (
        Operation.READ,
        Operation.DELETE,
        Operation.DESCRIBE,
        Operation.DESCRIBE_CONFIGS,
        Operation.ALTER_CONFIGS,
    ),
    Resource.CLUSTER: (
        Operation.CREATE,
        Operation.DELETE,
        Operation.ALTER,
        Operation.DESCRIBE,
        Operation.CLUSTER_ACTION,
        Operation.DESCRIBE_CONFIGS,
        Operation.ALTER_CONFIGS,
        Operation.IDEMPOTENT_WRITE,
    ),
    Resource.TRANSACTIONAL_ID: (Operation.WRITE, Operation.DESCRIBE),
}
"""The operations that apply to each resource type (Kafka's AclEntry.supportedOperations)."""


def parse_access_request(operation: str, resource: str) -> AccessRequest:
    """Parse an operation and a resource, such as `write` and `topic:orders`. Raises `UsageError`."""
    kind_text, separator, name = resource.partition(":")
    type_name = kind_text.lower().replace("_", "-")
    kinds = {type_text(each): each for each in Resource}
    if type_name not in kinds:
        raise UsageError(
            f"invalid resource {resource}",
            hint="use topic:NAME, group:NAME, transactional-id:NAME or cluster",
        )
    kind = kinds[type_name]
    if kind is Resource.CLUSTER:
        name = CLUSTER_NAME
    elif not separator or not name:
        raise UsageError(f"which {type_name}?", hint=f"write {type_name}:NAME")
    plain = operation.lower().replace("_", "").replace("-", "")
    supported = {operation_text(each).replace("_", ""): each for each in _SUPPORTED[kind]}
    if plain not in supported:
        names = ", ".join(map(operation_text, _SUPPORTED[kind]))
        raise UsageError(f"operation {operation} does not apply to a {type_name}", hint=f"use one of {names}")
    return AccessRequest(operation=supported[plain], resource_type=kind, name=name)


def read_access(
    run: Run, client: KafkaClient, access_request: AccessRequest, principal: str | None = None
) -> Access:
    """Read the cluster's ACLs and, where possible, its superusers and roles. Raises `RpkError` if the ACLs
    cannot be read.

    principal: read only this principal's roles. If None, read the members of all roles that the resource's
    ACLs name.
    """
    index = AclIndex()
    for acl in client.acls.describe([EVERY_ACL]):
        if acl.resource_type in RESOURCES and acl.operation in OPERATIONS:
            index.add(engine_acl(acl))
    return _read_from_apache_kafka(client, index) or _read_from_admin_api(
        run, client, index, access_request, principal
    )


def ignores_acls(run: Run) -> bool:
    """Return whether the cluster is known not to enforce Kafka ACLs."""
    try:
        with connect(run, timeout_s=ADMIN_TIMEOUT_S) as client:
            index = AclIndex()
            access = _read_from_apache_kafka(client, index) or _read_from_admin_api(run, client, index)
    except RpkError as error:
        run.debug(f"authorization settings: {error.message}")
        return False
    return access.enforced is False


def engine_acl(acl: acls.Acl) -> Acl:
    """Convert an ACL from the Kafka client to the engine's type."""
    return Acl(
        resource_type=RESOURCES[acl.resource_type],
        resource_name=acl.resource_name or "",
        pattern=PATTERNS[acl.pattern],
        principal=acl.principal or "",
        host=acl.host or "",
        operation=OPERATIONS[acl.operation],
        permission=PERMISSIONS[acl.permission],
    )


def allows_without_acls(client: KafkaClient) -> bool:
    """Return whether this may be Apache Kafka with allow.everyone.if.no.acl.found enabled. Kafka hides that value."""
    access = _read_from_apache_kafka(client, AclIndex())
    return access is not None and any(NO_ACL in text for text in access.unread)


def _read_from_apache_kafka(client: KafkaClient, index: AclIndex) -> Access | None:
    """Read the authorization settings from Apache Kafka's broker config, which hides most values. None for
    other brokers.
    """
    node = str(min(client.brokers()))
    described = client.configs.describe(BROKER, [node], keys=(AUTHORIZER, SUPER_USERS, NO_ACL))[node]
    if isinstance(described, RpkError):
        return None
    configs = {config.name: config.value for config in described}
    if AUTHORIZER not in configs:
        return None
    if not configs[AUTHORIZER]:
        return Access(index=index, enforced=False)
    hidden = [name for name in (SUPER_USERS, NO_ACL) if name in configs and configs[name] is None]
    return Access(
        index=index,
        enforced=True,
        superusers=frozenset() if SUPER_USERS not in hidden else None,
        unread=tuple(f"{name} is set, and Apache Kafka does not show its value" for name in hidden),
    )


def _read_from_admin_api(
    run: Run,
    client: KafkaClient,
    index: AclIndex,
    access_request: AccessRequest | None = None,
    principal: str | None = None,
) -> Access:
    """Read the authorization settings from the Admin API of the bundled engine or Redpanda."""
    unread: tuple[str, ...] = ()
    roles: Mapping[str, frozenset[str]] = {}
    try:
        with admin.connect(run, timeout_s=ADMIN_TIMEOUT_S) as api:
            config: Mapping[str, Any] = api.config.values()
            cluster = config.get("cluster_id") or f"redpanda.{api.cluster.uuid()['cluster_uuid']}"
    except RpkError as error:
        return Access(index=index, unread=(f"superusers: {error.message}",))
    known = client.metadata(()).cluster_id
    if cluster != known:
        return Access(
            index=index, unread=(f"superusers: the Admin API belongs to another cluster, {cluster}",)
        )
    try:
        if access_request is not None:
            with admin.connect(run, timeout_s=ADMIN_TIMEOUT_S) as api:
                roles = (
                    _members(api, index, access_request) if principal is None else _roles_of(api, principal)
                )
    except RpkError as error:
        unread = (f"roles: {error.message}",)
    superusers = frozenset(f"User:{str(name).removeprefix('User:')}" for name in config["superusers"] or ())
    switch = config.get("kafka_enable_authorization")
    return Access(
        index=index,
        enforced=are_enforced(switch=switch, sasl=bool(config.get("enable_sasl")), superusers=superusers),
        superusers=superusers,
        roles=roles,
        unread=unread,
    )


def _roles_of(api: AdminClient, principal: str) -> dict[str, frozenset[str]]:
    """Return the principal's roles, each with only that principal as a member."""
    kind, _, name = principal.partition(":")
    if kind != "User":
        return {}
    try:
        role_names = api.security.roles(member={"name": name, "principal_type": kind})
    except NotFound:
        return {}  # a release without roles
    return {role_principal(role): frozenset({principal}) for role in role_names}


def _members(api: AdminClient, index: AclIndex, access_request: AccessRequest) -> dict[str, frozenset[str]]:
    """Return the members of the roles that ACLs on the resource or the cluster name."""
    acls_for_resource = (
        *index.acls_for_resource(access_request.resource_type, access_request.name),
        *index.acls_for_resource(Resource.CLUSTER, CLUSTER_NAME),
    )
    members_by_role = {}
    for name in {acl.principal for acl in acls_for_resource if acl.principal.startswith(f"{ROLE_TYPE}:")}:
        try:
            members = api.security.role_members(name)
        except NotFound:
            members = []  # the role was deleted or does not exist yet
        members_by_role[name] = frozenset(f"{each['principal_type']}:{each['name']}" for each in members)
    return members_by_role
