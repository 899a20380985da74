"""The broker's client for the fork server, which forks workers with Python and the runtimes preloaded.

Spawning workers directly would block the event loop during fork and exec. Each worker would also spend 100 ms
of CPU loading Python and its runtime, every time a script ends its process.
"""

import asyncio
import json
import os
import signal
import socket
import sys
from collections.abc import Sequence
from typing import Any

from engine.base.helper_cpus import unpin_helper
from engine.base.launch import module_command
from engine.base.tasks import shielded
from engine.transforms.code import Language

IDLE_S = 60.0
"""The fork server exits after this long without a worker."""
MESSAGE_BYTES_MAX = 4096


class Child:
    """A handle for a worker process that the fork server started."""

    def __init__(self, fork_client: ForkClient, number: int, process_id: int, *, can_rise: bool) -> None:
        self.process_id = process_id
        self.can_rise = can_rise
        """Whether the process is permitted to restore its priority after lowering it."""
        self._fork_client = fork_client
        self._number = number
        self._ended: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        self._is_low = False

    def set_priority(self, *, is_low: bool) -> None:
        """Switch between the lowest and the initial priority. Unless `can_rise` is set, a low priority is permanent."""
        if is_low != self._is_low and not self._ended.done():
            self._is_low = is_low
            self._fork_client.send_message({"priority": self._number, "is_low": is_low})

    def kill(self) -> None:
        """Kill the process without waiting for it to exit."""
        if not self._ended.done():
            self._fork_client.send_message({"kill": self._number})

    async def wait(self) -> int:
        """Wait for the process to exit, and return its exit status or the negated signal number."""
        return await shielded(self._ended)

    def ended(self, status: int) -> None:
        """Record the exit status that the fork server reported."""
        self._ended.set_result(status)


class ForkClient:
    """The connection to the fork server, which starts on demand. `close` it after its workers. Loop thread only."""

    def __init__(self) -> None:
        self._opening = asyncio.Lock()
        self._process: asyncio.subprocess.Process | None = None
        self._connection: socket.socket | None = None
        self._number = 0
        self._pending_forks: dict[int, asyncio.Future[Child]] = {}
        self._children: dict[int, Child] = {}
        self._idle: asyncio.TimerHandle | None = None

    async def start(self, language: Language, descriptors: Sequence[int]) -> Child:
        """Fork a worker for `language`. Raises `OSError`.

        `descriptors` are the worker's connection, its shared position page and its stderr.
        """
        async with self._opening:
            if self._connection is None:
                await self._open()
        if self._idle is not None:
            self._idle.cancel()
            self._idle = None
        self._number += 1
        forked: asyncio.Future[Child] = asyncio.get_running_loop().create_future()
        self._pending_forks[self._number] = forked
        self.send_message({"number": self._number, "language": language}, descriptors)
        return await forked

    async def _open(self) -> None:
        ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        try:
            with theirs:
                self._process = await asyncio.create_subprocess_exec(
                    *module_command("engine.transforms.worker", str(theirs.fileno()), options=("-S",)),
                    stdin=asyncio.subprocess.DEVNULL,
                    stdout=asyncio.subprocess.DEVNULL,
                    pass_fds=(theirs.fileno(),),
                    # Pass none of the broker's environment, which may hold secrets. Skipping `site` fixes the
                    # paths and speeds up the start.
                    env={"PYTHONPATH": os.pathsep.join(each or os.getcwd() for each in sys.path)},
                    cwd="/",
                )
        except BaseException:
            ours.close()
            raise
        unpin_helper(self._process.pid)
        self._connection = ours
        asyncio.get_running_loop().add_reader(ours, self._readable, ours)

    def send_message(self, message: dict[str, Any], descriptors: Sequence[int] = ()) -> None:
        """Send a message to the fork server. If it has exited, so have its workers, and the message is dropped."""
        if self._connection is not None:
            try:
                socket.send_fds(self._connection, [json.dumps(message).encode()], descriptors)
            except ConnectionError:
                self._on_server_exit()

    def _readable(self, connection: socket.socket) -> None:
        try:
            data = connection.recv(MESSAGE_BYTES_MAX, socket.MSG_DONTWAIT)
        except BlockingIOError:
            return
        except ConnectionError:
            data = b""
        if not data:
            self._on_server_exit()
            return
        message = json.loads(data)
        number = message["number"]
        if "status" in message:
            self._children.pop(number).ended(message["status"])
            if not self._children and not self._pending_forks:
                self._idle = asyncio.get_running_loop().call_later(IDLE_S, self._disconnect)
            return
        forked = self._pending_forks.pop(number)
        if "error" in message:
            if not forked.done():
                forked.set_exception(OSError(message["error"], os.strerror(message["error"])))
            return
        child = Child(self, number, message["process_id"], can_rise=message["can_rise"])
        self._children[number] = child
        if (
            not forked.done()
        ):  # otherwise the caller was cancelled and closed the connection, so the worker exits
            forked.set_result(child)

    def _disconnect(self) -> None:
        """Close the connection, which makes the fork server exit."""
        connection, self._connection = self._connection, None
        if connection is not None:
            asyncio.get_running_loop().remove_reader(connection)
            connection.close()

    def _on_server_exit(self) -> None:
        """Fail pending forks and mark all workers as killed: the kernel kills them with the fork server."""
        self._disconnect()
        for forked in self._pending_forks.values():
            if not forked.done():
                forked.set_exception(ChildProcessError("the fork server for transform workers exited"))
        for child in self._children.values():
            child.ended(-signal.SIGKILL)
        self._pending_forks.clear()
        self._children.clear()

    async def close(self) -> None:
        """Stop the fork server and its workers."""
        if self._idle is not None:
            self._idle.cancel()
        self._on_server_exit()
        if self._process is not None:
            await self._process.wait()
