"""Renders metric families as Prometheus text with prometheus-client, which is imported at the first scrape."""

import asyncio
import importlib
import sys
from collections.abc import Iterable
from itertools import chain, islice
from typing import TYPE_CHECKING, TypeAlias

from engine.base.pace import Pacer
from engine.metrics.family import Family, Sample, single, total_omitted_series

if TYPE_CHECKING:
    from prometheus_client.core import Metric

CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8"
SAMPLES_PER_SLICE = 150

Sections: TypeAlias = dict[bytes, list[bytes]]
"""The sample lines of each family, in slices, by its HELP and TYPE lines."""


class _OneMetric:
    """A collector of a single metric, for `generate_latest`."""

    def __init__(self, metric: Metric) -> None:
        self._metric = metric

    def collect(self) -> list[Metric]:
        return [self._metric]


async def render(families: Iterable[Family], *, prefix: str) -> bytes:
    """Render `families`, yielding to the event loop regularly. `prefix` names the metric that counts omitted series."""
    return join_sections([await render_sections(families, prefix=prefix)])


def join_sections(parts: Iterable[Sections]) -> bytes:
    """Concatenate rendered families. The format requires the lines of one family to be adjacent."""
    merged: Sections = {}
    for part in parts:
        for head, slices in part.items():
            merged.setdefault(head, [head]).extend(slices)
    return b"".join(chain.from_iterable(merged.values()))


async def render_sections(families: Iterable[Family], *, prefix: str, shard: int | None = None) -> Sections:
    """Like `render`, but keep the families apart, and label all series with `shard` if it is given."""
    if "prometheus_client.core" not in sys.modules:
        await asyncio.to_thread(importlib.import_module, "prometheus_client.core")  # takes tens of ms
    all_families = list(families)
    dropped = total_omitted_series(all_families)
    if dropped:
        all_families.append(
            single(
                f"{prefix}_metrics_left_out",
                "gauge",
                "Series omitted because a metric reached its limit.",
                dropped,
            )
        )
    sections: Sections = {}
    pacer = Pacer(SAMPLES_PER_SLICE)
    for family in all_families:
        head = _text(family, ())
        slices = sections.setdefault(_with_sample_name(head, family), [])
        samples = family.samples()
        while chunk := list(islice(samples, SAMPLES_PER_SLICE)):
            if shard is not None:
                for _, labels, _ in chunk:
                    labels["shard"] = str(shard)
            slices.append(_text(family, chunk).removeprefix(head))
            await pacer.spend(len(chunk))
    return sections


def _with_sample_name(head: bytes, family: Family) -> bytes:
    """Make the HELP and TYPE lines name the samples: the library declares every counter as NAME_total."""
    for keyword in ("HELP", "TYPE"):
        start = f"# {keyword} {family.name}".encode()
        head = head.replace(start + b"_total ", start + b" ", 1)
    return head


def _text(family: Family, samples: Iterable[Sample]) -> bytes:
    """Render the family's HELP and TYPE lines, followed by `samples`."""
    from prometheus_client import generate_latest
    from prometheus_client.core import Metric

    # The library appends _total to a counter's name.
    name = family.name.removesuffix("_total") if family.kind == "counter" else family.name
    metric = Metric(name, family.documentation, family.kind)
    for suffix, labels, value in samples:
        metric.add_sample(family.name + suffix, labels, value)
    return generate_latest(_OneMetric(metric))
