"""The disk of a simulated host."""

import errno
from collections.abc import Callable

from tests.engine.storage.conftest import PowerCut, SimulatedDisk

FREE_BYTES = 1 << 40


class HostDisk(SimulatedDisk):
    """A `SimulatedDisk` that never sleeps, and calls `on_last_step` before the write that `steps_left` counts down to."""

    was_full = False

    def __init__(self, image: SimulatedDisk) -> None:
        vars(self).update(vars(image))
        self.on_last_step: Callable[[], None] = lambda: None

    def step(self, operation: str) -> bool:
        if self.steps_left is not None:
            self.steps_left -= 1
            if self.steps_left <= 0:
                self.steps_left = None
                self.on_last_step()
        if self.off:
            raise PowerCut
        return False

    def open(self, path: str, *, create: bool = False) -> int:
        if path.rpartition("/")[0] not in self.directories:
            raise FileNotFoundError(errno.ENOENT, path)
        return super().open(path, create=create)

    def fill(self) -> None:
        """Fail every write with ENOSPC until `free`."""
        self.space, self.was_full = 0, True

    def free(self) -> None:
        self.space = self.space or FREE_BYTES

    def after_power_cut(self, *, lose_all: bool) -> HostDisk:
        """Return the disk after a power cut. A rename that was not synced happened either entirely or not at all."""
        paths = {file: path for path, file in self.tree.items()}
        for old, file in list(self.synced_tree.items()):
            new = paths.get(file, old)
            if new == old:
                continue
            if not lose_all and self.random.random() < 0.5:
                self.synced_tree[new] = file
                if self.synced_tree[old] is file:
                    del self.synced_tree[old]
            else:
                del self.tree[new]
                self.tree[old] = file
                if new in self.synced_tree:
                    self.tree[new] = self.synced_tree[new]
        return HostDisk(self.crash(lose_all=lose_all))

    def after_kill(self) -> HostDisk:
        """Return the disk for the next process; what was not synced stays in the page cache.

        A full disk is freed, because a broker needs space to start. The segments' write-back may fail meanwhile.
        """
        if self.random.random() < 0.25:
            self.fail_write_back()
        after = HostDisk(self)
        after.free()
        after.steps_left, after.handles = None, {}
        self.off = True
        return after

    def snapshot(self) -> HostDisk:
        """Return a copy of the files as they are now; this disk stays in use."""
        was_off = self.off
        copy = HostDisk(self.crash(kill_only=True))
        self.off = was_off
        return copy

    def copy_of_files(self) -> HostDisk:
        """Return a `snapshot` whose files have new creation times, as after `cp -a`."""
        copy = self.snapshot()
        for _, file in sorted(copy.tree.items()):
            file.created = copy.files_created = copy.files_created + 1
        return copy

    def remove(self, path: str) -> None:
        """Remove a file or directory behind the broker's back."""
        self.tree.pop(path, None)
        self.synced_tree.pop(path, None)
        self.remove_tree(path)
