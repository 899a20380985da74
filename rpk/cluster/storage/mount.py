"""`rpk cluster storage mount`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client import admin
from rpk.cluster.storage.mounts import reference
from rpk.config.run import current
from rpk.out.output import DONE_FIELDS

EXAMPLES = (
    ("rpk cluster storage mount orders", "mount a topic unmounted from this or another cluster"),
    ("rpk cluster storage mount orders --to orders-2025", "under another name"),
)
OUTPUT = {**DONE_FIELDS, "id": "integer"}
DRY_RUN = True
LOCATION_SLASHES = 2


def command(
    topic: Annotated[str, Argument(help="Topic name, or its location as shown by list-mountable.")],
    to: Annotated[
        str | None, Option("--to", metavar="TOPIC", help="New name for the topic in this cluster.")
    ] = None,
) -> None:
    """Mount a topic from object storage.

    Restores the topic's partitions, configs and records; new records are appended after them.
    cloud_storage_bucket must be the bucket that contains the topic. Committed consumer group offsets are not
    restored.
    """
    run = current()
    source = {"topic": topic} if topic.count("/") == LOCATION_SLASHES else reference(topic)
    alias = None if to is None else reference(to)
    with admin.connect(run) as client:
        response = client.storage.mount(source, alias)
    if run.options.dry_run:
        run.out.done(f"Mounting {topic}.", id=None)
        return
    number = response["id"]
    run.out.done(
        f"Mounting {topic}. To check the status run: rpk cluster storage status-mount {number}", id=number
    )
