"""`rpk redpanda config print`."""

import os
from typing import Annotated

from typer import Option

from rpk.config.redact import without_secrets
from rpk.config.run import Run, current
from rpk.out.errors import NotFound
from rpk.out.output import yaml_text
from rpk.system import files, paths

EXAMPLES = (
    ("rpk redpanda config print", "redpanda.yaml of this host"),
    ("rpk redpanda config print --host 127.0.0.1:9644", "the settings of a running broker"),
)
OUTPUT = {"schema_version": "integer", "redpanda": "object", "rpk": "object"}


def command(
    host: Annotated[
        str | None,
        Option("--host", metavar="HOST:PORT", help="Query the Admin API of this broker instead."),
    ] = None,
) -> None:
    """Print redpanda.yaml, or the settings of a running broker.

    Prints YAML without comments or secrets. With --host, prints the broker's `redpanda` section, including
    defaults.
    """
    run = current()
    shown = without_secrets(of_broker(run, host) if host is not None else of_file(run))
    if run.out.structured:
        run.out.document(shown)
    else:
        run.out.raw(yaml_text(shown))


def of_file(run: Run) -> dict[str, object]:
    """Return the content of redpanda.yaml. Raises NotFound if it is missing and ConfigError if it is malformed."""
    from rpk.config.node_file import MISSING_HINT, NodeFile

    path = run.options.config or paths.redpanda_yaml(run.environment)
    if files.read_text(path) is None:
        raise NotFound(
            f"file {os.path.abspath(path)} does not exist",
            hint=MISSING_HINT,
            name="NO_FILE",
        )
    return NodeFile.load(path).plain()


def of_broker(run: Run, host: str) -> dict[str, object]:
    """Fetch a running broker's node configuration. Raises RpkError."""
    from rpk.redpanda import admin_host

    with admin_host.connect(run, host, allow_several=True) as admin:
        return dict(admin.brokers.node_config())
