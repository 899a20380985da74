"""The console script. It handles `--version`, group help and completion without importing typer, and
delegates the rest.

Imports here slow down every command (docs/adr/0050-the-cli-uses-typer-rich-requests-and-kafka-python.md).
"""

import os
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence


EXIT_INTERRUPTED = 130
_MAY_BE_SECRET = ("pass", "secret", "token", "credential", "://", "_key", "_trust", "--var")


def main(argv: Sequence[str] | None = None) -> int:
    """Run one command line and return its exit status."""
    if sys.platform != "win32" and os.geteuid() == 0 and os.stat(__file__).st_uid != 0:
        sys.dont_write_bytecode = True  # the owner could not delete root's __pycache__ directories
    if sys.stdout is None or sys.stderr is None or sys.stdin is None:
        from rpk.cli.streams import reopen_closed_streams

        reopen_closed_streams()
    try:
        return _main([_as_utf8(word) for word in (sys.argv[1:] if argv is None else argv)])
    except KeyboardInterrupt:  # Ctrl-C while the command is still being loaded
        return EXIT_INTERRUPTED


def _main(arguments: list[str]) -> int:
    if arguments in (["--version"], []) or arguments[-1:] in (["--help"], ["-h"]):
        text = _static_output(arguments)
        if text is not None:
            return _print(text)
    from rpk.system.python import use_bundled_engine

    use_bundled_engine()
    if arguments[:2] == ["__complete", "--"]:
        from rpk.cli.complete import completion_output

        return _print(completion_output(arguments[2:]))
    # rpk security user create has -p for a password.
    if "user" in arguments or any(hint in word for word in arguments for hint in _MAY_BE_SECRET):
        _conceal(arguments)
    import atexit
    import gc

    # Nothing a command allocates while starting is garbage; a collection there costs 3 ms.
    gc.disable()
    # The interpreter's final collections would spend 10 ms on freeing modules just before the process ends.
    atexit.register(gc.freeze)
    from rpk.cli.app import run

    return run(arguments)


def _conceal(arguments: list[str]) -> None:
    """Hide passwords from the process list."""
    from rpk.config.redact import redact_arguments
    from rpk.system.command_line import conceal

    pairs = zip(arguments, redact_arguments(arguments), strict=True)
    conceal((word, _common_length(word, shown)) for word, shown in pairs if word != shown)


def _common_length(first: str, second: str) -> int:
    """Return the length of the common prefix of two strings."""
    length = min(len(first), len(second))
    return next((at for at in range(length) if first[at] != second[at]), length)


def _as_utf8(word: str) -> str:
    """Decode an argument as UTF-8 regardless of the locale. Invalid bytes stay surrogate-escaped."""
    return word if word.isascii() else os.fsencode(word).decode("utf-8", "surrogateescape")


def _static_output(arguments: list[str]) -> str | None:
    if arguments == ["--version"]:
        from rpk.cli.version import version_line

        return version_line() + "\n"
    from rpk.cli.table import GLOBAL_FLAGS, ROOT
    from rpk.out.commands import Group, find
    from rpk.out.help import group_screen, render

    node = ROOT
    path = "rpk"
    for word in arguments[:-1]:
        child = find(node, word)
        if not isinstance(child, Group):
            return None
        node = child
        path = f"{path} {node.name}"
    return render(group_screen(path, node, GLOBAL_FLAGS), full=arguments[-1:] != ["-h"])


def _print(text: str) -> int:
    try:
        sys.stdout.write(text)
        sys.stdout.flush()
    except BrokenPipeError:
        from rpk.cli.streams import abandon_stdout

        return abandon_stdout()
    except OSError as error:
        from rpk.cli.streams import abandon_stdout
        from rpk.out.errors import output_lost
        from rpk.out.output import Output

        abandon_stdout()
        lost = output_lost(error)
        Output().error(lost)
        return lost.exit_code
    return 0


if __name__ == "__main__":
    sys.exit(main())
