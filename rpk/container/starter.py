"""Starts an ephemeral cluster from a subprocess, for `rpk.testing`.

Validating settings and writing node files imports `engine`, which in the user's process may be one of their
own modules.
"""

import json
import os
import subprocess
import sys
from collections.abc import Mapping, Sequence

from rpk.container import cluster as clusters
from rpk.container import ephemeral, node_file
from rpk.container.brokers import START_S, with_bytecode_cache
from rpk.container.cluster import Cluster
from rpk.out.errors import OperationFailed, RpkError, UsageError
from rpk.system.python import module_command, use_bundled_engine

TIMEOUT_S = 3 * START_S
"""Longer than the subprocess's own timeouts for the port lock and for broker startup."""


def start(count: int, settings: Sequence[str], environment: Mapping[str, str]) -> tuple[Cluster, int]:
    """Validate `settings` and start a cluster like `ephemeral.start`. An error carries the end of the
    broker's log as a note.
    """
    with ephemeral.watched_directory(environment) as (directory, lifeline):
        try:
            done = subprocess.run(
                module_command(__name__),
                input=json.dumps([directory, count, list(settings)]).encode(),
                capture_output=True,
                env=with_bytecode_cache(environment),
                pass_fds=(
                    lifeline,
                ),  # if this process is killed, the watchdog waits for the subprocess to finish
                timeout=TIMEOUT_S,
                check=False,
            )
        except subprocess.TimeoutExpired as error:
            raise OperationFailed(f"the broker did not start within {TIMEOUT_S:g} s") from error
        cluster = None if done.returncode else clusters.load(directory)
        if cluster is None:
            raise _failure(done)
        return cluster, lifeline


def _failure(done: subprocess.CompletedProcess[bytes]) -> RpkError:
    try:
        is_usage, message, cause, hint = json.loads(done.stdout)
    except ValueError:
        is_usage, message, cause, hint = False, "the broker could not be started", None, None
    error = (UsageError if is_usage else OperationFailed)(message, cause=cause, hint=hint)
    # A traceback shows the message and the notes alone.
    if lines := [*done.stderr.decode(errors="replace").splitlines(), *([cause] if cause else [])]:
        error.add_note("\n".join(lines))
    return error


def _main() -> int:
    use_bundled_engine()
    directory, count, settings = json.load(sys.stdin)
    try:
        node_file.check(settings)
        ephemeral.start_in(directory, count, settings, os.environ, _log)
    except RpkError as error:
        json.dump([isinstance(error, UsageError), error.message, error.cause, error.hint], sys.stdout)
        return 1
    return 0


def _log(line: str) -> None:
    sys.stderr.write(f"{line}\n")


if __name__ == "__main__":
    sys.exit(_main())
