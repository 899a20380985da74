"""Shell completion of commands, flags, local clusters, and cached topic, group and profile names."""

import os

from rpk.cli.table import GLOBAL_FLAGS, ROOT
from rpk.out.commands import Command, Group, find
from rpk.out.errors import RpkError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    Candidates = list[tuple[str, str]]

_FORMATS = ("text", "wide", "json", "yaml", "csv", "help")
_VALUE_FLAGS = ("-X", "--config-opt", "--profile", "--config", "--format", "--color", "--timeout")
_RECORD_COMMANDS = ("rpk.topic.produce", "rpk.topic.consume.command")
"""Commands whose --format is a record format."""
_FLAG_KINDS = {"--group": "groups", "--topic": "topics"}
_ARGUMENT_KINDS = {"TOPIC": "topics", "TOPICS": "topics", "GROUP": "groups", "GROUPS": "groups"}


def complete(words: list[str], environment: Mapping[str, str], options: Mapping[str, object]) -> Candidates:
    """Return (candidate, description) pairs for the last of `words`. Operational errors yield no candidates.

    options: the `rpk.config.run.Options` attributes set on the command line, which select the cluster.
    """
    *before, last = words
    if "--" in before:
        return []
    flag, equals, value = last.partition("=")
    if equals and flag.startswith("--"):
        return [
            (f"{flag}={name}", text) for name, text in complete([*before, flag, value], environment, options)
        ]
    try:
        node, rest = _walk(before)
        candidates = _candidates(node, rest, before, last, environment, options)
    except RpkError, OSError, ImportError:
        return []
    return [(name, text) for name, text in candidates if name.startswith(last)]


def completion_output(words: list[str]) -> str:
    """Return the output of `rpk __complete -- WORD…`: one line per candidate, with a tab before its description."""
    given: dict[str, object] = {}
    overrides: list[str] = []
    for at, value in enumerate(words[1:-1]):
        if words[at] in ("-X", "--config-opt"):
            overrides.append(value)
        elif words[at] in ("--profile", "--config"):
            given[words[at].removeprefix("--")] = value
    candidates = complete(words or [""], os.environ, {**given, "overrides": overrides})
    return "".join(f"{name}\t{text}\n" for name, text in candidates)


def _walk(words: list[str]) -> tuple[Command | Group, list[str]]:
    """Return the command that `words` name and the words after its name, skipping flags in between."""
    node: Command | Group = ROOT
    rest: list[str] = []
    skip = False
    for word in words:
        if skip:
            skip = False
        elif word.startswith("-"):
            rest.append(word)
            skip = word in _VALUE_FLAGS
        elif isinstance(node, Group) and (child := find(node, word)) is not None:
            node = child
            rest = []
        else:
            rest.append(word)
    return node, rest


def _candidates(
    node: Command | Group,
    rest: list[str],
    before: list[str],
    last: str,
    environment: Mapping[str, str],
    options: Mapping[str, object],
) -> Candidates:
    previous = before[-1] if before else ""
    if previous in ("-X", "--config-opt"):
        from rpk.config.keys import KEYS

        return [(f"{key.name}=", key.help) for key in KEYS] + [("list", ""), ("help", "")]
    if previous == "--profile":
        return _names("profiles", environment, options)
    if previous == "--format" and not (isinstance(node, Command) and node.module in _RECORD_COMMANDS):
        return [(name, "") for name in _FORMATS]
    if previous == "--color":
        return [(name, "") for name in ("auto", "always", "never")]
    if isinstance(node, Group):
        return _in_group(node, rest, before, last, environment, options)
    from rpk.cli.syntax import syntax_of

    flags, arguments = syntax_of(node, environment)
    if last.startswith("-"):
        return [(name, text) for names, text, _, _ in flags for name in names if name.startswith("--")]
    for names, _, takes_value, values in flags:
        if previous in names and takes_value:
            if values is not None:
                return [(name, "") for name in values]
            if "--name" in names and node.module.startswith("rpk.container."):
                from rpk.container import cluster as clusters

                return [(name, "") for name in clusters.names(environment)]
            kind = next((_FLAG_KINDS[name] for name in names if name in _FLAG_KINDS), None)
            return _names(kind, environment, options) if kind else []
    given = len([word for word in rest if not word.startswith("-")])
    for at, (metavar, repeats, values) in enumerate(arguments):
        if at == given or (repeats and given >= at):
            if values is not None:
                return [(name, "") for name in values]
            return _argument(node, metavar, environment, options)
    return []


def _in_group(
    node: Group,
    rest: list[str],
    before: list[str],
    last: str,
    environment: Mapping[str, str],
    options: Mapping[str, object],
) -> Candidates:
    """Return a group's subcommands, plus the candidates of its default command."""
    default = find(node, node.default) if node.default is not None else None
    more = (
        _candidates(default, rest, before, last, environment, options) if isinstance(default, Command) else []
    )
    if last.startswith("-"):
        return more or _global_flags()
    if any(not word.startswith("-") for word in rest):
        return more  # a word that names no command
    return [(child.name, child.help) for child in node.children if not child.hidden] + more


def _argument(
    node: Command, name: str, environment: Mapping[str, str], options: Mapping[str, object]
) -> Candidates:
    kind = _ARGUMENT_KINDS.get(name.upper().strip(".[]"))
    if kind is None and node.module.startswith("rpk.profile."):
        kind = "profiles"
    return _names(kind, environment, options) if kind else []


def _names(kind: str, environment: Mapping[str, str], options: Mapping[str, object]) -> Candidates:
    from rpk.cli.live_names import names

    return [(name, "") for name in names(kind, environment, options)]


def _global_flags() -> Candidates:
    candidates: Candidates = []
    for term, text in GLOBAL_FLAGS:
        candidates.extend((word.rstrip(","), text) for word in term.split() if word.startswith("--"))
    return candidates
