"""Usage errors for unknown commands, unknown flags and invalid arguments, with suggestions."""

from collections.abc import Iterable, Sequence
from difflib import get_close_matches

from rpk.config.keys import suggestion
from rpk.out.commands import Group, find
from rpk.out.errors import UsageError

SUGGESTIONS_MAX = 3
"""The most commands of the same name to suggest; a longer list does not help."""
ABSENT = {
    "rpk ai": "not included in this rpk",
    "rpk cloud": "Redpanda Cloud is not supported",
    "rpk cluster upgrade finalize": "not needed: the new cluster version is activated automatically once every broker is upgraded",
    "rpk cluster upgrade status": 'use "rpk cluster info -b --detailed" to show the release of each broker',
    "rpk connect": "Redpanda Connect is not included in this rpk; docs/migration.md shows Kafka Connect",
    "rpk debug remote-bundle": 'use "rpk debug bundle", which collects API responses, metrics and logs from all brokers',
    "rpk generate license": "licenses are issued by Redpanda; the bundled broker does not need one",
    "rpk k8s": "not included in this rpk",
    "rpk oxla": "not included in this rpk",
    "rpk plugin": 'plugins are not supported; "rpk --help" lists the built-in commands',
    "rpk security secret": "secrets are a feature of Redpanda Cloud, which is not supported",
    "rpk shadow": 'shadow links between clusters are not implemented; "rpk topic copy --keep-offsets" migrates topics (docs/migration.md)',
}
"""Commands that only other rpk releases have, with an explanation. Suggesting a similar name would mislead."""


def absent_command(path: str, name: str) -> UsageError | None:
    """Return the error for a command listed in `ABSENT`, or None for any other name."""
    given = f"{path} {name}"
    missing = ABSENT.get(given)
    return UsageError(f"{given}: {missing}", name="NOT_AVAILABLE") if missing else None


def unknown_command(path: str, args: Sequence[str], group: Group) -> UsageError:
    """Return the error for a first word that is not a command of `group`."""
    from rpk.cli.habits import COMMANDS

    suggestions = " or ".join(f'"{path} {each}"' for each in _suggested_commands(group, args))
    hint = f"did you mean {suggestions}?" if suggestions else f'"{path} --help" lists the commands'
    hint = COMMANDS.get(f"{path} {args[0]}", hint)
    return UsageError(f'unknown command "{args[0]}" for "{path}"', hint=hint, name="UNKNOWN_COMMAND")


def _suggested_commands(group: Group, args: Sequence[str]) -> list[str]:
    """Return the commands that the user most likely meant, as paths relative to `group`."""
    name, *others = args
    for word in others[:1]:  # swapped words: `create topic`, `list topics`
        subgroup = find(group, word) or find(group, word.removesuffix("s"))
        if isinstance(subgroup, Group) and (closest := suggestion(name, _names(subgroup))):
            return [f"{subgroup.name} {closest}"]
    groups = [each for known in _names(group) if isinstance(each := find(group, known), Group)]
    in_subgroups = [
        f"{each.name} {name}" for each in groups if name in _names(each)
    ]  # omitted group: `produce`
    if 0 < len(in_subgroups) <= SUGGESTIONS_MAX:
        return in_subgroups
    closest = suggestion(
        name,
        [*_names(group), *(alias for each in group.children if not each.hidden for alias in each.aliases)],
    )
    return [closest] if closest else []


def _names(group: Group) -> list[str]:
    return [child.name for child in group.children if not child.hidden]


def unknown_flag(path: str, name: str, flags: Iterable[str], others: Sequence[str] = ()) -> UsageError:
    """Return the error for a flag that the command at `path` lacks. `others` are the line's further unknown flags."""
    from rpk.cli.habits import flag_hint

    long_flags = [flag for flag in flags if flag.startswith("--")] if name.startswith("--") else []
    known = {flag.lstrip("-"): flag for flag in get_close_matches(name, long_flags)}
    closest = suggestion(name.lstrip("-"), list(known))
    hint = f"did you mean {known[closest]}? {_usage_hint(path)}" if closest else _usage_hint(path)
    return UsageError(
        f'unknown flag {name} for "{path}"',
        hint=flag_hint(path, [name, *others]) or hint,
        name="UNKNOWN_FLAG",
    )


def invalid_usage(path: str, message: str) -> UsageError:
    """Convert typer's error `message` to a UsageError for the command at `path`."""
    message = message.rstrip(".")
    return UsageError(f"{path}: {message[:1].lower()}{message[1:]}", hint=_usage_hint(path))


def extra_arguments(path: str, args: Sequence[str]) -> UsageError:
    """Return the error for more arguments than the command at `path` takes."""
    from rpk.cli.habits import argument_hint

    noun = "argument" if len(args) == 1 else "arguments"
    return UsageError(
        f"{path}: got unexpected extra {noun} ({' '.join(args)})",
        hint=argument_hint(path) or _usage_hint(path),
    )


def _usage_hint(path: str) -> str:
    return f'"{path} -h" shows the usage'


def not_utf8(error: UnicodeEncodeError) -> UsageError:
    """Return the error for a name that is not valid UTF-8, which brokers require."""
    return UsageError(
        f"{error.object} is not valid UTF-8",
        hint="topic, group and setting names must be UTF-8; record keys and values may be any bytes",
        name="NOT_UTF8",
    )
