"""`rpk container start`."""

from __future__ import annotations

import time
from dataclasses import replace
from typing import TYPE_CHECKING, Annotated

from typer import Option

from rpk.client.probe import login_options, round_trip
from rpk.config.passwords import new_password
from rpk.config.run import current
from rpk.config.settings import Settings, Value
from rpk.container import addresses, local_profile, node_file, runtimes, seeds, view
from rpk.container import cluster as clusters
from rpk.container import console as consoles
from rpk.container import secure as access
from rpk.container.brokers import RUNNING, START_S, brokers
from rpk.container.cluster import SUBNET, Cluster, Node
from rpk.out.errors import AuthError, OperationFailed, RpkError, TransientError, UsageError
from rpk.out.tables import Table, Text

if TYPE_CHECKING:
    from collections.abc import Mapping

    from rpk.config.run import Run
    from rpk.container.runtimes import Runtime
    from rpk.declarative.source import Source

EXAMPLES = (
    ("rpk container start", "one broker on 127.0.0.1:9092, or the next free port"),
    ("rpk container start -n 3", "three brokers with replication"),
    ("rpk container start --console", "also run the web console"),
    ("rpk container start --any-port --format json", "use any free ports and print them as JSON"),
    ("rpk container start -n 3 --secure", "require TLS and authentication"),
    ("rpk container start --topic orders:12 --user app", "a topic with 12 partitions, and a user"),
)
OUTPUT = {
    "schema_version": "integer",
    "runtime": "string",
    "seconds": "number",
    "ca_file": "string, the CA certificate that clients must trust; null without --secure",
    "console_url": "string, the console's link with its access token; null if it is not running",
    "brokers": "list of objects",
    "created": "list of {kind, name, change, password}; changes made by --file, --topic and --user",
}
DRY_RUN = True
PROBE_S = 20.0
SUBNET_PREFIX_MAX = 27
AFRESH = "to recreate the cluster, run rpk container purge (deletes its data), then start it again"

Ports = Annotated[
    list[str] | None,
    Option(metavar="PORTS", help="Comma-separated ports, or any; further brokers add 1000 each."),
]


def command(
    nodes: Annotated[
        int | None,
        Option(
            "--nodes", "-n", min=1, help="Number of brokers (default: 1, or the existing cluster's size)."
        ),
    ] = None,
    retries: Annotated[int, Option(help="Number of readiness probe retries.")] = 10,
    runtime: Annotated[
        str, Option(help="process, docker or podman (default: process, or the existing cluster's).")
    ] = "",
    settings: Annotated[
        list[str] | None,
        Option("--set", metavar="KEY=VALUE", help="Cluster property or redpanda.yaml key."),
    ] = None,
    kafka_ports: Ports = None,
    admin_ports: Ports = None,
    schema_registry_ports: Ports = None,
    proxy_ports: Ports = None,
    rpc_ports: Ports = None,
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
        list[str] | None, Option("--topic", metavar="NAME[:PARTITIONS]", help="Topic to create if missing.")
    ] = None,
    user: Annotated[
        list[str] | None, Option("--user", metavar="NAME", help="User to create if missing.")
    ] = None,
    no_profile: Annotated[bool, Option("--no-profile", help="Do not create or select a profile.")] = False,
    image: Annotated[str, Option(help="Image for docker and podman.")] = "",
    console_image: Annotated[str, Option(hidden=True)] = "",
    console_port: Annotated[
        str,
        Option(metavar="PORT", help="Port of the console, or any; if 8080 is in use, the next free port."),
    ] = "8080",
    pull: Annotated[bool, Option("--pull", hidden=True)] = False,
    subnet: Annotated[str, Option(help="Subnet of the container network.")] = SUBNET,
    gateway: Annotated[str, Option(hidden=True)] = "172.24.1.1",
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

    Data and logs are kept in the user's state directory. An existing cluster restarts with its original ports and
    settings. If a port is in use, the next free one is taken and printed.

    --file, --topic and --user can be given at every start: missing items are created, partition counts are increased,
    configs are updated, and nothing is deleted. The file is that of rpk cluster apply. A user without a password gets a
    generated one, which is printed once. A user without ACLs in the file can access all topics and groups.

    With --secure, all listeners require TLS, including inter-broker RPC, and clients authenticate as admin or as a user
    that you create.
    """
    del (
        console_image,
        pull,
        gateway,
    )  # the console needs no image, and the gateway is the subnet's first address
    run = current()
    asked = {
        "kafka": kafka_ports,
        "admin": admin_ports,
        "schema_registry": schema_registry_ports,
        "proxy": proxy_ports,
        "rpc": rpc_ports,
    }
    ports = {kind: addresses.parse(kind.replace("_", "-"), words or ()) for kind, words in asked.items()}
    if any_port:
        if any(asked.values()):
            raise UsageError(
                "--any-port cannot be combined with explicit ports", hint="omit --any-port or the port flags"
            )
        ports = dict.fromkeys(ports)
    if secure and runtime not in ("", "process"):
        raise UsageError(
            "--secure requires --runtime process",
            hint="with other runtimes, start the cluster and run rpk security enable",
        )
    texts = tuple(settings or ())
    node_file.check(texts)
    wanted = seeds.gather(file, topic or (), user or (), run.environment, run.out.warning)
    _check_subnet(subnet)
    console_flags = consoles.listen_flags(console_port) if console else []
    ways = runtimes.runtime(runtime or "process", image or None, run.timeout_s(START_S))
    begin = time.monotonic()
    home = clusters.home(run.environment)
    with clusters.exclusively(home):
        with addresses.turn():
            cluster = clusters.load(home)
            if cluster is None:
                plan, notes = addresses.plan(nodes or 1, ports, strict=strict_ports)
                for note in notes:
                    run.out.notice(note)
                cluster = Cluster(
                    directory=home,
                    runtime=runtime or "process",
                    nodes=tuple(Node(node_id=at, ports=each) for at, each in enumerate(plan)),
                    settings=texts,
                    subnet=subnet,
                    password=new_password() if secure else "",
                )
            else:
                refuse_another(cluster, runtime, nodes, secure=secure)
                if strict_ports or any_port or any(asked.values()):
                    run.out.warning(f"the existing local cluster keeps its original ports; {AFRESH}")
                ways = runtimes.runtime(cluster.runtime, image or None, run.timeout_s(START_S))
                cluster = again(run, ways, access.as_in_profile(cluster, run.environment), texts)
            seeds.check_replicas(wanted, len(cluster.nodes))
            if run.options.dry_run:
                places = [f"127.0.0.1:{node.ports.kafka}" for node in cluster.nodes]
                run.out.done(f"Started {len(places)} broker(s) at {', '.join(places)}.", brokers=places)
                return
            started = any(ways.state(cluster, node).status != RUNNING for node in cluster.nodes)
            with run.waiting("the local cluster"):
                cluster = ways.start(cluster, run.environment, run.out.notice)
        try:
            in_use = access.settings(run, cluster)
            _log_in(run, in_use)
            with run.waiting("the local cluster"):
                prove(ways, cluster, retries, login_options(in_use))
            keeps = no_profile or access.has_profile(run, cluster)
            switched = not keeps and take_profile(cluster, run.environment)
            planted = fill(run, cluster, in_use, wanted)
        except KeyboardInterrupt:
            if started:
                ways.stop(cluster)
            raise
        seconds = time.monotonic() - begin
        if console:
            profile = local_profile.NAME if not keeps else "" if no_profile else in_use.profile
            try:
                consoles.start(cluster, run.environment, console_flags, in_use, profile)
            except RpkError:
                for each in planted:  # a generated password is shown only once
                    run.out.notice(each.sentence)
                raise
    report(run, cluster, seconds, planted, switched=switched, started=started)


def refuse_another(cluster: Cluster, runtime: str, nodes: int | None, *, secure: bool) -> None:
    """Raise `OperationFailed` if the cluster that exists is not the one that the flags ask for."""
    if runtime not in ("", cluster.runtime):
        raise OperationFailed(
            f"the local cluster already exists with --runtime {cluster.runtime}", hint=AFRESH
        )
    if nodes not in (None, len(cluster.nodes)):
        raise OperationFailed(f"the local cluster already exists with -n {len(cluster.nodes)}", hint=AFRESH)
    if secure and not cluster.password:
        raise OperationFailed(
            "the local cluster already exists without --secure",
            hint=f"rpk security enable secures the existing cluster; {AFRESH}",
        )


def _log_in(run: Run, settings: Settings) -> None:
    """Raise at once if the login is refused, or if one or TLS is missing: the probe would try until its time is up."""
    from rpk.client.deadline import Deadline
    from rpk.client.kafka import KafkaClient

    try:
        with KafkaClient(settings, Deadline(PROBE_S), debug=run.debug, waiting=run.waiting) as client:
            client.metadata([])
    except RpkError as error:
        if not isinstance(error, AuthError) and error.name != "PLAINTEXT_TO_TLS":
            run.debug(error.message)  # the probe tries again, and says what is wrong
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


def take_profile(cluster: Cluster, environment: Mapping[str, str]) -> bool:
    """Write and select the profile; an error says that the cluster runs all the same."""
    try:
        return local_profile.select(cluster, environment)
    except RpkError as error:
        error.message = f"the cluster is running, but its profile could not be selected: {error.message}"
        error.hint = (
            f"connect with rpk --ignore-profile -X brokers={brokers(cluster)}, or start with --no-profile"
        )
        raise


def again(run: Run, ways: Runtime, cluster: Cluster, settings: tuple[str, ...]) -> Cluster:
    """An existing cluster, ready to be started: its own ports, or new ones where somebody else took them."""
    if settings and settings != cluster.settings:
        raise OperationFailed(
            "the local cluster already exists with different --set values",
            hint=AFRESH,
        )
    frozen = [str(node.node_id) for node in cluster.nodes if ways.state(cluster, node).paused]
    if frozen:
        raise OperationFailed(
            f"the local cluster has paused brokers: {', '.join(frozen)}",
            hint="resume them with rpk container heal",
        )
    ended = [node for node in cluster.nodes if ways.state(cluster, node).status != RUNNING]
    if not ended:
        run.out.notice("the local cluster is already running")
        return cluster
    whole = len(ended) == len(cluster.nodes)
    what = "the local cluster" if whole else f"broker {', '.join(str(node.node_id) for node in ended)}"
    run.out.notice(f"restarting {what} with its existing data")
    for node in ended:
        fixed = {kind: [getattr(node.ports, kind)] for kind in addresses.USUAL}
        (ports,), notes = addresses.plan(1, fixed, strict=False)
        for note in notes:
            run.out.notice(note)
        cluster = cluster.with_node(replace(node, ports=ports))
    return cluster


def prove(ways: Runtime, cluster: Cluster, retries: int, login: Mapping[str, str] | None = None) -> None:
    """A record acked and fetched, or TransientError after `retries` more tries. `login`: see `rpk.client.probe`."""
    for left in range(max(0, retries), -1, -1):
        try:
            round_trip(brokers(cluster), replicas=len(cluster.nodes), timeout_s=PROBE_S, login=login)
            return
        except TransientError as error:
            if not left or any(ways.state(cluster, node).status != RUNNING for node in cluster.nodes):
                logs = ", ".join(cluster.log_path(node) for node in cluster.nodes)
                raise TransientError(
                    f"the local cluster is running, but {error.message}",
                    cause=error.cause,
                    hint=f"see {logs}",
                ) from error
            time.sleep(0.2)


def fill(run: Run, cluster: Cluster, settings: Settings, wanted: Source | None) -> list[seeds.Planted]:
    """Give the cluster the topics, users and ACLs it lacks; `settings` have its login."""
    if wanted is None:
        return []
    places = {
        "brokers": brokers(cluster),
        "admin.hosts": ",".join(f"{addresses.HOST}:{node.ports.admin}" for node in cluster.nodes),
        "registry.hosts": ",".join(
            f"{addresses.HOST}:{node.ports.schema_registry}" for node in cluster.nodes
        ),
    }
    if cluster.password:
        places["registry.tls.ca"] = access.ca_file(cluster)
    values = {name: Value(text=text, source="rpk container") for name, text in places.items()}
    run.settings = Settings({**settings.values, **values})
    found: list[seeds.Planted] = []
    try:
        seeds.plant(run, wanted, found)
    except BaseException as error:
        for each in found:  # a password is told now or never
            run.out.notice(each.sentence)
        if isinstance(error, RpkError):
            error.message = f"the cluster is running, but {error.message}"
        raise
    return found


def report(
    run: Run, cluster: Cluster, seconds: float, planted: list[seeds.Planted], *, switched: bool, started: bool
) -> None:
    """The table, then what to type next."""
    rows = view.rows(cluster)
    proof = f"Started in {seconds:.1f} s; a" if started else "A"
    lines = [f"{proof} test record was produced and consumed."]
    if switched:
        lines.append(f"Selected profile {local_profile.NAME}: rpk commands now use this cluster.")
    ca_file = access.ca_file(cluster) if cluster.password else None
    if ca_file is not None:
        lines += [
            "TLS and authentication are required; the profile is configured for both.",
            f"Other clients need the CA certificate {ca_file} and a user with ACLs:",
            "  rpk security user create app",
            "  rpk security acl create --allow-principal app --operation all --topic '*' --group '*'",
        ]
    lines += [each.sentence for each in planted]
    lines += ["Try:", "  rpk topic create hello --if-not-exists", "  echo hello | rpk topic produce hello"]
    lines.append("  rpk topic consume hello -n 1")
    console = consoles.running(cluster.directory)
    lines.append(f"Console: {console.url}" if console else "  rpk console")
    run.out.document(
        {
            "runtime": cluster.runtime,
            "seconds": round(seconds, 3),
            "ca_file": ca_file,
            "console_url": console and console.url,
            "brokers": rows,
            "created": [each._asdict() for each in planted],
        },
        Table(view.columns(rows), rows),
        Text(*lines),
    )
