"""A cluster's current security state, from its properties and from each broker's listeners and clients."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from engine.security.login_policy import LoginPolicy
from rpk.client.admin import AdminClient, Json
from rpk.client.connected import Row, clients_of
from rpk.client.fan_out import fan_out
from rpk.client.members import Member, members
from rpk.out.errors import NotFound, RpkError, result_or_raise

OFF, OPTIONAL, REQUIRED, MIXED = "off", "optional", "required", "mixed"
"""The states of TLS or authentication on a listener. MIXED means that a broker's listeners differ."""
_LISTENER_MODES = {"open": OFF, "both": OPTIONAL, "closed": REQUIRED}
"""Listener mode in the Admin API → state."""
_MECHANISMS = {"SCRAM": ("SCRAM-SHA-256", "SCRAM-SHA-512")}
_CLIENT_FIELDS = ("kafka_tls", "kafka_login", "admin_tls")
"""The fields of a broker's state that concern client listeners."""


def superusers(config: Mapping[str, Any]) -> list[str]:
    """Return the names in the `superusers` property, without any ``User:`` prefix."""
    return [str(name).removeprefix("User:") for name in config.get("superusers") or ()]


def acls_enforced(config: Mapping[str, Any]) -> bool:
    """Return whether ACLs are enforced for users other than superusers."""
    switch = config.get("kafka_enable_authorization")
    return bool(switch if switch is not None else config.get("enable_sasl") and superusers(config))


def cluster_state(
    config: Mapping[str, Any], users: list[str], kafka_methods: Iterable[str | None] = ()
) -> Row:
    """Summarize the authentication and ACL settings in the cluster's properties."""
    accepted = OPTIONAL if users else OFF
    return {
        "kafka_login": REQUIRED if config.get("enable_sasl") else accepted,
        "admin_login": REQUIRED if LoginPolicy(config, kafka_methods).admin else accepted,
        "mechanisms": [
            name
            for kind in config.get("sasl_mechanisms") or ()
            for name in _MECHANISMS.get(str(kind), (str(kind),))
        ],
        "users": len(users),
        "superusers": superusers(config),
        "acls_in_force": acls_enforced(config),
    }


def read_security_state(client: AdminClient) -> tuple[Row, list[Row], list[Row]]:
    """Return the security state of the cluster, that of each broker, and the clients of the last hour."""
    cluster_members = members(client)
    config = client.config.values()
    listeners = client.brokers.node_config().get("kafka_api") or ()
    methods = [each.get("authentication_method") for each in listeners]
    state = cluster_state(config, client.security.users(), methods)
    brokers: list[Row] = []
    clients: list[Row] = []
    kafka_login = str(state["kafka_login"])
    for result in fan_out(cluster_members, lambda member: broker_state(client, member, kafka_login)).values():
        broker, its_clients = result_or_raise(result)
        brokers.append(broker)
        clients += its_clients
    return state, brokers, clients


def is_fully_secured(state: Row, brokers: Iterable[Row]) -> bool:
    """Return whether TLS, authentication and ACLs are required everywhere."""
    return (
        state["admin_login"] == REQUIRED
        and bool(state["acls_in_force"])
        and all(broker[field] == REQUIRED for broker in brokers for field in _CLIENT_FIELDS)
    )


def requires_nothing(state: Row, brokers: Iterable[Row]) -> bool:
    """Return whether no broker requires TLS or authentication."""
    not_required = (OFF, OPTIONAL)
    return state["admin_login"] in not_required and all(
        broker[field] in not_required for broker in brokers for field in _CLIENT_FIELDS
    )


def broker_state(client: AdminClient, member: Member, kafka_login: str) -> tuple[Row, list[Row]]:
    """Return a broker's listener and certificate state, and its clients. On failure, fields are None and
    `error` has the reason.

    kafka_login: the cluster-wide state, for listeners without their own authentication method.
    """
    state: Row = {
        "node_id": member.node_id,
        "admin_address": member.address or None,
        **dict.fromkeys(("kafka_tls", "kafka_login", "admin_tls", "rpc_tls", "certificate", "reopens_at")),
        "error": None,
    }
    clients: list[Row] = []
    error = member.error
    if error is None:
        try:
            node = client.brokers.node_config(member.address)
            state |= _from_node_file(node, kafka_login)
            state |= _from_broker(tls_of(client, member.address))
            clients = clients_of(client, member)
        except RpkError as failure:
            error = failure
    if error is not None:
        state["error"] = error.as_json()["message"]
    return state, clients


def tls_of(client: AdminClient, address: str) -> Json:
    """Return a broker's TLS status, or None if it does not support changing TLS at run time."""
    try:
        return client.tls.status(address)
    except NotFound:
        return None


def is_insecure(client: Row) -> bool:
    """Return whether a client connected without TLS or without authentication."""
    return client["user"] is None or not client["tls"]


def select(clients: list[Row], matches: Callable[[Row], bool]) -> list[Row]:
    """Return the clients that match `matches`.

    A disconnected client is omitted if it has since reconnected in a way that does not match, or if it was
    rpk on this host.
    """
    own_hosts = {each["host"] for each in clients if _is_rpk(each) and each["seconds_ago"] == 0}
    since: dict[object, int] = {}
    for each in clients:
        if not matches(each):
            since[_identity(each)] = min(_seconds(each), since.get(_identity(each), _seconds(each)))
    return [
        each
        for each in clients
        if matches(each)
        and (
            each["connections"]
            or (
                _seconds(each) <= since.get(_identity(each), _seconds(each))
                and not (_is_rpk(each) and each["host"] in own_hosts)
            )
        )
    ]


def _identity(client: Row) -> object:
    return client["api"], client["host"], client["client_id"], client["software"]


def _seconds(client: Row) -> int:
    seconds = client["seconds_ago"]
    return seconds if isinstance(seconds, int) else 0


def _is_rpk(client: Row) -> bool:
    return str(client["software"]).startswith("rpk")


def _from_node_file(node: Json, kafka_login: str) -> Row:
    def tls(api: str, settings: str) -> str:
        with_tls = {each.get("name", "") for each in node.get(settings) or () if each.get("enabled")}
        return _combined_state(
            REQUIRED if each.get("name", "") in with_tls else OFF for each in node.get(api) or ()
        )

    methods = {"none": OFF, None: kafka_login}
    return {
        "kafka_tls": tls("kafka_api", "kafka_api_tls"),
        "kafka_login": _combined_state(
            methods.get(each.get("authentication_method"), REQUIRED) for each in node.get("kafka_api") or ()
        ),
        "admin_tls": tls("admin", "admin_api_tls"),
        "rpc_tls": OFF,
    }


def _from_broker(tls_status: Json) -> Row:
    if tls_status is None:
        return {}
    modes = tls_status["doors"]
    return {
        **{f"{api}_tls": _LISTENER_MODES.get(modes[api], modes[api]) for api in ("kafka", "admin", "rpc")},
        "certificate": tls_status["certificate"],
        "reopens_at": tls_status["reopens_at"],
    }


def _combined_state(each: Iterable[str]) -> str:
    distinct = set(each)
    return distinct.pop() if len(distinct) == 1 else MIXED if distinct else OFF
