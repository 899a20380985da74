"""`rpk registry context delete`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client.registry import connect
from rpk.config.run import current
from rpk.out.errors import NotFound, OperationFailed, UsageError

DESTRUCTIVE = True
EXAMPLES = (
    ("rpk registry context delete .scratch --dry-run", "check that it has no subjects"),
    ("rpk registry context delete .scratch --no-confirm", "skip the confirmation"),
)
OUTPUT = {"schema_version": "integer", "context": "string"}
DRY_RUN = True


def command(
    context: Annotated[str, Argument(help="The context, such as .staging.")],
    no_confirm: Annotated[bool, Option("--no-confirm", help="Do not ask for confirmation.")] = False,
) -> None:
    """Delete an empty context with its compatibility levels and modes.

    Its subjects must be deleted first, with rpk registry subject delete --permanent: soft-deleted ones count. The default context
    cannot be deleted.
    """
    run = current()
    name = "." + context.strip(":").removeprefix(".")
    if name == ".":
        raise UsageError(
            "the default context cannot be deleted", hint="rpk registry context list shows the others"
        )
    with connect(run) as registry:
        subject = registry.first_subject_in(name)
    if subject is not None:
        raise OperationFailed(
            f"the context {name} is not empty: it has the subject {subject}",
            hint=f"rpk registry subject list --deleted --schema-context {name} lists them; delete them with --permanent",
            name="CONTEXT_NOT_EMPTY",
        )
    if not run.out.confirm(f"Delete the context {name}?", flag="--no-confirm", assume_yes=no_confirm):
        raise OperationFailed("nothing was deleted", name="CANCELED")
    with connect(run) as registry:
        try:
            registry.delete_context(name)
        except NotFound as error:
            hint = "rpk registry context list shows the existing contexts"
            raise NotFound(error.message, hint=hint, name=error.name, code=error.code) from error
    run.out.done(f"Deleted context {name}.", context=name)
