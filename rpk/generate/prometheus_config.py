"""`rpk generate prometheus-config`."""

from collections.abc import Iterable
from typing import Annotated

from typer import Option

from rpk.config.address_sources import ADMIN
from rpk.config.endpoints import parse_endpoint
from rpk.config.lists import comma_separated
from rpk.config.run import Run, current
from rpk.config.settings import ADMIN_PORT, KAFKA_PORT, Settings, Value, addresses, split_address
from rpk.out.errors import OperationFailed, RpkError, UsageError
from rpk.out.output import yaml_text
from rpk.out.wording import counted

EXAMPLES = (
    ("rpk generate prometheus-config", "a job for scrape_configs of prometheus.yml, with every broker"),
    (
        "rpk generate prometheus-config --node-addrs a:9644,b:9644 --labels env:prod",
        "without contacting a broker",
    ),
    ("rpk generate prometheus-config --internal-metrics", "also scrape the detailed internal metrics"),
)
OUTPUT = {
    "job_name": "string",
    "metrics_path": "string",
    "scheme": "string, only with TLS",
    "tls_config": "object, only with TLS",
    "basic_auth": "{username, password_file}, only if metrics need a login",
    "static_configs": "list of {targets, labels}",
}
ADMIN_SECONDS_MAX = 5.0
PORT_STRIDE = 10
KINDS = ("public", "internal")
SCRAPE_USER = "prometheus"
PASSWORD_FILE = "/etc/prometheus/redpanda-password"


def command(
    job_name: Annotated[
        str, Option("--job-name", help="The job name, which alerts and dashboards filter on.")
    ] = "redpanda",
    node_addrs: Annotated[
        list[str] | None,
        Option("--node-addrs", metavar="HOST:PORT,...", help="Admin API of every broker."),
    ] = None,
    seed_addr: Annotated[
        str, Option("--seed-addr", metavar="HOST:PORT", help="A broker from which to discover the others.")
    ] = "",
    internal_metrics: Annotated[
        bool, Option("--internal-metrics", help="A second job for /metrics.")
    ] = False,
    labels: Annotated[
        list[str] | None,
        Option(
            "--labels", metavar="[KIND:]KEY:VALUE,...", help="Labels of one job (public, internal) or both."
        ),
    ] = None,
    tls_enabled: Annotated[bool, Option("--tls-enabled", help="Scrape over TLS.")] = False,
    tls_truststore: Annotated[
        str, Option("--tls-truststore", "--ca-file", metavar="FILE", help="CA certificate to trust.")
    ] = "",
    tls_cert: Annotated[
        str, Option("--tls-cert", "--cert-file", metavar="FILE", help="Prometheus' certificate.")
    ] = "",
    tls_key: Annotated[str, Option("--tls-key", "--key-file", metavar="FILE", help="Its key.")] = "",
) -> None:
    """Print a job for the scrape_configs of prometheus.yml.

    Brokers are discovered from the cluster and scraped on port 9644, or at the profile's Admin API addresses if it
    lists one per broker. A host with several shards is one target, which covers all of them. Certificate files are
    read by Prometheus, on its host.

    If metrics need a login, the job uses the user prometheus and a password file, and the command shows how to create
    them. With --node-addrs or --seed-addr, it assumes that they do if rpk itself has credentials.
    """
    run = current()
    if bool(tls_cert) != bool(tls_key):
        raise UsageError("a certificate needs its key", hint="give both --tls-cert and --tls-key")
    named = _labels(comma_separated(labels))
    given = comma_separated(node_addrs)
    targets = list(addresses(",".join(given), ADMIN_PORT)) if given else _discover_targets(run, seed_addr)
    files = {"ca_file": tls_truststore, "cert_file": tls_cert, "key_file": tls_key}
    profile_tls = None if given or seed_addr else run.settings.admin_tls
    if profile_tls is not None and not any(files.values()):
        files = {
            "ca_file": profile_tls.ca_file,
            "cert_file": profile_tls.cert_file,
            "key_file": profile_tls.key_file,
        }
    over_tls = tls_enabled or profile_tls is not None or any(files.values())
    needs_login = _has_credentials(run.settings) if given or seed_addr else _needs_login(run)
    jobs = []
    for kind in KINDS if internal_metrics else KINDS[:1]:
        # Each job gets its own copies, because YAML would write shared objects as aliases.
        static_config: dict[str, object] = {"targets": list(targets)}
        tls = {"scheme": "https", "tls_config": {name: path for name, path in files.items() if path}}
        login = {"username": SCRAPE_USER, "password_file": PASSWORD_FILE}
        if named[kind]:
            static_config["labels"] = named[kind]
        jobs.append(
            {
                "job_name": job_name if kind == "public" else f"{job_name}-internal",
                "metrics_path": "/public_metrics" if kind == "public" else "/metrics",
                **(tls if over_tls else {}),
                **({"basic_auth": login} if needs_login else {}),
                "static_configs": [static_config],
            }
        )
    if run.out.structured:
        run.out.emit(jobs)
    else:
        run.out.raw(yaml_text(jobs))
    if needs_login:
        run.out.notice(
            f"metrics need a login: write a new password to {PASSWORD_FILE} on Prometheus' host, then run"
            f" rpk security user create {SCRAPE_USER} --password-file FILE and"
            f" rpk security acl create --allow-principal {SCRAPE_USER} --operation describe --cluster"
        )


def _has_credentials(settings: Settings) -> bool:
    return bool(settings.text("user") or settings.text("sasl.mechanism"))


def _needs_login(run: Run) -> bool:
    """Return whether the Admin API refuses a scraper without credentials; if unknown, whether rpk has any."""
    from rpk.client import admin

    settings = run.settings
    blank = dict.fromkeys(("user", "pass", "sasl.mechanism"), Value(text="", source="default"))
    try:
        run.check_addresses(run, ADMIN)
        anonymous = Settings({**settings.values, **blank})
        with admin.connect_to(run, settings.admin_addresses, ADMIN_SECONDS_MAX, settings=anonymous) as client:
            client.config.schema()  # as open as the metrics, and cheaper
    except RpkError as error:
        run.debug(f"request without credentials: {error.message}")
        return error.code == 401 or _has_credentials(settings)
    return False


def _labels(texts: Iterable[str]) -> dict[str, dict[str, str]]:
    """Parse --labels into the labels of each kind of job."""
    by_kind: dict[str, dict[str, str]] = {kind: {} for kind in KINDS}
    for text in texts:
        first, _, rest = text.partition(":")
        one_kind = first in KINDS and ":" in rest
        key, colon, value = (rest if one_kind else text).partition(":")
        if not colon or not key.isidentifier() or not key.isascii():
            raise UsageError(
                f"--labels {text}: not KEY:VALUE", hint="for example env:prod, or public:env:prod"
            )
        for kind in (first,) if one_kind else KINDS:
            by_kind[kind][key] = value
    return by_kind


def _discover_targets(run: Run, seed: str) -> list[str]:
    """Discover the Admin API address of every host from the cluster metadata."""
    from rpk.client.deadline import Deadline
    from rpk.client.kafka.client import KafkaClient

    settings = run.settings
    if seed:
        addresses(seed, KAFKA_PORT)  # rejects an invalid address
        settings = Settings({**settings.values, "brokers": Value(text=seed, source="--seed-addr")})
    deadline = Deadline(run.timeout_s(), settings.retry_timeout_s)
    with KafkaClient(settings, deadline, debug=run.debug, waiting=run.waiting) as client:
        brokers = client.metadata(()).brokers
    known = () if seed or settings.is_default("admin.hosts") else settings.admin_addresses
    endpoints = [parse_endpoint(address) for address in known]
    first_shards = None
    if endpoints and not any(each.path for each in endpoints):  # a target has no path
        if first_shards := _first_shards(run):
            return first_shards
        if len(endpoints) == len(brokers):
            return [each.host_port for each in endpoints]
    targets = list(dict.fromkeys(each._replace(port=ADMIN_PORT).address for each in brokers))
    # The shards of a host share a target, but brokers behind mapped ports, as under Compose, do not.
    if len(targets) == len(brokers):
        return targets
    if not (seed or endpoints):
        first_shards = _first_shards(run)
    problem = f"{len(brokers)} brokers have only {counted(len(targets), 'target')}, because they advertise the same host"
    fix = "list each Admin API as Prometheus reaches it with --node-addrs"
    if first_shards is None:
        run.out.warning(f"{problem}; unless they are its shards, {fix}")
    elif len(first_shards) != len(targets):
        raise OperationFailed(problem, cause="Prometheus would not scrape the others", hint=fix)
    return targets


def _first_shards(run: Run) -> list[str] | None:
    """Return the Admin API address of each host's first shard: none if no host has shards, and None if that is unknown."""
    from rpk.client import admin
    from rpk.client.members import members

    try:
        with admin.connect(run, timeout_s=ADMIN_SECONDS_MAX) as client:
            listed: Iterable[admin.Json] = client.brokers.all()
            if not any(broker.get("shard") for broker in listed):
                return []
            found = {each.node_id: each.address for each in members(client, probe_down_brokers=False)}
    except RpkError as error:
        run.out.warning(f"cannot group shards by host: {error.message}; check that each host is one target")
        return None
    configured = [split_address(address) for address in run.settings.admin_addresses]
    targets: dict[object, str] = {}
    for broker in sorted(listed, key=lambda each: (each.get("shard") or {}).get("index", 0)):
        node, host, shard = broker["node_id"], broker["internal_rpc_address"], broker.get("shard") or {}
        # A shard that is down cannot confirm its address.
        ports = [port for name, port in configured if name == host]
        port = min(ports, default=ADMIN_PORT + PORT_STRIDE * shard.get("index", 0))
        default = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
        targets.setdefault(shard.get("host_id", node), parse_endpoint(found.get(node) or default).host_port)
    return list(dict.fromkeys(targets.values()))
