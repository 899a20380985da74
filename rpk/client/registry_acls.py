"""ACLs for the Schema Registry and its subjects, through the Redpanda-compatible ``/security/acls`` route."""

from typing import TYPE_CHECKING

from rpk.client.kafka.acls import Acl
from rpk.out.errors import OperationFailed, RpkError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.client.registry import RegistryClient

SUBJECT, REGISTRY = "subject", "registry"
"""The resource types."""
PATH = "/security/acls"


def is_registry_acl(acl: Acl) -> bool:
    """Return whether the ACL applies to a subject or the registry, rather than a Kafka resource."""
    return acl.resource_type in (SUBJECT, REGISTRY)


def describe(registry: RegistryClient, filters: Sequence[Acl]) -> list[Acl]:
    """Return the ACLs that match any filter, sorted. Filtering is client-side, so that `match` works with
    every registry.
    """
    try:
        all_acls = [
            Acl(
                resource_type=each["resource_type"].lower(),
                resource_name=each.get("resource") or "",
                pattern=each["pattern_type"].lower(),
                principal=each["principal"],
                host=each["host"],
                operation=each["operation"].lower(),
                permission=each["permission"].lower(),
            )
            for each in registry.get(PATH)
        ]
    except KeyError, TypeError, AttributeError:
        raise OperationFailed(f"the Schema Registry response to GET {PATH} is not a list of ACLs") from None
    return sorted(acl for acl in all_acls if any(_matches(acl_filter, acl) for acl_filter in filters))


def _matches(acl_filter: Acl, acl: Acl) -> bool:
    name, acl_name = acl_filter.resource_name, acl.resource_name or ""
    covers = acl_name in (name, "*") if acl.pattern == "literal" else (name or "").startswith(acl_name)
    return (
        acl_filter.resource_type in ("any", acl.resource_type)
        and acl_filter.pattern in ("any", "match", acl.pattern)
        and (not name or name == acl_name or (acl_filter.pattern == "match" and covers))
        and acl_filter.principal in (None, acl.principal)
        and acl_filter.host in (None, acl.host)
        and acl_filter.operation in ("any", acl.operation)
        and acl_filter.permission in ("any", acl.permission)
    )


def change(registry: RegistryClient, method: str, acls: Sequence[Acl]) -> list[RpkError | None]:
    """Create (POST) or delete (DELETE) exactly these ACLs, and return the error or None for each, in order.

    Each ACL gets its own request, because a registry returns a single status for a list.
    """
    errors: list[RpkError | None] = []
    for acl in acls:
        try:
            registry.change(method, PATH, [_entry(acl)])
            errors.append(None)
        except RpkError as error:
            if error.retryable:  # the others would wait for the same failure
                return errors + [error] * (len(acls) - len(errors))
            errors.append(error)
    return errors


def _entry(acl: Acl) -> dict[str, str | None]:
    return {
        "principal": acl.principal,
        "resource": acl.resource_name,
        "resource_type": acl.resource_type.upper(),
        "pattern_type": acl.pattern.upper(),
        "host": acl.host,
        "operation": acl.operation.upper(),
        "permission": acl.permission.upper(),
    }
