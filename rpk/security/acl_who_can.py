"""`rpk security acl who-can`."""

from typing import Annotated

from typer import Argument

from rpk.client.kafka.client import connect
from rpk.config.run import current
from rpk.out.tables import Column, Table
from rpk.security.access import operation_text, type_text
from rpk.security.acl_questions import ResourceArgument, parse_access_request, read_access
from rpk.security.acl_selection import engine_row

EXAMPLES = (
    ("rpk security acl who-can write topic:orders", "principals that can write to orders"),
    ("rpk security acl who-can alter cluster", "principals that can manage users and ACLs"),
)
OUTPUT = {
    "schema_version": "integer",
    "enforced": "boolean, whether ACLs are enforced; null if unknown",
    "unread": "list of strings; what could not be read, and why",
    "operation": "string",
    "resource_type": "string",
    "resource_name": "string",
    "principals[]": "object with the columns as keys",
}
COLUMNS = (
    Column("PRINCIPAL", "principal"),
    Column("HOST", "host"),
    Column("THROUGH", "through"),
    Column("RESOURCE-TYPE", "resource_type"),
    Column("RESOURCE-NAME", "resource_name"),
    Column("RESOURCE-PATTERN-TYPE", "resource_pattern_type"),
    Column("OPERATION", "operation"),
    Column("EXCEPT", "except"),
)


def command(
    operation: Annotated[str, Argument(metavar="OPERATION", help="Such as read, write, create, describe.")],
    resource: ResourceArgument,
) -> None:
    """List the principals allowed an operation, each with the rule that allows it.

    User:* matches all users, including unauthenticated clients. EXCEPT lists the hosts from which a principal is denied and, for
    User:*, the denied users.
    """
    run = current()
    access_request = parse_access_request(operation, resource)
    with connect(run) as client:
        access = read_access(run, client, access_request)
    rows = []
    for holder in access.allowed_principals(access_request):
        acl = engine_row(holder.acl) if holder.acl is not None else {}
        rule = {column.key: acl.get(column.key) for column in COLUMNS[3:7]}
        rows.append(
            {
                "principal": holder.principal,
                "host": holder.host,
                "through": holder.granted_by,
                **rule,
                "except": list(holder.exceptions) or None,
            }
        )
    if access.enforced is False:
        run.out.notice(
            "ACLs are not enforced, so all principals are allowed. If enforced, only these would be:"
        )
    for text in access.unread:
        run.out.notice(f"the result may be incomplete: {text}")
    run.out.document(
        {
            "enforced": access.enforced,
            "unread": access.unread,
            "operation": operation_text(access_request.operation),
            "resource_type": type_text(access_request.resource_type),
            "resource_name": access_request.name,
            "principals": rows,
        },
        Table(COLUMNS, rows),
    )
