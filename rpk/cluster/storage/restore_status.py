"""`rpk cluster storage restore status`."""

from rpk.client import admin
from rpk.cluster.storage import restore_plan
from rpk.config.run import current
from rpk.out.tables import Text

EXAMPLES = (
    ("rpk cluster storage restore status", "show progress; the state is inactive after completion"),
    ("rpk cluster storage restore status --format json", "JSON output for scripts"),
)
OUTPUT = {"state": "string", "error": "string, if the restore failed", **restore_plan.FIELDS}


def command() -> None:
    """Show the progress of a cluster restore.

    Lists the items that failed, were skipped or were kept; --format wide lists all items. Any broker can
    report the status.
    """
    run = current()
    with admin.connect(run) as client:
        status = client.storage.restore_status()
    cause = f": {status['error']}" if status.get("error") else ""
    hidden = () if run.out.format == "wide" else ("restored", "pending")
    run.out.document(
        status, Text(f"Topic recovery status: {status['state']}{cause}"), *restore_plan.views(status, hidden)
    )
