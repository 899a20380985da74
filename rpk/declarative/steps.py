"""A plan: the steps that make a cluster match a file, in the order in which they run. Pure."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, NamedTuple

from rpk.declarative.state import name_of

CREATE, UPDATE, RESET, DELETE = "create", "update", "reset", "delete"
"""A reset removes settings or members from an object that stays."""
ACCESS_PROPERTIES = frozenset(
    (
        "superusers",
        "enable_sasl",
        "kafka_enable_authorization",
        "admin_api_require_auth",
        "sasl_mechanisms",
        "http_authentication",
    )
)
_ORDER = (
    # Properties enable features and raise limits. Then everything is added, a denial before what it restricts.
    # A shorter default retention waits until the topics have their own.
    "properties update", "users create", "users update", "topics create", "topics update", "expiry update", "deny create",
    "roles create", "roles update", "allow create", "quotas create", "quotas update", "schemas create",
    "schemas update", "transforms create", "transforms update",
    # Removals follow, of an object before those that it uses, and of access last.
    # A topic keeps its own retention until the default that it will inherit is final.
    "transforms delete", "schemas reset", "schemas delete", "expiry delete", "topics reset", "topics delete",
    "quotas reset", "quotas delete",
    "properties delete", "access update", "access delete", "roles reset", "allow delete", "roles delete", "deny delete",
    "users delete",
)  # fmt: skip


class Change(NamedTuple):
    """One setting of an object, as text that is safe to print. None is unset."""

    key: str
    old: str | None
    new: str | None


class Step(NamedTuple):
    """One action on one object. `payload` is what the executor needs besides the key, and may hold secrets."""

    kind: str
    action: str
    key: Any
    changes: tuple[Change, ...] = ()
    payload: Any = None
    warning: str = ""
    irreversible: str = ""
    """What the revert file cannot undo."""

    @property
    def name(self) -> str:
        """The object's name."""
        return name_of(self.kind, self.key)

    @property
    def prunes(self) -> bool:
        """Whether it runs only with `--prune`."""
        return self.action in (RESET, DELETE)

    @property
    def phase(self) -> int:
        """Steps run by phase, and a phase starts only if all earlier ones succeeded."""
        group = self.key.permission if self.kind == "acls" else self.kind
        if self.kind == "properties" and self.key in ACCESS_PROPERTIES:
            group = "access"
        elif self.kind == "properties" and self.warning:
            group = "expiry"
        return _ORDER.index(f"{group} {self.action}")


class Refusal(NamedTuple):
    """Why the file cannot be applied to this cluster."""

    kind: str
    key: Any
    problem: str
    hint: str | None = None
    field: tuple[str, ...] = ()
    """The keys that lead from the object to the line at fault."""


@dataclass(slots=True)
class Plan:
    """`withheld` are the steps that `--prune` would add; `notes` say what could not be compared."""

    steps: list[Step] = field(default_factory=list)
    withheld: list[Step] = field(default_factory=list)
    refusals: list[Refusal] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
