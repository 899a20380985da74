"""Reverts journaled changes, newest first, skipping values that were changed after tuning."""

import errno
from collections.abc import Collection
from dataclasses import dataclass, replace
from itertools import pairwise

from rpk.system.host import HostReader
from rpk.system.host_writer import HostWriter
from rpk.tune import config_copy, persist
from rpk.tune.actions import Action, Directory, WriteFile, WriteValue, canonical
from rpk.tune.executors.apply import apply_step
from rpk.tune.executors.boot import move_to_this_boot, own_bans
from rpk.tune.executors.perform import ReloadFailed, perform
from rpk.tune.facts import state_file
from rpk.tune.facts.files import snapshot
from rpk.tune.grub import BLS_ENTRIES
from rpk.tune.intent import Intent
from rpk.tune.irq import irqbalance_file
from rpk.tune.journal import Entry, Journal
from rpk.tune.parameters import STATE_FILE
from rpk.tune.plan import Step
from rpk.tune.tuners.table import IRQ_TUNERS
from rpk.tune.verify import read_back

REVERTED, ALREADY_REVERTED, LOST, REFUSED, FAILED = (
    "reverted",
    "already-back",
    "lost",
    "refused",
    "failed",
)
_STILL_READ = f"{persist.UNIT} still reads it"


@dataclass(frozen=True, slots=True, kw_only=True)
class RevertResult:
    """The result of reverting one entry. `now` is the value found before the revert, and `after` the value
    read back.
    """

    entry: Entry
    state: str
    now: str
    after: str
    reason: str = ""


def plan_revert(
    host: HostWriter, entries: list[Entry], names: Collection[str] | None, intent: Intent
) -> tuple[list[Entry], list[Entry]]:
    """Return the edits of shared files and the entries to undo, newest first, for these tuners (None for all).

    An entry that several tuners share is undone with the last of them.
    """
    entries = [_only_own_bans(host, entry) for entry in entries]
    # Copies are undone last, after the unit that reads them.
    entries.sort(key=lambda entry: not config_copy.is_of_boot_unit(entry.action.target))
    names, edits = boot_file_edits(host, entries, names)
    if names is None:
        return [], entries[::-1]
    remaining = intent.applied.tuners.union(each.tuner for each in entries if len(each.owners) <= 1) - set(
        names
    )
    undone = []
    for entry in reversed(entries):
        action, owners = entry.action, set(entry.owners)
        if owners & IRQ_TUNERS and isinstance(action, WriteFile):
            # The other IRQ tuner is not recorded as an owner if it found the file as it needs it.
            owners |= IRQ_TUNERS & intent.applied.tuners
        if owners.isdisjoint(names):
            continue
        if action.target in (STATE_FILE, intent.state_file) and (file := snapshot(host, action.target)):
            state = state_file.normalized(state_file.parse_state(file.text))
            users = remaining | owners.difference(names, IRQ_TUNERS)
            kept = {
                key: value
                for key, value in state.items()
                if users.intersection(state_file.OWNERS.get(key, ()))
            }
            if not kept:
                undone.append(entry)
            elif kept != state:
                edited = replace(file, text=state_file.render_state(kept))
                edits.append(replace(entry, action=WriteFile(path=action.target, old=edited, new=file)))
        elif owners.isdisjoint(remaining):
            undone.append(entry)
    return edits, undone


def _only_own_bans(host: HostReader, entry: Entry) -> Entry:
    """If someone else has edited irqbalance's options, reduce their revert to the removal of rpk's bans."""
    action = entry.action
    bans = {key: own_bans(entry, key) for key in irqbalance_file.KEYS}
    if not (isinstance(action, WriteFile) and any(bans.values()) and (file := snapshot(host, action.path))):
        return entry
    is_known = any(file == each.new for each in entry.known)
    if is_known and all(later.old == earlier.new for later, earlier in pairwise(entry.known)):
        return entry
    text = file.text
    for key, irqs in bans.items():
        text = irqbalance_file.unban(text, key, irqs)
    action = replace(action, old=replace(file, text=text), new=file)
    return replace(entry, action=action, known=(action,))


def boot_file_edits(
    host: HostWriter, entries: list[Entry], names: Collection[str] | None
) -> tuple[Collection[str] | None, list[Entry]]:
    """Plan to remove these tuners from the boot files.

    Returns the names to revert, which include persist if no tuner would remain, and the edits that are needed otherwise. Each
    edit is the file's journal entry with an action whose inverse is the edit.
    """
    if names is None or persist.NAME in names:
        return names, []
    journaled = {
        path: entry
        for entry in entries
        if (path := entry.action.target) in persist.FILES or config_copy.is_of_boot_unit(path)
    }
    files = {path: file for path in journaled if (file := snapshot(host, path)) is not None}
    writes = persist.plan_removal(files, names, systemd=host.is_directory("/run/systemd/system"))
    boot_files = files.keys() & persist.FILES
    if boot_files and boot_files <= {write.path for write in writes if write.new is None}:
        return {*names, persist.NAME}, []
    return names, [replace(journaled[write.path], action=write.inverse()) for write in writes]


def revert(
    host: HostWriter,
    journal: Journal,
    boot_id: str,
    *,
    names: Collection[str] | None,
    forced: bool,
    timeout_s: float,
    intent: Intent | None = None,
) -> list[RevertResult]:
    """Revert the entries of these tuners. With `forced`, also revert values that were changed after tuning."""
    move_to_this_boot(host, journal, boot_id)
    edits, entries = plan_revert(host, journal.entries(), names, intent or Intent())
    results = [_edit(host, journal, edit, boot_id, forced=forced, timeout_s=timeout_s) for edit in edits]
    for entry in entries:
        undone = _undo(host, entry, boot_id, forced=forced, timeout_s=timeout_s)
        if undone.state in (REVERTED, ALREADY_REVERTED, LOST):
            journal.dropped(entry.ids)
        results.append(undone)
    return results


def _edit(
    host: HostWriter, journal: Journal, edit: Entry, boot_id: str, *, forced: bool, timeout_s: float
) -> RevertResult:
    """Apply one edit of a shared file. It is journaled, so that a later revert still recognizes the file."""
    now = edit.action.desired
    if externally_changed_value(host, edit) is not None and not forced:
        reason = "edited after tuning; use --force to remove the tuner from it"
        return RevertResult(entry=edit, state=REFUSED, now=now, after=now, reason=reason)
    if _deletes_needed_copy(host, edit):
        return RevertResult(entry=edit, state=REFUSED, now=now, after=now, reason=_STILL_READ)
    step = Step(tuner=edit.tuner, action=edit.action.inverse(), owners=edit.owners)
    (step_id,) = journal.intend(boot_id, [step])
    result = apply_step(host, step, step_id, journal, timeout_s=timeout_s)
    state = REVERTED if result.verified else FAILED
    return RevertResult(entry=edit, state=state, now=now, after=result.after, reason=result.reason)


def _deletes_needed_copy(host: HostReader, entry: Entry) -> bool:
    """Return whether undoing the entry would delete a file that the boot unit reads, because the unit was not reverted."""
    path = entry.action.target
    is_deleted = entry.action.old is None and config_copy.is_of_boot_unit(path)
    return is_deleted and path in persist.copies_of(host.read(persist.UNIT) or "")


def externally_changed_value(host: HostReader, entry: Entry) -> str | None:
    """Return the current value if something else changed the target or its companions after tuning, else None."""
    reading = read_back(host, entry.action)
    if reading.is_old:
        return None
    if not any(read_back(host, action).is_new for action in entry.known):
        return reading.shown
    if isinstance(entry.action, WriteValue):
        for companion, after in zip(entry.action.companions, entry.companions_after, strict=False):
            now = canonical(companion.comparison, host.read(companion.path) or "")
            if now not in (after, canonical(companion.comparison, companion.old)):
                return f"{companion.path.rpartition('/')[2]} {now}"
    return None


def _undo(host: HostWriter, entry: Entry, boot_id: str, *, forced: bool, timeout_s: float) -> RevertResult:
    action = entry.action
    reading = read_back(host, action)
    now = reading.shown
    if entry.lost(boot_id):
        return RevertResult(
            entry=entry, state=LOST, now=now, after=now, reason="reset by a reboot; nothing to revert"
        )
    # A boot entry is removed with its kernel and must not come back.
    is_boot_entry = isinstance(action, WriteFile) and action.path.startswith(f"{BLS_ENTRIES}/")
    if (isinstance(action, WriteValue) or is_boot_entry) and not host.exists(action.target):
        return RevertResult(
            entry=entry, state=LOST, now=now, after=now, reason="no longer exists; nothing to revert"
        )
    other = externally_changed_value(host, entry)
    if other is not None and not forced:
        reason = f"changed to {other} after tuning; use --force to restore {action.before}"
        return RevertResult(entry=entry, state=REFUSED, now=now, after=now, reason=reason)
    if _deletes_needed_copy(host, entry):
        return RevertResult(entry=entry, state=REFUSED, now=now, after=now, reason=_STILL_READ)
    try:
        if not reading.is_old:
            perform(host, _inverse(action, now), timeout_s=timeout_s)
        _companions(host, action)
    except OSError as error:
        after = read_back(host, action).shown
        if isinstance(action, Directory) and error.errno in (errno.ENOTEMPTY, errno.EEXIST):
            return RevertResult(
                entry=entry,
                state=ALREADY_REVERTED,
                now=now,
                after=after,
                reason="not removed: the directory is not empty",
            )
        return RevertResult(
            entry=entry, state=FAILED, now=now, after=after, reason=error.strerror or str(error)
        )
    except ReloadFailed as error:
        return RevertResult(
            entry=entry, state=FAILED, now=now, after=read_back(host, action).shown, reason=str(error)
        )
    result = read_back(host, action)
    if not result.is_old:
        reason = f"value is {result.shown} after the write, expected {action.before}"
        return RevertResult(entry=entry, state=FAILED, now=now, after=result.shown, reason=reason)
    state = ALREADY_REVERTED if reading.is_old else REVERTED
    return RevertResult(entry=entry, state=state, now=now, after=result.shown)


def _inverse(action: Action, now: str) -> Action:
    """Return the inverse action, adjusted for a link that has already been removed."""
    inverse = action.inverse()
    if inverse.kind == "link" and now == "absent":
        return replace(inverse, old=None)  # type: ignore[arg-type]  # a Link
    return inverse


def _companions(host: HostWriter, action: Action) -> None:
    """Restore the values that the kernel changed as a side effect of the write."""
    if not isinstance(action, WriteValue):
        return
    for companion in action.companions:
        old = canonical(companion.comparison, companion.old)
        if not host.exists(companion.path):
            continue
        if canonical(companion.comparison, host.read(companion.path) or "") != old:
            host.write_value(companion.path, old)
