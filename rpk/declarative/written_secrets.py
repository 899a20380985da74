"""The secrets that a long-running reconciler has set, so that it does not set them again in every round."""

from rpk.declarative.state import Desired
from rpk.declarative.steps import Step

_KINDS = ("properties", "users", "transforms")


class WrittenSecrets:
    """The last applied declaration of each object that can hold a secret. It is kept in memory only."""

    def __init__(self) -> None:
        self._declared: dict[tuple[str, str, str], object] = {}

    def has(self, cluster_id: str, desired: Desired, step: Step) -> bool:
        """Whether the step's object was last applied as it is declared now."""
        return bool(self._declared.get((cluster_id, step.kind, step.key)) == desired.of(step.kind)[step.key])

    def update(self, cluster_id: str, desired: Desired, step: Step, *, succeeded: bool) -> None:
        """Record an executed step. A failed one may have been applied, so the earlier value is dropped too."""
        key = cluster_id, step.kind, step.key
        if succeeded and step.kind in _KINDS and step.key in desired.of(step.kind):
            self._declared[key] = desired.of(step.kind)[step.key]
        else:
            self._declared.pop(key, None)
