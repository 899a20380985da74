"""Parses Prometheus text with prometheus-client, and finds promtool."""

import shutil

import pytest
from prometheus_client.parser import text_string_to_metric_families
from prometheus_client.samples import Sample

from tests.support.cache import cache_directory


def scraped_samples(text: str) -> list[Sample]:
    """Return the samples under the names that Prometheus stores.

    The parser appends _total to the samples of a declared counter, so it is given no declarations.
    """
    lines = "\n".join(line for line in text.split("\n") if not line.startswith("#"))
    return [sample for family in text_string_to_metric_families(lines) for sample in family.samples]


def find_promtool() -> str:
    """Return the path of promtool, or skip the test."""
    fetched = cache_directory() / "prometheus/usr/bin/promtool"
    program = shutil.which("promtool") or (str(fetched) if fetched.exists() else None)
    return program or pytest.skip("no promtool: tests/support/install-peers.sh fetches it")
