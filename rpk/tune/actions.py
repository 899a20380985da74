"""The changes that tuning can make to a host. Each action holds its old and new value, so it can be inverted.

Actions are plain data: `rpk.tune.executors` performs them and `rpk.tune.records` serializes them.
"""

import re
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import ClassVar, Self

from rpk.out.wording import counted
from rpk.tune.facts.files import FileText
from rpk.tune.facts.state_file import HEAD, parse_state
from rpk.tune.irq.irqbalance_file import describe_bans
from rpk.tune.irq.masks import format_mask, parse_mask

QueueCounts = tuple[int, int, int]
"""A NIC's queue counts: (combined, rx, tx)."""

DIFFERENCE_WORDS_MAX = 4
FILE_SIZE = re.compile(r"[\d,]+ lines?, mode \d{4}")
"""The displayed value of a file that has no better description."""
VOLATILE_PREFIXES = ("/proc/", "/sys/", "/run/", "/var/run/", "/dev/")
"""Path prefixes whose content does not survive a reboot."""


class Comparison(StrEnum):
    """How two texts of one file are compared, and which form is written."""

    TEXT = "text"
    WORD = "word"
    """A list with the active word in brackets; the word alone is written."""
    NUMBER = "number"
    MASK = "mask"


def is_irq_affinity(target: str) -> bool:
    """Return whether an action's target is the affinity file of an interrupt."""
    return target.startswith("/proc/irq/")


def canonical(comparison: Comparison, text: str) -> str:
    """Normalize a file's text so that equal values compare equal."""
    text = text.strip()
    if comparison is Comparison.WORD:
        _, bracket, rest = text.partition("[")
        return rest.partition("]")[0] if bracket else text
    try:
        if comparison is Comparison.NUMBER:
            return str(int(text))
        if comparison is Comparison.MASK:
            return format_mask(parse_mask(text))
    except ValueError:
        return text
    return text


def parse_choices(text: str) -> tuple[str, ...]:
    """Return the choices of a sysfs list such as `[none] mq-deadline`."""
    return tuple(text.replace("[", "").replace("]", "").split())


@dataclass(frozen=True, slots=True, kw_only=True)
class Companion:
    """A value that the kernel changes as a side effect of another write. Its old value is kept for revert."""

    path: str
    comparison: Comparison
    old: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Change[Value]:
    """The base class of actions: a change of one target from `old` to `new`."""

    kind: ClassVar[str]
    old: Value
    new: Value
    why: str = ""

    @property
    def target(self) -> str:
        """The name of the changed file, interface or unit."""
        raise NotImplementedError

    @property
    def survives_reboot(self) -> bool:
        """Whether the change persists across a reboot. Kernel, driver and systemd runtime state does not."""
        return False

    @property
    def before(self) -> str:
        """The old value, formatted for display."""
        return self._shown(self.old)

    @property
    def desired(self) -> str:
        """The new value, formatted for display."""
        return self._shown(self.new)

    def inverse(self) -> Self:
        """Return the action that undoes this one."""
        return replace(self, old=self.new, new=self.old)

    def _shown(self, value: Value) -> str:
        return str(value)


@dataclass(frozen=True, slots=True, kw_only=True)
class PathChange[Value](Change[Value]):
    """A change of something that has a path."""

    path: str

    @property
    def target(self) -> str:
        return self.path

    @property
    def survives_reboot(self) -> bool:
        return not self.path.startswith(VOLATILE_PREFIXES)


@dataclass(frozen=True, slots=True, kw_only=True)
class WriteValue(PathChange[str]):
    """Write one value to a /proc or /sys file. `old` and `new` are normalized with `canonical`."""

    kind: ClassVar[str] = "value"
    comparison: Comparison
    companions: tuple[Companion, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class WriteFile(PathChange[FileText | None]):
    """Replace, create or delete (None) a file. `reload` is a command to run after applying or reverting the change."""

    kind: ClassVar[str] = "file"
    reload: tuple[str, ...] = ()

    def _shown(self, value: FileText | None) -> str:
        if value is None:
            return "absent"
        other = self.new if value is self.old else self.old
        effect = self._effect(value)
        if effect and (other is None or other == value or self._effect(other) != effect):
            return effect
        if other is not None and other.text.split() != value.text.split():
            return _difference(value.text, other.text)
        lines = value.text.count("\n")
        return f"{counted(lines, 'line')}, mode {value.mode:04o}"

    def _effect(self, file: FileText) -> str:
        """Describe what irqbalance's options or the node tuner state file do; empty for other files."""
        if self.path.endswith("/irqbalance"):
            return describe_bans(file.text)
        if not file.text.startswith(HEAD):
            return ""
        state = parse_state(file.text)
        cpusets, latency = state.get("cpusets"), state.get("cpu_dma_latency_us")
        cpus = cpusets.get("redpanda_cpuset") if isinstance(cpusets, dict) else None
        effect = f"broker on CPUs {str(cpus).replace(',', ', ')}" if cpus else "broker on any CPU"
        return effect if latency is None else f"{effect}; wake-up latency {latency} us"


def _difference(text: str, other: str) -> str:
    """Summarize the lines of `text` that `other` lacks, starting one word before the first difference."""
    ours, theirs = (
        " ".join(line for line in first.splitlines() if line not in set(second.splitlines())).split()
        for first, second in ((text, other), (other, text))
    )
    if not ours:
        return "without that text" if theirs else "reordered lines"
    common = next(
        (at for at, (first, second) in enumerate(zip(ours, theirs, strict=False)) if first != second),
        min(len(ours), len(theirs)),
    )
    start = max(common - 1, 0)
    shown = ours[start : start + DIFFERENCE_WORDS_MAX]
    rest = len(ours) - start - len(shown)
    return ("... " if start else "") + " ".join(shown) + (f" (+{rest} more)" if rest else "")


@dataclass(frozen=True, slots=True, kw_only=True)
class Directory(PathChange[bool]):
    """Create a directory, or remove it if it is empty."""

    kind: ClassVar[str] = "directory"
    old: bool = False
    new: bool = True
    mode: int = 0o755

    def _shown(self, value: bool) -> str:
        return "present" if value else "absent"


@dataclass(frozen=True, slots=True, kw_only=True)
class Link(PathChange[str | None]):
    """Create a symbolic link to `new`, or remove it if `new` is None."""

    kind: ClassVar[str] = "link"

    def _shown(self, value: str | None) -> str:
        return value or "absent"


@dataclass(frozen=True, slots=True, kw_only=True)
class Allocate(PathChange[int | None]):
    """Allocate a file of the given size, or remove it (None). Its content is irrelevant."""

    kind: ClassVar[str] = "allocate"

    def _shown(self, value: int | None) -> str:
        return "absent" if value is None else f"{value} bytes"


@dataclass(frozen=True, slots=True, kw_only=True)
class SetChannels(Change[QueueCounts]):
    """Set the queue counts of a NIC."""

    kind: ClassVar[str] = "channels"
    interface: str

    @property
    def target(self) -> str:
        return f"{self.interface} channels"

    def _shown(self, value: QueueCounts) -> str:
        named = zip(("combined", "rx", "tx"), value, strict=True)
        return " ".join(f"{name} {count}" for name, count in named if count) or "none"


@dataclass(frozen=True, slots=True, kw_only=True)
class SetNtuple(Change[bool]):
    """Enable or disable a NIC's flow steering filters."""

    kind: ClassVar[str] = "ntuple"
    interface: str

    @property
    def target(self) -> str:
        return f"{self.interface} ntuple"

    def _shown(self, value: bool) -> str:
        return "on" if value else "off"


@dataclass(frozen=True, slots=True, kw_only=True)
class SwitchUnit(Change[bool]):
    """Start or stop a systemd unit. A separate `Link` action enables it at boot."""

    kind: ClassVar[str] = "unit"
    unit: str

    @property
    def target(self) -> str:
        return self.unit

    def _shown(self, value: bool) -> str:
        return "active" if value else "inactive"


Action = WriteValue | WriteFile | Directory | Link | Allocate | SetChannels | SetNtuple | SwitchUnit
