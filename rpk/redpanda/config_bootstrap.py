"""`rpk redpanda config bootstrap`."""

import ipaddress
import re
import socket
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from typing import Annotated

from typer import Option

from rpk.config.node_check import DATA_DIRECTORY, LOOPBACK_ADDRESS, check, mappings
from rpk.config.node_file import NodeFile
from rpk.config.run import current
from rpk.out.errors import OperationFailed, UsageError
from rpk.out.output import DONE_FIELDS
from rpk.redpanda.listeners import parse, parse_seeds
from rpk.redpanda.open_choice import require_login_or_choice, serves_other_hosts
from rpk.redpanda.ports import ADMIN_PORT, KAFKA_PORT, RPC_PORT
from rpk.system import paths

EXAMPLES = (
    (
        "rpk redpanda config bootstrap --self 10.0.0.1 --ips 10.0.0.1,10.0.0.2,10.0.0.3 --open",
        "one of the three brokers of a new cluster on a private network",
    ),
    (
        "rpk redpanda config bootstrap --config ./redpanda.yaml",
        "a single broker whose .bootstrap.yaml has enable_sasl: true",
    ),
)
OUTPUT = {**DONE_FIELDS, "address": "string", "seeds": "list of strings"}
DRY_RUN = True
WRITTEN_KEYS = (
    "redpanda.rpc_server",
    "redpanda.kafka_api",
    "redpanda.admin",
    "redpanda.advertised_kafka_api",
    "redpanda.advertised_rpc_api",
    "redpanda.seed_servers",
)
FOLLOWERS = {
    "redpanda.rpc_server": (
        "redpanda.kafka_api", "redpanda.admin", "schema_registry.schema_registry_api", "pandaproxy.pandaproxy_api",
    ),
    "redpanda.advertised_rpc_api": (),
    "redpanda.advertised_kafka_api": ("pandaproxy.advertised_pandaproxy_api",),
}  # fmt: skip
"""The keys that hold a host's bind, private and public address, each with the keys that may repeat that address."""
_HOST_NAME = re.compile(
    r"(?=.{1,253}\.?$)[A-Za-z0-9_]([A-Za-z0-9_-]{0,62})(\.[A-Za-z0-9_][A-Za-z0-9_-]{0,62})*\.?"
)


def command(
    self_: Annotated[
        str | None, Option("--self", metavar="ADDRESS", help="IP address or name of this host.")
    ] = None,
    ips: Annotated[
        list[str] | None,
        Option("--ips", metavar="LIST", help="Addresses or names of all brokers of the new cluster."),
    ] = None,
    advertised_kafka: Annotated[
        str | None, Option("--advertised-kafka", metavar="HOST:PORT", help="Address advertised to clients.")
    ] = None,
    advertised_rpc: Annotated[
        str | None,
        Option("--advertised-rpc", metavar="HOST:PORT", help="Address advertised to other brokers."),
    ] = None,
    is_open: Annotated[
        bool, Option("--open", help="Accept that the broker requires no login; for private networks.")
    ] = False,
    node_id: Annotated[int, Option("--id", hidden=True)] = -1,
) -> None:
    """Generate the initial redpanda.yaml of a host.

    Binds the listeners to the host's address, sets seed_servers to --ips and disables
    empty_seed_starts_cluster, so that the cluster forms once all seeds are up. Without --self, the host must
    have exactly one private address.

    An address other than loopback needs a broker that requires a login: write enable_sasl: true to
    .bootstrap.yaml next to the file, or set RPK_JOIN_TOKEN on a host that joins a secured cluster. Otherwise
    pass --open. A file whose Kafka listener is already on the network needs neither.

    Without --ips, the file keeps its seeds, with this host's new address in place of its old one.

    Asks for confirmation before replacing addresses or seeds that differ from the installed defaults.

    If --self is a host name, the broker listens on all interfaces and advertises the name, so its IP address
    can change. Clients and other brokers must be able to resolve the name.
    """
    run = current()
    file = NodeFile.load(run.options.config or paths.redpanda_yaml(run.environment))
    host_address = self_ or private_address()
    listen = bind_address(check_address(host_address), _resolve(host_address))
    if host_address == "localhost":
        listen = LOOPBACK_ADDRESS
    is_chosen = is_open or serves_other_hosts(file)
    seeds = parse_seeds(ips or (), RPC_PORT, "--ips")
    if ips is not None and not seeds:
        raise UsageError(
            f"--ips {' '.join(ips)!r} contains no address",
            hint="omit --ips to create a single-host cluster that other brokers can join later",
        )
    if ips is None:
        seeds = _kept_seeds(file, advertised(advertised_rpc, host_address, RPC_PORT, "--advertised-rpc"))
    before = {key: file.get(key) for key in WRITTEN_KEYS}
    if file.get("redpanda.data_directory") is None:
        file.set("redpanda.data_directory", DATA_DIRECTORY)
    if node_id >= 0:
        file.set("redpanda.node_id", node_id)
    kafka = advertised(advertised_kafka, host_address, KAFKA_PORT, "--advertised-kafka")
    for key, value in moved_listeners(file.get, listen, host_address, str(kafka["address"])).items():
        if key not in WRITTEN_KEYS:
            file.set(key, value)
    file.set("redpanda.rpc_server", {"address": listen, "port": RPC_PORT})
    file.set("redpanda.kafka_api", [{"address": listen, "port": KAFKA_PORT, **_kept_login(file)}])
    file.set("redpanda.admin", [{"address": listen, "port": ADMIN_PORT}])
    file.set("redpanda.advertised_kafka_api", [kafka])
    file.set(
        "redpanda.advertised_rpc_api", advertised(advertised_rpc, host_address, RPC_PORT, "--advertised-rpc")
    )
    file.set("redpanda.seed_servers", [{"host": seed} for seed in seeds])
    if ips:
        file.set("redpanda.empty_seed_starts_cluster", value=False)
    check(file)
    if not is_chosen:
        require_login_or_choice(run, file, host_address)
    edited = [key for key, old in before.items() if old != file.get(key) and not is_packaged_default(old)]
    if edited:
        question = f"{file.path} has custom settings for {', '.join(edited)}: replace them?"
        if not run.out.confirm(question):
            raise OperationFailed("nothing was changed", name="CANCELED")
    if not run.options.dry_run:
        file.save()
    addresses = [f"{seed['address']}:{seed['port']}" for seed in seeds]
    run.out.done(f"Wrote {file.path} for {host_address}.", silent=True, address=host_address, seeds=addresses)


def _kept_login(file: NodeFile) -> dict[str, object]:
    """Return the first Kafka listener's login requirement, so that a new address does not open the broker."""
    methods = (each.get("authentication_method") for each in mappings(file.get("redpanda.kafka_api")))
    return next(({"authentication_method": each} for each in methods if each not in (None, "none")), {})


def _kept_seeds(file: NodeFile, own: dict[str, object]) -> list[dict[str, object]]:
    """Return the file's seeds, with `own` in place of this host's previous RPC address."""

    def endpoint(entry: object) -> dict[str, object]:
        inner = entry.get("host", entry) if isinstance(entry, Mapping) else None
        port = inner.get("port") if isinstance(inner, Mapping) else None
        return {"address": listener_host(inner), "port": port or RPC_PORT}

    previous = [endpoint(file.get(f"redpanda.{key}")) for key in ("advertised_rpc_api", "rpc_server")]
    entries = file.get("redpanda.seed_servers")
    seeds = map(endpoint, entries if isinstance(entries, list) else ())
    return [own if seed in previous else seed for seed in seeds if seed["address"]]


def is_packaged_default(value: object) -> bool:
    """Return whether the value is unset or is a default listener of a packaged redpanda.yaml."""
    items = value if isinstance(value, list) else [value] if value else []
    return all(
        isinstance(item, dict)
        and item.keys() <= {"address", "port"}
        and item.get("address") in ("127.0.0.1", "0.0.0.0", "localhost")
        and item.get("port") in (None, KAFKA_PORT, RPC_PORT, ADMIN_PORT)
        for item in items
    )


def listener_host(value: object) -> str:
    """Return the address of a listener, or of the first in a list; empty if there is none."""
    first = value[0] if isinstance(value, list) and value else value
    return str(first.get("address") or "") if isinstance(first, Mapping) else ""


def moved_listeners(
    setting: Callable[[str], object], bind: str, private: str, public: str
) -> dict[str, object]:
    """Return the keys of redpanda.yaml that change with a host's addresses. Listeners keep their other fields."""

    def moved(value: object, old: str, new: str) -> object:
        if isinstance(value, list):
            return [moved(each, old, new) for each in value]
        return (
            {**value, "address": new} if isinstance(value, Mapping) and value.get("address") == old else value
        )

    values: dict[str, object] = {}
    for (first, others), new in zip(FOLLOWERS.items(), (bind, private, public), strict=True):
        old = listener_host(setting(first))
        # A listener on all interfaces stays valid, unless the address family changes.
        if old != ("::" if ":" in new else "0.0.0.0") or first != "redpanda.rpc_server":
            values |= {key: moved(setting(key), old, new) for key in (first, *others)}
    return {key: value for key, value in values.items() if value != setting(key)}


def is_ip_address(text: str) -> bool:
    """Return whether the text is an IPv4 or IPv6 address."""
    with suppress(ValueError):
        return bool(ipaddress.ip_address(text).version)
    return False


def check_address(text: str, flag: str = "--self") -> str:
    """Return `text` if it is an IP address or a host name. Raises UsageError."""
    if not is_ip_address(text) and (not _HOST_NAME.fullmatch(text) or text.replace(".", "").isdigit()):
        raise UsageError(f"{flag} {text}: neither an IP address nor a host name", hint="omit the port")
    return text


def bind_address(host_address: str, resolved: Collection[str] = ()) -> str:
    """Return an IP address itself. For a host name, return the wildcard of the family that it is `resolved` to."""
    if is_ip_address(host_address):
        return host_address
    # Debian maps a host's own name to 127.0.1.1.
    families = {":" in each for each in resolved if not ipaddress.ip_address(each).is_loopback}
    return "::" if families == {True} else "0.0.0.0"


def _resolve(name: str) -> list[str]:
    try:
        return [str(each[4][0]) for each in socket.getaddrinfo(name, None, type=socket.SOCK_STREAM)]
    except OSError:
        return []


def advertised(text: str | None, host_address: str, port: int, flag: str) -> dict[str, object]:
    """Return the advertised address from the flag, defaulting to this host's address."""
    return parse(text, port, flag) if text else {"address": host_address, "port": port}


def private_address() -> str:
    """Return this host's only private address. Raises UsageError if it has none or several."""
    import psutil

    addresses = [
        entry.address
        for entries in psutil.net_if_addrs().values()
        for entry in entries
        if entry.family == socket.AF_INET and is_private(entry.address)
    ]
    if len(addresses) != 1:
        which = ", ".join(addresses) or "none"
        raise UsageError(
            f"cannot determine this host's address; private addresses found: {which}",
            hint="specify the address with --self",
        )
    return addresses[0]


def is_private(text: str) -> bool:
    """Return whether the address is private, excluding loopback and link-local addresses."""
    address = ipaddress.ip_address(text)
    return address.is_private and not address.is_loopback and not address.is_link_local
