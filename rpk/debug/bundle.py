"""`rpk debug bundle`."""

import json
import os
import stat
import subprocess
import time
import zipfile
from collections.abc import Mapping
from typing import Annotated
from urllib.parse import quote

from typer import Option

from rpk.config import rpk_yaml
from rpk.config.durations import parse_duration
from rpk.config.keys import KEYS
from rpk.config.node_file import NodeFile
from rpk.config.redact import without_secrets
from rpk.config.run import Run, current
from rpk.config.settings import is_on_this_host
from rpk.config.sizes import parse_size
from rpk.config.topic_text import split_by_topic
from rpk.debug import cluster, host
from rpk.debug.scrub import Scrubber, without_transform_secrets
from rpk.out.errors import OperationFailed, RpkError, UsageError, results_or_raise
from rpk.out.output import yaml_text
from rpk.out.tables import Text
from rpk.system import files, paths

EXAMPLES = (
    ("rpk debug bundle", "write TIMESTAMP-bundle.zip in the current directory"),
    (
        "rpk debug bundle --output orders.zip --logs-since yesterday",
        "choose the file name and limit the logs",
    ),
)
OUTPUT = {
    "schema_version": "integer",
    "file": "string, the path of the zip file",
    "files": "integer, the number of files in the bundle",
    "errors": "list of strings, items that could not be collected; also in errors.txt",
}
DRY_RUN = True
KAFKA_S = 20.0
"""The timeout of the Kafka client that collects cluster state, in seconds."""
LOG_BYTES = "100MiB"
# Why the flags for CPU profiles, the controller log and Kubernetes have no effect; shown to the user.
NO_PROFILE = "the bundle has no CPU profile"
NO_CONTROLLER_LOG = "the controller log holds credentials and is never included"
NO_KUBERNETES = "the bundle has no Kubernetes resources"
ZIP_TIMES = ((1980, 1, 1, 0, 0, 0), (2107, 12, 31, 23, 59, 58))
"""The earliest and latest timestamps that the zip format can store."""


def command(
    output: Annotated[str, Option("--output", "-o", metavar="FILE", help="Output file.")] = "",
    metrics_samples: Annotated[
        int, Option("--metrics-samples", min=1, help="Number of metrics samples.")
    ] = 2,
    metrics_interval: Annotated[
        str, Option("--metrics-interval", metavar="DURATION", help="Interval between metrics samples.")
    ] = "10s",
    logs_since: Annotated[
        str,
        Option(
            "--logs-since",
            help="Start time for service logs: @-1h, @2026-01-31 or a journalctl time.",
        ),
    ] = "yesterday",
    logs_until: Annotated[str, Option("--logs-until", help="End time for service logs.")] = "",
    logs_size_limit: Annotated[
        str,
        Option(
            "--logs-size-limit", metavar="SIZE", help="Maximum size of each log; the newest lines are kept."
        ),
    ] = LOG_BYTES,
    partitions: Annotated[
        list[str] | None,
        Option(
            "--partition",
            "--partitions",
            "-p",
            metavar="[NS/]TOPIC/P,...",
            help="Include each broker's state of these partitions; repeatable.",
        ),
    ] = None,
    connections_limit: Annotated[
        int,
        Option(
            "--kafka-connections-limit",
            min=0,
            help="Maximum number of Kafka connection groups to list per broker.",
        ),
    ] = 256,
    upload_url: Annotated[
        str,
        Option("--upload-url", metavar="URL", help="Also upload the file to this presigned URL with PUT."),
    ] = "",
    cpu_profiler_wait: Annotated[
        str, Option("--cpu-profiler-wait", metavar="DURATION", help=f"No effect: {NO_PROFILE}.")
    ] = "",
    controller_logs_size_limit: Annotated[
        str, Option("--controller-logs-size-limit", metavar="SIZE", help=f"No effect: {NO_CONTROLLER_LOG}.")
    ] = "",
    namespace: Annotated[str, Option("--namespace", "-n", help=f"No effect: {NO_KUBERNETES}.")] = "",
    label_selector: Annotated[
        list[str] | None, Option("--label-selector", "-l", help=f"No effect: {NO_KUBERNETES}.")
    ] = None,
) -> None:
    """Collect diagnostics from the cluster and this host into a zip file.

    The bundle contains Admin API responses, metrics of all brokers, topics and groups, redpanda.yaml, the
    local broker's log, the last 1 MiB of the other brokers' logs, and kernel information from this host. It
    contains no records. Passwords, keys, tokens, and the variables and error messages of transforms are
    replaced with [REDACTED].

    Items that cannot be collected are listed in errors.txt; the bundle is still written and the command exits
    0.
    """
    run = current()
    interval_s = parse_duration(metrics_interval, option_name="--metrics-interval")
    limit = parse_size(logs_size_limit, option_name="--logs-size-limit")
    if not limit:
        raise UsageError(
            f"--logs-size-limit {logs_size_limit} is not a valid size", hint="use a size such as 100MiB"
        )
    topic_partitions = [
        topic_partition
        for text in split_by_topic(partitions or ())
        for topic_partition in cluster.parse_partitions(text)
    ]
    target = None
    if upload_url:
        from rpk.client.http.upload import upload, upload_target

        target = upload_target(upload_url, "--upload-url")
    for flag, value, reason in (
        ("--cpu-profiler-wait", cpu_profiler_wait, NO_PROFILE),
        ("--controller-logs-size-limit", controller_logs_size_limit, NO_CONTROLLER_LOG),
        ("--namespace", namespace, NO_KUBERNETES),
        ("--label-selector", label_selector, NO_KUBERNETES),
    ):
        if value:
            run.out.no_effect(flag, reason)
    if run.options.dry_run:
        path = output or _default_name(0)
        run.out.done(f"Wrote {path}.", file=os.path.abspath(path))
        return
    path, descriptor = _create(output)
    try:
        with os.fdopen(descriptor, "wb") as file, zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED) as archive:
            bundle = _Bundle(run, archive)
            bundle.settings()
            addresses = bundle.cluster()
            bundle.partitions(addresses, topic_partitions)
            bundle.connections(addresses, connections_limit)
            bundle.kafka()
            bundle.logs(addresses, limit, logs_since, logs_until)
            bundle.host()
            bundle.metrics(addresses, metrics_samples, interval_s)
            if bundle.errors:
                bundle.add("errors.txt", "\n".join(bundle.errors) + "\n")
            count = len(archive.namelist())
    except BaseException as error:
        if os.path.isfile(path):
            files.remove(path)  # an incomplete zip file is unreadable
        if isinstance(error, OSError):
            raise OperationFailed(f"cannot write {path}", cause=error.strerror) from error
        raise
    for each in bundle.errors:
        run.out.notice(f"not collected: {each}")
    if target is not None:
        upload(run, path, target)
        run.out.notice(f"uploaded {path} to {target.host_port}")
    run.out.document(
        {"file": os.path.abspath(path), "files": count, "errors": bundle.errors},
        Text(
            f"Wrote {path}: {count} files. Passwords, keys and tokens are redacted; host names and topic names are not."
        ),
    )


def _default_name(offset_s: int) -> str:
    """Return a file name from the current Unix time plus `offset_s`, which is raised to avoid existing files."""
    return f"{int(time.time()) + offset_s}-bundle.zip"


def _create(output: str) -> tuple[str, int]:
    """Create the output file with mode 0600, and return its path and descriptor.

    A default name never overwrites a file, even if another bundle is created in the same second.
    """
    try:
        if output:
            descriptor = os.open(output, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o600)
            if stat.S_ISREG(os.fstat(descriptor).st_mode):
                os.fchmod(descriptor, 0o600)
            return output, descriptor
        offset_s = 0
        while True:
            path = _default_name(offset_s)
            try:
                return path, os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600)
            except FileExistsError:
                offset_s += 1
    except OSError as error:
        raise OperationFailed(
            f"cannot write {output or 'to this directory'}",
            cause=error.strerror,
            hint="specify another file with --output",
        ) from error


class _Bundle:
    """A bundle being written. All text passes through `add`, which redacts secrets."""

    def __init__(self, run: Run, archive: zipfile.ZipFile) -> None:
        self._run = run
        self._archive = archive
        self._scrubber = Scrubber()
        self.errors: list[str] = []

    def add(self, name: str, text: str) -> None:
        """Add a file with secrets redacted. Tolerates invalid Unicode, and a system clock outside the range
        of zip timestamps.
        """
        written = min(max(time.localtime()[:6], ZIP_TIMES[0]), ZIP_TIMES[1])
        info = zipfile.ZipInfo(name, written)
        info.external_attr = 0o600 << 16
        data = self._scrubber.clean(text).encode(errors="backslashreplace")
        self._archive.writestr(info, data, zipfile.ZIP_DEFLATED)

    def failed(self, name: str, error: Exception) -> None:
        """Record that an item could not be collected."""
        self.errors.append(self._scrubber.clean(f"{name}: {error}"))

    def response(self, name: str, response: object) -> None:
        """Add a response as a JSON file, or record it as a failure if it is an error."""
        if isinstance(response, RpkError):
            self.failed(name, response)
        else:
            self.add(name, _json(response))

    def settings(self) -> None:
        """Add redpanda.yaml and rpk.yaml, and register their secrets for redaction in all later files."""
        run = self._run
        self._scrubber.learn({key.name: run.settings.text(key.name) for key in KEYS if key.secret})
        read = {
            "rpk.yaml": paths.rpk_yaml(run.environment),
            "redpanda.yaml": paths.redpanda_yaml(run.environment),
        }
        if run.options.config:
            named = rpk_yaml.load(run.options.config)
            read["redpanda.yaml" if named.is_node_file else "rpk.yaml"] = run.options.config
        for name, path in read.items():
            self.settings_file(name, path)

    def settings_file(self, name: str, path: str) -> None:
        """Add a configuration file if it exists."""
        try:
            if files.read_text(path) is not None:
                document = NodeFile.load(path).plain()
                self._scrubber.learn(document)
                self.add(name, yaml_text(without_secrets(document)))
        except RpkError as error:
            self.failed(name, error)

    def cluster(self) -> list[str]:
        """Add the Admin API reports, and return the Admin API addresses of the brokers."""
        from rpk.client.fan_out import fan_out
        from rpk.client.members import members

        run = self._run
        seeds = run.settings.admin_addresses
        addresses: list[str] = []
        for seed in seeds:
            try:
                with cluster.broker(run, seed) as client:
                    addresses = [each.address for each in members(client) if each.address]
            except RpkError as error:
                self.failed(f"admin of {seed}", error)
                continue
            for name, response in cluster.reports(run, seed, per_broker=False):
                shown = without_transform_secrets(response) if name == "transforms" else response
                self.response(f"admin/{name}.json", shown)
            break
        reports = fan_out(addresses, lambda address: list(cluster.reports(run, address, per_broker=True)))
        for address, responses in results_or_raise(reports).items():
            for name, response in responses:
                self.response(f"admin/{name}_{_file_name(address)}.json", response)
        return addresses

    def partitions(self, addresses: list[str], topic_partitions: list[tuple[str, str, int]]) -> None:
        """Add each broker's state of these partitions."""
        for address in addresses:
            for topic_partition, response in cluster.responses(
                self._run,
                address,
                dict.fromkeys(topic_partitions),
                lambda client, at: client.partitions.describe(at),
            ):
                name = "_".join(quote(str(part), safe="") for part in topic_partition)
                self.response(f"partitions/{name}_{_file_name(address)}.json", response)

    def connections(self, addresses: list[str], limit: int) -> None:
        """Add each broker's Kafka clients, sorted by descending connection count."""
        for address in addresses if limit else ():
            for name, response in cluster.responses(
                self._run, address, ["kafka_connections"], lambda client, _: client.security.clients()
            ):
                shown = response
                if isinstance(response, Mapping):
                    shown = sorted(response["kafka"], key=lambda each: -each["connections"])[:limit]
                self.response(f"admin/{name}_{_file_name(address)}.json", shown)

    def kafka(self) -> None:
        """Add kafka.json, a list of {Name, Response, Error}."""
        from rpk.client.kafka.client import connect

        run, entries = self._run, []
        try:
            with connect(run, timeout_s=KAFKA_S) as client:
                for name, response in cluster.kafka(client):
                    error = str(response) if isinstance(response, RpkError) else None
                    entries.append({"Name": name, "Response": None if error else response, "Error": error})
        except RpkError as error:
            self.failed("kafka.json", error)
        if entries:
            self.add("kafka.json", _json(entries))

    def logs(self, addresses: list[str], limit: int, since: str, until: str) -> None:
        """Add the broker logs: broker.log or the systemd journal for local brokers, and the in-memory log of
        remote ones.
        """
        local_logs = 0
        for address in addresses:
            if not is_on_this_host(address):
                self.remote_log(address)
                continue
            try:
                with cluster.broker(self._run, address) as client:
                    node = client.brokers.node_config()
            except RpkError as error:
                self.failed(f"log of {address}", error)
                continue
            directory = str(node["data_directory"])
            # A redpanda.yaml from the default paths or --config may belong to another broker.
            taken = local_logs or "redpanda.yaml" in self._archive.namelist()
            suffix = f"-{node['node_id']}" if taken else ""
            log = os.path.join(os.path.dirname(directory), "broker.log")
            if not os.path.isfile(log):
                continue
            local_logs += 1
            self.settings_file(
                f"redpanda{suffix}.yaml", os.path.join(os.path.dirname(directory), "redpanda.yaml")
            )
            self.add(f"data-dir{suffix}.txt", host.tree(directory))
            try:
                log_text = host.read_log(log, limit)
            except OSError as error:  # for example, the broker runs as another user
                self.failed(f"redpanda{suffix}.log", error)
            else:
                self.add(f"redpanda{suffix}.log", log_text)
        if local_logs:
            return
        try:
            log_text = host.journal("redpanda", since, until, limit)
        except (OSError, subprocess.SubprocessError, RpkError) as error:
            self.failed("redpanda.log", error)
        else:
            self.add("redpanda.log", log_text)

    def remote_log(self, address: str) -> None:
        """Add the recent log lines that a broker serves through the Admin API."""
        name = f"redpanda_{_file_name(address)}.log"
        try:
            with cluster.broker(self._run, address) as client:
                self.add(name, client.diagnostics.log())
        except RpkError as error:
            self.failed(name, error)

    def host(self) -> None:
        """Add /proc files and the output of diagnostic programs."""
        for name, text in host.files():
            self.add(name, text)
        for name, output in host.programs():
            if isinstance(output, str):
                self.add(name, output)
            else:
                self.failed(name, output)

    def metrics(self, addresses: list[str], samples: int, interval_s: float) -> None:
        """Add several samples of every broker's metrics, so that rates can be computed from the counters."""
        for at in range(samples):
            if at and addresses:
                with self._run.waiting("the next metrics sample"):
                    time.sleep(interval_s)
            for address in addresses:
                for name in ("metrics", "public_metrics"):
                    path = f"metrics/{_file_name(address)}/t{at}_{name}.txt"
                    try:
                        with cluster.broker(self._run, address) as client:
                            self.add(path, client.diagnostics.metrics(name))
                    except RpkError as error:
                        self.failed(path, error)


def _json(data: object) -> str:
    return json.dumps(_plain(data), indent=2, ensure_ascii=False) + "\n"


def _plain(data: object) -> object:
    """Convert a value to JSON types: named tuples become objects, keys become strings, and secret values are
    redacted.
    """
    if isinstance(data, RpkError):
        return data.as_json()
    if isinstance(data, tuple) and hasattr(data, "_asdict"):
        data = data._asdict()
    if isinstance(data, Mapping):
        plain = {
            "/".join(map(str, key)) if isinstance(key, tuple) else str(key): _plain(value)
            for key, value in data.items()
        }
        return without_secrets(plain)
    if isinstance(data, list | tuple):
        return [_plain(item) for item in data]
    return data


def _file_name(address: str) -> str:
    return address.replace(":", "-").strip("[]")
