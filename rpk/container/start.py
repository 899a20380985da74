"""`rpk container start`."""

import secrets
import time
from dataclasses import replace
from typing import TYPE_CHECKING, Annotated

from typer import Option

from rpk.client.cluster_ids import cluster_ids
from rpk.client.records.probe import login_options, round_trip
from rpk.config.address_sources import KAFKA
from rpk.config.parameters import NAMES
from rpk.config.passwords import new_password
from rpk.config.run import current
from rpk.config.settings import Settings
from rpk.container import (
    addresses,
    local_profile,
    members,
    neighbors,
    node_file,
    refill,
    runtimes,
    seeds,
    selection,
    start_report,
)
from rpk.container import cluster as clusters
from rpk.container import console as consoles
from rpk.container import secure as access
from rpk.container.brokers import RUNNING, START_S, brokers, require_visible
from rpk.container.cluster import DEFAULT_NAME, SUBNET, Cluster, Node
from rpk.out.errors import AuthError, OperationFailed, RpkError, TransientError, UsageError
from rpk.system import platform

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from rpk.config.run import Run
    from rpk.container.runtimes import Runtime
    from rpk.declarative.source import Source

EXAMPLES = (
    ("rpk container start", "one broker on 127.0.0.1:9092, or the next free port"),
    ("rpk container start -n 3", "three brokers with replication"),
    ("rpk container start --name second", "another cluster, with its own ports and profile"),
    ("rpk container start --console", "also run the web console"),
    ("rpk container start --any-port --format json", "use any free ports and print them as JSON"),
    ("rpk container start -n 3 --secure", "require TLS and authentication"),
    ("rpk container start --topic orders:12 --user app", "a topic with 12 partitions, and a user"),
)
FLAG_GROUPS = (
    ("Flags", "--nodes --name --secure --console --set --no-profile --dry-run"),
    ("Content flags", "--topic --user --file"),
    (
        "Port flags",
        "--any-port --strict-ports --kafka-ports --admin-ports --schema-registry-ports --proxy-ports --rpc-ports --console-port",
    ),
    ("Runtime flags", "--runtime --image --subnet --retries"),
)
OUTPUT = {
    "schema_version": "integer",
    "name": "string",
    "profile": "string, the cluster's selected profile; null with --no-profile",
    "runtime": "string",
    "seconds": "number",
    "ca_file": "string, the CA certificate that clients must trust; null without --secure",
    "console_url": "string, the console's link with its access token; null if it is not running",
    "brokers": "list of objects",
    "created": "list of {kind, name, change, password}; changes made by --file, --topic and --user",
}
DRY_RUN = True
PROBE_S = 20.0
CONSOLE_PORT, GATEWAY = "8080", "172.24.1.1"
SUBNET_PREFIX_MAX = 27
_PORTS_HELP = "ports, comma-separated, or any; each further broker adds 1000."


def command(
    nodes: Annotated[
        int | None,
        Option(
            "--nodes", "-n", min=1, help="Number of brokers (default: 1, or the existing cluster's size)."
        ),
    ] = None,
    name: selection.Name = DEFAULT_NAME,
    retries: Annotated[int, Option(help="Number of readiness probe retries.")] = 10,
    runtime: Annotated[
        str, Option(help="process, docker or podman (default: process, or the existing cluster's).")
    ] = "",
    settings: Annotated[
        list[str] | None,
        Option("--set", metavar="KEY=VALUE", help="Cluster property or redpanda.yaml key."),
    ] = None,
    kafka_ports: Annotated[list[str] | None, Option(metavar="PORTS", help=f"Kafka API {_PORTS_HELP}")] = None,
    admin_ports: Annotated[list[str] | None, Option(metavar="PORTS", help=f"Admin API {_PORTS_HELP}")] = None,
    schema_registry_ports: Annotated[
        list[str] | None, Option(metavar="PORTS", help=f"Schema Registry {_PORTS_HELP}")
    ] = None,
    proxy_ports: Annotated[
        list[str] | None, Option(metavar="PORTS", help=f"HTTP Proxy {_PORTS_HELP}")
    ] = None,
    rpc_ports: Annotated[
        list[str] | None, Option(metavar="PORTS", help=f"Internal RPC {_PORTS_HELP}")
    ] = None,
    any_port: Annotated[bool, Option("--any-port", help="Use any free ports.")] = False,
    strict_ports: Annotated[
        bool,
        Option("--strict-ports", help="Fail if a port is in use instead of taking the next free one."),
    ] = False,
    file: Annotated[
        str,
        Option(
            "--file", "-f", metavar="FILE", help="Cluster file with topics, users, ACLs and more to create."
        ),
    ] = "",
    topic: Annotated[
        list[str] | None,
        Option("--topic", metavar="NAME[:PARTITIONS]", help="Topic to create if missing."),
        NAMES,
    ] = None,
    user: Annotated[
        list[str] | None, Option("--user", metavar="NAME", help="User to create if missing."), NAMES
    ] = None,
    no_profile: Annotated[bool, Option("--no-profile", help="Do not create or select a profile.")] = False,
    image: Annotated[str, Option(help="Image for docker and podman.")] = "",
    console_image: Annotated[str, Option(hidden=True)] = "",
    console_port: Annotated[
        str,
        Option(metavar="PORT", help="Port of the console, or any; if 8080 is in use, the next free port."),
    ] = CONSOLE_PORT,
    pull: Annotated[bool, Option("--pull", hidden=True)] = False,
    subnet: Annotated[
        str, Option(help="Subnet of the container network; further clusters take the next one.")
    ] = SUBNET,
    gateway: Annotated[str, Option(hidden=True)] = GATEWAY,
    secure: Annotated[
        bool,
        Option("--secure", help="Require TLS and authentication, and configure the profile for both."),
    ] = False,
    console: Annotated[
        bool,
        Option("--console", help="Also run the web console until the cluster stops, and print its link."),
    ] = False,
) -> None:
    """Start a local cluster.

    Starts brokers on the loopback interface, with fsync before every acknowledgement. Waits until a test record has been
    produced and consumed (with -n 3: replicated to all brokers, and served by each), then creates and selects the profile
    rpk-container so that other commands use the cluster.

    With --name, several clusters run side by side, each with its own data, ports and profile (rpk-container-NAME). If that
    profile name is taken, a number is appended. The other rpk container commands take the same --name.

    Data and logs are kept in the user's state directory. An existing cluster restarts with its settings, and on its
    previous ports unless a port flag gives others. If a port is in use, the next free one is taken and printed; a later
    start with --strict-ports returns to the requested one. A broker whose data directory is gone is refilled from the
    others.

    --file, --topic and --user can be given at every start: missing items are created, partition counts are increased,
    configs are updated, and nothing is deleted. The file is that of rpk cluster apply. A user without a password gets a
    generated one, which is printed once. A user without ACLs in the file can access all topics and groups.

    With --secure, all listeners require TLS, including inter-broker RPC, and clients authenticate as admin or as a user
    that you create.
    """
    run = current()
    port_flags = {
        "kafka": kafka_ports,
        "admin": admin_ports,
        "schema_registry": schema_registry_ports,
        "proxy": proxy_ports,
        "rpc": rpc_ports,
    }
    ports = _parse_ports(port_flags, any_port=any_port)
    if secure and runtime not in ("", "process"):
        raise UsageError(
            "--secure requires --runtime process",
            hint="with other runtimes, start the cluster and run rpk security enable",
        )
    texts = tuple(settings or ())
    node_file.check(texts)
    desired = seeds.desired_state(file, topic or (), user or (), run.environment, run.out.warning)
    _check_subnet(subnet)
    console_flags = consoles.listen_flags(console_port) if console else []
    begin = time.monotonic()
    home = clusters.home(run.environment, name)
    with clusters.locked(home):
        with addresses.port_lock():
            cluster = before = clusters.load(home)
            kind = runtime or (cluster.runtime if cluster else "process")
            broker_runtime = runtimes.runtime(kind, image or None, run.timeout_s(START_S))
            no_container = "without --runtime docker or podman" * (kind == "process")
            existing = "on an existing cluster" * (cluster is not None)
            _warn_of_ignored_flags(
                run,
                ("--image", image, no_container),
                ("--subnet", subnet not in (SUBNET, cluster and cluster.subnet), no_container or existing),
                ("--console-port", console_port != CONSOLE_PORT and not console, "without --console"),
                ("--console-image", console_image, "because --console runs the bundled console"),
                ("--pull", pull, no_container or f"here; run {kind} pull first"),
                ("--gateway", gateway != GATEWAY, "because the gateway is the subnet's first address"),
            )
            others = neighbors.other_clusters(home, run.environment)
            reserved = neighbors.ports(node for other in others for node in other.nodes)
            if cluster is None:
                if platform.IS_MACOS and kind == "process":
                    run.out.warning(platform.MACOS_NOTICE)
                planned = _plan_nodes(run, nodes or 1, ports, reserved, strict=strict_ports)
                subnet = neighbors.free_subnet(others) if subnet == SUBNET else subnet
                cluster = _new_cluster(home, kind, planned, texts, subnet, secure=secure)
                cluster = seeds.defer_auto_creation(cluster, desired)
            else:
                require_visible(cluster)
                require_matching_cluster(cluster, runtime, nodes, secure=secure)
                cluster = members.without_decommissioned(run, cluster)
                cluster = access.with_profile_credentials(cluster, run.environment)
                cluster = prepare_restart(
                    run, broker_runtime, cluster, texts, reserved, ports, strict=strict_ports
                )
            seeds.check_replicas(desired, len(cluster.nodes))
            if run.options.dry_run:
                _report_dry_run(run, cluster)
                return
            if before is not None and before.nodes != cluster.nodes:
                cluster.save()  # the file and the profiles must agree even if the start fails
                _follow_ports(run, before, cluster)
                before = cluster
            started = any(broker_runtime.state(cluster, node).status != RUNNING for node in cluster.nodes)
            with run.waiting("the local cluster"):
                cluster = broker_runtime.start(cluster, run.environment, run.out.notice)
        try:
            cluster, in_use = _wait_until_ready(run, broker_runtime, before, cluster, retries)
            refill.save_identities(run, cluster)
            profile, switched = "" if no_profile else in_use.profile, False
            if not no_profile and not access.has_profile(run, cluster):
                cluster, profile, switched = select_profile(cluster, run.environment)
            seed_changes = seed_cluster(run, in_use, desired)
            cluster = seeds.resume_auto_creation(run, cluster, desired)
        except KeyboardInterrupt:
            if started:
                broker_runtime.stop(cluster)
            raise
        seconds = time.monotonic() - begin
        if console:
            try:
                consoles.start(cluster, run.environment, console_flags, in_use, profile)
            except RpkError:
                for each in seed_changes:  # a generated password is shown only once
                    run.out.notice(each.sentence)
                raise
    start_report.report(
        run, cluster, seconds, seed_changes, profile=profile, switched=switched, started=started
    )


def _plan_nodes(
    run: Run, count: int, ports: Mapping[str, list[int] | None], reserved: set[int], *, strict: bool
) -> tuple[Node, ...]:
    """Assign ports to new brokers, avoiding the `reserved` ones unless they were requested."""
    explicit = {port for listed in ports.values() for port in listed or ()}
    plan, notes = addresses.plan(count, ports, strict=strict, taken=() if strict else reserved - explicit)
    for note in notes:
        run.out.notice(note)
    # A default port that belongs to another local cluster is not one to return to.
    flags = dict(ports) | {
        kind: [port]
        for kind, port in addresses.DEFAULT_PORTS.items()
        if ports[kind] == [] and port not in reserved
    }
    return tuple(
        Node(
            node_id=at,
            ports=each,
            requested_ports=addresses.unmet(addresses.ports_from_flags(at, flags), each),
        )
        for at, each in enumerate(plan)
    )


def _new_cluster(
    home: str, runtime: str, nodes: tuple[Node, ...], settings: tuple[str, ...], subnet: str, *, secure: bool
) -> Cluster:
    return Cluster(
        directory=home,
        runtime=runtime,
        nodes=nodes,
        settings=settings,
        subnet=subnet,
        instance_id=secrets.token_urlsafe(12),
        profile="",
        network="",
        password=new_password() if secure else "",
    )


def _report_dry_run(run: Run, cluster: Cluster) -> None:
    listeners = [f"127.0.0.1:{node.ports.kafka}" for node in cluster.nodes]
    noun = "broker" if len(listeners) == 1 else "brokers"
    run.out.done(f"Would run {len(listeners)} {noun} at {', '.join(listeners)}.", brokers=listeners)


def _wait_until_ready(
    run: Run, broker_runtime: Runtime, before: Cluster | None, cluster: Cluster, retries: int
) -> tuple[Cluster, Settings]:
    """Wait until the started cluster serves records, and return it with its connection settings."""
    if before is not None:
        cluster = members.without_decommissioned(run, cluster)  # some learn it only at their start
        members.warn_if_outdated(run, cluster)
        _follow_ports(run, before, cluster)
    in_use = access.settings(run, cluster)
    _check_authentication(run, in_use)
    with run.waiting("the local cluster"):
        verify_round_trip(
            broker_runtime, cluster, retries, login_options(in_use), lambda: _warn_of_full_disks(run, in_use)
        )
    return _record_id(run, cluster, in_use), in_use


def _record_id(run: Run, cluster: Cluster, settings: Settings) -> Cluster:
    try:
        (cluster_id,) = cluster_ids(run, settings, KAFKA)
        if cluster_id != cluster.cluster_id:
            cluster = replace(cluster, cluster_id=cluster_id)
            cluster.save()
    except RpkError as error:  # the cluster works without it, and the next start tries again
        run.debug(f"the cluster ID was not recorded: {error.message}")
    return cluster


def _warn_of_full_disks(run: Run, settings: Settings) -> None:
    """Name the brokers with full disks, which the readiness probe sees only as a timeout."""
    from rpk.client.admin import connect_to

    try:
        with connect_to(run, settings.admin_addresses, PROBE_S, settings=settings, quiet=True) as admin:
            full = admin.cluster.health().get("high_disk_usage_nodes")
    except RpkError as error:
        run.debug(error.message)
        return
    if full:
        run.out.warning(
            f"the disk of broker {', '.join(map(str, full))} is full, so it refuses records; "
            "free space, or lower storage_min_free_bytes with rpk cluster config set"
        )


def _parse_ports(
    port_flags: Mapping[str, list[str] | None], *, any_port: bool
) -> dict[str, list[int] | None]:
    ports = {kind: addresses.parse(kind.replace("_", "-"), words or ()) for kind, words in port_flags.items()}
    if any_port:
        if any(port_flags.values()):
            raise UsageError(
                "--any-port cannot be combined with explicit ports", hint="omit --any-port or the port flags"
            )
        ports = dict.fromkeys(ports)
    return ports


def _warn_of_ignored_flags(run: Run, *flags: tuple[str, object, str]) -> None:
    """Each flag comes with whether it was given, and the reason why it has no effect, if any."""
    for flag, is_given, reason in flags:
        if is_given and reason:
            run.out.warning(f"{flag} has no effect {reason}")


def _recreate_hint(cluster: Cluster) -> str:
    return (
        f"to recreate the cluster, run {cluster.command('purge')} (deletes its data), then start it again; "
        "to keep it, start another with a new --name"
    )


def _follow_ports(run: Run, before: Cluster, after: Cluster) -> None:
    try:
        local_profile.follow_ports(before, after, run.environment)
    except RpkError as error:
        run.out.warning(f"the cluster's profiles still have its old ports: {error.message}")


def require_matching_cluster(cluster: Cluster, runtime: str, nodes: int | None, *, secure: bool) -> None:
    """Raise `OperationFailed` if the cluster that exists is not the one that the flags ask for."""
    if runtime not in ("", cluster.runtime):
        raise OperationFailed(
            f"the local cluster already exists with --runtime {cluster.runtime}", hint=_recreate_hint(cluster)
        )
    if nodes not in (None, len(cluster.nodes)):
        raise OperationFailed(
            f"the local cluster already exists with -n {len(cluster.nodes)}", hint=_recreate_hint(cluster)
        )
    if secure and not cluster.password:
        raise OperationFailed(
            "the local cluster already exists without --secure",
            hint=f"rpk security enable secures the existing cluster; {_recreate_hint(cluster)}",
        )


def _check_authentication(run: Run, settings: Settings) -> None:
    """Fail fast if authentication fails or TLS is required, which the readiness probe would retry until its timeout."""
    from rpk.client.deadline import Deadline
    from rpk.client.kafka.client import KafkaClient

    try:
        with KafkaClient(settings, Deadline(PROBE_S), debug=run.debug, waiting=run.waiting) as client:
            client.metadata([])
    except RpkError as error:
        if not isinstance(error, AuthError) and error.name != "PLAINTEXT_TO_TLS":
            run.debug(error.message)  # the probe retries and reports other errors
            return
        error.message = f"the cluster is running, but {error.message}"
        raise


def _check_subnet(text: str) -> None:
    if text == SUBNET:
        return
    from ipaddress import IPv4Network

    try:
        network = IPv4Network(text)
    except ValueError as error:
        raise UsageError(
            f"invalid --subnet {text}", cause=str(error), hint=f"for example {SUBNET}"
        ) from error
    if network.prefixlen > SUBNET_PREFIX_MAX:
        raise UsageError(
            f"--subnet {text} has too few addresses for the brokers", hint=f"for example {SUBNET}"
        )


def select_profile(cluster: Cluster, environment: Mapping[str, str]) -> tuple[Cluster, str, bool]:
    """Write and select the cluster's profile. An error notes that the cluster is running nevertheless."""
    try:
        return local_profile.select(cluster, environment, access.profile(cluster))
    except RpkError as error:
        error.message = f"the cluster is running, but its profile could not be selected: {error.message}"
        error.hint = (
            f"connect with rpk --ignore-profile -X brokers={brokers(cluster)}, or start with --no-profile"
        )
        raise


def prepare_restart(
    run: Run,
    broker_runtime: Runtime,
    cluster: Cluster,
    settings: tuple[str, ...],
    reserved: set[int],
    ports: Mapping[str, list[int] | None] | None = None,
    *,
    strict: bool = False,
) -> Cluster:
    """Prepare an existing cluster for a restart, applying the port flags and replacing any ports that are now in use."""
    if settings and settings != cluster.settings:
        raise OperationFailed(
            "the local cluster already exists with different --set values",
            hint=_recreate_hint(cluster),
        )
    frozen = [str(node.node_id) for node in cluster.nodes if broker_runtime.state(cluster, node).paused]
    if frozen:
        raise OperationFailed(
            f"the local cluster has paused brokers: {', '.join(frozen)}",
            hint=f"resume them with {cluster.command('heal')}",
        )
    ended = [node for node in cluster.nodes if broker_runtime.state(cluster, node).status != RUNNING]
    ports = ports or {}
    if any(
        addresses.unmet(addresses.required_ports(node, ports, strict=strict), node.ports)
        for node in cluster.nodes
        if node not in ended
    ):
        run.out.warning(
            f"running brokers keep their ports; to change them, run {cluster.command('stop')}, then repeat this command"
        )
    if not ended:
        run.out.notice("the local cluster is already running")
        return cluster
    lost = refill.prepare_refill(run, cluster, ended)
    if intact := [str(node.node_id) for node in ended if node not in lost]:
        subject = "the local cluster" if len(intact) == len(cluster.nodes) else f"broker {', '.join(intact)}"
        run.out.notice(f"restarting {subject} with its existing data")
    planned, notes = addresses.replan(
        ended, ports, strict=strict, taken=reserved | neighbors.ports(cluster.nodes)
    )
    for note in notes:
        run.out.notice(note)
    for node in planned:
        cluster = cluster.with_node(node)
    return cluster


def verify_round_trip(
    broker_runtime: Runtime,
    cluster: Cluster,
    retries: int,
    login: Mapping[str, str] | None = None,
    on_failure: Callable[[], None] = lambda: None,
) -> None:
    """Produce and fetch a test record. Raises TransientError after `retries` retries.

    For `login`, see `rpk.client.records.probe`. `on_failure` is called after each failed attempt.
    """
    for left in range(max(0, retries), -1, -1):
        try:
            round_trip(brokers(cluster), replicas=len(cluster.nodes), timeout_s=PROBE_S, login=login)
            return
        except TransientError as error:
            on_failure()
            if not left or any(
                broker_runtime.state(cluster, node).status != RUNNING for node in cluster.nodes
            ):
                logs = ", ".join(cluster.log_path(node) for node in cluster.nodes)
                raise TransientError(
                    f"the local cluster is running, but {error.message}",
                    cause=error.cause,
                    hint=f"see {logs}",
                ) from error
            time.sleep(0.2)


def seed_cluster(run: Run, settings: Settings, desired: Source | None) -> list[seeds.SeedChange]:
    """Create the missing topics, users and ACLs, connecting with `settings`, and return the changes."""
    if desired is None:
        return []
    run.settings = settings
    changes: list[seeds.SeedChange] = []
    try:
        seeds.apply_seeds(run, desired, changes)
    except BaseException as error:
        for each in changes:  # a generated password is shown only once
            run.out.notice(each.sentence)
        if isinstance(error, RpkError):
            error.message = f"the cluster is running, but {error.message}"
        raise
    return changes
