"""Write access to the host's files under a configurable root, used only by `rpk redpanda tune`.

Each method performs one operation and raises OSError if it fails.
"""

import contextlib
import os
from typing import TYPE_CHECKING

from rpk.out.errors import OperationFailed
from rpk.system import files
from rpk.system.host import HostReader

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.system.ethtool import Channels
    from rpk.system.host import CommandResult


class HostWriter(HostReader):
    """A `HostReader` that can also change the tree."""

    def write_value(self, path: str, text: str) -> None:
        """Write a value to an existing kernel file, in a single write as the kernel requires."""
        descriptor = os.open(self.at(path), os.O_WRONLY | os.O_TRUNC | os.O_CLOEXEC)
        try:
            data = (text + "\n").encode("utf-8", "surrogateescape")
            written = os.write(descriptor, data)
            if written != len(data):
                raise OSError(f"only {written} of {len(data)} bytes were written")
        finally:
            os.close(descriptor)

    def replace_file(self, path: str, text: str, mode: int) -> None:
        """Atomically replace a file's content, preserving its owner. Its directory must exist."""
        target = self.at(path)
        if not os.path.isdir(os.path.dirname(target)):
            raise FileNotFoundError(2, "no such directory", os.path.dirname(path))
        try:
            files.write_text(target, text, mode=mode)
        except OperationFailed as error:
            raise OSError(error.cause or error.message) from error
        os.chmod(target, mode)

    def delete_file(self, path: str) -> None:
        """Remove a file or a link."""
        os.unlink(self._entry(path))
        self._sync_parent(path)

    def make_directory(self, path: str, mode: int) -> None:
        """Make one directory; its parent must exist."""
        os.mkdir(self.at(path), mode)
        os.chmod(self.at(path), mode)
        self._sync_parent(path)

    def remove_directory(self, path: str) -> None:
        """Remove an empty directory."""
        os.rmdir(self.at(path))
        self._sync_parent(path)

    def make_link(self, path: str, target: str) -> None:
        """Make a symbolic link with the text `target`."""
        os.symlink(target, self._entry(path))
        self._sync_parent(path)

    def allocate(self, path: str, size_bytes: int) -> None:
        """Resize a file, allocate its blocks and fsync it."""
        descriptor = os.open(self.at(path), os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o644)
        try:
            if size_bytes:
                os.posix_fallocate(descriptor, 0, size_bytes)
            os.ftruncate(descriptor, size_bytes)
            os.fsync(descriptor)
        finally:
            os.close(descriptor)

    def set_channels(self, interface: str, channels: Channels) -> None:
        """Change the queue counts of a NIC."""
        if self.ethtool is None:
            raise OSError("NIC drivers are not available with --root")
        self.ethtool.set_channels(interface, channels)

    def set_ntuple(self, interface: str, *, on: bool) -> None:
        """Turn flow steering filters of a NIC on or off."""
        if self.ethtool is None:
            raise OSError("NIC drivers are not available with --root")
        self.ethtool.set_ntuple(interface, on=on)

    def run(self, arguments: Sequence[str], *, timeout_s: float) -> CommandResult:
        """Run a program that changes something."""
        return self.run_read_only(arguments, timeout_s=timeout_s)

    def _entry(self, path: str) -> str:
        """Return the real path of a directory entry, without following a link in its last component."""
        parent, _, name = path.rstrip("/").rpartition("/")
        return f"{self.at(parent or '/')}/{name}"

    def _sync_parent(self, path: str) -> None:
        """Fsync the parent directory of `path`."""
        parent = path.rstrip("/").rpartition("/")[0] or "/"
        with contextlib.suppress(OSError):
            descriptor = os.open(self.at(parent), os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
            try:
                os.fsync(descriptor)
            finally:
                os.close(descriptor)
