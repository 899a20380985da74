"""Log levels that are changed at run time, usually for a limited period."""

import asyncio
import logging
from typing import NamedTuple

from engine.base.errors import ChangeRefused
from engine.base.logger_names import LOGGERS, logger_named
from engine.base.logs import LEVELS, level_name

_ALIASES = {
    "root": "engine",
    "admin_api_server": "admin",
    "cluster": "controller",
    "kafka/client": "client",
    "main": "node",
    "offset_translator": "raft",
    "storage-gc": "storage",
}
"""Maps Redpanda's logger names to this broker's."""
_VERBOSE = frozenset({"debug", "trace"})


class LogLevel(NamedTuple):
    """A logger's level, and the seconds until it expires (0: never)."""

    level: str
    seconds_left: int


class LogLevels:
    """Changes log levels; on expiry, the level before the first change returns. Methods raise `ChangeRefused`."""

    def __init__(self, verbose_seconds_max: int | None) -> None:
        """`verbose_seconds_max` limits how long debug and trace stay on (`verbose_logging_timeout_sec_max`)."""
        self._verbose_seconds_max = verbose_seconds_max
        self._original_levels: dict[logging.Logger, int] = {}
        self._timers: dict[logging.Logger, asyncio.TimerHandle] = {}

    def get(self, name: str) -> LogLevel:
        """Return a logger's effective level."""
        logger = _logger(name)
        timer = self._timers.get(logger)
        left = 0 if timer is None else max(int(timer.when() - asyncio.get_running_loop().time()), 1)
        return LogLevel(level_name(logger.getEffectiveLevel()), left)

    def set(self, name: str, level: str, seconds: int, *, force: bool) -> LogLevel:
        """Set a level for `seconds`, or with 0 until the next change. `force` lifts the limit on verbose levels."""
        logger = _logger(name)
        if level not in LEVELS:
            raise ChangeRefused(400, f"unknown log level {level[:50]!r}: use one of {', '.join(LEVELS)}")
        limit = self._verbose_seconds_max
        if limit is not None and level in _VERBOSE and not force and not 0 < seconds <= limit:
            seconds = limit
        if (timer := self._timers.pop(logger, None)) is not None:
            timer.cancel()
        self._original_levels.setdefault(logger, logger.level)
        logger.setLevel(LEVELS[level])
        if seconds:
            self._timers[logger] = asyncio.get_running_loop().call_later(seconds, self._expire, logger)
        else:
            del self._original_levels[logger]
        return self.get(name)

    def _expire(self, logger: logging.Logger) -> None:
        del self._timers[logger]
        logger.setLevel(self._original_levels.pop(logger))


def _logger(name: str) -> logging.Logger:
    short = _ALIASES.get(name, name.removeprefix("engine."))
    loaded = [
        each.removeprefix("engine.")
        for each in list(logging.root.manager.loggerDict)
        if each.startswith("engine.")
    ]
    if not any(f"{each}.".startswith(f"{short}.") for each in (*LOGGERS, *loaded)):
        raise ChangeRefused(400, f"unknown logger {name[:100]!r}: use one of {', '.join(LOGGERS)}")
    return logger_named(short)
