"""The scripts that configure, tune, start and remove the broker on one host."""

import json
import os
import re
import shlex
import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import PurePosixPath

from rpk.config.host_access import AGENT_CA, AGENT_UNIT, AGENT_VARIABLES
from rpk.config.redact import secret_values
from rpk.config.scalars import as_int
from rpk.config.yaml_file import dump, parse_mapping
from rpk.deploy import host_logins
from rpk.deploy.addresses import listener_changes, preset
from rpk.deploy.host_config import SHARDS, seed_entries, with_changes
from rpk.deploy.servers import (
    CONFIG,
    FIRST_PROPERTIES,
    JOIN_SECRET,
    REMOVED,
    UNFINISHED,
    Server,
    inspect_mounts,
    run_on_all,
    seed_host,
)
from rpk.out.errors import OperationFailed
from rpk.redpanda import service_unit
from rpk.redpanda.shard_count import AUTO
from rpk.system import systemd, unit_failure
from rpk.system.accounts import LOST_AND_FOUND
from rpk.tune.checks.row import WARNING

STEP_S = 120.0
START_S = 180.0
DELETE_S = 1800.0
POLL_S = 0.2
FAILED_STARTS_MAX = 2
ROUND_S = 3
SLOW_START_S = 20.0
DATA_SETTINGS = (FIRST_PROPERTIES, UNFINISHED, CONFIG, REMOVED)
"""The files that are deleted with the data, in order."""
SUDO_LINK = "/usr/sbin/rpk"
"""In the secure_path of RHEL's sudo, which lacks /usr/local/bin. /usr/bin/rpk belongs to the package."""


class HostSetup:
    """Changes one host with the release of rpk that is installed there. Every method may be repeated."""

    def __init__(self, server: Server, program: str) -> None:
        """`program` is the path of rpk on the host."""
        self.server = server
        self._host = server.remote
        self._program = shlex.quote(program)
        self._has_program = bool(program)
        self._rpk = f"{self._program} --no-input"
        self._data = shlex.quote(server.data_directory)

    def stop(self) -> None:
        """Stop the service."""
        self._host.run("systemctl stop redpanda", timeout_s=STEP_S)

    def restart(self, preparation: str) -> None:
        """Run a script, restart the service and wait until the broker is ready, or else raise with its status."""
        status = f"{self._program} redpanda service status >/dev/null"
        restart = "systemctl reset-failed redpanda && systemctl restart redpanda"
        try:
            self._host.run(f"{preparation} && {restart} || {{ {status}; exit 1; }}", timeout_s=START_S)
        except OperationFailed as error:
            if problem := self.unit_problem():
                raise problem from error
            raise

    def configure(self, changes: Mapping[str, object], join_secret: str) -> None:
        """Write the keys from `host_config.changes` to redpanda.yaml, atomically."""
        server, new, values = self.server, f"{CONFIG}.new", dict(changes)
        if values.get(SHARDS) == AUTO:
            values[SHARDS] = self._count_shards(with_changes(server, {**values, SHARDS: None}))
        commands = [f"umask 022; mkdir -p {os.path.dirname(CONFIG)} && rm -f {new} {REMOVED}"]
        if server.is_unfinished:
            # The earlier command may have named other addresses or another cluster.
            commands.append(
                f"{{ [ -e {self._data}/cluster_members ] || rm -rf {self._data}/tls {self._data}/shards/*/tls {self._data}/joining; }}"
            )
        elif server.service_program is None:
            commands.append(f"echo {shlex.quote(','.join(preset(server)))} >{UNFINISHED}")
        if join_secret and (server.is_unfinished or not server.join_secret):
            values["redpanda.join_secret_file"] = JOIN_SECRET
            commands.append(_write_stdin(JOIN_SECRET, "600"))
        if server.config is not None:
            commands.append(f"cp -p {CONFIG} {new}")
        if values:
            commands.append(self._set_command(values, new))
        commands.append(f"mv {new} {CONFIG}")
        self._host.run(" &&\n".join(commands), timeout_s=STEP_S, stdin=f"{join_secret}\n")

    def _count_shards(self, planned: Server) -> int:
        """Return the number of shards that rpk on the host chooses for the planned file."""
        mode, draft = f"{self._rpk} redpanda mode", f"{CONFIG}.new"
        script = f"""
trap 'rm -f {draft}' EXIT
umask 022; mkdir -p {os.path.dirname(CONFIG)} && rm -f {draft} && (umask 077; cat >{draft}) || exit
{mode} production --smp auto --config {draft} >/dev/null && cat {draft}
"""
        text = self._host.run(script, timeout_s=STEP_S, stdin=dump(planned.config))
        return as_int(parse_mapping(text, draft).get("rpk", {}).get("smp")) or 1

    def _set_command(self, values: Mapping[str, object], path: str) -> str:
        pairs = shlex.join(f"{key}={json.dumps(value)}" for key, value in values.items())
        return f"{self._rpk} redpanda config set {pairs} --config {path}"

    def update_seeds(self, added: Sequence[str], removed: Collection[str] = ()) -> None:
        """Edit `seed_servers`. No restart is needed: they matter when the data directory is empty."""
        known = self.server.setting("redpanda.seed_servers")
        kept = [seed for seed in known if seed_host(seed) not in removed] if isinstance(known, list) else []
        seeds = [*kept, *seed_entries([each for each in added if each not in map(seed_host, kept)])]
        if seeds != known:
            self._edit({"redpanda.seed_servers": seeds})

    def change_addresses(self) -> None:
        """Restart the broker with new addresses. It stops first, so that a running broker always matches its file."""
        self.stop()
        self._edit(listener_changes(self.server))
        self.start({})

    def _edit(self, values: Mapping[str, object]) -> None:
        new = f"{CONFIG}.new"
        self._host.run(f"{self._copy_command(values, new)} && mv {new} {CONFIG}", timeout_s=STEP_S)

    @contextmanager
    def draft(self, values: Mapping[str, object]) -> Iterator[str]:
        """Provide the path of a temporary copy of redpanda.yaml in which `values` are set."""
        new = f"{CONFIG}.new"
        try:
            self._host.run(self._copy_command(values, new), timeout_s=STEP_S)
            yield new
        finally:
            self._host.run(f"rm -f {new}", timeout_s=STEP_S)

    def _copy_command(self, values: Mapping[str, object], new: str) -> str:
        return (
            f"cp -p {CONFIG} {new} && {self._set_command(values, new)} && "
            f"chown --reference {CONFIG} {new} && chmod --reference {CONFIG} {new}"
        )

    def write_first_properties(self, text: str) -> None:
        """Write the cluster properties that a new cluster starts with."""
        mode = "600" if any(secret_values(parse_mapping(text, FIRST_PROPERTIES))) else "644"
        script = _write_stdin(FIRST_PROPERTIES, mode) if text else f"rm -f {FIRST_PROPERTIES}"
        self._host.run(script, timeout_s=STEP_S, stdin=text)

    def tune(self, warn: Callable[[str], object]) -> str | None:
        """Apply the enabled tuners. Return the reason if any of them could not be applied, as in a container."""
        try:
            self._host.run(f"{self._rpk} redpanda tune all --config {CONFIG}", timeout_s=STEP_S, warn=warn)
        except OperationFailed as error:
            return error.message if error.cause is None else f"{error.message}: {error.cause}"
        return None

    def check(self, warn: Callable[[str], object]) -> None:
        """Run the host checks. Raise if one would prevent the broker from starting, and `warn` of the others."""
        command = f"{self._rpk} redpanda check --config {CONFIG}"
        # After a failure, the second run prints the error as text.
        script = f"{command} --format json 2>/dev/null || {{ {command} >/dev/null; exit 1; }}"
        for row in json.loads(self._host.run(script, timeout_s=STEP_S) or "{}").get("checks", ()):
            if row["passed"] is False and row["severity"] == WARNING:
                warn(f"{row['condition']}: {row['current']}, expected {row['required']}; {row['fix']}")

    def start(self, first_start: Mapping[str, str]) -> None:
        """Install and start the service, with the given variables in the broker's environment."""
        commands = [f"rm -f {service_unit.FIRST_START_FILE}"] if not self.server.is_member else []
        if first_start:
            drop_in = service_unit.FIRST_START_DROP_IN
            commands = [
                _write_stdin(service_unit.FIRST_START_FILE, "600"),
                f"umask 022; mkdir -p {os.path.dirname(drop_in)}",
                f"printf %s {shlex.quote(service_unit.FIRST_START_DROP_IN_TEXT)} >{drop_in}",
            ]
            if self.server.service_program is not None:  # installing a new unit reloads systemd anyway
                commands.append("systemctl daemon-reload")
        commands.append(f"{self._rpk} redpanda service install --now --config {CONFIG}")
        commands.append(
            f"{{ ! sudo -n sh -c '! command -v rpk' || ln -s {self._program} {SUDO_LINK} || true; }} >/dev/null 2>&1"
        )
        variables = "".join(f"{name}={value}\n" for name, value in first_start.items())
        self._host.run(" &&\n".join(commands), timeout_s=STEP_S, stdin=variables)

    def poll(self) -> tuple[str, int]:
        """Wait briefly for the broker to be ready or to fail. Return the service's state and its number of restarts."""
        script = f"""
end=$(($(date +%s) + {ROUND_S}))
while state=$(systemctl is-active redpanda); [ "$state" != active ] && [ "$state" != failed ]; do
    [ "$(date +%s)" -lt $end ] || break
    sleep {POLL_S}
done
echo "$state $(systemctl show --property NRestarts --value redpanda)"
"""
        state, _, restarts = self._host.run(script, timeout_s=STEP_S).strip().partition(" ")
        return state, int(restarts or 0)

    def problem(self) -> OperationFailed | None:
        """Return why the broker is not ready, with the cause from its log; None if it is ready."""
        try:
            self._host.run(f"{self._rpk} redpanda service status >/dev/null", timeout_s=STEP_S)
        except OperationFailed as error:
            return self.unit_problem() or error
        return None

    def unit_problem(self) -> OperationFailed | None:
        """Return why systemd did not run the broker, if it did not. The host's rpk may be too old to tell, or be the cause."""

        def show(unit: str, *names: str) -> dict[str, str]:
            script = f"{shlex.join(systemd.show_command(unit, names))} || true"
            return systemd.parse_properties(self._host.run(script, timeout_s=STEP_S), names)

        failure = unit_failure.diagnose(service_unit.NAME, show, service_unit.INSTALL_COMMAND)
        if failure is None:
            return None
        name = self._host.name
        return OperationFailed(
            f"{name}: the broker's service did not start",
            cause=failure.cause,
            hint=f"on {name}, {failure.hint}",
        )

    def forget_first_start(self) -> None:
        """Delete the password, CA key or join token of the first start."""
        self._host.run(f"rm -f {UNFINISHED} {service_unit.FIRST_START_FILE}", timeout_s=STEP_S)

    def has_authority(self, certificate: str) -> bool:
        """Return whether the broker trusts this CA. Earlier releases ignore the CA of their first start."""
        script = f"cat {self._data}/tls/authorities-*.pem 2>/dev/null; true"
        return certificate.strip() in self._host.run(script, timeout_s=STEP_S)

    def remove_service(self) -> None:
        """Stop and remove the service, and delete the keys with which the host could act as a broker.

        An agent that uses the host's login is disabled too, because that login is revoked.
        """
        keys = " ".join(
            f"{self._data}/{shard}{name}"
            for shard in ("", "shards/*/")
            for name in ("tls", "cluster_secret*")
        )
        # The programs of a removed cluster are gone, and so is its service.
        remove = f"{self._rpk} redpanda service remove --yes" if self._has_program else "true"
        self._host.run(
            f": >{REMOVED} && {remove} &&\n"
            f"{{ [ ! -e {AGENT_VARIABLES} ] || ! systemctl cat {AGENT_UNIT} >/dev/null 2>&1 || "
            f"systemctl disable --now --quiet {AGENT_UNIT}; }} &&\n"
            f"rm -rf {keys} {JOIN_SECRET} {host_logins.PATH} {AGENT_VARIABLES} {AGENT_CA}",
            timeout_s=STEP_S,
        )

    def remove_agent(self) -> None:
        """Remove the service of an agent that uses the host's login, and so can manage only this cluster."""
        unit = f"{os.path.dirname(service_unit.PATH)}/{AGENT_UNIT}"
        self._host.run(
            f"[ ! -e {AGENT_VARIABLES} ] || ! grep -qsF {AGENT_VARIABLES} {unit} || "
            f"{{ systemctl disable --now --quiet {AGENT_UNIT} && rm -f {unit} && systemctl daemon-reload; }}",
            timeout_s=STEP_S,
        )

    def revert_tuning(self) -> None:
        """Restore the values from before tuning."""
        self._host.run(f"{self._rpk} redpanda tune revert", timeout_s=STEP_S)

    def delete_data(self) -> None:
        """Empty the data directory, except for file systems that are mounted in it, and delete redpanda.yaml."""
        self._host.run(data_deletion_script(*inspect_mounts(self.server)), timeout_s=DELETE_S)


def data_deletion_script(directory: str, mounts: Sequence[str]) -> str:
    """Return the script that empties a real path around the mount points in it. The cluster's identity goes last."""
    kept: dict[PurePosixPath, set[str]] = {PurePosixPath(directory): {LOST_AND_FOUND}}
    for point in map(PurePosixPath, mounts):
        if not any(str(parent) in mounts for parent in point.parents):
            for path in (point, *point.parents[: len(point.relative_to(directory).parts) - 1]):
                kept.setdefault(path.parent, set()).add(path.name)

    def empty(parent: PurePosixPath, condition: str = "") -> str:
        patterns = (re.sub(r"[][*?\\]", r"\\\g<0>", name) for name in sorted(kept[parent]))
        patterns = (each.replace("\ufffd", "*") for each in patterns)  # bytes that are not UTF-8
        others = " ".join(f"! -name {shlex.quote(each)}" for each in patterns)
        path = shlex.quote(str(parent))
        return (
            f"{{ [ ! -d {path} ] || find {path} -mindepth 1 -maxdepth 1 {others} {condition} "
            "-exec rm -rf --one-file-system {} +; }"
        )

    top, *deeper = kept
    steps = [*map(empty, deeper), empty(top, "! -name 'cluster_members*'"), empty(top)]
    return " &&\n".join([*steps, f"rm -f {' '.join(DATA_SETTINGS)}"])


def wait_active(hosts: Sequence[HostSetup], warn: Callable[[str], object]) -> None:
    """Wait until all brokers are ready, and `warn` once with the cause of each slow start.

    Raises OperationFailed as soon as one fails: the others of a new cluster would wait for it until the timeout.
    """
    started_s, has_warned = time.monotonic(), False
    first_restarts: dict[HostSetup, int] = {}
    while hosts:
        states = dict(zip(hosts, run_on_all(hosts, HostSetup.poll), strict=True))
        hosts = [host for host in hosts if states[host][0] != "active"]
        waited_s = time.monotonic() - started_s
        for host in hosts:
            state, restarts = states[host]
            is_looping = restarts - first_restarts.setdefault(host, restarts) >= FAILED_STARTS_MAX
            if (state == "failed" or is_looping or waited_s > START_S) and (error := host.problem()):
                raise error
            if state == "inactive" and (error := host.unit_problem()):
                raise error
        if waited_s > SLOW_START_S and not has_warned:
            has_warned = True
            for slow in filter(None, run_on_all(hosts, HostSetup.problem)):
                warn(f"{slow.message} after {waited_s:.0f} s: {slow.cause or 'its log is empty'}")


def _write_stdin(path: str, mode: str) -> str:
    """Return a command that replaces `path` with its standard input, and never exposes a partial or readable secret."""
    return (
        f"(umask 077; cat >{path}.new) && chmod {mode} {path}.new && sync {path}.new && mv {path}.new {path}"
    )
