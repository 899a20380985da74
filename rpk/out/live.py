"""The status line that rich redraws on a terminal while a command runs. Imported only when it is shown."""

from collections.abc import Callable, Iterable
from contextlib import suppress
from datetime import timedelta
from typing import TextIO

from rich.console import Console, RenderableType
from rich.progress import BarColumn, Progress, SpinnerColumn, Task
from rich.segment import Segment, Segments
from rich.table import Table
from rich.text import Text

from rpk.out.sizes import human_size
from rpk.out.wrapping import cells, wrap

BYTES = "bytes"
REDRAWS_PER_S = 5
RATE_WINDOW_S = 600.0
"""The window for computing the rate. rich also limits it to 1,000 samples."""
_BAR_WIDTH_MIN, _BAR_WIDTH_MAX = 8, 30


class _Console(Console):
    def show_cursor(self, show: bool = True) -> bool:  # noqa: FBT001, FBT002 - rich's signature
        """Never hide the cursor: after SIGTERM, Ctrl-Z or a second Ctrl-C nothing could show it again."""
        return False


class LiveLine(Progress):
    """A status line with a spinner and description and, when known, a bar, count, rate and remaining time."""

    def __init__(
        self, stream: TextIO, description: str, *, width: Callable[[], int], colour: bool, unit: str = ""
    ) -> None:
        self.description = description
        self._width = width
        self._unit = unit
        self._note = ""
        self._counted = False
        self._spinner = SpinnerColumn()
        super().__init__(
            console=_Console(
                file=stream,
                force_terminal=True,
                force_interactive=True,
                color_system="standard" if colour else None,
                no_color=not colour,
            ),
            refresh_per_second=REDRAWS_PER_S,
            speed_estimate_period=RATE_WINDOW_S,
            transient=True,
            # stdout carries data; rich.status.Status would send it to this console.
            redirect_stdout=False,
            redirect_stderr=False,
        )
        self.add_task("count", total=None)
        self.add_task("share", total=None)

    def report(self, done: int | None, total: int | None, share: float | None, note: str) -> None:
        """Record progress: `done` of `total` units, and the completed fraction `share` of the whole operation."""
        self._note = note
        self._counted = done is not None
        for task, completed, task_total in zip(self.tasks, (done, share), (total, 1.0), strict=True):
            if completed is not None:
                self.update(task.id, total=task_total)
                # Unlike `update`, this also records that nothing has moved, so the rate falls during a stall.
                self.advance(task.id, completed - task.completed)

    def write_above(self, text: str) -> None:
        """Print finished lines above this one."""
        self.console.print(Segments([Segment(text)]), crop=False, end="")

    def close(self) -> None:
        """Remove the line."""
        with suppress(OSError, ValueError):  # the terminal is gone; the command continues
            self.stop()

    def get_renderables(self) -> Iterable[RenderableType]:
        """Render the line. On a narrow terminal, drop the bar first and then shorten the description."""
        if len(self.tasks) < 2:
            return
        count, share = self.tasks
        self.console.width = width = self._width()
        figures = "  ".join(self._figures(count, share))
        free_width = width - cells(figures) - 4
        description, *cut = wrap(
            f"{self.description}: {self._note}" if self._note else self.description, max(free_width - 1, 1)
        )
        parts = [self._spinner.render(count), Text(description + "…" * bool(cut))]
        bar_width = min(free_width - cells(description) - 2, _BAR_WIDTH_MAX)
        if share.total is not None and not cut and bar_width >= _BAR_WIDTH_MIN:
            parts.append(BarColumn(bar_width, style="dim", complete_style="green").render(share))
        line = Table.grid(padding=(0, 1))
        for _ in range(len(parts) + 1):
            line.add_column(no_wrap=True)
        line.add_row(*parts, Text(figures, style="cyan"))
        yield line

    def _figures(self, count: Task, share: Task) -> Iterable[str]:
        if share.total is not None:
            yield f"{min(round(share.percentage), 100 if share.finished else 99)}%"
        if self._counted:
            amounts = [count.completed] if count.total is None else [count.completed, count.total]
            yield "/".join(map(self._amount, amounts))
            if (speed := count.speed) is not None:
                slow = 0 < speed < 1 and self._unit != BYTES
                yield f"{speed * 60:.1f}/min" if slow else f"{self._amount(max(speed, 0))}/s"
        if (left_s := share.time_remaining) is not None and left_s > 0:
            yield f"{timedelta(seconds=int(left_s))} left"
        elif (elapsed_s := int(count.elapsed or 0)) > 0:
            yield f"({elapsed_s}s)"

    def _amount(self, amount: float) -> str:
        return human_size(int(amount)) if self._unit == BYTES else f"{amount:,.0f}"
