"""A shard's child process: its command line, log forwarding, readiness message and watchdog."""

import asyncio
import json
import logging
import os
import signal
from asyncio.subprocess import DEVNULL, PIPE, Process
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass

from engine.base.launch import module_command
from engine.base.line_writer import STDERR
from engine.base.tasks import end_tasks
from engine.node.shards.directories import is_decommissioned
from engine.node.shards.plan import ShardPlan
from engine.node.shards.watchdog import HUNG_S, activity, wait_for_hang

logger = logging.getLogger(__name__)

ABORT_S = 2.0
"""Time for a hung shard to log its stack before it is killed."""
READ_BYTES = 64 * 1024
LINE_BYTES_MAX = 64 * 1024
"""Longer lines are split."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ShardReady:
    """The readiness message that a shard sends to the supervisor."""

    node_id: int
    kafka: tuple[str, ...]
    admin: tuple[str, ...]
    pid: int

    def encode(self) -> str:
        """Encode the message as one line of JSON."""
        return json.dumps([self.node_id, self.kafka, self.admin, self.pid])

    @classmethod
    def decode(cls, line: bytes) -> ShardReady:
        """Parse a readiness line. Raises ValueError or TypeError."""
        node_id, kafka, admin, pid = json.loads(line)
        return cls(node_id=int(node_id), kafka=tuple(kafka), admin=tuple(admin), pid=int(pid))


def command_line(plan: ShardPlan, argv: Sequence[str], ready_fd: int) -> list[str]:
    """Return the supervisor's command line followed by the shard's flags, which override earlier ones."""
    command = module_command("engine.node", *argv)
    command += [f"--shard={plan.index}", f"--supervisor-pid={os.getpid()}", f"--memory={plan.memory_bytes}"]
    command.append(f"--host-shards={','.join(map(str, plan.host_shards))}")
    if plan.cpu is not None:
        command.append(f"--cpuset={plan.cpu}")
    if plan.helper_cpus:
        command.append(f"--helper-cpuset={','.join(map(str, plan.helper_cpus))}")
    return [*command, f"--ready-fd={ready_fd}"]


def shard_environment(environment: Mapping[str, str]) -> dict[str, str]:
    """Return the environment without NOTIFY_SOCKET, because only the supervisor notifies systemd."""
    return {name: value for name, value in environment.items() if name != "NOTIFY_SOCKET"}


class ShardProcess:
    """Starts and restarts one shard. Loop thread only."""

    def __init__(
        self, plan: ShardPlan, argv: Sequence[str], *, lock: int, changed: Callable[[ShardProcess], None]
    ) -> None:
        """`lock` is the data directory lock that the shard inherits. `changed` is called when it becomes ready."""
        self.index = plan.index
        self.ready: ShardReady | None = None
        """The shard's readiness message; None while it is not serving."""
        self.served = False
        """Whether the shard has ever become ready."""
        self._plan = plan
        self._argv = argv
        self._lock = lock
        self._changed = changed
        self._process: Process | None = None
        self._signalled: int | None = None

    @property
    def is_decommissioned(self) -> bool:
        """Whether the shard has recorded that it left the cluster."""
        return is_decommissioned(self._plan.config.data_directory)

    async def run(self) -> int:
        """Run the process until it exits; return its exit code or the negated signal number. Raises OSError."""
        reader, writer = os.pipe()
        try:
            process = self._process = await asyncio.create_subprocess_exec(
                *command_line(self._plan, self._argv, writer),
                stdin=DEVNULL,
                stderr=PIPE,
                pass_fds=(writer, self._lock),
                env=shard_environment(os.environ),
                process_group=0,  # a terminal's Ctrl-C reaches only the supervisor, which signals each shard once
            )
        except BaseException:
            os.close(reader)
            raise
        finally:
            os.close(writer)
        if self._signalled is not None:
            process.send_signal(self._signalled)  # a signal arrived during the spawn
        readiness = asyncio.ensure_future(self._monitor(process, reader))
        try:
            await self._forward_stderr(process.stderr)
            return await process.wait()
        finally:
            self.ready = None
            await end_tasks(readiness)

    def signal(self, number: int) -> None:
        """Send a signal to the process, or defer it if the process is still being spawned."""
        self._signalled = number
        if self._process is not None and self._process.returncode is None:
            with suppress(ProcessLookupError):
                self._process.send_signal(number)

    async def _monitor(self, process: Process, descriptor: int) -> None:
        """Report the readiness message from the pipe to the supervisor, then kill the process if it hangs."""
        stream = asyncio.StreamReader()
        transport, _ = await asyncio.get_running_loop().connect_read_pipe(
            lambda: asyncio.StreamReaderProtocol(stream), os.fdopen(descriptor, "rb", buffering=0)
        )
        with closing(transport):
            try:
                self.ready = ShardReady.decode(await stream.readline())
            except ValueError, TypeError:
                return  # it exited before it was ready
            self.served = True
            self._changed(self)
            if not await wait_for_hang(stream, lambda: activity(process.pid)):
                return
        logger.error("shard %d is hung: its event loop has not run for %g s; killing it", self.index, HUNG_S)
        with suppress(ProcessLookupError):
            process.send_signal(signal.SIGABRT)
            await asyncio.sleep(ABORT_S)
            process.kill()

    async def _forward_stderr(self, stream: asyncio.StreamReader | None) -> None:
        """Forward the shard's stderr, prefixing each line, until the process exits."""
        rest = b""
        while stream is not None:
            data = await stream.read(READ_BYTES)
            *lines, rest = (rest + data).split(b"\n")
            if not data or len(rest) > LINE_BYTES_MAX:
                lines, rest = ([*lines, rest] if rest else lines), b""
            for line in lines:
                STDERR.write(f"[shard {self.index}] {line.decode(errors='replace')}")
            if not data:
                return
