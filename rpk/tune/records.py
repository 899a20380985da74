"""Serialization of actions, for the journal and `--format json`."""

from dataclasses import asdict, fields
from typing import Any

from rpk.tune.actions import (
    Action,
    Allocate,
    Companion,
    Comparison,
    Directory,
    Link,
    SetChannels,
    SetNtuple,
    SwitchUnit,
    WriteFile,
    WriteValue,
)
from rpk.tune.facts.files import FileText

KINDS: dict[str, type[Action]] = {
    each.kind: each
    for each in (WriteValue, WriteFile, Directory, Link, Allocate, SetChannels, SetNtuple, SwitchUnit)
}


class RecordError(ValueError):
    """A record is not a valid action."""


def to_record(action: Action) -> dict[str, Any]:
    """Convert an action to a JSON-compatible dict."""
    return {"kind": action.kind, **asdict(action)}


def from_record(data: object) -> Action:
    """Convert a record back to an action. Raises RecordError if it is invalid."""
    if not isinstance(data, dict) or str(data.get("kind")) not in KINDS:
        raise RecordError("action type not supported by this version of rpk")
    kind = KINDS[str(data["kind"])]
    try:
        values = {field.name: data[field.name] for field in fields(kind) if field.name in data}
        for name in ("old", "new"):
            if kind is WriteFile and values[name] is not None:
                values[name] = FileText(text=str(values[name]["text"]), mode=int(values[name]["mode"]))
            if kind is SetChannels:
                values[name] = tuple(int(count) for count in values[name])
        if kind is WriteFile:
            values["reload"] = tuple(values.get("reload", ()))
        if kind is WriteValue:
            values["comparison"] = Comparison(values["comparison"])
            values["companions"] = tuple(
                Companion(path=each["path"], comparison=Comparison(each["comparison"]), old=each["old"])
                for each in values.get("companions", ())
            )
        return kind(**values)
    except (KeyError, TypeError, ValueError) as error:
        raise RecordError(f"incomplete {data['kind']} action: {error}") from error
