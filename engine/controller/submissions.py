"""Collects the controller commands that one client request causes, for the audit log."""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass

from engine.controller.decisions.commands import Command
from engine.controller.decisions.decision import Decision


@dataclass(slots=True)
class Submission:
    """A command and its result."""

    command: Command
    is_dry_run: bool = False
    decision: Decision | None = None
    """None if the controller did not respond, in which case the command may have been executed."""


@dataclass(slots=True)
class _Collector:
    submissions: list[Submission] | None


_collector: ContextVar[_Collector | None] = ContextVar("submissions", default=None)


@contextmanager
def collect_submissions() -> Iterator[list[Submission]]:
    """Yield the list that receives the enclosed code's commands."""
    submissions: list[Submission] = []
    collector = _Collector(submissions)
    token = _collector.set(collector)
    try:
        yield submissions
    finally:
        collector.submissions = None  # a task that the request started may outlive it
        _collector.reset(token)


def record_submission(submission: Submission) -> None:
    """Add a command to the current request's list, if that request is audited."""
    if (collector := _collector.get()) is not None and collector.submissions is not None:
        collector.submissions.append(submission)
