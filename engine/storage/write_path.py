"""The one decision on how a flush stores a chunk. ADR 70 has it as a table, which a test compares with this code."""

from enum import Enum

from engine.storage.config import KIB, StorageConfig

TAIL_CHUNK_BYTES = 32 * KIB
"""From this size on, copying a chunk costs more than writing it to its segment at once."""


class WritePath(Enum):
    """What a flush writes for a chunk."""

    DIRECT = "direct"
    """The segment, which the flush syncs."""
    HELD = "held"
    """The segment. `HeldChunks` keeps a copy until that is synced."""
    TAIL = "tail"
    """A frame. The log's tail keeps a copy until it is written to the segment."""
    FRAMED = "framed"
    """The segment and a frame."""


# Module names are faster to look up than members.
DIRECT, HELD, TAIL, FRAMED = WritePath.DIRECT, WritePath.HELD, WritePath.TAIL, WritePath.FRAMED


def choose_path(  # C has no keyword-only arguments
    config: StorageConfig,
    size: int,
    is_cached: bool,  # noqa: FBT001
    is_busy: bool,  # noqa: FBT001
    may_hold: bool,  # noqa: FBT001
    fits_tail: bool,  # noqa: FBT001
    is_bypassed: bool,  # noqa: FBT001
    direct_count: int,
) -> WritePath:
    """Return the path of a chunk of `size` bytes that follows `direct_count` direct chunks in its flush."""
    if is_bypassed:
        return DIRECT
    is_large = size >= config.direct_write_bytes
    if is_cached:
        if size >= config.direct_cached_bytes:
            return DIRECT
        if may_hold and size >= config.held_bytes_min and (is_busy or size >= config.busy_cached_bytes):
            return HELD
    elif is_large and (direct_count < config.direct_logs_max or size >= config.direct_always_bytes):
        return DIRECT
    return TAIL if fits_tail and size < TAIL_CHUNK_BYTES and not is_large else FRAMED
