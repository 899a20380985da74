"""Short text tables: one row for a setting that repeats per CPU, IRQ or queue. -v and the data formats show every row."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from rpk.config.run import Run
from rpk.out.colour import is_terminal
from rpk.out.tables import Column, Table, Text, View, cell
from rpk.tune.irq.masks import parse_mask
from rpk.tune.persist import NAME as PERSIST

Row = Mapping[str, object]

PIPED_ROWS_MAX = 20
"""A table of up to this many rows is printed in full in a pipe."""
_INSTANCE = re.compile(r"(/proc/irq/|/policy|/[rt]x-)\d+(?=/)")
_DIRECTORY = re.compile(
    r"^/(?:sys/devices/system/(?:cpu/cpufreq|cpu|clocksource/\w+)|sys/class/net|sys/block|sys/kernel/mm|etc/systemd/system|etc/udev|proc/sys|proc)/"
    r"|(?<=/)queues/|multi-user\.target\.(?=wants)"
)
_MASKS = ("smp_affinity", "ps_cpus")
_VALUES = ("now", "found", "before", "wanted", "after")


def is_brief(run: Run) -> bool:
    """Return whether the output is text for a person who did not request details."""
    return not (run.options.verbose or run.out.structured or run.out.format == "wide")


def on_terminal(run: Run) -> bool:
    """Return whether brief output goes to a terminal, where columns may be left out."""
    return is_brief(run) and is_terminal(run.out.stdout)


def tables(
    run: Run, columns: Sequence[Column], rows: Sequence[Row], *, change: tuple[str, str]
) -> list[View]:
    """Return the views of rows whose second column is a path. `change` has the keys of the old and new value."""
    terminal = on_terminal(run)
    if not terminal and (not is_brief(run) or len(rows) <= PIPED_ROWS_MAX):
        return [Table(columns, rows)]
    path = columns[1].key
    merged = merge(rows, path)
    if not terminal:
        if len(merged) < len(rows):
            run.out.notice(f"{len(rows)} values in {len(merged)} rows; -v lists each")
        return [Table(columns, merged)]
    short = [Column("TUNER", "tuner"), Column("SETTING", path), Column("CHANGE", "change")]
    if any("state" in row for row in rows):
        short.append(Column("STATE", "state"))
    elif any(row.get("why") for row in rows):
        short.append(Column("WHY", "why", blank=True, note=True))
    for row in merged:
        old, new = (cell(row[key]) for key in change)
        row.update(
            {path: _DIRECTORY.sub("", str(row[path])), "change": new if old == new else f"{old} -> {new}"}
        )
        if row["tuner"] == PERSIST and "absent" not in (old, new) and old != new:
            row["change"] = "updated"
        elif row["tuner"] == PERSIST:
            row["change"] = " -> ".join(
                dict.fromkeys(text if text == "absent" else "present" for text in (old, new))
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
            for key in _VALUES:
                if len({cell(row.get(key)) for row in group}) > 1:
                    first[key] = "various"
        for key in _VALUES:
            first[key] = _short_mask(first.get(key)) if str(pattern).endswith(_MASKS) else first.get(key)
        merged.append(first)
    return merged


def _short_mask(value: object) -> object:
    """Describe a hexadecimal CPU mask by its only CPU, or by the number of its CPUs."""
    if not isinstance(value, str) or not re.fullmatch(r"[0-9a-f]+(,[0-9a-f]{8})*", value):
        return value
    mask = parse_mask(value)
    return f"CPU {mask.bit_length() - 1}" if mask.bit_count() == 1 else f"{mask.bit_count()} CPUs"
