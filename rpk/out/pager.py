"""Shows long text in the user's pager when stdout is a terminal."""

import os

from rpk.out.colour import is_terminal
from rpk.out.output import Output

DEFAULT_PAGER = "less -FRX"


def page(out: Output, text: str) -> None:
    """Print `text`, through PAGER if paging is enabled, stdin and stdout are terminals, and it exceeds the screen."""
    text = out.fitted(text)
    if out.pager and not out.structured and is_terminal(out.stdout) and is_terminal(out.stdin):
        lines = os.get_terminal_size(out.stdout.fileno()).lines
        command = out.environment.get("PAGER", DEFAULT_PAGER)
        if command and text.count("\n") >= lines and _paged(command, text):
            return
    out.raw(text)


def _paged(command: str, text: str) -> bool:
    """Run the pager and return whether it worked, even if the user quit early."""
    import shlex
    import subprocess

    try:
        with subprocess.Popen(shlex.split(command), stdin=subprocess.PIPE) as process:
            process.communicate(text.encode("utf-8", "surrogateescape"))
    except OSError, ValueError:
        return False
    return process.returncode in (0, 1, 130)
