"""Converts between JSON and the registry's record formats, for `decode` and `encode` in scripts."""

from base64 import b64decode
from collections.abc import Callable
from datetime import datetime
from typing import Any

from google.protobuf.descriptor_pb2 import FileDescriptorProto

from engine.model.schema_tag import split_tag
from engine.schemas.avro_records import AvroRecords
from engine.schemas.json_records import JsonRecords
from engine.schemas.protobuf_records import ProtobufRecords
from engine.schemas.source import Reference, Source

Codec = AvroRecords | JsonRecords | ProtobufRecords


class SchemaCodecs:
    """Implements `rpk_transform.schemas.Codecs`. Both methods raise ValueError."""

    def __init__(self, request: Callable[..., dict[str, Any]]) -> None:
        """Call this before entering the sandbox, in which no module can be imported."""
        self._request = request
        datetime.strptime(
            "Z", "%z"
        )  # Protobuf parses timestamps with it, and the first call imports a module

    def decode(self, data: bytes, subject: str) -> bytes:
        if subject:
            schema = self._request(subject=subject, for_codec=True)
        elif (tagged := split_tag(data)) is not None:
            tag, data = tagged
            schema = self._request(
                **{"id": tag} if isinstance(tag, int) else {"guid": str(tag)}, for_codec=True
            )
        else:
            raise ValueError(
                "the data does not start with a schema id; name its subject: decode(data, SUBJECT)"
            )
        codec = _codec(schema, "")
        if isinstance(codec, ProtobufRecords):
            # Unlike `decode`, `display` includes the fields that have their default values.
            return codec.display(data, bare=bool(subject))
        return codec.decode_for_scripts(data) if isinstance(codec, AvroRecords) else codec.decode(data)

    def encode(self, subject: str, text: bytes, message: str) -> bytes:
        schema = self._request(subject=subject, for_codec=True)
        return b"\0" + int(schema["id"]).to_bytes(4) + _codec(schema, message).encode(text)


def _codec(schema: dict[str, Any], message: str) -> Codec:
    codecs: dict[str, Codec] = schema.setdefault("codecs", {})  # cached as long as the schema
    if message not in codecs:
        if schema["type"] == "PROTOBUF":
            files = [FileDescriptorProto.FromString(b64decode(each)) for each in schema["imports"]]
            codecs[message] = ProtobufRecords(Source(schema["text"]), message, files=files)
        else:
            source = Source(schema["text"], tuple(Reference(*each) for each in schema["imports"]))
            codecs[message] = AvroRecords(source) if schema["type"] == "AVRO" else JsonRecords(source)
    return codecs[message]
