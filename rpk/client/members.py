"""Discovery of each broker's Admin API address, for routes that report only on the responding broker."""

from typing import TYPE_CHECKING, NamedTuple

from rpk.client.admin import SILENT
from rpk.client.fan_out import fan_out
from rpk.config.settings import split_address
from rpk.out.errors import (
    NotFound,
    OperationFailed,
    RpkError,
    TransientError,
    results_or_raise,
)
from rpk.out.fix import setting_fix

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence

    from rpk.client.admin import AdminClient, Json

ADDRESSES_HINT = setting_fix(
    "list every broker's Admin API in {}; save it with rpk profile set", "admin.hosts=HOST:PORT,…"
)


class Member(NamedTuple):
    """A broker and its Admin API address. If the address is unknown, it is empty and `error` has the reason."""

    node_id: int
    address: str
    error: RpkError | None = None


def members(client: AdminClient, *, probe_down_brokers: bool = True) -> list[Member]:
    """Return all brokers, sorted by id. Raises the first address's error if none responds.

    Brokers that the settings omit are probed on their own hosts, at the configured ports. A password is sent
    to such an address only if its certificate is signed by the configured CA. Without `probe_down_brokers`,
    brokers reported as down are not probed, which saves a timeout. Nor are they after a configured address has
    timed out, since that is probably the same broker under another name.
    """
    addresses_by_id: dict[int, str] = {}
    errors: list[RpkError] = []
    for address, config in client.brokers.node_configs().items():
        if isinstance(config, RpkError):
            errors.append(config)
        else:
            addresses_by_id.setdefault(int(config["node_id"]), address)
    if not addresses_by_id:
        raise errors[0]
    listed = client.brokers.all()
    hosts = reachable_hosts(listed, client.addresses)
    ports = {split_address(address)[1] for address in client.addresses}
    probe_down_brokers = probe_down_brokers and not any(error.name in SILENT for error in errors)
    unknown = {
        int(broker["node_id"]): broker
        for broker in listed
        if broker["node_id"] not in addresses_by_id and (probe_down_brokers or broker.get("is_alive", True))
    }
    for node_id, probed in results_or_raise(
        fan_out(unknown, lambda node: _probe_address(client, unknown[node], hosts[node], ports))
    ).items():
        if probed:
            addresses_by_id[node_id] = probed
    return [
        _member(broker, addresses_by_id, errors)
        for broker in sorted(listed, key=lambda each: int(each["node_id"]))
    ]


def reachable_hosts(brokers: Sequence[Json], configured: Iterable[str]) -> dict[int, str]:
    """Return each broker's RPC host by id, or its public one if the `configured` addresses are public too."""
    named = {split_address(address)[0] for address in configured}
    is_outside = any(
        each.get("public_address") in named and each["internal_rpc_address"] not in named for each in brokers
    )
    return {
        each["node_id"]: (is_outside and each.get("public_address")) or each["internal_rpc_address"]
        for each in brokers
    }


def call_members[V](
    selected: Iterable[Member], call: Callable[[Member], V]
) -> tuple[dict[int, V], dict[int, RpkError]]:
    """Call `call` concurrently for the brokers that have an address. Return the results and the errors, by id."""
    by_id = {member.node_id: member for member in selected}
    outcomes = fan_out(by_id, lambda node: by_id[node].error or call(by_id[node]))
    return (
        {node: each for node, each in outcomes.items() if not isinstance(each, RpkError)},
        {node: each for node, each in outcomes.items() if isinstance(each, RpkError)},
    )


def incomplete_error(message: str, errors: Mapping[int, RpkError]) -> RpkError:
    """Return the error that follows partial output. It names each broker that failed."""
    return OperationFailed(
        message,
        cause="; ".join(name_broker(node, error.message) for node, error in errors.items()),
        hint=next((error.fix for error in errors.values() if error.fix), None),
    )


def name_broker(node_id: object, message: str) -> str:
    """Prefix an error message with the broker's id, unless it starts with it."""
    return message if message.startswith(f"broker {node_id} ") else f"broker {node_id}: {message}"


def _member(broker: Json, addresses_by_id: dict[int, str], errors: list[RpkError]) -> Member:
    node_id = int(broker["node_id"])
    if node_id in addresses_by_id:
        return Member(node_id, addresses_by_id[node_id])
    if not broker.get("is_alive", True):
        down = TransientError(
            f"broker {node_id} is down", hint="check its state with rpk cluster health", name="BROKER_DOWN"
        )
        return Member(node_id, "", down)
    error = errors[0] if len(errors) == 1 else None
    return Member(
        node_id,
        "",
        error
        or NotFound(
            f"the Admin API address of broker {node_id} is unknown",
            hint=ADDRESSES_HINT,
            name="NO_ADDRESS",
        ),
    )


def _probe_address(client: AdminClient, broker: Json, host: str, ports: Iterable[int]) -> str:
    """Probe the broker's host, and return the address that reports its node id, or ""."""
    host = f"[{host}]" if ":" in host else host
    shard = (broker.get("shard") or {}).get("index", 0)
    scheme = "https://" if any(each.startswith("https://") for each in client.addresses) else ""
    candidates = dict.fromkeys(f"{scheme}{host}:{port + 10 * int(shard)}" for port in sorted(ports))
    for address in candidates:
        if address in client.addresses:
            continue
        client.trust_if_verified(address)
        try:
            config = client.brokers.node_config(address)
        except RpkError:
            continue
        if config.get("node_id") == broker["node_id"]:
            return address
    return ""
