"""The global flags and the hidden legacy ones, as typer options shared by every group and command.

They are accepted before and after subcommands and arguments; a command that has a flag of the same name keeps
its own (produce and consume: `--format`). Values go into the current run's `Options`, never to the command.
"""

import copy
from collections.abc import Callable
from functools import cache
from inspect import Parameter
from typing import Any

import typer
from typer.core import TyperCommand, TyperGroup, TyperOption

from rpk.cli.declare import option, options_of
from rpk.cli.table import GLOBAL_FLAGS
from rpk.config.run import current
from rpk.out.colour import CHOICES
from rpk.out.errors import UsageError
from rpk.out.output import FORMAT_ALIASES, FORMATS


def _store(name: str) -> Callable[[object], None]:
    def callback(value: object) -> None:
        if value not in (None, False):
            setattr(current().options, name, value)

    return callback


def _overrides(values: list[str] | None) -> None:
    if not values:
        return
    from rpk.config.resolve import parse_override

    for value in values:
        if value in ("list", "help"):
            from rpk.cli.keys_help import keys_text

            current().out.raw(keys_text(full=value == "help"))
            raise typer.Exit
        key, text = parse_override(value)
        _note_if_empty(f"-X {key.name}", key.name, text)
    current().options.overrides.extend(values)


def _note_if_empty(flag: str, key: str, text: str) -> None:
    if key in _LISTS and not text.strip(" ,"):
        current().options.empty_targets.append(flag)


def _format(context: typer.Context, value: str | None) -> None:
    if value is None:
        return
    name = FORMAT_ALIASES.get(value, value)
    if name not in FORMATS:
        raise UsageError(f"unknown --format {value}", hint=f"use one of {', '.join(FORMATS)}")
    current().options.format = name
    if name == "help" and (show := getattr(context.command, "show_fields", None)) is not None:
        show()
        raise typer.Exit


def _colour(value: str | None) -> None:
    if value is not None and value not in CHOICES:
        raise UsageError(f"unknown --color {value}", hint=f"use one of {', '.join(CHOICES)}")
    current().options.color = value or current().options.color


def _timeout(value: str | None) -> None:
    if value is not None:
        from rpk.config.durations import parse_duration

        if parse_duration(value, option_name="--timeout") <= 0:
            raise UsageError(f"--timeout must be positive, got {value}")
        current().options.timeout = value


def _legacy(flag: str, key: str) -> Callable[[object], None]:
    def callback(value: object) -> None:
        if value in (None, [], False):
            return
        text = ",".join(value) if isinstance(value, list) else "true" if value is True else str(value)
        _note_if_empty(flag, key, text)
        current().options.legacy.append(f"{key}={text}")

    return callback


def _global_options() -> list[Parameter]:
    help_of = {word.rstrip(","): text for term, text in GLOBAL_FLAGS for word in term.split()}

    def flag(*names: str, **settings: Any) -> Parameter:  # noqa: ANN401 - passed to typer
        return option(*names, help=help_of[names[-1]], **settings)

    return [
        flag("-X", "--config-opt", callback=_overrides, kind=list[str], metavar="key=value", is_eager=True),
        flag("--profile", callback=_store("profile"), metavar="NAME"),
        flag("--config", callback=_store("config"), metavar="FILE"),
        flag("--ignore-profile", callback=_store("ignore_profile"), kind=bool),
        flag("-v", "--verbose", callback=_store("verbose"), kind=bool),
        flag("--format", callback=_format, metavar="FORMAT", is_eager=True),
        flag("--no-headers", callback=_store("no_headers"), kind=bool),
        flag("--color", callback=_colour, metavar="WHEN", is_eager=True),
        flag("--no-pager", callback=_store("no_pager"), kind=bool),
        flag("--no-input", callback=_store("no_input"), kind=bool),
        flag("-y", "--yes", callback=_store("yes"), kind=bool),
        # Redpanda's name for --yes. Commands that show it in their help declare their own.
        option("--no-confirm", callback=_store("yes"), kind=bool, hidden=True),
        flag("--timeout", callback=_timeout, metavar="DURATION"),
    ]


_LISTS = ("brokers", "admin.hosts", "registry.hosts")
_SASL = (("--user", "user"), ("--password", "pass"), ("--sasl-mechanism", "sasl.mechanism"))
_KAFKA = (
    ("--brokers", "brokers"),
    ("--tls-truststore", "tls.ca"),
    ("--tls-cert", "tls.cert"),
    ("--tls-key", "tls.key"),
)
_ADMIN = (
    ("--api-urls", "admin.hosts"),
    ("--hosts", "admin.hosts"),
    ("--admin-url", "admin.hosts"),
    ("--admin-api-tls-truststore", "admin.tls.ca"),
    ("--admin-api-tls-cert", "admin.tls.cert"),
    ("--admin-api-tls-key", "admin.tls.key"),
)


def _schema_context(value: str | None) -> None:
    if value is not None:
        if not value:
            current().options.empty_targets.append("--schema-context")
        name = value.strip(":")
        if ":" in name:
            raise UsageError(
                f"--schema-context {value} is not a valid context name", hint="for example .staging"
            )
        current().options.schema_context = "" if name in ("", ".") else f".{name.removeprefix('.')}"


def _registry_options() -> list[Parameter]:
    return [
        option(
            "--schema-context", callback=_schema_context, metavar="NAME",
            help="Use the subjects of this schema context, such as .staging.",
        ),
        # Accepted for scripts written for other releases, which query the Admin API for context support.
        option("--skip-context-check", callback=lambda value: None, kind=bool, hidden=True),
    ]  # fmt: skip


def _help_operations(value: object) -> None:
    if value:
        from rpk.security.operations_help import show

        show(current().out)
        raise typer.Exit


def _legacy_options(letter: str) -> list[Parameter]:
    if letter == "R":
        return _registry_options()
    if (
        letter == "C"
    ):  # every `cluster config` command takes it in Redpanda's rpk, even where it means nothing
        return [option("--all", callback=lambda value: None, kind=bool, hidden=True)]
    if letter == "O":
        return [option("--help-operations", callback=_help_operations, kind=bool, is_eager=True, hidden=True)]
    names = {"S": _SASL, "K": _SASL + _KAFKA, "A": _ADMIN}[letter]
    options = [
        option(flag, callback=_legacy(flag, key), hidden=True, kind=list[str] if key in _LISTS else str)
        for flag, key in names
    ]
    for flag_set, flag, key in (
        ("K", "--tls-enabled", "tls.enabled"),
        ("A", "--admin-api-tls-enabled", "admin.tls.enabled"),
    ):
        if letter == flag_set:
            options.append(option(flag, callback=_legacy(flag, key), hidden=True, kind=bool))
    return options


@cache
def _flag_set(letter: str) -> list[TyperOption]:
    """Return the global flags, or the flag set with this letter (see `Command.flags`; R is the Schema
    Registry's). Options are stateless, so they can be cached.
    """
    return options_of(*(_legacy_options(letter) if letter else _global_options()))


@cache
def dry_run_options() -> list[TyperOption]:
    """Return the --dry-run flag, for commands whose module sets `DRY_RUN = True`."""
    text = "Validate and show the changes without applying them."
    return options_of(option("--dry-run", "--dry", callback=_store("dry_run"), kind=bool, help=text))


def is_command_specific(flag: TyperOption) -> bool:
    """Return whether the flag is specific to its command, and so is listed in the command's help."""
    return flag.expose_value or not {"--dry-run", "--schema-context"}.isdisjoint(flag.opts)


def add_to(command: TyperCommand | TyperGroup, letters: str) -> None:
    """Add the global flags and the flag sets named by `letters` to `command`, except those that its own flags
    shadow.
    """
    taken = {name for parameter in command.params for name in (*parameter.opts, *parameter.secondary_opts)}
    for flag in (flag for letter in ("", *letters) for flag in _flag_set(letter)):
        unshadowed = [name for name in flag.opts if name not in taken]
        if len(unshadowed) == len(flag.opts):
            command.params.append(flag)
        elif any(name.startswith("--") for name in unshadowed):
            # Only the short name is taken: keep the long one.
            kept = copy.copy(flag)
            kept.opts = unshadowed
            command.params.append(kept)
        taken.update(unshadowed)
