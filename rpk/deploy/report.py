"""The output of `rpk cluster bootstrap`: its plan and its result."""

from rpk.client.failover import JAVA_FAILOVER, LIBRDKAFKA_FAILOVER
from rpk.config.endpoints import join_host_port
from rpk.config.run import Run
from rpk.config.scalars import as_text
from rpk.config.settings import Settings
from rpk.deploy import exposure, host_config
from rpk.deploy.deployment import Deployment
from rpk.deploy.host_ports import ports_of, spans
from rpk.deploy.options import Options
from rpk.deploy.plan import REPLICAS, Plan
from rpk.deploy.release import Release
from rpk.deploy.servers import CONFIG, Server
from rpk.deploy.stages import Stages, plan_table
from rpk.out.tables import Column, Table, Text


def show_plan(run: Run, plan: Plan, chosen: Release, options: Options) -> None:
    """Print the plan of a dry run. `chosen` is the rpk release to install."""
    rows: list[dict[str, object]] = [
        {"host": server.name, "does": step}
        for server in plan.hosts
        for step in _steps(server, plan, chosen, options)
    ]
    if not options.is_open and not plan.joining and not plan.moving:
        rows.append({"host": "all", "does": "require TLS and authentication, if not yet enabled"})
    rows.append({"host": "all", "does": "write a record, read it, and delete its topic"})
    hosts = [host_row(server, options) for server in plan.hosts]
    columns = [Column(key.upper().replace("_", "-"), key) for key in hosts[0]]
    run.out.document({"ok": True, "hosts": hosts, "plan": rows}, plan_table(rows), Table(columns, hosts))


def host_row(server: Server, options: Options) -> dict[str, str]:
    """Return a host's addresses, shards and ports."""
    ports = ports_of(server, options)
    return {
        "host": server.name,
        "address": server.address,
        "public_address": server.client_address,
        "shards": str(host_config.chosen_shards(server, options) or f"up to {len(ports.kafka)}"),
        **{api: ",".join(spans(getattr(ports, api))) for api in ("kafka", "admin", "rpc")},
    }


def _steps(server: Server, plan: Plan, chosen: Release, options: Options) -> list[str]:
    steps = []
    if server in plan.moving:
        changes = dict.fromkeys(zip(server.configured, (server.address, server.client_address), strict=True))
        steps += [f"restart with {new} in place of {old}" for old, new in changes if old != new]
    elif not server.is_running:
        if not server.has(chosen):
            steps.append(f"copy rpk {chosen.version} to {server.program(chosen)}")
        if server.config is None:
            steps.append(f"write {CONFIG}")
        elif not server.is_member:
            values = host_config.changes(server, plan.seeds, options)
            steps += [f"update {CONFIG}", *(f"set {key} to {_brief(value)}" for key, value in values.items())]
            steps += host_config.describe_disabled(server)
        steps += ["tune and check the server", "install and start the redpanda service"]
    steps += exposure.of(server, plan.seeds, options).steps()
    steps += [
        f"add {', '.join(missing)} to seed_servers in {CONFIG}"
        for member, missing in plan.missing_seeds
        if member is server
    ]
    if server in plan.joining:
        steps.append(f"join the cluster, and decommission any previous broker at {server.address}")
    return steps or ["nothing: the broker is running"]


def _brief(value: object) -> str:
    """Return a value of redpanda.yaml on one line, with listeners and seeds as HOST:PORT."""
    match value:
        case list():
            return ", ".join(map(_brief, value))
        case {"address": address, "port": port} | {"host": {"address": address, "port": port}}:
            return join_host_port(address, port)
    return as_text(value)


def show_result(run: Run, deployment: Deployment, stages: Stages) -> None:
    """Print the result, and how to use the cluster."""
    sentence = f"The cluster is ready after {stages.total_s:.0f} s."
    if deployment.restoring:
        sentence = "The cluster serves clients, but is not fully replicated yet."
    elif not deployment.changed:
        sentence = "The cluster is ready; nothing was changed."
    data = {
        "ok": True,
        "message": sentence,
        "changed": deployment.changed,
        "profile": deployment.cluster.profile,
        "stages": stages.as_json(),
        "added": [server.name for server in deployment.plan.joining],
        "replaced": deployment.replaced,
        "not_tuned": sorted(deployment.not_tuned),
        "services_off": _services_off(deployment.plan),
        "client": _client_properties(deployment.cluster.run.settings),
        "java_client": _java_properties(deployment.cluster.run.settings),
    }
    run.out.document(data, Text(sentence, *_changes(deployment), *_usage(deployment)))


def _services_off(plan: Plan) -> dict[str, list[str]]:
    """Return, by section of redpanda.yaml, the hosts that do not run that HTTP service."""
    return {
        key.partition(".")[0]: [
            each.name for each in plan.hosts if each.config and key in host_config.disabled_services(each)
        ]
        for key in host_config.SERVICES
    }


def _changes(deployment: Deployment) -> list[str]:
    plan = deployment.plan
    lines = [f"Joined the cluster: {', '.join(each.name for each in plan.joining)}."] if plan.joining else []
    lines += [
        f"{each.name} now has {each.address} for brokers and {each.client_address} for clients."
        for each in plan.moving
    ]
    lines += [
        f"The replicas of replaced broker {node} are still being restored: rpk cluster brokers decommission-status {node}"
        if node in deployment.restoring
        else f"Replaced broker {node} was decommissioned."
        for node in deployment.replaced
    ]
    if plan.joining and not deployment.replaced and len(plan.members) < REPLICAS <= len(plan.hosts):
        lines.append(
            "Existing topics keep their replication factor; docs/clusters.md explains how to raise it."
        )
    off = _services_off(plan)
    for key, service in host_config.SERVICES.items():
        section = key.partition(".")[0]
        if names := ", ".join(off[section]):
            lines.append(
                f"The {service} is off on {names}: {CONFIG} has no {section} section. "
                f"To enable it, add one with a listener in {key.partition('.')[2]}, and restart the broker."
            )
    if deployment.not_tuned:
        names = ", ".join(sorted(deployment.not_tuned))
        lines.append(f"Not fully tuned: {names}. For details, run rpk redpanda tune all there.")
    return lines


def _usage(deployment: Deployment) -> list[str]:
    cluster, is_new = deployment.cluster, bool(deployment.plan.creating or deployment.plan.first_user)
    settings, lines = cluster.run.settings, []
    if cluster.profile:
        selected, option = (" and is now selected", "") if is_new else ("", f" --profile {cluster.profile}")
        lines.append(
            f"Profile {cluster.profile} has the credentials{selected}. Try: rpk cluster info{option}"
        )
    elif not cluster.is_secured:
        addresses = f"-s brokers={settings.text('brokers')} -s admin.hosts={settings.text('admin.hosts')}"
        lines += [
            "TLS and authentication are not enabled: anyone who can reach the cluster has full access.",
            f"To use it: rpk profile create NAME {addresses}",
        ]
    login = " a user from rpk security user create NAME, and" if settings.sasl else ""
    common = _client_properties(settings)
    properties = (f"  {name}={value}" for name, value in common.items())
    # Not indented, because librdkafka would reject these in a script's copy of the indented lines.
    java = (
        f"Java: {name}={value}"
        for name, value in _java_properties(settings).items()
        if common.get(name) != value
    )
    return [*lines, f"Applications connect with{login}:", *properties, *java]


def _client_properties(settings: Settings) -> dict[str, str]:
    tls, properties = settings.kafka_tls, {"bootstrap.servers": ",".join(settings.brokers)}
    properties["security.protocol"] = (
        f"{'SASL_' if settings.sasl else ''}{'PLAINTEXT' if tls is None else 'SSL'}"
    )
    if settings.sasl:
        properties["sasl.mechanism"] = "SCRAM-SHA-256"  # the default for new users
    if tls is not None and tls.ca_file:
        properties["ssl.ca.location"] = tls.ca_file
    return properties | {name: str(value) for name, value in LIBRDKAFKA_FAILOVER.items()}


def _java_properties(settings: Settings) -> dict[str, str]:
    properties = _client_properties(settings)
    for name in LIBRDKAFKA_FAILOVER:
        del properties[name]
    if ca_file := properties.pop("ssl.ca.location", ""):
        properties |= {"ssl.truststore.type": "PEM", "ssl.truststore.location": ca_file}
    if settings.sasl:
        module = "org.apache.kafka.common.security.scram.ScramLoginModule"
        properties["sasl.jaas.config"] = f'{module} required username="NAME" password="PASSWORD";'
    return properties | JAVA_FAILOVER
