"""Findings as the console shows them."""

from collections.abc import Sequence
from typing import TypedDict

from rpk.cluster.health.cluster_checks import NAMED_MAX
from rpk.cluster.health.finding import Finding
from rpk.console.call import advice
from rpk.out.wording import plural

PARTITIONS_MAX = 3
"""Longer lists of partitions are replaced by their topics."""


class FindingRow(TypedDict):
    """One cause, with the problems that follow from it."""

    area: str
    severity: str
    finding: str
    evidence: str
    fix: str
    effects: list[str]
    other_fixes: list[str]


def finding_row(finding: Finding) -> FindingRow:
    """Convert a finding."""
    return {
        "area": finding.area,
        "severity": finding.severity,
        "finding": finding.finding,
        "evidence": finding.evidence,
        "fix": advice(finding.fix),
        "effects": list(finding.effects),
        "other_fixes": list(map(advice, finding.other_fixes)),
    }


def name_topics(names: Sequence[str], count: int) -> str:
    """Describe `count` partitions, of which `names` (namespace/topic/number) are some, by their topics."""
    if count <= PARTITIONS_MAX:
        return ", ".join(names)
    topics = list(dict.fromkeys(name.split("/")[1] for name in names))
    if count > len(names) or len(topics) > NAMED_MAX:
        return f"in topics such as {', '.join(topics[:NAMED_MAX])}"
    return f"in {plural(len(topics), 'topic')} {', '.join(topics)}"
