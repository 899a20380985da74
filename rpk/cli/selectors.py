"""Refuses different values for a single-value flag that selects what a command changes or deletes.

For all other flags the last value wins, so that a script can override its own defaults.
"""

from collections.abc import Iterator, Mapping, Sequence

from typer.core import TyperOption

from rpk.cli.words import Token
from rpk.out.errors import UsageError

_ACL = ("--resource", "--resource-pattern-type")
SELECTORS: Mapping[str, tuple[str, ...]] = {
    "acl create": _ACL,
    "acl delete": _ACL,
    "cluster agent": ("--file",),
    "cluster bootstrap": ("--file",),
    "cluster config force-reset": ("--cache-file",),
    "cluster config import": ("--filename",),
    "cluster loggers set": ("--node-id",),
    "cluster partitions move-cancel": ("--node",),
    "cluster partitions movement-cancel": ("--node",),
    "cluster partitions transfer-leadership": ("--partition",),
    "cluster quotas import": ("--from",),
    "cluster storage mount": ("--to",),
    "cluster storage restore start": ("--cluster-uuid-override",),
    "container start": ("--name", "--file"),
    **{
        f"container {verb}": ("--name",)
        for verb in ("stop", "purge", "kill", "pause", "resume", "partition", "slow-disk", "heal")
    },
    "group offset-delete": ("--from-file",),
    "group seek": ("--to", "--to-group", "--to-file"),
    "redpanda admin config log-level set": ("--host",),
    "redpanda recover": ("--shard",),
    "registry schema create": ("--schema",),
    "registry schema delete": ("--schema-version",),
    "topic copy": ("--to-profile",),
    "topic trim-prefix": ("--offset", "--from-file"),
    "transform deploy": ("--name", "--file", "--input-topic"),
    "user create": ("--new-username",),
    "user delete": ("--delete-username",),
}
"""Flags by the last words of a command's path, which also match where the command is in several groups."""


def refuse_conflicts(path: str, line: Sequence[Token], flags: Mapping[str, TyperOption]) -> None:
    """Raise UsageError if `line` gives a selector of the command at `path` two different values."""
    for name in (name for end, names in SELECTORS.items() if path.endswith(f" {end}") for name in names):
        if len({value for flag, value in _values(line, flags) if name in flag.opts}) > 1:
            raise UsageError(
                f"{name} takes one value, but is repeated with different ones",
                hint=f"keep one, or run {path} once for each",
            )


def _values(line: Sequence[Token], flags: Mapping[str, TyperOption]) -> Iterator[tuple[TyperOption, str]]:
    for token in line:
        if token.kind != "flag" or not token.words:
            continue
        word = token.words[0]
        if word.startswith("--"):
            name, _, attached = word.partition("=")
            candidates = [(name, attached)]
        else:  # in a group of short flags, the first that takes a value consumes the rest
            candidates = [(f"-{letter}", word[at:]) for at, letter in enumerate(word[1:], 2)]
        for name, attached in candidates:
            if name in flags and not flags[name].is_flag:
                yield flags[name], token.words[1] if len(token.words) > 1 else attached
                break
