"""`rpk cluster self-test stop`."""

from rpk.client import admin
from rpk.config.run import current
from rpk.out.output import DONE_FIELDS

EXAMPLES = (
    ("rpk cluster self-test stop", "stop on all brokers and keep the partial results"),
    ("rpk cluster self-test stop --format json", "JSON output for scripts"),
)
OUTPUT = DONE_FIELDS
DRY_RUN = True


def command() -> None:
    """Stop the self-test on all brokers."""
    run = current()
    with admin.connect(run) as client:
        client.diagnostics.stop_self_test()
    run.out.done("The self-test is stopped on all brokers.")
