"""The leader's index of its latest data, from which append requests for live followers are built."""

# The module, not its names: its .pxd binds the same calls to C when compiled.
import engine.raft.entries as entries
from engine.raft.entries import Run

_COMPACT_AT = 512


class Tail:
    """A limited number of consecutive runs; the oldest are dropped first."""

    __slots__ = ("_head", "_runs", "_runs_max")

    def __init__(self, runs_max: int) -> None:
        self._runs: list[Run] = []
        self._head = 0
        self._runs_max = runs_max

    def __len__(self) -> int:
        return len(self._runs) - self._head

    def append(self, run: Run) -> None:
        self._runs.append(run)
        if len(self._runs) - self._head > self._runs_max:
            self._head += 1
            self._shrink()

    def forget_below(self, offset: int) -> None:
        """Drop runs that end at or below `offset`."""
        head = self._first_ending_after(offset)
        if head > self._head:
            self._head = head
            self._shrink()

    def gather(self, offset: int, upto: int, bytes_max: int) -> Run | None:
        """Merge the runs from exactly `offset` and below `upto` into one of at most `bytes_max`, or return
        None.

        The first run is included even if it is larger.
        """
        at = self._first_ending_after(offset)
        if at == len(self._runs):
            return None
        first = self._runs[at]
        if first.base_offset != offset or first.next_offset > upto:
            return None
        next_offset, size = first.next_offset, first.bytes
        for index in range(at + 1, len(self._runs)):
            run = self._runs[index]
            if run.base_offset != next_offset or run.next_offset > upto or size + run.bytes > bytes_max:
                break
            next_offset, size = run.next_offset, size + run.bytes
        if next_offset == first.next_offset:
            return first
        return entries.new_run(offset, next_offset, first.term, size)

    def _first_ending_after(self, offset: int) -> int:
        """A binary search that reads typed fields when compiled, which `bisect` cannot."""
        low, high = self._head, len(self._runs)
        while low < high:
            middle = (low + high) >> 1
            run = self._runs[middle]
            if run.next_offset <= offset:
                low = middle + 1
            else:
                high = middle
        return low

    def _shrink(self) -> None:
        if self._head >= _COMPACT_AT or self._head == len(self._runs):
            del self._runs[: self._head]
            self._head = 0
