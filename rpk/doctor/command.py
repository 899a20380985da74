"""`rpk doctor`."""

import os
from collections.abc import Sequence
from typing import Annotated

from typer import Option

from rpk.cluster.health.finding import FATAL, Finding, finding_of, ranked, split_not_checked
from rpk.config.address_sources import ADMIN
from rpk.config.durations import parse_duration
from rpk.config.parameters import NAMES
from rpk.config.run import Run, current
from rpk.doctor.checks import Clients, diagnose, host_findings
from rpk.doctor.history import explain_losses, history_view, read_history
from rpk.doctor.local_cluster import find_local_cluster
from rpk.doctor.traffic_checks import ADVICE
from rpk.doctor.unit_checks import unit_findings
from rpk.out.colour import is_terminal
from rpk.out.errors import RpkError, Unhealthy
from rpk.out.tables import Column, Table, Text, View
from rpk.out.wording import counted
from rpk.system import files, paths
from rpk.system.host import HostReader
from rpk.system.platform import IS_MACOS
from rpk.system.python import module_command

EXAMPLES = (
    ("rpk doctor", "check the settings, the cluster and this host"),
    ("rpk doctor --topic orders", "also check a topic's permissions and leaders"),
    ("rpk doctor --fix", "confirm and run the automatic fixes, then check again"),
    ("rpk doctor --strict --format json", "fail on warnings too, with JSON output"),
)
OUTPUT = {
    "schema_version": "integer",
    "ok": "boolean",
    "findings": "list of {area, severity, finding, evidence, fix, effects, other_fixes}; severity is fatal or warning, effects lists "
    "the problems that the finding causes, and other_fixes has their fixes",
    "advice": "list with the fields of findings and the severity advice; wasteful clients. Does not affect ok",
    "not_checked": "list of {area, check, reason, fix}; checks that could not run. Does not affect ok",
    "history": "list of {kind, area, severity, subject, summary, cause, fix, since_ms, until_ms, node_ids, where, changes}; with --since. "
    "Severity is critical, warning or info, and changes is a list of {name, old, new}. Does not affect ok",
}
DRY_RUN = True
OTHER_FIXES_MAX = 5
COLUMNS = (Column("SEVERITY", "severity"), Column("AREA", "area"), Column("FINDING", "finding"))


def command(
    fix: Annotated[bool, Option("--fix", help="Run the automatic fixes, after confirmation.")] = False,
    topic: Annotated[
        list[str] | None, Option("--topic", "-t", metavar="TOPIC", help="Also check this topic."), NAMES
    ] = None,
    strict: Annotated[bool, Option("--strict", help="Exit 10 for warnings too.")] = False,
    root: Annotated[str, Option("--root", metavar="DIR", help="Use DIR as the host's root directory.")] = "",
    shards: Annotated[bool, Option("--shards", help="Show each shard instead of each host.")] = False,
    since: Annotated[
        str,
        Option(
            "--since",
            metavar="DURATION",
            help="Also list the problems, outages and changes of this period, such as 12h.",
        ),
    ] = "",
) -> None:
    """Diagnose problems and suggest fixes.

    Validates rpk's settings, connects to each broker's seed and advertised addresses, and checks cluster health, the problems
    that the brokers report, groups, transactions and clock skew. If a broker is configured on this host, also runs the checks of
    rpk redpanda check. Each cause is one finding, with its effects below it. Checks that could not run are listed.

    Exits 10 on a fatal finding. Advice on wasteful clients never affects the exit status.
    Changes nothing unless --fix is given and confirmed.
    """
    run = current()
    history, gaps = read_history(run, parse_duration(since, option_name="--since")) if since else ([], [])
    findings = _collect(run, root, topic or (), shards=shards)
    if fix and _apply_fixes(run, findings) and not run.options.dry_run:
        findings = _collect(run, root, topic or (), shards=shards)
    findings, not_checked = split_not_checked(
        [each.for_cluster(run.for_cluster) for each in (*explain_losses(findings, history), *gaps)]
    )
    advice = [each for each in findings if each.severity == ADVICE]
    findings = [each for each in findings if each.severity != ADVICE]
    bad = [each for each in findings if strict or each.severity == FATAL]
    is_interactive = is_terminal(run.out.stdout) and run.out.format in ("text", "wide")
    render = _terminal_views if is_interactive else _views
    run.out.document(
        {
            "ok": not bad,
            "findings": [each.as_data() for each in findings],
            "not_checked": [each.as_data() for each in not_checked],
            "history": history,
            "advice": [each.as_data() for each in advice],
        },
        *(render(findings) if findings else [Text(_all_clear(not_checked))]),
        *([Text(*_details(advice), title="ADVICE")] if advice else []),
        *([history_view(history)] if since else []),
        *_not_checked_views(not_checked),
    )
    if bad:
        first, count = bad[0], counted(len(bad), "finding")
        if is_interactive and run.out.is_attended:
            raise Unhealthy(f"{count}; see above")
        raise Unhealthy(
            f"{count}: {first.finding}",
            cause=first.evidence or None,
            hint=first.fix or None,
        )


def _collect(run: Run, root: str, topics: Sequence[str], *, shards: bool) -> list[Finding]:
    """Diagnose the cluster of this run's settings, and this host."""
    on_host = _check_host(run, root)
    try:
        settings = run.settings
    except RpkError as error:
        findings = [finding_of(error, "settings")]
    else:
        timeout_s = None if run.options.timeout is None else run.timeout_s()
        clients = Clients(
            settings, timeout_s, run.debug, run.waiting, lambda: run.check_addresses(run, ADMIN)
        )
        local = find_local_cluster(run.environment, settings)
        findings = diagnose(
            clients, topics, local, is_host_checked=on_host is not None, shards=shards, with_advice=True
        )
    return ranked([*findings, *(on_host or ()), *unit_findings(HostReader(root or "/"))])


def _check_host(run: Run, root: str) -> list[Finding] | None:
    """Run the checks of `rpk redpanda check`; return None if no broker is configured on this host, or it runs macOS."""
    if IS_MACOS and not root:  # the checks and their fixes are those of Linux
        return None
    path = run.options.config or paths.redpanda_yaml(run.environment)
    try:
        if not root and (files.read_text(path) is None or os.path.basename(path) == "rpk.yaml"):
            return None
        from rpk.redpanda.check import check_rows
        from rpk.tune.session import TuneFlags, open_session

        return list(host_findings(check_rows(open_session(run, TuneFlags(root=root))), fixable=not root))
    except RpkError as error:
        return [finding_of(error, "host")]


def _apply_fixes(run: Run, findings: Sequence[Finding]) -> bool:
    """Run each fix command once, after confirmation; return whether any ran."""
    import subprocess

    ran = False
    commands = dict.fromkeys(args for each in findings for args in each.commands)
    # A local cluster does not start while one of its brokers is paused.
    for args in sorted(commands, key=lambda each: each[:2] != ("container", "resume")):
        line = f"rpk {' '.join(args)}"
        if run.options.dry_run:
            run.out.notice(f"would run: {line}")
        elif run.out.confirm(f"Run {line}?"):
            ran = True
            # Stdout is reserved for the findings.
            done = subprocess.run(
                module_command("rpk.cli.main", *args),
                stdin=subprocess.DEVNULL,
                stdout=run.out.stderr.fileno(),
                env=dict(run.environment),
                check=False,
            )
            if done.returncode:
                run.out.warning(f"{line} exited with status {done.returncode}")
    return ran


def _all_clear(not_checked: Sequence[Finding]) -> str:
    """Return the summary of a report without findings. Other hosts' tuning is never checked, by design."""
    if any(each.area != "host" for each in not_checked):
        return "Not everything could be checked; the checks that ran passed."
    return "No problems found in the cluster." if not_checked else "No problems found."


def _views(findings: Sequence[Finding]) -> list[View]:
    """Render the findings as a table, followed by their evidence, effects and fixes."""
    table = Table(COLUMNS, [each.as_data() for each in findings])
    return [table, Text(*_details(findings), title="HOW TO FIX")]


def _details(findings: Sequence[Finding]) -> list[str]:
    lines = []
    for each in findings:
        lines.append(f"{each.finding}{f': {each.evidence}' if each.evidence else ''}")
        lines += _effects_and_fixes(each)
    return lines


def _terminal_views(findings: Sequence[Finding]) -> list[View]:
    """Render each finding once, with its details below it. Scripts get the uninterrupted table of `_views`."""
    width = max(len("AREA"), *(len(each.area) for each in findings))
    lines = [f"SEVERITY  {'AREA':{width}}  FINDING"]
    for each in findings:
        lines.append(f"{each.severity:8}  {each.area:{width}}  {each.finding}")
        if each.evidence:
            lines.append(f"  evidence: {each.evidence}")
        lines += _effects_and_fixes(each)
    return [Text(*lines)]


def _effects_and_fixes(finding: Finding) -> list[str]:
    lines = [f"  effect: {effect}" for effect in finding.effects]
    if finding.fix:
        lines.append(f"  fix: {finding.fix}")
    lines += [f"  if needed: {fix}" for fix in finding.other_fixes[:OTHER_FIXES_MAX]]
    if rest := finding.other_fixes[OTHER_FIXES_MAX:]:
        lines.append(f"  if needed: {len(rest)} more, which --format json lists")
    return lines


def _not_checked_views(entries: Sequence[Finding]) -> list[View]:
    lines = [f"{each.finding}: {each.evidence}{f' ({each.fix})' if each.fix else ''}" for each in entries]
    return [Text(*lines, title="NOT CHECKED")] if lines else []
