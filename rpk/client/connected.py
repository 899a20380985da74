"""The current and recent clients of a broker."""

from rpk.client.admin import AdminClient, Json
from rpk.client.members import Member
from rpk.out.errors import NotFound

ANONYMOUS = "User:ANONYMOUS"
Row = dict[str, object]


def client_report(client: AdminClient, member: Member) -> Json:
    """Fetch a broker's report of its clients, which lists none if the broker lacks the route."""
    try:
        return client.security.clients(member.address)
    except NotFound:
        return {"kafka": [], "admin": []}


def user_of(principal: str | None) -> str | None:
    """Return a principal's user name, or None if it is unauthenticated."""
    return None if principal is None or principal == ANONYMOUS else principal.removeprefix("User:")


def kafka_row(node_id: int, group: Json) -> Row:
    """Convert a report's group of Kafka connections."""
    return {
        "node_id": node_id,
        "host": group["host"],
        "user": user_of(group["principal"]),
        **{key: group[key] for key in ("tls", "client_id", "software", "connections")},
    }


def clients_of(client: AdminClient, member: Member) -> list[Row]:
    """List a broker's clients of the last hour. `public` marks those that used only unauthenticated routes."""
    response = client_report(client, member)
    kafka = [
        {
            **kafka_row(member.node_id, each),
            "api": "kafka",
            "seconds_ago": each["seconds_ago"],
            "public": False,
        }
        for each in response["kafka"]
    ]
    admin = [
        {
            "node_id": member.node_id,
            "api": "admin",
            "host": each["host"],
            "user": each["user"],
            "tls": each["tls"],
            "client_id": "",
            "software": each["software"],
            "connections": 0,
            "seconds_ago": each["seconds_ago"],
            "public": each["public"],
        }
        for each in response["admin"]
    ]
    return [*kafka, *admin]
