"""`rpk cluster storage reclaim`."""

from typing import Annotated

from typer import Argument

from rpk.client import admin
from rpk.cluster.storage.mounts import reference
from rpk.config.run import current
from rpk.out.output import DONE_FIELDS

EXAMPLES = (
    ("rpk cluster storage reclaim orders", "after another cluster recovered the topic and was shut down"),
    ("rpk cluster storage reclaim orders payments --dry-run", "preview for several topics"),
)
OUTPUT = DONE_FIELDS
DRY_RUN = True


def command(
    topics: Annotated[list[str], Argument(metavar="TOPIC...", help="Topics, as reported by rpk doctor.")],
) -> None:
    """Resume uploading a topic that another cluster took over.

    A cluster that recovers a topic from the bucket takes ownership of its objects, and the previous owner
    stops uploading. This command reverses that: this cluster uploads its local data and the other cluster
    stops. Data that the other cluster's retention deleted from the bucket is lost.

    If the other cluster is still running, delete the topic there instead. This has the same effect and leaves
    no incomplete topic behind.
    """
    run = current()
    with admin.connect(run) as client:
        client.storage.reclaim([reference(topic) for topic in topics])
    run.out.done(f"This cluster resumes uploading {', '.join(topics)}.")
