"""The flags that select ACLs, their expansion to ACLs or filters, and the formatting of ACLs."""

from dataclasses import dataclass
from itertools import product
from typing import TYPE_CHECKING, Annotated, TypeAlias

from typer import Option

from engine.security.roles import ROLE_TYPE, role_principal
from rpk.client.kafka.acls import OPERATIONS, PATTERNS, PERMISSIONS, RESOURCES, Acl
from rpk.client.kafka.errors import flag_value
from rpk.client.registry_acls import REGISTRY, SUBJECT
from rpk.config.lists import comma_separated
from rpk.config.parameters import Filter, with_flags
from rpk.out.errors import UsageError
from rpk.out.tables import Column

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from engine.security.acls import Acl as EngineAcl

PrintFilters: TypeAlias = Annotated[
    bool, Option("--print-filters", "-f", help="Also print the filters built from the flags.")
]


COLUMNS = (
    Column("PRINCIPAL", "principal"),
    Column("HOST", "host"),
    Column("RESOURCE-TYPE", "resource_type"),
    Column("RESOURCE-NAME", "resource_name"),
    Column("RESOURCE-PATTERN-TYPE", "resource_pattern_type"),
    Column("OPERATION", "operation"),
    Column("PERMISSION", "permission"),
)
RESULT_COLUMNS = (*COLUMNS, Column("ERROR", "error"))
"""The columns of a create or delete result. ERROR appears only if something failed."""
FIELDS = {column.key: "string" for column in COLUMNS}


@dataclass(frozen=True, slots=True, kw_only=True)
class Selection:
    """The values of the ACL flags. List items may contain comma-separated names."""

    topics: Sequence[str] | None
    groups: Sequence[str] | None
    transactional_ids: Sequence[str] | None
    cluster: bool
    pattern: str
    operations: Sequence[str] | None
    allow: tuple[Sequence[str] | None, Sequence[str] | None]
    """Principals and hosts."""
    deny: tuple[Sequence[str] | None, Sequence[str] | None]
    old: tuple[str | None, Sequence[str] | None] = (None, None)
    """The deprecated flags ``--resource topic --resource-name orders``."""
    subjects: Sequence[str] | None = None
    registry: bool = False

    def new_acls(self) -> list[Acl]:
        """Return an ACL for each distinct combination of the flags. Raises `UsageError` if a required flag is
        missing.
        """
        resources, operations = self._resources(), self._operations()
        if not resources or None in dict(resources).values():
            raise UsageError(
                "no resource specified",
                hint="specify --topic, --group, --transactional-id, --cluster, --registry-subject or --registry-global",
            )
        if not operations:
            raise UsageError("no operation specified", hint="specify --operation, such as read or all")
        clients: list[tuple[str, str | None, str | None]] = []
        for permission, (principals, hosts) in (("allow", self.allow), ("deny", self.deny)):
            if hosts and not principals:
                raise UsageError(f"--{permission}-host needs --{permission}-principal or --{permission}-role")
            clients += product([permission], principals_of(principals), comma_separated(hosts) or ["*"])
        if not clients:
            raise UsageError(
                "no principal specified", hint="specify --allow-principal, --allow-role or --deny-principal"
            )
        return self._combined(resources, clients, operations)

    def filters(self) -> list[Acl]:
        """Return the filters for the selected ACLs. Without flags, they match all ACLs."""
        clients: list[tuple[str, str | None, str | None]] = []
        for permission, (principals, hosts) in (("allow", self.allow), ("deny", self.deny)):
            if principals or hosts:
                principal_filters: list[str | None] = [*principals_of(principals)] or [None]
                host_filters: list[str | None] = [*comma_separated(hosts)] or [None]
                clients += product([permission], principal_filters, host_filters)
        return self._combined(
            self._resources() or [("any", None)],
            clients or [("any", None, None)],
            self._operations() or ["any"],
        )

    def _combined(
        self,
        resources: Sequence[tuple[str, str | None]],
        clients: Sequence[tuple[str, str | None, str | None]],
        operations: Sequence[str],
    ) -> list[Acl]:
        pattern = self.pattern.lower()
        if pattern not in PATTERNS:
            raise UsageError(
                f"unknown --resource-pattern-type {self.pattern}", hint=f"use {', '.join(PATTERNS)}"
            )
        acls = [
            Acl(
                resource_type=kind,
                resource_name=name,
                # The cluster and the registry have one name only.
                pattern="literal" if kind in ("cluster", REGISTRY) else pattern,
                principal=principal,
                host=host,
                operation=operation,
                permission=permission,
            )
            for (kind, name), (permission, principal, host), operation in product(
                resources, clients, operations
            )
        ]
        return list(dict.fromkeys(acls))

    def _resources(self) -> list[tuple[str, str | None]]:
        resources: list[tuple[str, str | None]] = [("topic", name) for name in comma_separated(self.topics)]
        resources += [("group", name) for name in comma_separated(self.groups)]
        resources += [("transactional_id", name) for name in comma_separated(self.transactional_ids)]
        resources += [(SUBJECT, name) for name in comma_separated(self.subjects)]
        resources += [(REGISTRY, "")] if self.registry else []
        resources += self._old_resources()
        return [*resources, ("cluster", "kafka-cluster")] if self.cluster else resources

    def _old_resources(self) -> list[tuple[str, str | None]]:
        kind, names = self.old
        known = {
            "topic": "topic",
            "group": "group",
            "cluster": "cluster",
            "transactionalid": "transactional_id",
        }
        if kind is None:
            if names:
                raise UsageError(
                    "--resource-name needs --resource", hint="or specify --topic, --group, --cluster"
                )
            return []
        type_name = known.get(kind.lower().replace("-", "").replace("_", ""))
        if type_name is None:
            raise UsageError(f"unknown --resource {kind}", hint="specify --topic, --group, --cluster")
        if type_name == "cluster":
            return [(type_name, "kafka-cluster")]
        return [(type_name, name) for name in comma_separated(names)] or [(type_name, None)]

    def _operations(self) -> list[str]:
        known = {name.replace("_", ""): name for name in OPERATIONS}
        names = []
        for text in comma_separated(self.operations):
            name = known.get(text.lower().replace("_", "").replace("-", ""))
            if name is None:
                raise UsageError(f"unknown --operation {text}", hint=f"use {', '.join(OPERATIONS)}")
            names.append(name)
        return names


def _parse_flags(
    *,
    topic: Annotated[
        list[str] | None, Option("--topic", metavar="NAME", help="Topics, * for all."), Filter("resource")
    ] = None,
    group: Annotated[
        list[str] | None,
        Option("--group", metavar="NAME", help="Consumer groups, * for all."),
        Filter("resource"),
    ] = None,
    transactional_id: Annotated[
        list[str] | None,
        Option("--transactional-id", metavar="ID", help="Transactional ids."),
        Filter("resource"),
    ] = None,
    cluster: Annotated[bool, Option("--cluster", help="The cluster itself."), Filter("resource")] = False,
    operation: Annotated[
        list[str] | None,
        Option("--operation", metavar="NAME", help="Such as read, write, create, describe, alter, all."),
        Filter("operation"),
    ] = None,
    pattern: Annotated[
        str,
        Option(
            "--resource-pattern-type",
            "--name-pattern",
            help="any, literal, prefixed, or match (all patterns that match the name).",
        ),
    ] = "any",
    allow_principal: Annotated[
        list[str] | None,
        Option("--allow-principal", metavar="USER", help="Principals to allow, * for all."),
        Filter("allowed"),
    ] = None,
    allow_role: Annotated[
        list[str] | None, Option("--allow-role", metavar="ROLE", help="Roles to allow."), Filter("allowed")
    ] = None,
    allow_host: Annotated[
        list[str] | None,
        Option("--allow-host", metavar="IP", help="Client hosts (default: all)."),
        Filter("allowed host"),
    ] = None,
    deny_principal: Annotated[
        list[str] | None,
        Option("--deny-principal", metavar="USER", help="Principals to deny, * for all."),
        Filter("denied"),
    ] = None,
    deny_role: Annotated[
        list[str] | None, Option("--deny-role", metavar="ROLE", help="Roles to deny."), Filter("denied")
    ] = None,
    deny_host: Annotated[
        list[str] | None,
        Option("--deny-host", metavar="IP", help="Client hosts (default: all)."),
        Filter("denied host"),
    ] = None,
    resource: Annotated[
        str | None, Option("--resource", hidden=True), Filter("resource name", only="cluster")
    ] = None,
    resource_name: Annotated[
        list[str] | None, Option("--resource-name", hidden=True), Filter("resource name")
    ] = None,
    registry_subject: Annotated[
        list[str] | None,
        Option("--registry-subject", metavar="NAME", help="Schema Registry subjects, * for all."),
        Filter("resource"),
    ] = None,
    registry_global: Annotated[
        bool,
        Option("--registry-global", help="The Schema Registry's global config, mode and contexts."),
        Filter("resource"),
    ] = False,
) -> Selection:
    return Selection(
        topics=topic,
        groups=group,
        transactional_ids=transactional_id,
        cluster=cluster,
        pattern=pattern,
        operations=operation,
        allow=(_with_roles(allow_principal, allow_role), allow_host),
        deny=(_with_roles(deny_principal, deny_role), deny_host),
        old=(resource, resource_name),
        subjects=registry_subject,
        registry=registry_global,
    )


with_selection_flags = with_flags(_parse_flags)
"""Adds the ACL flags to a command, whose first parameter receives them as a `Selection`."""


def principals_of(values: Sequence[str] | None) -> list[str]:
    """Parse comma-separated flag values into principals such as `User:alice`."""
    return list(map(principal_text, comma_separated(values)))


def _with_roles(principals: Sequence[str] | None, roles: Sequence[str] | None) -> Sequence[str] | None:
    """Merge the values of --allow-principal and --allow-role, or of --deny-principal and --deny-role."""
    if not roles:
        return principals
    named = [name.removeprefix(f"{ROLE_TYPE}:") for name in comma_separated(roles)]
    return [*(principals or ()), *map(role_principal, named)]


def principal_text(name: str) -> str:
    """Return the principal for a name, adding `User:` if it has no type.

    Token-based users may have colons in their names, such as ``system:serviceaccount:shop:app``, so only a
    capitalized prefix counts as a type. Raises UsageError for ``user:bob``.
    """
    kind, colon, rest = name.partition(":")
    if colon and kind.isalpha():
        if kind[0].isupper():
            return name
        if kind == "user":
            raise UsageError(f"principal {name} is ambiguous", hint=f"use User:{rest} or User:{name}")
    return f"User:{name}"


def row(acl: Acl) -> Mapping[str, object]:
    """Convert an ACL to a table row."""
    return {
        "principal": acl.principal,
        "host": acl.host,
        "resource_type": acl.resource_type.upper(),
        "resource_name": acl.resource_name,
        "resource_pattern_type": acl.pattern.upper(),
        "operation": acl.operation.upper(),
        "permission": acl.permission.upper(),
    }


def filter_rows(filters: Sequence[Acl]) -> list[dict[str, object]]:
    """Convert filters to the rows of --print-filters."""
    return [
        {**row(each), "resource_name": each.resource_name or "", "host": each.host or ""} for each in filters
    ]


def engine_row(acl: EngineAcl) -> Mapping[str, str]:
    """Convert an engine ACL to a table row."""
    return {
        "principal": acl.principal,
        "host": acl.host,
        "resource_type": _upper(RESOURCES, acl.resource_type),
        "resource_name": acl.resource_name,
        "resource_pattern_type": _upper(PATTERNS, acl.pattern),
        "operation": _upper(OPERATIONS, acl.operation),
        "permission": _upper(PERMISSIONS, acl.permission),
    }


def _upper(table: Mapping[str, int], number: int) -> str:
    return next(name for name, each in table.items() if each == number).upper()


def revoking_command(acl: EngineAcl) -> str:
    """Return the shell command that deletes this ACL."""
    fields = {key: text.lower() for key, text in engine_row(acl).items()}
    kind = fields["resource_type"].replace("_", "-")
    name = "" if kind == "cluster" else f" {flag_value(acl.resource_name)}"
    return (
        f"rpk security acl delete --{fields['permission']}-principal {flag_value(acl.principal)}"
        f" --{fields['permission']}-host {flag_value(acl.host)} --operation {fields['operation']} --{kind}{name}"
        f" --resource-pattern-type {fields['resource_pattern_type']}"
    )


def label(acl: Acl) -> str:
    """Return a short description of an ACL, for errors."""
    return (
        f"{acl.permission} {acl.principal} {acl.operation} {acl.resource_type} {acl.resource_name}".rstrip()
    )
