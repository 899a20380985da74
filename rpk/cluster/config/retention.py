"""The confirmation of property changes that delete records, for `set`, `edit` and `import`."""

from typing import TYPE_CHECKING

from rpk.client.http.client import start_deadline
from rpk.client.kafka.data_loss import UNKNOWN, confirm_losses, property_loss

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import Any

    from rpk.client.admin import AdminClient, Json
    from rpk.config.run import Run


def confirm_retention(
    run: Run,
    client: AdminClient,
    schema: Mapping[str, Mapping[str, Any]],
    upserts: Mapping[str, Json],
    removes: Sequence[str],
    before: Mapping[str, Json],
) -> None:
    """State which records the change deletes. Raises OperationFailed if a terminal's user declines."""
    after = {**{name: schema[name].get("default", UNKNOWN) for name in removes}, **upserts}
    losses = [
        f"{name}: {loss}"
        for name, new in after.items()
        if (loss := property_loss(name, before.get(name), new))
    ]
    confirm_losses(run.out, losses, dry_run=run.options.dry_run)
    if losses:  # the prompt may have outlasted the deadline
        client.deadline = start_deadline(client.deadline.seconds, client.deadline.retry_s)
