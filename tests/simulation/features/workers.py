"""Runs the request handlers of the brokers' worker processes and threads on the event loop."""

import asyncio
import json
import os
import time
from concurrent.futures import Executor, Future
from math import inf
from types import SimpleNamespace

from engine.base.broker_link import Request
from engine.base.rates import TokenBucket
from engine.base.worker import WorkerResponse
from engine.lakehouse.worker.__main__ import _Sessions
from engine.partition.batch_worker import BatchWorker, DecompressionBuffer
from engine.registry.worker import handle_request
from engine.tiered.upload.worker import _run_job
from engine.transforms.code import Code
from engine.transforms.worker.logs import Logs
from engine.transforms.worker.outputs import OutputRecord, payload
from engine.transforms.worker.records import RecordLoop

LATENCY_S = 0.002


def masked(value):
    return value and value.replace(b"secret", b"******")


SCRIPTS = {
    "mask": lambda record: (record.key, masked(record.value), ()),
    "copy": lambda record: (record.key, record.value, [("offset", b"%d" % record.offset)]),
}
"""The transforms by name. The real runtimes take over their process's signals and streams."""


def _through_json(value):
    return json.loads(json.dumps(value))


class LoopWorker:
    """Replaces `engine.base.worker.Worker`."""

    def __init__(self, module, *_arguments, **_options):
        self._module = module
        self.kill()

    def kill(self):
        self.process_id = None
        self._sessions = _Sessions(None)

    async def close(self):
        self.kill()

    async def start(self):
        was_stopped, self.process_id = self.process_id is None, os.getpid()
        return was_stopped

    async def send_request(self, head, *body, timeout_s=None):
        await self.start()
        await asyncio.sleep(LATENCY_S)
        request, responses = Request(1, _through_json(head), memoryview(b"".join(body))), []
        link = SimpleNamespace(respond=lambda _request, response: responses.append(response))
        if self._module == "engine.registry.worker":
            return WorkerResponse({}, json.dumps(handle_request(bytes(request.body))).encode())
        if self._module == "engine.lakehouse.worker":
            self._sessions._broker = link
            self._sessions.serve(request)
        else:
            await _run_job(link, request, {}, TokenBucket(1, 0, inf, time.monotonic()))
        await asyncio.sleep(LATENCY_S)
        return WorkerResponse(_through_json(responses[0]), b"")


class LoopTransformWorker:
    """Replaces a transform's `WorkerProcess`, with the real record loop."""

    process_id = None

    def __init__(self, limits, *_arguments):
        self._limits = limits
        self._records = None

    async def start(self, _language=None):
        await asyncio.sleep(LATENCY_S)

    def ran_s(self):
        return 0

    end = start
    begin = kill = memory_bytes = ran_s

    def transform(self, record):
        return [OutputRecord(0, payload(*self._script(record)))]

    async def send_request(self, head, body, _timeout_s, **_options):
        await asyncio.sleep(LATENCY_S)
        if self._records is not None:
            response, parts = self._records.run(memoryview(body), head)
            return json.dumps(response).encode(), b"".join(parts)
        code = Code(source=body, **{name: head[name] for name in head.keys() - {"limits", "is_compiled"}})
        self._script = SCRIPTS[code.name]
        self._records = RecordLoop(
            self, code, self._limits, Logs(self._limits), memoryview(bytearray(64)).cast("q")
        )
        return json.dumps({"gaps": [], "input_topics": [], "logs": [], "failure": None}).encode(), b""


class LoopBatchWorker(BatchWorker):
    _buffer = DecompressionBuffer()

    def submit(self, owner, work, done):
        self._loop, self._idle = asyncio.get_running_loop(), False
        super().submit(owner, work, done)
        self._loop.call_later(LATENCY_S, self._run_next_job, self._buffer)


class InlineExecutor(Executor):
    """Replaces pyiceberg's thread pool."""

    def submit(self, function, /, *arguments, **options):
        future = Future()
        future.set_result(function(*arguments, **options))
        return future
