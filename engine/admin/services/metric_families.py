"""Samples a shard's metric families for either endpoint."""

from engine.metrics.family import Family
from engine.metrics.host import Prefix
from engine.metrics.internal import internal_families
from engine.metrics.public import public_families
from engine.metrics.sources import MetricsSources
from engine.wire.api_keys import ApiKey


async def sample_families(sources: MetricsSources, prefix: Prefix) -> list[Family]:
    """Sample the families whose names start with `prefix`."""
    if prefix == "vectorized":
        return await internal_families(sources, _api_name)
    await sources.refresh()
    return await public_families(sources)


def _api_name(api_key: int) -> str:
    try:
        return ApiKey(api_key).name.lower()
    except ValueError:
        return str(api_key)
