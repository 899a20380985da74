"""The tuner that schedules a weekly TRIM of solid-state disks."""

from typing import TYPE_CHECKING

from rpk.tune.actions import Action, Link, SwitchUnit, WriteFile
from rpk.tune.facts.files import FileText
from rpk.tune.plan import Proposal
from rpk.tune.tuners.record import Tuner

if TYPE_CHECKING:
    from rpk.tune.facts.host import HostFacts
    from rpk.tune.parameters import Parameters

UNITS = "/etc/systemd/system"
SERVICE = f"{UNITS}/redpanda-fstrim.service"
TIMER = f"{UNITS}/redpanda-fstrim.timer"
WANTS = f"{UNITS}/timers.target.wants"
RELOAD = ("systemctl", "daemon-reload")

SERVICE_TEXT = """[Unit]
Description=Discard unused blocks of the file systems in fstab
ConditionVirtualization=!container

[Service]
Type=oneshot
ExecStart={fstrim} --fstab --verbose --quiet
PrivateDevices=no
PrivateNetwork=yes
PrivateUsers=no
ProtectKernelTunables=yes
ProtectKernelModules=yes
ProtectControlGroups=yes
MemoryDenyWriteExecute=yes
SystemCallFilter=@default @file-system @basic-io @system-service
"""
TIMER_TEXT = """[Unit]
Description=Discard unused blocks once a week
ConditionVirtualization=!container

[Timer]
OnCalendar=weekly
AccuracySec=1h
Persistent=true
RandomizedDelaySec=6000

[Install]
WantedBy=timers.target
"""


def plan(facts: HostFacts, parameters: Parameters) -> Proposal:
    """Propose starting and enabling the distribution's fstrim timer, or installing one if there is none."""
    del parameters
    machine = facts.machine
    fstrim = next((path for path in machine.programs if path.endswith("/fstrim")), None)
    if not machine.systemd:
        return Proposal(unsupported="systemd is not running")
    if fstrim is None:
        return Proposal(unsupported="fstrim is not installed")
    if machine.fstrim_timer.loaded:
        name, unit, path = "fstrim.timer", machine.fstrim_timer, "/usr/lib/systemd/system/fstrim.timer"
        actions: list[Action] = []
    else:
        name, unit, path = "redpanda-fstrim.timer", machine.rpk_fstrim_timer, TIMER
        service = FileText(text=SERVICE_TEXT.format(fstrim=fstrim), mode=0o644)
        timer = FileText(text=TIMER_TEXT, mode=0o644)
        actions = [
            WriteFile(path=each, old=facts.files.get(each), new=text, why="trims once a week", reload=RELOAD)
            for each, text in ((SERVICE, service), (TIMER, timer))
            if facts.files.get(each) != text
        ]
    if not unit.enabled:
        actions.append(
            Link(
                path=f"{WANTS}/{name}",
                old=facts.links.get(f"{WANTS}/{name}"),
                new=path,
                why="starts the timer at boot",
            )
        )
    if not unit.active:
        actions.append(SwitchUnit(unit=name, old=False, new=True, why="trims once a week"))
    return Proposal(actions=tuple(actions))


TUNER = Tuner(
    name="fstrim",
    key="tune_fstrim",
    summary="Run TRIM on solid-state disks once a week.",
    what="Starts and enables the distribution's fstrim.timer, or installs redpanda-fstrim.service and redpanda-fstrim.timer "
    "if it has none. Requires systemd.",
    why="Discarding unused blocks improves write speed and reduces wear.",
    risk="Trimming a large disk is slow and can stall writes, and some disks handle it poorly. Production mode therefore "
    "disables this tuner.",
    undo="rpk redpanda tune revert stops and disables the timer and removes the installed units.",
    prod="off",
    files=(SERVICE, TIMER),
    paths=(f"{WANTS}/fstrim.timer", f"{WANTS}/redpanda-fstrim.timer"),
    plan=plan,
)
