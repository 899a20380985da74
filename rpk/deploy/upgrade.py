"""`rpk cluster upgrade`: rolling upgrade of the brokers' services."""

import re
import shlex
from collections.abc import Sequence
from contextlib import nullcontext
from functools import partial
from typing import Annotated

from typer import Option

import engine
from engine.controller.tables.versions import SUPPORTED
from rpk.client import admin
from rpk.config.run import Run, current
from rpk.config.shared_flags import SshConfig
from rpk.deploy import new_defaults, outdated_build, privileges, release, servers, start_check
from rpk.deploy.host_setup import STEP_S
from rpk.deploy.reconnection import restart_broker, run_script
from rpk.deploy.release import PACKAGED_PROGRAM, Release
from rpk.deploy.restart_checks import wait_in_sync, warn_about_risks
from rpk.deploy.rolling import (
    HEALTHY_S,
    Hosts,
    find_hosts,
    inspect_members,
    prepare,
    wait_healthy,
)
from rpk.deploy.servers import Server, run_on_all
from rpk.deploy.stages import RESUME_HINT, Stages, plan_table
from rpk.out.errors import OperationFailed, RpkError
from rpk.out.fix import shell_fix
from rpk.out.output import DONE_FIELDS
from rpk.out.tables import Text
from rpk.system.remote import ConnectionLost, Local

EXAMPLES = (
    ("rpk cluster upgrade --to dist/rpk --dry-run", "show the current releases and the restart order"),
    ("rpk cluster upgrade --to dist/rpk", "upgrade one broker at a time while clients keep working"),
)
OUTPUT = {
    **DONE_FIELDS,
    "changed": "boolean",
    "stages": "list of {stage, seconds}",
    "plan": "list of {host, runs, does}; with --dry-run only",
    "new_defaults": "list of {name, change, step}; with --dry-run only",
}
NEW_SUFFIX, PREVIOUS_SUFFIX = ".next", ".former"
"""Suffixes of the new and the previous program while a host is upgraded."""
PREVIOUS_RELEASE = "0.2.20270109111908"
"""The last release that runs at cluster versions below `SUPPORTED.earliest`, and activates that one."""


class UpgradeFailed(OperationFailed):
    """A broker was restarted with the new release, and did not recover."""


def command(
    to: Annotated[
        str | None,
        Option(
            "--to", metavar="FILE", help="Executable or .deb built by make dist; defaults to the running rpk."
        ),
    ] = None,
    hosts: Hosts = None,
    ssh_config: SshConfig = None,
    dry_run: Annotated[bool, Option("--dry-run", help="Inspect the hosts and show the plan.")] = False,
) -> None:
    """Perform a rolling upgrade of the brokers' services.

    Reaches the hosts as rpk cluster bootstrap did, or at the brokers' addresses if it was run elsewhere. Copies the new
    release to all hosts, then restarts one broker at a time, transferring its leadership first and waiting for a healthy
    cluster afterwards. Clients keep working, except on topics with too few replicas; the command warns about those and
    continues, so check with --dry-run first.

    No broker is stopped unless all could start the new release with their redpanda.yaml and certificates, and you could
    still use the Admin API afterwards. The plan names each new default that changes something for this cluster.

    If a broker fails to restart, it is rolled back and the command stops. To roll back the whole cluster, pass the
    previous release in --to; see docs/upgrading.md for the limits. If interrupted, run the command again to resume.
    """
    run = current()
    if to is None and engine.stale_build_notice():
        is_local = all(isinstance(host, Local) for host in find_hosts(run, hosts, ssh_config))
        outdated_build.check(run, may_compile=is_local and not dry_run)
    with release.open_release(run, to, "--to") as target:
        targets = find_hosts(run, hosts, ssh_config)
        release.require_portable(target, targets, "--to")
        privileges.authenticate(run, targets)
        stages = Stages(run)
        # The lock comes first: another run may change the hosts until it is held.
        with nullcontext() if dry_run else servers.locked(targets):
            inspected = stages.do("reach the servers", lambda: inspect_members(run, targets))
            for server in inspected:
                check_server(server, target, is_explicit=to is not None)
            remaining = [server for server in inspected if not is_upgraded(server, target)]
            if remaining:
                check_cluster_version(run, target)
            if dry_run:
                changes = changed_defaults(run, remaining, target)
                if remaining:
                    warn_about_risks(run)
                    start_check.warn(run, remaining)  # the new release is not on the hosts yet
                show_plan(run, inspected, target, changes)
                return
            if remaining:
                roll(run, stages, remaining, target)
            update_packages(run, stages, inspected, target)
    sentence = f"All brokers run {target.version}{'' if remaining else ' already; nothing was changed'}."
    run.out.document(
        {"ok": True, "message": sentence, "changed": bool(remaining), "stages": stages.as_json()},
        Text(sentence),
    )


def check_server(server: Server, target: Release, *, is_explicit: bool) -> None:
    """Raise unless the host can be upgraded. A downgrade must be explicit: the running rpk may just be outdated."""
    servers.validate(server, target)
    if not is_explicit and _numbers(target.version) < _numbers(running_version(server)):
        raise OperationFailed(
            f"{server.name} runs {running_version(server)}, which is newer than this rpk, {target.version}",
            hint="pass the release in --to; a rollback needs that flag too",
        )


def check_cluster_version(run: Run, target: Release) -> None:
    """Raise OperationFailed if the cluster's active version is too low for a rolling upgrade to the target."""
    if _numbers(target.version) <= _numbers(PREVIOUS_RELEASE):
        return
    with admin.connect(run) as client:
        version = client.cluster.version()
    if version < SUPPORTED.earliest:
        raise OperationFailed(
            f"cannot upgrade the running cluster to {target.version}",
            cause=f"it has cluster version {version}, and a rolling upgrade needs {SUPPORTED.earliest}",
            hint=f"first upgrade to {PREVIOUS_RELEASE} and let it activate version {SUPPORTED.earliest}, or stop all "
            "brokers and start them with the new release; see docs/upgrading.md",
        )


def running_version(server: Server) -> str:
    """Return the version of the host's running broker; empty if none is running."""
    return server.running_interpreter.removeprefix("/opt/rpk/").partition("/")[0]


def _numbers(version: str) -> list[int]:
    """Return the leading numbers of a version, without its hash."""
    return [int(number) for number in re.split(r"[^\d.]", version)[0].split(".") if number]


def changed_defaults(run: Run, remaining: Sequence[Server], target: Release) -> list[new_defaults.NewDefault]:
    """Return the release's new defaults that affect the cluster. Raises OperationFailed if one would lock the caller out."""
    if not remaining or _numbers(target.version) < _numbers(new_defaults.FIRST_VERSION):
        return []
    return new_defaults.check(run, remaining)


def roll(run: Run, stages: Stages, remaining: Sequence[Server], target: Release) -> None:
    """Copy the release where it is missing, check that it can start, then restart the brokers one at a time."""
    changes = changed_defaults(run, remaining, target)
    expected = prepare(run)
    for each in changes:
        run.out.notice(f"new default: {each}")
    if lacking := [server for server in remaining if not server.has(target)]:
        stages.do(
            "copy rpk",
            lambda: run_on_all(
                lacking, lambda each: release.install(each.remote, target, each.program(target) + NEW_SUFFIX)
            ),
        )
    stages.do("check the next start", lambda: check_start(run, remaining, target))
    steps = [
        (f"upgrade {server.name}", partial(upgrade, run, server, target, expected)) for server in remaining
    ]
    stages.do_all("restarting brokers", steps, f"{RESUME_HINT}, or see docs/upgrading.md to roll back")


def check_start(run: Run, remaining: Sequence[Server], target: Release) -> None:
    """Raise OperationFailed, and delete the copies of the release, if a running broker could not start with it."""

    def program(server: Server) -> str:
        return server.program(target) + ("" if server.has(target) else NEW_SUFFIX)

    try:
        start_check.require(run, remaining, program)
    except OperationFailed:
        run_on_all(
            (each for each in remaining if not each.has(target)),
            lambda each: each.remote.run(f"rm -f {shlex.quote(program(each))}", timeout_s=STEP_S),
        )
        raise


def update_packages(run: Run, stages: Stages, inspected: Sequence[Server], target: Release) -> None:
    """Install the target's .deb on the hosts that run the packaged executable, which the upgrade has replaced."""
    packaged = [server.remote for server in inspected if server.service_program == PACKAGED_PROGRAM]
    verify = f"dpkg --verify rpk 2>/dev/null | grep ' {PACKAGED_PROGRAM}$'; true"
    modified = run_on_all(packaged, lambda host: host.run(verify, timeout_s=STEP_S))
    outdated = [host for host, lines in zip(packaged, modified, strict=True) if lines]
    if outdated and (package := target.package):
        stages.do(
            "install the package",
            lambda: run_on_all(outdated, lambda host: release.install_package(host, package)),
        )
    elif outdated:
        run.out.warning(
            f"dpkg still lists the previous version on {', '.join(host.name for host in outdated)}; "
            "to update it, run the command again with this release's .deb in --to"
        )


def is_upgraded(server: Server, target: Release) -> bool:
    """Return whether the release is both installed and running on the server."""
    return server.has(target) and f"/{target.version}/" in server.running_interpreter


def upgrade(run: Run, server: Server, target: Release, expected: int) -> None:
    """Upgrade one broker. On failure, roll it back if the cluster still accepts that, and raise UpgradeFailed.

    Raises ConnectionLost, and leaves the host as it is, if it stays unreachable.
    """
    host, path = server.remote, server.program(target)
    swap = "true" if server.has(target) else _swap_command(path, NEW_SUFFIX, PREVIOUS_SUFFIX)
    version = cluster_version(run)
    try:
        restart_broker(run, server, path, swap)
        wait_healthy(run, expected, HEALTHY_S)
    except ConnectionLost:
        raise
    except RpkError as error:
        # The cluster version rises as soon as the last broker runs the new release, and then excludes the previous one.
        is_final = version is not None and (cluster_version(run) or 0) > version
        outcome = (
            "keeps it, because the cluster already uses its formats"
            if is_final
            else roll_back(run, server, path)
        )
        raise UpgradeFailed(
            f"{host.name} did not recover with the new release and {outcome}",
            cause=error.message if error.cause is None else f"{error.message}: {error.cause}",
            hint=shell_fix("check {} on that host", "journalctl -u redpanda"),
        ) from error
    run_script(run, host, f"rm -f {shlex.quote(path)}{PREVIOUS_SUFFIX}")
    wait_in_sync(run)


def _swap_command(path: str, incoming: str, outgoing: str) -> str:
    """Return a repeatable command that replaces a program by its sibling with one suffix, and keeps it under another."""
    program = shlex.quote(path)
    swap = f"ln -f {program} {program}{outgoing} && mv {program}{incoming} {program}"
    return f"{{ [ ! -e {program}{incoming} ] || {{ {swap}; }}; }}"


def roll_back(run: Run, server: Server, path: str) -> str:
    """Restart a broker with its previous release, and describe the outcome."""
    host, program = server.remote, shlex.quote(path)
    if not run_script(run, host, f"[ ! -e {program}{PREVIOUS_SUFFIX} ] || echo present"):
        return "has no previous release to return to"
    run_script(run, host, _swap_command(path, PREVIOUS_SUFFIX, NEW_SUFFIX))
    try:
        restart_broker(run, server, path)
    except OperationFailed:
        # The data directory may be in the new format although the cluster version could not be read.
        run_script(
            run,
            host,
            f"mv {program}{NEW_SUFFIX} {program}; systemctl reset-failed redpanda; systemctl restart --no-block redpanda",
        )
        return "keeps it, because the previous release does not start either"
    run_script(run, host, f"rm -f {program}{NEW_SUFFIX}")
    return "was rolled back"


def cluster_version(run: Run) -> int | None:
    """Return the active cluster version, or None if no broker reports it."""
    try:
        with admin.connect(run) as client:
            return client.cluster.version()
    except RpkError:
        return None


def show_plan(
    run: Run, inspected: Sequence[Server], target: Release, changes: Sequence[new_defaults.NewDefault]
) -> None:
    """Print the plan of a dry run."""
    rows: list[dict[str, object]] = [
        {
            "host": server.name,
            "runs": running_version(server) or "nothing",
            "does": "nothing" if is_upgraded(server, target) else f"restart with {target.version}",
        }
        for server in inspected
    ]
    run.out.document(
        {"ok": True, "plan": rows, "new_defaults": [each._asdict() for each in changes]},
        plan_table(rows),
        *([Text(*map(str, changes), title="NEW DEFAULTS")] if changes else []),
    )
