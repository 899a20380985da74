"""Broker selection and output columns shared by the `rpk cluster loggers` commands."""

from rpk.client.admin import AdminClient
from rpk.client.members import Member, members
from rpk.out.errors import NotFound
from rpk.out.tables import Column

ALL = -1
"""The --node-id value that selects all brokers."""
OUTPUT = {
    "node_id": "integer",
    "name": "string, the logger",
    "level": "string",
    "seconds_left": "integer, seconds until the previous level is restored; 0 for never",
}
COLUMNS = (
    Column("NODE-ID", "node_id"),
    Column("LOGGER", "name"),
    Column("LEVEL", "level"),
)


def select_brokers(client: AdminClient, node_id: int) -> list[Member]:
    """Return the broker with this id, or all brokers. Raises a broker's error if none of them is reachable."""
    selected = [each for each in members(client) if node_id in (ALL, each.node_id)]
    if not selected:
        raise NotFound(
            f"broker {node_id} does not exist", hint="list the IDs with rpk redpanda admin brokers list"
        )
    errors = [each.error for each in selected if each.error is not None]
    if len(errors) == len(selected):
        raise errors[0]
    return selected
