"""`rpk cluster storage list-mountable`."""

from rpk.client import admin
from rpk.config.run import current
from rpk.out.tables import Column

EXAMPLES = (
    ("rpk cluster storage list-mountable", "topics unmounted from this or another cluster"),
    ("rpk cluster storage list-mountable --format json", "JSON output for scripts"),
)
OUTPUT = {"topic": "string", "namespace": "string", "topic_location": "string"}
COLUMNS = (Column("TOPIC", "topic"), Column("NAMESPACE", "namespace"), Column("LOCATION", "topic_location"))


def command() -> None:
    """List the topics in object storage that can be mounted."""
    run = current()
    with admin.connect(run) as client:
        topics = client.storage.mountable()
    rows = [
        {
            "topic": each["topic"],
            "namespace": each.get("ns", "kafka"),
            "topic_location": each["topic_location"],
        }
        for each in topics
    ]
    run.out.table(COLUMNS, rows)
