"""`rpk cluster storage unmount`."""

from typing import Annotated

from typer import Argument

from rpk.client import admin
from rpk.cluster.storage.mounts import reference
from rpk.config.run import current
from rpk.out.output import DONE_FIELDS

DESTRUCTIVE = True
EXAMPLES = (
    ("rpk cluster storage unmount orders", "remove the topic from the cluster and keep it in object storage"),
    ("rpk cluster storage unmount orders --dry-run", "check that the topic can be unmounted"),
)
OUTPUT = {**DONE_FIELDS, "id": "integer"}
DRY_RUN = True


def command(topic: Annotated[str, Argument(help="Topic name.")]) -> None:
    """Unmount a topic, keeping its data in object storage.

    The topic stops accepting writes. Once all its data is in the bucket, it is deleted from this cluster, and
    any cluster can mount it. All brokers with a replica must be up. Until the unmount completes, you can
    cancel it with cancel-mount.
    """
    run = current()
    with admin.connect(run) as client:
        response = client.storage.unmount(reference(topic))
    if run.options.dry_run:
        run.out.done(f"Unmounting {topic}.", id=None)
        return
    number = response["id"]
    run.out.done(
        f"Unmounting {topic}. To check the status run: rpk cluster storage status-unmount {number}", id=number
    )
