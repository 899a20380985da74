"""An in-memory disk that loses unsynced data, tears writes and injects errors."""

import errno
import random
import threading
import time

import pytest

from engine.storage.disk import FileOrigin, FileStatus, error_of


class PowerCut(OSError):
    """The error that disk operations raise after a simulated power cut."""

    def __init__(self):
        super().__init__(errno.EIO, "power cut")


class _File:
    def __init__(self, path, created=0):
        self.path = path
        self.created = created
        self.data = bytearray()  # what a reader sees
        self.synced = bytearray()  # the contents that survive any power cut
        self.writes = []  # (position, bytes) or ("size", n) since the last sync
        self.has_dropped_pages = False  # whether `data` may have bytes that no sync will write
        self.unreported_error = None  # the errno for the next sync, by whichever process

    def drop_dirty_pages(self):
        self.writes = [*(each for each in self.writes if each[0] == "size"), ("size", len(self.data))]
        self.has_dropped_pages = True

    def written_back(self):
        """Return the contents on the disk after a successful sync."""
        if not self.has_dropped_pages:
            return bytearray(self.data)
        data = bytearray(self.synced)
        for position, value in self.writes:
            if position == "size":
                data = data[:value].ljust(value, b"\0")
            else:
                _put(data, position, value)
        return data


class Gate:
    """A barrier that blocks one disk operation until `open` is called. `reached` is true once a thread arrives."""

    def __init__(self, operation, path_part):
        self.operation, self.path_part = operation, path_part
        self._reached, self._opened = threading.Event(), threading.Event()

    @property
    def reached(self):
        return self._reached.is_set()

    def open(self):
        self._opened.set()

    def pass_through(self):
        self._reached.set()
        assert self._opened.wait(60), f"nobody opened the gate before {self.operation}"


class SimulatedDisk:
    """An in-memory `Disk`. Each modifying operation decrements `steps_left`; at zero, the power is cut during
    that operation.

    `crash` returns the disk as the next start finds it: any subset of each file's unsynced writes survives,
    possibly torn, and directory entries may be lost unless their directory was synced.
    """

    def __init__(self, seed=0, steps_left=None):
        self.random = random.Random(seed)
        self.steps_left = steps_left
        self.off = False
        self.is_cold = False  # whether nothing is reported as cached
        self.jitter = 0.02  # fraction of operations that stall, to vary thread interleavings
        self.fail_next = {}  # operation -> errno
        self.space = 1 << 40
        self.gates = []
        self.lock_ = threading.RLock()
        self.handles = {}
        self.next_handle = 100
        self.files_created = 0
        self.tree = {}  # path -> _File, live
        self.synced_tree = {}  # path -> _File, durable entries
        self.directories = set()
        self.locked = set()

    # --- stalls ---

    def hold(self, operation, path_part):
        """Return a `Gate` that blocks the next `operation` on a path containing `path_part`."""
        gate = Gate(operation, path_part)
        self.gates.append(gate)
        return gate

    def wait_at_gate(self, operation, path):
        for gate in self.gates:
            if gate.operation == operation and gate.path_part in path:
                self.gates.remove(gate)
                gate.pass_through()
                return

    # --- power ---

    def step(self, operation):
        if self.off:
            raise PowerCut
        if self.random.random() < self.jitter:
            time.sleep(self.random.random() * 0.002)
        code = self.fail_next.pop(operation, None)
        if code is not None:
            raise OSError(code, "injected")
        if self.steps_left is not None:
            self.steps_left -= 1
            if self.steps_left <= 0:
                self.off = True
                return True
        return False

    def crash(self, kill_only=False, lose_all=False):
        """Return the disk as it is after a power cut, in which a random part of the unsynced data survives.

        With `kill_only` (SIGKILL) all of it survives; with `lose_all`, none.
        """
        with self.lock_:
            self.off = True
            after = SimulatedDisk(self.random.randrange(1 << 30))
            after.directories, after.files_created = set(self.directories), self.files_created
            if kill_only:
                entries = self.tree
            else:
                entries = dict(self.synced_tree)
                for path, file in self.tree.items():
                    if path not in entries and not lose_all and self.random.random() < 0.5:
                        entries[path] = file
                for path in list(entries):
                    is_deleted = path not in self.tree
                    if is_deleted and not lose_all and self.random.random() < 0.5:
                        del entries[path]
            for path, file in entries.items():
                survivor = _File(path, file.created)
                if kill_only:
                    survivor.data = bytearray(file.data)
                else:
                    survivor.data = bytearray(file.synced) if lose_all else self._torn(file)
                survivor.synced = bytearray(survivor.data)
                after.tree[path] = after.synced_tree[path] = survivor
            return after

    def _torn(self, file):
        data = bytearray(file.synced)
        for position, value in file.writes:
            draw = self.random.random()
            if draw < 0.3:
                continue
            if position == "size":
                if len(data) > value:
                    del data[value:]
                else:
                    data.extend(bytes(value - len(data)))
                continue
            if draw < 0.6:
                cut = self.random.randrange(len(value) + 1)
                if self.random.random() < 0.5:
                    value = value[:cut]
                else:
                    position, value = position + cut, value[cut:]
            _put(data, position, value)
        return data

    # --- Disk ---

    def open(self, path, *, create=False):
        with self.lock_:
            if self.off:
                raise PowerCut
            if path not in self.tree:
                if not create:
                    raise FileNotFoundError(errno.ENOENT, path)
                self.step("open")
                self.files_created += 1
                self.tree[path] = _File(path, self.files_created)
            self.next_handle += 1
            self.handles[self.next_handle] = self.tree[path]
            return self.next_handle

    def close(self, handle):
        self.handles.pop(handle, None)

    def size(self, handle):
        return len(self.handles[handle].data)

    def status(self, file):
        with self.lock_:
            if self.off:
                raise PowerCut
            if file in self.directories:
                return FileStatus((0, 0), 0)
            entry = self.handles.get(file) or self.tree.get(file)
            if entry is None:
                raise FileNotFoundError(errno.ENOENT, file)
            return FileStatus((0, id(entry)), len(entry.data))

    def origin(self, path):
        self.status(path)
        return FileOrigin(1, self.tree[path].created)

    def symlink(self, target, path):
        raise OSError(errno.EPERM, "no symbolic links")

    def read(self, handle, length, position):
        return bytes(self.handles[handle].data[position : position + length])

    def open_cached(self, path):
        return None if self.is_cold or path not in self.tree else self.open(path)

    def read_cached(self, handle, length, position):
        return None

    def is_cached(self, handle, length, position):
        return not self.is_cold

    def write(self, handle, buffers, position):
        self.wait_at_gate("write", self.handles[handle].path)
        with self.lock_:
            namespace = self.handles[handle].path.split("/")[2]
            cut = self.step(f"write {namespace}")
            data = b"".join(map(bytes, buffers))
            if len(data) > self.space:
                part = data[: self.space]
                self._write(handle, part, position)
                raise OSError(errno.ENOSPC, "no space")
            if cut:
                self._write(handle, data[: self.random.randrange(len(data) + 1)], position)
                raise PowerCut
            self._write(handle, data, position)

    def _write(self, handle, data, position):
        file = self.handles[handle]
        _put(file.data, position, data)
        file.writes.append((position, data))

    def plain_write(self):
        return None

    def write_durable(self, handle, buffers, position):
        self.write(handle, buffers, position)
        self.sync(handle)

    def sync(self, handle):
        self.wait_at_gate("sync", self.handles[handle].path)
        with self.lock_:
            if self.step("sync"):
                raise PowerCut
            file = self.handles[handle]
            if code := file.unreported_error:
                file.unreported_error = None
                raise OSError(code, "an earlier write-back failed")
            file.synced = file.written_back()
            file.writes = []

    def drop_dirty_pages(self, handle):
        """Mark the file's dirty pages as clean without writing them. They stay readable until `evict`."""
        with self.lock_:
            self.handles[handle].drop_dirty_pages()

    def fail_write_back(self, suffix=".log"):
        """Fail the kernel's own write-back of these files. Each reports that once, to its next sync."""
        with self.lock_:
            for path, file in self.tree.items():
                if path.endswith(suffix) and file.writes:
                    file.drop_dirty_pages()
                    file.unreported_error = errno.EIO

    def evict(self, handle, position, length):
        with self.lock_:
            file = self.handles[handle]
            if file.has_dropped_pages:
                pages = slice(position, position + length if length else None)
                file.data[pages] = file.written_back()[pages]

    def write_back(self, handle, start, end):
        """Makes nothing durable."""

    def begin_syncs(self, syncs):
        errors = list(map(error_of, syncs))
        return lambda: errors

    def truncate(self, handle, size):
        with self.lock_:
            if self.step("truncate"):
                raise PowerCut
            file = self.handles[handle]
            if len(file.data) > size:
                del file.data[size:]
            else:
                file.data.extend(bytes(size - len(file.data)))
            file.writes.append(("size", size))

    def make_directory(self, path):
        if self.off:
            raise PowerCut
        parts = path.split("/")
        for count in range(2, len(parts) + 1):
            self.directories.add("/".join(parts[:count]))

    def sync_directory(self, path):
        with self.lock_:
            if self.step("sync_directory"):
                raise PowerCut
            prefix = path + "/"
            for stale in [
                p for p in self.synced_tree if p.startswith(prefix) and "/" not in p[len(prefix) :]
            ]:
                del self.synced_tree[stale]
            for name, file in self.tree.items():
                if name.startswith(prefix) and "/" not in name[len(prefix) :]:
                    self.synced_tree[name] = file

    def list_directory(self, path):
        with self.lock_:
            prefix = path + "/"
            entries = [
                (p[len(prefix) :], True, 0)
                for p in sorted(self.directories)
                if p.startswith(prefix) and "/" not in p[len(prefix) :]
            ]
            entries += [
                (p[len(prefix) :], False, len(file.data))
                for p, file in self.tree.items()
                if p.startswith(prefix) and "/" not in p[len(prefix) :]
            ]
            return entries

    def rename(self, old, new):
        self.wait_at_gate("rename", new)
        with self.lock_:
            if self.step("rename"):
                raise PowerCut
            if old in self.tree:
                self.tree[new] = self.tree.pop(old)
                return
            for tree in (self.tree, self.synced_tree):
                for path in [p for p in tree if p.startswith(old + "/")]:
                    tree[new + path[len(old) :]] = tree.pop(path)
            for path in [p for p in self.directories if p == old or p.startswith(old + "/")]:
                self.directories.discard(path)
                self.directories.add(new + path[len(old) :])

    def unlink(self, path):
        with self.lock_:
            if self.step("unlink"):
                raise PowerCut
            self.tree.pop(path, None)

    def remove_tree(self, path):
        with self.lock_:
            if self.off:
                raise PowerCut
            for tree in (self.tree, self.synced_tree):
                for name in [p for p in tree if p.startswith(path + "/")]:
                    del tree[name]
            self.directories = {p for p in self.directories if p != path and not p.startswith(path + "/")}

    def remove_empty_directory(self, path):
        with self.lock_:
            if self.step("rmdir"):
                raise PowerCut
            if not any(p.startswith(path + "/") for p in [*self.directories, *self.tree]):
                self.directories.discard(path)

    def is_read_only(self, path):
        return False

    def free_bytes(self, path):
        return self.space

    def restrict(self, path):
        return False

    def lock(self, handle):
        return True


def _put(data, position, value):
    if not value:
        return
    if len(data) < position:
        data.extend(bytes(position - len(data)))
    data[position : position + len(value)] = value


@pytest.fixture
def simulated_disk():
    """Return the `SimulatedDisk` class, so that a test can create several disks."""
    return SimulatedDisk
