"""An on-disk cache of each command's flags and arguments, so that completion imports neither the command nor typer."""

import marshal
import os

import rpk
from rpk.system import paths

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from rpk.out.commands import Command

    Flag = tuple[list[str], str, bool, list[str] | None]
    """Names, help, whether it takes a value, and the values from the module's `COMPLETIONS`."""
    Argument = tuple[str, bool, list[str] | None]
    """Name as the help shows it, whether it repeats, and the values from the module's `COMPLETIONS`."""
    Syntax = tuple[list[Flag], list[Argument]]


def syntax_of(command: Command, environment: Mapping[str, str]) -> Syntax:
    """Return the visible flags and the arguments of `command`. A cache entry lasts until rpk or its module changes."""
    source = os.path.join(rpk.__path__[0], *command.module.split(".")[1:]) + ".py"
    try:
        status = os.stat(source)
    except OSError:  # rpk runs from an archive
        return _describe(command)
    stamp = (rpk.__version__, source, status.st_ctime_ns, status.st_size)
    path = os.path.join(paths.cache_directory(environment), "syntax", command.module)
    try:
        with open(path, "rb") as file:
            cached: tuple[object, Syntax] = marshal.loads(file.read())
        if cached[0] == stamp:
            return cached[1]
    except OSError, EOFError, ValueError, TypeError, LookupError:
        """Missing or cut short: written again below."""
    syntax = _describe(command)
    try:
        os.makedirs(paths.cache_directory(environment), mode=0o700, exist_ok=True)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "wb") as file:
            file.write(marshal.dumps((stamp, syntax)))
    except OSError:
        """Completion works without a cache, only more slowly."""
    return syntax


def _describe(command: Command) -> Syntax:
    from typer.core import TyperArgument, TyperOption

    from rpk.cli.loader import load

    leaf = load(command, command.name)
    values = {name: [str(value) for value in offer()] for name, offer in leaf.completions.items()}
    flags = [
        (list(item.opts), item.help or "", not item.is_flag, values.get(item.name or ""))
        for item in leaf.params
        if isinstance(item, TyperOption) and not item.hidden
    ]
    arguments = [
        (item.metavar or "", item.nargs == -1, values.get(item.name or ""))
        for item in leaf.params
        if isinstance(item, TyperArgument)
    ]
    return flags, arguments
