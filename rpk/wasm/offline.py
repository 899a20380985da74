"""Runs a transform locally, in the same kind of worker process that a broker uses (`engine.transforms.offline`)."""

import json
from base64 import b64decode, b64encode
from typing import TYPE_CHECKING

from rpk.out.errors import OperationFailed
from rpk.system.platform import require_linux
from rpk.system.python import module_command

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import Any

    from rpk.out.records.incoming import InputRecord

Headers = list[tuple[str, bytes | None]]


class OutputRecord:
    """One record that a transform wrote."""

    __slots__ = ("headers", "key", "topic", "value")

    def __init__(self, topic: str, key: bytes | None, value: bytes | None, headers: Headers) -> None:
        self.topic = topic
        self.key = key
        self.value = value
        self.headers = headers

    def as_json(self) -> dict[str, object]:
        """Return the record in the JSON form that `rpk topic consume` prints and --expect reads."""
        fields: dict[str, object] = {"topic": self.topic}
        fields |= _field("key", self.key) | _field("value", self.value)
        if self.headers:
            fields["headers"] = [{"key": name} | _field("value", value) for name, value in self.headers]
        return fields


def _field(name: str, value: bytes | None) -> dict[str, object]:
    if value is None:
        return {}
    try:
        return {name: value.decode()}
    except UnicodeDecodeError:
        return {name: b64encode(value).decode(), f"{name}_encoding": "base64"}


def _text(value: bytes | None) -> str | None:
    return None if value is None else b64encode(value).decode()


def _bytes(text: str | None) -> bytes | None:
    return None if text is None else b64decode(text)


def run_offline(
    source: bytes,
    *,
    file_name: str,
    name: str,
    input_topic: str,
    output_topics: Sequence[str],
    environment: Mapping[str, str],
    allowed_hosts: Sequence[str],
    limits: Mapping[str, int],
    records: Sequence[InputRecord],
) -> tuple[dict[str, Any], list[dict[str, Any]]]:
    """Run a transform on `records`. Return the result of loading the code, and the result of each record.

    A record's result has the keys outputs, logs, failure, spent_us and memory_bytes.
    """
    import subprocess

    require_linux("the sandbox of data transforms")
    request = {
        "source": b64encode(source).decode(),
        "file_name": file_name,
        "name": name,
        "input_topic": input_topic,
        "output_topics": list(output_topics),
        "environment": dict(environment),
        "allowed_hosts": list(allowed_hosts),
        "limits": dict(limits),
        "records": [
            [
                _text(record.get("key")),
                _text(record.get("value")),
                [(header, _text(value)) for header, value in record.get("headers", ())],
                record.get("timestamp", 0),
            ]
            for record in records
        ],
    }
    process = subprocess.run(
        module_command("engine.transforms.offline"),
        input=json.dumps(request).encode(),
        capture_output=True,
        check=False,
    )
    lines = [json.loads(line) for line in process.stdout.splitlines()]
    if process.returncode or not lines:
        stderr_lines = process.stderr.decode(errors="replace").strip().splitlines()
        raise OperationFailed(
            "the transform could not be run", cause=stderr_lines[-1] if stderr_lines else None
        )
    started, *results = lines
    for result in results:
        result["outputs"] = [
            OutputRecord(
                topic, _bytes(key), _bytes(value), [(header, _bytes(data)) for header, data in headers]
            )
            for topic, key, value, headers in result["outputs"]
        ]
    return started, results
