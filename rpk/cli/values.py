"""Converts the strings that typer's parser found to the declared types.

typer's own conversion imports pydantic, which adds 75 % to the CPU time of a short command.
"""

from collections.abc import Collection, Mapping
from typing import Any, get_args

import typer
from typer.core import TyperArgument, TyperCommand, TyperGroup, TyperOption
from typer.models import ParameterInfo


def parse(
    command: TyperCommand | TyperGroup,
    context: typer.Context,
    args: list[str],
    types: Mapping[str, object],
    reset: Collection[str | None] = (),
) -> list[str]:
    """Fill `context.params`, run the callbacks, and return the remaining arguments. Raises `typer.TyperException`.

    types: the annotations of the command's own parameters. The shared flags need no conversion.
    reset: the parameters that keep their defaults, even if `args` sets them.
    """
    found, context.args, given = command.make_parser(context).parse_args(args=args)
    found = {name: value for name, value in found.items() if name not in reset}
    # Eager flags come first, so that --help works despite a missing argument.
    for parameter in sorted(dict.fromkeys((*given, *command.params)), key=lambda each: not each.is_eager):
        assert isinstance(parameter, TyperArgument | TyperOption)
        name = parameter.name
        value, source = parameter.consume_value(context, found)
        context.set_parameter_source(name, source)
        if parameter.required and parameter.value_is_missing(value):
            raise typer.TyperException(f"Missing {parameter.param_type_name} {parameter.get_error_hint()}")
        try:
            if isinstance(value, list | tuple):
                value = [_converted(each, types.get(name)) for each in value] or parameter.default
            elif value is not None:
                value = _converted(value, types.get(name))
        except ValueError as error:
            raise typer.BadParameter(str(error), context, parameter) from None
        if parameter.callback is not None:
            value = parameter.callback(context, parameter, value)
        if parameter.expose_value:
            context.params[name] = value
    return context.args


def _converted(value: Any, annotation: object) -> object:  # noqa: ANN401 - a string, or a default of any type
    """Raises ValueError."""
    kind, *markers = get_args(annotation) or (annotation,)
    declaration = next((each for each in markers if isinstance(each, ParameterInfo)), None)
    if declaration is None:
        return value
    if declaration.parser is not None:
        return declaration.parser(value)
    while get_args(kind):  # such as list[int] | None
        kind = get_args(kind)[0]
    return _integer(value, declaration.min, declaration.max) if kind is int else value


def _integer(value: str | int, low: float | None, high: float | None) -> int:
    try:
        number = int(value)
    except ValueError:
        raise ValueError(f"{value!r} is not a valid integer") from None
    if (low is None or number >= low) and (high is None or number <= high):
        return number
    if low is None or high is None:
        raise ValueError(f"must be {f'at least {low}' if high is None else f'at most {high}'}, got {number}")
    raise ValueError(f"must be between {low} and {high}, got {number}")
