"""Logging to stderr: one line per event, with fixed fields and bounded length and rate.

    2026-11-20T15:43:25.123Z WARN  engine.net - 10.0.0.7:51234 closed: idle for 600 s

Control characters are escaped, so untrusted text cannot forge a line. A message template is suppressed after `BURST` events in
`WINDOW_S`, and an identical warning for `DUPLICATE_WINDOW_S`, so a retrying peer costs one line a minute. The next such line reports the
suppressed count. Writing never blocks (`line_writer`).
"""

import logging
import time

from engine.base.line_writer import STDERR, LineWriter
from engine.base.logger_names import logger_named
from engine.base.repeated_warnings import RepeatedWarnings

BURST = 20
WINDOW_S = 10.0
DUPLICATE_WINDOW_S = 60.0
LINE_CHARS_MAX = 8_192
TEMPLATES_MAX = 512
TRACE = 5

_NAMES = {
    logging.CRITICAL: "FATAL",
    logging.ERROR: "ERROR",
    logging.WARNING: "WARN ",
    logging.INFO: "INFO ",
    logging.DEBUG: "DEBUG",
    TRACE: "TRACE",
}
LEVELS = {
    "error": logging.ERROR,
    "warn": logging.WARNING,
    "info": logging.INFO,
    "debug": logging.DEBUG,
    "trace": TRACE,
}
"""Log levels by their configuration names."""


def level_name(level: int) -> str:
    """Return the name of the least severe level that is logged at `level`."""
    return next((name for name, number in LEVELS.items() if number <= level), "trace")


_ESCAPES = {code: f"\\x{code:02x}" for code in (*range(32), 127, *range(0x80, 0xA0))}


class LineFormatter(logging.Formatter):
    """Formats an event as one line, followed by its indented traceback."""

    def format(self, record: logging.LogRecord) -> str:
        moment = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(record.created))
        level = _NAMES.get(record.levelno, record.levelname)
        message = record.getMessage().translate(_ESCAPES)
        if len(message) > LINE_CHARS_MAX:
            message = message[:LINE_CHARS_MAX] + "…"
        line = f"{moment}.{int(record.msecs):03d}Z {level} {record.name} - {message}"
        if record.exc_info:
            try:
                trace = self.formatException(record.exc_info)
            except (
                OSError,
                ImportError,
            ) as error:  # `traceback` imports lazily, which needs a file descriptor
                trace = f"{record.exc_info[1]!r} (no traceback: {error})"
            line += "".join(f"\n    {part.translate(_ESCAPES)}" for part in trace.split("\n"))
        return line


class _Windows:
    """Counts events by key and allows `burst` of them per `window_s`."""

    def __init__(self, burst: int, window_s: float) -> None:
        self._burst = burst
        self._window_s = window_s
        self._seen: dict[tuple[str, ...], tuple[float, int]] = {}
        """Per key, the start of its window and its event count."""

    def suppressed(self, key: tuple[str, ...], now: float) -> int | None:
        """Count an event. Return None to suppress it, otherwise the number suppressed in the previous window."""
        started, count = self._seen.get(key, (0.0, 0))
        if count and now - started < self._window_s:
            self._seen[key] = (started, count + 1)
            return 0 if count < self._burst else None
        if len(self._seen) >= TEMPLATES_MAX:
            self._seen.clear()
        self._seen[key] = (now, 1)
        return max(count - self._burst, 0)


class RateLimit(logging.Filter):
    """Suppresses repeated messages."""

    def __init__(self) -> None:
        super().__init__()
        self._templates = _Windows(BURST, WINDOW_S)
        self._warnings = _Windows(1, DUPLICATE_WINDOW_S)

    def filter(self, record: logging.LogRecord) -> bool:
        """Return whether to log the record."""
        if record.levelno >= logging.CRITICAL:
            return True
        try:
            text = record.getMessage()
        except TypeError, ValueError:
            return True  # the handler reports it
        repeated: int | None = 0
        if record.levelno >= logging.WARNING:
            cause = record.exc_info[1] if record.exc_info else None
            repeated = self._warnings.suppressed((record.name, text, repr(cause)), record.created)
            if repeated is None:
                return False
        similar = self._templates.suppressed((record.name, str(record.msg)), record.created)
        if similar is None:
            return False
        if repeated or similar:
            count = (
                f"repeated {repeated} more times" if repeated else f"{similar} similar messages suppressed"
            )
            record.msg, record.args = f"{text} ({count})", ()
        return True


class LineHandler(logging.Handler):
    """Passes formatted lines to a `LineWriter`."""

    def __init__(self, writer: LineWriter) -> None:
        super().__init__()
        self._writer = writer

    def emit(self, record: logging.LogRecord) -> None:
        """Queue the line. A formatting error is logged instead of raised."""
        try:
            line = self.format(record)
        except (TypeError, ValueError) as error:
            line = f"a log line of {record.name} could not be formatted: {error!r} in {record.msg!r}"
        self._writer.write(line)


def set_up_logs(level: str, logger_levels: dict[str, str]) -> None:
    """Send all loggers to stderr; `logger_levels` holds exceptions by logger name (``engine.`` may be left out)."""
    logging.addLevelName(TRACE, "TRACE")
    logging.logThreads = logging.logProcesses = logging.logMultiprocessing = False
    handler = LineHandler(STDERR)
    handler.setFormatter(LineFormatter())
    handler.addFilter(RateLimit())
    root = logging.getLogger()
    root.handlers[:] = [RepeatedWarnings(), handler]  # first, because the rate limit rewrites messages
    root.setLevel(logging.WARNING)
    logging.getLogger("engine").setLevel(LEVELS[level])
    for name, logger_level in logger_levels.items():
        logger_named(name).setLevel(LEVELS[logger_level])
