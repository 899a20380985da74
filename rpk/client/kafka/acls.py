"""Create, describe and delete ACLs (KIP-140, KIP-290)."""

from typing import TYPE_CHECKING, NamedTuple

from rpk.client.kafka.errors import broker_error

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.connection import Connection
    from rpk.client.kafka.protocol import Message
    from rpk.out.errors import RpkError

RESOURCES = {
    "any": 1,
    "topic": 2,
    "group": 3,
    "cluster": 4,
    "transactional_id": 5,
    "delegation_token": 6,
    "user": 7,
}
PATTERNS = {"any": 1, "match": 2, "literal": 3, "prefixed": 4}
OPERATIONS = {
    "any": 1,
    "all": 2,
    "read": 3,
    "write": 4,
    "create": 5,
    "delete": 6,
    "alter": 7,
    "describe": 8,
    "cluster_action": 9,
    "describe_configs": 10,
    "alter_configs": 11,
    "idempotent_write": 12,
    "create_tokens": 13,
    "describe_tokens": 14,
    "two_phase_commit": 15,
}
PERMISSIONS = {"any": 1, "deny": 2, "allow": 3}


class Acl(NamedTuple):
    """An ACL or an ACL filter. In a filter, `any` and None match everything."""

    resource_type: str
    resource_name: str | None
    pattern: str
    principal: str | None
    host: str | None
    operation: str
    permission: str

    @property
    def has_misplaced_asterisk(self) -> bool:
        """Whether the name has an asterisk that is not a wildcard."""
        return "*" in (self.resource_name or "") and (self.resource_name, self.pattern) != ("*", "literal")

    @property
    def denies_no_topic(self) -> bool:
        """Whether it denies a topic name with a literal asterisk, which no topic name has."""
        return (self.resource_type, self.permission) == ("topic", "deny") and self.has_misplaced_asterisk


EVERY_ACL = Acl(
    resource_type="any",
    resource_name=None,
    pattern="any",
    principal=None,
    host=None,
    operation="any",
    permission="any",
)
"""The filter that matches all ACLs."""


def _name(table: dict[str, int], number: int) -> str:
    return next((name for name, each in table.items() if each == number), f"unknown_{number}")


def _filter(acl: Acl) -> dict[str, Message]:
    return {
        "resource_type_filter": RESOURCES[acl.resource_type],
        "resource_name_filter": acl.resource_name,
        "pattern_type_filter": PATTERNS[acl.pattern],
        "principal_filter": acl.principal,
        "host_filter": acl.host,
        "operation": OPERATIONS[acl.operation],
        "permission_type": PERMISSIONS[acl.permission],
    }


def _acl(resource: Message, entry: Message) -> Acl:
    return Acl(
        resource_type=_name(RESOURCES, resource.resource_type),
        resource_name=resource.resource_name,
        pattern=_name(PATTERNS, resource.pattern_type),
        principal=entry.principal,
        host=entry.host,
        operation=_name(OPERATIONS, entry.operation),
        permission=_name(PERMISSIONS, entry.permission_type),
    )


class Acls:
    """The ACL requests of a `KafkaClient`."""

    def __init__(self, client: KafkaClient) -> None:
        self._client = client

    def _error(self, item: Message, action: str, operation: str) -> RpkError | None:
        if not item.error_code:
            return None
        required_acls = self._client.required_acls(cluster=(operation, ""))
        return broker_error(item.error_code, action, item.error_message, required_acls=required_acls)

    def create(self, acls: Sequence[Acl]) -> list[RpkError | None]:
        """Create ACLs, and return the error or None for each, in order. Creating an existing ACL has no effect."""
        creations = [
            {
                "resource_type": RESOURCES[acl.resource_type],
                "resource_name": acl.resource_name,
                "resource_pattern_type": PATTERNS[acl.pattern],
                "principal": acl.principal,
                "host": acl.host,
                "operation": OPERATIONS[acl.operation],
                "permission_type": PERMISSIONS[acl.permission],
            }
            for acl in acls
        ]

        def attempt(controller: Connection) -> list[RpkError | None]:
            response = controller.call("CreateAcls", 3, lowest=1, creations=creations)
            return [self._error(item, "cannot create the ACL", "alter") for item in response.results]

        return self._client.change(attempt, "creating ACLs", "rpk security acl list")

    def describe(self, filters: Sequence[Acl]) -> list[Acl]:
        """Return the ACLs that match any of the filters, sorted and without duplicates."""
        matches: dict[Acl, None] = {}
        for each in filters:

            def attempt(acl_filter: Acl = each) -> list[Acl]:
                response = self._client.controller().call("DescribeAcls", 3, lowest=1, **_filter(acl_filter))
                error = self._error(response, "cannot list ACLs", "describe")
                if error is not None:
                    raise error
                return [_acl(resource, entry) for resource in response.resources for entry in resource.acls]

            matches.update(dict.fromkeys(self._client.retry(attempt, "listing ACLs")))
        return sorted(matches, key=lambda acl: tuple(map(str, acl)))

    def delete(self, acls: Sequence[Acl]) -> list[RpkError | None]:
        """Delete exactly these ACLs, and return the error or None for each, in order."""
        filters = [_filter(acl) for acl in acls]

        def attempt(controller: Connection) -> list[RpkError | None]:
            response = controller.call("DeleteAcls", 3, lowest=1, filters=filters)
            return [self._error(item, "cannot delete the ACL", "alter") for item in response.filter_results]

        return self._client.change(attempt, "deleting ACLs", "rpk security acl list")
