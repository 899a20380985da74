"""`rpk redpanda stop`."""

import os
import signal
from typing import Annotated

from typer import Option

from rpk.config.durations import parse_duration
from rpk.config.node_check import DATA_DIRECTORY
from rpk.config.node_file import NodeFile
from rpk.config.run import current
from rpk.out.errors import OperationFailed, UsageError
from rpk.out.output import DONE_FIELDS
from rpk.system import paths, process

EXAMPLES = (
    ("rpk redpanda stop", "stop the local broker"),
    ("rpk redpanda stop --config ./redpanda.yaml", "the broker of that file"),
)
OUTPUT = {**DONE_FIELDS, "pid": "integer or null"}
DRY_RUN = True
SIGNALS = ((signal.SIGINT, "SIGINT"), (signal.SIGTERM, "SIGTERM"), (signal.SIGKILL, "SIGKILL"))


def command(
    timeout: Annotated[
        str, Option("--timeout", metavar="DURATION", help="Time to wait after each signal.")
    ] = "20s",
) -> None:
    """Stop the broker.

    Sends SIGINT first: the broker transfers partition leadership and completes pending requests, within ten
    seconds. If it is still running after --timeout, SIGTERM stops it immediately, followed by SIGKILL after
    another timeout. No acknowledged records are lost. The broker is identified by the lock on its data
    directory. Succeeds if the broker is not running.
    """
    run = current()
    seconds = parse_duration(timeout, option_name="--timeout")
    file = NodeFile.load(run.options.config or paths.redpanda_yaml(run.environment), required=True)
    directory = file.get("redpanda.data_directory", default=DATA_DIRECTORY)
    if not isinstance(directory, str):
        raise UsageError(f"{file.path}: redpanda.data_directory must be a path")
    identity = _find_broker(os.path.join(directory, "pid.lock"))
    if identity is None:
        run.out.done("The broker is not running.", silent=True, pid=None)
        return
    if run.options.dry_run:
        run.out.done(f"Stopped the broker (pid {identity.pid}).", silent=True, pid=identity.pid)
        return
    for number, name in SIGNALS:
        process.send_signal(identity, number)
        if process.wait_for_exit(identity, seconds):
            run.out.done(
                f"Stopped the broker (pid {identity.pid}) with {name}.", silent=True, pid=identity.pid
            )
            return
    raise OperationFailed(f"the broker (pid {identity.pid}) did not exit", hint="check dmesg for a hung disk")


def _find_broker(lock: str) -> process.Identity | None:
    """Return the process that holds the lock, if any. Raises OperationFailed if it cannot be signalled from here."""
    pid = process.lock_holder(lock)
    identity = process.identify(pid) if pid is not None else None
    # The PID of a broker in another namespace may belong to an unrelated process in this one.
    if identity is not None and process.is_visible(identity) and process.may_have_open(identity.pid, lock):
        return identity
    if process.stays_locked(lock):
        raise OperationFailed(
            "the broker is running, but its process was not found",
            cause=f"{lock} is locked from another PID namespace, or does not name its holder",
            hint="run this command in the container or on the host that started the broker, or stop its service",
            name="PROCESS_NOT_VISIBLE",
        )
    return None
