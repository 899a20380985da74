"""Decides which records the readers of a history skipped or repeated."""

import re
import signal
from collections import Counter
from dataclasses import dataclass

LAYOUT = r"%v %t %p %o\n"
"""Producers and readers print the same line for a record."""
ORDINARY_STATUSES = (0, 130, 141, 143, -signal.SIGINT, -signal.SIGTERM)
"""After a signal or a closed pipe, a group must still commit exactly what was read."""
REDELIVERY = re.compile(r"^warning: .*(commit|again)", re.M)


@dataclass(frozen=True, kw_only=True)
class Outcome:
    is_group: bool
    is_cut_short: bool
    """Whether a step of the scenario signalled the first reader or closed its pipe."""
    acknowledged: set[str]
    trimmed: set[str]
    overdue: set[str]
    """The records that the readers owed when they ended, before any later run of their group."""
    delivered: Counter[str]
    ends: list[tuple[int, str]]
    """The status and stderr of each reader."""

    def faults(self) -> list[str]:
        """A failure excuses a reader for stopping early. Nothing excuses it for passing over a stored record."""
        has_failed = any(status not in ORDINARY_STATUSES for status, _ in self.ends)
        may_lack_commit = self.is_group and (has_failed or any(REDELIVERY.search(e) for _, e in self.ends))
        offsets: dict[str, list[int]] = {}
        for partition, offset in map(_position, self.delivered):
            offsets.setdefault(partition, []).append(offset)

        def neighbors(line: str) -> tuple[bool, bool]:
            """Whether an earlier, and whether a later record of its partition was delivered."""
            partition, offset = _position(line)
            seen = offsets.get(partition, [offset])
            return min(seen) < offset, offset < max(seen)

        missing = self.acknowledged - self.trimmed - self.delivered.keys()
        # The last run drains a group, whatever happened to the earlier ones.
        skipped = missing if self.is_group else {line for line in missing if neighbors(line)[1]}
        unreported = set()
        if not (has_failed or self.is_cut_short):
            skipped |= self.overdue - self.trimmed
            if not may_lack_commit:  # without a commit, a group rightly begins at the oldest record
                unreported = {line for line in self.trimmed - self.delivered.keys() if neighbors(line)[0]}
        faults = {
            "skipped": skipped,
            "deleted unread, without a failure": unreported,
            "repeated": {line for line, count in self.delivered.items() if count > 1 and not may_lack_commit},
            "aborted": {line for line in self.delivered if line.startswith("aborted")},
            "crashed": {stderr for status, stderr in self.ends if status == 70},
        }
        return [
            f"{kind} {len(lines)}: {sorted(lines)[:5]}; {self.ends}"
            for kind, lines in faults.items()
            if lines
        ]


def _position(line: str) -> tuple[str, int]:
    _, topic, partition, offset = line.split()
    return f"{topic}/{partition}", int(offset)
