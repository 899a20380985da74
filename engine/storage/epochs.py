"""The leader epoch cache of one log (KIP-101, KIP-320)."""

from bisect import bisect_left, bisect_right
from collections.abc import Sequence

Epochs = Sequence[tuple[int, int]]
"""(leader epoch, first offset) pairs, ascending in both."""


class EpochCache:
    """A log's leader epoch cache: (epoch, start offset) pairs, ascending in both."""

    __slots__ = ("_epochs", "_starts", "latest")

    def __init__(self, entries: list[tuple[int, int]] | None = None) -> None:
        self._epochs: list[int] = []
        self._starts: list[int] = []
        self.latest = -1
        """The last epoch seen, -1 before the first."""
        for epoch, start in entries or []:
            self.note(epoch, start)

    def entries(self) -> list[tuple[int, int]]:
        """All pairs, oldest first."""
        return list(zip(self._epochs, self._starts, strict=True))

    def note(self, epoch: int, start_offset: int) -> None:
        """Record that `epoch` starts at `start_offset`, unless it is not newer than the latest."""
        if epoch <= self.latest or epoch < 0:
            return
        while self._starts and self._starts[-1] >= start_offset:
            self._starts.pop()
            self._epochs.pop()
        self._epochs.append(epoch)
        self._starts.append(start_offset)
        self.latest = epoch

    def epoch_at(self, offset: int) -> int:
        """The epoch of the batch at `offset`, -1 when unknown."""
        at = bisect_right(self._starts, offset) - 1
        return self._epochs[at] if at >= 0 else -1

    def end_offset(self, epoch: int, log_end_offset: int) -> tuple[int, int]:
        """Return the largest known epoch ≤ `epoch` and its end offset, as for OffsetForLeaderEpoch.

        A negative epoch, or one newer than all known, gives (-1, -1). One older than all known gives itself
        and the start of the oldest.
        """
        if epoch < 0 or epoch > self.latest:
            return -1, -1
        next_index = bisect_right(self._epochs, epoch)
        end = self._starts[next_index] if next_index < len(self._starts) else log_end_offset
        return (self._epochs[next_index - 1] if next_index else epoch), end

    def truncate_from_end(self, end_offset: int) -> None:
        """Forget epochs that start at or after `end_offset` (truncation)."""
        keep = bisect_left(self._starts, end_offset)
        del self._starts[keep:]
        del self._epochs[keep:]
        self.latest = self._epochs[-1] if self._epochs else -1

    def truncate_from_start(self, start_offset: int) -> None:
        """Forget epochs that end at or before `start_offset`, and move the start of the remaining first one
        up to it.
        """
        drop = bisect_right(self._starts, start_offset) - 1
        if drop >= 0:
            del self._starts[:drop]
            del self._epochs[:drop]
            self._starts[0] = max(self._starts[0], start_offset)


def common_end(other: Epochs, end: int, local: Epochs, local_start: int, local_end: int) -> int:
    """Return the offset up to which another history of a log agrees with the local one by leader epoch, at most `end`.

    Committed records diverge only after an operator forced a partition to continue without its most up-to-date replicas.
    """
    if end <= local_start:
        return end
    upto = min(end, local_end)
    epoch_starts = {first for _, first in (*other, *local) if local_start < first < upto}
    for offset in sorted({local_start, *epoch_starts}):
        local_epoch, other_epoch = _epoch_at(local, offset), _epoch_at(other, offset)
        if local_epoch is not None and other_epoch is not None and local_epoch != other_epoch:
            return offset
    return upto


def _epoch_at(epochs: Epochs, offset: int) -> int | None:
    at = bisect_right(epochs, offset, key=lambda pair: pair[1]) - 1
    return epochs[at][0] if at >= 0 else None
