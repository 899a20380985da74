"""Generates engine/wire/request_types.pyi, with which mypy checks the request fields that handlers read."""

from collections.abc import Iterator
from pathlib import Path

from engine.kafka.dispatch import load_handlers
from engine.wire import cold
from engine.wire.message_schema import NO_VERSION, Field

PATH = Path(__file__).resolve().parent.parent / "engine" / "wire" / "request_types.pyi"
HEADER = """# Generated from message_schemas.py by tools/request_types.py. Do not edit.
# These types exist only for type checkers: at run time, every decoded structure is a `Message`.
# fmt: off
from uuid import UUID

from engine.model.ids import TopicId
"""
TYPES = {
    "string": "str",
    "bytes": "bytes",
    "records": "bytes",
    "bool": "bool",
    "float64": "float",
    "uuid": "UUID | None",
}


def stub() -> str:
    """Return a class for the request of each supported API. A structure is a nested class named after its field."""
    schemas = (cold.schema(api.key, cold.REQUEST) for api in load_handlers().apis)
    return HEADER + "".join("\n" + "".join(_class((each.name,), each.fields)) for each in schemas)


def _class(path: tuple[str, ...], fields: tuple[Field, ...]) -> Iterator[str]:
    indent = "    " * len(path)
    yield f"{indent[4:]}class {path[-1]}:\n"
    for field in fields:
        if field.name == "topic_id":
            kind = "TopicId | None"
        elif field.kind:
            kind = TYPES.get(field.kind, "int")
        else:
            kind = field.name.title().replace("_", "")
            yield from _class((*path, kind), field.fields)
        if field.is_array:
            kind = f"tuple[{kind}, ...]"
        if (field.nullable != NO_VERSION or field.default is None) and not kind.endswith("None"):
            kind += " | None"
        yield f"{indent}{field.name}: {kind}\n"


if __name__ == "__main__":
    PATH.write_text(stub(), encoding="utf-8")
