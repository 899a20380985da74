"""CPU sets as integers, in which bit n is OS CPU n.

The kernel formats a mask as comma-separated 32-bit hexadecimal groups, padded to all possible CPUs. As
integers, masks compare equal regardless of that padding.
"""

from collections.abc import Iterable, Iterator

CPU_MAX = 8191
_GROUP_BITS = 32
_STRIDED_CPUS_MIN = 4


def parse_mask(text: str) -> int:
    """Parse a mask such as `ff` or `1,00000000`. Raises ValueError if it is invalid."""
    groups = text.strip().split(",")
    value = 0
    for group in groups:
        if not group or len(group) > 8 or not all(digit in "0123456789abcdefABCDEF" for digit in group):
            raise ValueError(f"{text!r} is not a valid CPU mask")
        value = value << _GROUP_BITS | int(group, 16)
    return value


def format_mask(mask: int) -> str:
    """Format a mask for the kernel: comma-separated groups of eight hex digits, the first unpadded."""
    groups = []
    while True:
        mask, low = mask >> _GROUP_BITS, mask & 0xFFFF_FFFF
        if not mask:
            groups.append(f"{low:x}")
            return ",".join(reversed(groups))
        groups.append(f"{low:08x}")


def parse_list(text: str) -> int:
    """Parse a CPU list such as `0-3,7` to a mask; empty text gives 0. Raises ValueError if it is invalid."""
    mask = 0
    if not text.strip():
        return 0
    for part in text.strip().split(","):
        first, dash, last = part.strip().partition("-")
        if not (first.isascii() and first.isdigit()) or (dash and not (last.isascii() and last.isdigit())):
            raise ValueError(f"{text!r} is not a valid CPU list")
        low, high = int(first), int(last) if dash else int(first)
        if low > high or high > CPU_MAX:
            raise ValueError(f"{text!r} is not a valid CPU list")
        mask |= ((1 << (high - low + 1)) - 1) << low
    return mask


def format_list(mask: int) -> str:
    """Format a mask as a CPU list such as `0-3,7`."""
    parts = []
    run: list[int] = []
    for cpu in (*cpus(mask), -1):
        if run and cpu != run[-1] + 1:
            parts.append(str(run[0]) if len(run) == 1 else f"{run[0]}-{run[-1]}")
            run = []
        run.append(cpu)
    return ",".join(parts)


def strided_ranges(mask: int) -> list[str]:
    """Return a mask as ranges for display, with the stride notation of taskset(1): `0-6:2` is 0, 2, 4 and 6."""
    numbers = list(cpus(mask))
    ranges = []
    first = 0
    while first < len(numbers):
        last = min(first + 1, len(numbers) - 1)
        stride = numbers[last] - numbers[first]
        while last + 1 < len(numbers) and numbers[last + 1] - numbers[last] == stride:
            last += 1
        if stride == 1:
            ranges.append(f"{numbers[first]}-{numbers[last]}")
        elif last - first + 1 >= _STRIDED_CPUS_MIN:
            ranges.append(f"{numbers[first]}-{numbers[last]}:{stride}")
        else:
            last = first
            ranges.append(str(numbers[first]))
        first = last + 1
    return ranges


def cpus(mask: int) -> Iterator[int]:
    """Yield the CPU numbers of a mask in ascending order."""
    while mask:
        low = mask & -mask
        yield low.bit_length() - 1
        mask ^= low


def lowest(mask: int) -> int:
    """Return a mask of only the lowest CPU, or 0 for an empty mask."""
    return mask & -mask


def highest(mask: int) -> int:
    """Return a mask of only the highest CPU, or 0 for an empty mask."""
    return 1 << (mask.bit_length() - 1) if mask else 0


def union(masks: Iterable[int]) -> int:
    combined = 0
    for mask in masks:
        combined |= mask
    return combined
