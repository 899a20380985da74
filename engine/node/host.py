"""The main function of a shard process: from the parsed command line to the exit code.

The process is a host's only shard, or one of several under a `supervisor`. The first SIGTERM or SIGINT starts
a graceful shutdown; the second exits immediately.
"""

import asyncio
import contextlib
import faulthandler
import gc
import logging
import os
import signal
import sys
import time
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

from engine.base.clock import SystemClock
from engine.base.conditions import Kind
from engine.base.errors import OperatingError
from engine.base.exit_codes import ExitCode
from engine.base.line_writer import STDERR
from engine.base.private_directory import close_to_others
from engine.base.startup import StartFailed, config_failure, system_failure
from engine.base.tasks import end_tasks
from engine.config.errors import ConfigError
from engine.config.node_config import NodeConfig
from engine.controller.errors import RegistrationRefused
from engine.controller.members.identity import ensure_uuid
from engine.controller.tables.brokers import ShardPlace
from engine.node import file_owners
from engine.node.arguments import Arguments
from engine.node.crash_loop import CrashLoop
from engine.node.memory import plan_memory
from engine.node.node_file import load_node_file, log_start, report_settings
from engine.node.pid_file import PidFile
from engine.node.readiness import announce, notify, process_age_s, ready_line, start_watchdog
from engine.node.shard import Serving, Shard
from engine.node.shards.directories import check_no_shard_omitted, mark_decommissioned
from engine.node.shards.plan import shard_config
from engine.node.shards.process import ShardReady
from engine.node.shards.watchdog import send_heartbeats
from engine.node.validation import validate_shard
from engine.storage.disk import Buffer, Disk, HostDisk, PlainWrite
from engine.storage.errors import StorageFailed
from engine.storage.slow_disk import SlowableDisk
from engine.tls.enrollment import enroll
from engine.wire import varint

logger = logging.getLogger(__name__)

INTERPRETED = Kind(
    name="broker_interpreted",
    area="cpu",
    summary="a production broker runs interpreted, at about half its speed",
    fix="make deploy compiles it if gcc is installed; or install a compiled release as in docs/install.md and run rpk cluster upgrade",
    logger=logger,
    log_level=logging.INFO,
)

GC_THRESHOLDS = (20_000, 20, 50)
"""Collections can be rare, because long-lived objects are frozen and the hot path creates no cycles."""
SWITCH_INTERVAL_S = 0.0005
"""How long the loop thread may withhold the GIL from the storage's threads, for which a flush may wait."""
STOP_SECONDS_MAX = 60.0


class UnsyncedDisk(HostDisk):
    """The disk for ``--unsafe-bypass-fsync``: data survives a process crash, but not a machine crash."""

    def write_durable(self, handle: int, buffers: Sequence[Buffer], position: int) -> None:
        self.write(handle, buffers, position)

    def plain_write(self) -> PlainWrite | None:
        return None if super().plain_write() is None else PlainWrite.UNSYNCED

    def sync(self, handle: int) -> None:
        """Do nothing."""

    def sync_directory(self, path: str) -> None:
        """Do nothing."""


def _die_with_parent(parent_pid: int) -> None:
    """Have the kernel kill this process when its parent dies. Raises `StartFailed` if the parent has already
    exited.

    SIGKILL is used instead of a drain, so that a restart finds the data directories unlocked immediately.
    Crash recovery makes this safe.
    """
    from engine.base.broker_link import (
        exit_with_parent,  # loads ctypes, whose memory a single-shard host saves
    )

    if not exit_with_parent(parent_pid):
        raise StartFailed("the supervisor of this shard has exited", ExitCode.FAILED)


def run_host(arguments: Arguments, started: float) -> ExitCode:
    """Run until stopped. `started` is the monotonic time of the process's start. Raises `StartFailed`."""
    config = load_node_file(arguments)
    with file_owners.explained(config.data_directory):
        return _run_configured(config, arguments, started)


def _run_configured(config: NodeConfig, arguments: Arguments, started: float) -> ExitCode:
    report_settings(config, arguments)
    if not config.developer_mode and varint.__file__.endswith(".py"):
        INTERPRETED.report("", "its hot modules are not compiled, or are outdated")
    root = config.data_directory
    if arguments.shard is None:
        check_no_shard_omitted(root, 1)
        log_start(config, arguments)
    else:
        _die_with_parent(arguments.supervisor_pid)
        faulthandler.enable()  # logs the stack when the supervisor aborts a hung shard
        is_first = arguments.shard == arguments.host_shards[0]
        config = shard_config(config, arguments.shard, arguments.port_stride, is_first=is_first)
    # With several shards, the supervisor locks shard 0's directory.
    pid_file = None if arguments.shard == 0 else PidFile(config.data_directory)
    disk: Disk = UnsyncedDisk() if arguments.bypass_fsync else HostDisk()
    if config.developer_mode and not arguments.bypass_fsync:
        disk = SlowableDisk()
    try:
        validate_shard(config, arguments, disk)
        for directory in (root, config.cloud_storage_cache_directory):
            if directory is not None:
                close_to_others(directory)
        if arguments.shard is None:
            enroll(config, disk, arguments.join_token_file)
    except StartFailed:
        if pid_file is not None:
            pid_file.release()
        raise
    crash_loop = CrashLoop(disk, config.data_directory, SystemClock())
    try:
        limit = None if config.developer_mode else config.crash_loop_limit
        unclean_starts = crash_loop.begin(limit, Path(config.file))
        if unclean_starts:
            logger.warning("%d unclean stops within the last hour", unclean_starts)
        position = None
        if arguments.shard is not None:
            position = ShardPlace(index=arguments.shard, host_id=ensure_uuid(disk, root))
        make_shard = partial(
            Shard,
            config,
            arguments,
            memory=plan_memory(arguments.memory_bytes),
            disk=disk,
            started=started,
            place=position,
        )
        with asyncio.Runner(loop_factory=_loop_factory()) as runner:
            code = runner.run(_run_shard(make_shard, arguments, config.data_directory))
        if code is ExitCode.OK:
            crash_loop.stopped_cleanly()
        return code
    except StartFailed as error:
        if error.exit_code is not ExitCode.CRASH_LOOP:
            # A port conflict or an invalid setting is not a crash.
            crash_loop.stopped_cleanly()
        raise
    finally:
        if pid_file is not None:
            pid_file.release()


def _loop_factory() -> Callable[[], asyncio.AbstractEventLoop] | None:
    try:
        import uvloop
    except ImportError:
        logger.info("uvloop is not installed; using asyncio's own loop")
        return None
    factory: Callable[[], asyncio.AbstractEventLoop] = uvloop.new_event_loop
    return factory


FINAL_FLUSH_SECONDS_MAX = 0.2


async def _run_shard(make_shard: Callable[[], Shard], arguments: Arguments, directory: Path) -> ExitCode:
    shard = make_shard()
    try:
        code = await _ShardRunner(shard, arguments).run()
    except StartFailed:
        if arguments.shard is None or not shard.is_decommissioned():
            raise
        code = ExitCode.OK  # the error advises emptying the data directory, which the other shards still use
    finally:
        if shard.is_decommissioned():
            mark_decommissioned(directory)
    return code


class _ShardRunner:
    """Starts a shard, serves until a signal or a fatal error, and stops it."""

    def __init__(self, shard: Shard, arguments: Arguments) -> None:
        self._shard = shard
        self._arguments = arguments
        self._stop = asyncio.Event()
        self._heartbeats: asyncio.Task[None] | None = None

    async def run(self) -> ExitCode:
        loop = asyncio.get_running_loop()
        for number in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(number, self._on_signal, number)
        shard = self._shard
        code = ExitCode.OK
        start = asyncio.ensure_future(shard.start())
        stop = asyncio.ensure_future(self._stop.wait())
        try:
            await asyncio.wait({start, stop}, return_when=asyncio.FIRST_COMPLETED)
            if start.done():
                _raise_start_failure(start)
                shard.failed.add_done_callback(lambda _: self._stop.set())
                self._report_ready(start.result())
                code = await self._serve()
            else:
                start.cancel()
                with contextlib.suppress(asyncio.CancelledError, OperatingError, OSError):
                    await start
        finally:
            stop.cancel()
            await end_tasks(self._heartbeats)
            notify("STOPPING=1")
            clean = await self._stop_shard()
        if code is ExitCode.OK and not clean:
            return ExitCode.FAILED
        return code

    def _on_signal(self, number: signal.Signals) -> None:
        if self._stop.is_set():
            STDERR.write("second signal: stopping immediately")
            STDERR.flush(FINAL_FLUSH_SECONDS_MAX)
            os._exit(128 + number)
        logger.info("received %s: draining; a second signal stops immediately", number.name)
        self._stop.set()

    def _report_ready(self, serving: Serving) -> None:
        kafka = [_format_address(*address) for address in serving.kafka_addresses]
        admin = [_format_address(*address) for address in serving.admin_addresses]
        if self._arguments.shard is None:
            line = ready_line([serving.node_id], kafka, admin, process_age_s())
            announce(line, self._arguments.ready_fd)
            start_watchdog()
        elif self._arguments.ready_fd is not None:
            ready = ShardReady(
                node_id=serving.node_id, kafka=tuple(kafka), admin=tuple(admin), pid=os.getpid()
            )
            self._heartbeats = asyncio.create_task(send_heartbeats(self._arguments.ready_fd, ready.encode()))
        # All objects created so far live as long as the process, so exclude them from garbage collection.
        gc.freeze()
        gc.enable()
        gc.set_threshold(*GC_THRESHOLDS)
        sys.setswitchinterval(SWITCH_INTERVAL_S)

    async def _serve(self) -> ExitCode:
        failed = self._shard.failed
        await self._stop.wait()
        if failed.done():
            logger.critical("fatal error, stopping: %s", failed.result())
            is_defect = not isinstance(failed.result(), RegistrationRefused | StorageFailed)
            return ExitCode.INTERNAL if is_defect else ExitCode.FAILED
        return ExitCode.OK

    async def _stop_shard(self) -> bool:
        started_at = time.monotonic()
        try:
            async with asyncio.timeout(STOP_SECONDS_MAX):
                clean = await self._shard.stop()
        except TimeoutError:
            logger.error("stopping took longer than %g s", STOP_SECONDS_MAX)
            return False
        logger.info(
            # rpk container status matches "stopped cleanly".
            "stopped %s in %.0f ms",
            "cleanly" if clean else "with failures",
            (time.monotonic() - started_at) * 1000,
        )
        return clean


def _format_address(host: str, port: int) -> str:
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def _raise_start_failure(start: asyncio.Task[Serving]) -> None:
    error = start.exception()
    if error is None:
        return
    if isinstance(error, ConfigError):
        raise config_failure(error) from error
    if isinstance(error, OSError):
        raise system_failure(error) from error
    if isinstance(error, OperatingError):
        raise StartFailed(str(error)) from error
    raise error
