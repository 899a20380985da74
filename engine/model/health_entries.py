"""The items of a health overview's lists as fields and as text."""

from typing import NamedTuple

DAMAGED, REFILLING, UNVERIFIED = "damaged_partitions", "refilling_replicas", "unverified_replicas"
DISK_FAILURE, REFUSED, CERTIFICATE = "disk_failures", "refused_nodes", "certificate_problems"
_OF_REPLICAS = (DAMAGED, REFILLING, UNVERIFIED)
KINDS = (*_OF_REPLICAS, DISK_FAILURE, REFUSED, CERTIFICATE)
"""The lists of the overview that have entries."""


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
        """The item of the list `kind`."""
        if self.kind in _OF_REPLICAS:
            return f"{self.partition} on node {self.node}"
        return f"node {self.node}: {self.detail}"
