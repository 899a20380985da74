"""Runs a broker whose disk fails: `python failing_disk.py CONTROL PYTHON -m engine.node FLAGS`.

The fault lasts while CONTROL/fault exists. Each call is logged to CONTROL/calls, and each failed one to CONTROL/failed.
Only the standard library and the broker are imported, so that the script also runs an earlier release.
"""

import json
import os
import re
import runpy
import sys
import threading
from pathlib import Path

DISK_CALLS = (
    "open", "size", "status", "read", "write", "write_durable", "sync", "truncate", "make_directory", "sync_directory",
    "list_directory", "rename", "unlink", "remove_tree", "remove_empty_directory", "free_bytes", "is_read_only",
    "lock", "restrict",
)  # fmt: skip
OTHER_EVENTS = ("open", "os.mkdir", "os.rename", "os.remove", "os.listdir", "os.scandir")


class Faults:
    def __init__(self, control):
        self._root = f"{control.parent}/broker/"
        # Opened in advance, because some calls come from the event loop, which must open no file.
        self._calls, self._failed = ((control / name).open("ab", buffering=0) for name in ("calls", "failed"))
        self._has_failed = set((control / "failed").read_text().splitlines())
        self._switch = (control / "fault").open() if (control / "fault").exists() else None
        self._fault = self._switch and json.load(self._switch)
        self._has_begun = False
        self._local = threading.local()

    def wrap(self, name, method):
        def call(disk, target, *arguments, **options):
            if getattr(self._local, "is_inside", False):
                return method(disk, target, *arguments, **options)
            self._check(name, os.readlink(f"/proc/self/fd/{target}") if isinstance(target, int) else target)
            self._local.is_inside = True
            try:
                return method(disk, target, *arguments, **options)
            finally:
                self._local.is_inside = False

        return call

    def audit(self, event, arguments):
        """Cover the files that the broker uses without its `Disk`."""
        if event in OTHER_EVENTS and not getattr(self._local, "is_inside", False):
            self._check(f"python {event}", arguments[0])

    def _check(self, name, path):
        path = str(path)
        if not path.startswith(self._root):
            return
        point = f"{name} {re.sub(r'[0-9a-f]*[0-9][0-9a-f-]*', 'N', path.removeprefix(self._root))}"
        self._calls.write(f"{point}\n".encode())
        fault = self._fault
        if fault is None or not os.fstat(self._switch.fileno()).st_nlink:
            return
        is_match = re.fullmatch(fault["point"], point) is not None
        self._has_begun |= is_match
        if fault["kind"] == "once":
            is_due = is_match and f"{name} {path}" not in self._has_failed
        else:
            is_due = is_match or (fault["kind"] == "all" and self._has_begun)
        if is_due:
            self._has_failed.add(f"{name} {path}")
            self._failed.write(f"{name} {path}\n".encode())
            raise OSError(fault["errno"], os.strerror(fault["errno"]), path)


def main(control, _python, _flag, module, *flags):
    from engine.storage.disk import HostDisk

    faults, create = Faults(Path(control)), HostDisk.__init__

    def create_uncached(disk):
        create(disk)
        disk.open_cached = disk.read_cached = lambda *_: None
        disk.is_cached = lambda *_: False

    HostDisk.__init__, HostDisk.plain_write = create_uncached, lambda _disk: None
    for name in DISK_CALLS:
        setattr(HostDisk, name, faults.wrap(name, getattr(HostDisk, name)))
    sys.addaudithook(faults.audit)
    sys.argv[1:] = flags
    runpy.run_module(module, run_name="__main__")


if __name__ == "__main__":
    main(*sys.argv[1:])
