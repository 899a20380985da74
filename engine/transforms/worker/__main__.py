"""Internal entry point: `python -m engine.transforms.worker SOCKET`, where SOCKET is an open descriptor.

The process is the fork server for the broker at the other end. Each worker loads its runtime, enters the
sandbox, and only then runs user code.
"""

import mmap
import os
import sys
from typing import Any

from engine.base.frames import Channel
from engine.transforms.code import Code, Language, Limits, Problem, TransformError
from engine.transforms.last_lines import LastLines
from engine.transforms.running_time import RunningTime
from engine.transforms.worker.fork_server import ForkServer
from engine.transforms.worker.logs import Logs
from engine.transforms.worker.records import RecordLoop, failure
from engine.transforms.worker.registry import Registry
from engine.transforms.worker.sandbox.enter import enter
from engine.wire.compression import load_codecs

POSITION_BYTES = 4096


def _shared(descriptor: int) -> tuple[memoryview, memoryview]:
    """Map the memory shared with the broker: the current record's position, and its log lines."""
    view = memoryview(mmap.mmap(descriptor, 0))
    os.close(descriptor)
    return view[:POSITION_BYTES].cast("q"), view[POSITION_BYTES:]


def _runtime(language: Language) -> Any:  # noqa: ANN401 - one of three classes
    """Import and return the runtime class for `language`. Call before entering the sandbox, which hides the files."""
    load_codecs()
    if language is Language.PYTHON:
        from engine.transforms.worker.python import Python

        return Python
    if language is Language.JAVASCRIPT:
        from engine.transforms.worker.javascript import JavaScript

        return JavaScript
    from engine.transforms.worker.webassembly import WebAssembly

    return WebAssembly


def _calls(code: Code, position: memoryview) -> Any:  # noqa: ANN401 - `Calls`, which most transforms do not load
    from engine.transforms.worker.caller import start_caller
    from engine.transforms.worker.calls import Calls

    return Calls(start_caller(code.allowed_hosts), position)


def main() -> None:
    """Serve one broker with one transform until the connection or the broker ends."""
    descriptors = ForkServer(int(sys.argv[1]), _runtime).wait()
    channel = Channel(descriptors.connection)
    position, last_lines = _shared(descriptors.position)
    os.environ.clear()
    head, source = channel.receive()
    topics = {f"REDPANDA_OUTPUT_TOPIC_{index}": name for index, name in enumerate(head["output_topics"])}
    topics["REDPANDA_INPUT_TOPIC"] = head["input_topic"]
    code = Code(
        language=Language(head["language"]),
        source=bytes(source),
        name=head["name"],
        input_topic=head["input_topic"],
        output_topics=tuple(head["output_topics"]),
        environment=head["environment"] | topics,
        codec=head["codec"],
        compacted_topics=tuple(head["compacted_topics"]),
        allowed_hosts=tuple(head["allowed_hosts"]),
    )
    limits = Limits(**head["limits"])
    runtime = _runtime(code.language)
    # Fork the HTTP helper now: the sandbox forbids new processes.
    calls = _calls(code, position) if code.allowed_hosts else None
    registry = Registry(channel, RunningTime().clock, code.source)
    clock = registry.clock
    gaps = enter(code.language, limits)
    os.environ.update(code.environment)
    logs = Logs(limits, LastLines(last_lines))
    input_topics: list[str] = []

    def started(error: TransformError | None = None, compiled: bytes = b"") -> None:
        failed = None if error is None else failure(error)
        response = {"gaps": gaps, "input_topics": input_topics, "logs": logs.take(), "failure": failed}
        channel.send(response, [compiled])

    try:
        if code.language is Language.WEBASSEMBLY:
            module = runtime(code, limits, logs, clock, is_compiled=head["is_compiled"], registry=registry)
            module.serve(channel, position, lambda: started(compiled=module.machine_code()))
        extras = (registry,) if code.language is Language.JAVASCRIPT else ()
        script = runtime(code, limits, logs, clock, calls, *extras)
    except TransformError as error:
        started(error)
        return
    input_topics += script.input_topics
    started()
    loop = RecordLoop(script, code, limits, logs, position, calls)
    while True:
        request, batches = channel.receive()
        try:
            response = loop.run(batches, request)
        except MemoryError:
            memory_error = TransformError(
                f"the code and its records need more than {limits.memory_bytes} bytes of memory",
                problem=Problem.MEMORY,
            )
            start_offset, offset = request["start_offset"], position[0]
            failed = failure(memory_error, offset if offset >= start_offset else None)
            head = {"next_offset": start_offset, "outputs": [], "logs": [], "failure": failed}
            response = (head | {"spent_us": 0, "memory_bytes": 0}, [])
        channel.send(*response)


if __name__ == "__main__":
    main()
