"""The tuner for CPU frequency and sleep states."""

from typing import TYPE_CHECKING

from rpk.tune import grub
from rpk.tune.actions import Comparison, WriteFile
from rpk.tune.facts.files import FileText
from rpk.tune.plan import Proposal, Refusal, Setting
from rpk.tune.tuners.record import Tuner

if TYPE_CHECKING:
    from rpk.tune.facts.host import HostFacts
    from rpk.tune.parameters import Parameters

GRUB = "/etc/default/grub"
KERNEL_CMDLINE = "/etc/kernel/cmdline"
"""The command line that kernel-install gives to new kernels."""
NO_TURBO = "/sys/devices/system/cpu/intel_pstate/no_turbo"
BOOST = "/sys/devices/system/cpu/cpufreq/boost"
GOVERNOR = "performance"
GRUB_CONFIGS = ("/boot/grub2/grub.cfg", "/boot/grub/grub.cfg", "/boot/efi/EFI/fedora/grub.cfg")


def plan(facts: HostFacts, parameters: Parameters) -> Proposal:
    """Propose boot options if a reboot is allowed and they are needed; otherwise the performance governor and
    the configured boost state.
    """
    proposal = _boot_options(facts) if parameters.reboot_allowed else None
    if proposal is not None:
        return proposal
    cpu = facts.cpu
    settings: list[Setting] = []
    refused: list[Refusal] = []
    if parameters.keep_boost:
        boost, no_turbo, why = "1", "0", "rpk.keep_cpu_boost is true"
    else:
        boost, no_turbo, why = "0", "1", "steadier but slower shards; see rpk.keep_cpu_boost"
    for path, current, desired in ((BOOST, cpu.boost, boost), (NO_TURBO, cpu.no_turbo, no_turbo)):
        if current is not None:
            settings.append(
                Setting(path=path, comparison=Comparison.NUMBER, current=current, desired=desired, why=why)
            )
    for path, text in cpu.governors.items():
        if cpu.governors_offered.get(path) and GOVERNOR not in cpu.governors_offered[path]:
            offers = ", ".join(cpu.governors_offered[path])
            refused.append(
                Refusal(
                    target=path,
                    now=text,
                    desired=GOVERNOR,
                    reason=f"the driver supports only {offers}",
                    excused=True,
                )
            )
            continue
        settings.append(
            Setting(
                path=path, comparison=Comparison.TEXT, current=text, desired=GOVERNOR,
                why="avoids frequency ramp-up delays",
            )
        )  # fmt: skip
    notes = () if settings or refused else ("CPU frequency scaling is not available",)
    return Proposal(settings=tuple(settings), refused=tuple(refused), notes=notes)


def desired_options(facts: HostFacts) -> list[str]:
    """Return the boot options that benefit this machine. intel_idle is always built in, so check that it is in use."""
    cpu = facts.cpu
    options = []
    if cpu.vendor == "GenuineIntel" and cpu.idle_driver == "intel_idle" and cpu.intel_idle_max_cstate:
        options += ["intel_idle.max_cstate=0", "processor.max_cstate=1"]
    if cpu.scaling_driver == "intel_pstate":
        options.append("intel_pstate=disable")
    return options


def _boot_options(facts: HostFacts) -> Proposal | None:
    """Return the edits of GRUB's defaults and boot entries; None when nothing is to be added."""
    options = desired_options(facts)
    file = facts.files.get(GRUB)
    if not options:
        return None
    if file is None:
        return Proposal(unsupported=f"cannot add boot options ({' '.join(options)}): {GRUB} does not exist")
    try:
        settings_path, text = _grub_settings(facts, file.text, options)
    except grub.AmbiguousCmdline as error:
        return Proposal(unsupported=f"cannot add boot options: {error}")
    # From RHEL 9.3 on, grub2-mkconfig leaves BLS entries alone, and its --update-bls-cmdline would drop the options that
    # only an entry has. So they are edited in place, as grubby does, which can be reverted exactly.
    entries = {
        path: grub.entry_with_options(entry.text, options)
        for path, entry in sorted(facts.files.items())
        if entry is not None and path.startswith(f"{grub.BLS_ENTRIES}/") and grub.uses_bls(file.text)
    }
    texts = {**entries, settings_path: text}
    if entries and (cmdline := facts.files.get(KERNEL_CMDLINE)) is not None:
        texts[KERNEL_CMDLINE] = grub.cmdline_with_options(cmdline.text, options)
    reload: tuple[str, ...] = ()
    current = facts.files.get(settings_path)
    menu = next((menu.text for path in GRUB_CONFIGS if (menu := facts.files.get(path))), "")
    # grub.cfg is also outdated if an earlier run changed the settings but failed to regenerate it.
    outdated = current is None or text != current.text or grub.menu_lacks(menu, options)
    if outdated and (not entries or None in entries.values()):
        reload = _regenerate_command(facts)
        if not reload:
            return Proposal(
                unsupported="cannot add boot options: neither update-grub nor grub-mkconfig is installed"
            )
    actions = []
    for path, new in texts.items():
        old = facts.files.get(path)
        command = reload if path == settings_path else ()
        if new is not None and (old is None or new != old.text or command):
            actions.append(
                WriteFile(
                    path=path,
                    old=old,
                    new=FileText(text=new, mode=old.mode if old else 0o644),
                    why=f"boot with {' '.join(options)}",
                    reload=command,
                )
            )
    if not actions:
        return Proposal(reboot=f"{settings_path} has the boot options; they take effect at the next boot")
    return Proposal(actions=tuple(actions), reboot="reboot, then run the same tuners again")


def _grub_settings(facts: HostFacts, defaults: str, options: list[str]) -> tuple[str, str]:
    """Return the path and new text of the GRUB settings file with the highest precedence. Raises AmbiguousCmdline."""
    drop_ins = {
        path: file.text
        for path, file in sorted(facts.files.items())
        if file is not None
        and path.startswith(f"{grub.DROP_INS}/")
        and path.endswith(".cfg")
        and (grub.assignments(file.text, grub.VARIABLE) or grub.assignments(file.text, grub.DEFAULT_VARIABLE))
    }
    path = grub.DROP_IN if drop_ins and not grub.uses_bls(defaults) else GRUB
    try:
        if path == GRUB:
            return path, grub.defaults_with_options(defaults, options)
        if (last := max(drop_ins)) > path:
            raise grub.AmbiguousCmdline(
                f"{last} would override it; rename that file so that it sorts earlier"
            )
        overridden = any(grub.in_default_variable(text, options) for text in (defaults, *drop_ins.values()))
        variable = grub.DEFAULT_VARIABLE if overridden else grub.VARIABLE
        return path, grub.drop_in_with_options(drop_ins.get(path, ""), options, variable)
    except grub.AmbiguousCmdline as error:
        raise grub.AmbiguousCmdline(f"{path}: {error}") from error


def _regenerate_command(facts: HostFacts) -> tuple[str, ...]:
    """Return the command that writes grub.cfg; empty if there is none."""
    programs = facts.machine.programs
    update = next((path for path in programs if path.endswith("/update-grub")), None)
    make = next((path for path in programs if path.endswith(("/grub2-mkconfig", "/grub-mkconfig"))), None)
    config = next((path for path in GRUB_CONFIGS if path in facts.present), None)
    if update is not None:
        return (update,)
    return () if make is None or config is None else (make, "-o", config)


TUNER = Tuner(
    name="cpu",
    key="tune_cpu",
    summary="Run the CPUs at a constant, high frequency.",
    what="Sets every cpufreq policy's governor to performance and turns boost off (no_turbo under intel_pstate), or on if "
    "rpk.keep_cpu_boost is true. "
    "With --reboot-allowed it also adds boot options to /etc/default/grub (or to a new file in /etc/default/grub.d, if a file "
    "there sets the command line) and, where GRUB boots from BLS entries (RHEL, Fedora, Amazon Linux 2023), "
    "to /boot/loader/entries and /etc/kernel/cmdline: intel_idle.max_cstate=0 and processor.max_cstate=1 when the "
    "intel_idle driver is in use, intel_pstate=disable when intel_pstate is. Hyper-threading is not touched.",
    why="Waking a CPU or raising its frequency adds tens of microseconds to a request.",
    risk="More power use and heat. Without boost, a CPU-bound shard runs slower. The cpu_latency tuner limits sleep "
    "states without boot options or a reboot.",
    undo="rpk redpanda tune revert restores the governors, boost and boot files; the boot options stay active until the next "
    "reboot. A kernel installed after tuning keeps them in its BLS entry: remove them with grubby --remove-args.",
    files=(GRUB, KERNEL_CMDLINE, *GRUB_CONFIGS),
    paths=GRUB_CONFIGS,
    plan=plan,
)
