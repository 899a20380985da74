"""Maps certificate subjects, token claims and Kerberos principals to user names, by the operator's rules.

Rules with regular expressions run in a worker process (`name_worker`), which is killed if a match takes too long. Results are cached.
"""

import asyncio
import logging
from collections.abc import Sequence

from engine.base.bounded import BoundedDict
from engine.base.tasks import BackgroundTask, settle, shielded
from engine.base.worker import Worker, WorkerFailed
from engine.config.name_rules import name_rules

logger = logging.getLogger(__name__)

NAME_SECONDS_MAX = 1.0
"""Time limit for mapping one name."""
CACHE_SIZE_MAX = 10_000
"""Number of cached names."""


class MappedNames:
    """The mapping rules of one cluster property. Loop thread only."""

    def __init__(self, setting: str, rules: Sequence[str] = ()) -> None:
        self._setting = setting
        self._rules = tuple(rules)
        self._parsed = name_rules(setting, rules)
        self._cache: dict[str, str | None] = BoundedDict(CACHE_SIZE_MAX)
        self._waiting: dict[str, asyncio.Future[str | None]] = {}
        self._task = BackgroundTask(self._map_waiting)
        self._worker = Worker("engine.security.name_worker")
        self._closed = False

    def apply(self, rules: Sequence[str]) -> None:
        """Replace the rules; connected clients keep their principals. Raises ValueError for invalid rules."""
        if tuple(rules) != self._rules:
            self._parsed = name_rules(self._setting, rules)
            self._rules = tuple(rules)
            self._cache.clear()

    async def user(self, name: str) -> str | None:
        """Return the user that `name` maps to, or None if no rule matches."""
        if self._parsed.is_regex_free:
            return self._parsed.user(name)
        if name in self._cache:
            return self._cache[name]
        future = self._waiting.get(name)
        if future is None:
            future = self._waiting[name] = asyncio.get_running_loop().create_future()
        self._task.start()
        return await shielded(future)

    async def close(self) -> None:
        """Stop the worker process."""
        self._closed = True
        await self._task.stop()
        await self._worker.close()

    async def _map_waiting(self) -> None:
        """Map one name at a time, so that a timeout fails only the name that caused it."""
        while self._waiting and not self._closed:
            rules, name = self._rules, next(iter(self._waiting))
            request = {"setting": self._setting, "rules": rules, "name": name}
            try:
                user = (await self._worker.send_request(request, timeout_s=NAME_SECONDS_MAX)).head["user"]
            except WorkerFailed as error:
                logger.error(
                    "%s: cannot map %s, so authentication fails: %s; simplify any slow regular expression",
                    self._setting,
                    name[:300],
                    error,
                )
                user = None
            self._resolve(rules, name, user)

    def _resolve(self, rules: tuple[str, ...], name: str, user: str | None) -> None:
        future = self._waiting.pop(name, None)
        if future is not None:
            settle(future, user)
        if rules == self._rules:
            self._cache[name] = user
