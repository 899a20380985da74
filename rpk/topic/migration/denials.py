"""Finds the source's DENY ACLs that the destination needs.

They are not copied: one with a wildcard or a prefix would also lock out the destination's other clients.
"""

from typing import TYPE_CHECKING

from engine.security.acls import WILDCARD_PRINCIPAL
from engine.security.roles import ROLE_TYPE, principal_error
from rpk.client import admin
from rpk.client.kafka.acls import EVERY_ACL, Acl
from rpk.client.kafka.addresses import is_acl_host, normalized
from rpk.out.errors import AuthError, NotFound, RpkError
from rpk.out.wording import listed
from rpk.topic.migration.obstacles import Obstacle

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator

    from rpk.client.kafka.client import KafkaClient
    from rpk.config.run import Run
    from rpk.topic.migration.importer import Importer

_WITHOUT_ACLS = ("SECURITY_DISABLED", "UNSUPPORTED_VERSION")
_RESOURCE_FLAGS = {
    "topic": "--topic",
    "group": "--group",
    "transactional_id": "--transactional-id",
    "cluster": "--cluster",
}
_ROLE_PREFIX = f"{ROLE_TYPE}:"


def effective_acls(client: KafkaClient) -> set[Acl]:
    """Return the ACLs that can match a client; none if the cluster has no authorizer. Raises RpkError."""
    try:
        acls = client.acls.describe([EVERY_ACL])
    except RpkError as error:
        if error.name in _WITHOUT_ACLS:
            return set()
        raise
    return {normalized("acls", each) for each in acls if is_acl_host(each.host)}


def needed(
    denials: Iterable[Acl], destination: Collection[Acl], moved: Collection[tuple[str, str]]
) -> list[Acl]:
    """Return the denials that cover a moved (resource type, name), or that limit an ALLOW of the destination."""
    grants = [each for each in destination if each.permission == "allow"]
    return [
        denial
        for denial in sorted(denials)
        if denial.resource_type in _RESOURCE_FLAGS
        and not denial.denies_no_topic
        and (any(_covers(denial, *each) for each in moved) or any(_overlap(denial, each) for each in grants))
    ]


def is_present(denial: Acl, destination: Collection[Acl]) -> bool:
    """Whether the destination has the denial. A role replaces a principal of a type that it does not support."""
    if principal_error(denial.principal or "") is None:
        return denial in destination
    return any(_role(each) and each._replace(principal=denial.principal) == denial for each in destination)


def _role(acl: Acl) -> str | None:
    principal = acl.principal or ""
    return principal.removeprefix(_ROLE_PREFIX) if principal.startswith(_ROLE_PREFIX) else None


def _covers(acl: Acl, resource_type: str, name: str) -> bool:
    own = acl.resource_name or ""
    return acl.resource_type == resource_type and (
        name.startswith(own) if acl.pattern == "prefixed" else own in (name, "*")
    )


def _overlap(one: Acl, other: Acl) -> bool:
    """Whether two ACLs may apply to the same client and resource. Any user may be in a role."""
    users = {each.principal or "" for each in (one, other)} - {WILDCARD_PRINCIPAL}
    if sum(each.startswith("User:") for each in users) > 1:
        return False
    return any(_covers(a, b.resource_type, b.resource_name or "") for a, b in ((one, other), (other, one)))


class Denials:
    """The comparison of two clusters' denials."""

    def __init__(self, run: Run, target: Run, importer: Importer) -> None:
        self._run = run
        self._target = target
        self._importer = importer
        self.unchecked_roles: dict[str, str] = {}
        """Why the members of a denied role were not compared, by role."""

    def obstacles(self, groups: Iterable[str]) -> Iterator[Obstacle]:
        """Yield what the destination must deny before the topics and these groups move. Raises RpkError."""
        importer = self._importer
        importer.renew()
        self.unchecked_roles = {}
        moved = {("topic", each) for each in importer.topics.active} | {("group", each) for each in groups}
        try:
            denials = [each for each in effective_acls(importer.source) if each.permission == "deny"]
        except AuthError as error:
            yield from self._unreadable(error, moved)
            return
        if not denials:
            return
        present = effective_acls(importer.destination)
        denials = needed(denials, present, moved)
        yield from (self._missing(each) for each in denials if not is_present(each, present))
        for role in sorted({role for each in denials if (role := _role(each))}):
            yield from self._missing_members(role)

    def _unreadable(self, error: AuthError, moved: Collection[tuple[str, str]]) -> Iterator[Obstacle]:
        """Unknown denials matter only if the destination already admits other users than that of the migration."""
        if admitted := {
            acl.principal or ""
            for acl in effective_acls(self._importer.destination)
            if acl.permission == "allow"
            and acl.principal != self._target.settings.principal
            and any(_covers(acl, *each) for each in moved)
        }:
            yield Obstacle(
                f"the destination admits {listed(sorted(admitted))}, but the source's DENY ACLs cannot be read: {error.cause}",
                "give the source's user the describe permission on the cluster, or create those ACLs after the cutover",
            )

    def _missing(self, denial: Acl) -> Obstacle:
        principal, name = denial.principal or "", denial.resource_name or ""
        is_supported = principal_error(principal) is None
        arguments = [
            *(("--deny-principal", principal) if is_supported else ("--deny-role", "ROLE")),
            *(() if denial.host == "*" else ("--deny-host", denial.host or "")),
            *("--operation", denial.operation, _RESOURCE_FLAGS[denial.resource_type]),
            *(() if denial.resource_type == "cluster" else (name,)),
            *(("--resource-pattern-type", "prefixed") if denial.pattern == "prefixed" else ()),
        ]
        step = self._target.settings.selection.command("security", "acl", "create", *arguments)
        return Obstacle(
            f"the destination lacks the ACL that denies {principal} {denial.operation} on {denial.resource_type} {name}",
            step if is_supported else f"create a role with the members of {principal}, and run {step}",
        )

    def _missing_members(self, role: str) -> Iterator[Obstacle]:
        """Only the Admin API lists a role's members, and a migration does not require it."""
        if any(each.settings.is_default("admin.hosts") for each in (self._run, self._target)):
            self.unchecked_roles[role] = "set admin.hosts in both profiles"
            return
        try:
            required, present = _members(self._run, role), _members(self._target, role)
        except RpkError as error:
            self.unchecked_roles[role] = error.message
            return
        if missing := sorted((required or set()) - (present or set())):
            create = [] if present is not None else [("create", role)]
            steps = [*create, ("assign", role, "--principal", ",".join(missing))]
            yield Obstacle(
                f"role {role} has a DENY ACL, but lacks {listed(missing)} in the destination",
                " && ".join(
                    self._target.settings.selection.command("security", "role", *each) for each in steps
                ),
            )


def _members(run: Run, role: str) -> set[str] | None:
    """Return the names of a role's members, or None if it does not exist."""
    with admin.connect(run) as client:
        try:
            return {each["name"] for each in client.security.role_members(role)}
        except NotFound:
            return None
