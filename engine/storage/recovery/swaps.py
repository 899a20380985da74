"""The fate of the `.swap` files that a start finds (ADR 65). Nothing here writes to the disk.

A swap is committed if the checkpoint lists it; otherwise the old segments are still there. Releases up to 67345f6a
also leave two other kinds: a valid swap whose old segments are partly removed, and a stale one from a failed round,
whose segments have since been merged with newer records.
"""

from collections.abc import Sequence
from enum import Enum, auto
from itertools import pairwise
from typing import NamedTuple

from engine.storage.checkpoint import LogState
from engine.storage.recovery.scan import LogFiles, SegmentScanner
from engine.storage.scan import OFFSET_MAX

Offsets = tuple[int, int]


class Fate(Enum):
    FINISH = auto()
    """The checkpoint lists the swap."""
    ADOPT = auto()
    """No checkpoint lists the swap, but it is needed, and replaces whole segments."""
    DISCARD = auto()
    """Other files have all of its offsets."""
    SET_ASIDE = auto()


class _Span(NamedTuple):
    """The offsets that a segment should have, and whether it has them or is known to be damaged."""

    base: int
    end: int
    is_whole: bool


def plan_swaps(scanner: SegmentScanner, log: LogFiles, state: LogState) -> dict[Offsets, Fate]:
    """Return the fate of each swap, in offset order."""
    swaps = log.pending_swaps
    applied = {swap: Fate.FINISH for swap, size in swaps.items() if _is_listed(state, swap, size)}
    spans = _spans(scanner, log, state, list(applied))
    has_checkpoint = state.recovery_position >= 0
    # Recovery replays frames into the segments from here on.
    sealed_below = state.recovery_base if has_checkpoint else log.compacted_below
    for swap in sorted(swaps, key=lambda each: (-each[1], each[0])):
        base, end = swap
        # A later swap may lack the tombstones and markers of records that only this one removes.
        is_needed = (
            not has_checkpoint or not _is_covered(spans, base, end) or any(end <= each[0] for each in applied)
        )
        is_free = not any(base < other[1] and other[0] < end for other in applied)
        if is_needed and is_free and end <= sealed_below and _is_aligned(spans, base, end):
            applied[swap] = Fate.ADOPT
    spans = sorted([*spans, *(_Span(*swap, is_whole=True) for swap in applied)])
    return {
        swap: applied.get(swap)
        or (Fate.DISCARD if _is_covered(spans, max(swap[0], state.start_offset), swap[1]) else Fate.SET_ASIDE)
        for swap in sorted(swaps)
    }


def _is_listed(state: LogState, swap: Offsets, size: int) -> bool:
    base, end = swap
    listed = state.segments.get(base)
    following = min((each for each in (*state.segments, state.recovery_base) if each > base), default=base)
    return listed is not None and listed.size == size and listed.next_offset <= end <= following


def _spans(
    scanner: SegmentScanner, log: LogFiles, state: LogState, finished: Sequence[Offsets]
) -> list[_Span]:
    """Describe the segments below the last swap's end: by the checkpoint, or else by a scan."""
    spans = [_Span(*swap, is_whole=True) for swap in finished]
    last = max(end for _, end in log.pending_swaps)
    for base, following in pairwise(sorted({*log.sizes, *state.segments, OFFSET_MAX})):
        if base >= last or any(start <= base < end for start, end in finished):
            continue
        if base < state.recovery_base and (listed := state.segments.get(base)):
            end = max(listed.next_offset, min(following, state.recovery_base))
            spans.append(_Span(base, end, log.sizes.get(base) == listed.size or bool(listed.damage)))
        else:
            scan = scanner.read(log, base)
            spans.append(
                _Span(base, following if scan.is_torn else scan.segment.next_offset, not scan.is_torn)
            )
    return sorted(spans)


def _is_covered(spans: Sequence[_Span], start: int, end: int) -> bool:
    for span in spans:
        if span.is_whole and span.base <= start < span.end:
            start = span.end
    return start >= end


def _is_aligned(spans: Sequence[_Span], base: int, end: int) -> bool:
    """Return whether the first old segment is whole, as it is until the rename, and none reaches past `end`."""
    return any(span.base == base and span.is_whole for span in spans) and not any(
        span.base < edge < span.end for span in spans for edge in (base, end)
    )
