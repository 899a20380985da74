"""Short text tables: one row for a setting that repeats per CPU, IRQ or queue. -v and the data formats show every row."""

import re
from collections.abc import Mapping, Sequence

from rpk.config.run import Run
from rpk.out.colour import is_terminal
from rpk.out.tables import Column, Table, Text, View, cell
from rpk.out.wording import counted
from rpk.tune.actions import FILE_SIZE, is_irq_affinity
from rpk.tune.irq.masks import cpus, parse_mask, strided_ranges, union
from rpk.tune.persist import NAME as PERSIST

Row = Mapping[str, object]

PIPED_ROWS_MAX = 20
"""A table of up to this many rows is printed in full in a pipe."""
CPU_LIST_WIDTH_MAX = 24
VALUES_MAX = 3
_INSTANCE = re.compile(r"(/proc/irq/|/policy|/cpu|/[rt]x-)\d+(?=/)")
_DIRECTORY = re.compile(
    r"^/(?:sys/devices/system/(?:cpu/cpufreq|cpu|clocksource/\w+)|sys/class/net|sys/block|sys/kernel/mm|etc/systemd/system|etc/udev|proc/sys|proc)/"
    r"|(?<=/)queues/|multi-user\.target\.(?=wants)"
)
_MASK = re.compile(r"[0-9a-f]{1,8}(,[0-9a-f]{8})*")
_MASKS = ("smp_affinity", "ps_cpus")
_VALUES = ("now", "found", "before", "wanted", "after")


def is_brief(run: Run) -> bool:
    """Return whether the output is text for a person who did not request details."""
    return not (run.options.verbose or run.out.structured or run.out.format == "wide")


def is_text_on_terminal(run: Run) -> bool:
    return not run.out.structured and is_terminal(run.out.stdout)


def on_terminal(run: Run) -> bool:
    """Return whether brief output goes to a terminal, where columns may be left out."""
    return is_brief(run) and is_text_on_terminal(run)


def tables(
    run: Run,
    columns: Sequence[Column],
    rows: Sequence[Row],
    *,
    change: tuple[str, str],
    heading: str = "CHANGE",
) -> list[View]:
    """Return the views of rows whose second column is a path. `change` has the keys of the old and new value."""
    terminal = on_terminal(run)
    if not terminal and (not is_brief(run) or len(rows) <= PIPED_ROWS_MAX):
        return [Table(columns, rows)]
    path = columns[1].key
    if terminal:
        # The notes have one line for the IRQs that the kernel does not move.
        rows = [row for row in rows if not (row.get("excused") and is_irq_affinity(str(row[path])))]
        if not rows:
            return []
    merged = merge(rows, path)
    if not terminal:
        if len(merged) < len(rows):
            run.out.notice(f"{len(rows)} values in {counted(len(merged), 'row')}; -v lists each")
        return [Table(columns, merged)]
    short = [Column("TUNER", "tuner"), Column("SETTING", path), Column(heading, "change")]
    if any("state" in row for row in rows):
        short.append(Column("STATE", "state"))
    elif any(row.get("why") for row in rows):
        short.append(Column("WHY", "why", blank=True, note=True))
    for row in merged:
        old, new = (cell(row[key]) for key in change)
        if row["tuner"] == PERSIST and (old == new or "absent" in (old, new)):
            old, new = (text if text == "absent" else "present" for text in (old, new))
        elif row["tuner"] == PERSIST:
            old = new = "updated"
        row.update(
            {path: _DIRECTORY.sub("", str(row[path])), "change": new if old == new else f"{old} -> {new}"}
        )
    return [Table(short, merged), Text("Use -v for every value, with its full path and details.")]


def merge(rows: Sequence[Row], path: str) -> list[dict[str, object]]:
    """Merge rows that differ only in their values and in the number of a CPU, IRQ or queue."""
    groups: dict[tuple[str, str, object, object], list[Row]] = {}
    for row in rows:
        pattern = _INSTANCE.sub(r"\1*", str(row[path]))
        why = str(row.get("why", "")).partition(": ")[0]  # the IRQ's name follows the colon
        groups.setdefault((pattern, why, row["tuner"], row.get("state")), []).append(row)
    merged = []
    for (pattern, why, *_), group in groups.items():
        first: dict[str, object] = dict(group[0])
        if len(group) > 1:
            first.update({path: f"{pattern} ({len(group)})", "why": why})
        for key in first.keys() & _VALUES:
            values = list(dict.fromkeys(cell(row.get(key)) for row in group))
            first[key] = _summarize(values, are_masks=pattern.endswith(_MASKS))
        # A file's size and permissions matter only if they are what differs.
        sizes = {key: first[key] for key in _VALUES if FILE_SIZE.fullmatch(str(first.get(key)))}
        if len(set(sizes.values())) == 1:
            first.update(dict.fromkeys(sizes, "present"))
        merged.append(first)
    return merged


def _summarize(values: Sequence[str], *, are_masks: bool) -> str:
    """Describe the distinct values of merged rows."""
    if are_masks and all(map(_MASK.fullmatch, values)):
        masks = set(map(parse_mask, values))
        text = _name_cpus(union(masks))
        return text if len(masks) == 1 else f"spread over {text}"
    rest = len(values) - VALUES_MAX
    return " or ".join(values[:VALUES_MAX]) + (f" (+{rest} more)" if rest > 0 else "")


def _name_cpus(mask: int) -> str:
    """Name the CPUs of a mask, or their count and bounds if the list is long."""
    numbers = list(cpus(mask))
    if len(numbers) <= 1:
        return f"CPU {numbers[0]}" if numbers else "off"
    text = ",".join(strided_ranges(mask))
    return (
        f"CPUs {text}"
        if len(text) <= CPU_LIST_WIDTH_MAX
        else f"{len(numbers)} of CPUs {numbers[0]}-{numbers[-1]}"
    )
