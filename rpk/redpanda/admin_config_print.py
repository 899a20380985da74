"""`rpk redpanda admin config print`."""

import json

from rpk.config.run import current
from rpk.redpanda import admin_host

EXAMPLES = (
    ("rpk redpanda admin config print --host 0", "from the first address of admin.hosts"),
    ("rpk redpanda admin config print --host 0 --format yaml", "as YAML"),
)
OUTPUT = {"PROPERTY": "any, one field per property"}


def command(host: admin_host.Host) -> None:
    """Print the cluster properties as seen by one broker.

    Prints JSON, including defaults. For node properties, use rpk redpanda config print --host.
    """
    run = current()
    with admin_host.connect(run, host) as client:
        properties = dict(sorted(client.config.values().items()))
    if run.out.structured:
        run.out.emit(properties)
    else:
        run.out.raw(json.dumps(properties, indent=2) + "\n")
