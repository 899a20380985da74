"""`rpk security acl explain`."""

from typing import Annotated

from typer import Argument, Option

from rpk.config.run import current
from rpk.out.errors import Unhealthy
from rpk.out.tables import Column, Pairs, Table
from rpk.security.access import ANY_HOST
from rpk.security.acl_explanation import explanation
from rpk.security.acl_questions import ResourceArgument, parse_access_request
from rpk.security.acl_selection import COLUMNS

EXAMPLES = (
    ("rpk security acl explain app write topic:orders", "check whether user app can write to orders"),
    (
        "rpk security acl explain User:app read group:billing --host 10.0.0.7",
        "from a specific client address",
    ),
)
OUTPUT = {
    "schema_version": "integer",
    "allowed": "boolean",
    "reason": "string",
    "rule": "object with the columns of acl list, the ACL that decides, or null",
    "commands": "list of strings; commands that would grant access, in order",
    "near_misses[]": "object with the columns of acl list, and why: string",
    "unread": "list of strings; what could not be read, and why",
    "principal": "string",
    "host": "string, * for all",
    "operation": "string",
    "resource_type": "string",
    "resource_name": "string",
}


def command(
    principal: Annotated[
        str, Argument(metavar="PRINCIPAL", help="User:NAME or NAME; ANONYMOUS for unauthenticated clients.")
    ],
    operation: Annotated[str, Argument(metavar="OPERATION", help="Such as read, write, create, describe.")],
    resource: ResourceArgument,
    host: Annotated[str | None, Option("--host", metavar="IP", help="Client IP address.")] = None,
) -> None:
    """Explain why an operation is allowed or denied, and how to grant it.

    Exits 0 if the operation is allowed and 10 if it is denied. ACLs that nearly match are listed with the difference.

    Reads all ACLs, which requires DESCRIBE on the cluster, and evaluates them as the brokers do. Superusers are read from the
    Admin API; Apache Kafka does not expose its superusers, which the output notes.
    """
    run = current()
    result = explanation(run, principal, operation, resource, host)
    misses = result["near_misses"]
    run.out.document(
        result,
        Pairs(
            [
                ("VERDICT", "allowed" if result["allowed"] else "denied"),
                ("REASON", result["reason"]),
                *(("NOT READ", text) for text in result["unread"]),
                *(("TO ALLOW IT", text) for text in result["commands"]),
            ]
        ),
        *([Table((*COLUMNS, Column("WHY", "why")), misses, title="NEAR MISSES")] if misses else []),
    )
    if not result["allowed"]:
        where = "" if result["host"] == ANY_HOST else f" from {result['host']}"
        resource_text = parse_access_request(operation, resource).resource
        raise Unhealthy(
            f"{result['principal']} may not {result['operation']} {resource_text}{where}", name="DENIED"
        )
