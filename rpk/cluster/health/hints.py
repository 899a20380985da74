"""The next step for an unhealthy cluster, taken from the findings that `rpk doctor` also reports."""

from rpk.client.admin import Json
from rpk.cluster.health.causes import fold
from rpk.cluster.health.cluster_checks import known_findings
from rpk.cluster.health.finding import ranked
from rpk.cluster.health.outages import down_findings


def main_hint(overview: Json) -> str | None:
    """Return the first finding that makes the cluster unhealthy, with its fix."""
    reasons = set(overview["unhealthy_reasons"])
    findings = ranked(fold([*down_findings(overview), *known_findings(overview)]))
    first = next((each for each in findings if reasons.intersection(each.kinds)), None)
    return None if first is None else f"{first.as_effect or first.finding}: {first.fix}"
