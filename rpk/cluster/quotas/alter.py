"""`rpk cluster quotas alter`."""

from typing import Annotated

from typer import Option

from rpk.client.kafka.client import connect
from rpk.cluster.quotas import texts as quota_texts
from rpk.config.lists import comma_separated
from rpk.config.run import current
from rpk.out.errors import UsageError
from rpk.out.tables import Column, Table

EXAMPLES = (
    ("rpk cluster quotas alter --name client-id=app --add producer_byte_rate=1048576", "limit a client to 1 MiB per second"),
    (
        "rpk cluster quotas alter --default user --add consumer_byte_rate=10485760,request_percentage=50",
        "set the default for users",
    ),
    ("rpk cluster quotas alter --name user=alice,client-id=app --delete producer_byte_rate", "one client of a user"),
)  # fmt: skip
OUTPUT = {
    "schema_version": "integer",
    "entity[].name": "string",
    "entity[].type": "string",
    "status": "string",
}


def command(
    name: Annotated[
        list[str] | None,
        Option("--name", metavar="TYPE=NAME", help="Entity: client-id, client-id-prefix, user or ip."),
    ] = None,
    default: Annotated[
        list[str] | None,
        Option("--default", metavar="TYPE", help="Default entity: client-id, user or ip."),
    ] = None,
    add: Annotated[list[str] | None, Option("--add", metavar="KEY=VALUE", help="Limits to set.")] = None,
    delete: Annotated[list[str] | None, Option("--delete", metavar="KEY", help="Limits to remove.")] = None,
    dry_run: Annotated[
        bool, Option("--dry-run", "--dry", help="Validate the change without applying it.")
    ] = False,
) -> None:
    """Set and remove quotas of a user, client id or IP address.

    All quotas apply per broker. producer_byte_rate and consumer_byte_rate are in bytes per second,
    request_percentage is the share of one core that a client's requests may use, and controller_mutation_rate
    is the number of partitions created or deleted per second. A client that exceeds its quota is throttled,
    not rejected. A user combined with a client ID selects that user's client. IP addresses support only
    connection_creation_rate, in connections per second.
    """
    run = current()
    entity = quota_texts.parse_entity(name, default)
    limits: dict[str, float | None] = {}
    for text in comma_separated(add):
        key, equals, value = text.partition("=")
        if not equals:
            raise UsageError(f"--add {text} has no value", hint=f"for example --add {key}=1000")
        limits[key] = quota_texts.parse_quota_value(value, f"--add {key}", key)
    user = dict(entity).get("user") or ""
    if limits and user.startswith("User:"):
        raise UsageError(f"invalid user name {user}", hint=f"use --name user={user.removeprefix('User:')}")
    for key in comma_separated(delete):
        if key in limits:
            raise UsageError(f"{key} cannot be both added and deleted")
        limits[key] = None
    if not limits:
        raise UsageError("missing --add or --delete", hint="for example --add producer_byte_rate=1048576")
    with connect(run) as client:
        error = client.quotas.alter({entity: limits}, validate_only=dry_run)[entity]
    status = "OK" if error is None else f"Error: {error.cause or error.message}"
    run.out.document(
        {"entity": quota_texts.entity_json(entity), "status": status},
        Table(
            (Column("ENTITY", "entity"), Column("STATUS", "status")),
            [{"entity": quota_texts.entity_text(entity), "status": status}],
        ),
    )
    if error is not None:
        raise error
