"""Progress reporting: a live status line on a terminal, otherwise one plain line every five seconds."""

import time
from typing import TYPE_CHECKING

from rpk.out.escape import one_line

if TYPE_CHECKING:
    from rpk.out.live import LiveLine
    from rpk.out.output import Output

SAMPLE_S = 0.1
PLAIN_LINE_S = 5.0


class Progress:
    """A context manager that reports progress. `update` may be called at any rate.

    unit: "bytes" shows the count as a size. plain: print periodic lines if stderr is not a terminal.
    """

    def __init__(
        self, out: Output, description: str, *, total: int | None = None, unit: str = "", plain: bool = True
    ) -> None:
        self._out = out
        self._what = one_line(description)
        self._total = total
        self._unit = unit
        self._plain = plain
        self._note = ""
        self._last_s = time.monotonic()
        self._line: LiveLine | None = None

    def __enter__(self) -> Progress:
        self._line = self._out.start_live(self._what, unit=self._unit)
        if self._line is not None:
            self._last_s -= SAMPLE_S
        return self

    def __exit__(self, *error: object) -> None:
        if self._line is not None:
            self._out.stop_live()

    @property
    def is_live(self) -> bool:
        """Whether progress is shown as a live line on a terminal."""
        return self._line is not None

    def update(self, done: int | None = None, note: str = "", *, share: float | None = None) -> None:
        """Report `done` units and the current activity. Pass `share`, the completed fraction, if it is not
        `done` / total.
        """
        now_s = time.monotonic()
        if self._line is not None:
            if now_s - self._last_s >= SAMPLE_S or note != self._note:
                self._last_s, self._note = now_s, note
                if share is None and done is not None and self._total:
                    share = done / self._total
                self._line.report(done, self._total, share, one_line(note))
        elif self._plain and now_s - self._last_s >= PLAIN_LINE_S:
            self._last_s = now_s
            count = (
                "" if done is None else f"{done}/{self._total} " if self._total is not None else f"{done} "
            )
            text = (count + one_line(note)).rstrip()
            self._out.release_warnings()
            self._out.stderr.write(f"{self._what}: {text}\n" if text else f"{self._what}…\n")
            self._out.stderr.flush()
