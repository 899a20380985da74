"""`Output`, through which commands write to stdout and stderr.

A command passes its data together with the views that render it as text, and `--format` selects which is
printed. Only data goes to stdout; notices, warnings and errors go to stderr.
"""

import os
import sys
import threading
from contextlib import nullcontext
from typing import TYPE_CHECKING

from rpk.out.colour import is_terminal, paint, terminal_width, wants_colour
from rpk.out.errors import ItemsFailed, RpkError, UsageError, output_lost
from rpk.out.escape import for_terminal, one_line
from rpk.out.tables import ADDED, FAILED, REDPANDA_ERROR, REMOVED, UNCHANGED, Column, Table, Text, View

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
    from contextlib import AbstractContextManager
    from typing import TextIO

    from rpk.out.held_warnings import HeldWarnings
    from rpk.out.live import LiveLine
    from rpk.out.screen import Screen
    from rpk.out.waiting import Waits

FORMATS = ("text", "wide", "json", "yaml", "csv", "help")
FORMAT_ALIASES = {"short": "text", "long": "wide"}
SCHEMA_VERSION = 1
DONE_FIELDS = {"schema_version": "integer", "ok": "boolean", "message": "string"}
"""The JSON fields of `Output.done`, for a command's `OUTPUT`."""
ITEM_FIELDS = {"name": "string", "ok": "boolean", "error": "object or null"}
"""The JSON fields of each row of `Output.results`, for a command's `OUTPUT`."""
UNICODE_BREAKS = "\x85\u2028\u2029"
"""The non-ASCII characters that YAML treats as line breaks: NEL and the line and paragraph separators."""
NOT_SHOWN: AbstractContextManager[None] = nullcontext()
"""The no-op context that `Output.waiting` returns when there is no indicator to show."""


class ItemResult:
    """The result for one item of a batch operation. `error` is None on success; `fields` are extra columns."""

    __slots__ = ("error", "fields", "name")

    def __init__(self, name: str, error: RpkError | None = None, **fields: object) -> None:
        self.name = name
        self.error = error
        self.fields = fields

    @property
    def ok(self) -> bool:
        return self.error is None

    @property
    def status(self) -> str:
        """`OK`, or `NAME: text` of the error, for the STATUS column."""
        if self.error is None:
            return "OK"
        text = self.error.cause or self.error.message
        has_name = text.startswith(
            (self.error.name, self.error.name.replace("_", " "))
        )  # HTTP_404: HTTP 404: …
        return text if has_name else f"{self.error.name}: {text}"

    def as_json(self) -> dict[str, object]:
        error = self.error.as_json() if self.error is not None else None
        return {"name": self.name, "ok": self.ok, "error": error, **self.fields}


class Output:
    """The standard streams of one run, with the user's format, colour and prompt options."""

    def __init__(
        self,
        *,
        format: str = "text",
        color: str = "auto",
        headers: bool = True,
        no_input: bool = False,
        assume_yes: bool = False,
        pager: bool = True,
        stdin: TextIO | None = None,
        stdout: TextIO | None = None,
        stderr: TextIO | None = None,
        environment: Mapping[str, str] | None = None,
    ) -> None:
        self.format = format
        self.color = color
        self.headers = headers
        self.no_input = no_input
        self.assume_yes = assume_yes
        self.pager = pager
        self._stdin = stdin
        self._stdout = stdout
        self._stderr = stderr
        self.environment: Mapping[str, str] = os.environ if environment is None else environment
        self.has_printed_result = False
        """Whether the command has printed its result, even a partial one."""
        self.has_escaped_formula = False
        """Whether CSV output has changed a cell that a spreadsheet would run."""
        self.dry_run = False
        """Whether this is a dry run, which `done` marks in its message."""
        self.compatible = False
        """Whether `RPK_COMPAT=rpk` is set: columns and JSON shapes are then those of Redpanda's rpk."""
        self.error_column = False
        """Whether to report errors as Redpanda's rpk does: tables always end with an ERROR column, and a
        result's `error` in JSON is a string or absent.
        """
        self.for_cluster: Callable[[str], str] = str
        """Makes the commands in a hint, a warning or a notice select the run's cluster."""
        self.terminal_lock = threading.RLock()
        """Held while the live line (a progress line redrawn in place) is started or stopped, or while other
        output is printed during its display.
        """
        self._live: LiveLine | None = None
        self._waits: Waits | None = None
        self._csv_header: list[str] | None = None
        self._streaming = False
        self._held: HeldWarnings | None = None
        self._shares_log = False
        self._held_result = ""
        """The JSON result, which waits for further warnings if both streams share a log, as after `2>&1`."""

    @property
    def streaming(self) -> bool:
        """Whether records are being streamed, so that the terminal's last line may be a partial record."""
        return self._streaming

    @streaming.setter
    def streaming(self, streaming: bool) -> None:
        self._streaming = streaming
        if streaming:
            self._begin_output()

    @property
    def stdin(self) -> TextIO:
        return self._stdin or sys.stdin

    @property
    def stdout(self) -> TextIO:
        return self._stdout or sys.stdout

    @property
    def stderr(self) -> TextIO:
        return self._stderr or sys.stderr

    @property
    def structured(self) -> bool:
        """True when stdout is for machines (json, yaml or csv)."""
        return self.format in ("json", "yaml", "csv")

    # -- data ---------------------------------------------------------------------------------------------

    def emit(self, data: object, *views: View) -> None:
        """Print `data` as JSON or YAML, or the `views` as CSV or as text, with a blank line between several."""
        self.has_printed_result = True
        if self.error_column:
            for table in (view for view in views if isinstance(view, Table)):
                table.columns = [*(each for each in table.columns if each.key != "error"), REDPANDA_ERROR]
        if self._shares_log and self.format == "json":
            self.release_result()
            self._held_result = _json(data) + "\n"
        elif self.format == "json":
            self._write(_json(data) + "\n")
        elif self.format == "yaml":
            self._write(yaml_text(data))
        elif self.format == "csv":
            self._write_csv(data, views)
        else:
            self._write("".join(self._draw(views)))

    def table(self, columns: Sequence[Column], rows: Iterable[Mapping[str, object]]) -> None:
        """Print rows: a JSON list of all their keys, or a text table of the columns."""
        kept = list(rows)
        self.emit(kept, Table(columns, kept))

    def stream(
        self, chunks: Iterable[list[dict[str, object]]], view: Callable[[list[dict[str, object]]], Table]
    ) -> None:
        """Print one list, chunk by chunk. There is at least one chunk, and only a sole chunk may be empty."""
        self.has_printed_result = True
        for at, rows in enumerate(chunks):
            if self.format == "json":
                self._write(("," if at else "[") + _json(rows)[1:-1])
            else:
                self.emit(rows, view(rows))
        if self.format == "json":
            self._write("]\n")

    def document(self, data: Mapping[str, object], *views: View) -> None:
        """Print one object; its JSON root carries `schema_version`."""
        self.emit({"schema_version": SCHEMA_VERSION, **data}, *views)

    def results(
        self,
        noun: str,
        results: Sequence[ItemResult],
        columns: Sequence[Column] | None = None,
        *,
        plan: Table | None = None,
        sign: str = "",
        unchanged: Collection[str] = (),
    ) -> None:
        """Print one row per item, then raise an error if any failed (see `items_failed`).

        noun: the singular item name, such as "topic". columns: replaces the default name and STATUS columns;
        see `results_table`. plan: a table of the intended changes, printed before the results. sign: the
        diff-style marker (ADDED or REMOVED) of a dry run, shown on a terminal before each item that has not
        failed and is not in `unchanged`.
        """
        columns = columns or (Column(noun.upper().replace(" ", "-"), "name"), Column("STATUS", "status"))
        table = results_table(columns, results)
        if sign:
            table.sign = lambda row: (
                FAILED if row["error"] else UNCHANGED if row["name"] in unchanged else sign
            )
        named = [(each.header.lower().replace("-", "_"), each.key) for each in columns]
        for result in results:
            if result.error is not None and result.error.hint:
                result.error.hint = self.for_cluster(result.error.hint)
        data = [_result(result, named, error_as_text=self.error_column) for result in results]
        self.emit(data, *([plan] if plan else []), table)
        failed = [result for result in results if result.error is not None]
        if failed:
            raise items_failed(noun, failed, len(results))

    def done(self, sentence: str, *, silent: bool = False, **data: object) -> None:
        """Print a one-sentence success message; JSON output has `message` and `data`.

        silent: print the sentence to stderr, for commands whose stdout scripts expect to be empty.
        """
        if self.dry_run:
            sentence, data = f"Dry run: {sentence}", {"dry_run": True, **data}
        if silent and (self.compatible or not self.structured):
            self.notice(sentence)
        else:
            self.document({"ok": True, "message": sentence, **data}, Text(sentence))

    def line(self, data: Mapping[str, object], text: str) -> None:
        """Print one item of a stream as a JSON line, a YAML document, a CSV row or `text`."""
        if self.format == "json":
            self._write(_json(data) + "\n")
        elif self.format == "yaml":
            self._write("---\n" + yaml_text(data))
        elif self.format == "csv":
            self._write_csv(data, ())
        else:
            self._write(one_line(text) + "\n")

    def raw(self, text: str) -> None:
        """Print `text` exactly, whatever the format (generated files, shell code)."""
        self._write(text)

    def fitted(self, text: str) -> str:
        """Return help text with long commands wrapped by backslash continuations, if stdout is a terminal."""
        width = terminal_width(self.stdout, self.environment)
        if not is_terminal(self.stdout) or all(len(line) <= width for line in text.split("\n")):
            return text
        from rpk.out.wrapping import wrap_example

        return "\n".join(part for line in text.split("\n") for part in wrap_example(line, width))

    def fields(self, fields: Mapping[str, str]) -> None:
        """Print the names and types of a command's output fields, for `--format help`."""
        rows = [{"field": name, "type": kind} for name, kind in fields.items()]
        table = Table((Column("FIELD", "field"), Column("TYPE", "type")), rows)
        self._write("".join(self._draw([table])))

    # -- everything else ----------------------------------------------------------------------------------

    def notice(self, text: str) -> None:
        """Print an informational message to stderr."""
        self._print_message(self.for_cluster(text))

    def preview(self, table: Table) -> None:
        """Print a table to stderr before a confirmation prompt."""
        screen = self._screen(self.stderr)
        self._write_stderr("\n".join(screen.view(table) if screen else table.lines()))

    def changes(self, changes: Sequence[Mapping[str, object]]) -> None:
        """Print {key, old, new} items as a diff, only for text output on a terminal."""
        if changes and not self.structured and is_terminal(self.stdout):
            columns = (
                Column("KEY", "key"),
                Column("OLD", "old", diff=REMOVED),
                Column("NEW", "new", diff=ADDED),
            )
            self._write("".join(self._draw([Table(columns, changes)])))

    def warning(self, text: str) -> None:
        text = self.for_cluster(text)
        if self._held is not None and self._held.hold(text):
            return
        if self._held_result:
            self._write_held_warning(text)
        else:
            self._print_message(text, "warning:", "yellow")

    def hold_warnings(self) -> None:
        """If errors are JSON, keep warnings for the error object. Call `release_warnings` before the process ends."""
        if self.format == "json":
            from rpk.out.held_warnings import HeldWarnings

            self._held = HeldWarnings(self.terminal_lock, self._write_held_warning)
            if self.is_attended:
                self._held.release()
            else:
                self._shares_log = _is_same_file(self.stdout, self.stderr)

    def release_warnings(self) -> None:
        """Print the held warnings, and hold no further ones. Any other output to stderr does this first."""
        if self._held is not None:
            self._held.release()

    def flush(self) -> None:
        """Make the output so far visible. A command that keeps running after its result calls this."""
        self.release_result()
        self.stdout.flush()

    def release_result(self) -> None:
        """Print a result that waits for warnings, after them. Call this before the process ends."""
        if self._held_result:
            self.release_warnings()
            text, self._held_result = self._held_result, ""
            self._write_now(text)

    def _begin_output(self) -> None:
        if self._shares_log:
            self.release_warnings()
            self.release_result()
        elif self._held is not None:
            self._held.shorten()

    def _write_held_warning(self, text: str) -> None:
        # Unlike `_write_stderr`, this does not flush stdout, which another thread may be writing.
        self.stderr.write(self._labeled(one_line(text), "warning:", "yellow") + "\n")
        self.stderr.flush()

    @property
    def is_attended(self) -> bool:
        """Whether stderr is a terminal."""
        return is_terminal(self.stderr)

    def caution(self, text: str) -> None:
        """Print advice, only on a terminal. If data may be lost, changed or misdirected, use `warning`."""
        if self.is_attended:
            self.warning(text)

    def no_effect(self, flag: str, reason: str) -> None:
        """Warn that a flag which Redpanda's rpk has was accepted and changes nothing here."""
        self.warning(f"{flag} has no effect: {reason}")

    def waiting(self, description: str) -> AbstractContextManager[None]:
        """Return a context that shows a wait indicator for `description`, if stderr is a terminal."""
        return self.working(f"waiting for {description}")

    def working(self, activity: str) -> AbstractContextManager[None]:
        """Like `waiting`, with `activity` as the indicator's whole text."""
        if self.streaming or not self._can_redraw():
            return NOT_SHOWN
        if self._waits is None:
            from rpk.out.waiting import Waits

            self._waits = Waits(self)
        return self._waits.during(activity)

    def start_live(self, description: str, *, unit: str = "") -> LiveLine | None:
        """Start the status line on stderr and return it. Return None if it cannot be drawn or is already shown."""
        with self.terminal_lock:
            if self._live is not None or not self._can_redraw():
                return None
            from rpk.out.live import LiveLine

            self._live = LiveLine(
                self.stderr,
                description,
                width=lambda: terminal_width(self.stderr, self.environment),
                colour=self.colour_on(self.stderr),
                unit=unit,
            )
            self._live.start()
            return self._live

    def stop_live(self) -> None:
        """Remove the live line."""
        with self.terminal_lock:
            if self._live is not None:
                self._live.close()
                self._live = None

    def error(self, error: RpkError) -> None:
        """Print one error, as a JSON line when the format is JSON, on stderr."""
        error.hint = error.hint and self.for_cluster(error.hint)
        if self.format == "json":
            warnings = self._held.take() if self._held is not None else []
            self._write_stderr(_json({**error.as_json(), **({"warnings": warnings} if warnings else {})}))
            return
        self._print_message(error.message, "error:", "red", error.commands)
        if error.cause:
            self._print_message(error.cause, "cause:", "dim", error.commands)
        if error.hint:
            self._print_message(error.hint, "hint:", "cyan", [*map(self.for_cluster, error.commands)])

    def colour_on(self, stream: TextIO) -> bool:
        return wants_colour(self.color, self.environment, stream)

    def confirm(self, question: str, *, flag: str = "--yes", assume_yes: bool = False) -> bool:
        """Prompt for y/N, and return whether the user confirmed.

        `--yes` (or `assume_yes`, a command's own `--no-confirm`) answers it. Without a terminal on stdin, or
        with `--no-input`, raises UsageError naming `flag`.
        """
        if self.assume_yes or assume_yes or self.dry_run:
            return True
        return self._read_confirmation(question, "[y/N]", flag).strip().lower() in ("y", "yes")

    def confirm_count(self, question: str, count: int, *, flag: str = "--yes") -> bool:
        """Require the user to type the number of items to be destroyed, and return whether it matched."""
        if self.assume_yes or self.dry_run:
            return True
        return self._read_confirmation(
            question, f"Type the number ({count}) to confirm:", flag
        ).strip() == str(count)

    def prompt_for(self, question: str, *, flag: str) -> str:
        """Prompt for the value of `flag`, given by its long name. Raises UsageError without a terminal or an answer."""
        answer = ""
        if not self.no_input and is_terminal(self.stdin):
            self._prompt(one_line(question))
            answer = self.stdin.readline().strip()
        if not answer:
            raise UsageError(f"missing {flag}", hint=f"pass {flag} on the command line", name="MISSING")
        return answer

    def _read_confirmation(self, question: str, instruction: str, flag: str) -> str:
        if self.no_input or not is_terminal(self.stdin):
            raise UsageError(
                f"confirmation required: {question}",
                cause="stdin is not a terminal" if not self.no_input else "--no-input was given",
                hint=f"add {flag} to confirm without a prompt",
                name="NOT_CONFIRMED",
            )
        self._prompt(f"{one_line(question)} {instruction}")
        return self.stdin.readline()

    def _prompt(self, text: str) -> None:
        self.release_warnings()
        screen = self._screen(self.stderr)
        self.flush()
        self.stderr.write(("\n".join(screen.message(text)) if screen else text) + " ")
        self.stderr.flush()

    def _can_redraw(self) -> bool:
        return is_terminal(self.stderr) and self.environment.get("TERM") != "dumb"

    def _screen(self, stream: TextIO) -> Screen | None:
        if not is_terminal(stream):
            return None
        with self.terminal_lock:  # the timer of a wait may be importing rich too
            from rpk.out.screen import Screen

        return Screen(terminal_width(stream, self.environment), colour=self.colour_on(stream))

    def _draw(self, views: Sequence[View]) -> Iterable[str]:
        screen = self._screen(self.stdout)
        wide = self.format == "wide"
        for at, view in enumerate(views):
            if at:
                yield "\n"
            if screen is not None:
                lines: Iterable[str] = screen.view(view, wide=wide, headers=self.headers)
            else:
                lines = view.lines(wide=wide, headers=self.headers)
                if view.title is not None:
                    yield f"{view.title}\n{'=' * len(view.title)}\n"
            for line in lines:
                yield line + "\n"

    def _write_csv(self, data: object, views: Sequence[View]) -> None:
        """Print CSV rows, with a header unless it equals the previous one. Text next to a table goes to stderr."""
        from rpk.out import csv_rows

        header, rows = csv_rows.sheet(data, views)
        text = csv_rows.text(rows, self._note_escaped_formula)
        if self.headers and header and header != self._csv_header:
            text = (
                ("\n" if self._csv_header else "")
                + csv_rows.text([header], self._note_escaped_formula)
                + text
            )
            self._csv_header = header
        self._write(for_terminal(text) if is_terminal(self.stdout) else text)
        sentences = [view for view in views if isinstance(view, Text)]
        for view in sentences if len(sentences) < len(views) else ():
            for line in (*([view.title] if view.title else []), *view.lines()):
                self.notice(line)

    def _note_escaped_formula(self) -> None:
        if not self.has_escaped_formula:
            self.warning(
                "cells that a spreadsheet would run as formulas begin with an added '; --format json has the exact text"
            )
        self.has_escaped_formula = True

    def _write(self, text: str) -> None:
        self._begin_output()
        self._write_now(text)

    def _write_now(self, text: str) -> None:
        try:
            self.stdout.write(text)
        except BrokenPipeError:
            raise
        except OSError as error:
            raise output_lost(error) from error

    def _print_message(
        self, text: str, label: str = "", style: str = "", commands: Sequence[str] = ()
    ) -> None:
        text = one_line(text)
        if screen := self._screen(self.stderr):
            self._write_stderr("\n".join(screen.message(text, label, style, [*map(one_line, commands)])))
        else:
            self._write_stderr(self._labeled(text, label, style))

    def _labeled(self, text: str, label: str, style: str) -> str:
        return f"{paint(label, style, enabled=self.colour_on(self.stderr))} {text}" if label else text

    def _write_stderr(self, text: str) -> None:
        self.release_warnings()
        self.flush()
        with self.terminal_lock:
            if self._live is not None:
                self._live.write_above(text + "\n")
            else:
                self.stderr.write(text + "\n")
                self.stderr.flush()


def _is_same_file(first: TextIO, second: TextIO) -> bool:
    try:
        return os.path.sameopenfile(first.fileno(), second.fileno())
    except OSError, ValueError:
        return first is second


def _result(
    result: ItemResult, columns: Sequence[tuple[str, str]], *, error_as_text: bool
) -> dict[str, object]:
    """Return the result as JSON, repeating its name and status under their column names, such as `topic`."""
    document = result.as_json()
    if error_as_text and result.ok:
        del document["error"]
    elif error_as_text:
        document["error"] = result.status
    for name, key in columns:
        if key in ("name", "status"):
            document.setdefault(name, result.name if key == "name" else result.status)
    return document


def results_table(columns: Sequence[Column], results: Sequence[ItemResult]) -> Table:
    """Build a table with one row per result. The `error` column appears only if an item failed."""
    rows = [
        {
            **result.fields,
            "name": result.name,
            "status": result.status,
            "error": "" if result.ok else result.status,
        }
        for result in results
    ]
    all_went_well = all(result.ok for result in results)
    return Table([each for each in columns if each.key != "error" or not all_went_well], rows)


def items_failed(noun: str, failed: Sequence[ItemResult], total: int) -> RpkError:
    """Return the error for a command in which some items failed, with the cause and hint of the first.

    If all items failed with the same kind of error, such as NotFound, use that kind and its exit status.
    """
    plural = "" if total == 1 else "es" if noun.endswith("s") else "s"
    message = f"{len(failed)} of {total} {noun}{plural} failed"
    errors = [each.error for each in failed if each.error is not None]
    first = errors[0] if errors else None
    hint, commands = (first.hint, first.commands) if first is not None else (None, ())
    cause = next((f"{each.name}: {each.status}" for each in failed if each.error is not None), None)
    if len(errors) > 1:
        cause = f"{cause} (and {len(errors) - 1} more)"
    if first is None or len(errors) < total or len({(type(error), error.exit_code) for error in errors}) > 1:
        return ItemsFailed(message, cause=cause, hint=hint, commands=commands)
    if first.exit_code == ItemsFailed.exit_code:
        return ItemsFailed(message, cause=cause, hint=hint, commands=commands)
    return type(first)(
        message,
        cause=first.cause or cause,
        hint=hint,
        name=first.name,
        code=first.code,
        retryable=first.retryable,
        commands=commands,
    )


def _json(data: object) -> str:
    import json

    return json.dumps(data, ensure_ascii=False, separators=(",", ":"), default=str)


def yaml_text(data: object) -> str:
    """Serialize `data` as YAML that round-trips, preserving key order."""
    import yaml

    class Dumper(yaml.SafeDumper):
        pass

    def text(dumper: yaml.SafeDumper, value: str) -> yaml.ScalarNode:
        # Plain and single-quoted styles would fold these line breaks of Unicode into spaces.
        style = '"' if any(breaking in value for breaking in UNICODE_BREAKS) else None
        return dumper.represent_scalar("tag:yaml.org,2002:str", value, style=style)

    Dumper.add_representer(str, text)
    return str(yaml.dump(data, Dumper=Dumper, sort_keys=False, allow_unicode=True, default_flow_style=False))
