"""The result type of `rpk doctor` and `rpk cluster health`."""

from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from rpk.client.hosts import Hosts
from rpk.cluster.health.problems import for_shards
from rpk.out.errors import NotFound, RpkError
from rpk.out.fix import Fix

FATAL, WARNING = "fatal", "warning"
NOT_CHECKED = "not checked"
"""The severity of an entry that only names a check that could not run, with the reason as its evidence."""
_AREAS = {
    "DNS_FAILED": "dns",
    "CONNECTION_REFUSED": "broker",
    "DIAL_TIMED_OUT": "network",
    "ADVERTISED_ADDRESS_UNREACHABLE": "listeners",
}


class Loss(NamedTuple):
    """Records that were deleted before a group consumed them, and the topic's current limits (None: no limit)."""

    group: str
    topic: str
    retention_ms: int | None
    retention_bytes: int | None


class Finding(NamedTuple):
    """A problem, with its evidence and a suggested fix."""

    area: str
    severity: str
    finding: str
    evidence: str = ""
    fix: str | Fix = ""
    effects: tuple[str, ...] = ()
    """The problems that this one causes, one line each."""
    other_fixes: tuple[str | Fix, ...] = ()
    """The fixes of the findings that were folded or merged into this one."""
    kinds: tuple[str, ...] = ()
    """The names by which a cause refers to this finding: unhealthy reasons, or a kind of condition."""
    explains: tuple[str, ...] = ()
    """The `kinds` of the findings that this one causes."""
    nodes: tuple[int, ...] = ()
    """The brokers that have the problem, if they are known."""
    as_effect: str = ""
    """The line for this finding below its cause, if it is not `finding`."""
    shard_check: tuple[str, int] | None = None
    """The check and the broker, if each shard of a host can have this finding."""
    loss: Loss | None = None
    """Set if the retention limits of an earlier time may explain this finding."""

    def as_data(self) -> dict[str, object]:
        """Return the fields of the JSON output."""
        if self.severity == NOT_CHECKED:
            return {"area": self.area, "check": self.finding, "reason": self.evidence, "fix": str(self.fix)}
        return {
            "area": self.area,
            "severity": self.severity,
            "finding": self.finding,
            "evidence": self.evidence,
            "fix": str(self.fix),
            "effects": list(self.effects),
            "other_fixes": list(map(str, self.other_fixes)),
        }

    @property
    def commands(self) -> list[tuple[str, ...]]:
        """The commands of all its fixes."""
        return [
            each.command for each in (self.fix, *self.other_fixes) if isinstance(each, Fix) and each.command
        ]

    def for_cluster(self, select: Callable[[str], str]) -> Finding:
        """Return the finding with `select` applied to the text of each fix."""

        def changed(fix: str | Fix) -> str | Fix:
            return fix._replace(text=select(fix.text)) if isinstance(fix, Fix) else select(fix)

        return self._replace(fix=changed(self.fix), other_fixes=tuple(map(changed, self.other_fixes)))

    def with_fixes_of(self, others: Iterable[Finding]) -> Finding:
        """Keep the fixes of findings that this one replaces, each once."""
        fixes = dict.fromkeys(fix for each in (self, *others) for fix in (each.fix, *each.other_fixes))
        return self._replace(other_fixes=tuple(each for each in fixes if each and each != self.fix))


def ranked(findings: Iterable[Finding]) -> list[Finding]:
    """Remove duplicates and put fatal findings first. Those that only quote the log come last."""
    return sorted(dict.fromkeys(findings), key=lambda each: (each.severity != FATAL, each.area == "log"))


def merge_shards(findings: Iterable[Finding], hosts: Hosts) -> list[Finding]:
    """Replace the findings of one check on the shards of a host by the most severe one."""
    groups: dict[object, list[Finding]] = {}
    for each in findings:
        host = hosts.of(each.shard_check[1]) if each.shard_check else None
        groups.setdefault((each.shard_check[0], host) if each.shard_check and host else each, []).append(each)
    merged = []
    for group in groups.values():
        worst = ranked(group)[0].with_fixes_of(group)
        shards = sorted({each.shard_check[1] for each in group if each.shard_check})
        nodes = tuple(dict.fromkeys(node for each in group for node in each.nodes))
        merged.append(worst._replace(finding=for_shards(worst.finding, shards, hosts), nodes=nodes))
    return merged


def split_not_checked(findings: Sequence[Finding]) -> tuple[list[Finding], list[Finding]]:
    """Return the problems, and the entries for checks that could not run."""
    return (
        [each for each in findings if each.severity != NOT_CHECKED],
        [each for each in findings if each.severity == NOT_CHECKED],
    )


def finding_of(error: RpkError, area: str) -> Finding:
    """Convert an error to a finding; the error's name may override `area`."""
    if "TLS" in error.name or "CERTIFICATE" in error.name:
        area = "tls"
    elif error.exit_code == 4:
        area = "login"
    area = _AREAS.get(error.name, area)
    severity = WARNING if isinstance(error, NotFound) else FATAL
    return Finding(area, severity, error.message, error.cause or "", error.fix)
