"""The `Tuner` definition, which drives planning, listing, help, config keys, production mode and the man page."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Literal, Protocol

from rpk.tune.actions import Comparison
from rpk.tune.plan import Proposal, Setting

if TYPE_CHECKING:
    from rpk.tune.facts.host import HostFacts
    from rpk.tune.parameters import Parameters


class Planner(Protocol):
    """A pure function that proposes a tuner's changes for a host."""

    def __call__(self, facts: HostFacts, parameters: Parameters) -> Proposal:
        """Return the proposed changes."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Tuner:
    """The definition of one tuner.

    key: its switch in the `rpk` section of redpanda.yaml. prod: what `mode prod` does to the switch (on, off
    or keep). severity: its severity in `check`. is_optional: being unsupported does not fail `tune`.
    `summary` is one line of help; `what`, `why`, `risk` and `undo` are a paragraph each.
    """

    name: str
    key: str
    summary: str
    what: str
    why: str
    risk: str
    undo: str = "rpk redpanda tune revert restores the previous values."
    prod: str = "on"
    severity: str = "warning"
    is_optional: bool = False
    device_kind: Literal["nic", "disk"] | None = None
    """The kind of device that the tuner changes, which determines its device flags. None is the whole host."""
    places_irqs: bool = False
    files: tuple[str, ...] = ()
    """The files that `plan` reads from `HostFacts.files`. Any other would look absent."""
    paths: tuple[str, ...] = ()
    """The paths that it looks up in `HostFacts.present` and `HostFacts.links`."""
    plan: Planner


def number_setting(
    facts: HostFacts, path: str, desired: int, why: str, *, at_least: bool = True
) -> Setting | None:
    """Return the setting for a numeric sysctl, or None if the kernel lacks it. With `at_least`, a higher
    value is kept.
    """
    text = facts.sysctls.get(path)
    if text is None:
        return None
    try:
        current = int(text)
    except ValueError:
        current = None
    target = current if at_least and current is not None and current >= desired else desired
    return Setting(
        path=path,
        comparison=Comparison.NUMBER,
        current=text,
        desired=str(target),
        why=why,
        persist="sysctl",
    )
