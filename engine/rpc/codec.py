"""Codecs that convert typed RPC messages to and from bytes.

`methods.py` selects a codec for each message. For any input, `decode` returns a message or raises
`MalformedMessage`. Trailing fields and JSON keys added by later releases are ignored.

| codec | encoding | used for |
|---|---|---|
| `packed` | big-endian `struct` fields, optionally followed by record batches | messages with batches |
| `packed_rows` | repeated `struct` rows | lists of small results |
| `integers` | space-separated decimal numbers | a few ids |
| `json` | a JSON object or array of a `msgspec` type | everything else |
"""

import struct
from collections.abc import Callable, Iterable
from json import dumps
from typing import Any

import msgspec

from engine.rpc.errors import MalformedMessage
from engine.rpc.frame import Payload


class Codec[T]:
    """An encoder and a decoder for one message type."""

    __slots__ = ("_decode", "encode")

    def __init__(self, encode: Callable[[T], Payload], decode: Callable[[memoryview], T]) -> None:
        """`decode` may raise ordinary parsing errors, which are converted to `MalformedMessage`."""
        self.encode = encode
        """Encodes a message as a sequence of buffers."""
        self._decode = decode

    def decode(self, payload: memoryview) -> T:
        """Decode a message. Raises only `MalformedMessage`."""
        try:
            return self._decode(payload)
        except (ValueError, TypeError, RecursionError, struct.error, msgspec.MsgspecError) as error:
            raise MalformedMessage(str(error) or type(error).__name__) from error


def packed[Fields: tuple[Any, ...]](
    make: Callable[..., Fields], layout: str, *, data: bool = False
) -> Codec[Fields]:
    """Return a codec for a named tuple with a `struct` layout. With `data`, its last field holds the
    remaining bytes.
    """
    fields = struct.Struct(layout)

    def encode(message: Fields) -> Payload:
        return (fields.pack(*message[:-1]), message[-1]) if data else (fields.pack(*message),)

    def decode(payload: memoryview) -> Fields:
        values = fields.unpack_from(payload)
        return make(*values, payload[fields.size :]) if data else make(*values)

    return Codec(encode, decode)


def packed_rows[Fields: tuple[Any, ...]](make: Callable[..., Fields], layout: str) -> Codec[list[Fields]]:
    """Return a codec for a list of named tuples, encoded as consecutive rows."""
    row = struct.Struct(layout)
    return Codec(
        lambda rows: (b"".join(row.pack(*item) for item in rows),),
        lambda payload: [make(*values) for values in row.iter_unpack(payload)],
    )


def integers[Integers: Iterable[int]](make: Callable[[Iterable[int]], Integers]) -> Codec[Integers]:
    """Return a codec for a tuple of integers. `make` is `tuple` or a named tuple's `_make`."""
    return Codec(
        lambda message: (" ".join(map(str, message)).encode(),),
        lambda payload: make([int(token) for token in bytes(payload).split()]),
    )


def json[T](kind: type[T]) -> Codec[T]:
    """Return a JSON codec for any type that `msgspec` supports."""
    encoder, decoder = msgspec.json.Encoder(uuid_format="hex"), msgspec.json.Decoder(kind)

    def encode(message: T) -> Payload:
        try:
            return (encoder.encode(message),)
        except UnicodeEncodeError:  # a path that is not UTF-8
            return (dumps(msgspec.to_builtins(message), ensure_ascii=False).encode(errors="replace"),)

    return Codec(encode, decoder.decode)


def or_none[T](codec: Codec[T]) -> Codec[T | None]:
    """Wrap a codec so that an empty payload represents None."""
    return Codec(
        lambda message: () if message is None else codec.encode(message),
        lambda payload: codec.decode(payload) if payload else None,
    )


def _no_bytes(_message: None) -> Payload:
    return ()


def _ignored(_payload: memoryview) -> None:
    return None


NOTHING: Codec[None] = Codec(_no_bytes, _ignored)
TEXT: Codec[str] = Codec(
    lambda message: (message.encode(),), lambda payload: bytes(payload).decode(errors="replace")
)
