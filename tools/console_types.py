"""Generates the TypeScript types of the console's responses from the return types of its operations.

`python tools/console_types.py [MODULE...]` writes `rpk/console/static/types/MODULE.d.ts` for each module of `rpk/console/api`.
"""

import json
import sys
from pathlib import Path
from typing import Any, get_args, get_type_hints

from msgspec import inspect

from rpk.console.api.table import QUERIES, STREAMS

DIRECTORY = Path(__file__).resolve().parents[1] / "rpk/console/static/types"
INDENT = "  "


def typescript(kind: inspect.Type, indent: str) -> str:
    """Return the TypeScript type of the JSON that msgspec encodes for `kind`. Nested lines start with `indent`."""
    match kind:
        case inspect.Metadata():
            return typescript(kind.type, indent)
        case inspect.NoneType():
            return "null"
        case inspect.BoolType():
            return "boolean"
        case inspect.IntType() | inspect.FloatType():
            return "number"
        case inspect.StrType():
            return "string"
        case inspect.LiteralType():
            return " | ".join(map(json.dumps, kind.values))
        case inspect.UnionType():
            return " | ".join(dict.fromkeys(typescript(each, indent) for each in kind.types))
        case inspect.CollectionType():
            return f"Array<{typescript(kind.item_type, indent)}>"
        case inspect.TupleType():
            return f"[{', '.join(typescript(each, indent) for each in kind.item_types)}]"
        case inspect.DictType():
            return f"Record<string, {typescript(kind.value_type, indent)}>"
        case inspect.TypedDictType() | inspect.StructType() | inspect.DataclassType():
            inner, may_omit = indent + INDENT, isinstance(kind, inspect.TypedDictType)
            lines = (
                f"{inner}{field.encode_name}{'?' if may_omit and not field.required else ''}: "
                f"{typescript(field.type, inner)};\n"
                for field in kind.fields
            )
            return f"{{\n{''.join(lines)}{indent}}}"
    raise TypeError(f"a console response contains {kind}, which has no TypeScript type: use a TypedDict")


def modules() -> list[str]:
    """Return the names of the modules that define queries or streams."""
    return sorted({_module(each) for each in (*QUERIES.values(), *STREAMS.values())})


def declarations(module: str) -> str:
    """Return the declaration file for the queries and streams of one module."""
    text = f"// Generated from rpk/console/api/{module}.py by tools/console_types.py. Do not edit.\n"
    for interface, operations in (("Queries", QUERIES), ("Streams", STREAMS)):
        members = ""
        for name, operation in operations.items():
            if _module(operation) == module:
                response: Any = get_type_hints(operation)["return"]
                if operations is STREAMS:
                    response = get_args(response)[0]
                # A stream yields None to let the server check for cancellation; it is never sent.
                written = typescript(inspect.type_info(response), INDENT).removesuffix(" | null")
                members += f"{INDENT}{json.dumps(name)}: {written};\n"
        if members:
            text += f"\ninterface {interface} {{\n{members}}}\n"
    return text


def _module(operation: object) -> str:
    return operation.__module__.rpartition(".")[2]


if __name__ == "__main__":
    for each in sys.argv[1:] or modules():
        (DIRECTORY / f"{each}.d.ts").write_text(declarations(each), encoding="utf-8")
