"""A plan: the steps that make a cluster match a file, in the order in which they run. Pure."""

from dataclasses import dataclass, field
from typing import Any, NamedTuple

from rpk.declarative.state import name_of

CREATE, UPDATE, RESET, DELETE = "create", "update", "reset", "delete"
"""Step actions. A reset removes settings or members from an object without deleting it."""
LATEST_VERSION = "latest version"
"""The key of the change that reports a subject with a later version than the declared one."""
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
    # Properties come first, because they enable features and raise limits. Additions follow, deny ACLs before
    # the grants that they restrict. A shorter default retention waits until the topics have their own
    # overrides.
    "properties update", "users create", "users update",
    # An on-write transform precedes its topic and everything that lets a producer reach or create it. Its code may
    # load schemas.
    "early unlock update", "early registry update", "early schemas update", "early transforms create", "early transforms update",
    "topics create", "topics update", "autocreate update", "expiry update", "deny create",
    "roles create", "roles update", "allow create", "quotas create", "quotas update", "groups create",
    "groups update", "unlock update", "registry update", "schemas update", "transforms create", "transforms update",
    # Removals come last: dependents before their dependencies, and access at the very end. A topic keeps its
    # own retention until the default that it will inherit is final.
    "transforms delete", "unlock delete", "schemas reset", "schemas delete", "registry delete",
    "groups reset", "groups delete", "expiry delete", "topics reset", "topics delete",
    "quotas reset", "quotas delete",
    "properties delete", "access update", "access delete", "roles reset", "allow delete", "roles delete", "deny delete",
    "users delete",
    # The registry's other global settings would block or rewrite the changes to subjects. A report never succeeds,
    # so it must not hold up another phase.
    "lock update", "report update",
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
    """A description of the effect that the revert file cannot undo; empty if there is none."""
    diff: str = ""
    """The unified diff from a subject's latest schema to the declared one."""
    early: bool = False
    """Whether it runs before the topics are created, if its phase has such a variant."""
    unverifiable: bool = False
    """Whether it only sets a secret that cannot be compared, so that the cluster may already match."""

    @property
    def reports_only(self) -> bool:
        """Whether it stands for a difference that apply cannot correct."""
        return self.kind == "schemas" and any(change.key == LATEST_VERSION for change in self.changes)

    @property
    def name(self) -> str:
        return name_of(self.kind, self.key)

    @property
    def prunes(self) -> bool:
        """Whether it runs only with `--prune`."""
        return self.action in (RESET, DELETE)

    @property
    def phase(self) -> int:
        """The step's position in the execution order. A phase starts only if all earlier ones succeeded."""
        group = self.key.permission if self.kind == "acls" else self.kind
        if self.kind == "properties" and self.key in ACCESS_PROPERTIES:
            group = "access"
        elif (self.kind, self.key, self.payload) == ("properties", "auto_create_topics_enabled", True):
            group = "autocreate"
        elif self.kind == "properties" and self.warning:
            group = "expiry"
        elif self.kind == "registry" and self.payload == "READWRITE":
            group = "unlock"
        elif self.kind == "registry" and self.action == UPDATE and self.key != "compatibility":
            group = "lock"
        elif self.reports_only:
            group = "report"
        # New and existing subjects may refer to each other.
        name = "schemas update" if (group, self.action) == ("schemas", CREATE) else f"{group} {self.action}"
        return _ORDER.index(f"early {name}" if self.early and f"early {name}" in _ORDER else name)


class Refusal(NamedTuple):
    """A reason why the file cannot be applied to this cluster."""

    kind: str
    key: Any
    problem: str
    hint: str | None = None
    field: tuple[str | int, ...] = ()
    """The path of YAML keys from the object to the offending line."""


@dataclass(slots=True)
class Plan:
    """The result of planning. `steps` are the known differences, and `withheld` those that `--prune` would add."""

    steps: list[Step] = field(default_factory=list)
    secrets: list[Step] = field(default_factory=list)
    """The unverifiable steps. An apply runs them, but they are not drift."""
    withheld: list[Step] = field(default_factory=list)
    refusals: list[Refusal] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    mistakes: list[str] = field(default_factory=list)
    """The notes that warn of a likely mistake."""
    unchecked: list[str] = field(default_factory=list)
    """The parts of the file that were not compared or validated, for lack of a permission or a secret."""

    @property
    def writes(self) -> list[Step]:
        """Everything that an apply runs, in order."""
        return sorted([*self.steps, *self.secrets], key=lambda step: step.phase)
