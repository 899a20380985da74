"""`rpk transform delete`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client.admin import connect
from rpk.config.run import current
from rpk.out.errors import OperationFailed
from rpk.out.output import DONE_FIELDS
from rpk.wasm.deployed import find_transform

DESTRUCTIVE = True
EXAMPLES = (
    ("rpk transform delete mask", "asks first"),
    ("rpk transform delete mask --no-confirm", "skip the confirmation"),
)
OUTPUT = {**DONE_FIELDS, "name": "string"}
DRY_RUN = True


def command(
    name: Annotated[str, Argument(metavar="NAME", help="The transform's name.")],
    no_confirm: Annotated[bool, Option("--no-confirm", help="Do not ask for confirmation.")] = False,
) -> None:
    """Delete a data transform.

    Its topics and output records are kept. Its offsets are deleted, so a later deploy does not resume from them.
    """
    run = current()
    with connect(run) as admin:
        transform = find_transform(admin, name)
        topics = f"{transform['input_topic']} to {', '.join(transform['output_topics'])}"
        if not run.out.confirm(
            f"Delete transform {name}, from {topics}?", flag="--no-confirm", assume_yes=no_confirm
        ):
            raise OperationFailed("nothing was deleted", name="CANCELED")
        admin.transforms.delete(name)
    run.out.done(f'transform "{name}" deleted.', name=name)
