"""`rpk transform logs`."""

import time
from typing import Annotated, Any

from typer import Argument, Option

from rpk.config.moments import parse_time
from rpk.config.run import Run, current
from rpk.out.errors import NotFound, RpkError, UsageError
from rpk.wasm import log_lines

EXAMPLES = (
    ("rpk transform logs mask", "output and errors"),
    ("rpk transform logs mask -f", "follow new lines"),
    ("rpk transform logs mask --since -10m --tail 20", "the last twenty lines of the last ten minutes"),
)
OUTPUT = {
    "body": "{stringValue}",
    "timeUnixNano": "integer",
    "severityNumber": "integer: 9 for what it printed, 13 for its standard error, 17 for errors",
    "attributes[]": "{key, value}: transform_name and node",
}
WRITE_DELAY_S = 1.5
"""Time to wait for recent lines. Brokers write a line half a second after it is printed, and create the topic
on first use.
"""


def command(
    name: Annotated[str, Argument(metavar="NAME", help="The transform's name.")],
    follow: Annotated[bool, Option("-f", "--follow", help="Wait for more lines.")] = False,
    head: Annotated[int | None, Option("--head", metavar="N", min=1, help="Only the first N lines.")] = None,
    tail: Annotated[
        int | None,
        Option("--tail", metavar="N", min=1, help="Only the last N lines, followed by new ones with -f."),
    ] = None,
    since: Annotated[
        str | None,
        Option("--since", metavar="TIME", help="Start time: -10m, 2026-02-14, or Unix milliseconds."),
    ] = None,
    until: Annotated[
        str | None, Option("--until", metavar="TIME", help="End time, in the same formats as --since.")
    ] = None,
) -> None:
    """Show the logs and errors of a data transform.

    The lines are records of the topic _redpanda.transform_logs, which keeps them for a day. `--format wide` shows time, level and
    broker too, `--format json` the records as they are.
    """
    if head and tail:
        raise UsageError("--head cannot be combined with --tail")
    if follow and until:
        raise UsageError("--follow cannot be combined with --until")
    run = current()
    first_ms, last_ms = _epoch_ms("--since", since), _epoch_ms("--until", until)

    def show_lines() -> bool:
        """Print the matching lines, and return whether there were any."""
        shown = False
        for line in log_lines.read(run, name, first_ms, last_ms, follow=follow, head=head, tail=tail):
            _show(run, line)
            shown = True
        return shown

    if show_lines():
        return
    _check_name(run, name)
    time.sleep(WRITE_DELAY_S)  # recent lines may not have been written yet
    if not show_lines():
        run.out.notice("nothing was logged")


def _check_name(run: Run, name: str) -> None:
    """Raise NotFound if the Admin API is reachable and lists no transform with this name."""
    from rpk.client import admin
    from rpk.wasm.deployed import list_transforms

    try:
        with admin.connect(run) as client:
            names = [each["name"] for each in list_transforms(client)]
    except RpkError as error:
        run.debug(error.message)
        return
    if name not in names:
        raise NotFound(f"transform {name} does not exist", hint="rpk transform list shows them")


def _epoch_ms(flag: str, text: str | None) -> int | None:
    """Parse a time flag into epoch milliseconds."""
    return None if text is None else parse_time(text, int(time.time() * 1000), option_name=flag)


def _show(run: Run, line: dict[str, Any]) -> None:
    text = log_lines.text_of(line)
    if run.out.format == "wide":
        text = f"{log_lines.time_of(line)} {log_lines.level_of(line)} {log_lines.node_of(line)} {text}"
    run.out.line(line, text)
