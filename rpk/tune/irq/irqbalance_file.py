"""irqbalance's options file: reads its banned CPUs, and bans IRQs so that it does not undo their tuned affinity."""

import contextlib
import re
from collections.abc import Collection, Iterable

from rpk.tune.irq.masks import parse_list, parse_mask

KEYS = ("OPTIONS", "IRQBALANCE_ARGS")
"""The variables that hold the options, in different versions."""
_BANNED = re.compile(r"--banirq=(\d+)")


class AmbiguousOptions(ValueError):
    """The file sets the variable more than once, or in a way that cannot be edited safely."""


def banned(text: str, key: str) -> set[int]:
    """Return the IRQs that the variable `key` bans."""
    return {
        int(number) for line in text.splitlines() if _assigns(line, key) for number in _BANNED.findall(line)
    }


def describe_bans(text: str) -> str:
    """Describe the IRQs that the file bans, such as `bans IRQs 24-31, 40`."""
    irqs = {int(number) for line in text.splitlines() for number in _BANNED.findall(line.partition("#")[0])}
    return f"bans IRQs {format_irqs(irqs)}" if irqs else "bans no IRQs"


def format_irqs(irqs: Collection[int]) -> str:
    """Format IRQ numbers as ranges, such as `24-31, 40`."""
    firsts, lasts = (sorted(irq for irq in irqs if irq + step not in irqs) for step in (-1, 1))
    ranges = [
        str(first) if first == last else f"{first}-{last}" for first, last in zip(firsts, lasts, strict=True)
    ]
    return ", ".join(ranges)


def banned_cpus(text: str) -> int:
    """Return the mask of the CPUs that either variable bans. The last assignment counts; an invalid one bans none."""
    mask = 0
    for key, parse in (("IRQBALANCE_BANNED_CPUS", parse_mask), ("IRQBALANCE_BANNED_CPULIST", parse_list)):
        if values := [line.partition("=")[2] for line in text.splitlines() if _assigns(line, key)]:
            with contextlib.suppress(ValueError):
                mask |= parse(_unquoted(values[-1].strip(), key)[0].removeprefix("0x").rstrip(","))
    return mask


def ban(text: str, key: str, irqs: Iterable[int]) -> str:
    """Return the file with `--banirq=N` added for each IRQ that is not yet banned. Raises AmbiguousOptions."""
    missing = sorted(set(irqs) - banned(text, key))
    if not missing:
        return text
    lines = text.splitlines(keepends=True)
    at = [index for index, line in enumerate(lines) if _assigns(line, key)]
    if len(at) > 1:
        raise AmbiguousOptions(f"{key} is set {len(at)} times")
    added = " ".join(f"--banirq={irq}" for irq in missing)
    if not at:
        start = text if not text or text.endswith("\n") else text + "\n"
        return f'{start}{key}="{added}"\n'
    line = lines[at[0]].rstrip("\n")
    end = "\n" if lines[at[0]].endswith("\n") else ""
    head, _, rest = line.partition("=")
    value, trailing = _unquoted(rest.strip(), key)
    quote = "'" if rest.strip()[:1] == "'" else '"'
    lines[at[0]] = f"{head}={quote}{f'{value} {added}'.strip()}{quote}{trailing}{end}"
    return "".join(lines)


def unban(text: str, key: str, irqs: Collection[int]) -> str:
    """Return the file without the bans of these IRQs."""

    def without(line: str) -> str:
        for irq in irqs:
            line = re.sub(rf" --banirq={irq}\b|--banirq={irq}\b ?", "", line)
        return line

    return "".join(without(line) if _assigns(line, key) else line for line in text.splitlines(keepends=True))


def _unquoted(text: str, key: str) -> tuple[str, str]:
    """Split a shell value into its unquoted text and any trailing comment."""
    quote = text[:1]
    if quote not in ("'", '"') or not quote:
        value, mark, comment = text.partition(" #")
        return value, f" #{comment}" if mark else ""
    close = text.find(quote, 1)
    trailing = text[close + 1 :]
    if close < 0 or trailing.strip()[:1] not in ("", "#"):
        raise AmbiguousOptions(f"{key} must be set to a single quoted value")
    return text[1:close], trailing


def _assigns(line: str, key: str) -> bool:
    statement = line.strip().removeprefix("export ").lstrip()
    return re.match(rf"{key}\s*=", statement) is not None  # systemd allows the space
