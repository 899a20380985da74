"""Folding of findings under the findings that cause them. Pure."""

from collections.abc import Sequence

from rpk.cluster.health.finding import FATAL, NOT_CHECKED, Finding

UNRESPONSIVE = "unresponsive_broker"
"""The kind of a finding about a broker that is up, but does not serve this host."""
FAILED_SEED = "failed_seed"
"""The kind of a finding about a seed address that cannot be attributed to a broker."""
FENCED_API = "fenced_api"
"""The kind of a finding about an HTTP API that responds with 503 because its broker is fenced."""
CUT_OFF = "cut_off"
"""An additional kind of the conditions that a broker has if it is down or isolated, or that others have about it."""
LEADERLESS, UNDER_REPLICATED, STALLED = (
    "leaderless_partitions",
    "under_replicated_partitions",
    "stalled_replicas",
)
OUTAGE_EFFECTS = (
    "no_elected_controller",
    LEADERLESS,
    UNDER_REPLICATED,
    "unverified_replicas",
    "too_few_in_sync_replicas",
)
"""The kinds of findings that an unavailable broker causes."""
REPEATED_WARNING = "repeated_warning"
"""The brokers' kind of condition for a log line that recurs. Its subject is the module and the line."""
_LOCAL_KINDS = frozenset(
    (
        *("nodes_down", "unreachable_nodes", "disk_failures", "high_disk_usage_nodes", "stalled_disks"),
        *("slow_disks", "lost_records", "open_files_near_limit", UNRESPONSIVE, CUT_OFF),
        *("disk_sync_overdue", "disk_syncs_slow", "broker_fenced"),
    )
)
"""Problems of one broker, which a problem of another broker does not explain."""


def warnings_of(*packages: str) -> tuple[str, ...]:
    """Return the kinds of the findings about warnings that these packages of a broker keep logging."""
    return tuple(f"{REPEATED_WARNING} {each}" for each in packages)


def fold(findings: Sequence[Finding]) -> list[Finding]:
    """Return the findings that no other one explains, each with its direct and indirect effects.

    Of several possible causes, the first in `findings` is used. A cause with a fatal effect is fatal.
    """
    cause_of: dict[int, int] = {}

    def root_of(index: int) -> int:
        while index in cause_of:
            index = cause_of[index]
        return index

    causes = [index for index, each in enumerate(findings) if each.explains]
    # Findings that explain each other must not form a cycle; in this order, the earlier one stays the cause.
    for index in reversed(range(len(findings))):
        for cause in causes:
            if _explains(findings[cause], findings[index]) and root_of(cause) != index:
                cause_of[index] = cause
                break
    effects: dict[int, list[Finding]] = {}
    for index in sorted(cause_of):
        effects.setdefault(root_of(index), []).append(findings[index])
    return [
        _with_effects(each, effects.get(index, ()))
        for index, each in enumerate(findings)
        if index not in cause_of
    ]


def _explains(cause: Finding, effect: Finding) -> bool:
    kinds = set(cause.explains).intersection(effect.kinds)
    if effect.severity == NOT_CHECKED or not kinds:
        return False
    return not kinds <= _LOCAL_KINDS or (bool(effect.nodes) and set(effect.nodes) <= set(cause.nodes))


def _with_effects(cause: Finding, effects: Sequence[Finding]) -> Finding:
    """Add the fixes and kinds of the effects, and one line for each kind."""
    by_kind: dict[tuple[str, ...], list[str]] = {}
    for each in effects:
        by_kind.setdefault(each.kinds, []).append(each.as_effect or each.finding)
    lines = [
        first + (f" (and {len(others)} more of this kind)" if others else "")
        for first, *others in by_kind.values()
    ]
    is_fatal = any(each.severity == FATAL for each in effects)
    return cause.with_fixes_of(effects)._replace(
        severity=FATAL if is_fatal else cause.severity,
        effects=(*cause.effects, *lines),
        kinds=(*cause.kinds, *(kind for kinds in by_kind for kind in kinds)),
    )
