"""`rpk security join-token`."""

from collections.abc import Iterable
from datetime import UTC, datetime
from typing import Annotated

from typer import Option

from rpk.client import admin
from rpk.client.admin import Json
from rpk.client.members import Member, members, name_broker
from rpk.config.durations import parse_duration
from rpk.config.endpoints import host_port, join_host_port
from rpk.config.run import current
from rpk.config.settings import split_address
from rpk.out.errors import NotFound, OperationFailed, TransientError, UsageError
from rpk.out.tables import Text

EXAMPLES = (
    ("rpk security join-token > join-token", "then copy the file to the new host"),
    ("rpk security join-token --for 2h", "valid for two hours instead of 30 minutes"),
)
OUTPUT = {
    "schema_version": "integer",
    "token": "string",
    "ends_at": "integer, expiry time in Unix seconds",
    "addresses": "list of strings, the Admin API addresses that the new broker contacts",
}
VALID_S_MAX = 7 * 86_400


def command(
    valid_for: Annotated[str, Option("--for", metavar="DURATION", help="Token lifetime, up to 7d.")] = "30m",
) -> None:
    """Print a single-use token that adds a broker to a cluster secured by rpk security enable.

    On the new host, run rpk redpanda start --join-token-file FILE with an empty data directory. The broker generates its key,
    gets a certificate from the cluster, and adopts the cluster's TLS and authentication settings.

    Keep the token secret until it is used or expires: anyone who has it can add a broker, and brokers hold the cluster's data.
    """
    run = current()
    valid_s = int(parse_duration(valid_for, option_name="--for"))
    if not 0 < valid_s <= VALID_S_MAX:
        raise UsageError(f"--for {valid_for}: must be from 1s to 7d")
    with admin.connect(run) as client:
        brokers = members(client)
        addresses = join_addresses(brokers, client.brokers.all())
        if run.settings.admin_tls is None:
            raise OperationFailed(
                "a join token needs a cluster with TLS",
                cause="the current profile does not use TLS for the Admin API",
                hint="run rpk security enable; or join with rpk redpanda start --seeds HOST:PORT, and if the cluster "
                "requires logins, with the join secret of docs/broker-authentication.md",
            )
        try:
            response = client.security.create_join_token(valid_s, addresses)
        except NotFound as error:
            raise OperationFailed(
                "the brokers do not support join tokens",
                cause="they run another broker implementation or an older release",
                hint="see docs/tls.md to install a certificate manually",
            ) from error
    for broker in brokers:
        if isinstance(broker.error, TransientError):
            run.out.warning(
                f"{name_broker(broker.node_id, broker.error.message)}; the token omits its address"
            )
    if all(_is_local(address) for address in addresses):
        run.out.warning(
            f"{', '.join(addresses)} is reachable only from this host; to add a broker on another host, specify routable addresses with "
            "-X admin.hosts=HOST:PORT"
        )
    if not run.out.structured:
        ends = datetime.fromtimestamp(response["ends"], UTC)
        run.out.notice(
            f"valid for one broker, expires {ends:%Y-%m-%d %H:%M} UTC; on the new host, run rpk redpanda start --join-token-file FILE"
        )
    data = {"token": response["token"], "ends_at": response["ends"], "addresses": addresses}
    run.out.document(data, Text(response["token"]))


def join_addresses(members_by_id: Iterable[Member], listed: Iterable[Json]) -> list[str]:
    """Return Admin API addresses for a joining broker. A loopback or public one is preceded by one on the RPC host.


    listed: the brokers as the Admin API lists them.
    """
    brokers = {int(broker["node_id"]): broker for broker in listed}
    addresses = []
    for member in members_by_id:
        if not member.address:
            continue
        broker, (host, port) = brokers.get(member.node_id), split_address(member.address)
        if broker and (_is_local(member.address) or host == broker.get("public_address")):
            addresses.append(join_host_port(broker["internal_rpc_address"], port))
        addresses.append(host_port(member.address))
    return list(dict.fromkeys(addresses))


def _is_local(address: str) -> bool:
    host = split_address(address)[0].strip("[]")
    return host in ("localhost", "::1") or host.startswith("127.")
