"""`rpk cluster agent`."""

import os
import time
from typing import TYPE_CHECKING, Annotated

from typer import Option

from rpk.config.run import Run, current
from rpk.out.errors import DifferencesFound, UsageError
from rpk.out.tables import Text

if TYPE_CHECKING:
    from rpk.declarative.agent.status import Status

EXAMPLES = (
    ("rpk cluster agent -f agent.yaml", "pull and apply the cluster file until interrupted"),
    ("rpk cluster agent -f agent.yaml --once --dry-run", "check the source and show the drift"),
    ("rpk cluster agent -f agent.yaml --install --dry-run", "print the systemd unit"),
)
OUTPUT = {
    "schema_version": "integer",
    "state": "string: in_sync, applied, drifted or failed",
    "time": "number, Unix seconds",
    "revision": "string, the commit or checksum of the cluster file",
    "cluster_id": "string",
    "applied": "list of {action, kind, name}; the first 200",
    "applied_count": "integer",
    "drift": "list of the same; what still differs",
    "drift_count": "integer, or null if the cluster could not be compared",
    "error": "{stage, name} or null",
}


def command(
    file: Annotated[
        str, Option("--file", "-f", metavar="FILE", help="The agent's settings: source, allow-list, reports.")
    ],
    once: Annotated[bool, Option("--once", help="Run one round, and exit 11 if drift remains.")] = False,
    install: Annotated[
        bool, Option("--install", help="Install and start the agent as a systemd service.")
    ] = False,
    dry_run: Annotated[
        bool, Option("--dry-run", help="Only show the drift, or with --install the unit.")
    ] = False,
) -> None:
    """Apply a cluster file from git or a URL continuously.

    The agent makes only outbound connections. Its own file says which kinds of objects the cluster file may change, and which
    secrets it may name. An unreachable source, or a cluster file that is invalid, empty or cut off, changes nothing.

    Each round is reported as metrics and to an optional URL, without records, values or secrets. A line is printed when something
    changes.
    """
    from rpk.declarative.agent import rounds
    from rpk.declarative.agent.git import CommitCache
    from rpk.declarative.agent.settings import AgentSettings
    from rpk.declarative.written_secrets import WrittenSecrets

    run = current()
    settings = AgentSettings(file, run.environment)
    if install:
        _install(run, os.path.abspath(file), dry_run=dry_run)
        return
    _ = run.settings.brokers  # invalid connection settings end the agent, since no round could succeed
    previous, cache, written = None, CommitCache(), WrittenSecrets()
    while True:
        next_s = time.monotonic() + settings.interval_s
        status = rounds.reconcile(run, settings, cache, written, apply=settings.file.apply and not dry_run)
        if not dry_run:
            rounds.publish(run, settings, status)
        news = {**status.report(), "time": status.error and status.error.as_json(), "notes": status.notes}
        if news != previous or status.applied:
            _log(run, status, with_error=not once)
        previous = news
        if once:
            break
        time.sleep(max(0.0, next_s - time.monotonic()))
    if status.error:
        raise status.error
    if status.drift:
        raise DifferencesFound("the cluster differs from the cluster file")


def _log(run: Run, status: Status, *, with_error: bool) -> None:
    steps = status.applied or status.drift or []
    named = ", ".join(f"{step.action} {step.kind} {step.name}" for step in steps[:5])
    more = f", and {len(steps) - 5} more" if len(steps) > 5 else ""
    revision = f" at {status.revision.removeprefix('sha256:')[:12]}" if status.revision else ""
    run.out.line(status.report(), f"{status.state}{revision}{named and ': '}{named}{more}")
    run.out.flush()
    for note in status.notes:
        (run.out.warning if note in status.mistakes else run.out.notice)(note)
    for step in (*status.applied, *(status.drift or ())):
        if step.warning:
            run.out.warning(f"{step.kind} {step.name}: {step.warning}")
    if status.error and with_error:
        run.out.error(status.error)


def _install(run: Run, path: str, *, dry_run: bool) -> None:
    from rpk.declarative.agent import service
    from rpk.system.program import program

    options = run.options
    if options.overrides or options.legacy or (options.profile and not options.config):
        raise UsageError(
            "the service runs as its own user, without your profiles and -X settings",
            hint=f"set RPK_ variables in {service.VARIABLES}, or pass --config with a file for the service",
        )
    config = [os.path.abspath(options.config)] if options.config else []
    flags = [
        *(["--config", *config] if config else []),
        *(["--profile", options.profile] if options.profile else []),
    ]
    argv, arguments = program(run.environment), ["cluster", "agent", "-f", path, *flags]
    if dry_run:
        unit = service.unit_text([*argv, *arguments])
        run.out.document({"ok": True, "path": service.PATH, "unit": unit}, Text(*unit.splitlines()))
        return
    unit = service.install(argv, arguments, [path, *config], has_config=bool(config))
    run.out.done(
        f"Installed and started {service.NAME}; journalctl -u rpk-agent shows its log.",
        path=service.PATH,
        unit=unit,
    )
