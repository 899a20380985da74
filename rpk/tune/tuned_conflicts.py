"""Warnings about tuned values that a running TuneD would undo. Pure."""

from collections.abc import Collection
from fnmatch import fnmatchcase

from rpk.tune.actions import WriteValue, canonical
from rpk.tune.facts.tuned import TunedProfile
from rpk.tune.plan import TunerPlan


def conflicts(profile: TunedProfile, tuner: TunerPlan, persisted: Collection[str]) -> tuple[str, ...]:
    """Return one warning per conflicting profile value. `persisted` has the kernel parameters that are in sysctl.d."""
    writes = [step.action for step in tuner.steps if isinstance(step.action, WriteValue)]
    writes += [setting.action() for setting in tuner.satisfied]
    if profile.reapplies_sysctl:
        writes = [write for write in writes if write.path not in persisted]
    return tuple(
        f"TuneD (profile {profile.name}) sets {pattern} to {value} whenever it starts; "
        "override that in a custom profile, or run tuned-adm off"
        for pattern, value in profile.values.items()
        if any(fnmatchcase(write.path, pattern) and _undoes(value, write) for write in writes)
    )


def _undoes(value: str, write: WriteValue) -> bool:
    """Evaluate TuneD's syntax: `>N` only raises a number, `<N` only lowers it, and `a|b` prefers a."""
    operator, number = value.lstrip("=")[:1], value.lstrip("=<> ")
    if operator in ("<", ">") and number.isdecimal() and write.new.isdecimal():
        return int(write.new) < int(number) if operator == ">" else int(write.new) > int(number)
    return canonical(write.comparison, value.partition("|")[0] or value) != write.new
