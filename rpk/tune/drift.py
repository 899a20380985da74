"""Compares the host with its tuning intent. Drift is a plan that is not empty."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from rpk.system.host import HostReader
from rpk.tune import persist
from rpk.tune.actions import Action
from rpk.tune.executors.revert import externally_changed_value
from rpk.tune.host_plan import plan_selections
from rpk.tune.intent import Intent, Selection
from rpk.tune.journal import FILE, Entry
from rpk.tune.layout import CONFLICT_ADVICE
from rpk.tune.plan import TunerPlan
from rpk.tune.session import Session
from rpk.tune.tuners.table import IRQ_TUNERS
from rpk.tune.verify import read_back

IN_FORCE, DRIFTED, REVERTED, LOST, FAILED, UNKNOWN = (
    "in-force", "drifted", "reverted", "lost", "failed", "unknown",
)  # fmt: skip


@dataclass(frozen=True, slots=True, kw_only=True)
class Value:
    """The state of one tuned value. `entry` is None if tuning never changed it, or the journal is unreadable."""

    tuner: str
    path: str
    wanted: str
    now: str
    state: str
    is_durable: bool = False
    reason: str = ""
    entry: Entry | None = None


def compare(
    host: HostReader, intent: Intent, sessions: Sequence[Session], entries: Sequence[Entry] | None
) -> list[Value]:
    """Return the state of every tuned value. `entries` is the journal, or None if this user cannot read it."""
    values: dict[str, Value] = {}
    planned: set[str] = set()
    for session in sessions:
        selections = [
            each
            for each in intent.applied.selections
            if each.config == session.stored_config_path
            and (each.boot_id is not None or each.tuner in session.parameters.enabled)
        ]
        planned.update(each.tuner for each in selections)
        # A tuner that was disabled after it ran is monitored until it is reverted.
        parameters = replace(session.parameters, enabled=session.parameters.enabled | planned)
        for tuner in plan_selections(replace(session, parameters=parameters), selections):
            own = [each for each in selections if each.tuner == tuner.name]
            values.update((value.path, value) for value in _planned(session, tuner, own))
        values.update((value.path, value) for value in _ignored_layout(session))
    if sessions and intent.persisted.selections and host.is_directory("/etc/systemd/system"):
        values.update((value.path, value) for value in _missing_boot_service(host))
    if entries is None:
        unplanned = sorted(set(intent.journal_only) - planned)
        return [*values.values(), *(_unknown(name, FILE) for name in unplanned)]
    journaled: dict[str, Value] = {}
    for entry in entries:
        recorded = _recorded(host, entry, intent.boot_id)
        # Only --reboot-allowed plans the cpu tuner's files, so an empty plan does not verify them.
        has_plan = entry.tuner in planned and not (entry.tuner == "cpu" and recorded.is_durable)
        if (value := values.get(recorded.path)) is not None:
            state = REVERTED if (value.state, recorded.state) == (DRIFTED, REVERTED) else value.state
            journaled[value.path] = replace(value, state=state, entry=entry)
        elif recorded.state == IN_FORCE or not has_plan:
            journaled[recorded.path] = recorded
    return [*journaled.values(), *(value for path, value in values.items() if path not in journaled)]


def _planned(session: Session, tuner: TunerPlan, selections: Sequence[Selection]) -> Iterator[Value]:
    """Yield the values of one tuner's plan."""
    name = tuner.name
    if tuner.unreadable:
        yield _unknown(name, tuner.unreadable[0])
        return
    if tuner.unsupported is not None and not tuner.is_optional:
        reason = tuner.unsupported
        yield Value(tuner=name, path=name, wanted="applied", now="unsupported", state=FAILED, reason=reason)
    for setting in tuner.satisfied:
        yield _value(name, setting.action(), IN_FORCE)
    rebooted = any(each.boot_id != session.intent.boot_id for each in selections)
    for step in tuner.steps:
        yield _value(name, step.action, LOST if rebooted and not step.action.survives_reboot else DRIFTED)
    for each in tuner.refused:
        if not each.excused:
            yield Value(
                tuner=name,
                path=each.target,
                wanted=each.desired,
                now=each.now,
                state=FAILED,
                reason=each.reason,
            )


def _ignored_layout(session: Session) -> Iterator[Value]:
    """Yield a failure if the broker would discard its tuned CPUs."""
    tuners = IRQ_TUNERS & session.layout.tuners & session.parameters.enabled
    if tuners and (layout := session.cpu_layout()) and layout.conflict:
        yield Value(
            tuner=max(tuners),
            path="broker CPUs",
            wanted=f">= {session.parameters.smp}",
            now=str(layout.compute.bit_count()),
            state=FAILED,
            reason=f"{layout.conflict}; {CONFLICT_ADVICE}",
        )


def _missing_boot_service(host: HostReader) -> Iterator[Value]:
    for path in (persist.UNIT, persist.LINK):
        if not host.exists(path):
            yield Value(tuner=persist.NAME, path=path, wanted="present", now="absent", state=DRIFTED)


def _recorded(host: HostReader, entry: Entry, boot_id: str) -> Value:
    """Compare a value with the write that the journal records."""
    reading = read_back(host, entry.action)
    if entry.lost(boot_id):
        state = LOST
    elif reading.is_new:
        state = IN_FORCE
    else:
        state = DRIFTED if externally_changed_value(host, entry) is not None else REVERTED
    return replace(_value(entry.tuner, entry.action, state), now=reading.shown, entry=entry)


def _value(tuner: str, action: Action, state: str) -> Value:
    return Value(
        tuner=tuner,
        path=action.target,
        wanted=action.desired,
        now=action.before,
        state=state,
        is_durable=action.survives_reboot,
    )


def _unknown(tuner: str, path: str) -> Value:
    reason = f"no permission to read {path}"
    return Value(tuner=tuner, path=tuner, wanted="applied", now="unreadable", state=UNKNOWN, reason=reason)
