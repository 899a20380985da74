"""The codecs of record batches. kafka-python's have no size limit, and need three more packages."""

import zlib

from rpk.client.net.broken_connection import WireError

NONE, GZIP, SNAPPY, LZ4, ZSTD = range(5)
BATCH_BYTES_MAX = 256 << 20
"""The maximum uncompressed size of a batch."""


def compress(codec: int, data: bytes) -> bytes:
    if codec == NONE:
        return data
    if codec == GZIP:
        return zlib.compress(data, wbits=31)
    import cramjam

    if codec == SNAPPY:
        return bytes(cramjam.snappy.compress_raw(data))
    if codec == LZ4:
        # Kafka's Java code refuses frames with linked blocks, which cramjam writes by default.
        compressor = cramjam.lz4.Compressor(block_linked=False)
        compressor.compress(data)
        return bytes(compressor.finish())
    return bytes(cramjam.zstd.compress(data, level=3))


def decompress(codec: int, data: bytes) -> bytes:
    """Decompress the records of a batch with the broker's size-limited decoders. Raises WireError."""
    if codec == NONE:
        return data
    from engine.wire.compression import TooLarge
    from engine.wire.compression import decompress as decode
    from engine.wire.errors import DecodeError

    try:
        return decode(codec, data, max_bytes=BATCH_BYTES_MAX)
    except TooLarge:
        raise WireError(f"a record batch exceeds {BATCH_BYTES_MAX} bytes") from None
    except DecodeError as error:
        raise WireError(f"a record batch cannot be decompressed: {error}") from error
