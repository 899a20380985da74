"""`rpk transform deploy`."""

import os
import re
import time
from typing import Annotated

from typer import Argument, Option

from rpk.client.admin import connect
from rpk.config.moments import parse_time
from rpk.config.run import current
from rpk.out.errors import OperationFailed, UsageError
from rpk.out.output import DONE_FIELDS
from rpk.wasm.code_file import AllowedHosts, Variables, find_code, output_topics, read_code, stem, variables
from rpk.wasm.project import Project, read_project

EXAMPLES = (
    ("rpk transform deploy mask.js -i users -o users-clean", "JavaScript: export default (record) => record"),
    ("rpk transform deploy score.py -i clicks -o scored", "Python: def transform(record)"),
    ("rpk transform deploy", "the project in this directory (transform.yaml)"),
    (
        "rpk transform deploy mask.js -i users -o users-clean --from-offset +0",
        "include the topic's existing records",
    ),
    (
        "rpk transform deploy mask.js -i users -o clean --name all --on-error dead-letter=users-bad",
        "send failed records to users-bad",
    ),
    (
        "rpk transform deploy score.py -i clicks -o scored --allow-host 127.0.0.1:8000",
        "allow fetch() calls to a service on each broker's host",
    ),
)
OUTPUT = {
    **DONE_FIELDS,
    "name": "string",
    "input_topic": "string",
    "output_topics[]": "string",
    "file": "string",
    "size": "integer, bytes",
}
DRY_RUN = True
COMPRESSIONS = ("none", "gzip", "snappy", "lz4", "zstd")
WASM_MAGIC = b"\0asm"
SDK_2021 = b"/wasm-api"
"""The import path that identifies a script written for Redpanda's 2021 JavaScript engine."""
START = re.compile(r"(@|\+|-)(\d{1,18})", re.ASCII)
MISSING_TOPIC = re.compile(r"topic '([^']+)' does not exist")
SECONDS_DIGITS = 10
STARTS = {"@": "timestamp", "+": "from_start", "-": "from_end"}
TIMEOUT_S = 120.0
"""Timeout of a deploy request. The broker loads the code to validate it before responding."""


def command(
    file: Annotated[str | None, Argument(metavar="[FILE]", help="The code: .js, .py or .wasm.")] = None,
    file_option: Annotated[
        str | None, Option("--file", metavar="FILE", help="Same as FILE; also accepts an HTTP or HTTPS URL.")
    ] = None,
    input_topic: Annotated[
        str | None, Option("-i", "--input-topic", metavar="TOPIC", help="The input topic.")
    ] = None,
    output_topic: Annotated[
        list[str] | None,
        Option(
            "-o",
            "--output-topic",
            metavar="TOPIC",
            help="Output topics, comma-separated or repeated; up to 8.",
        ),
    ] = None,
    name: Annotated[
        str | None, Option("--name", metavar="NAME", help="The transform's name. Default: the file name.")
    ] = None,
    var: Variables = None,
    compression: Annotated[
        str | None,
        Option("--compression", metavar="CODEC", help="Output compression: none, gzip, snappy, lz4 or zstd."),
    ] = None,
    from_offset: Annotated[
        str | None,
        Option(
            "--from-offset",
            metavar="START",
            help="Start position: +N records after the start, -N before the end, @TIME such as @-1h or @2026-01-31. Default: new records only.",
        ),
    ] = None,
    on_error: Annotated[
        str,
        Option(
            "--on-error",
            metavar="WHAT",
            help="Action when a record fails: stop, skip, or dead-letter=TOPIC.",
        ),
    ] = "stop",
    allow_host: AllowedHosts = None,
    on_write: Annotated[
        str | None,
        Option("--on-write", metavar="TOPIC", help="Store only the results in TOPIC, never the originals."),
    ] = None,
) -> None:
    """Deploy a transform: code that the brokers run on every record of a topic.

    The code is a JavaScript file, a Python file, or a WebAssembly module that Redpanda's SDKs built; there is no build step for the
    first two. In a directory with transform.yaml, omitted options are read from that file.

    Scripts for the JavaScript engine of 2021 run too. They name the topic that they read; what they call "result" goes to the topic
    TOPIC._result_, which must exist, unless -o names another.

    A second deploy of the same name replaces the code, the variables, --compression, --on-error and --allow-host, and resumes from the
    same offsets. Omitted options are reset to their defaults, with a warning. Input and output topics cannot change.

    With --allow-host the code may call that service over HTTP, with fetch(): see docs/transforms.md. Every broker runs the code, so
    127.0.0.1 is the broker's own host.

    Python code is trusted: it runs in a separate process with limits, which is not a security boundary. Deploy only what you would run yourself.
    """
    if file and file_option:
        raise UsageError("FILE cannot be combined with --file")
    output_topic = output_topics(output_topic)
    if on_write is not None:
        if input_topic or output_topic or not on_write:
            raise UsageError("--on-write takes one topic, and cannot be combined with -i or -o")
        input_topic, output_topic = on_write, [on_write]
    run = current()
    project = read_project() or Project()
    location = (
        file or file_option or find_code(project, "rpk transform deploy mask.js -i users -o users-clean")
    )
    on_error, dead_letter = _on_error(on_error)
    source = read_code(run, location)
    if not source:
        raise UsageError(f"{location} is empty")
    # A script for the 2021 engine declares its own topics.
    names_topics = SDK_2021 in source and not input_topic
    metadata: dict[str, object] = {
        "name": name or ("" if file else project.name) or stem(location),
        "input_topic": input_topic
        or project.input_topic
        or ("" if names_topics else run.out.prompt_for("Input topic:", flag="--input-topic")),
        "output_topics": output_topic
        or list(project.output_topics)
        or ([] if names_topics else [run.out.prompt_for("Output topic:", flag="--output-topic")]),
        "environment": [
            {"key": key, "value": value} for key, value in variables(project.environment, var or ()).items()
        ],
        "compression": _compression(compression or project.compression or "none"),
    }
    start = from_offset or project.from_offset
    if start:
        metadata["offset"] = start_position(start)
    if location.endswith(".wasm") and not source.startswith(WASM_MAGIC):
        raise UsageError(f"{location} is not a WebAssembly module", cause="it does not begin with \\0asm")
    if not source.startswith(WASM_MAGIC):
        metadata["file_name"] = os.path.basename(location)
    if on_error != "stop":
        metadata |= {"on_error": on_error} | ({"dead_letter_topic": dead_letter} if dead_letter else {})
    if on_write:
        metadata["on_write"] = True
    if allow_host:
        metadata["allowed_hosts"] = allow_host
    import json

    body = json.dumps(metadata, ensure_ascii=False).encode("utf-8", "surrogatepass") + source
    with connect(run, timeout_s=TIMEOUT_S) as admin:
        try:
            response = admin.transforms.deploy(body)
        except OperationFailed as error:
            if missing := MISSING_TOPIC.search(error.message):
                error.hint = f"rpk topic create {missing[1]}"
            raise
    for warning in (response or {}).get("warnings", ()):
        run.out.warning(str(warning))
    run.out.done(
        f'transform "{metadata["name"]}" deployed.',
        name=metadata["name"],
        input_topic=metadata["input_topic"],
        output_topics=metadata["output_topics"],
        file=location,
        size=len(source),
    )


def _compression(name: str) -> str:
    if name not in COMPRESSIONS:
        raise UsageError(f"unknown --compression {name}: use one of {', '.join(COMPRESSIONS)}")
    return name


def start_position(text: str) -> dict[str, str | int]:
    """Translate `--from-offset` for the Admin API. Raises UsageError."""
    parsed = START.fullmatch(text)
    # Ten digits are seconds, as in every other command. As milliseconds they would mean 1970, and so the whole topic.
    if text.startswith("@") and (parsed is None or len(parsed[2]) == SECONDS_DIGITS):
        return {
            "format": STARTS["@"],
            "value": max(parse_time(text, int(time.time() * 1000), option_name="--from-offset"), 0),
        }
    if parsed is None:
        raise UsageError(
            f"invalid --from-offset {text}",
            hint="+N: N records after the start; -N: N before the end; @TIME: since then, such as @-1h or @2026-01-31",
        )
    return {"format": STARTS[parsed[1]], "value": int(parsed[2])}


def _on_error(text: str) -> tuple[str, str]:
    """Parse --on-error into (action, dead-letter topic). Raises UsageError."""
    action, equals, topic = text.partition("=")
    if action in {"stop", "skip"} and not equals:
        return action, ""
    if action == "dead-letter" and topic:
        return action, topic
    raise UsageError(f"--on-error {text}: write stop, skip or dead-letter=TOPIC")
