"""Delivers the records of a consume session to stdout or to a command, and reports how the read ended."""

import select
import time
from contextlib import ExitStack, closing
from typing import TYPE_CHECKING, NamedTuple

from rpk.client.records.header_names import text_header_names
from rpk.out.colour import is_terminal
from rpk.out.errors import OperationFailed
from rpk.out.progress import Progress
from rpk.topic.record_streams import OutputStream, goes_to_a_file

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.config.run import Run
    from rpk.out.records.view import RecordView, Render
    from rpk.topic.consume.jobs import CommandRunner
    from rpk.topic.consume.session import Session
    from rpk.topic.interrupt import Interrupt
    from rpk.topic.schemas import Decoder
    from rpk.topic.translate import Translator

IDLE_HINT_S = 2.0
_SLICE_BYTES = select.PIPE_BUF * 7 // 8
"""The target size of a group's writes. A pipe accepts up to PIPE_BUF atomically, so a signal cuts no record."""


class RecordPrinter(NamedTuple):
    """Prints the records of a session, or passes each to `command`, and reports what was skipped or failed."""

    render: Render
    translator: Translator | None = None
    decoder: Decoder | None = None
    command: str | None = None
    group: str = ""

    def output(self, run: Run, interrupt: Interrupt) -> OutputStream:
        """Open stdout. A group does not enlarge a pipe, because an interrupted run repeats what is in it."""
        return OutputStream(run.out, interrupt, widen=not (self.group or self.command))

    def read(
        self,
        run: Run,
        session: Session,
        output: OutputStream,
        interrupt: Interrupt,
        *,
        idle_hint: bool = False,
    ) -> None:
        """Print the session's records; while they go to a file, show their count on a terminal."""
        if self.command or not (is_terminal(run.out.stderr) and goes_to_a_file(run.out.stdout)):
            idle_hint = idle_hint and is_terminal(run.out.stdout)
            self._print(run, session, output, interrupt, None, idle_hint=idle_hint)
            return
        started_s = time.monotonic()
        with Progress(run.out, "records read") as shown:
            self._print(run, session, output, interrupt, shown, idle_hint=False)
        run.out.notice(f"{session.progress.shown} records read in {time.monotonic() - started_s:.1f}s")

    def _print(
        self,
        run: Run,
        session: Session,
        output: OutputStream,
        interrupt: Interrupt,
        counter: Progress | None,
        *,
        idle_hint: bool,
    ) -> None:
        sliced = bool(self.group) and not goes_to_a_file(run.out.stdout)
        with ExitStack() as stack:
            runner = None
            if self.command is not None:
                from rpk.topic.consume.jobs import CommandRunner

                runner = stack.enter_context(closing(CommandRunner(run, self.command, self.group, interrupt)))
            searching, search = stack.enter_context(ExitStack()), None
            progress, printed_s = session.progress, time.monotonic()
            for records in session:
                if records:
                    searching.close()  # its line would mix with the records
                    with text_header_names():
                        if not self._deliver(records, session, output, interrupt, runner, sliced=sliced):
                            return
                    search, printed_s = None, time.monotonic()
                    if counter is not None:
                        counter.update(progress.shown)
                    continue
                if session.selection.times is not None and time.monotonic() - printed_s >= IDLE_HINT_S:
                    search = search or counter or searching.enter_context(Progress(run.out, "records read"))
                    search.update(progress.shown, f"of {progress.fetched} searched for the time range")
                output.check_reader()
                if idle_hint and session.progress.idle_s >= IDLE_HINT_S:
                    run.out.notice(
                        "waiting for more records; press Ctrl-C to stop, or use -o :end to stop at the current end"
                    )
                    idle_hint = False

    def _deliver(
        self,
        records: Sequence[RecordView],
        session: Session,
        output: OutputStream,
        interrupt: Interrupt,
        runner: CommandRunner | None,
        *,
        sliced: bool,
    ) -> bool:
        """Deliver a batch, acknowledging each part that is complete. Return False if a signal or --timeout stopped it."""
        singly = self.command is not None or self.translator is not None
        size = 1 if singly or sliced else len(records)
        start = 0
        while start < len(records):
            part = records[start : start + size]
            try:
                data = self.render(part if self.translator is None else [self.translator(part[0])])
            except OperationFailed:
                if not interrupt.signal_number:  # Ctrl-C also ends the command that translates
                    raise
                session.abandon(len(records) - start)
                return False
            if singly and time.monotonic() >= session.end_s:
                is_complete = False
            elif runner is None:
                is_complete = output.write_unless_interrupted(data)
            else:
                try:
                    is_complete = runner.run(part[0], data, session.end_s)
                except OperationFailed:
                    output.check_reader()  # the command shares stdout, so a closed pipe fails it too
                    raise
            if not is_complete:
                session.abandon(len(records) - start)
                return False
            session.acknowledge(part)
            start += size
            if not singly:
                size = max(1, min(8 * size, size * _SLICE_BYTES // max(len(data), 1)))
        return True

    def report(self, run: Run, session: Session) -> None:
        """Report the filter's counts; raise RpkError if records are missing or were printed undecoded."""
        progress, decoder = session.progress, self.decoder
        if session.selection.predicate is not None:
            run.out.notice(f"matched {progress.shown} of {progress.scanned} records scanned")
        if decoder is not None and decoder.failed and not progress.deleted:
            raise OperationFailed(
                f"{decoder.failed} of {progress.scanned} records could not be decoded",
                cause=decoder.reason,
                hint="they were printed undecoded; see value_error in the JSON output",
            )
        session.check_complete()
