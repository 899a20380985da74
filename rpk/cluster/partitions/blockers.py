"""The problems that keep partition moves and decommissions from finishing, as the brokers report them."""

from typing import TYPE_CHECKING

from rpk.out.errors import RpkError

if TYPE_CHECKING:
    from rpk.client.admin import AdminClient, Json


def describe_blockers(balancer_status: Json) -> list[str]:
    """Return one line for each problem, with its fix. Redpanda reports none."""
    return [
        f"{each['summary']} ({each['cause']}): {each['fix']}"
        for each in balancer_status.get("blockers") or ()
    ]


def query_blockers(client: AdminClient) -> list[str]:
    """Like `describe_blockers`, for commands that must not fail because the explanation is unavailable."""
    try:
        return describe_blockers(client.partitions.balancer_status())
    except RpkError as error:
        client.debug(f"balancer status: {error.message}")
        return []
