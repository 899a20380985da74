"""The expected results of tuning once a device is retired, from the manual's rules and the previous release's results."""

import re
from collections.abc import Iterator

from tests.compatibility.generated.comparison import Correction, Step
from tests.compatibility.generated.tuning_host import DIRECTORIES

ABSENT = "a device is absent"
_KEPT = re.compile(r"(\S+) is not on this host, and stays in the stored tuning; ")


class _Devices:
    """The attached, stored and retired devices of a host, by the names that flags gave them."""

    def __init__(self, attached: list[str]) -> None:
        self.names = {name: name for name in attached}
        self.selections: list[list] = []
        self.persisted: set[str] = set()
        self.retired: set[str] = set()

    def is_absent(self, name: str) -> bool:
        if name in DIRECTORIES:
            return DIRECTORIES[name] not in self.names
        return name.removeprefix("/dev/") not in self.names.values()

    def of(self, tuner: str) -> list[str]:
        return [name for each, names in self.selections if each == tuner for name in names]

    def excuses(self, names: list[str]) -> bool:
        """Return whether some of these devices are absent, and all of those are retired."""
        absent = set(filter(self.is_absent, names))
        return bool(absent) and absent <= self.retired

    def command(self, old: dict) -> dict:
        """Return the expected result of a tuning command, and record what it retires."""
        arguments = old["arguments"]
        fixed = set() if "--persist" in arguments else self.persisted
        running = [tuner for tuner, state in old["tuners"].items() if state != "disabled"]
        named = {name.removeprefix("/dev/") for tuner in running for name in _named(arguments, tuner)}
        kept = {match[1] for line in old["messages"] if (match := _KEPT.match(line))}
        if old["tuners"]:
            self.retired = {
                name
                for name in filter(self.is_absent, self.retired)
                if name in fixed or name.removeprefix("/dev/") not in named
            }
        for tuner, names in self.selections:
            rest = {name.removeprefix("/dev/") for name in names if not self.is_absent(name)}
            if tuner in running and rest and rest <= named:
                self.retired |= kept.intersection(names) - fixed
        excused = {
            tuner: _state_without_the_absent(old, tuner)
            for tuner, cause in old["failures"].items()
            if cause == ABSENT and self.excuses(_named(arguments, tuner) or self.of(tuner))
        }
        failures = {tuner: cause for tuner, cause in old["failures"].items() if tuner not in excused}
        return old | {
            "exit": 0 if excused and not failures else old["exit"],
            "messages": sorted(map(self._notice, old["messages"])),
            "tuners": old["tuners"] | excused,
            "failures": failures,
        }

    def _notice(self, line: str) -> str:
        if not (match := _KEPT.match(line)):
            return line
        if match[1] in self.retired:
            return f"{match[0]}it is tuned if it returns, and its absence is no failure"
        if all(self.is_absent(name) for _, names in self.selections if match[1] in names for name in names):
            return line
        flag = ", with --persist" * (match[1] in self.persisted)
        return f"{match[0]}if it is gone for good, repeat its tuning command without it{flag}"

    def status(self, old: dict) -> dict:
        """Return the expected status: without the rows of tuners that failed only on retired devices."""
        rows = {
            name for name, row in old.items() if isinstance(row, list) and row[:3] == [name, "failed", ABSENT]
        }
        excused = {tuner for tuner in rows if self.excuses(self.of(tuner))}
        counts = {key: old[key] - len(excused) for key in ("drifted", "failed") if excused}
        return {name: value for name, value in old.items() if name not in excused} | counts


def _state_without_the_absent(old: dict, tuner: str) -> str:
    if old["tuners"][tuner] == "unsupported":  # it has no other device
        return "unsupported"
    return "applied" if tuner in old["changed"] else "already-ok"


def _named(arguments: list[str], tuner: str) -> list[str]:
    flags = ("--nic",) if tuner == "net" else ("--disks", "--dirs") if tuner.startswith("disk_") else ()
    return [
        name
        for flag in flags
        if flag in arguments
        for name in arguments[arguments.index(flag) + 1].split(",")
    ]


def _expected(given: dict, steps: list[Step]) -> Iterator[Step]:
    devices = _Devices(given["devices"])
    for (action, *words), step in zip(given["steps"], steps, strict=True):
        if action == "status":
            yield Step(step.succeeded, devices.status(step.facts))
            continue
        if action == "reboot":  # it restores what only the applied tuning had forgotten
            devices.selections = [*devices.selections, *step.facts["selections"]]
        if action == "attach":
            devices.names[words[0]] = words[1]
        elif action == "detach":
            del devices.names[words[0]]
        elif action != "revert" and step.facts["commands"]:
            commands = [devices.command(each) for each in step.facts["commands"]]
            step = Step(step.succeeded or not commands[-1]["exit"], step.facts | {"commands": commands})
        applied, persisted = step.facts["devices"]
        devices.selections, devices.persisted = step.facts["selections"], set(persisted)
        devices.retired &= {*applied, *persisted}
        yield step


RETIREMENT = Correction(
    expect=lambda given, steps: list(_expected(given, steps)),
    example={
        "devices": ["eth0", "nvme0n1", "nvme1n1"],
        "settings": {"tune_disk_scheduler": True},
        "irqbalance": False,
        "steps": [
            ["tune", "disk_scheduler", "--disks", "nvme0n1,nvme1n1", "--persist"],
            ["detach", "nvme1n1"],
            ["status"],
            ["tune", "disk_scheduler", "--disks", "nvme0n1", "--persist"],
            ["reboot"],
            ["status"],
            ["tune", "all"],
        ],
    },
)
