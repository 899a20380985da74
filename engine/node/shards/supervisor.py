"""The supervisor of a multi-shard host: starts one process per shard, restarts them, and stops them together.

    python -m engine.node --smp 4          this process, which runs no broker
    └─ --shard 0 … --shard 3             one pinned broker each; `plan` assigns their resources

A shard that exits or hangs is restarted. After `RESTARTS_MAX` restarts in a row it counts as failing, and is retried
less often. The host is ready when all shards are, except failing and decommissioned ones. The supervisor exits if no
others are left, or if a shard reports an error, such as a port in use, that prevents the host's start.

The first SIGTERM or SIGINT drains all shards; the second kills them. The shards' stderr is forwarded with a prefix.
If the supervisor is killed, the kernel kills the shards.
"""

import asyncio
import errno
import logging
import os
import signal
import socket
from collections.abc import Sequence

from engine.base.exit_codes import ExitCode
from engine.base.line_writer import STDERR
from engine.base.startup import system_failure
from engine.config.address import Address
from engine.config.host_limits import available_bytes, cpu_quota
from engine.config.node_config import NodeConfig
from engine.controller.members.identity import ensure_uuid
from engine.node import file_owners
from engine.node.arguments import Arguments
from engine.node.cluster_entry import require_way_into_cluster
from engine.node.formats import refuse_newer
from engine.node.node_file import load_node_file, log_start
from engine.node.pid_file import PidFile
from engine.node.readiness import announce, notify, process_age_s, ready_line, start_watchdog
from engine.node.shards.cpus import usable_cpus
from engine.node.shards.directories import check_no_shard_omitted
from engine.node.shards.plan import ALL_DECOMMISSIONED, MEBIBYTE, ShardPlan, listening, plan_shards
from engine.node.shards.process import ShardProcess
from engine.storage.disk import HostDisk
from engine.tls.enrollment import certify_shards, enroll

logger = logging.getLogger(__name__)

RESTARTS_MAX = 5
STABLE_S = 60.0
"""A run of this length resets a shard's count of restarts."""
RESTART_PAUSE_S = 0.2
FAILING_PAUSE_S = 60.0
STOP_SECONDS_MAX = 70.0
"""A shard stops within a minute; any that still runs after this time is killed."""
FINAL_FLUSH_SECONDS_MAX = 0.5
_START_ERRORS = frozenset({ExitCode.USAGE, ExitCode.FAILED})


def run_shards(arguments: Arguments, argv: Sequence[str]) -> int:
    """Supervise all shards until stopped, and return the exit code. Raises `StartFailed`."""
    config = load_node_file(arguments)
    with file_owners.explained(config.data_directory):
        return _supervise(config, arguments, argv)


def _supervise(config: NodeConfig, arguments: Arguments, argv: Sequence[str]) -> int:
    log_start(config, arguments)
    check_no_shard_omitted(config.data_directory, arguments.smp)
    require_way_into_cluster(config, arguments)
    cpus = usable_cpus(arguments.cpus)
    plans = plan_shards(config, arguments, cpus=cpus, available_bytes=available_bytes())
    for index in sorted(set(range(arguments.smp)) - set(plans[0].host_shards)):
        logger.info("shard %d is not started: it was decommissioned", index)
    quota = cpu_quota()
    if quota is not None and quota < len(plans) and plans[0].cpu is not None:
        logger.warning("%d shards share a CPU quota of %g CPUs and may be throttled", len(plans), quota)
    pid_file = PidFile(config.data_directory)
    try:
        for plan in plans:
            refuse_newer(HostDisk(), plan.config.data_directory, arguments.versions)
        enroll(config, HostDisk(), arguments.join_token_file)
        ensure_uuid(HostDisk(), config.data_directory)  # create it before the shards read it
        certify_shards(plans[0].config, [plan.config for plan in plans[1:]], HostDisk())
        _check_port_free(config.rpc_server)
        for plan in plans:
            logger.info("%s", _describe_plan(plan))
        return asyncio.run(Host(plans, arguments, argv, lock=pid_file.descriptor).run())
    finally:
        pid_file.release()


def _check_port_free(address: Address) -> None:
    """Fail early if shard 0's RPC port is in use: the other shards could not join, and would leave data behind."""
    family = socket.AF_INET6 if ":" in address.host else socket.AF_INET
    try:
        socket.create_server((address.host, address.port), family=family).close()
    except OSError as error:
        if error.errno == errno.EADDRINUSE:
            taken = OSError(error.errno, f"rpc_server cannot open {address}: it is in use")
            raise system_failure(taken) from error


def _describe_plan(plan: ShardPlan) -> str:
    addresses = ", ".join(f"{listener} {address}" for listener, address in listening(plan.config))
    pinned = "not pinned" if plan.cpu is None else f"CPU {plan.cpu}"
    return (
        f"shard {plan.index}: {addresses}; {pinned}, {plan.memory_bytes // MEBIBYTE} MiB, "
        f"data in {plan.config.data_directory}"
    )


class Host:
    """Supervises the shard processes. Call `run` once."""

    def __init__(
        self, plans: Sequence[ShardPlan], arguments: Arguments, argv: Sequence[str], *, lock: int
    ) -> None:
        """`lock` is the data directory lock. The shards inherit it, so it is released when all have exited."""
        self._ready_fd = arguments.ready_fd
        self._shards = [ShardProcess(plan, argv, lock=lock, changed=self._became_ready) for plan in plans]
        self._stop = asyncio.Event()
        self._exit_code: int | None = None
        """The exit code, if the supervisor stops for a reason other than a signal."""
        self._reported_ready = False
        self._failing: set[int] = set()
        self._decommissioned: set[int] = set()

    async def run(self) -> int:
        """Run the shards until stopped, and return the exit code."""
        loop = asyncio.get_running_loop()
        for number in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(number, self._on_signal, number)
        watches = [asyncio.ensure_future(self._watch(shard)) for shard in self._shards]
        for watch in watches:
            watch.add_done_callback(self._on_watcher_done)
        await self._stop.wait()
        notify("STOPPING=1")
        for shard in self._shards:
            shard.signal(signal.SIGTERM)
        _, late = await asyncio.wait(watches, timeout=STOP_SECONDS_MAX)
        if late:
            logger.error("%d shard(s) did not stop in time: killed", len(late))
            for shard in self._shards:
                shard.signal(signal.SIGKILL)
        exit_codes = await asyncio.gather(*watches, return_exceptions=True)
        if self._exit_code is not None:
            return self._exit_code
        # A shard that was still starting has no signal handler yet, so SIGTERM kills it.
        return (
            ExitCode.FAILED if any(code not in {0, -signal.SIGTERM} for code in exit_codes) else ExitCode.OK
        )

    def _on_signal(self, number: signal.Signals) -> None:
        if self._stop.is_set():
            for shard in self._shards:
                shard.signal(signal.SIGKILL)
            STDERR.write("second signal: stopping immediately")
            STDERR.flush(FINAL_FLUSH_SECONDS_MAX)
            os._exit(128 + number)
        logger.info(
            "received %s: draining %d shards; a second signal stops immediately",
            number.name,
            len(self._shards),
        )
        self._stop.set()

    def _became_ready(self, shard: ShardProcess) -> None:
        ready = shard.ready
        if ready is not None:
            logger.info(
                "shard %d is ready: node %d kafka %s admin %s pid %d",
                shard.index, ready.node_id, ",".join(ready.kafka), ",".join(ready.admin), ready.pid,
            )  # fmt: skip
        self._failing.discard(shard.index)
        self._shards_changed()

    def _shards_changed(self) -> None:
        """Report the host as ready once all shards that can run are, or stop if none can."""
        expected = len(self._shards) - len(self._failing | self._decommissioned)
        if not expected and self._failing:
            self._abort(ExitCode.CRASH_LOOP, "every shard keeps failing")
        elif not expected:
            self._abort(ExitCode.FAILED, ALL_DECOMMISSIONED)
        all_ready = [each.ready for each in self._shards if each.ready is not None]
        if self._reported_ready or self._stop.is_set() or len(all_ready) < expected:
            return
        self._reported_ready = True
        nodes = [each.node_id for each in all_ready]
        kafka = [address for each in all_ready for address in each.kafka]
        admin = [address for each in all_ready for address in each.admin]
        announce(ready_line(nodes, kafka, admin, process_age_s()), self._ready_fd)
        start_watchdog()

    # ---- one shard

    async def _watch(self, shard: ShardProcess) -> int:
        """Restart the shard until the supervisor stops, and return its last exit code."""
        restarts = 0
        clock = asyncio.get_running_loop().time
        while True:
            started = clock()
            try:
                code = await shard.run()
            except OSError as error:
                logger.error("shard %d cannot be started: %s", shard.index, error)
                code = ExitCode.FAILED
            if shard.is_decommissioned:
                logger.warning("shard %d was decommissioned and is not started again", shard.index)
                self._failing.discard(shard.index)
                self._decommissioned.add(shard.index)
                self._shards_changed()
                return ExitCode.OK
            if self._stop.is_set():
                return code
            if code in _START_ERRORS and not shard.served and not self._reported_ready:
                return self._abort(code, f"shard {shard.index} did not start; see its log lines above")
            if shard.served and clock() - started >= STABLE_S:
                restarts = 0
            if code == ExitCode.CRASH_LOOP or restarts == RESTARTS_MAX:
                pause = FAILING_PAUSE_S
                logger.error(
                    "shard %d %s and keeps failing; next start in %g s",
                    shard.index,
                    describe_exit(code),
                    pause,
                )
                self._failing.add(shard.index)
                self._shards_changed()
            else:
                pause = RESTART_PAUSE_S * 2**restarts
                restarts += 1
                logger.error("shard %d %s; restarting it", shard.index, describe_exit(code))
            try:
                async with asyncio.timeout(pause):
                    await self._stop.wait()
                return 0
            except TimeoutError:
                continue

    def _on_watcher_done(self, watch: asyncio.Task[int]) -> None:
        """Stop all shards if a watcher task failed, so that none runs unsupervised."""
        if not watch.cancelled() and watch.exception() is not None:
            logger.critical("internal error while watching a shard", exc_info=watch.exception())
            self._abort(ExitCode.INTERNAL, "a shard cannot be watched")

    def _abort(self, code: int, why: str) -> int:
        if not self._stop.is_set():
            self._exit_code = code
            logger.critical("%s; stopping all shards", why)
            self._stop.set()
        return code


def describe_exit(code: int) -> str:
    """Describe an exit code or a negated signal number."""
    if code >= 0:
        return f"exited with status {code}"
    try:
        return f"was killed by {signal.Signals(-code).name}"
    except ValueError:
        return f"was killed by signal {-code}"
