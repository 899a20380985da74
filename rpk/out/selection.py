"""Makes the commands in advice select the cluster that the advice is about."""

import re
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from rpk.out.errors import RpkError

CLUSTER_COMMANDS = (
    "benchmark", "cluster", "console", "debug", "doctor", "group", "redpanda admin", "registry", "security", "topic",
    "transform",
)  # fmt: skip
"""The commands whose cluster a profile selects."""
CONTAINER_COMMANDS = (
    "heal", "kill", "logs", "partition", "pause", "purge", "resume", "slow-disk", "start", "status", "stop",
)  # fmt: skip
"""The subcommands of `rpk container` whose cluster `--name` selects."""

# Root has other profiles and local clusters.
_RPK = r"(?<![\w/.-])(?<!sudo )rpk"
_WITHOUT = r"(?![\w-])(?!(?:(?!\brpk )[^;])*? (?:{})\b)"
"""Matches at the end of a command's name, unless one of these flags follows before the next clause or command."""
_CLUSTER_COMMAND = (
    f"{_RPK}(?= (?:{'|'.join(CLUSTER_COMMANDS)}){_WITHOUT.format('--profile|--ignore-profile|-X brokers')})"
)
_CONTAINER_COMMAND = f"{_RPK} container (?:{'|'.join(CONTAINER_COMMANDS)}){_WITHOUT.format('--name')}"


class Selection(NamedTuple):
    """The arguments that select a cluster. They are empty if a command without them reaches it."""

    flags: tuple[str, ...] = ()
    """Global flags, such as `--profile NAME`."""
    local_name: str = ""
    """The `--name` of the local cluster."""

    def applied_to(self, advice: str) -> str:
        """Return `advice` with these arguments in each rpk command that selects no cluster itself."""
        if "rpk " not in advice or self == Selection():
            return advice
        from shlex import join

        if self.flags:
            advice = re.sub(_CLUSTER_COMMAND, lambda _: join(("rpk", *self.flags)), advice)
        if self.local_name:
            advice = re.sub(_CONTAINER_COMMAND, self._named, advice)
        return advice

    def _named(self, command: re.Match[str]) -> str:
        # A start would make the profile current, although the user only named it.
        keeps_profile = self.flags and command[0].endswith(" start")
        return f"{command[0]} --name {self.local_name}{' --no-profile' if keeps_profile else ''}"

    def apply_to_error(self, error: RpkError) -> None:
        """Make the commands in the hint of an error select this cluster, which raised it."""
        if error.hint:
            error.hint = self.applied_to(error.hint)
            error.commands = tuple(map(self.applied_to, error.commands))

    def command(self, *arguments: str) -> str:
        """Return the shell command that runs rpk with `arguments` against this cluster."""
        from shlex import join

        return join(("rpk", *arguments, *self.flags))
