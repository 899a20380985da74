"""Read-only access to the host's files under a configurable root.

Tuning reads /proc, /sys, /etc and /dev only through `HostReader`, so a captured or synthetic tree can replace
the machine. `rpk.system.host_writer` adds the writes.
"""

import os
import stat
from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.system.ethtool import Ethtool

READ_BYTES_MAX = 16 << 20
READ_PIECE_BYTES = 64 << 10
LINKS_MAX = 40
OUTPUT_BYTES_MAX = 4096


@dataclass(frozen=True, slots=True, kw_only=True)
class FileStatus:
    """A file's size, permission bits, owner and type."""

    size_bytes: int
    mode: int
    user: int
    group: int
    directory: bool
    link: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class DiskSpace:
    """The size of a file system. `free_bytes` is the space available to an unprivileged user, such as the broker's."""

    total_bytes: int
    free_bytes: int


@dataclass(frozen=True, slots=True, kw_only=True)
class CommandResult:
    """A command's exit status (127 if it is missing, 124 if it timed out) and the end of its output."""

    status: int
    text: str


class HostReader:
    """Files of the tree at `root`. Paths are absolute inside the tree; absolute links stay inside it too."""

    def __init__(self, root: str = "/", *, ethtool: Ethtool | None = None) -> None:
        self.root = os.path.abspath(root).rstrip("/")
        self._ethtool = ethtool

    @property
    def is_machine(self) -> bool:
        """Whether the root is `/`, so that system calls describe the same host as the files."""
        return self.root == ""

    @property
    def ethtool(self) -> Ethtool | None:
        """The NIC driver calls; None where the tree is not this machine."""
        if self._ethtool is None and self.is_machine:
            from rpk.system.ethtool import KernelEthtool

            self._ethtool = KernelEthtool()
        return self._ethtool

    def resolve(self, path: str) -> str:
        """Resolve symbolic links in `path` within the tree. Components that do not exist are kept."""
        done: list[str] = []
        rest = [part for part in reversed(path.split("/")) if part]
        links = 0
        while rest:
            part = rest.pop()
            if part == ".":
                continue
            if part == "..":
                if done:
                    done.pop()
                continue
            try:
                target = os.readlink(f"{self.root}/{'/'.join([*done, part])}")
            except OSError:
                done.append(part)
                continue
            links += 1
            if links > LINKS_MAX:
                return "/" + "/".join([*done, part])
            if target.startswith("/"):
                done = []
            rest.extend(piece for piece in reversed(target.split("/")) if piece)
        return "/" + "/".join(done)

    def at(self, path: str) -> str:
        """Return the real file system path of a path in the tree."""
        return path if self.is_machine else self.root + self.resolve(path)

    def read_bytes(self, path: str) -> bytes | None:
        """Return the file's content, or None if it is unreadable."""
        try:
            # Read unbuffered and in small pieces, because /proc/sys rejects very large reads.
            with open(self.at(path), "rb", buffering=0) as file:
                data = bytearray()
                while len(data) < READ_BYTES_MAX and (piece := file.read(READ_PIECE_BYTES)):
                    data += piece
                return bytes(data)
        except OSError:
            return None

    def read(self, path: str) -> str | None:
        """Return the file's stripped text, or None if it is unreadable."""
        data = self.read_bytes(path)
        return None if data is None else data.decode("utf-8", "surrogateescape").strip()

    def number(self, path: str) -> int | None:
        """Return the decimal number in a file, or None."""
        text = self.read(path)
        try:
            return None if text is None else int(text)
        except ValueError:
            return None

    def names(self, path: str) -> list[str]:
        """Return a directory's sorted entries, or an empty list if it cannot be listed."""
        try:
            return sorted(os.listdir(self.at(path)))
        except OSError:
            return []

    def exists(self, path: str) -> bool:
        return os.path.exists(self.at(path))

    def is_denied(self, path: str) -> bool:
        """Return whether permissions hide a file's content or existence. The other methods take it for missing."""
        try:
            os.stat(self.at(path))
        except OSError as error:
            return isinstance(error, PermissionError)
        return not self.is_directory(path) and not os.access(self.at(path), os.R_OK)

    def is_directory(self, path: str) -> bool:
        return os.path.isdir(self.at(path))

    def link(self, path: str) -> str | None:
        """Return the target of a symbolic link, or None if `path` is not one."""
        parent, _, name = path.rstrip("/").rpartition("/")
        try:
            return os.readlink(f"{self.at(parent or '/')}/{name}")
        except OSError:
            return None

    def status(self, path: str) -> FileStatus | None:
        """Return the status of `path`, following links, or None if it does not exist."""
        try:
            status = os.stat(self.at(path))
        except OSError:
            return None
        return FileStatus(
            size_bytes=status.st_size,
            mode=stat.S_IMODE(status.st_mode),
            user=status.st_uid,
            group=status.st_gid,
            directory=stat.S_ISDIR(status.st_mode),
            link=False,
        )

    def writable(self, path: str) -> bool:
        """Return whether `path` has a write permission bit and is on a writable mount.

        Root can open a file that has no write bit, but the kernel then rejects the write, as for a managed
        interrupt.
        """
        status = self.status(path)
        return status is not None and bool(status.mode & 0o222) and not self.read_only(path)

    def read_only(self, path: str) -> bool:
        """Return whether `path` is on a file system mounted read-only."""
        try:
            return bool(os.statvfs(self.at(path)).f_flag & os.ST_RDONLY)
        except OSError:
            return False

    def permitted(self, path: str) -> bool:
        """Return whether this user may write `path`."""
        return os.access(self.at(path), os.W_OK)

    def space(self, path: str) -> DiskSpace | None:
        """Return the size and free space of the file system that contains `path`."""
        try:
            status = os.statvfs(self.at(path))
        except OSError:
            return None
        return DiskSpace(
            total_bytes=status.f_blocks * status.f_frsize,
            free_bytes=status.f_bavail * status.f_frsize,
        )

    def has_data(self, path: str, beyond_bytes: int) -> bool:
        """Return whether a file has data, as opposed to holes or unwritten space, after `beyond_bytes`."""
        try:
            descriptor = os.open(self.at(path), os.O_RDONLY | os.O_CLOEXEC)
        except OSError:
            return False
        try:
            os.lseek(descriptor, beyond_bytes, os.SEEK_DATA)
        except OSError:
            return False  # ENXIO: no data up to the end
        else:
            return True
        finally:
            os.close(descriptor)

    def run_read_only(self, arguments: Sequence[str], *, timeout_s: float) -> CommandResult:
        """Run a read-only command. Under another root, run nothing and report the command as missing."""
        if not self.is_machine:
            return CommandResult(status=127, text="not run: commands are skipped with --root")
        import subprocess

        try:
            ended = subprocess.run(
                list(arguments),
                stdin=subprocess.DEVNULL,
                capture_output=True,
                timeout=timeout_s,
                check=False,
                # Otherwise systemctl would report its own exit to systemd as the broker's.
                env={name: value for name, value in os.environ.items() if name != "NOTIFY_SOCKET"},
            )
        except FileNotFoundError:
            return CommandResult(status=127, text=f"{arguments[0]} is not installed")
        except subprocess.TimeoutExpired:
            return CommandResult(status=124, text=f"timed out after {timeout_s:g} s")
        text = (ended.stdout + ended.stderr)[-OUTPUT_BYTES_MAX:].decode("utf-8", "replace").strip()
        return CommandResult(status=ended.returncode, text=text)

    def device_property(self, subsystem: str, name: str, key: str) -> str:
        """Return a udev property of a device, or an empty string if it is unknown or the tree is not this machine."""
        return device_property(subsystem, name, key) if self.is_machine else ""

    def program(self, *names: str) -> str | None:
        """Return the first of these programs found on the usual path, inside the tree."""
        for name in names:
            for directory in ("/usr/sbin", "/usr/bin", "/sbin", "/bin", "/usr/local/sbin", "/usr/local/bin"):
                status = self.status(f"{directory}/{name}")
                if status is not None and status.mode & 0o111:
                    return f"{directory}/{name}"
        return None


def device_property(subsystem: str, name: str, key: str) -> str:
    """Return a udev property (such as `block`, `nvme0n1`, `ID_SERIAL`), or an empty string if it is unavailable."""
    try:
        import pyudev

        context = pyudev.Context()
    except ImportError, OSError:  # Context() loads libudev, which a minimal host lacks
        return ""
    try:
        device = pyudev.Devices.from_name(context, subsystem, name)
    except pyudev.DeviceNotFoundError, OSError:
        return ""
    return str(device.properties.get(key, ""))
