"""One round of the agent: pull, plan, apply and report."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from rpk.config.run import Run
from rpk.declarative.agent import https
from rpk.declarative.agent.git import CommitCache
from rpk.declarative.agent.hosts import reconcile_hosts
from rpk.declarative.agent.pull import pull
from rpk.declarative.agent.settings import AgentSettings
from rpk.declarative.agent.status import Status
from rpk.declarative.session import Session
from rpk.declarative.source import Source
from rpk.declarative.steps import Plan, Step
from rpk.declarative.views import summary
from rpk.declarative.written_secrets import WrittenSecrets
from rpk.out.errors import RpkError
from rpk.system import files


def reconcile(
    run: Run, settings: AgentSettings, cache: CommitCache, written: WrittenSecrets, *, apply: bool
) -> Status:
    """Pull the cluster file, plan, and optionally apply it. Errors are returned in the status, not raised."""
    status, hosts = Status(), None

    def on_revision(revision: str) -> None:
        status.revision, status.stage = revision, "file"

    try:
        source = pull(settings, run.environment, cache, on_revision)
        if source.deployment:
            status.stage = "hosts"
            hosts = reconcile_hosts(
                run, settings, source.deployment, source.desired.cluster_id, status, apply=apply
            )
        if cluster := hosts.cluster if hosts else run:
            _reconcile_objects(cluster, settings, source, written, status, apply=apply)
    except RpkError as error:
        status.error = error
    if hosts:
        status.notes += hosts.notes
        status.drift = [*hosts.steps, *(status.drift or ())] or status.drift
        if hosts.error:
            status.stage, status.error = "hosts", hosts.error
    return status


def _reconcile_objects(
    run: Run, settings: AgentSettings, source: Source, written: WrittenSecrets, status: Status, *, apply: bool
) -> None:
    def on_result(step: Step, error: RpkError | None) -> None:
        if error is None:
            status.applied.append(step)

    status.stage = "plan"
    session = Session(run, source, prune=settings.file.allow.prune, written=written)
    status.cluster_id, status.drift = session.observed.cluster_id, list(session.plan.steps)
    status.notes, status.mistakes = _notes(session.plan), set(session.plan.mistakes)
    session.check()
    if apply and session.plan.writes:
        status.stage = "apply"
        saved = Path(session.save_revert_file()) if session.plan.steps else None
        try:
            outcome = session.apply(on_result)
        finally:
            if saved and not _remove_if_duplicate(saved):
                run.out.notice(f"saved the file that reverts revision {status.revision} as {saved}")
        status.notes = _notes(session.plan)
        done = {(step.kind, step.action, step.key) for step in (*status.applied, *outcome.skipped)}
        left = [step for step in session.plan.steps if (step.kind, step.action, step.key) not in done]
        status.drift = left or outcome.remaining
        status.error = None if outcome.is_moving else outcome.failure(len(session.plan.writes))


def _notes(plan: Plan) -> list[str]:
    withheld = [f"allow.prune would add: {summary(plan.withheld)}"] if plan.withheld else []
    return [*plan.notes, *withheld]


def _remove_if_duplicate(path: Path) -> bool:
    """Remove a revert file that equals the latest one before it, and return whether it was removed.

    Duplicates are removed so that a step that fails in every round does not evict the older revert files.
    """
    latest = max((each for each in path.parent.glob("revert-*.yaml") if each != path), default=None)
    if latest and files.read_text(str(latest)) == files.read_text(str(path)):
        files.remove(str(path))
        return True
    return False


def publish(run: Run, settings: AgentSettings, status: Status) -> None:
    """Write the metrics and send the report. A failure is logged, and the next round tries again."""
    file = settings.file
    with _logging_errors(run, "the metrics were not written"):
        if file.metrics_file:
            files.write_bytes(settings.path(file.metrics_file), status.metrics(), mode=0o644)
    with _logging_errors(run, "the report was not sent"):
        if file.report:
            https.request(settings, file.report, json.dumps(status.report()).encode())


@contextmanager
def _logging_errors(run: Run, operation: str) -> Iterator[None]:
    try:
        yield
    except RpkError as error:
        run.out.warning(f"{operation}: {error.as_json()['message']}")
