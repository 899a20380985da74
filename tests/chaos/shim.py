"""Clock and disk fault injection through an LD_PRELOAD library, controlled by a shared memory page."""

import mmap
import shutil
import struct
import subprocess
from pathlib import Path

SOURCE = Path(__file__).with_name("shim.c")
_PAGE = struct.Struct("qqqq")


def compiler() -> str | None:
    """Return the path of a C compiler, or None."""
    return shutil.which("cc") or shutil.which("gcc")


def build(directory: Path) -> Path:
    """Compile the library into the directory. Raises `CalledProcessError`."""
    library = directory / "shim.so"
    argv = [compiler() or "cc", "-O2", "-Wall", "-Werror", "-shared", "-fPIC"]
    subprocess.run([*argv, "-o", str(library), str(SOURCE), "-ldl"], check=True)
    return library


class Shim:
    """The shim's controls for a process started with `environment`. Changes take effect immediately."""

    def __init__(self, library: Path, control: Path) -> None:
        control.write_bytes(bytes(mmap.PAGESIZE))
        self.environment = {"LD_PRELOAD": str(library), "CHAOS_CONTROL": str(control)}
        with control.open("r+b") as file:
            self._page = mmap.mmap(file.fileno(), _PAGE.size)
        self.clock_offset_ms = 0

    def set_clock(self, offset_ms: int) -> None:
        """Offset the process's wall clock from real time."""
        self.clock_offset_ms = offset_ms
        self._page[0:8] = struct.pack("q", offset_ms)

    def set_disk(self, *, sync_delay_us: int = 0, write_delay_us: int = 0) -> None:
        """Add a delay to every sync and every write."""
        self._page[8:24] = struct.pack("qq", sync_delay_us, write_delay_us)

    def hang_disk(self) -> None:
        """Block every sync and every write until `set_disk`."""
        self.set_disk(sync_delay_us=-1, write_delay_us=-1)

    def end_hang(self) -> None:
        """Undo `hang_disk`, but keep finite delays."""
        if _PAGE.unpack(self._page)[1] < 0:
            self.set_disk()

    def fail_writes(self, error: int) -> None:
        """Make every write and sync fail with errno `error`, or succeed again if it is 0."""
        self._page[24:32] = struct.pack("q", error)
