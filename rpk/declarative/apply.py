"""`rpk cluster apply`."""

import os
import shlex
from dataclasses import replace
from typing import TYPE_CHECKING, Annotated

from typer import Option

from rpk.config.run import current
from rpk.config.shared_flags import SshConfig
from rpk.declarative import plan, views
from rpk.out.errors import OperationFailed, UsageError
from rpk.out.tables import Text

if TYPE_CHECKING:
    from rpk.config.run import Run
    from rpk.declarative.deployment import HostPlan
    from rpk.declarative.session import Session
    from rpk.declarative.steps import Plan, Step

EXAMPLES = (
    ("rpk cluster apply -f cluster.yaml", "show the plan, confirm it, and apply it"),
    (
        "rpk cluster apply -f cluster.yaml --prune --yes",
        "also delete undeclared objects within the file's prefixes",
    ),
)
OUTPUT = {
    **views.OUTPUT,
    "ok": "boolean: the cluster was read again, and matches",
    "applied": "integer, the steps that succeeded",
    "skipped": "integer, the steps that another client made unnecessary after planning",
    "revert_file": "string or null",
}


def command(
    file: plan.Files,
    prune: views.Prune = False,
    update_secrets: views.UpdateSecrets = True,
    revert_file: Annotated[
        str, Option("--revert-file", metavar="FILE", help="Where to save the file that reverts the changes.")
    ] = "",
    dry_run: Annotated[
        bool, Option("--dry-run", help="Only show the plan. It needs the same permissions and secrets.")
    ] = False,
    ssh_config: SshConfig = None,
) -> None:
    """Make the cluster match a cluster file.

    Shows the plan, asks for confirmation, and runs exactly that plan. Additions come first and removals last, and nothing is
    removed if an earlier step failed. To finish an interrupted apply, run it again.

    A topic is never recreated, nothing is deleted without --prune, and a plan that would lock you out is refused. Before the first
    change, a file that reverts the plan is saved in rpk's state directory.

    Every apply sets the secrets that cannot be compared with the cluster's, unless --update-secrets=false is given.

    A deployment section is confirmed and applied first: it creates, grows or upgrades the cluster on its hosts.
    """
    if dry_run:
        plan.show(file, ssh_config, prune=prune, update_secrets=update_secrets)
        return
    from rpk.declarative.session import Session

    if revert_file:
        _check_revert_file(revert_file, file)
    run = current()
    source = plan.read(run, file, prune=prune)
    hosts = plan.plan_hosts(run, source, ssh_config)
    if hosts and hosts.steps:
        _confirm(run, hosts.steps, "Change the hosts")
        hosts.apply()
    session = Session((hosts and hosts.cluster) or run, source, prune=prune, update_secrets=update_secrets)
    _apply(run, session, revert_file, hosts)


def _confirm(run: Run, steps: list[Step], question: str, warned: Plan | None = None) -> None:
    if not run.out.structured:
        run.out.emit(None, views.table(steps))
    if warned:
        views.print_warnings(run.out, warned)
    if run.out.structured and not run.options.yes:
        run.out.preview(views.table(steps))
    if not run.out.confirm(f"{question}: {views.summary(steps)}?"):
        raise OperationFailed("nothing was changed", name="CANCELED")


def _apply(run: Run, session: Session, revert_file: str, hosts: HostPlan | None) -> None:
    """Apply the sections other than deployment, and report them together with the `hosts` that were changed."""
    from rpk.declarative.session import SETTLE_S, Outcome

    session.check()
    steps, cluster_id = session.plan.writes, session.observed.cluster_id
    deployed, outcome, saved = hosts.steps if hosts else [], Outcome(), None
    if steps:
        _confirm(run, steps, f"Apply to cluster {cluster_id}", session.plan)
        session.skip_finished_steps()
        if session.plan.steps:  # secrets cannot be reverted
            saved = session.save_revert_file(revert_file)
            run.out.notice(f"to revert: rpk cluster apply --prune -f {shlex.quote(saved)}")
        known = len(session.plan.notes)
        outcome = session.apply(move_timeout_s=run.timeout_s(SETTLE_S))
        for note in session.plan.notes[known:]:
            run.out.notice(note)
    else:
        views.print_warnings(run.out, session.plan)
    failure = outcome.failure(len(steps)) or (hosts.error if hosts else None)
    steps = [step for step in steps if step not in outcome.unchanged]
    steps, applied = [*deployed, *steps], len(deployed) + sum(error is None for _, error in outcome.results)
    matching = "the changed objects match" if session.plan.withheld else "the cluster matches"
    verdict = f"; {len(outcome.skipped)} had been made by another client" if outcome.skipped else ""
    verdict += "" if failure else f"; {matching} the file"
    run.out.document(
        {
            **views.as_data(replace(session.plan, steps=steps), cluster_id),
            "ok": not failure,
            "applied": applied,
            "skipped": len(outcome.skipped),
            "revert_file": saved,
        },
        Text(f"Applied {applied} of {len(steps)} changes{verdict}." if steps else "No changes."),
    )
    if failure:
        raise failure


def _check_revert_file(revert_file: str, paths: list[str]) -> None:
    from rpk.declarative.merging import EXTENSIONS, cluster_files

    for path in cluster_files(paths):
        if all(map(os.path.exists, (path, revert_file))) and os.path.samefile(path, revert_file):
            raise UsageError(
                f"--revert-file would overwrite the cluster file {path}", hint="name another file"
            )
    for path in filter(os.path.isdir, paths):
        is_inside = os.path.realpath(revert_file).startswith(os.path.join(os.path.realpath(path), ""))
        if is_inside and revert_file.lower().endswith(EXTENSIONS):
            raise UsageError(
                f"--revert-file is in {path}, so the next apply would read it as a cluster file",
                hint="name a file outside that directory",
            )
