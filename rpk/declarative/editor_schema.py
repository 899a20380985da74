"""`rpk generate cluster-file-schema`."""

import json
from typing import Any

from rpk.config.run import current

EXAMPLES = (
    ("rpk generate cluster-file-schema", "print the JSON Schema"),
    ("rpk generate cluster-file-schema > cluster.schema.json", "save it for an editor's YAML support"),
)
OUTPUT = {"(JSON Schema)": "draft 2020-12"}
_SCALARS = ["string", "number", "boolean"]


def command() -> None:
    """Print the JSON Schema of cluster files.

    Editors use it for completion and validation. With the YAML language server, start the cluster file with the comment
    `# yaml-language-server: $schema=cluster.schema.json`.
    """
    current().out.raw(json.dumps(schema(), indent=2) + "\n")


def schema() -> dict[str, Any]:
    """Return the model's schema, widened by the short forms that `typed_yaml` reads."""
    import msgspec

    from rpk.config.cluster_file import ClusterFile

    root = msgspec.json.schema(ClusterFile)
    for model in root["$defs"].values():
        model["properties"] = {key: _widened(each) for key, each in model["properties"].items()}
        if model["required"] == ["name"]:
            model["type"] = ["object", "string", "number"]
    return {"$schema": "https://json-schema.org/draft/2020-12/schema", **root}


def _widened(schema: dict[str, Any]) -> dict[str, Any]:
    if "anyOf" in schema:
        return {**schema, "anyOf": list(map(_widened, schema["anyOf"]))}
    if schema.get("type") == "string":
        return {**schema, "type": _SCALARS}
    if schema.get("type") == "array":
        return {**schema, "type": ["array", "string", "null"], "items": _widened(schema["items"])}
    if isinstance(values := schema.get("additionalProperties"), dict):
        return {**schema, "additionalProperties": _widened(values)}
    return schema
