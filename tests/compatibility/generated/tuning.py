"""Sequences of tuning commands, hardware changes and reboots, on a fake host."""

import json
import os
import random
import re
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path

from tests.compatibility.cluster_versions import PREVIOUS
from tests.compatibility.generated.comparison import Difference, Step, Subject
from tests.compatibility.generated.tuning_host import DATA_DISK, DIRECTORIES, DISKS, NICS, RENAMED, Host
from tests.compatibility.generated.tuning_retirement import ABSENT, RETIREMENT
from tests.compatibility.program import Program, released_source

KEYS = ("tune_network", "tune_disk_irq", "tune_disk_scheduler", "tune_disk_nomerges", "tune_swappiness")
TUNERS = {
    "nic": ("net", "net", "net", "all", "net,disk_irq"),
    "disk": ("disk_irq", "disk_irq", "disk_scheduler", "disk_irq,disk_nomerges", "all"),
}
CPU_SETS = ("0-3", "0-3", "4-7", "4-7", "2-5", "0-1", "0-7", "all")
MODES = ("mq", "sq", "sq", "sq-split", "dedicated", "auto")
DEVICE_FLAGS = ("--nic", "--disks", "--dirs")
MEMORY = "/dev/shm"
"""A run syncs its journal for each value, which on a disk takes longer than the rest of it."""


def generate(rng: random.Random) -> dict:
    """Return a host and its steps. Most steps concern one kind of device, so that they interact."""
    kind = rng.choice(list(TUNERS))
    devices = [*NICS[: rng.choice([1, 1, 2])], *DISKS[: rng.choice([1, 2, 2, 3])]]
    settings: dict = {key: rng.random() < 0.6 for key in KEYS}
    settings["tune_network" if kind == "nic" else "tune_disk_irq"] = True
    if rng.random() < 0.2:
        settings |= {"smp": rng.choice([2, 4, 7]), "allow_dedicated_interrupt_mode": rng.random() < 0.5}
        settings["cores_per_dedicated_interrupt_core"] = 8
    persistence = rng.choice([0, 0.5, 0.5, 1])
    names = {name: name for name in devices}
    steps: list[list[str]] = []
    for number in range(rng.choice([2, 2, 3, 3, 4])):
        own = kind if rng.random() < 0.85 else rng.choice(list(TUNERS))
        if number and rng.random() < 0.1:
            steps.append(
                ["revert", *rng.choice([[], ["net"], ["disk_irq"], ["disk_scheduler"], ["persist"]])]
            )
        else:
            steps.append(_tune(rng, own, names) + ["--persist"] * (rng.random() < persistence))
        if rng.random() < 0.4:
            steps.append(_hardware_change(rng, kind, names))
        if rng.random() < 0.15:
            steps.append(rng.choice([["reboot"], ["reboot"], ["status"], ["enable", rng.choice(KEYS)]]))
    if any("--persist" in step for step in steps) and steps[-1] != ["reboot"]:
        steps.append(["reboot"])
    steps.append(["status"])
    return {"devices": devices, "settings": settings, "irqbalance": rng.random() < 0.2, "steps": steps}


def _tune(rng: random.Random, kind: str, names: dict[str, str]) -> list[str]:
    step = ["tune", rng.choice(TUNERS[kind])]
    for each in TUNERS:
        if rng.random() < (0.7 if each == kind else 0.1):
            present = [name for slot, name in names.items() if (slot in NICS) == (each == "nic")]
            if not present or rng.random() < 0.04:
                present = list(NICS if each == "nic" else DISKS)
            chosen = rng.sample(present, min(len(present), rng.choice([1, 1, 2])))
            if each == "nic":
                step += ["--nic", ",".join(chosen)]
            elif rng.random() < 0.2:
                step += ["--dirs", rng.choice([path for path, disk in DIRECTORIES.items() if disk in names])]
            else:
                step += ["--disks", ",".join(rng.choice(["", "", "", "/dev/"]) + name for name in chosen)]
    if rng.random() < 0.6:
        step += ["--cpu-set", rng.choice(CPU_SETS) if rng.random() < 0.98 else "99"]
    if rng.random() < 0.2:
        step += ["--mode", rng.choice(MODES)]
    return step


def _hardware_change(rng: random.Random, kind: str, names: dict[str, str]) -> list[str]:
    """Return a step that adds, detaches, returns or renames a device, and record that in `names`."""
    slot = rng.choice([each for each in (NICS if kind == "nic" else DISKS) if each != DATA_DISK])
    if slot in names and rng.random() < 0.6:
        del names[slot]
        return ["detach", slot]
    names[slot] = RENAMED[slot] if names.get(slot) == slot else slot
    return ["attach", slot, names[slot]]


def observe(checkout: Path, directory: Path, inputs: Sequence[dict]) -> list[list[Step]]:
    parent = MEMORY if os.access(MEMORY, os.W_OK) else directory
    with tempfile.TemporaryDirectory(dir=parent) as root, Program(directory, checkout) as program:
        host = Host(Path(root))
        listed = program.json("redpanda", "tune", "list", "--root", root)
        released = released_source(PREVIOUS) / "rpk/tune/tuners"
        added = [each["name"] for each in listed if not (released / f"{each['name']}.py").exists()]
        return [list(_steps(program, host, given, added)) for given in inputs]


def _without(added: Sequence[str], text: str) -> str:
    """Return text without these tuners in its lists of names."""
    for name in added:
        text = re.sub(rf", ?{name}\b|\b{name}, ?", "", text)
    return text


def _steps(program: Program, host: Host, given: dict, added: Sequence[str]) -> Iterator[Step]:
    def run(*args: str) -> dict:
        result = program.run("redpanda", "tune", *args, "--root", str(host.root), "--format", "json")
        stdout, stderr = (text.replace(str(host.root), "") for text in (result.stdout, result.stderr))
        messages = sorted(set(_messages(_without(added, stderr))))
        return {"exit": result.status, "messages": messages, **json.loads(stdout or "{}")}

    def tune(*args: str) -> dict:
        result = run(*args)
        tuners = [each for each in result.get("tuners", ()) if each["name"] not in added]
        return {
            "arguments": [_without(added, each) for each in args],
            "exit": result["exit"],
            "messages": result["messages"],
            "tuners": {each["name"]: each["state"] for each in tuners},
            "failures": {each["name"]: _cause(each["reason"]) for each in tuners if not each["ok"]},
            "changed": sorted({each["tuner"] for each in result.get("changes", ()) if each["verified"]}),
        }

    def outcome(*commands: dict, succeeded: bool = True) -> Step:
        boot = json.loads(_without(added, json.dumps(host.boot_commands())))
        facts = {"commands": list(commands), "boot_commands": boot}
        return Step(succeeded, facts | host.facts() | host.stored())

    settings = dict(given["settings"])
    host.install(given["devices"], irqbalance=given["irqbalance"])
    host.configure(settings)
    for step in given["steps"]:
        match step:
            case ["tune", *args]:
                result = tune(*args)
                yield outcome(result, succeeded=not result["exit"])
            case ["revert", *_]:
                result = run(*step)
                yield outcome(
                    {key: result[key] for key in ("exit", "messages")}, succeeded=not result["exit"]
                )
            case ["status"]:
                result = run("status")
                rows = {row["path"]: _status_row(row) for row in result.pop("changes", ())}
                yield Step(not result["exit"], result | rows)
            case ["reboot"]:
                host.reboot()
                results, active = [], True
                for is_optional, args in host.boot_commands():
                    results.append(tune(*args))
                    if results[-1]["exit"] and not is_optional:
                        active = False
                        break
                yield outcome(*results, succeeded=active)
            case ["enable", key]:
                settings[key] = True
                host.configure(settings)
                yield outcome()
            case [change, slot, *name]:
                if slot in host.names:
                    host.detach(slot)
                if change == "attach":
                    host.attach(slot, *name)
                yield outcome()


def _messages(stderr: str) -> Iterator[str]:
    """Yield each notice, warning and error, except the summary of failed tuners. An error in JSON includes the warnings."""
    for line in stderr.splitlines():
        if line.startswith("{"):
            error = json.loads(line)
            yield from (f"warning: {each}" for each in error.pop("warnings", ()))
            if error["name"] != "ITEMS_FAILED":
                yield json.dumps(error)
        else:
            yield line


def _cause(reason: str) -> str:
    """Return a tuner's reason, or ABSENT if it only names missing devices: which of several it names is arbitrary."""
    missing = r"([\w ]+: )?((disk|network interface) \S+ not found|directory \S+ does not exist)"
    return ABSENT if re.fullmatch(rf"{missing}(; {missing})*", reason) else reason


def _status_row(row: dict) -> list:
    """Drop the journal's IDs, and the boot unit's text, which names the release's program."""
    keys, row = ("tuner", "state", "reason", "survives_reboot"), row | {"reason": _cause(row["reason"])}
    return [row[key] for key in keys + (() if row["tuner"] == "persist" else ("before", "wanted", "now"))]


def _step(difference: Difference) -> list[str]:
    return difference.input["steps"][difference.index]


def _flag(step: list[str], flag: str) -> str:
    return step[step.index(flag) + 1] if flag in step else ""


def broker_kept_the_replaced_set(difference: Difference) -> bool:
    """The old release moved the broker to a named device's new set, and the new one adds a set of no device."""
    step = _step(difference)
    return (
        any(flag in step for flag in DEVICE_FLAGS)
        and "broker" in difference.changed
        and difference.old.facts["broker"].get("redpanda_cpuset") == _flag(step, "--cpu-set")
        and bool(difference.new.facts["unused_cpu_sets"])
    )


SUBJECT = Subject(
    generate=generate,
    observe=observe,
    known_regression=broker_kept_the_replaced_set,
    sample=40,
    corrections={"`tune` retires an absent device that a repeated command omits": RETIREMENT},
)
