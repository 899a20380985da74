"""The process runtime: starts, monitors and stops brokers as local processes."""

import os
import select
import signal
import time
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace

from rpk import __version__
from rpk.container import node_file, secure
from rpk.container.addresses import HOST
from rpk.container.cluster import Cluster, Node
from rpk.out.errors import OperationFailed
from rpk.system import process
from rpk.system.python import module_command

START_S = 60.0
"""The default startup timeout. It allows for a busy machine and a long recovery."""
STOP_S = 20.0
_ERROR_MARKERS = ("ERROR", "CRITICAL", "FATAL", "Error:", "error:", "Exception")
_FAILED_START = "redpanda: "
CLEAN_SHUTDOWN_MARKER = "stopped cleanly"
"""Text in a broker's last log line after a graceful shutdown."""
LOG_VARIABLE = "RPK_BROKER_LOG"
"""`engine.base.log_file.PATH_VARIABLE`. `rpk.testing` must not import `engine`, which may name a user's package."""
RUNNING, STOPPED, FAILED, PAUSED = "running", "stopped", "failed", "paused"


@dataclass(frozen=True, slots=True, kw_only=True)
class State:
    """A broker's observed state: running, stopped, or failed with a reason."""

    status: str
    reason: str = ""
    paused: bool = False
    """Whether the running broker is suspended (SIGSTOP)."""


def brokers(cluster: Cluster) -> str:
    """Return the cluster's comma-separated bootstrap addresses."""
    return ",".join(f"{HOST}:{node.ports.kafka}" for node in cluster.nodes)


def exit_reason(cluster: Cluster, tail: list[str]) -> str:
    """Return why a broker exited, judging by the last line of its log."""
    line = next((line.strip() for line in reversed(tail) if line.strip()), "")
    if line.startswith(_FAILED_START) or any(word in line for word in _ERROR_MARKERS):
        return line.removeprefix(_FAILED_START)
    if CLEAN_SHUTDOWN_MARKER in line:
        return f"shut down cleanly by a signal; restart it with {cluster.command('start')}"
    return "killed or out of memory; its log shows no error"


class ProcessRuntime:
    """Brokers as processes of this user, detached from the terminal."""

    def __init__(self, start_s: float = START_S) -> None:
        self._start_s = start_s

    def start(
        self, cluster: Cluster, environment: Mapping[str, str], notice: Callable[[str], None]
    ) -> Cluster:
        """Start the brokers that are not running, wait until they are ready, and return the updated cluster.

        If one fails, terminate those that this call started, pass its last log lines to `notice`, and raise
        OperationFailed.
        """
        before = cluster
        waiting: list[tuple[Node, int, int]] = []
        started: list[Node] = []
        try:
            for node in cluster.nodes:
                if process.is_running(node.identity):
                    continue
                logged = cluster.log_bytes(node)
                node, ready = _spawn(cluster, node, environment)
                started.append(node)
                waiting.append((node, ready, logged))
                cluster = cluster.with_node(node)
                cluster.save()
            deadline = time.monotonic() + self._start_s
            for node, ready, logged in waiting:
                if not _await_ready(cluster, node, ready, logged, deadline, notice):
                    raise OperationFailed(
                        f"broker {node.node_id} was not ready after {self._start_s:g} s",
                        hint=f"use --timeout 5m to wait longer; the full log is {cluster.log_path(node)}",
                    )
        except BaseException:
            for node in started:
                process.terminate(node.identity, grace_s=2)
            before.save()
            raise
        finally:
            for _, ready, _ in waiting:
                os.close(ready)
        return cluster

    def stop(self, cluster: Cluster) -> tuple[Cluster, list[tuple[Node, bool]]]:
        """Stop all brokers. Return the updated cluster and, for each broker that was running, whether it
        exited gracefully.
        """
        ended: list[tuple[Node, bool]] = []
        for node in cluster.nodes:
            if process.is_running(node.identity):
                self.resume(cluster, node)  # a paused process cannot handle SIGTERM
                ended.append((node, process.terminate(node.identity, grace_s=STOP_S)))
            cluster = cluster.with_node(replace(node, pid=0, started=0, wanted=False))
        cluster.save()  # last, so that a full disk keeps no broker running
        return cluster, ended

    def state(self, cluster: Cluster, node: Node) -> State:
        """Return the broker's state. If it exited without `rpk container stop`, take the reason from its log."""
        if process.is_running(node.identity):
            return State(status=RUNNING, paused=process.is_stopped(node.identity))
        if not node.wanted:
            return State(status=STOPPED)
        tail = cluster.log_tail(node)
        ended = any(CLEAN_SHUTDOWN_MARKER in line for line in tail[-1:])
        return State(status=STOPPED if ended else FAILED, reason=exit_reason(cluster, tail))

    def remove(self, cluster: Cluster) -> None:
        """Kill the brokers, whose data is about to be deleted."""
        for node in cluster.nodes:
            if self.kill(cluster, node):
                process.wait_for_exit(node.identity, STOP_S)

    def kill(self, cluster: Cluster, node: Node) -> bool:
        """Send SIGKILL, and return whether the process existed."""
        return process.send_signal(node.identity, signal.SIGKILL)

    def pause(self, cluster: Cluster, node: Node) -> bool:
        """Send SIGSTOP, and return whether the process existed."""
        return process.send_signal(node.identity, signal.SIGSTOP)

    def resume(self, cluster: Cluster, node: Node) -> bool:
        """Send SIGCONT, and return whether the process existed."""
        return process.send_signal(node.identity, signal.SIGCONT)


def is_decommissioned(cluster: Cluster, node: Node) -> bool:
    """Return whether the broker has recorded that it left the cluster."""
    return os.path.exists(os.path.join(cluster.data_directory(node), "decommissioned"))


def require_visible(cluster: Cluster, nodes: Iterable[Node] | None = None) -> None:
    """Raise OperationFailed if one of the brokers, by default of all, runs where it cannot be signalled."""
    if cluster.runtime != "process":
        return
    for node in cluster.nodes if nodes is None else nodes:
        # Only the lock tells a broker in another namespace from one that ended with its namespace.
        if (
            process.may_be_invisible(node.pid_namespace)
            and not process.is_visible(node.identity)
            and process.stays_locked(os.path.join(cluster.data_directory(node), "pid.lock"))
        ):
            raise OperationFailed(
                f"broker {node.node_id} of the local cluster runs in another PID namespace; nothing was changed",
                cause="its data directory is locked, but its process is not visible here",
                hint="run this command in the container or on the host that started the cluster",
                name="PROCESS_NOT_VISIBLE",
            )


def with_bytecode_cache(environment: Mapping[str, str]) -> dict[str, str]:
    """Return the environment without PYTHONDONTWRITEBYTECODE, which would make the broker recompile at every start."""
    return {name: value for name, value in environment.items() if name != "PYTHONDONTWRITEBYTECODE"}


def _spawn(cluster: Cluster, node: Node, environment: Mapping[str, str]) -> tuple[Node, int]:
    path = node_file.write(cluster, node)
    reader, writer = os.pipe()
    try:
        identity = process.spawn(
            module_command("engine.node", "--redpanda-cfg", path, "--ready-fd", str(writer)),
            log_path=cluster.log_path(node),
            directory=cluster.node_directory(node),
            environment={
                **with_bytecode_cache(environment),
                **secure.first_user(cluster),
                LOG_VARIABLE: cluster.log_path(node),
            },
            inherit=[writer],
        )
    except OperationFailed:
        os.close(reader)
        raise
    finally:
        os.close(writer)
    return replace(
        node,
        pid=identity.pid,
        started=identity.start_ticks,
        pid_namespace=process.pid_namespace(),
        release=__version__,
        wanted=True,
    ), reader


def _await_ready(
    cluster: Cluster, node: Node, ready: int, logged: int, deadline: float, notice: Callable[[str], None]
) -> bool:
    """Return whether the broker signals readiness on the `ready` pipe by the deadline. Raises OperationFailed
    if it exits.

    On failure, the log lines after byte offset `logged` are passed to `notice`.
    """
    readable, _, _ = select.select([ready], [], [], max(0.0, deadline - time.monotonic()))
    if readable and (os.read(ready, 64) or is_decommissioned(cluster, node)):
        return True
    log = cluster.log_path(node)
    tail = [line for line in cluster.log_tail(node, since=logged) if line.strip()]
    cause = tail.pop() if readable and tail else "no log output"
    for line in tail:
        notice(f"  broker {node.node_id}: {line}")
    if readable:
        raise OperationFailed(
            f"broker {node.node_id} exited during startup",
            cause=cause.removeprefix(_FAILED_START),
            hint=f"the full log is {log}; the data is unchanged, so you can retry {cluster.command('start')}",
        )
    return False
