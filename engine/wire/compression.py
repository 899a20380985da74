"""The four compression codecs of record batches, with a limit on the decompressed size.

1 gzip    RFC 1952
2 snappy  a raw block (Go clients) or the xerial stream: magic, two i32 versions, then (i32 size, raw block)*
3 lz4     the frame format
4 zstd    RFC 8878

The codecs' library is loaded by the first batch that needs it: it takes 1.5 MiB, and many brokers never see one.
"""

import struct
from collections.abc import Callable

from engine.wire.errors import DecodeError
from engine.wire.varint import read_uvarint

Buffer = bytes | bytearray | memoryview

NONE, GZIP, SNAPPY, LZ4, ZSTD = range(5)

DECOMPRESSED_BYTES_MAX = 64 * 1024 * 1024
"""Maximum decompressed size of a batch."""
RATIO_EXEMPT_BYTES = 16 * 1024 * 1024
"""Decompressed size allowed for any batch; above it the compression ratio is limited to `RATIO_MAX`."""
RATIO_MAX = 100

_XERIAL_MAGIC = b"\x82SNAPPY\x00"
_XERIAL_HEADER_BYTES = 16
_XERIAL_BLOCK_BYTES = 32 * 1024
_FIRST_GUESS_BYTES = 64 * 1024
_FIRST_GUESS_RATIO = 8
# Snappy encodes a 64-byte copy in 3 bytes, so valid data never expands by more than this.
_SNAPPY_RATIO_MAX = 64
_BUFFER_FULL_MESSAGE = "failed to write whole buffer"
_I32 = struct.Struct(">i")


class TooLarge(DecodeError):
    """The decompressed data exceeds the limit."""


def load_codecs() -> None:
    """Load the compression library eagerly, for a process that will be sandboxed and unable to open files."""
    import cramjam  # noqa: F401


def decompression_limit(packed_bytes: int) -> int:
    """Maximum decompressed size of `packed_bytes` of compressed records."""
    return min(DECOMPRESSED_BYTES_MAX, max(RATIO_EXEMPT_BYTES, RATIO_MAX * packed_bytes))


def describe_limit(packed_bytes: int) -> str:
    """Describe `decompression_limit` and the rule that sets it, for records that exceed it."""
    limit = decompression_limit(packed_bytes)
    rule = (
        f"{DECOMPRESSED_BYTES_MAX >> 20} MiB"
        if limit == DECOMPRESSED_BYTES_MAX
        else f"the larger of {RATIO_EXEMPT_BYTES >> 20} MiB and {RATIO_MAX} times its {packed_bytes} compressed bytes"
    )
    return f"records decompress to more than {limit} bytes, the broker's fixed limit for a batch ({rule})"


def compress(codec: int, data: Buffer) -> bytes:
    """Compress `data` with codec 0 … 4. Snappy uses xerial framing, which all clients can read."""
    if codec == NONE:
        return bytes(data)
    import cramjam

    if codec == GZIP:
        return bytes(cramjam.gzip.compress(data, level=6))
    if codec == SNAPPY:
        return _compress_xerial(data)
    if codec == LZ4:
        # Kafka's Java code refuses frames with linked blocks, which cramjam writes by default.
        compressor = cramjam.lz4.Compressor(block_linked=False)
        compressor.compress(bytes(data))
        return bytes(compressor.finish())
    if codec == ZSTD:
        return bytes(cramjam.zstd.compress(data, level=3))
    raise ValueError(f"no compression codec {codec}")


def decompress(codec: int, data: Buffer, *, max_bytes: int | None = None) -> bytes:
    """Decompress `data` to at most `max_bytes`, or to the default limit if that is None.

    Raises `TooLarge`, or `DecodeError` for corrupt data or an unknown codec.
    """
    if codec == NONE:
        return bytes(data)
    if max_bytes is None:
        try:
            return decompress(codec, data, max_bytes=decompression_limit(len(data)))
        except TooLarge:
            raise TooLarge(describe_limit(len(data))) from None
    # The size stated in the data is not trusted: the buffer starts small and grows up to the limit.
    capacity = min(max_bytes, max(_FIRST_GUESS_BYTES, _FIRST_GUESS_RATIO * len(data)))
    while True:
        out = bytearray(capacity)
        try:
            size = decompress_into(codec, data, out)
        except TooLarge:
            if capacity >= max_bytes:
                raise
            capacity = min(max_bytes, capacity * 8)
        else:
            return bytes(memoryview(out)[:size])


def decompress_into(codec: int, data: Buffer, out: bytearray | memoryview) -> int:
    """Decompress `data` with codec 1 … 4 directly into `out`, and return the decompressed size. Releases the
    GIL.

    Raises `TooLarge` if `out` is too small, and `DecodeError` for corrupt data or an unknown codec.
    """
    import cramjam

    if codec == GZIP:
        return _decompress_into(cramjam.gzip.decompress_into, "gzip", data, out)
    if codec == SNAPPY:
        return _decompress_snappy(memoryview(data), memoryview(out))
    if codec == LZ4:
        return _decompress_into(cramjam.lz4.decompress_into, "lz4", data, out)
    if codec == ZSTD:
        return _decompress_into(cramjam.zstd.decompress_into, "zstd", data, out)
    raise DecodeError(f"no compression codec {codec}")


def _decompress_into(
    decompress_into: Callable[[Buffer, Buffer], int], name: str, data: Buffer, out: bytearray | memoryview
) -> int:
    import cramjam

    try:
        return decompress_into(data, out)
    except cramjam.DecompressionError as error:
        if _BUFFER_FULL_MESSAGE in str(error):
            raise _too_large(len(out)) from None
        raise DecodeError(f"damaged {name} data: {error}") from None


def _too_large(max_bytes: int) -> TooLarge:
    return TooLarge(f"records decompress to more than {max_bytes} bytes")


def _compress_xerial(data: Buffer) -> bytes:
    import cramjam

    view = memoryview(data)
    out = bytearray(_XERIAL_MAGIC + b"\0\0\0\1\0\0\0\1")
    for start in range(0, len(view), _XERIAL_BLOCK_BYTES):
        block = bytes(cramjam.snappy.compress_raw(view[start : start + _XERIAL_BLOCK_BYTES]))
        out += _I32.pack(len(block))
        out += block
    return bytes(out)


def _decompress_snappy(data: memoryview, out: memoryview) -> int:
    if data[: len(_XERIAL_MAGIC)] != _XERIAL_MAGIC:
        return _decompress_block(data, out, 0)
    filled = 0
    at = _XERIAL_HEADER_BYTES
    while at < len(data):
        end = at + 4
        if end > len(data):
            raise DecodeError("damaged snappy data: a block's size is cut short")
        size = int.from_bytes(data[at:end], "big")
        at = end
        end = at + size
        if end > len(data):
            raise DecodeError("damaged snappy data: a block runs past the end")
        filled += _decompress_block(data[at:end], out, filled)
        at = end
    return filled


def _decompress_block(block: memoryview, out: memoryview, at: int) -> int:
    # The block begins with its decompressed size, which the decoder takes on trust.
    size, _ = read_uvarint(block, 0)
    if at + size > len(out):
        raise _too_large(len(out))
    if size > _SNAPPY_RATIO_MAX * len(block):
        raise DecodeError("damaged snappy data: impossible size")
    if not size:
        return 0
    import cramjam

    try:
        written: int = cramjam.snappy.decompress_raw_into(block, out[at : at + size])
    except cramjam.DecompressionError as error:
        raise DecodeError(f"damaged snappy data: {error}") from None
    return written
