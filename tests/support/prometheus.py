"""Parses Prometheus text with prometheus-client."""

from prometheus_client.parser import text_string_to_metric_families
from prometheus_client.samples import Sample


def scraped_samples(text: str) -> list[Sample]:
    """Return the samples under the names that Prometheus stores.

    The parser appends _total to the samples of a declared counter, so it is given no declarations.
    """
    lines = "\n".join(line for line in text.split("\n") if not line.startswith("#"))
    return [sample for family in text_string_to_metric_families(lines) for sample in family.samples]
