"""`rpk cluster license set`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client import admin
from rpk.config.run import current
from rpk.out.errors import NotFound, OperationFailed, UsageError
from rpk.out.output import DONE_FIELDS
from rpk.system import files

EXAMPLES = (
    (
        "rpk cluster license set --path redpanda.license",
        "read from a file, which keeps the license out of the process list",
    ),
    ("rpk cluster license set", "from /etc/redpanda/redpanda.license"),
)
OUTPUT = DONE_FIELDS
DRY_RUN = True
DEFAULT_PATH = "/etc/redpanda/redpanda.license"
NO_LICENSE_NEEDED = "NO_LICENSE_NEEDED"
"""The start of the bundled engine's error message for a license upload."""


def command(
    license_text: Annotated[str, Argument(metavar="[LICENSE]", help="License text.")] = "",
    path: Annotated[str, Option("--path", metavar="FILE", help="File that contains the license.")] = "",
) -> None:
    """Upload a license to a Redpanda cluster.

    The bundled engine does not require a license: it stores nothing, and the command prints a notice and
    exits 0.
    """
    if license_text and path:
        raise UsageError("a license argument cannot be combined with --path")
    text = license_text or files.read_text(path or DEFAULT_PATH)
    if text is None:
        raise NotFound(
            f"file {path or DEFAULT_PATH} does not exist", hint="specify another file with --path FILE"
        )
    if not text.strip():
        raise UsageError(f"{path or DEFAULT_PATH} is empty")
    run = current()
    with admin.connect(run) as client:
        try:
            client.cluster.set_license(text.strip())
        except OperationFailed as error:
            if error.reason != NO_LICENSE_NEEDED:
                raise
            run.out.done("The license was not stored: this cluster does not require one.")
            return
    run.out.done("Successfully uploaded license.")
