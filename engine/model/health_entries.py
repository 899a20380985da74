"""The items of a health overview's lists as fields, and their released form as text."""

import re
from typing import NamedTuple

DAMAGED, REFILLING, UNVERIFIED = "damaged_partitions", "refilling_replicas", "unverified_replicas"
DISK_FAILURE, REFUSED, CERTIFICATE = "disk_failures", "refused_nodes", "certificate_problems"
_OF_REPLICAS = (DAMAGED, REFILLING, UNVERIFIED)
KINDS = (*_OF_REPLICAS, DISK_FAILURE, REFUSED, CERTIFICATE)
"""The lists of the overview that have entries."""
CONDITION, UNREACHED = "condition", "unreached"
"""Further texts that `parse_entry` reads: a condition's summary, and a peer's reason why it cannot connect."""
_ERRNOS = {
    r" (is missing|replaced)$": "ENOENT",
    r"Too many open files in system": "ENFILE",
    r"Too many open files": "EMFILE",
    r"No space left on device": "ENOSPC",
    r"quota exceeded": "EDQUOT",
    r"File too large": "EFBIG",
    r"Permission denied": "EACCES",
    r"Operation not permitted": "EPERM",
    r"Cannot allocate memory": "ENOMEM",
    r"[Rr]ead-only": "EROFS",
    r"Input/output error": "EIO",
}


class Entry(NamedTuple):
    """A health report entry for a problem with a broker or one of its replicas."""

    kind: str
    """The name of the overview's list that has it as text."""
    node: int
    partition: str | None = None
    """namespace/topic/number."""
    errno: str | None = None
    """A name such as EMFILE, because the numbers differ between systems."""
    detail: str = ""

    @property
    def text(self) -> str:
        """The item of the list `kind`. Earlier releases of rpk parse it."""
        if self.kind in _OF_REPLICAS:
            return f"{self.partition} on node {self.node}"
        return f"node {self.node}: {self.detail}"


def parse_entry(kind: str, text: str, node: int = -1) -> Entry:
    """Recover the fields from the text of a broker that does not send them, as before cluster version 24.

    node: the broker, if the text does not name it.
    """
    if kind in _OF_REPLICAS and (match := re.fullmatch(r"(.+) on node (\d+)", text)):
        return Entry(kind, int(match[2]), match[1])
    if kind == CONDITION and (match := re.search(r"\bbroker (\d+)\b", text)):
        return Entry(kind, int(match[1]), detail=text)
    if match := re.fullmatch(r"node (\d+): (.*)", text, re.DOTALL):
        node, text = int(match[1]), match[2]
    if kind not in (DISK_FAILURE, UNREACHED):
        return Entry(kind, node, detail=text)
    log = re.match(r"([\w.-]+/\d+): ", text)
    errno = next((name for pattern, name in _ERRNOS.items() if re.search(pattern, text)), None)
    return Entry(kind, node, f"kafka/{log[1]}" if log else None, errno, text)
