"""`rpk cluster plan`."""

import shlex
from typing import TYPE_CHECKING, Annotated, TypeAlias

from typer import Option

from rpk.config.run import current
from rpk.config.shared_flags import SshConfig
from rpk.declarative import views
from rpk.declarative.steps import Plan
from rpk.out.errors import DifferencesFound, UsageError
from rpk.out.fix import shell_fix
from rpk.out.tables import Text

if TYPE_CHECKING:
    from rpk.config.run import Run
    from rpk.declarative.deployment import HostPlan
    from rpk.declarative.source import Source

EXAMPLES = (
    ("rpk cluster plan -f cluster.yaml", "show what rpk cluster apply would change"),
    (
        "rpk cluster plan -f cluster.yaml --prune --exit-code",
        "exit 11 on any drift, such as an undeclared topic",
    ),
)
OUTPUT = views.OUTPUT
Files: TypeAlias = Annotated[
    list[str],
    Option("--file", "-f", metavar="FILE", help="A cluster file, or a directory of them; repeatable."),
]


def command(
    file: Files,
    prune: views.Prune = False,
    update_secrets: views.UpdateSecrets = True,
    exit_code: Annotated[bool, Option("--exit-code", help="Exit 11 if there are differences.")] = False,
    ssh_config: SshConfig = None,
) -> None:
    """Show how the cluster differs from a cluster file.

    Compares the file with the cluster itself; there is no saved state. The cluster validates the changes, and nothing is changed.
    A file that cannot be applied is reported with its line, and the exit status is 2. A secret that cannot be compared is noted,
    and is not a difference.

    It needs only the permission to describe, and none of the file's secrets. What it then cannot check is listed on stderr.
    """
    show(file, ssh_config, prune=prune, update_secrets=update_secrets, exit_code=exit_code, is_review=True)


def read(run: Run, paths: list[str], *, prune: bool, is_review: bool = False) -> Source:
    """Read the files of the command line. Raises RpkError, also if `--prune` could select nothing."""
    from rpk.declarative.inputs import Inputs, OptionalSecrets
    from rpk.declarative.merging import read_source

    source = read_source(paths, run.environment, OptionalSecrets if is_review else Inputs)
    if prune and not source.allows_pruning:
        raise UsageError(
            f"--prune selects nothing, because there is no prune or absent section in {', '.join(paths)}",
            hint='add one such as prune: {topics: ["*"]}, or prune: {} to reset only the undeclared settings of declared objects',
        )
    return source


def show(
    file: list[str],
    ssh_config: str | None,
    *,
    prune: bool,
    update_secrets: bool,
    exit_code: bool = False,
    is_review: bool = False,
) -> None:
    """Print the plan. Unless it `is_review`, it needs the permissions and secrets of an apply."""
    from rpk.declarative.session import Session

    run = current()
    source = read(run, file, prune=prune, is_review=is_review)
    hosts = plan_hosts(run, source, ssh_config)
    plan, cluster_id = Plan(notes=["the other sections are planned once the cluster exists"]), ""
    if cluster := hosts.cluster if hosts else run:
        session = Session(cluster, source, prune=prune, update_secrets=update_secrets, is_review=is_review)
        session.check()
        plan, cluster_id = session.plan, session.observed.cluster_id
    steps = plan.steps = [*(hosts.steps if hosts else ()), *plan.steps]
    verdict = "No changes in the parts that were checked." if plan.unchecked else "No changes."
    shown = (views.table(steps), Text(f"Plan: {views.summary(steps)}.")) if steps else (Text(verdict),)
    run.out.document(views.as_data(plan, cluster_id), *shown)
    views.print_warnings(run.out, plan)
    if hosts and hosts.error:
        raise hosts.error
    if steps and exit_code:
        flags = [word for each in file for word in ("-f", each)]
        flags += ["--prune"] * prune + ["--update-secrets"] * update_secrets
        flags += ["--ssh-config", ssh_config] if ssh_config else []
        raise DifferencesFound(
            f"the cluster differs from {', '.join(file)}",
            hint=shell_fix("apply it with {}", f"rpk cluster apply {shlex.join(flags)}"),
        )


def plan_hosts(run: Run, source: Source, ssh_config: str | None) -> HostPlan | None:
    """Plan the deployment section and print its warnings; None if the file has no such section."""
    if source.deployment is None:
        return None
    from rpk.declarative.deployment import HostPlan

    hosts = HostPlan(run, source.deployment, source.desired.cluster_id, ssh_config)
    for note in hosts.notes:
        run.out.warning(note)
    if hosts.error:
        run.out.warning("the deployment section is skipped because of the error below")
    return hosts
