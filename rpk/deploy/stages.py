"""Progress and timing of the stages of a deployment."""

import time
from collections.abc import Callable, Mapping, Sequence

from rpk.config.run import Run
from rpk.out.errors import RpkError
from rpk.out.progress import Progress
from rpk.out.tables import ADDED, UNCHANGED, Column, Table

Step = tuple[str, Callable[[], object]]

RESUME_HINT = "run the same command again to resume"


class Stages:
    """Runs the stages of a deployment and reports the duration of each."""

    def __init__(self, run: Run) -> None:
        self._run = run
        self._times: list[tuple[str, float]] = []
        self._progress: Progress | None = None
        self._done = 0

    def do_all(self, title: str, steps: Sequence[Step], hint: str = RESUME_HINT) -> None:
        """Run stages in order, with a progress bar on a terminal. Print `hint` if one fails."""
        self._done = 0
        try:
            with Progress(self._run.out, title, total=len(steps), plain=False) as self._progress:
                for name, step in steps:
                    self.do(name, step)
        except RpkError, KeyboardInterrupt:
            self._run.out.notice(f"stopped; {hint}")
            raise
        finally:
            self._progress = None

    def do[T](self, name: str, stage: Callable[[], T]) -> T:
        """Run and time one stage, and return its result."""
        started_s = time.monotonic()
        if self._progress is not None:
            self._progress.update(self._done, name)
        with self._run.out.working(name):
            result = stage()
        self._done += 1
        seconds = time.monotonic() - started_s
        self._times.append((name, seconds))
        self._run.out.notice(f"{name}: {seconds:.1f} s")
        return result

    @property
    def total_s(self) -> float:
        """The combined duration of the completed stages."""
        return sum(seconds for _, seconds in self._times)

    def as_json(self) -> list[dict[str, object]]:
        """Return the `stages` field of a command's output."""
        return [{"stage": name, "seconds": round(seconds, 1)} for name, seconds in self._times]


def plan_table(rows: Sequence[Mapping[str, object]]) -> Table:
    """Return the table of a dry run, with a column for each key of the rows."""
    return Table([Column(key.upper(), key) for key in rows[0]], rows, sign=_sign)


def _sign(row: Mapping[str, object]) -> str:
    return UNCHANGED if str(row["does"]).startswith("nothing") else ADDED
