"""`rpk transform test`."""

import json
import os
from typing import TYPE_CHECKING, Annotated

from typer import Argument, Option

from rpk.config.run import current
from rpk.out.errors import DifferencesFound, OperationFailed, UsageError
from rpk.out.sizes import human_size
from rpk.out.tables import Column, Table, Text, View
from rpk.system import files
from rpk.wasm.code_file import (
    AllowedHosts,
    Variables,
    find_code,
    output_topics,
    read_code,
    read_file,
    stem,
    variables,
)
from rpk.wasm.offline import run_offline
from rpk.wasm.project import Project, read_project

if TYPE_CHECKING:
    from typing import Any

    from rpk.out.records.incoming import InputRecord
    from rpk.wasm.offline import OutputRecord

EXAMPLES = (
    ("rpk transform test mask.js --input records.json", "show output records, logs, time and memory"),
    (
        "rpk transform test mask.js --input records.json --expect out.json",
        "exit 11 if the output differs",
    ),
    ("rpk transform test", "the project in this directory, with its test/input.json and test/expected.json"),
)
OUTPUT = {
    "schema_version": "integer",
    "ok": "boolean",
    "records[].record": "integer, from 0",
    "records[].outputs": "integer",
    "records[].time_us": "integer, microseconds",
    "records[].memory_bytes": "integer, of the code after it",
    "records[].error": "string or null",
    "records[].line": "integer or null, of the code",
    "outputs[]": "object, a record as rpk topic consume prints it",
    "logs[].record": "integer",
    "logs[].level": "string, info or warn",
    "logs[].text": "string",
    "differences[]": "string",
}
EXAMPLE_RECORD = '{"value": {"name": "ann"}}'
INPUT_FILE = "test/input.json"
EXPECTED_FILE = "test/expected.json"
LEVELS = {9: "info", 13: "warn"}


def command(
    file: Annotated[str | None, Argument(metavar="[FILE]", help="The code: .js, .py or .wasm.")] = None,
    input_file: Annotated[
        str | None,
        Option("--input", metavar="FILE", help="JSON records, as rpk topic consume prints them; - is stdin."),
    ] = None,
    expect: Annotated[
        str | None, Option("--expect", metavar="FILE", help="The expected output records.")
    ] = None,
    input_topic: Annotated[
        str | None,
        Option("-i", "--input-topic", metavar="TOPIC", help="The input topic. Default: input."),
    ] = None,
    output_topic: Annotated[
        list[str] | None,
        Option(
            "-o", "--output-topic", metavar="TOPIC", help="Output topics, as for deploy. Default: output."
        ),
    ] = None,
    var: Variables = None,
    allow_host: AllowedHosts = None,
) -> None:
    """Test a transform on records from a file, without a cluster.

    It runs as on a broker: in a separate process, with the same limits and no file or network access. It receives the input
    records one at a time.

    Records are JSON objects, one after the other or in a list: {"key": "k", "value": {"any": "json"}, "headers": [{"key": "h", "value":
    "v"}]}. Values that are JSON are compared as such, so spaces and the order of fields do not matter; the topic is compared
    only if the expected record has one.
    """
    run = current()
    project = (None if file else read_project()) or Project()
    location = file or find_code(project, "rpk transform test mask.js --input records.json")
    given = _file(input_file, INPUT_FILE, project)
    if given is None:
        raise UsageError(
            "no records to test with",
            hint=f"--input FILE names a file with records such as {EXAMPLE_RECORD}",
        )
    records = read_records(_read(given), given)
    expected_file = _file(expect, EXPECTED_FILE, project)
    expected = None if expected_file is None else read_records(_read(expected_file), expected_file)
    started, results = run_offline(
        read_code(run, location),
        file_name=os.path.basename(location),
        name=project.name or stem(location),
        input_topic=input_topic or project.input_topic or "input",
        output_topics=output_topics(output_topic) or project.output_topics or ["output"],
        environment=variables(project.environment, var or ()),
        allowed_hosts=allow_host or (),
        limits={},
        records=records,
    )
    for gap in started["gaps"]:
        run.debug(f"isolation: {gap}")
    if started["failure"] is not None:
        for _, text in started["logs"]:
            run.out.notice(text)
        raise OperationFailed(f"{location} does not load", cause=_failure_text(started["failure"]))
    outputs = [each for result in results for each in result["outputs"]]
    differences = [] if expected is None else compare(outputs, expected)
    failed = [result for result in results if result["failure"] is not None]
    _print(results, outputs, differences, ok=not failed and not differences)
    if failed:
        number = results.index(failed[0])
        raise OperationFailed(
            f"{len(failed)} of {len(results)} records failed",
            cause=f"record {number}: {_failure_text(failed[0]['failure'])}",
        )
    if differences:
        raise DifferencesFound(f"{len(differences)} output records differ from {expected_file}")


def _file(given: str | None, default_name: str, project: Project) -> str | None:
    """Return the path given by the user, or else the project's default file if it exists."""
    return given or (default_name if project.name and os.path.isfile(default_name) else None)


def _read(path: str) -> bytes:
    return current().out.stdin.buffer.read() if path == "-" else read_file(path)


def read_records(data: bytes, path: str) -> list[InputRecord]:
    """Parse JSON records, either concatenated or in an array. Raises UsageError."""
    from rpk.out.records.json_reader import JsonReader

    data = files.decode(data, path).encode("utf-8", "surrogateescape")
    if data.lstrip()[:1] == b"[":
        try:
            data = b"\n".join(json.dumps(each).encode() for each in json.loads(data))
        except (ValueError, RecursionError) as error:
            raise UsageError(f"{path} is not JSON", cause=str(error)) from error
    reader = JsonReader()
    records = reader.feed(data) + reader.finish()
    if reader.error is not None:
        raise UsageError(f"{path}: {reader.error}", hint=f"records are objects such as {EXAMPLE_RECORD}")
    return records


def compare(outputs: list[OutputRecord], expected: list[InputRecord]) -> list[str]:
    """Return a description of each difference between the actual and the expected records."""
    differences = []
    for number, (output, reference) in enumerate(zip(outputs, expected, strict=False)):
        pairs = {
            "topic": (output.topic, reference.get("topic", output.topic)),
            "key": (_value(output.key), _value(reference.get("key"))),
            "value": (_value(output.value), _value(reference.get("value"))),
            "headers": (output.headers, reference.get("headers") or []),
        }
        differences += [
            f"output {number}: {name} is {actual}, expected {required}"
            for name, (actual, required) in pairs.items()
            if actual != required
        ]
    if len(outputs) != len(expected):
        differences.append(f"{len(outputs)} output records, expected {len(expected)}")
    return differences


def _value(data: bytes | None) -> str | None:
    """Normalize a key or value for comparison: JSON is serialized canonically, and other data is left as it is."""
    if data is None:
        return None
    try:
        return json.dumps(json.loads(data), sort_keys=True, ensure_ascii=False)
    except ValueError, RecursionError:
        pass
    try:
        return data.decode()
    except UnicodeDecodeError:
        return repr(data)


def _failure_text(failure: dict[str, Any]) -> str:
    line = failure.get("line")
    return f"{failure['message']}" + (f" (line {line})" if line else "")


def _print(
    results: list[dict[str, Any]], outputs: list[OutputRecord], differences: list[str], *, ok: bool
) -> None:
    rows = []
    logs = []
    written = []
    for number, result in enumerate(results):
        failure = result["failure"] or {}
        rows.append(
            {
                "record": number,
                "outputs": len(result["outputs"]),
                "time_us": result["spent_us"],
                "memory_bytes": result["memory_bytes"],
                "error": failure.get("message"),
                "line": failure.get("line"),
                "time": f"{result['spent_us'] / 1000:.2f}ms",
                "memory": human_size(result["memory_bytes"]),
            }
        )
        logs += [
            {"record": number, "level": LEVELS.get(level, "warn"), "text": text}
            for level, text in result["logs"]
        ]
        written += [
            {
                "record": number,
                "topic": each.topic,
                "key": _plain(each.key),
                "value": _plain(each.value),
            }
            for each in result["outputs"]
        ]
    views: list[View] = [
        Table(
            (
                Column("RECORD", "record"),
                Column("OUTPUTS", "outputs"),
                Column("TIME", "time"),
                Column("MEMORY", "memory"),
                *(
                    (Column("LINE", "line"), Column("ERROR", "error"))
                    if any(row["error"] for row in rows)
                    else ()
                ),
            ),
            rows,
            title="RECORDS",
        ),
        Table(
            (
                Column("RECORD", "record"),
                Column("TOPIC", "topic"),
                Column("KEY", "key"),
                Column("VALUE", "value"),
            ),
            written,
            title="OUTPUT",
        ),
    ]
    if logs:
        columns = (Column("RECORD", "record"), Column("LEVEL", "level"), Column("TEXT", "text"))
        views.append(Table(columns, logs, title="LOGS"))
    if differences:
        views.append(Text(*differences, title="DIFFERENCES"))
    hidden = ("time", "memory")
    current().out.document(
        {
            "ok": ok,
            "records": [{key: value for key, value in row.items() if key not in hidden} for row in rows],
            "outputs": [each.as_json() for each in outputs],
            "logs": logs,
            "differences": differences,
        },
        *views,
    )


def _plain(value: bytes | None) -> str | None:
    return None if value is None else value.decode(errors="backslashreplace")
