"""Cluster versions, which gate what may be written so that two releases can run in one cluster.

The cluster version increases by one with each change that older releases cannot read. Every release supports
a range of versions, and writes nothing newer than the active one. The controller leader activates the next
version once every broker supports it (`next_version`), and brokers that do not are rejected from then on.
Until then an upgrade can be rolled back.

Code that writes something new compares `Features.version` with the version that introduces it. The comparison
is deleted when `SUPPORTED.earliest` reaches that version. Stored data of earlier versions, back to `BASELINE`,
is still read: after a full stop, the first registration activates `SUPPORTED.earliest`.

| version | introduces |
|---|---|
| 30 | `origin`, `more_origins` and `copy` in checkpoints, the link `origin`, `epochs` in transforms' offsets, `group` in conditions, `end` in metadata comparisons, `keeps_archives` in forced replicas, `mode_defaults.json` and the property admin_api_anonymous_metrics, which earlier releases ignore; `LOG_ORIGINS`, which they reject |
| 30 | brokers that apply the topic configs redpanda.schema.registry.context and message.timestamp.difference.max.ms |
"""

from collections.abc import Iterable
from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class VersionRange:
    """The cluster versions that a release supports, both ends included."""

    earliest: int
    latest: int

    def __str__(self) -> str:
        if self.earliest == self.latest:
            return f"cluster version {self.latest} only"
        return f"cluster versions {self.earliest} to {self.latest}"


BASELINE = 14
"""The version of clusters that never recorded one."""
BASELINE_ONLY = VersionRange(earliest=BASELINE, latest=BASELINE)
"""A release without cluster versions."""
SUPPORTED = VersionRange(earliest=29, latest=30)
"""The versions that this release runs at. The earliest is the previous release's latest."""


def next_version(active: int, members: Iterable[VersionRange | None]) -> int | None:
    """Return the version to activate next, or None if a member does not support it or has not reported its range."""
    candidate = active + 1
    if all(member is not None and member.earliest <= candidate <= member.latest for member in members):
        return candidate
    return None


def common_version(bootstrap_ranges: Iterable[VersionRange]) -> int | None:
    """Return the highest version that all bootstrap brokers support, or None."""
    ranges = list(bootstrap_ranges)
    version = min(supported.latest for supported in ranges)
    return version if all(supported.earliest <= version for supported in ranges) else None


def resumed_version(stored: int, versions: VersionRange) -> int:
    """Return the version at which a broker that supports `versions` resumes a cluster stored at `stored`.

    A broker of a later release cannot raise it beyond what this release needs.
    """
    return max(stored, min(versions.earliest, SUPPORTED.earliest))


def join_error(active: int, versions: VersionRange) -> str | None:
    """Return why a broker that supports `versions` cannot join a cluster at version `active`, or None."""
    if versions.latest < active:
        return (
            f"this broker's release is too old: it supports {versions}, and the cluster is at {active}; "
            "start the release that the other brokers run"
        )
    if versions.earliest > active:
        return (
            f"this broker's release is too new: it supports {versions}, and the cluster is at {active}; "
            "upgrade the cluster's brokers to a release in between first"
        )
    return None
