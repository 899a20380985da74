"""`rpk redpanda service status`."""

import re
from collections.abc import Sequence

from rpk.config.run import current
from rpk.out.errors import NotFound, Unhealthy
from rpk.out.fix import shell_fix
from rpk.out.tables import Pairs, Text
from rpk.redpanda import service_unit
from rpk.redpanda.service_install import check_systemd
from rpk.system import systemd, unit_failure

LINUX_ONLY = True
EXAMPLES = (
    ("rpk redpanda service status", "state, restart count and recent log lines"),
    ("rpk redpanda service status --format json", "for scripts; exits 10 unless the broker is ready"),
)
OUTPUT = {
    "schema_version": "integer",
    "state": "string: active, activating, deactivating, inactive or failed",
    "since": "string, the time of the last state change",
    "enabled": "boolean, whether the service starts at boot",
    "pid": "integer or null",
    "restarts": "integer, restarts since the last manual start",
    "exit_status": "integer or null, set if the broker failed",
    "log": "list of strings, the most recent log lines",
}
LINES = 5
LINES_SEARCHED = 500
"""The number of log lines searched for the cause of a failure; every shard logs several lines at shutdown."""
NAMES = (
    "ActiveState", "StateChangeTimestamp", "UnitFileState", "MainPID", "NRestarts", "ExecMainStatus", "LoadState",
)  # fmt: skip


def command() -> None:
    """Show the status of the service.

    The state activating means that the broker is starting, is about to be restarted, or is waiting for the other
    hosts of a new cluster.
    Exits 10 unless the broker is ready.
    """
    run = current()
    check_systemd()
    properties = systemd.properties(service_unit.NAME, *NAMES)
    if properties["LoadState"] == "not-found":
        raise NotFound("the service is not installed on this host", hint="rpk redpanda service install")
    state = properties["ActiveState"]
    failed = int(properties["ExecMainStatus"] or 0) if state == "failed" else None
    recent = systemd.last_lines(service_unit.NAME, service_unit.IDENTIFIER, LINES_SEARCHED)
    log = recent[-LINES:]
    data = {
        "state": state,
        "since": properties["StateChangeTimestamp"],
        "enabled": properties["UnitFileState"] == "enabled",
        "pid": int(properties["MainPID"] or 0) or None,
        "restarts": int(properties["NRestarts"] or 0),
        "exit_status": failed,
        "log": log,
    }
    names = ("state", "since", "enabled", "pid", "restarts", "exit_status")
    pairs = Pairs([(name.upper().replace("_", "-"), data[name]) for name in names if data[name] is not None])
    run.out.document(data, pairs, Text(*log, title="LOG"))
    if state != "active":
        if failure := unit_failure.diagnose(
            service_unit.NAME, systemd.properties, service_unit.INSTALL_COMMAND
        ):
            raise Unhealthy(f"the broker is {state}", cause=failure.cause, hint=failure.hint)
        raise Unhealthy(
            f"the broker is {state}",
            cause=failure_cause(recent),
            hint=shell_fix("view the full log with {}", "journalctl -u redpanda"),
        )


def failure_cause(log: Sequence[str]) -> str | None:
    """Return the broker's last fatal error since it was last ready, or else the last log line."""
    for line in reversed(log):
        if line.startswith("redpanda ready"):
            break
        # The supervisor's own fatal line only refers to that of a shard.
        if re.match(r"(\[shard \d+\] )?(redpanda|error): |\[shard \d+\] \S+ FATAL ", line):
            return line
    return log[-1] if log else None
