"""Log line formatting, escaping and rate limiting."""

import errno
import logging
import traceback

from engine.base.logs import BURST, DUPLICATE_WINDOW_S, WINDOW_S, LineFormatter, LineHandler, RateLimit


def record(message, *args, created=1000.0, level=logging.INFO, exc_info=None):
    entry = logging.LogRecord("engine.net", level, "f.py", 1, message, args, exc_info)
    entry.created, entry.msecs = created, (created % 1) * 1000
    return entry


def test_record_is_formatted_as_one_line():
    line = LineFormatter().format(record("closed %s", "x", created=1.25))
    assert line == "1970-01-01T00:00:01.250Z INFO  engine.net - closed x"


def test_control_characters_are_escaped():
    line = LineFormatter().format(record("client id %s", "a\n2026-01-01T00:00:00Z ERROR \x1b[31m\x7f\x85"))
    assert "\n" not in line
    assert "\x1b" not in line
    assert "\\x0a" in line


def test_long_messages_are_cut():
    assert len(LineFormatter().format(record("x" * 100_000))) < 10_000


def test_a_traceback_follows_indented():
    try:
        raise ValueError("no")
    except ValueError as error:
        line = LineFormatter().format(record("failed", exc_info=(type(error), error, error.__traceback__)))
    assert all(part.startswith("    ") for part in line.split("\n")[1:])


def test_suppressed_repeats_are_counted_and_reported():
    limit = RateLimit()
    passed = sum(limit.filter(record("same %d", number)) for number in range(BURST + 30))
    assert passed == BURST
    assert limit.filter(record("other"))
    late = record("same %d", 7, created=1000.0 + WINDOW_S)
    assert limit.filter(late)
    assert late.getMessage() == "same 7 (30 similar messages suppressed)"
    assert limit.filter(record("same %d", 1, level=logging.CRITICAL))


def test_identical_warning_is_logged_once_a_minute():
    limit = RateLimit()
    records = [
        record("node %d refused", 2, created=1000.0 + tick / 12, level=logging.WARNING)
        for tick in range(12 * 121)
    ]
    passed = [entry.getMessage() for entry in records if limit.filter(entry)]
    assert passed == [
        "node 2 refused",
        *["node 2 refused (repeated 719 more times)"] * 2,
    ]
    assert limit.filter(record("node %d refused", 3, created=1001.0, level=logging.WARNING))
    assert limit.filter(
        record("%d", "no number", level=logging.WARNING)
    )  # the handler reports the formatting error
    assert DUPLICATE_WINDOW_S == 60


class Lines:
    def __init__(self):
        self.lines = []

    def write(self, line):
        self.lines.append(line)


def test_formatting_failure_is_logged():
    writer = Lines()
    handler = LineHandler(writer)
    handler.setFormatter(LineFormatter())
    handler.handle(record("%d", "no number"))
    handler.handle(record("fine"))
    assert "could not be formatted" in writer.lines[0]
    assert writer.lines[1].endswith("fine")


def test_an_error_is_logged_when_its_traceback_cannot_be_formatted(monkeypatch):
    def import_without_file_descriptors(*_, **__):
        raise OSError(errno.EMFILE, "Too many open files")

    failure = record("cannot accept", exc_info=(KeyError, KeyError("a\nb"), None))
    with monkeypatch.context() as patch:
        patch.setattr(traceback, "print_exception", import_without_file_descriptors)
        line = LineFormatter().format(failure)
    assert line.endswith(
        "cannot accept\n    KeyError('a\\nb') (no traceback: [Errno 24] Too many open files)"
    )
