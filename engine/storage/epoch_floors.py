"""The leader epochs of unreplicated logs, which rise whenever offsets may be used again (KIP-320). No I/O.

An election does this for a Raft group. Without one, the log's batches cannot tell which epochs were served: they may
be the ones that were lost. Each start therefore counts its doubt in the checkpoint that precedes all service, and a
log's epoch follows from that count. Opening a log needs no write of its own: if the result is not saved before the
next crash, the count is higher by then.

The checkpoint's key holds `[[log id, epoch, doubts, is exposed], …]`. Older releases preserve and ignore it.
"""

from collections.abc import Container, Mapping
from typing import NamedTuple

_KEY = "epoch_floors"


class _Floor(NamedTuple):
    epoch: int = -1
    """An epoch that the log has reached."""
    doubts: int = 0
    """The starts since then that may have found it shorter. Each may have served one more epoch."""
    is_exposed: bool = False
    """Whether the doubts count: the log has used write caching, or shows a loss."""


_NONE = _Floor()


class EpochFloors:
    """The lowest epochs that the unreplicated logs of one storage may serve. Loop thread only."""

    def __init__(self, others: Mapping[str, object]) -> None:
        """`others` are the extra values of the checkpoint."""
        rows = others.get(_KEY)
        self._floors: dict[int, _Floor] = (
            {row[0]: _Floor(*row[1:4]) for row in rows} if isinstance(rows, list) else {}
        )

    def added_to(self, others: Mapping[str, object]) -> dict[str, object]:
        """Return a copy of a checkpoint's extra values, with the present floors."""
        values = {key: value for key, value in others.items() if key != _KEY}
        if self._floors:
            values[_KEY] = [(log_id, *floor) for log_id, floor in self._floors.items()]
        return values

    def doubt(self, log_id: int, *, latest: int = -1, has_lost: bool, starts: int = 1) -> None:
        """Count starts at which a log may have lost its end. A checkpoint must follow before it is served.

        `latest` is the last epoch of its records. Without `has_lost`, the doubt counts only under write caching.
        """
        epoch, doubts, is_exposed = self._floors.get(log_id, _NONE)
        # After an earlier doubt, `latest` may already include it.
        epoch = epoch if doubts else max(epoch, latest)
        self._floors[log_id] = _Floor(epoch, doubts + starts, is_exposed or has_lost)

    def resume(self, log_id: int, *, assigned: int, latest: int, write_caching: bool) -> int:
        """Return the epoch in which a log continues, given the controller's and that of its last records."""
        floor = self._floors.pop(log_id, _NONE)
        epoch = max(assigned, floor.epoch)
        if floor.doubts and (floor.is_exposed or write_caching):
            epoch = max(epoch + floor.doubts, latest + 1)
        epoch = max(epoch, latest)
        if write_caching or epoch > assigned:
            self._floors[log_id] = _Floor(epoch, 0, write_caching)
        return epoch

    def advance(self, log_id: int, epoch: int) -> None:
        """Record that an open log has moved to a higher epoch."""
        self._floors[log_id] = self._floors.get(log_id, _NONE)._replace(epoch=epoch)

    def expose(self, log_id: int) -> None:
        """Record that an open log uses write caching, which may be off again when a loss is found."""
        self._floors[log_id] = self._floors.get(log_id, _NONE)._replace(is_exposed=True)

    def forget(self, log_id: int) -> None:
        self._floors.pop(log_id, None)

    def retain(self, log_ids: Container[int]) -> None:
        """Forget all other logs."""
        self._floors = {log_id: floor for log_id, floor in self._floors.items() if log_id in log_ids}
