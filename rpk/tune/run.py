"""`rpk redpanda tune all | NAME[,NAME]`."""

import os
import shlex
from collections.abc import Sequence
from dataclasses import replace
from typing import Annotated

from typer import Argument, Context, Option

from rpk.config.run import Run, current
from rpk.out.errors import AuthError, ConfigError, UsageError
from rpk.out.output import items_failed
from rpk.out.tables import Text, View
from rpk.system import files
from rpk.system.host import HostReader
from rpk.system.program import program
from rpk.tune import config_copy, layout_view, root_program, summary, unit_inputs, view
from rpk.tune import parameters as defaults
from rpk.tune.boot_unit import BootCommand
from rpk.tune.execution import execute, rejected_selections
from rpk.tune.executors.results import TunerResult
from rpk.tune.host_plan import plan_for
from rpk.tune.intent import Device, with_devices_of
from rpk.tune.irq.modes import MODES
from rpk.tune.plan import Plan
from rpk.tune.run_warnings import run_warnings
from rpk.tune.session import (
    ALL,
    Session,
    TuneFlags,
    given_cpu_set,
    open_session,
    parse_tuner_names,
    split,
)
from rpk.tune.tuners.table import IRQ_TUNERS, TUNERS

LINUX_ONLY = True
EXAMPLES = (
    ("rpk redpanda tune all --dry-run", "show the plan without changing anything"),
    ("rpk redpanda tune all", "apply and verify all enabled tuners"),
    (
        "rpk redpanda tune disk_irq,net --mode sq-split --cpu-set 2-7 -n eth0",
        "handle interrupts on core 2 only",
    ),
    (
        "rpk redpanda tune all --output-script tune.sh",
        "write the changes to a script, with tune.undo.sh to revert them",
    ),
)
OUTPUT = {
    "schema_version": "integer",
    "dry_run": "boolean",
    "tuners": "list of {name, ok, error, state, enabled, supported, applied, reason, notes}",
    "changes": "list of {tuner, path, before, wanted, after, verified, state, reason, excused, survives_reboot, undo_id}",
    "plan": "list of {tuner, path, now, wanted, why, survives_reboot, side_effects} (--dry-run)",
    "layout": f"{layout_view.OUTPUT} (--dry-run)",
    "assumed_mode": "production if there is no redpanda.yaml, otherwise null (--dry-run)",
    "reboot_needed": "boolean",
    "host_script": "string, if the host cannot be tuned from this process",
}
COMPLETIONS = {
    "tuners": lambda: (ALL, *TUNERS),
    "mode": lambda: MODES,
    "nic": lambda: HostReader().names("/sys/class/net"),
}
PRODUCTION_TUNERS = frozenset(name for name, tuner in TUNERS.items() if tuner.prod == "on")


def command(
    context: Context,
    tuners: Annotated[list[str], Argument(metavar="TUNER", help="Tuner names, or all.")],
    mode: Annotated[
        str,
        Option(
            "--mode",
            "-m",
            metavar="MODE",
            help="IRQ mode: mq, sq, sq-split, dedicated or auto (default: the stored mode).",
        ),
    ] = "",
    disks: Annotated[
        list[str] | None,
        Option(
            "--disks",
            "-d",
            metavar="LIST",
            help="Disks to tune, by name (nvme0n1) or path (/dev/disk/by-id/ID).",
        ),
    ] = None,
    nic: Annotated[
        list[str] | None,
        Option(
            "--nic",
            "-n",
            metavar="LIST",
            help="Network interfaces to tune (default: those the broker listens on).",
        ),
    ] = None,
    dirs: Annotated[
        list[str] | None,
        Option(
            "--dirs",
            "-r",
            metavar="LIST",
            help="Tune the disks of these directories (default: the data directory).",
        ),
    ] = None,
    cpu_set: Annotated[
        str,
        Option(
            "--cpu-set", metavar="LIST", help="CPUs to use, by OS CPU number; all excludes isolated CPUs."
        ),
    ] = "all",
    reboot_allowed: Annotated[
        bool, Option("--reboot-allowed", help="Allow the cpu tuner to change boot options.")
    ] = False,
    write_back_cache: Annotated[
        str,
        Option(
            "--write-back-cache",
            metavar="on|off",
            help="Force this disk_write_cache setting, even outside Google Cloud.",
        ),
    ] = "",
    dry_run: Annotated[
        bool, Option("--dry-run", "--dry", help="Show the plan without changing anything.")
    ] = False,
    output_script: Annotated[
        str,
        Option(
            "--output-script", metavar="FILE", help="Write the plan to a shell script, plus an undo script."
        ),
    ] = "",
    persist: Annotated[bool, Option("--persist", help="Also reapply the tuning at every boot.")] = False,
    root: Annotated[
        str, Option("--root", metavar="DIR", help="Use DIR as the root of the host's file system.")
    ] = "",
    node_tuner_state_path: Annotated[
        str,
        Option("--node-tuner-state-path", metavar="FILE", help="File to write the broker's CPU set to."),
    ] = defaults.STATE_FILE,
    interactive: Annotated[bool, Option("--interactive", hidden=True)] = False,
) -> None:
    """Tune this host.

    Runs only the tuners that are enabled in the rpk section of redpanda.yaml (see rpk redpanda mode prod). The current
    values are saved to a journal in /var/lib/rpk/tune, then each new value is written and verified. rpk redpanda tune
    revert restores the saved values. Without redpanda.yaml, --dry-run shows the plan of production mode.

    The mode, CPU set and devices are stored until the next reboot, or beyond it with --persist. A run without these
    flags keeps them; --mode auto and --cpu-set all restore the defaults. A CPU set that is given with devices applies
    only to those, and replaces the set that they had. Naming a new device forgets stored ones that are absent.
    Repeating a command without an absent device retires that one: it stays stored, but its absence is no failure.

    Each tuner's state is applied, already-ok, refused (by the kernel, or for lack of permission), unsupported, failed or
    reboot-needed. Exits 1 if an enabled tuner failed or is unsupported. If this user or container cannot tune the host,
    prints a script to run on the host and exits 4.

    Values that repeat per CPU, IRQ or queue share one row; -v lists each.

    --timeout limits each external command (default 60s).
    """
    run = current()
    if interactive:
        run.out.warning("--interactive is deprecated and has no effect")
    choices = TuneFlags(
        mode=mode, disks=split(disks), nics=split(nic), directories=split(dirs),
        cpu_set=given_cpu_set(context, cpu_set),
        reboot_allowed=reboot_allowed, write_back_cache=write_back_cache, root=root,
        state_file=node_tuner_state_path,
    )  # fmt: skip
    names = parse_tuner_names(tuners)
    session = open_session(run, choices, names, persist=persist)
    if not (dry_run or output_script or session.has_config_file):
        raise ConfigError(
            f"no tuner is enabled: {session.config_path} does not exist",
            hint="create it with sudo rpk redpanda mode prod, or name another file with --config",
        )
    preview = None
    if dry_run and not session.has_config_file:
        session = replace(session, parameters=replace(session.parameters, enabled=PRODUCTION_TUNERS))
        preview = _production_advice(session, names, choices, persist=persist)
    boot_command = _boot_command(run, session, names) if persist else None
    _announce_stored_flags(run, session, names, choices)
    plan = plan_for(session, names, boot_command)
    if preview is None and not any(tuner.enabled for tuner in plan.tuners if tuner.name != "persist"):
        run.out.notice(
            f"none of these tuners is enabled in {session.config_path}; rpk redpanda mode prod enables the recommended ones"
        )
    for tuner in plan.tuners:
        for warning in tuner.warnings:
            run.out.warning(f"{tuner.name}: {warning}")
        if tuner.enabled and tuner.unreadable:
            run.out.warning(
                f"{tuner.name}: no permission to read {tuner.unreadable[0]}, so the plan takes it for missing; use sudo"
            )
    for warning in run_warnings(session, plan, choices):
        run.out.warning(warning)
    if plan.preparation:
        run.out.notice(
            f"the boot service gets its own copy of rpk in {root_program.DIRECTORY}, which only root can modify"
        )
    config = boot_command.root_config if boot_command else None
    if config and config.text and any(step.action.target == config.path for step in plan.steps):
        run.out.notice(config.notice)
    if dry_run:
        show_plan(run, session, plan, names, preview=preview)
    elif output_script:
        write_scripts(run, plan, output_script)
    elif cannot_tune_here(session, plan):
        print_host_script(run, session, plan)
    else:
        apply(run, session, plan, names, boot_command)


def _announce_stored_flags(run: Run, session: Session, names: Sequence[str], given: TuneFlags) -> None:
    """Report the flags that this run takes from the intent, and the absent devices that it forgets or keeps."""
    for device in sorted(session.forgotten):
        is_persisted = device in session.intent.persisted.devices
        advice = "; add --persist to remove it from the boot service too" if is_persisted else ""
        run.out.notice(f"this run forgets {device.name}, which is no longer on this host{advice}")
    for device in session.kept:
        run.out.notice(
            f"{device.name} is not on this host, and stays in the stored tuning; {_advice_for(session, device)}"
        )
    selections = [each for each in session.selections(names) if each.tuner in session.parameters.enabled]
    flags = with_devices_of(session.flags, selections)
    if not any(each.tuner in IRQ_TUNERS for each in selections):
        flags = replace(flags, mode="", cpu_set="")
    else:
        placed = (device for each in selections if each.tuner in IRQ_TUNERS for device in each.devices)
        cpu_sets = set(map(session.layout.cpu_set_of, placed))
        flags = replace(flags, cpu_set=cpu_sets.pop() if len(cpu_sets) == 1 else "")
    explicit = dict(_plan_flags(given))
    if stored := [arg for pair in _plan_flags(flags) if pair[0] not in explicit for arg in pair]:
        run.out.notice(f"keeping {shlex.join(stored)} from the stored tuning")


def _advice_for(session: Session, absent: Device) -> str:
    """Return what follows from a device's absence, or how to end its failures."""
    if absent in session.retired:
        return "it is tuned if it returns, and its absence is no failure"
    own = [each for each in session.intent.applied.selections if absent in each.devices]
    if any(device not in session.kept for each in own for device in each.devices):
        flag = ", with --persist" if absent in session.intent.persisted.devices else ""
        return f"if it is gone for good, repeat its tuning command without it{flag}"
    tuners = ",".join(dict.fromkeys(each.tuner for each in own))
    return f"if it is gone for good, run rpk redpanda tune revert {tuners}, and tune the other devices again"


def show_plan(
    run: Run, session: Session, plan: Plan, names: Sequence[str], *, preview: Text | None = None
) -> None:
    """Print the plan of a dry run. If the tuners were named explicitly, also print notes for disabled ones.

    `preview` follows a plan that assumes production mode, and says how to apply it.
    """
    steps, tuners = view.plan_rows(plan), view.plan_tuners(plan)
    views: list[View] = [Text("Nothing to change.")]
    if steps:
        views = summary.tables(run, view.PLAN_COLUMNS, steps, change=("now", "wanted"))
    elif preview is not None and not any(tuner.enabled for tuner in plan.tuners):
        views = [Text("Production mode enables none of these tuners.")]
    results = [TunerResult(plan=tuner) for tuner in plan.tuners]
    failures = [f"{result.plan.name}: {result.reason}" for result in results if result.failed]
    views += [Text(*failures, title="NOT POSSIBLE")] if failures else []
    notes = view.skip_reasons(results, named=len(names) < len(TUNERS) or run.options.verbose)
    notes += [f"{tuner.name}: {note}" for tuner in plan.tuners if tuner.enabled for note in tuner.notes]
    views += [Text(*notes, title="NOTES")] if notes else []
    reboot = any(row["reboot_needed"] for row in tuners if row["enabled"])
    views += [preview] if preview is not None and steps else []
    # Enabled tuners that have not run and are not requested place nothing.
    layout = layout_view.describe_selections(
        session, [*session.intent.in_effect(), *session.selections(names)]
    )
    if any(tuner.enabled and tuner.name in IRQ_TUNERS for tuner in plan):
        views = [*layout_view.views(run, layout), *views]
    run.out.document(
        {
            "dry_run": True,
            "tuners": tuners,
            "plan": steps,
            "layout": layout,
            "assumed_mode": None if preview is None else "production",
            "reboot_needed": reboot,
        },
        *views,
    )


def _production_advice(session: Session, names: Sequence[str], choices: TuneFlags, *, persist: bool) -> Text:
    """Return the commands that create redpanda.yaml in production mode and repeat this run without --dry-run."""
    mode = ["mode", "prod"]
    tune = ["tune", ALL if len(names) == len(TUNERS) else ",".join(names)]
    tune += [word for flag in _plan_flags(session.flags) for word in flag]
    tune += ["--reboot-allowed"] if choices.reboot_allowed else []
    tune += ["--persist"] if persist else []
    if choices.root:
        mode += ["--config", session.config_path]
        tune += ["--root", choices.root]
    sudo = "sudo " if session.host.is_machine and os.geteuid() != 0 else ""
    return Text(
        f"{session.config_path} does not exist, so this is the plan of production mode. To apply it:",
        *(f"  {sudo}rpk redpanda {shlex.join(words)}" for words in (mode, tune)),
    )


def write_scripts(run: Run, plan: Plan, path: str) -> None:
    """Write the tuning script and its undo script, and report on stderr what cannot be tuned."""
    from rpk.tune.executors.script import render_script, render_undo

    if os.path.isdir(path):
        raise UsageError(f"--output-script {path} is a directory")
    stem = path.removesuffix(".sh")
    undo = f"{stem}.undo.sh"
    for name, text in (
        (path, render_script(plan, "Tune this host for the broker.")),
        (undo, render_undo(plan, f"Undo {os.path.basename(path)}.")),
    ):
        files.write_text(os.path.abspath(name), text, mode=0o755)
        os.chmod(name, 0o755)
    for row in view.plan_tuners(plan):
        if row["enabled"] and row["reason"]:
            run.out.notice(f"{row['name']}: {row['reason']}")
    run.out.done(
        f"Wrote {len(plan.steps)} changes to {path}; {undo} undoes them.",
        script=path, undo_script=undo, changes=len(plan.steps),
    )  # fmt: skip


def cannot_tune_here(session: Session, plan: Plan) -> bool:
    """Return whether this process cannot apply the plan, because it is not root or kernel files are mounted
    read-only.
    """
    if plan.empty:
        return False
    if session.host.is_machine and os.geteuid() != 0:
        return True
    return (
        any(step.action.target.startswith(plan.read_only) for step in plan.steps) if plan.read_only else False
    )


def print_host_script(run: Run, session: Session, plan: Plan) -> None:
    """Print a script to run on the host, then raise AuthError with the reason that this process cannot tune it."""
    from rpk.tune.executors.script import render_script

    script = render_script(plan, "Tune this host for the broker.")
    steps = view.plan_rows(plan)
    run.out.document(
        {
            "dry_run": False,
            "tuners": view.plan_tuners(plan),
            "changes": [],
            "plan": steps,
            "host_script": script,
        },
        *summary.tables(run, view.PLAN_COLUMNS, steps, change=("now", "wanted")),
        *([] if run.out.structured else [Text(title="SCRIPT TO RUN ON THE HOST")]),
    )
    if not run.out.structured:
        run.out.raw(script)
    elif run.out.format == "csv":
        run.out.notice("--output-script FILE writes the script to run on the host")
    if plan.read_only and session.host.is_machine and os.geteuid() == 0:
        where = f" (a {plan.container} container)" if plan.container else ""
        raise AuthError(
            f"cannot write to {' and '.join(plan.read_only)}{where}; nothing was changed",
            hint="run the script above on the host, or give the container writable /proc/sys and /sys",
            name="READ_ONLY_HOST",
        )
    raise AuthError(
        "tuning requires root; nothing was changed",
        hint="sudo rpk redpanda tune …, or run the script above as root",
    )


def apply(
    run: Run, session: Session, plan: Plan, names: Sequence[str], boot_command: BootCommand | None
) -> None:
    """Apply the plan and print the results. Raises ItemsFailed if a tuner failed."""
    results = execute(run, session, plan, names, boot_command)
    items = view.items(results)
    changes = view.change_rows(results)
    reboot = any(result.needs_reboot for result in results)
    views: list[View] = [view.tuner_table(items, narrow=summary.on_terminal(run))]
    if changes:
        views += summary.tables(run, view.CHANGE_COLUMNS, changes, change=("before", "after"))
    if notes := view.skip_reasons(results, named=len(names) < len(TUNERS) or run.options.verbose):
        views.append(Text(*notes, title="NOTES"))
    run.out.document(
        {
            "dry_run": False,
            "tuners": [item.as_json() for item in items],
            "changes": changes,
            "reboot_needed": reboot,
        },
        *views,
    )
    if reboot:
        run.out.notice(f"IMPORTANT: reboot this host, then run again: rpk redpanda tune {','.join(names)}")
    failed = [item for item in items if not item.ok]
    if failed:
        raise items_failed("tuner", failed, len(items))


def _boot_command(run: Run, session: Session, names: Sequence[str]) -> BootCommand:
    """Return the command that repeats this run at boot, when the working directory is different."""
    rejected = {each.tuner for each in rejected_selections(session, plan_for(session, names), names)}
    if skipped := sorted(rejected.intersection(names)):
        run.out.warning(
            f"the boot files of {', '.join(skipped)} stay unchanged, because the flags do not fit this host"
        )
    names = [name for name in names if name not in rejected]
    original = session.stored_config_path
    config = unit_inputs.choose_config(
        session.host,
        session.config_path,
        session.config,
        original=original,
        copy=config_copy.boot_unit_path(original),
    )
    config_flag = [] if config.path == defaults.CONFIG_FILE else [("--config", config.path)]
    flags = session.flags if IRQ_TUNERS.intersection(names) else replace(session.flags, mode="", cpu_set="")
    # The tree of --root is not booted here, and nothing may be written outside it.
    rpk = (
        root_program.choose(run.environment)
        if session.host.is_machine
        else root_program.RootProgram(tuple(program(run.environment)))
    )
    return BootCommand(
        program=rpk.argv,
        preparation=rpk.preparation,
        tuners=tuple(names),
        flags=(*config_flag, *_plan_flags(flags)),
        layout=replace(session.layout, selections=(*session.layout.selections, *session.selections(names)))
        if IRQ_TUNERS.intersection(names, session.parameters.enabled)
        else None,
        forgotten=session.forgotten,
        root_config=config,
    )


def _plan_flags(choices: TuneFlags) -> list[tuple[str, str]]:
    """Return the flags and values that select this run's devices and settings, without the defaults."""
    flags = (
        ("--mode", choices.mode),
        ("--disks", ",".join(choices.disks)),
        ("--nic", ",".join(choices.nics)),
        ("--dirs", ",".join(choices.directories)),
        ("--cpu-set", choices.cpu_set),
        ("--write-back-cache", choices.write_back_cache),
        ("--node-tuner-state-path", "" if choices.state_file == defaults.STATE_FILE else choices.state_file),
    )
    return [(flag, value) for flag, value in flags if value]
