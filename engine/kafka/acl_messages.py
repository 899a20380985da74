"""Conversion of ACLs and ACL filters to and from the fields of DescribeAcls and DeleteAcls."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.security.acls import Acl, AclFilter, normalize_acl_host

if TYPE_CHECKING:
    from engine.wire.request_types import DeleteAclsRequest, DescribeAclsRequest


def stored_host(text: str) -> str:
    """Normalize an IP address to the form used for client addresses. An invalid host is left as it is."""
    try:
        return normalize_acl_host(text)
    except ValueError:
        return text


def acl_filter(message: DescribeAclsRequest | DeleteAclsRequest.Filters) -> AclFilter:
    return AclFilter(
        resource_type=message.resource_type_filter,
        resource_name=message.resource_name_filter,
        pattern=message.pattern_type_filter,
        principal=message.principal_filter,
        host=message.host_filter and stored_host(message.host_filter),
        operation=message.operation,
        permission=message.permission_type,
    )


def entry(acl: Acl) -> Mapping[str, object]:
    """Return the ACL's access control entry as response fields."""
    return {
        "principal": acl.principal,
        "host": acl.host,
        "operation": acl.operation,
        "permission_type": acl.permission,
    }


def resource(acl: Acl) -> Mapping[str, object]:
    """Return the ACL's resource pattern as response fields."""
    return {
        "resource_type": acl.resource_type,
        "resource_name": acl.resource_name,
        "pattern_type": acl.pattern,
    }
