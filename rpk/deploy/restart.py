"""`rpk cluster restart`: rolling restart of the brokers' services."""

import hashlib
from collections.abc import Sequence
from contextlib import nullcontext
from functools import partial
from typing import Annotated

from typer import Option

from rpk.client import admin
from rpk.config.run import Run, current
from rpk.config.shared_flags import SshConfig
from rpk.deploy import privileges, rolling, servers, start_check
from rpk.deploy.reconnection import restart_broker, run_script
from rpk.deploy.restart_checks import wait_in_sync, warn_about_risks
from rpk.deploy.servers import Server, run_on_all
from rpk.deploy.stages import Stages, plan_table
from rpk.out.output import DONE_FIELDS
from rpk.out.tables import Text

EXAMPLES = (
    ("rpk cluster restart --dry-run", "show the restart order"),
    ("rpk cluster restart", "restart one host at a time while clients keep working"),
)
OUTPUT = {
    **DONE_FIELDS,
    "restarted": "list of strings, the hosts",
    "stages": "list of {stage, seconds}",
    "plan": "list of {host, does}; with --dry-run only",
}
PROGRESS = "/run/rpk-restart"
"""On the host with the lowest address: a line for each host that an unfinished run has restarted."""
RESUME_MINUTES = 60
RESUME_HEALTHY_S = 60.0


def command(
    hosts: rolling.Hosts = None,
    ssh_config: SshConfig = None,
    dry_run: Annotated[bool, Option("--dry-run", help="Inspect the hosts and show the plan.")] = False,
) -> None:
    """Restart the brokers' services, one host at a time.

    Applies changes to redpanda.yaml, and cluster properties that need a restart. Stopped brokers start first. Each
    other host transfers its leadership and restarts once the cluster is healthy. Clients keep working, except on
    topics with too few replicas; the command warns about those and continues, so check with --dry-run first.

    No broker is stopped unless all could start again with their redpanda.yaml and certificates.

    If the command fails or is interrupted, run it again. Within an hour, it skips the hosts that it has restarted,
    unless their settings have changed since.
    """
    run = current()
    targets = rolling.find_hosts(run, hosts, ssh_config)
    privileges.authenticate(run, targets)
    stages = Stages(run)
    with nullcontext() if dry_run else servers.locked(targets):
        inspected = stages.do("reach the servers", lambda: rolling.inspect_members(run, targets))
        progress = _Progress(run, inspected)
        stopped = [each for each in inspected if each.state != "active"]
        running = [each for each in inspected if each not in stopped and not progress.has(each)]
        done = [each for each in inspected if each not in stopped and each not in running]
        if dry_run:
            start_check.warn(run, stopped)
            start_check.require(run, running)
            if not stopped:  # otherwise the risks change once they have started
                warn_about_risks(run)
            actions = ((done, "nothing: already restarted"), (stopped, "start"), (running, "restart"))
            rows = [{"host": each.name, "does": does} for group, does in actions for each in group]
            run.out.document({"ok": True, "plan": rows}, plan_table(rows))
            return
        for server in done:
            run.out.notice(f"{server.name} was restarted by the unfinished previous run")
        if stopped:
            stages.do("start stopped brokers", lambda: _restart(run, progress, stopped, 0))
        if running:
            stages.do("check the next start", lambda: start_check.require(run, running))
        expected = rolling.prepare(run, RESUME_HEALTHY_S)
        steps = [
            (f"restart {each.name}", partial(_restart, run, progress, [each], expected)) for each in running
        ]
        stages.do_all("restarting brokers", steps)
        progress.clear()
    sentence = "All hosts were restarted, and the cluster is healthy."
    restarted = [each.name for each in (*stopped, *running)]
    run.out.document(
        {"ok": True, "message": sentence, "restarted": restarted, "stages": stages.as_json()}, Text(sentence)
    )


class _Progress:
    """The hosts that have been restarted with their current settings."""

    def __init__(self, run: Run, inspected: Sequence[Server]) -> None:
        self._run = run
        self._host = min(inspected, key=lambda server: server.address).remote
        script = f"find {PROGRESS} -mmin -{RESUME_MINUTES} -exec cat {{}} + 2>/dev/null; true"
        self._done = set(run_script(run, self._host, script).split())
        with admin.connect(run) as client:
            self._properties = sorted(client.config.values(defaults=False).items())

    def _line(self, server: Server) -> str:
        return hashlib.sha256(repr((server.address, server.config, self._properties)).encode()).hexdigest()

    def has(self, server: Server) -> bool:
        return self._line(server) in self._done

    def add(self, restarted: Sequence[Server]) -> None:
        self._done.update(map(self._line, restarted))
        run_script(self._run, self._host, f"cat >{PROGRESS}", stdin="\n".join(self._done))

    def clear(self) -> None:
        run_script(self._run, self._host, f"rm -f {PROGRESS}")


def _restart(run: Run, progress: _Progress, hosts: Sequence[Server], expected: int) -> None:
    run_on_all(hosts, lambda each: restart_broker(run, each, each.service_program or "rpk"))
    progress.add(hosts)
    rolling.wait_healthy(run, expected, rolling.HEALTHY_S)
    wait_in_sync(run)
