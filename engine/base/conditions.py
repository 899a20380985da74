"""The broker's table of active conditions: problems that it has now, each with its cause and fix (ADR 55).

Code that rejects requests because of a limit or setting, retries without progress or would log a lasting
warning declares a `Kind` next to that code, and calls its `report` and `clear`. The log, the metrics and
the Admin API only read the table. Like logging, it is global to the process and safe to use from any thread.
"""

import logging
import threading
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from typing import Literal, NamedTuple

SUBJECTS_MAX = 32
"""Conditions kept for each kind. Further subjects are counted under `OTHERS`."""
OTHERS = "(others)"
TEXT_CHARS_MAX = 500
FIX_CHARS_MAX = 1_000
RECENT_S = 120.0
"""The usual `Kind.expires_s` for rejected requests."""
LOG_AGAIN_S = 60.0
FROM_TABLE = "from_condition_table"
"""The attribute that marks the table's own log records."""

Resource = Literal["cluster", "topic", "group", "transactional_id"]


@dataclass(frozen=True, slots=True, kw_only=True)
class Kind:
    """One kind of problem. `summary` and `fix` may contain ``{subject}``."""

    name: str
    """A stable identifier in snake case, for scripts and metric labels."""
    area: str
    """The AREA column of `rpk doctor`, such as disk, limits, login or groups."""
    summary: str
    """The problem in one line. Equal summaries from several brokers are shown once."""
    fix: str
    """The next step, as a command if there is one."""
    logger: logging.Logger
    critical: bool = False
    """Whether the cluster fails to serve valid requests or risks data. One client's mistake is not critical."""
    resource: Resource = "cluster"
    """The type of resource that the subject names. A caller needs the DESCRIBE permission on it."""
    after_s: float = 0.0
    """How long reports must continue before the condition is active, for problems that a restart causes briefly."""
    expires_s: float | None = None
    """The condition ends this long after its last report. None: only `clear` ends it."""
    explains: tuple[str, ...] = ()
    """The `unhealthy_reasons` of the health overview, and the other kinds, that this problem causes."""
    log_level: int = logging.WARNING
    is_about_broker: bool = False
    """Whether the subject is a node id."""

    def report(self, subject: str, cause: str, *, fix: str | None = None, group: str = "") -> None:
        """Record an occurrence. `subject` is empty for the whole broker; `cause` must not contain secrets.

        `group` is the consumer group that was refused, if the subject does not name it.
        """
        TABLE.report(self, subject, cause, fix, group)

    def clear(self, subject: str | None = None) -> None:
        """End the condition for `subject`, or for all subjects. It costs two lookups if there is none."""
        TABLE.clear(self, subject)


class Condition(NamedTuple):
    """An active condition. Its times are seconds before now, so that they do not depend on the wall clock."""

    kind: Kind
    subject: str
    summary: str
    cause: str
    fix: str
    age_s: float
    idle_s: float
    """The time since the last report."""
    occurrences: int
    group: str = ""


@dataclass(slots=True)
class _Entry:
    kind: Kind
    first_s: float
    last_s: float
    cause: str = ""
    fix: str | None = None
    group: str = ""
    occurrences: int = 0
    logged_s: float | None = None

    def has_expired(self, now: float) -> bool:
        return self.kind.expires_s is not None and now - self.last_s > self.kind.expires_s

    def is_active(self, now: float) -> bool:
        # A condition that expires has lasted only until its last report.
        until = now if self.kind.expires_s is None else self.last_s
        return until - self.first_s >= self.kind.after_s

    def describe(self, subject: str, now: float) -> Condition:
        kind = self.kind
        return Condition(
            kind=kind,
            subject=subject,
            summary=kind.summary.replace("{subject}", subject),
            cause=self.cause,
            fix=kind.fix.replace("{subject}", subject) if self.fix is None else self.fix,
            age_s=now - self.first_s,
            idle_s=now - self.last_s,
            occurrences=self.occurrences,
            group=self.group,
        )


class ConditionTable:
    """Conditions by kind and subject. It holds at most `SUBJECTS_MAX` + 1 of each kind."""

    def __init__(self, monotonic: Callable[[], float] = time.monotonic) -> None:
        self._monotonic = monotonic
        # The garbage collector can run a finalizer that logs a warning, and so reports, in the middle of any
        # method. The lock is therefore reentrant, and loops iterate over copies.
        self._lock = threading.RLock()
        self._kinds: dict[str, dict[str, _Entry]] = {}

    def report(self, kind: Kind, subject: str, cause: str, fix: str | None = None, group: str = "") -> None:
        """Record an occurrence, and log an active condition at most every `LOG_AGAIN_S` unless its fix changes."""
        now, subject = self._monotonic(), subject[:TEXT_CHARS_MAX]
        with self._lock:
            entries = self._kinds.setdefault(kind.name, {})
            if subject not in entries and len(entries) >= SUBJECTS_MAX:
                _drop_expired(entries, now)
                if len(entries) >= SUBJECTS_MAX:
                    subject = OTHERS
            entry = entries.get(subject)
            if entry is None or entry.has_expired(now):
                entry = entries[subject] = _Entry(kind, now, now)
            if fix is not None and len(fix) > FIX_CHARS_MAX:
                fix = None  # a command that is cut short could name another resource
            is_due = entry.logged_s is None or now - entry.logged_s >= LOG_AGAIN_S or fix != entry.fix
            entry.last_s, entry.cause, entry.fix = now, cause[:TEXT_CHARS_MAX], fix
            entry.group = group[:TEXT_CHARS_MAX]
            entry.occurrences += 1
            if not (is_due and entry.is_active(now)):
                return
            entry.logged_s = now
            condition = entry.describe(subject, now)
        # The template includes the kind because the log's rate limit is per template.
        template = f"%s: %s; %s [{kind.name}]"
        texts = condition.summary, condition.cause, condition.fix
        kind.logger.log(kind.log_level, template, *texts, extra={FROM_TABLE: True})

    def clear(self, kind: Kind, subject: str | None = None) -> None:
        """End the condition for `subject`, or for all subjects. `OTHERS` ends with the last named subject."""
        entries = self._kinds.get(kind.name)
        if not entries:
            return
        now = self._monotonic()
        with self._lock:
            names = list(entries) if subject is None else [subject[:TEXT_CHARS_MAX]]
            ended = [(name, entries.pop(name)) for name in names if name in entries]
            if entries.keys() == {OTHERS}:
                ended.append((OTHERS, entries.pop(OTHERS)))
        for name, entry in ended:
            if entry.logged_s is not None and not entry.has_expired(now):
                kind.logger.info("resolved: %s [%s]", entry.describe(name, now).summary, kind.name)

    def forget(self, resource: Resource, name: str) -> None:
        """End every condition of a resource that was deleted."""
        with self._lock:
            for entries in list(self._kinds.values()):
                if name in entries and entries[name].kind.resource == resource:
                    del entries[name]

    def reset(self) -> None:
        """Remove all conditions without logging."""
        with self._lock:
            self._kinds.clear()

    def active(self) -> list[Condition]:
        """Return the active conditions: critical ones first, then the oldest."""
        now = self._monotonic()
        with self._lock:
            for entries in list(self._kinds.values()):
                _drop_expired(entries, now)
            conditions = [
                entry.describe(subject, now)
                for entries in list(self._kinds.values())
                for subject, entry in entries.copy().items()
                if entry.is_active(now)
            ]
        return sorted(conditions, key=lambda condition: (not condition.kind.critical, -condition.age_s))

    def counts(self) -> Counter[tuple[str, str]]:
        """Count the active conditions by kind and severity."""
        return Counter((each.kind.name, severity(each.kind)) for each in self.active())


def severity(kind: Kind) -> str:
    """Return the kind's severity as the Admin API and the metrics name it."""
    return "critical" if kind.critical else "warning"


def _drop_expired(entries: dict[str, _Entry], now: float) -> None:
    for subject, entry in entries.copy().items():
        if entry.has_expired(now):
            entries.pop(subject, None)


TABLE = ConditionTable()
