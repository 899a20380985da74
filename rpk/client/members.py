"""Every broker of a cluster through its own Admin API: what it says of itself cannot be asked of another."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from rpk.config.settings import split_address
from rpk.out.errors import NotFound, RpkError, TransientError

if TYPE_CHECKING:
    from collections.abc import Iterable

    from rpk.client.admin import AdminClient, Json

ADDRESSES_HINT = "list every broker's Admin API in -X admin.hosts=HOST:PORT,…; save it with rpk profile set"


class Member(NamedTuple):
    """One broker, and where its Admin API is: empty, with the reason in `error`, if that is not known."""

    node_id: int
    address: str
    error: RpkError | None = None


def members(client: AdminClient, *, look_for_dead: bool = True) -> list[Member]:
    """The brokers by id. Raises what the first address says if none answers.

    Where the settings name some of the brokers only, the others are looked for on their hosts, at the same ports. As nobody has named
    these addresses, a password is sent there only if they have a certificate of the authority that the settings name.
    Without `look_for_dead`, brokers that the cluster reports as down are not looked for: one may be silent until the deadline.
    """
    found: dict[int, str] = {}
    errors: list[RpkError] = []
    for address, answer in client.brokers.node_configs().items():
        if isinstance(answer, RpkError):
            errors.append(answer)
        else:
            found.setdefault(int(answer["node_id"]), address)
    if not found:
        raise errors[0]
    listed = client.brokers.all()
    ports = {split_address(address)[1] for address in client.addresses}
    for broker in listed:
        if broker["node_id"] not in found and (look_for_dead or broker.get("is_alive", True)):
            address = _look_for(client, broker, ports)
            if address:
                found[int(broker["node_id"])] = address
    return [
        _member(broker, found, errors) for broker in sorted(listed, key=lambda each: int(each["node_id"]))
    ]


def _member(broker: Json, found: dict[int, str], errors: list[RpkError]) -> Member:
    node_id = int(broker["node_id"])
    if node_id in found:
        return Member(node_id, found[node_id])
    if not broker.get("is_alive", True):
        return Member(node_id, "", TransientError(f"broker {node_id} is down", name="BROKER_DOWN"))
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


def _look_for(client: AdminClient, broker: Json, ports: Iterable[int]) -> str:
    """The address at which the broker says its id; empty if it does so nowhere."""
    host = str(broker["internal_rpc_address"])
    host = f"[{host}]" if ":" in host else host
    shard = (broker.get("shard") or {}).get("index", 0)
    scheme = "https://" if any(each.startswith("https://") for each in client.addresses) else ""
    places = dict.fromkeys(f"{scheme}{host}:{port + 10 * int(shard)}" for port in sorted(ports))
    for address in places:
        if address in client.addresses:
            continue
        client.vouch(address)
        try:
            answer = client.brokers.node_config(address)
        except RpkError:
            continue
        if answer.get("node_id") == broker["node_id"]:
            return address
    return ""
