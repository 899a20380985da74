"""Runs a command line and maps its outcome to an exit status.

Command tables and command modules are imported only when the command line names them.
"""

import os
import sys
from typing import TYPE_CHECKING

import typer

from rpk.cli import streams
from rpk.cli.declare import option, options_of
from rpk.cli.loader import LazyGroup, named_leaf
from rpk.cli.table import ROOT
from rpk.config.run import Options, Run, enter, leave
from rpk.out.colour import CHOICES
from rpk.out.errors import AuthError, OperationFailed, RpkError

if TYPE_CHECKING:
    from rpk.config.address_sources import Api

EXIT_INTERRUPTED = 130


def run(arguments: list[str]) -> int:
    """Run the command and return its exit status. Never raises, and shows a traceback only with -v."""
    streams.prepare()
    run = Run(Options())
    run.check_addresses = _check_addresses
    # An error in the command line itself is reported before these are parsed: look ahead for them.
    run.options.format = "json" if _flag_value(arguments, "--format") == "json" else "text"
    color = _flag_value(arguments, "--color")
    run.options.color = color if color in CHOICES else "auto"
    enter(run)
    status = 0
    try:
        status = _invoke(arguments)
        streams.flush()
    except RpkError as error:
        status = _report(run, error)
    except KeyboardInterrupt:
        status = EXIT_INTERRUPTED
    except BrokenPipeError:
        status = streams.abandon_stdout()
    except UnicodeEncodeError as error:
        from rpk.cli.usage import not_utf8

        status = _report(run, not_utf8(error))
    except Exception as error:  # noqa: BLE001 - the last resort of the process; it becomes a report file
        from rpk.cli.report import internal_error

        status = _report(run, internal_error(error, arguments, verbose=run.options.verbose))
    finally:
        run.out.release_warnings()
        leave()
    try:
        run.out.release_result()
        streams.flush()
    except BrokenPipeError:
        return streams.abandon_stdout()
    except RpkError as error:
        return _report(run, error)
    return status


def _check_addresses(run: Run, api: Api) -> None:
    from rpk.client.same_cluster import require_same_cluster

    require_same_cluster(run, api)


def _invoke(arguments: list[str]) -> int:
    command, rest = named_leaf(arguments) or (_root(), arguments)
    try:
        with command.make_context(command.name, list(rest)) as context:
            command.invoke(context)
    except typer.Exit as end:
        return end.exit_code
    return 0


def _root() -> LazyGroup:
    root = LazyGroup(ROOT, ROOT.name)
    root.params += options_of(
        option("--print-tree", kind=bool, is_eager=True, callback=_show_tree, hidden=True)
    )
    return root


def _show_tree(value: bool) -> None:
    if value:
        from rpk.cli.tree import print_tree

        print_tree()
        raise typer.Exit


def _report(run: Run, error: RpkError) -> int:
    try:
        streams.flush()
    except BrokenPipeError:
        return streams.abandon_stdout()
    except OperationFailed:
        """Report `error` instead: it is this same write failure, or a more important one."""
    status = _status(run, error)
    if isinstance(error, AuthError) and run.has_settings:
        from rpk.config.target import withheld_hint

        error.hint = withheld_hint(run.settings, error) or error.hint
    try:
        run.out.format = run.options.format
        run.out.error(error)
    except BrokenPipeError:
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stderr.fileno())
    return status


def _status(run: Run, error: RpkError) -> int:
    """Return the error's exit status, or the status that other rpk releases use if RPK_COMPAT is set."""
    from rpk.cli import compatible

    try:
        if compatible.is_enabled(run):
            return compatible.exit_status(run, run.command, error)
    except RpkError:  # RPK_COMPAT is invalid, which `error` already reports
        return error.exit_code
    return error.exit_code


def _flag_value(arguments: list[str], flag: str) -> str:
    """Return the value of the last occurrence of `flag`, or an empty string."""
    value = ""
    for word, following in zip(arguments, [*arguments[1:], ""], strict=True):
        if word == "--":
            break
        if word == flag:
            value = following
        elif word.startswith(f"{flag}="):
            value = word.removeprefix(f"{flag}=")
    return value
