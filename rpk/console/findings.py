"""Findings as the console shows them. The texts of `rpk doctor` are written for a terminal."""

from __future__ import annotations

import re
from typing import TypedDict

from rpk.cluster.health.finding import Finding

_PARTITION = r"kafka/[\w.-]+/\d+"
_PARTITION_LIST = re.compile(rf"({_PARTITION}(?:, {_PARTITION}){{3,}})( and \d+ more)?")
"""Four or more partitions. Shorter lists are kept."""
_INAPPLICABLE = re.compile(
    r", or (?:set )?-X \S+=[^\s;]+"  # an alternative to the advice before it
    r"|; [^;]*\bset --for\b[^;]*"  # a flag of rpk group why
    r"|; Apache Kafka has no Admin API"  # the console hides what needs an API that the cluster lacks
)
_SETTING_FLAG = re.compile(r"-X ([\w.]+=[^\s,;]+)")


class FindingRow(TypedDict):
    """One cause, with the problems that follow from it."""

    area: str
    severity: str
    finding: str
    evidence: str
    fix: str
    effects: list[str]


def finding_row(finding: Finding) -> FindingRow:
    """Convert a finding: name topics instead of many partitions, and remove advice about command-line flags."""
    return {
        "area": finding.area,
        "severity": finding.severity,
        "finding": finding.finding,
        "evidence": _shorten_lists(finding.evidence),
        "fix": without_flags(finding.fix),
        "effects": [_shorten_lists(each) for each in finding.effects],
    }


def without_flags(advice: str) -> str:
    """Rewrite advice for a browser, where settings come from a profile and no flag can be passed."""
    return _SETTING_FLAG.sub(r"\1 in the console's profile", _INAPPLICABLE.sub("", advice))


def _shorten_lists(text: str) -> str:
    def shorten(match: re.Match[str]) -> str:
        topics = list(dict.fromkeys(name.split("/")[1] for name in match[1].split(", ")))
        if match[2]:
            return f"in topics such as {', '.join(topics)}"
        return f"in topic{'s' if len(topics) > 1 else ''} {', '.join(topics)}"

    return _PARTITION_LIST.sub(shorten, text)
