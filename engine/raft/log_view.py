"""The log's metadata as the core sees it: marks, start, end, and the durable prefix.

It holds no data. Marks below the log start are reduced to their number, the last term and the members.
"""

from collections.abc import Sequence

# The module, not its names: its .pxd binds the same calls to C when compiled.
import engine.raft.entries as entries
from engine.base.errors import InvariantError, invariant
from engine.raft.entries import ORIGIN, Mark, Position, Run
from engine.raft.membership import Configuration


def _has_change(marks: Sequence[Mark]) -> bool:
    return any(mark.configuration is not None or mark.trim_offset for mark in marks)


class LogView:
    """The metadata of one replica's log. Invariant: start ≤ durable ≤ end, except while a reset is being written."""

    __slots__ = (
        "_damaged_from",
        "_durable_marks",
        "_durable_offset",
        "configuration",
        "durable",
        "end",
        "end_offset",
        "generation",
        "last_term",
        "marks",
        "start",
        "start_configuration",
        "start_term",
    )

    def __init__(
        self,
        configuration: Configuration,
        *,
        start: Position = ORIGIN,
        start_term: int = -1,
        marks: Sequence[Mark] = (),
        end_offset: int | None = None,
    ) -> None:
        self.start = start
        """The log start: everything before it is committed and may be deleted."""
        self.start_term = start_term
        """Term of the last entry before `start`; -1 at the origin."""
        self.start_configuration = configuration
        self.marks: list[Mark] = list(marks)
        """Marks after `start`: ordinals from `start.marks` on."""
        self.end_offset = start.offset if end_offset is None else end_offset
        self.generation = 0
        """Counts truncations and resets."""
        self._durable_offset = self.end_offset
        self._durable_marks = start.marks + len(self.marks)
        self.configuration = configuration
        """The latest configuration in the log, committed or not (thesis 4.1), unless `Replica.force_members` replaced it."""
        self._damaged_from: int | None = None
        # Derived from the fields above; every change of the log updates them.
        self.end = start
        self.durable = start
        """The end of the longest durable prefix of data and marks."""
        self.last_term = start_term
        """The term of the last entry, or -1 for an empty log at the origin."""
        self._find_configuration()
        self._marks_changed()

    @classmethod
    def restore(
        cls,
        configuration: Configuration,
        *,
        start: Position,
        start_term: int,
        marks: Sequence[Mark],
        end_offset: int,
        epochs: Sequence[tuple[int, int]] = (),
    ) -> "LogView":
        """The longest consistent prefix of the log on disk.

        `marks` are those found, of any ordinal; `epochs` is (epoch, first offset) of the data, ascending. A mark whose preceding
        data is missing is dropped with everything after it, and so is data whose term mark is missing: then `end_offset` of
        the result is lower than the argument, and the caller truncates the data to it.
        """
        valid_marks: list[Mark] = []
        term, offset = start_term, start.offset
        for mark in sorted(marks, key=lambda entry: entry.ordinal):
            if mark.ordinal < start.marks:
                continue
            if mark.ordinal != start.marks + len(valid_marks) or mark.offset < offset or mark.term < term:
                break
            valid_marks.append(mark)
            term, offset = mark.term, mark.offset
        for epoch, first_offset in epochs:
            before = [mark.term for mark in valid_marks if mark.offset <= first_offset]
            if epoch > (before[-1] if before else start_term):
                end_offset = min(end_offset, max(first_offset, start.offset))
        valid_marks = [mark for mark in valid_marks if mark.offset <= end_offset]
        return cls(
            configuration, start=start, start_term=start_term, marks=valid_marks, end_offset=end_offset
        )

    # --- positions ---

    def term_at(self, position: Position) -> int:
        """Term of the entry before `position`, which is not before the start."""
        if position.marks == self.end.marks:
            return self.last_term
        at = position.marks - self.start.marks
        return self.marks[at - 1].term if at else self.start_term

    def contains(self, position: Position, term: int) -> bool:
        """Whether this log has `term` at `position`: then it matches any other log that does, up to there."""
        if position.offset == self.end_offset and position.marks == self.end.marks:
            return term == self.last_term
        at = position.marks - self.start.marks
        if at < 0 or at > len(self.marks):
            return False
        lowest = self.marks[at - 1].offset if at else self.start.offset
        return lowest <= position.offset <= self.data_limit(position.marks) and self.term_at(position) == term

    def position_at(self, offset: int) -> tuple[Position, int]:
        """Return the position right after the data below `offset`, and its term. Logs that match there have
        the same data.
        """
        marks = self.start.marks + sum(mark.offset < offset for mark in self.marks)
        position = Position(offset, marks)
        return position, self.term_at(position)

    def data_limit(self, marks: int) -> int:
        """The end offset of the data after the first `marks` marks: the next mark, or the log end."""
        at = marks - self.start.marks
        return self.marks[at].offset if at < len(self.marks) else self.end_offset

    def configuration_before(self, commit: Position) -> Configuration:
        """The members before the latest change if that is uncommitted; else the current members."""
        changes = [mark for mark in self.marks if mark.configuration is not None]
        if not changes or changes[-1].after <= commit:
            return self.configuration
        if len(changes) > 1:
            return changes[-2].configuration or self.configuration
        return self.start_configuration

    def committed_members(self, commit: Position) -> tuple[Configuration, int]:
        """Return the latest committed members, and the number of marks up to that change or to the log start."""
        for mark in reversed(self.marks):
            if mark.configuration is not None and mark.after <= commit:
                return mark.configuration, mark.ordinal + 1
        return self.start_configuration, self.start.marks

    def trimmed_offset(self, commit: Position) -> int:
        """Return the offset below which the marks up to `commit` delete records. Trims never decrease along a log."""
        trims = (
            mark.trim_offset for mark in reversed(self.marks) if mark.trim_offset and mark.after <= commit
        )
        return next(trims, 0)

    def has_change(self, after: int, upto: int) -> bool:
        """Whether one of the marks with ordinals [after, upto) changes the members or trims the log."""
        if after >= upto:
            return False
        first = self.start.marks
        return _has_change(self.marks[max(after - first, 0) : upto - first])

    def has_unsynced_change(self) -> bool:
        """Whether a configuration or trim mark is not durable yet."""
        return self._durable_marks < self.end.marks and self.has_change(self._durable_marks, self.end.marks)

    def marks_from(self, position: Position, marks_max: int) -> tuple[Mark, ...]:
        """The marks directly at `position`, at most `marks_max`."""
        at = position.marks - self.start.marks
        if at == len(self.marks):
            return ()
        stop = at
        while stop < min(len(self.marks), at + marks_max) and self.marks[stop].offset == position.offset:
            stop += 1
        return tuple(self.marks[at:stop])

    def end_of_term(self, term: int) -> tuple[int, Position]:
        """Return the latest term here that is ≤ `term` and its end position, or (start_term, start) if there
        is none.
        """
        end = self.end
        for mark in reversed(self.marks):
            if mark.term <= term:
                return mark.term, end
            end = mark.before
        return self.start_term, end if self.start_term <= term else self.start

    # --- changes ---

    def append_mark(self, mark: Mark) -> None:
        invariant(mark.before == self.end, f"mark {mark} is not at the log end {self.end}")
        invariant(mark.term >= self.last_term, "terms never decrease along a log")
        self.marks.append(mark)
        if mark.configuration is not None:
            self.configuration = mark.configuration
        self._marks_changed()

    def append_run(self, run: Run) -> None:
        if not run.base_offset == self.end_offset < run.next_offset:
            raise InvariantError(f"{run} at the end {self.end_offset}")
        if run.term != self.last_term:
            raise InvariantError("data must have the term of the preceding mark")
        self.end_offset = run.next_offset
        self.end = entries.new_position(run.next_offset, self.end.marks)

    def truncate(self, end: Position) -> None:
        invariant(self.start <= end <= self.end, f"truncation at {end} of a log {self.start}…{self.end}")
        del self.marks[end.marks - self.start.marks :]
        self.end_offset = end.offset
        self._durable_offset = min(self._durable_offset, end.offset)
        self._durable_marks = min(self._durable_marks, end.marks)
        self.generation += 1
        self._find_configuration()
        self._marks_changed()

    def reset(self, start: Position, start_term: int, configuration: Configuration) -> None:
        """Remove all entries and restart at `start`; nothing is durable until the new generation is reported."""
        self.start, self.start_term, self.start_configuration = start, start_term, configuration
        self.marks.clear()
        self.end_offset = start.offset
        self._durable_offset = self._durable_marks = -1
        self.generation += 1
        self._find_configuration()
        self._marks_changed()

    def move_start(self, offset: int) -> None:
        """Move the log start to `offset`; marks before it are merged into the start."""
        invariant(offset <= self.end_offset, "the start moves beyond the end")
        if offset <= self.start.offset:
            return
        folded = 0
        for mark in self.marks:
            if mark.offset >= offset:
                break
            folded += 1
            self.start_term = mark.term
            if mark.configuration is not None:
                self.start_configuration = mark.configuration
        del self.marks[:folded]
        self.start = Position(offset, self.start.marks + folded)
        self._marks_changed()

    def note_durable(self, offset: int, marks: int) -> bool:
        """Data below `offset` and the first `marks` marks are durable (of the current generation).

        Return whether that changed `durable`.
        """
        if offset <= self._durable_offset and marks <= self._durable_marks:
            return False
        if offset > self.end_offset or marks > self.end.marks:
            raise InvariantError(f"durable to {offset}+{marks}, the log ends at {self.end}")
        if offset > self._durable_offset:
            self._durable_offset = offset
        if marks > self._durable_marks:
            self._durable_marks = marks
        return self._update_durable()

    def set_damaged_from(self, offset: int | None) -> bool:
        """Data from `offset` on is damaged and does not count as durable; None: nothing is damaged.

        Return whether that changed `durable`.
        """
        self._damaged_from = offset
        return self._update_durable()

    def prefix(self, offset: int, marks: int) -> Position:
        """The longest prefix with data below `offset` and at most the first `marks` marks."""
        at = max(min(marks - self.start.marks, len(self.marks)), 0)
        while at and self.marks[at - 1].offset > offset:
            at -= 1
        limit = self.data_limit(self.start.marks + at)
        return Position(max(min(offset, limit), self.start.offset), self.start.marks + at)

    def _marks_changed(self) -> None:
        self.end = Position(self.end_offset, self.start.marks + len(self.marks))
        self.last_term = self.marks[-1].term if self.marks else self.start_term
        self._update_durable()

    def _update_durable(self) -> bool:
        before, self.durable = self.durable, self._durable_prefix()
        return self.durable.offset != before.offset or self.durable.marks != before.marks

    def _durable_prefix(self) -> Position:
        offset = self._durable_offset
        if self._damaged_from is not None:
            offset = min(offset, self._damaged_from)
        if offset == self.end_offset and self._durable_marks == self.end.marks:
            return self.end
        at = self._durable_marks - self.start.marks
        if offset < self.start.offset or at < 0:
            return ORIGIN
        if at < len(self.marks) and self.marks[at].offset < offset:
            return self.marks[at].before
        while at and self.marks[at - 1].offset > offset:
            at -= 1
        return entries.new_position(offset, self.start.marks + at)

    def _find_configuration(self) -> None:
        self.configuration = self.start_configuration
        for mark in reversed(self.marks):
            if mark.configuration is not None:
                self.configuration = mark.configuration
                return
