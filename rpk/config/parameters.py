"""Declaration of flags: `with_flags`, and the markers in an `Annotated` type that say how a value is read.

Without a marker, an empty value is refused in a command that changes something, and a list of arguments is split
at line breaks.
"""

from functools import wraps
from inspect import Signature, signature
from typing import TYPE_CHECKING, Any, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Callable

VERBATIM = object()
"""Any text is meaningful, even an empty one or one with line breaks."""
NAMES = object()
"""A repeatable flag takes one name per line. A flag that is parsed with `comma_separated` does not need this."""


class Filter(NamedTuple):
    """An empty value matches everything, unless another flag narrows the selection.

    Flags with the same `name` are alternatives: while one of them narrows the selection, the others may be empty.
    only: the one value with which this flag is such an alternative.
    """

    name: str
    only: str = ""


def with_flags(build: Callable[..., object]) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """Give a command the flags that a dataclass or function declares, and pass it the result as its first argument.

    The command may add flags, or redeclare one to change its help or default.
    """

    def decorate(command: Callable[..., None]) -> Callable[..., None]:
        shared = signature(build, eval_str=True).parameters
        _, *own = signature(command, eval_str=True).parameters.values()
        parameters = {**shared, **{each.name: each.replace(kind=each.KEYWORD_ONLY) for each in own}}

        @wraps(command)
        def wrapper(**values: Any) -> None:  # noqa: ANN401 - parsed by typer
            built = build(**{name: values[name] for name in shared})
            command(built, **{each.name: values[each.name] for each in own})

        wrapper.__signature__ = Signature(list(parameters.values()))  # type: ignore[attr-defined]  # read by `inspect`
        wrapper.__annotations__ = {name: each.annotation for name, each in parameters.items()}
        return wrapper

    return decorate
