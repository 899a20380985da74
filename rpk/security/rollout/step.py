"""The base class of rollout steps, and helpers for changing cluster properties."""

from collections.abc import Mapping, Sequence
from typing import Any

from engine.config.list_edits import ListEdit, as_whole_values
from rpk.out.errors import TransientError
from rpk.security.rollout.access import RolloutClients
from rpk.system.polling import wait_until

PreviousState = dict[str, Any]
"""The JSON state that a step needs in order to be reverted."""

SETTLE_S = 30.0
"""How long to wait for all brokers to apply a change."""
POLL_S = 0.05


class Step:
    """A reversible step. `do` and `undo` must be idempotent, because rpk may be killed during either."""

    name = ""
    """The step's key in the journal. A per-broker step appends the broker's id."""
    is_per_broker = False
    needs_tls = False
    rejects_insecure_clients = False
    """Whether the step disconnects clients that do not use TLS or authentication yet."""
    undo_disconnects_clients = False
    """Whether reverting the step disconnects clients that use TLS or the administrator's credentials."""

    def __init__(self, node_id: int = -1) -> None:
        """node_id: the broker, for a per-broker step."""
        self.node_id = node_id
        if node_id >= 0:
            self.name = f"{self.name} {node_id}"

    def description(self, access: RolloutClients) -> str:
        """Return a short imperative description of the step."""
        raise NotImplementedError

    def undo_description(self, access: RolloutClients) -> str:
        """Return a short imperative description of the rollback, or "" if there is nothing to revert."""
        raise NotImplementedError

    def before(self, access: RolloutClients) -> PreviousState:
        """Return the state that `undo` needs. Called once, before the first attempt."""
        del access
        return {}

    def do(self, access: RolloutClients, before: PreviousState) -> None:
        """Apply the step. Raises `RpkError`."""
        raise NotImplementedError

    def undo(self, access: RolloutClients, before: PreviousState) -> None:
        """Revert the step. Raises `RpkError`."""


def current_properties(access: RolloutClients, *names: str) -> PreviousState:
    """Return the current values of cluster properties, with None for those that are not set."""
    current = access.cluster().config.values(defaults=False)
    return {name: current.get(name) for name in names}


def set_properties(access: RolloutClients, values: Mapping[str, Any], *edits: ListEdit) -> None:
    """Set cluster properties (None resets one) and edit lists, and wait until every broker has applied them."""
    now = current_properties(access, *values)
    upsert = {name: value for name, value in values.items() if value is not None}
    remove = [name for name, value in values.items() if value is None and now[name] is not None]
    access.cluster().config.alter(upsert, remove, edits)

    def wait_for(node: int) -> None:
        if not wait_until(lambda: _has(access, node, values, edits), access.run.timeout_s(SETTLE_S), POLL_S):
            raise TransientError(
                f"broker {node} has not applied the new cluster properties",
                hint="rpk cluster config status shows which version each broker has",
            )

    access.on_all(wait_for)


def _has(access: RolloutClients, node: int, values: Mapping[str, Any], edits: Sequence[ListEdit]) -> bool:
    """Return whether the broker reports these property values and list edits."""
    current = access.broker(node).config.values(defaults=False)
    return all(current.get(name) == value for name, value in values.items()) and not any(
        as_whole_values(edits, current)
    )
