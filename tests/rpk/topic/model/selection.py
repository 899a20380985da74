"""Which records of a partition a command line asks for: its range and its filters."""

import re
from dataclasses import dataclass
from datetime import datetime

from tests.rpk.topic.model.flags import CommandLine
from tests.rpk.topic.model.logs import Log, Record

_TIME = r"\d+|[\d-]+T[\d:]{8}(?:Z|[+-]\d\d:\d\d)"


@dataclass(frozen=True)
class Span:
    """The offsets from `first` up to `stop`, and of those the timestamps in `times`."""

    first: int
    stop: int
    times: range | None = None

    def covers(self, record: Record) -> bool:
        return self.first <= record.offset < self.stop

    def is_in_time(self, record: Record) -> bool:
        return self.times is None or record.timestamp in self.times


def visible(line: CommandLine, log: Log) -> list[Record]:
    """Return the records that exist for this reader, including those behind an open transaction."""
    wants_all = not line.is_set("--read-committed", default=True)
    return [record for record in log.records if wants_all or record.fate == "committed"]


def bounds(line: CommandLine) -> tuple[str, str | None]:
    """Return the start and the end of `--offset`. A time keeps its `@`."""
    text = line.get("--offset", "start")
    start, end = re.fullmatch(rf"(@(?:{_TIME})|[^:@]*)(?::(.+))?", text).groups()
    if tail := line.get("--tail"):
        start = f"-{tail}"
    return start or "start", end


def span(line: CommandLine, log: Log) -> Span:
    start, end = bounds(line)
    records = visible(line, log)
    if start.startswith("@"):
        return _time_span(line, log, _milliseconds(start[1:]), end)
    if start in ("start", "end"):
        is_stable = end is None and line.is_set("--read-committed", default=True)
        first = log.start if start == "start" else log.stable_end if is_stable else log.end
    elif start.startswith("+"):
        first = log.start + int(start)
    elif start.startswith("-"):
        first = next((record.offset for record in records[int(start) :]), log.end)
    else:
        first = max(int(start), log.start)
    return Span(first, log.end if end in (None, "end") else min(int(end), log.end))


def _time_span(line: CommandLine, log: Log, since: int, end: str | None) -> Span:
    def first_at(time: int) -> int:
        return next((record.offset for record in visible(line, log) if record.timestamp >= time), log.end)

    if end in (None, "end"):
        return Span(first_at(since), log.end)
    until = _milliseconds(end)
    stop = log.end if line.is_set("--full-scan", default=True) else first_at(until)
    return Span(log.start, stop, range(since, until))


def _milliseconds(time: str) -> int:
    return 1000 * (int(time) if time.isdigit() else int(datetime.fromisoformat(time).timestamp()))


def passes_filters(line: CommandLine, record: Record) -> bool:
    for flag, data in (("--filter-key", record.key), ("--filter-value", record.value)):
        if line.every(flag) and not any(matches_glob(glob, data) for glob in line.every(flag)):
            return False
    for name, _, glob in (each.partition("=") for each in line.every("--filter-header")):
        if not any(matches_glob(glob, value) for value in _headers(record, name)):
            return False
    return all(_matches_grep(each, record) for each in line.every("--grep"))


def matches_glob(glob: str, data: bytes | None) -> bool:
    if data is None:
        return False
    text = data.decode(errors="surrogateescape")  # a byte that is not UTF-8 counts as one character
    ends = {0}  # the lengths of the prefixes of `text` that the tokens so far can match
    for token in re.findall(r"\[[^]]+\]|.", glob, re.S):
        if token == "*":
            ends = set(range(min(ends), len(text) + 1)) if ends else ends
        else:
            ends = {end + 1 for end in ends if end < len(text) and _matches_character(token, text[end])}
    return len(text) in ends


def _matches_character(token: str, character: str) -> bool:
    if len(token) == 1:
        return token in ("?", character)
    members = re.findall(r"(.)(?:-(.))?", token[1:-1].removeprefix("!"))
    return any(low <= character <= (high or low) for low, high in members) != token.startswith("[!")


def _matches_grep(spec: str, record: Record) -> bool:
    part, _, pattern = spec.removeprefix("!").partition(":")
    if part == "h":
        name, _, pattern = pattern.partition("=")
        candidates = _headers(record, name)
    else:
        candidates = [record.key if part == "k" else record.value]
    is_found = any(re.search(pattern.encode(), data) for data in candidates if data is not None)
    return is_found != spec.startswith("!")


def _headers(record: Record, name: str) -> list[bytes | None]:
    return [value for each, value in record.headers if each == name]
