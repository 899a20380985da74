"""Detection of clients that requiring or removing TLS and authentication would disconnect."""

from collections.abc import Callable

from rpk.client.connected import Row, clients_of
from rpk.client.members import Member
from rpk.out.errors import OperationFailed
from rpk.security.rollout.access import RolloutClients
from rpk.security.state import select

ACTIVE_S = 60
"""An Admin API client counts as active for this long after a request, since its connections are short-lived."""
LISTED_CLIENTS_MAX = 10


def unmigrated_clients(access: RolloutClients) -> list[Row]:
    """Return the clients of the last hour that lack the TLS or authentication that will be required."""
    with_tls = access.journal.data["tls"]

    def is_left_out(client: Row) -> bool:
        without_login = client["user"] is None and not client["public"]
        return without_login or (with_tls and not client["tls"])

    return _matching(access, is_left_out)


def migrated_clients(access: RolloutClients) -> list[Row]:
    """Return the clients of the last hour that use TLS or the administrator's credentials, which a rollback removes."""
    data = access.journal.data
    user = None if data["kept_user"] else data["user"]

    def is_left_out(client: Row) -> bool:
        return (data["tls"] and bool(client["tls"])) or (user is not None and client["user"] == user)

    return _matching(access, is_left_out)


def is_active(client: Row) -> bool:
    """Return whether the client is connected, or used the Admin API recently."""
    seconds = client["seconds_ago"]
    if client["api"] == "kafka":
        return bool(client["connections"])
    return isinstance(seconds, int) and seconds < ACTIVE_S


def _matching(access: RolloutClients, is_affected: Callable[[Row], bool]) -> list[Row]:
    by_broker = access.on_all(
        lambda node: clients_of(access.broker(node), Member(node, access.address(node, "admin")))
    )
    return select([client for clients in by_broker for client in clients], is_affected)


def disconnect_error(affected: list[Row], change: str, hint: str) -> OperationFailed:
    """Return the error that lists the active clients that would be disconnected."""
    return OperationFailed(change, cause=", ".join(names(affected)), hint=hint, name="CLIENTS_LEFT")


def names(affected: list[Row]) -> list[str]:
    """Describe the distinct clients, up to `LISTED_CLIENTS_MAX` and a count of the rest."""
    every = list(dict.fromkeys(map(_name, affected)))
    return (
        every
        if len(every) <= LISTED_CLIENTS_MAX
        else [*every[:LISTED_CLIENTS_MAX], f"{len(every) - LISTED_CLIENTS_MAX} more"]
    )


def _name(client: Row) -> str:
    client_id, software = client["client_id"], client["software"]
    known = f"{client_id} ({software})" if client_id and software else client_id or software
    return f"{known or 'a client'} on {client['host']}"
