"""Everything that the simulation replaces below the real `Shard`: time, randomness, sockets, threads and syncs."""

import logging
import os
import random
import sys
import tempfile
from contextlib import ExitStack
from dataclasses import replace
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import obstore
import pytest
from pyiceberg.partitioning import PartitionSpec
from pyiceberg.schema import Schema
from pyiceberg.table.snapshots import MetadataLogEntry, Snapshot, SnapshotLogEntry

from engine.base.conditions import TABLE as CONDITIONS
from engine.metrics.histogram import LatencyHistogram
from engine.node import shard
from engine.node.cluster import Cluster
from engine.node.settings import storage_config
from engine.storage.disk import HostDisk
from engine.storage.storage import Storage
from tests.simulation.cluster.loop import CURRENT, ProcessLoop
from tests.simulation.features import workers
from tests.simulation.features.bucket import MemoryBucket
from tests.support.virtual_time import LoopFlusher, VirtualClock

IMMUTABLE = (Schema, PartitionSpec, Snapshot, SnapshotLogEntry, MetadataLogEntry)
"""Frozen models, whose deep copies would take most of the time of a table commit."""


async def _nothing(*_arguments):
    return None


def _idle_monitor(*_arguments):
    return SimpleNamespace(start=lambda *_: None, stop=_nothing, delays=LatencyHistogram())


def _small_files(*arguments):
    return replace(
        storage_config(*arguments),
        min_free_bytes=0,
        wal_first_file_bytes=1 << 17,
        wal_file_bytes=1 << 17,
        index_interval_bytes=512,
        compaction_in_process=False,
        wal_space_timeout_ms=0,
    )


class UnsyncedDisk(HostDisk):
    """Real files, which the upload worker reads by their paths. It closes the handles of killed brokers."""

    def __init__(self):
        super().__init__()
        self._handles = set()
        self.open_cached = lambda _path: None
        self.read_cached = self.read
        self.is_cached = lambda *_: True
        self.write_durable = self.write
        self.plain_write = self.write_back = self.evict = lambda *_: None
        self.lock = lambda _handle: True

    def open(self, path, *, create=False):
        self._handles.add(handle := super().open(path, create=create))
        return handle

    def close(self, handle):
        if handle in self._handles:
            self._handles.remove(handle)
            super().close(handle)

    def close_all(self):
        for handle in list(self._handles):
            self.close(handle)


class _Loop(ProcessLoop):
    """Leaves a task's exception to whoever awaits it; the brokers log the others."""

    def set_exception_handler(self, _handler):
        return

    def call_at(self, when, *arguments, **options):
        # Real timers are late. After an exact one, rounding can leave a deadline unreached forever.
        return super().call_at(when + 1e-9, *arguments, **options)

    def call_later(self, delay, *arguments, **options):
        return self.call_at(self.now + delay, *arguments, **options)

    def _task_ended(self, task):
        self._tasks.pop(task, None)


class Environment(logging.Handler):
    """The loop, clock, disk and bucket of one run. An exception that a broker logs fails the run."""

    def __init__(self, seed, *, traced):
        sys.audit("tests.simulator", "the cluster simulator")  # see tests/support/tiers.py
        super().__init__()
        self.random = random.Random(f"environment {seed}")
        self.loop = _Loop(seed)
        self.clock = VirtualClock(self.loop)
        self.clock.jump_ms = 0
        self.disk = UnsyncedDisk()
        self.bucket = MemoryBucket()
        self._traced = traced

    def trace(self, event):
        if self._traced:
            print(f"{self.loop.now:8.3f} {event}")

    def emit(self, record):
        process = CURRENT.get(None)
        if process is not None and process.alive:
            self.trace(f"    {process.name}: {record.getMessage()}")
            if record.exc_info:
                self.loop.fail(record.exc_info[1])

    def run(self, main):
        logger = logging.getLogger("engine")
        with ExitStack() as stack:
            memory = "/dev/shm" if os.access("/dev/shm", os.W_OK) else None
            self.directory = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=memory)))
            self.bucket_url = f"file://{self.directory}/bucket"
            stack.callback(self.disk.close_all)
            stack.callback(random.setstate, random.getstate())
            stack.callback(logger.setLevel, logger.level)
            random.seed(self.random.random())
            logger.setLevel(logging.INFO if self._traced else logging.ERROR)
            patch = stack.enter_context(pytest.MonkeyPatch.context())
            patch.setattr(logger, "handlers", [self])
            patch.setattr(logger, "propagate", False)
            patch.setattr(CONDITIONS, "__dict__", vars(type(CONDITIONS)(self.loop.time)))
            for name in MemoryBucket.FUNCTIONS:
                patch.setattr(obstore, name, getattr(self.bucket, name))
            for target, replacement in self._replacements().items():
                patch.setattr(target, replacement)
            for model in IMMUTABLE:
                patch.setattr(model, "__deepcopy__", lambda self, _memo=None: self)
            self.loop.simulate(main())

    def _replacements(self):
        serve_admin = shard.serve_admin

        def expose(server, local, cluster, kafka, **others):
            CURRENT.get().cluster, CURRENT.get().kafka = cluster, kafka
            return serve_admin(server, local, cluster, kafka, **others)

        return {
            "engine.node.shard.serve_admin": expose,
            "engine.node.shard.find_cluster": lambda *arguments: CURRENT.get().find_cluster(*arguments),
            "engine.node.shard.host_clock": lambda *_: self.clock,
            "engine.node.shard.Cluster": partial(Cluster, randomness=self.random),
            "engine.node.shard.ReservedDisk": lambda disk, _path: disk,
            "engine.node.shard.Storage": SimpleNamespace(open=partial(Storage.open, flusher=LoopFlusher)),
            "engine.node.shard.storage_config": _small_files,
            "engine.node.shard.DESCRIPTORS": _idle_monitor(),
            "engine.node.shard.HostMonitor": _idle_monitor,
            "engine.node.admin.LoopDelay": _idle_monitor,
            "engine.net.server.Server._open": _listen,
            "engine.http.server.HttpServer.bind": lambda server, _: server.addresses.append(("127.0.0.1", 2)),
            "engine.http.server.HttpServer.serve_lazily": lambda server, build: CURRENT.get().serve(
                server._name, build
            ),
            "engine.partition.manager.BatchWorker": workers.LoopBatchWorker,
            "engine.tiered.upload.process.Worker": workers.LoopWorker,
            "engine.lakehouse.worker_process.Worker": workers.LoopWorker,
            "engine.registry.checker.Worker": workers.LoopWorker,
            "engine.transforms.runner.WorkerProcess": workers.LoopTransformWorker,
            "engine.objectstore.store.ObjectStore._sync": _nothing,
            "engine.lakehouse.worker.bucket._shared_loop": lambda: None,
            "engine.lakehouse.worker.bucket.Bucket._run": self.bucket.run_blocking,
            "pyiceberg.utils.concurrent.ExecutorFactory.get_or_create": workers.InlineExecutor,
            "engine.base.clock.SystemClock.monotonic": self.loop.time,
            "os.fsync": lambda _handle: None,
            "os.fdatasync": lambda _handle: None,
            "os.urandom": random.Random(self.random.random()).randbytes,
            "time.monotonic": self.loop.time,
            "time.perf_counter": self.loop.time,
            "time.time": lambda: self.clock.wall_ms() / 1000,
            "time.time_ns": lambda: self.clock.wall_ms() * 1_000_000,
        }


async def _listen(server, listener):
    server.addresses[listener.name] = listener.host, listener.port
