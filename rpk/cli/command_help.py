"""The help screen of a command, from its docstring, examples and typer parameters."""

import shlex
from typing import TYPE_CHECKING, get_args

from typer.core import TyperArgument, TyperOption

from rpk.cli.options import is_command_specific
from rpk.cli.table import GLOBAL_FLAGS
from rpk.out.help import GLOBAL_TITLE, Screen, grouped

if TYPE_CHECKING:
    from rpk.cli.loader import Leaf


def leaf_screen(leaf: Leaf) -> Screen:
    """Build a command's help screen from its docstring, examples and flags."""
    own_options = [
        parameter
        for parameter in leaf.params
        if isinstance(parameter, TyperOption) and is_command_specific(parameter) and not parameter.hidden
    ]
    arguments = [parameter for parameter in leaf.params if isinstance(parameter, TyperArgument)]
    usage = " ".join((leaf.path, *(argument_usage(argument) for argument in arguments), "[flags]"))
    shadowed = {name for option in own_options for name in option.opts}
    inherited = [
        (term, text)
        for term, text in GLOBAL_FLAGS
        if not any(word.rstrip(",") in shadowed for word in term.split() if word.startswith("--"))
    ]
    flags = {max(option.opts, key=len): option_row(leaf, option) for option in own_options}
    sections = [
        ("Arguments", [(argument_name(item), item.help or "") for item in arguments]),
        *grouped("flags", flags, leaf.flag_groups),
        (GLOBAL_TITLE, inherited),
    ]
    if leaf.entry.aliases:
        sections.insert(0, ("Aliases", [(", ".join(leaf.entry.aliases), "")]))
    paragraphs = [part for part in _paragraphs(leaf.help or "")[1:] if part]
    return Screen(
        leaf.path, usage, leaf.entry.help, description=paragraphs, examples=leaf.examples, sections=sections
    )


def argument_name(argument: TyperArgument) -> str:
    """Return the argument's display name, such as `TOPIC` or `TOPIC...`."""
    name = (argument.metavar or argument.name or "").upper().strip("[].")
    return f"{name}..." if argument.nargs == -1 else name


def argument_usage(argument: TyperArgument) -> str:
    """Return the argument's display name, in brackets if it is optional."""
    name = argument_name(argument)
    return name if argument.required else f"[{name}]"


def option_row(leaf: Leaf, option: TyperOption) -> tuple[str, str]:
    """Return the names and the help of a flag."""
    names = ", ".join(sorted((*option.opts, *option.secondary_opts), key=lambda name: name.startswith("--")))
    if not option.is_flag and not option.count:
        value = option.metavar or type_name(leaf, option).removesuffix(" range").upper()
        names += f"[={value}]" if leaf.implied_values.keys() & option.opts else f" {value}"
    text = option.help or ""
    default = option.default
    if (
        option.show_default is not False
        and isinstance(default, str | int | float | list | tuple)
        and default not in (None, False, "", (), [])
    ):
        text += f" Default {_as_typed(default)}."
    return names, text


def _as_typed(value: object) -> str:
    """Format a default as on a command line, quoted where it would blend into the sentence."""
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, list | tuple):
        return ",".join(map(_as_typed, value))
    text = str(value).removesuffix(".0") if isinstance(value, float) else str(value)
    return f"'{text}'" if text.endswith(".") else shlex.quote(text)


def type_name(leaf: Leaf, option: TyperOption) -> str:
    """Return the type of a flag's value: boolean, text, integer, integer range or float."""
    if option.is_flag:
        return "boolean"
    hint = leaf.value_types.get(option.name or "")
    if hint is None:  # a shared flag
        return "text"
    kind, declaration, *_ = get_args(hint)
    while get_args(kind):  # list[int] | None
        kind = get_args(kind)[0]
    name = {int: "integer", float: "float"}.get(kind, "text")
    return name if declaration.min is None and declaration.max is None else f"{name} range"


def _paragraphs(text: str) -> list[str]:
    return [" ".join(part.split()) for part in text.split("\n\n")]
