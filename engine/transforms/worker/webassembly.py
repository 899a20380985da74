"""Runs modules built with Redpanda's SDKs (ABI versions 1 and 2) on wasmtime.

A module's main function never returns; it keeps polling for batches. Control is therefore inverted: the
module calls `_next_input` when it needs input, and that callback sends the response and waits for the next request.
Individual records are copied entirely in WebAssembly, by `records.wat`.
"""

import gc
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from itertools import chain
from typing import Any

import wasmtime
from wasmtime import Func, FuncType, Memory, Store, ValType

from engine.base.frames import Channel
from engine.transforms.code import Code, Limits, Problem, TransformError
from engine.transforms.worker.logs import ERR, Logs
from engine.transforms.worker.logs import RESPONSE_BYTES as LOG_BYTES
from engine.transforms.worker.module_memory import ModuleMemory
from engine.transforms.worker.outputs import RESPONSE_BYTES, Outputs
from engine.transforms.worker.record_buffer import INPUT_BYTES_MAX, SLICE_RECORDS, TOPICS_MAX, RecordBuffer
from engine.transforms.worker.records import RESPONSE_S, SkippedRecords, failure
from engine.transforms.worker.registry import Registry
from engine.transforms.worker.wasi import Wasi
from engine.transforms.worker.wasm_module import ABI, WASI, WasmModule, load_error
from engine.transforms.worker.wasm_registry import WasmRegistry
from engine.wire.batch_header import HEADER_BYTES, LOG_OVERHEAD_BYTES, BatchHeader, iter_headers
from engine.wire.compression import decompress
from engine.wire.errors import DecodeError
from engine.wire.records import check_stored

TABLE_ELEMENTS_MAX = 1 << 20
TICKS = 8
"""Number of watchdog checks per record time limit."""


class WebAssembly:
    """A WebAssembly module and its running instance."""

    input_topics: tuple[str, ...] = ()

    def __init__(
        self,
        code: Code,
        limits: Limits,
        logs: Logs,
        clock: Callable[[], float],
        *,
        is_compiled: bool,
        registry: Registry,
    ) -> None:
        """Compile and validate the module. Raises `TransformError`. `clock` is `RunningTime.clock`."""
        if len(code.output_topics) > TOPICS_MAX:
            raise load_error(f"a module can write to {TOPICS_MAX} topics, not to {len(code.output_topics)}")
        self._code = code
        self._limits = limits
        self._logs = logs
        self._clock = clock
        self._registry = registry
        self._module = WasmModule(code, limits, is_compiled=is_compiled)
        self._buffer: RecordBuffer
        self._outputs = Outputs(code, limits)
        self._started: Callable[[], None] | None = None
        self._has_request = False
        self._next_offset = 0
        self._end_offset = 0
        self._input: Iterator[tuple[BatchHeader, bytes]] = iter(())
        self._batch: tuple[BatchHeader, bytes] | None = None
        """The batch that the module is processing."""
        self._skipped = SkippedRecords(None, logs)
        self._slice_records = SLICE_RECORDS
        """Number of records delivered to the module at a time."""
        self._until = 0.0
        self._is_waiting = True
        """Whether the module is idle, so that the time limit does not apply."""
        self._logged = -1

    def machine_code(self) -> bytes:
        return self._module.machine_code()

    # --- one instance ---

    def _instantiate(self) -> Callable[[], None]:
        """Create a new instance and return its main function."""
        self._logged = -1
        store = Store(self._module.engine)
        # Allocate the buffer before setting the store's limits, which apply only to the user's module.
        buffer = self._buffer = RecordBuffer(store, self._code.output_topics, self._limits)
        buffer.begin_request(self._next_offset, self._end_offset, self._slice_records)
        self._is_waiting = False
        store.set_limits(memory_size=self._limits.memory_bytes, table_elements=TABLE_ELEMENTS_MAX)
        store.set_epoch_deadline(1)
        self._memory = ModuleMemory(store)
        self._wasi = Wasi(self._code, self._log, self._memory, lambda: self._buffer.timestamp_ms)
        abi = wasmtime.Instance(store, self._module.abi, [])
        exports = self._link(store, abi).instantiate(store, self._module.module).exports(store)
        memory, start = exports["memory"], exports["_start"]
        if not isinstance(memory, Memory) or not isinstance(start, Func):
            raise load_error("the module exports no memory or no _start")
        self._memory.memory = memory
        linker = wasmtime.Linker(self._module.engine)
        linker.define(store, "module", "memory", memory)
        linker.define(store, "worker", "buffer", buffer.memory)
        linker.define(store, "abi", "table", abi.exports(store)["table"])
        void_type = FuncType([], [])
        linker.define(store, "worker", "turn", Func(store, FuncType([], [ValType.i32()]), self._next_input))
        linker.define(store, "worker", "take_output", Func(store, void_type, self._take_output))
        linker.define(store, "worker", "refuse_output", Func(store, void_type, self._reject_output))
        linker.instantiate(store, self._module.records)
        return lambda: start(store)

    def _link(self, store: Store, abi: wasmtime.Instance) -> wasmtime.Linker:
        """Return a linker that defines all of the module's imports."""
        linker = wasmtime.Linker(self._module.engine)
        # Standard Go imports some functions twice.
        imports = {(each.module or "", each.name or ""): each.type for each in self._module.module.imports}
        for (module, name), kind in imports.items():
            if not isinstance(kind, FuncType):
                raise load_error(
                    f"the module imports {module}.{name}, which is a function, as something else"
                )
            if module == ABI:
                linker.define(store, module, name, abi.exports(store)[name])
            elif module == WASI:
                linker.define(store, module, name, Func(store, kind, self._wasi.function(name)))
            else:
                function = WasmRegistry(self._registry, self._memory, self._log).function(name)
                linker.define(store, module, name, Func(store, kind, function))
        return linker

    # --- called by the module ---

    def _log(self, severity: int, text: str) -> None:
        if self._buffer.records_started != self._logged:
            self._logged = self._buffer.records_started
            self._logs.begin_record()
        self._logs.add(severity, text)
        self._logs.check()

    def _next_input(self) -> int:
        """Load the module's next batch, first sending a response and waiting for a request if necessary."""
        self._is_waiting = True
        try:
            self._take_output()
            if self._started is not None:
                self._started()
                self._started = None
            if self._buffer.offset >= 0:
                self._next_offset = self._buffer.offset + 1
            while True:
                if self._has_request:
                    if not self._buffer.has_input and not self._is_response_due() and self._fill():
                        return 0
                    self._respond(None)
                self._receive()
        finally:
            self._is_waiting = False

    def _is_response_due(self) -> bool:
        return (
            time.monotonic() > self._until
            or self._outputs.size > RESPONSE_BYTES
            or self._logs.size > LOG_BYTES
            or self._skipped.is_full
        )

    def _take_output(self) -> None:
        """Move the output of completed records from the buffer to the response."""
        self._outputs.extend(self._buffer.take_output())
        if self._outputs.size > RESPONSE_BYTES:
            self._buffer.respond_soon()

    def _reject_output(self) -> None:
        raise TransformError(
            f"more than {self._limits.output_bytes} bytes were written for one record", problem=Problem.OUTPUT
        )

    # --- requests ---

    def _receive(self) -> None:
        request, batches = self._channel.receive()
        self._next_offset, self._end_offset = request["start_offset"], request["end_offset"]
        self._skipped = SkippedRecords(request["leave_out"], self._logs)
        self._slice_records = SLICE_RECORDS
        self._input = self._batches(bytes(batches), request["start_offset"], request["end_offset"])
        self._until = time.monotonic() + RESPONSE_S
        self._buffer.begin_request(self._next_offset, self._end_offset)
        self._has_request = True

    def _batches(
        self, data: bytes, start_offset: int, end_offset: int
    ) -> Iterator[tuple[BatchHeader, bytes]]:
        for at, header in iter_headers(data):
            if header.next_offset <= start_offset:
                continue
            if header.base_offset >= end_offset:
                return
            if not header.is_control:
                batch = data[at : at + header.batch_length + LOG_OVERHEAD_BYTES]
                try:
                    check_stored(batch)  # here, because records.wat checks nothing
                    body = decompress(header.codec, memoryview(batch)[HEADER_BYTES:])
                    if len(body) > INPUT_BYTES_MAX:
                        raise DecodeError(f"the batch has {len(body)} bytes, more than {INPUT_BYTES_MAX}")
                except DecodeError as error:
                    self._logs.add(
                        ERR, f"offsets {header.base_offset}-{header.last_offset} are skipped: {error}"
                    )
                else:
                    yield header, body
            self._next_offset = min(header.next_offset, end_offset)

    def _fill(self) -> bool:
        """Load the next batch into the buffer; return False if there is none."""
        self._batch = next(self._input, None)
        if self._batch is None:
            return False
        self._buffer.put_batch(*self._batch)
        return True

    def _respond(self, failed: dict[str, Any] | None) -> None:
        outputs, self._outputs = self._outputs, Outputs(self._code, self._limits)
        head = {
            "next_offset": self._next_offset,
            "outputs": outputs.finish(),
            "logs": self._logs.take(),
            "failure": failed,
            "left_out": self._skipped.failures,
            "spent_us": int((time.monotonic() - self._until + RESPONSE_S) * 1e6),
            "memory_bytes": self._memory.size(),
        }
        self._has_request = False
        self._buffer.drop_input()
        self._channel.send(head, outputs.bodies)

    # --- the process ---

    def serve(self, channel: Channel, position: memoryview, started: Callable[[], None]) -> None:
        """Serve requests forever. Call `started` when the module first polls; raise `TransformError` if it
        never does.
        """
        self._channel = channel
        self._started = started
        threading.Thread(target=self._watch, args=(position,), daemon=True).start()
        while True:
            error = self._run_once()
            if self._started is not None:
                raise error
            if not self._has_request:
                # The new instance failed before it polled for input.
                self._receive()
                self._respond(failure(error))
                continue
            with suppress(TransformError):  # too many lines
                self._wasi.flush()
            self._take_output()
            unread, records_started = self._buffer.unread, self._buffer.records_started
            offset = self._buffer.offset if unread < 0 else unread
            if offset >= 0:
                self._next_offset = offset
                # Blame a record only if it ran alone in a new instance: earlier records may have used up the
                # memory, and the module allocates for a whole slice before it reads a record.
                is_single_record = (
                    records_started == 1 if unread < 0 else records_started == 0 and self._slice_records == 1
                )
                if not is_single_record and error.problem is not Problem.TIME:
                    if unread >= 0:
                        self._slice_records = 1
                    if self._logged == records_started:
                        self._logs.forget_record()
                    self._requeue_batch()
                    continue
                if self._skipped.add(offset, error):
                    self._next_offset += 1
                    self._requeue_batch()
                    continue
            self._respond(failure(error, offset if offset >= 0 else None))

    def _requeue_batch(self) -> None:
        """Requeue the current batch so that the next instance continues the request."""
        if self._batch is not None:
            self._input = chain([self._batch], self._input)

    def _run_once(self) -> TransformError:
        """Run a new instance until it ends, and return the error; every end is an error."""
        gc.collect()  # old instances are in reference cycles and hold memory that Python does not count
        start = None
        try:
            start = self._instantiate()
            start()
        except TransformError as error:
            return TransformError(
                str(error), problem=error.problem
            )  # a copy, because the original's traceback would keep the instance alive
        except wasmtime.Trap as trap:
            return self._trapped(trap)
        except wasmtime.WasmtimeError as error:
            if start is None and self._started is None:
                sys.exit(f"cannot create another instance of the module: {error}")  # not caused by the record
            return TransformError(" ".join(str(error).split())[:1000])
        return TransformError(
            "the module's main function returned: it must keep polling for records", problem=Problem.EXIT
        )

    def _trapped(self, trap: wasmtime.Trap) -> TransformError:
        code = trap.trap_code
        if code == wasmtime.TrapCode.INTERRUPT:
            return TransformError(
                f"the module was still running after {self._limits.record_ms} ms", problem=Problem.TIME
            )
        if code == wasmtime.TrapCode.STACK_OVERFLOW:
            return TransformError("stack overflow: the module recurses too deeply", problem=Problem.MEMORY)
        reason = self._wasi.failure_reason()
        where = next((frame.func_name for frame in trap.frames if frame.func_name), None)
        message = trap.message.split("wasm trap: ")[-1].splitlines()[0]
        return TransformError(
            f"the module trapped: {message}{f' in {where}' if where else ''}{f': {reason}' if reason else ''}"
        )

    def _watch(self, position: memoryview) -> None:
        """Watchdog thread: interrupt a record or start-up at the time limit, and report progress to the broker."""
        limit_s = self._limits.record_ms / 1000
        records_started, since_s = -1, 0.0
        while True:
            time.sleep(limit_s / TICKS)
            if self._is_waiting:
                records_started = -1
                continue
            now = self._buffer.records_started
            if now != records_started:
                records_started, since_s = now, self._clock()
                position[1] += 1
                if time.monotonic() > self._until:
                    self._buffer.respond_soon()
                continue
            if self._clock() - since_s >= limit_s:
                self._module.engine.increment_epoch()
                records_started = -1
