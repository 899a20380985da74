"""Lazy loading: a table entry and its module become a typer command when the command line names them."""

import gc
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import cache
from importlib import import_module
from types import MappingProxyType
from typing import Any, get_args

import typer
from typer.core import TyperArgument, TyperCommand, TyperGroup, TyperOption

from rpk.cli import options, usage, values, words
from rpk.cli.declare import command_of, option, options_of
from rpk.cli.empty_values import Given, refuse_empty_values
from rpk.cli.table import GLOBAL_FLAGS, ROOT
from rpk.config.lists import line_separated
from rpk.config.parameters import NAMES, VERBATIM
from rpk.config.run import current
from rpk.out.commands import Command, Group, find
from rpk.out.errors import ItemsFailed, UsageError

_NOTHING_CHANGED = "dry run: nothing was changed"


def _show_help(context: typer.Context, parameter: typer.CallbackParam, value: bool) -> None:
    if value and isinstance(context.command, LazyGroup | Leaf):
        context.command.show_help(full="--help" in parameter.opts)
        raise typer.Exit


def _show_version(value: bool) -> None:
    if value:
        from rpk.cli.version import version_line

        current().out.raw(version_line() + "\n")
        raise typer.Exit


@cache
def _help_options() -> list[TyperOption]:
    return options_of(
        option("-h", kind=bool, is_eager=True, callback=_show_help, help="Show short help with examples."),
        option("--help", kind=bool, is_eager=True, callback=_show_help, help="Full help."),
    )


@cache
def _version_options() -> list[TyperOption]:
    return options_of(option("--version", kind=bool, is_eager=True, callback=_show_version))


class LazyGroup(TyperGroup):
    """A group whose commands are loaded one by one; its help comes from the table alone."""

    def __init__(self, group: Group, path: str, letters: str = "") -> None:
        super().__init__(
            name=group.name,
            help=group.help,
            hidden=group.hidden,
            invoke_without_command=True,
            add_help_option=False,
            params=[*_help_options(), *(_version_options() if group is ROOT else ())],
        )
        self.table = group
        self.path = path
        self.letters = letters + group.flags
        options.add_to(self, self.letters)

    def show_help(self, *, full: bool = True) -> None:
        from rpk.out.help import group_screen, render

        current().out.raw(render(group_screen(self.path, self.table, GLOBAL_FLAGS), full=full))

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:  # noqa: ANN401 - typer does not export this base of its Context
        """Parse the group's flags. Arguments that name no subcommand go to the default command, with its
        flags.

        Connection flags may precede the subcommand of any group: `rpk --brokers host:9092 topic list`.
        """
        if args and args[0].startswith("--"):
            options.add_to(self, "KA")
        flags = words.flags_by_name(self.params)
        line = list(words.tokens(args, flags, interspersed=False))
        unknown = next((token.name for token in line if token.kind in ("unknown", "number")), None)
        if self.table.default is not None and (unknown or self._for_default(line)):
            return values.parse(self, ctx, [self.table.default, *args], {})
        if unknown:
            raise usage.unknown_flag(self.path, unknown, flags)
        try:
            return values.parse(self, ctx, words.for_parser(line), {}, words.reset_parameters(line))
        except typer.TyperException as error:
            raise usage.invalid_usage(self.path, error.format_message()) from error

    def _for_default(self, line: list[words.Token]) -> bool:
        rest = [word for token in line if token.kind == "rest" for word in token.words]
        return bool(rest) and find(self.table, rest[0]) is None

    def invoke(self, ctx: Any) -> None:  # noqa: ANN401 - as in parse_args
        """Run the subcommand, or print the help if there is none."""
        if not ctx.args:
            self.show_help()
            return
        name, command, rest = self.resolve_command(ctx, ctx.args)
        with command.make_context(name, rest, parent=ctx) as context:
            command.invoke(context)

    def list_commands(self, ctx: object) -> list[str]:
        """Return the subcommand names in table order, including hidden ones."""
        return [child.name for child in self.table.children]

    def get_command(self, ctx: object, cmd_name: str) -> LazyGroup | Leaf | None:
        return self.child(cmd_name)

    def child(self, name: str) -> LazyGroup | Leaf | None:
        """Load the subcommand called `name`, or return None if there is none."""
        entry = find(self.table, name)
        if entry is None:
            return None
        path = f"{self.path} {entry.name}"
        if isinstance(entry, Group):
            return LazyGroup(entry, path, self.letters)
        return load(entry, path, self.letters)

    def resolve_command(self, ctx: object, args: list[str]) -> tuple[str | None, LazyGroup | Leaf, list[str]]:
        """Load the subcommand that the first argument names. The error for an unknown name suggests similar ones."""
        command = self.child(args[0])
        if command is None:
            raise usage.absent_command(self.path, args[0]) or usage.unknown_command(
                self.path, args, self.table
            )
        return command.name, command, args[1:]


class Leaf(TyperCommand):
    """A runnable command, with the examples, output fields and completions that its module declares."""

    path: str
    entry: Command
    value_types: Mapping[str, object]
    """The types of the command's own parameters."""
    markers: Mapping[str, Sequence[object]]
    """The `Annotated` metadata of the command's own parameters; see `rpk.config.parameters`."""
    makes_changes: bool
    """The module's `CHANGES`: whether the command always changes something. One with `--dry-run` may omit it."""
    changes_with: Sequence[str] = ()
    """The module's `CHANGES_WITH`: the parameters with which a command that otherwise reads changes something."""
    examples: tuple[tuple[str, str], ...] = ()
    flag_groups: tuple[tuple[str, str], ...] = ()
    output: dict[str, str] | None = None
    implied_values: Mapping[str, str] = MappingProxyType({})
    completions: Mapping[str, Callable[[], Iterable[str]]] = MappingProxyType({})
    _line: Sequence[words.Token] = ()

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:  # noqa: ANN401 - as in LazyGroup
        """Parse flags and arguments, including the pflag forms that `rpk.cli.words` rewrites."""
        if current().options.format == "help":
            self.show_fields()
            raise typer.Exit
        if args and (absent := usage.absent_command(self.path, args[0])):
            raise absent
        flags = words.flags_by_name(self.params)
        self._line = line = list(
            words.tokens(
                args, flags, optional_values=self.implied_values, interspersed=ctx.allow_interspersed_args
            )
        )
        unknown = [token.name for token in line if token.kind == "unknown"]
        if unknown and not ctx.ignore_unknown_options:
            raise usage.unknown_flag(self.path, unknown[0], flags, unknown[1:])
        if (
            sum(token.kind == "flag" for token in line) > 1
            and current().environment.get("RPK_COMPAT") != "rpk"
        ):
            from rpk.cli.selectors import refuse_conflicts

            refuse_conflicts(self.path, line, flags)
        with self._habit_hints():
            try:
                extra = values.parse(
                    self, ctx, words.for_parser(line), self.value_types, words.reset_parameters(line)
                )
            except typer.TyperException as error:
                raise usage.invalid_usage(self.path, error.format_message()) from error
        if extra and not ctx.allow_extra_args:
            raise usage.extra_arguments(self.path, extra)
        self._split_lines(ctx.params)
        return extra

    def _split_lines(self, parsed: dict[str, Any]) -> None:
        """Split the lists of names among the parsed values at line breaks."""
        if parsed.get("regex"):  # one line of a verbose pattern may match more than the whole
            return
        for each in self.params:
            name = each.name or ""
            markers = self.markers.get(name, ())
            if parsed.get(name) and (NAMES in markers or (each.nargs == -1 and VERBATIM not in markers)):
                parsed[name] = list(line_separated(parsed[name]))

    @contextmanager
    def _habit_hints(self) -> Iterator[None]:
        """Replace the hint of a usage error that a value meant for another tool caused."""
        try:
            yield
        except UsageError as error:
            from rpk.cli.habits import value_hint

            error.hint = value_hint(self.path, self._line, error) or error.hint
            raise

    def show_help(self, *, full: bool) -> None:
        from rpk.cli.command_help import leaf_screen
        from rpk.out.help import render

        out = current().out
        out.raw(out.fitted(render(leaf_screen(self), full=full)))

    def show_fields(self) -> None:
        """Print the command's output fields for `--format help`. Required arguments may be missing."""
        current().out.fields(self.output or {})

    def invoke(self, ctx: Any) -> None:  # noqa: ANN401 - as in LazyGroup
        run = current()
        run.command = self.path
        run.out.hold_warnings()
        if run.environment.get("RPK_COMPAT"):
            from rpk.cli.compatible import apply_compatibility

            apply_compatibility(run, self.path)
        module = import_module(self.entry.module)
        given = self._given(ctx)
        if (self.makes_changes or not given.keys().isdisjoint(self.changes_with)) and not run.out.compatible:
            refuse_empty_values(self.entry.module, list(given.values()), run.options)
        if self.entry.deprecated:
            run.out.warning(f'"{self.path}" is deprecated; use "{self.entry.deprecated}"')
        if getattr(module, "LINUX_ONLY", False):
            from rpk.system.platform import require_linux

            require_linux(self.path)
        if getattr(module, "DESTRUCTIVE", False):
            from rpk.cli.target import announce_target

            announce_target(run)
        # The command may run for days: freeze the objects allocated during startup and re-enable collection.
        gc.freeze()
        gc.enable()
        run.out.dry_run = run.options.dry_run
        is_dry_run = run.options.dry_run or ctx.params.get("dry_run")
        try:
            with self._habit_hints():
                super().invoke(ctx)
        except ItemsFailed:
            if is_dry_run and not run.out.structured:  # the other items' rows read OK
                run.out.notice(_NOTHING_CHANGED)
            raise
        if is_dry_run:
            run.out.notice(_NOTHING_CHANGED)

    def _given(self, ctx: typer.Context) -> dict[str, Given]:
        """Return the command's own flags and arguments that are on the command line, by parameter name."""
        given = {}
        for each in self.params:
            name = each.name or ""
            if (
                name in self.markers
                and (source := ctx.get_parameter_source(name))
                and source.name == "COMMANDLINE"
            ):
                flags = sorted(each.opts, key=lambda flag: not flag.startswith("--"))
                shown = name.upper() if isinstance(each, TyperArgument) else flags[0]
                given[name] = Given(shown, ctx.params.get(name), self.markers[name])
        return given


def load(entry: Command, path: str, letters: str = "") -> Leaf:
    """Import the module of a command and make it runnable."""
    module = import_module(entry.module)
    leaf = command_of(
        module.command,
        Leaf,
        name=entry.name,
        hidden=entry.hidden,
        context_settings=dict(getattr(module, "CONTEXT_SETTINGS", {})),
    )
    for item in leaf.params:
        if isinstance(item, TyperArgument) and item.metavar is None:  # errors name it as the help does
            item.metavar = f"{item.name}{'...' if item.nargs == -1 else ''}".upper()
    leaf.path = path
    leaf.entry = entry
    leaf.value_types = module.command.__annotations__
    leaf.markers = {name: get_args(kind)[1:] for name, kind in leaf.value_types.items()}
    leaf.examples = tuple(getattr(module, "EXAMPLES", ()))
    leaf.flag_groups = tuple(getattr(module, "FLAG_GROUPS", ()))
    leaf.output = getattr(module, "OUTPUT", None)
    leaf.implied_values = getattr(module, "BARE", leaf.implied_values)
    leaf.completions = getattr(module, "COMPLETIONS", leaf.completions)
    if getattr(module, "DRY_RUN", False):
        leaf.params.extend(options.dry_run_options())
    leaf.makes_changes = getattr(module, "CHANGES", any("--dry-run" in each.opts for each in leaf.params))
    leaf.changes_with = getattr(module, "CHANGES_WITH", ())
    leaf.params.extend(_help_options())
    options.add_to(leaf, letters + entry.flags)
    return leaf


def named_leaf(arguments: list[str]) -> tuple[Leaf, list[str]] | None:
    """Return the command that the leading arguments name and the remaining arguments, without building typer
    groups.

    Return None if a group is needed: for flags before the command name, a bare group, a default command or an
    unknown name.
    """
    group, path, letters = ROOT, ROOT.name, ROOT.flags
    for at, word in enumerate(arguments, 1):
        entry = None if word.startswith("-") else find(group, word)
        if entry is None:
            return None
        path += f" {entry.name}"
        if isinstance(entry, Command):
            return load(entry, path, letters), arguments[at:]
        group, letters = entry, letters + entry.flags
    return None
