"""Builds typer commands and options from annotated functions."""

from collections.abc import Callable
from inspect import Parameter, Signature, get_annotations
from typing import Annotated, Any, cast

import typer
from typer.core import TyperCommand, TyperOption


def command_of[CommandT: TyperCommand](
    function: Callable[..., None],
    cls: type[CommandT],
    **settings: Any,  # noqa: ANN401 - passed to typer
) -> CommandT:
    """Return the command that typer builds from `function`, without typer's own help and completion options."""
    # typer would evaluate postponed annotations, and so construct every option, four times.
    function.__annotations__ = get_annotations(function, eval_str=True)
    app = typer.Typer(add_completion=False, rich_markup_mode=None)
    app.command(cls=cls, add_help_option=False, **settings)(function)
    return cast("CommandT", typer.main.get_command(app))


def option(*names: str, callback: Callable[..., None], kind: object = str, **settings: Any) -> Parameter:  # noqa: ANN401 - passed to typer
    """Declare an option whose value goes to `callback` and never to the command. `kind`: str, bool or list[str]."""
    declaration = typer.Option(*names, callback=callback, expose_value=False, **settings)
    return Parameter(
        # The parser stores values by this name, so it must differ from the names of a command's parameters.
        f"shared{names[-1].replace('-', '_')}",
        Parameter.KEYWORD_ONLY,
        default=None,
        annotation=Annotated[kind, declaration],
    )


def options_of(*declarations: Parameter) -> list[TyperOption]:
    """Return the options that typer builds from the results of `option`; any number of commands may share them."""

    def holder() -> None:
        """Carries the signature; never called."""

    holder.__signature__ = Signature(declarations)  # type: ignore[attr-defined]  # read by `inspect`
    holder.__annotations__ = {each.name: each.annotation for each in declarations}
    return cast("list[TyperOption]", command_of(holder, TyperCommand).params)
