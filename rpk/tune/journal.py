"""The write-ahead journal of tuning changes, from which revert restores the old values.

Each line is a checksum and a JSON object. A run's `intend` lines are synced together before its first write.
`done` and `undone` lines follow each write and are not synced, because the target's value shows what
happened. A torn last line is dropped, since nothing was written for it yet. Kernel values do not survive a
reboot, so each intent records its boot ID.
"""

import contextlib
import fcntl
import json
import os
import zlib
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from types import TracebackType
from typing import Any

from rpk.out.errors import AuthError, OperationFailed
from rpk.system import files
from rpk.system.host import HostReader
from rpk.system.host_writer import HostWriter
from rpk.tune.actions import Action, WriteValue
from rpk.tune.facts.interrupts import MANAGED_FILE, managed_line, probe_interrupts
from rpk.tune.parameters import INTENT_FILE
from rpk.tune.plan import Step
from rpk.tune.records import RecordError, from_record, to_record

DIRECTORY = "/var/lib/rpk/tune"
FILE = f"{DIRECTORY}/journal"
LINES_MAX = 100_000
DEAD_LINES_MAX = 1000
"""The journal is compacted on opening if more lines than this belong to undone steps."""
VERSION = 1


@dataclass(frozen=True, slots=True, kw_only=True)
class Entry:
    """The combined changes to one target: its first old value and its last new value.

    finished: False if a crash left it unknown whether the last write happened.
    owners: the tuners that need this change.
    known: one action per value that rpk wrote to the target or read back after a write, latest write first.
    companions_after: the values, after the write, of the action's companions: other settings that the kernel
    changes as a side effect.
    """

    ids: tuple[int, ...]
    run: int
    boot_id: str
    tuner: str
    owners: tuple[str, ...]
    action: Action
    finished: bool
    known: tuple[Action, ...] = ()
    companions_after: tuple[str, ...] = ()

    def lost(self, boot_id: str) -> bool:
        """Return whether a reboot has undone the change."""
        return not self.action.survives_reboot and self.boot_id != boot_id


class Journal:
    """A context manager that opens and locks the journal of the file system tree that `host` writes to, so that
    only one run uses it at a time.
    """

    def __init__(self, host: HostWriter) -> None:
        self._host = host
        self._path = host.at(FILE)
        self._descriptor = -1
        self._next = 1
        self._runs = 0

    def __enter__(self) -> Journal:
        try:
            created = _make_directories(os.path.dirname(self._path))
            self._open()
            lines, valid_bytes = _parse(self._data())
            if valid_bytes < len(self._data()):
                os.ftruncate(self._descriptor, valid_bytes)  # drop the torn last line
            live = _live(lines)
            if len(lines) - len(live) > DEAD_LINES_MAX:
                self._rewrite(live)
        except BlockingIOError as error:
            self._close()
            raise OperationFailed(
                "another rpk redpanda tune is running", hint="wait for it to finish", name="LOCKED"
            ) from error
        except OSError as error:
            self._close()
            raise OperationFailed(
                f"cannot open the journal {FILE}; nothing was changed",
                cause=error.strerror or str(error),
                hint="tuning requires root: sudo rpk redpanda tune …"
                if isinstance(error, PermissionError)
                else "make the directory writable; the journal is required to revert changes",
            ) from error
        except OperationFailed:
            self._close()
            raise
        self._next = 1 + max((line["id"] for line in lines if "id" in line), default=0)
        self._runs = max((line["run"] for line in lines if "run" in line), default=0)
        if not lines:
            self._append([{"what": "start", "version": VERSION, "made": created}])
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        if kind is None:
            with contextlib.suppress(OSError):
                self._remove_if_empty()
        self._close()

    def _open(self) -> None:
        """Open and lock the journal, retrying if another run removed or replaced it in between."""
        while True:
            self._descriptor = os.open(self._path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC | os.O_APPEND, 0o600)
            fcntl.flock(self._descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            with contextlib.suppress(FileNotFoundError):
                if os.path.samestat(os.fstat(self._descriptor), os.stat(self._path)):
                    _sync_directory(os.path.dirname(self._path))
                    return
            self._close()

    def _close(self) -> None:
        if self._descriptor >= 0:
            os.close(self._descriptor)
            self._descriptor = -1

    def _data(self) -> bytes:
        return os.pread(self._descriptor, os.fstat(self._descriptor).st_size, 0)

    def _rewrite(self, lines: Sequence[dict[str, Any]]) -> None:
        """Atomically replace the journal with `lines`."""
        files.write_bytes(self._path, b"".join(_line(each) for each in lines))
        self._close()
        self._open()

    def _remove_if_empty(self) -> None:
        """Remove the journal, and the directories created for it, if nothing is left to revert or remember."""
        lines = _parse(self._data())[0]
        if entries_of(lines) or any(map(self._host.exists, (MANAGED_FILE, INTENT_FILE))):
            return
        os.unlink(self._path)
        created = [path for line in lines if line["what"] == "start" for path in line["made"]]
        for path in reversed(created):
            os.rmdir(path)

    def intend(self, boot_id: str, steps: Sequence[Step]) -> list[int]:
        """Append and sync the steps of a run, and return their IDs. Call this before performing any of them."""
        self._runs += 1
        ids = list(range(self._next, self._next + len(steps)))
        self._next += len(steps)
        self._append(
            [
                {
                    "what": "intend",
                    "version": VERSION,
                    "id": each,
                    "run": self._runs,
                    "boot": boot_id,
                    "tuner": step.tuner,
                    "owners": list(step.owners),
                    "action": to_record(step.action),
                }
                for each, step in zip(ids, steps, strict=True)
            ]
        )
        self._sync()
        return ids

    def done(self, step_id: int, now: str | None, companions_after: Sequence[str] = ()) -> None:
        """Record that a step was performed. `now` is the value read back, if it is neither the old nor the new one."""
        self._append([{"what": "done", "id": step_id, "now": now, "companions": list(companions_after)}])

    def dropped(self, ids: Sequence[int]) -> None:
        """Record that these steps need no revert, because they were reverted or never happened."""
        self._append([{"what": "undone", "id": each} for each in ids])

    def remember_managed(self, boot_id: str, paths: Collection[str]) -> None:
        """Record that the kernel refused these IRQ affinity files, so that no plan or check of this boot demands them."""
        lines = (
            managed_line(boot_id, each.number, each.label) + "\n"
            for each in probe_interrupts(self._host).values()
            if each.path in paths or not each.changeable
        )
        files.write_text(self._host.at(MANAGED_FILE), "".join(lines), mode=0o644)

    def forget_managed(self) -> None:
        """Delete what `remember_managed` recorded."""
        with contextlib.suppress(FileNotFoundError):
            os.unlink(self._host.at(MANAGED_FILE))

    def _sync(self) -> None:
        try:
            os.fsync(self._descriptor)
        except OSError as error:
            raise OperationFailed(f"cannot sync {FILE}", cause=error.strerror or str(error)) from error

    def entries(self) -> list[Entry]:
        """Return the revertible entries, oldest first. Writes to one target within a boot are merged."""
        return entries_of(_parse(self._data())[0])

    def _append(self, lines: Sequence[dict[str, Any]]) -> None:
        if not lines:
            return
        data = b"".join(_line(each) for each in lines)
        try:
            while data:
                data = data[os.write(self._descriptor, data) :]
        except OSError as error:
            raise OperationFailed(f"cannot write {FILE}", cause=error.strerror or str(error)) from error


def read_entries(host: HostReader) -> list[Entry]:
    """Read the entries without locking or creating the journal. Raises AuthError if this user may not."""
    entries = readable_entries(host)
    if entries is None:
        raise AuthError(f"cannot read {FILE}", cause="Permission denied", hint="run the command with sudo")
    return entries


def readable_entries(host: HostReader) -> list[Entry] | None:
    """Return the journal's entries, or None if this user may not read them."""
    try:
        with open(host.at(FILE), "rb") as file:
            return entries_of(_parse(file.read())[0])
    except FileNotFoundError, NotADirectoryError:
        return []
    except PermissionError:
        return None
    except OSError as error:
        raise files.refused("read", FILE, error) from error


def _line(data: dict[str, Any]) -> bytes:
    text = json.dumps(data, separators=(",", ":")).encode()
    return b"%08x %s\n" % (zlib.crc32(text), text)


def _parse(data: bytes) -> tuple[list[dict[str, Any]], int]:
    """Return the parsed lines and their length in bytes. A corrupt last line is dropped; any other raises
    OperationFailed.
    """
    lines: list[dict[str, Any]] = []
    valid_bytes = 0
    while valid_bytes < len(data):
        if len(lines) == LINES_MAX:
            raise OperationFailed(f"{FILE} has more than {LINES_MAX} lines", name="JOURNAL_DAMAGED")
        end = data.find(b"\n", valid_bytes)
        text = data[valid_bytes + 9 : end] if end >= 0 else b""
        try:
            if end < 0 or data[valid_bytes : valid_bytes + 9] != b"%08x " % zlib.crc32(text):
                raise ValueError
            line = json.loads(text)
        except ValueError as error:
            if end >= 0 and end + 1 < len(data):
                raise OperationFailed(
                    f"{FILE} is corrupt at byte {valid_bytes}",
                    hint=f"restore the values listed in {FILE} manually, then delete the file",
                    name="JOURNAL_DAMAGED",
                ) from error
            break
        if line.get("what") == "start" and line.get("version", VERSION) > VERSION:
            raise OperationFailed(
                f"{FILE} was written by a newer version of rpk; nothing was changed",
                hint="use that version of rpk to tune or revert this host",
                name="JOURNAL_NEWER",
            )
        lines.append(line)
        valid_bytes = end + 1
    return lines, valid_bytes


def _live(lines: Sequence[dict[str, Any]]) -> list[dict[str, Any]]:
    """Return the lines that do not belong to undone steps."""
    undone = {line["id"] for line in lines if line["what"] == "undone"}
    return [line for line in lines if line["what"] != "undone" and line.get("id") not in undone]


def entries_of(lines: Sequence[dict[str, Any]]) -> list[Entry]:
    """Merge lines into entries. Raises OperationFailed for an action type that this version does not know."""
    live = _live(lines)
    after = {line["id"]: line for line in live if line["what"] == "done"}
    folded: dict[tuple[str, str, str], Entry] = {}
    for line in live:
        if line["what"] != "intend":
            continue
        try:
            action = from_record(line["action"])
        except RecordError as error:
            raise OperationFailed(f"{FILE} contains an unrecognized entry", cause=str(error)) from error
        end = after.get(line["id"])
        known: tuple[Action, ...] = (action,)
        if end is not None and end.get("now") is not None and isinstance(action, WriteValue):
            known = (action, replace(action, new=end["now"]))
        entry = Entry(
            ids=(line["id"],),
            run=line["run"],
            boot_id=line["boot"],
            tuner=line["tuner"],
            owners=tuple(line["owners"]),
            action=action,
            finished=end is not None,
            known=known,
            companions_after=tuple(end.get("companions", ())) if end is not None else (),
        )
        key = (action.kind, action.target, "" if action.survives_reboot else entry.boot_id)
        folded[key] = _fold(folded[key], entry) if key in folded else entry
    return list(folded.values())


def _fold(first: Entry, last: Entry) -> Entry:
    """Merge two entries of one target, so that a revert restores the first one's old value from either new value."""
    action = replace(last.action, old=first.action.old)  # type: ignore[arg-type]  # same kind: the key holds it
    if isinstance(action, WriteValue) and isinstance(first.action, WriteValue):
        action = replace(action, companions=first.action.companions or action.companions)
    return replace(
        last,
        ids=(*first.ids, *last.ids),
        action=action,
        known=(*last.known, *first.known),
        owners=tuple(dict.fromkeys((*first.owners, *last.owners))),
        companions_after=last.companions_after or first.companions_after,
    )


def _sync_directory(path: str) -> None:
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def _make_directories(path: str) -> list[str]:
    """Create the missing directories, syncing each parent so that the journal survives a crash. Return those
    created.
    """
    missing: list[str] = []
    while not os.path.isdir(path):
        missing.insert(0, path)
        path = os.path.dirname(path)
    for each in missing:
        os.mkdir(each)
        os.chmod(each, 0o755)  # whatever the umask, because every user reads the intent
        _sync_directory(os.path.dirname(each))
    return missing
