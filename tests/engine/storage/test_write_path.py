"""`choose_path` and the table of ADR 70 agree."""

import itertools

from engine.storage.config import KIB, StorageConfig
from engine.storage.write_path import WritePath, choose_path
from tests.support.brokers.broker import ROOT

CONDITIONS = {
    "": lambda facts: True,
    "the write-ahead log is bypassed": lambda facts: facts["is_bypassed"],
    "the flush has fewer than 16 direct chunks": lambda facts: facts["direct_count"] < 16,
    "it may be held": lambda facts: facts["may_hold"],
    "its log is busy": lambda facts: facts["is_busy"],
    "it fits the tail": lambda facts: facts["fits_tail"],
}
FLAGS = ("is_cached", "is_busy", "may_hold", "fits_tail", "is_bypassed")


def table_rows():
    (adr,) = ROOT.glob("docs/adr/0070-*.md")
    table = adr.read_text().partition("| chunk | at least | condition | path |\n")[2].partition("\n\n")[0]
    return [tuple(cell.strip() for cell in line.split("|")[1:-1]) for line in table.splitlines()[1:]]


def matches(row, facts):
    kind, size, conditions, _ = row
    return (
        kind in ("any", "cached" if facts["is_cached"] else "durable")
        and facts["size"] >= int(size.removesuffix(" KiB")) * KIB
        and all(CONDITIONS[each](facts) for each in conditions.split(", and "))
    )


def test_every_chunk_takes_the_path_of_its_first_row():
    rows, used, config = table_rows(), set(), StorageConfig()
    sizes = [(1 << power) + step for power in range(6, 24) for step in (-1, 0)]
    for size, direct_count, *flags in itertools.product(sizes, (0, 15, 16), *[(False, True)] * len(FLAGS)):
        facts = {"size": size, "direct_count": direct_count, **dict(zip(FLAGS, flags, strict=True))}
        row = next(row for row in rows if matches(row, facts))
        used.add(row)
        assert choose_path(config, **facts) is WritePath(row[-1]), (row, facts)
    assert used == set(rows)
