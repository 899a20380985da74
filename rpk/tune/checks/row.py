"""The result row of a host check, and helpers that build one."""

from dataclasses import dataclass

from rpk.out.fix import Fix

FATAL, WARNING, INFO = "fatal", "warning", "info"


@dataclass(frozen=True, slots=True, kw_only=True)
class Row:
    """The result of one check. Scripts match on `condition`; `passed` is None if the value cannot be determined."""

    condition: str
    required: str
    current: str
    severity: str = WARNING
    passed: bool | None
    fix: str | Fix = ""
    name: str = ""
    """Stable identifier."""
    failure: str = ""
    """The opposite of `condition`, for a condition that is phrased as a statement."""

    @property
    def finding(self) -> str:
        """Name a failed check without asserting its condition."""
        return self.failure or f"{self.condition} is {self.current}, expected {self.required}"

    @property
    def mismatch(self) -> str:
        """Describe a failed check: the object, its actual value and the expected one."""
        if self.failure and self.current.startswith("false"):
            return self.failure
        if self.required != "true" or self.current.startswith("false"):
            return f"{self.condition}: {self.current}, expected {self.required}"
        return (
            self.current
            if ", expected " in self.current
            else f"{self.failure or self.condition}: {self.current}"
        )

    def as_data(self) -> dict[str, object]:
        """Return the row for output. `fix` is empty unless the check failed."""
        return {
            "name": self.name,
            "condition": self.condition,
            "required": self.required,
            "current": self.current,
            "severity": self.severity,
            "passed": self.passed,
            "fix": str(self.fix) if self.passed is False else "",
        }


def tuner_fix(tuner: str) -> Fix:
    """Return the advice to run a tuner, which `rpk doctor --fix` can apply."""
    return Fix(f"rpk redpanda tune {tuner}", ("redpanda", "tune", tuner))


def shown(value: object) -> str:
    """Format a value for a check's row."""
    return {True: "true", False: "false"}[value] if isinstance(value, bool) else str(value)


def boolean(
    name: str,
    condition: str,
    passed: bool | None,
    fix: str | Fix,
    *,
    severity: str = WARNING,
    current: str | None = None,
    failure: str = "",
) -> Row:
    """Return a row that requires `true`."""
    text = current if current is not None else "unknown" if passed is None else shown(passed)
    return Row(
        name=name,
        condition=condition,
        required="true",
        current=text,
        severity=severity,
        failure=failure,
        passed=passed,
        fix=fix,
    )


def at_least(
    name: str, condition: str, current: float | None, desired: float, fix: str, *, required: str = ""
) -> Row:
    """Return a row that requires a minimum value."""
    return Row(
        name=name,
        condition=condition,
        required=required or f">= {desired:g}",
        current="" if current is None else f"{current:.2f}".rstrip("0").rstrip("."),
        passed=None if current is None else current >= desired,
        fix=fix,
    )
