"""Data transforms: their lag, logs and state."""

from typing import Literal, TypedDict

from rpk.client import admin
from rpk.console.api.overview import probe_admin
from rpk.console.call import POLL_S, Call, Json, Name, Params, Plan, Step
from rpk.wasm import log_lines
from rpk.wasm.deployed import describe_error, find_transform, list_transforms, partition_errors

LOG_LINES = 200
_STATES = {"pause": "paused", "resume": "running", "delete": None}


class TransformParams(Params, frozen=True):
    transform: Name


class ChangeParams(TransformParams, frozen=True):
    action: Literal["pause", "resume", "delete"]


class ProcessorRow(TypedDict):
    """The state of a transform on one partition of its input."""

    partition: int
    broker: int | None
    status: str
    lag: str
    problem: str


class TransformRow(TypedDict):
    name: str
    input: str
    outputs: list[str]
    dead_letters: str | None
    language: str | None
    paused: bool
    lag: str
    partitions: list[ProcessorRow]


class TransformList(TypedDict):
    transforms: list[TransformRow]


class LogLine(TypedDict):
    time: str
    level: str
    text: str


class Log(TypedDict):
    lines: list[LogLine]


def deployed(call: Call, _params: Params) -> TransformList:
    """List the transforms, without their environment, which may hold secrets."""
    with admin.connect(call.run, timeout_s=POLL_S) as client:
        transforms = list_transforms(client)
    rows: list[TransformRow] = [
        {
            "name": each["name"],
            "input": each["input_topic"],
            "outputs": each["output_topics"],
            "dead_letters": each.get("dead_letter_topic") or None,
            "language": each.get("language"),
            "paused": bool(each.get("is_paused")),
            "lag": str(sum(status.get("lag", 0) for status in each["status"])),
            "partitions": [
                {
                    "partition": status.get("partition"),
                    "broker": status.get("node_id"),
                    "status": status.get("status"),
                    "lag": str(status.get("lag", 0)),
                    "problem": describe_error(each, status),
                }
                for status in each["status"]
            ],
        }
        for each in transforms
    ]
    return {"transforms": rows}


def logs(call: Call, params: TransformParams) -> Log:
    """Return the last lines of a transform's log."""
    lines = log_lines.read(call.run, params.transform, tail=LOG_LINES)
    return {
        "lines": [
            {
                "time": log_lines.time_of(each),
                "level": log_lines.level_of(each),
                "text": log_lines.text_of(each),
            }
            for each in lines
        ],
    }


def change(call: Call, params: ChangeParams) -> Plan:
    """Plan to pause, resume or delete a transform."""
    call.require_authentication("Admin API", probe_admin)
    name, action = params.transform, params.action
    with admin.connect(call.run) as client:
        transform = find_transform(client, name)
    before = (
        "paused" if transform.get("is_paused") else "stopped" if partition_errors(transform) else "running"
    )

    def apply(call: Call) -> Json:
        with admin.connect(call.run) as client:
            if action == "delete":
                client.transforms.delete(name)
            else:
                client.transforms.set_paused(name, paused=action == "pause")
        return {"message": f"{action.title()}d transform {name}."}

    call.validate(apply)
    is_delete = action == "delete"
    return Plan(
        summary=f"{action.title()} transform {name}",
        steps=[Step(name, before, _STATES[action])],
        warnings=["Its code and offsets are deleted. Its topics remain."] if is_delete else [],
        command=call.command(f"transform {action}", [name], *(["--no-confirm"] if is_delete else [])),
        apply=apply,
    )
