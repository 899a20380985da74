"""The model of `topic consume`: logs, commits and a command line give the output, status and new commits.

There is no order between partitions, so a read that stops early has several right results. The model therefore
finds each way to explain the output as a merge of the partitions' records, and accepts if one of them also
explains the status and the commits.
"""

import re
from dataclasses import dataclass, field, replace

from tests.rpk.topic.model import formats, selection
from tests.rpk.topic.model.flags import CommandLine
from tests.rpk.topic.model.logs import Log, Place, Record, Unspecified, open_transaction_id

EXEC_WITH_NAMES = 'printf "%s/%s/%s " "$RECORD_TOPIC" "$RECORD_PARTITION" "$RECORD_OFFSET"; cat'
EXEC_FAILING = 'test "$RECORD_OFFSET" != {} && cat'
TRANSLATE_TO_UPPER = "LC_ALL=C tr a-z A-Z"
TRANSLATE_FAILING = "if grep -a error >/dev/null; then exit 3; else printf fine; fi"


class Disagreement(AssertionError):
    """rpk did something that the model does not allow."""


class WaitsForTransaction(Unspecified):
    """The read would take two minutes to fail, for lack of `--timeout`."""


@dataclass(frozen=True)
class Observed:
    status: int
    stdout: bytes
    stderr: str
    commits: dict[Place, int] = field(default_factory=dict)


@dataclass
class Queue:
    """What the read owes from one partition."""

    log: Log
    first: int
    due: list[Record]
    """The records to print, already translated."""
    commit_min: int
    """The offset after the last record that a complete read must have printed or rejected."""
    commit_max: int
    fails: bool = False
    """Whether `--exec` or `--translate` fails on the record after `due`."""
    is_blocked: bool = False
    """Whether more records are due behind an open transaction."""
    is_full: bool = False
    """Whether `due` reaches `--num-per-partition`."""


class Read:
    """One command line. Raises `Unspecified` if it has no result to compare."""

    def __init__(self, argv: list[str], logs: dict[Place, Log], commits: dict[Place, int]) -> None:
        self._line = line = CommandLine(argv)
        self._commits = commits
        self._format = line.get("--format", "json")
        self._limit = int(line.get("--num", "0")) or None
        start, end = selection.bounds(line)
        self._has_end = end is not None
        logs = self._selected(logs)
        self._gaps = [place for place, log in logs.items() if commits.get(place, log.start) < log.start]
        self._refusal = self._status_before_reading(logs, start)
        self._queues = {} if self._refusal else {at: self._queue(at, log) for at, log in logs.items()}
        self.due_count = sum(len(queue.due) for queue in self._queues.values())
        stop_flags = ("--num-per-partition", "--idle-timeout", "--timeout")
        has_stop_condition = self._has_end or self._limit or any(map(line.get, stop_flags))
        self._stops_at_gap = bool(self._gaps) and not has_stop_condition
        self._fails = any(queue.fails for queue in self._queues.values())
        self._final_status = self._status_after_all_records()

    def _selected(self, logs: dict[Place, Log]) -> dict[Place, Log]:
        patterns = self._line.topics if self._line.is_set("--regex") else [*map(re.escape, self._line.topics)]
        topics = {topic for topic, _ in logs if any(re.fullmatch(each, topic) for each in patterns)}
        numbers = self._numbers()
        if any((topic, number) not in logs for topic in topics for number in numbers):
            raise Unspecified("a partition that does not exist")
        return {at: log for at, log in logs.items() if at[0] in topics and (not numbers or at[1] in numbers)}

    def _numbers(self) -> set[int]:
        return {int(number) for each in self._line.every("--partitions") for number in each.split(",")}

    def _status_before_reading(self, logs: dict[Place, Log], start: str) -> int | None:
        if self._line.get("--group") and (
            self._numbers() or self._line.get("--tail") or start not in ("start", "end")
        ):
            return 2
        if self._line.get("--group") and "%[" in self._format:
            raise Unspecified("whether a group can print watermarks")
        if start.isdigit() and any(0 < int(start) < log.start for log in logs.values()):
            return 1
        if any(self._commits.get(place, 0) > log.end for place, log in logs.items()):
            return 1
        return None

    def _queue(self, place: Place, log: Log) -> Queue:
        line = self._line
        span = selection.span(line, log)
        if place in self._commits:
            span = replace(span, first=max(self._commits[place], log.start))
        horizon = log.stable_end if line.is_set("--read-committed", default=True) else log.end
        # A commit beyond the horizon would skip records of a transaction that may yet be committed.
        queue = Queue(log, span.first, [], commit_min=0, commit_max=max(horizon, span.first))
        if place not in self._commits and selection.bounds(line)[0] == "end":
            queue.first = horizon
        is_hidden = any(record.offset >= horizon for record in selection.visible(line, log))
        may_stop_early = any(map(line.get, ("--num", "--num-per-partition", "--exec", "--translate")))
        if is_hidden and may_stop_early and selection.bounds(line)[0].startswith("-"):
            raise Unspecified("whether a tail waits for a transaction before it prints anything")
        behind = []
        for record in filter(span.covers, selection.visible(line, log)):
            is_wanted = span.is_in_time(record) and selection.passes_filters(line, record)
            if record.offset >= horizon:
                behind.append(is_wanted)
                continue
            if is_wanted:
                translated = self._translated(record)
                if translated is None or line.get("--exec") == EXEC_FAILING.format(record.offset):
                    return replace(queue, fails=True, commit_max=record.offset)
                queue.due.append(translated)
            queue.commit_min = record.offset + 1
            if str(len(queue.due)) == line.get("--num-per-partition"):
                later = (each for each in selection.visible(line, log) if each.offset > record.offset)
                unread = [each.offset for each in later if selection.passes_filters(line, each)]
                return replace(queue, is_full=True, commit_max=min([queue.commit_max, *unread]))
        if behind and not any(behind):
            raise Unspecified("whether a read waits for records that it would reject")
        return replace(queue, is_blocked=bool(behind))

    def _translated(self, record: Record) -> Record | None:
        """Return None if the command fails."""
        if not (command := self._line.get("--translate")) or record.value is None:
            return record
        if command == TRANSLATE_FAILING:
            return None if b"error" in record.value else replace(record, value=b"fine")
        return replace(record, value={TRANSLATE_TO_UPPER: record.value.upper()}[command])

    def _status_after_all_records(self) -> int:
        """Return the status of a read that has printed everything due, unless `-n` or a failure ended it."""
        line, queues = self._line, self._queues.values()
        if self._refusal or self._stops_at_gap or self._fails:
            return self._refusal or 1
        if self._limit and self.due_count >= self._limit:
            return int(bool(self._gaps))
        if any(queue.is_blocked for queue in queues):
            if self._gaps:
                raise Unspecified("which of two statuses wins")
            if not (self._has_end or line.get("--idle-timeout")):
                raise Unspecified("the read has no end")
            if not line.get("--timeout"):
                raise WaitsForTransaction
            return 3
        if self._has_end or all(queue.is_full for queue in queues):
            return int(bool(self._gaps))
        if not line.get("--idle-timeout"):
            raise Unspecified("the read has no end")
        if self._limit and self._gaps:
            raise Unspecified("which of two statuses wins")
        return 3 if self._limit else int(bool(self._gaps))

    def check(self, observed: Observed) -> list[Record]:
        """Return the printed records in their order. Raises `Disagreement`."""
        objections = []
        for counts, printed in self._merges(self._normalized(observed.stdout)).items():
            taken = dict(zip(self._queues, counts, strict=True))
            objection = self._objection_to_end(taken, observed) or self._objection_to_commits(taken, observed)
            if not objection:
                return printed
            objections.append(objection)
        raise Disagreement(objections[0])

    def _normalized(self, stdout: bytes) -> bytes:
        if self._format not in formats.JSON_FORMATS:
            return stdout
        is_pretty = self._line.is_set("--pretty-print", default=True)
        try:
            return formats.normalize(stdout, is_indented=self._format == "json" and is_pretty)
        except ValueError as error:
            raise Disagreement(f"malformed JSON: {error}") from None

    def _render(self, record: Record, log: Log, counter: int) -> bytes:
        text = formats.render(self._format, record, log, counter, meta_only=self._line.is_set("--meta-only"))
        if self._line.get("--exec") == EXEC_WITH_NAMES:
            return f"{record.topic}/{record.partition}/{record.offset} ".encode() + text
        return text

    def _merges(self, output: bytes) -> dict[tuple[int, ...], list[Record]]:
        """Return each way to produce `output`, by the number of records that it takes from each queue."""
        queues = list(self._queues.values())
        merges, frontier = {}, {(0,) * len(queues): (0, [])}
        while frontier:
            last, frontier = frontier, {}
            for counts, (position, printed) in last.items():
                if position == len(output):
                    merges[counts] = printed
                for index, (queue, count) in enumerate(zip(queues, counts, strict=True)):
                    for record in queue.due[count : count + 1]:
                        text = self._render(record, queue.log, len(printed) + 1)
                        if output.startswith(text, position):
                            advanced = (*counts[:index], count + 1, *counts[index + 1 :])
                            frontier[advanced] = (position + len(text), [*printed, record])
        if merges:
            return merges
        counts, (position, printed) = next(iter(last.items()))
        expected = [
            f"\n  {_name(record)}: {self._render(record, queue.log, len(printed) + 1)!r}"
            for queue, count in zip(queues, counts, strict=True)
            for record in queue.due[count : count + 1]
        ]
        raise Disagreement(
            f"after {len(printed)} right records, the output continues with {output[position:][:300]!r}\n"
            f"expected {'one of:' if expected else 'its end'}{''.join(expected)}"
        )

    def _objection_to_end(self, taken: dict[Place, int], observed: Observed) -> str | None:
        count, status = sum(taken.values()), self._final_status
        unread = [each for at, queue in self._queues.items() for each in queue.due[taken[at] :][:1]]
        blocked = {open_transaction_id(at[0]) for at, queue in self._queues.items() if queue.is_blocked}
        has_failed = any(queue.fails and taken[at] == len(queue.due) for at, queue in self._queues.items())
        if self._limit and count > self._limit:
            return f"printed {count} records, more than -n"
        if count == self._limit:
            status = int(bool(self._gaps))
        elif unread and not (
            has_failed or self._stops_at_gap or (status == 3 and self._line.get("--timeout"))
        ):
            return f"after {count} right records, these are missing: {', '.join(map(_name, unread))}"
        if observed.status != status:
            return f"the status is {observed.status}, expected {status}"
        if status == 3 and blocked and not any(name in observed.stderr for name in blocked):
            return f"stderr does not name the transaction {' or '.join(sorted(blocked))}"
        if self._gaps and not self._refusal and "deleted" not in observed.stderr:
            return "stderr does not mention the deleted records"
        return None

    def _objection_to_commits(self, taken: dict[Place, int], observed: Observed) -> str | None:
        is_complete = not (
            sum(taken.values()) == self._limit or self._fails or self._stops_at_gap or observed.status == 3
        )
        for place in sorted({*self._commits, *observed.commits, *self._queues}):
            before, after = self._commits.get(place), observed.commits.get(place)
            if place not in self._queues or not self._line.get("--group"):
                if after != before:
                    return f"the commit of {place} changed from {before} to {after}"
                continue
            queue, count = self._queues[place], taken[place]
            handled = max(queue.due[count - 1].offset + 1 if count else 0, is_complete * queue.commit_min)
            if after == before and not handled and place not in self._gaps:
                continue
            low = max(handled, queue.first)
            high = queue.due[count].offset if count < len(queue.due) else queue.commit_max
            if after is None or not low <= after <= high:
                return f"the commit of {place} went from {before} to {after}, expected {low} to {high}"
        return None


def _name(record: Record) -> str:
    return f"{record.topic}/{record.partition} offset {record.offset}"
