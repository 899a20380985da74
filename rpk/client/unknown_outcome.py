"""Reports a change that a broker may have received, and that no broker confirmed. It can still commit later."""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

from rpk.out.errors import RpkError, TransientError
from rpk.out.fix import shell_fix

if TYPE_CHECKING:
    from rpk.client.kafka.connection import Connection

OUTCOME_UNKNOWN = "OUTCOME_UNKNOWN"
"""The Admin API's reason for an error after which the change may still apply."""
_CHECKS = {
    "/v1/cluster_config": "rpk cluster config get PROPERTY",
    "/v1/security/users": "rpk security user list",
    "/v1/security/roles": "rpk security role list",
    "/v1/brokers": "rpk cluster brokers list",
    "/v1/maintenance": "rpk cluster maintenance status",
    "/v1/hosts": "rpk cluster brokers list",
    "/v1/partitions": "rpk cluster partitions list --all",
    "/v1/cluster/partitions": "rpk cluster partitions list --all",
    "/v1/cluster/cancel_reconfigurations": "rpk cluster partitions move-status",
    "/v1/transform": "rpk transform list",
    "/v1/topics": "rpk cluster storage list-mount",
    "/v1/migrations": "rpk cluster storage list-mount",
    "/v1/cloud_storage/automated_recovery": "rpk cluster storage restore status",
}
"""The command that shows the effect of a change, by the prefix of its Admin API path."""


def check_for(path: str) -> str:
    """Return the command that shows whether a request to this Admin API path took effect."""
    return next((check for prefix, check in _CHECKS.items() if path.startswith(prefix)), "rpk cluster health")


def mark(error: RpkError, action: str, check: str) -> None:
    """Reword the last error of a change whose outcome is unknown. Its name, code and exit status stay."""
    if (
        error.code is None or error.cause is None
    ):  # the message of a broker's response would call it a refusal
        error.cause = error.message if error.cause is None else f"{error.message}: {error.cause}"
    error.message = f"no broker confirmed {action}, so the outcome is unknown"
    error.args = (error.message,)
    fix = shell_fix("the change may still apply; once the cluster is healthy, check with {}", check)
    error.hint, error.commands = str(fix), fix.shell


class Change:
    """The attempts to make one change through the Kafka API, where a retriable error does not exclude success."""

    def __init__(self, action: str, check: str, *, is_dry_run: bool = False) -> None:
        self._action, self._check, self._is_dry_run = action, check, is_dry_run
        self._is_sent = False

    def sent_on(self, connection: Connection) -> Connection:
        """Record that a request is about to go out on this open connection, and return it."""
        self._is_sent = not self._is_dry_run
        return connection

    @contextmanager
    def explained(self) -> Iterator[None]:
        """Reword a temporary error that ends the attempts."""
        try:
            yield
        except TransientError as error:
            self.explain([error])
            raise

    def explain(self, results: Iterable[object]) -> None:
        """Reword the temporary errors among the results of the change's items, which may share one."""
        errors = {id(each): each for each in results if isinstance(each, TransientError)}
        for error in errors.values() if self._is_sent else ():
            mark(error, self._action, self._check)
