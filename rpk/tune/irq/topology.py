"""The CPU topology tree (packages, NUMA nodes, shared caches, cores, threads), and even distribution over it.

`distribute` returns n CPU sets such that neighbours in the list are close in the tree. Among siblings with W
CPUs in total, the i-th gets ceil(S_{i+1}·n/W) − ceil(S_i·n/W) sets, where S is the running sum of their CPU
counts.
"""

from collections.abc import Iterable
from dataclasses import dataclass

from rpk.tune.irq.masks import lowest


@dataclass(frozen=True, slots=True, kw_only=True)
class CpuSet:
    """A node of the topology tree: its CPU mask and its children, ordered by lowest CPU."""

    mask: int
    parts: tuple[CpuSet, ...] = ()

    @property
    def count(self) -> int:
        return self.mask.bit_count()


def build(sets: Iterable[int]) -> CpuSet:
    """Build a tree from nested CPU masks, with their union as the root and each CPU as a leaf.

    A mask that partly overlaps a larger one is ignored.
    """
    masks = {mask for mask in sets if mask}
    machine = 0
    for mask in masks:
        machine |= mask
    left = machine
    while left:
        masks.add(lowest(left))
        left ^= lowest(left)
    kept: list[int] = []
    for mask in sorted(masks | {machine}, key=lambda mask: (-mask.bit_count(), mask)):
        if mask and all(mask & other in (0, mask) for other in kept):
            kept.append(mask)
    return _nest(machine, [mask for mask in kept if mask != machine])


def _nest(mask: int, inside: list[int]) -> CpuSet:
    parts = []
    rest = inside
    while rest:
        top = rest[0]  # the largest remaining mask is a direct child
        parts.append(_nest(top, [each for each in rest[1:] if each & top]))
        rest = [each for each in rest[1:] if not each & top]
    return CpuSet(mask=mask, parts=tuple(sorted(parts, key=lambda part: lowest(part.mask))))


def restrict(tree: CpuSet, mask: int) -> CpuSet:
    """Return the tree with only the CPUs of `mask`; levels that no longer divide anything are left out."""
    parts = tuple(restrict(part, mask) for part in tree.parts if part.mask & mask)
    if len(parts) == 1:
        return parts[0]
    return CpuSet(mask=tree.mask & mask, parts=parts)


def distribute(tree: CpuSet, count: int) -> list[int]:
    """Return `count` masks spread over the tree; none for a count of 0 or an empty tree."""
    if count <= 0 or not tree.mask:
        return []
    if count == 1 or not tree.parts:
        return [tree.mask] * count
    shares: list[int] = []
    before, whole = 0, tree.count
    for part in tree.parts:
        after = before + part.count
        share = _ceil(after * count, whole) - _ceil(before * count, whole)
        before = after
        if share:
            shares.extend(distribute(part, share))
        else:
            shares[-1] |= part.mask  # more siblings than sets: merge this one into its neighbour
    return shares


def distribute_single(tree: CpuSet, count: int) -> list[int]:
    """Distribute like `distribute`, and narrow each set to its lowest CPU."""
    return [lowest(mask) for mask in distribute(tree, count)]


def _ceil(dividend: int, divisor: int) -> int:
    return -(-dividend // divisor)
