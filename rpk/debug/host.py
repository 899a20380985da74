"""Host data for a debug bundle: /proc files, logs and the output of diagnostic programs."""

import contextlib
import os
import signal
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator

from engine.base.log_file import continues_previous, previous_path
from rpk.config.moments import parse_time
from rpk.out.errors import OperationFailed, UsageError

PROGRAM_TIMEOUT_S = 5.0
"""Timeout of each diagnostic program."""
OUTPUT_BYTES_MAX = 1 << 24
CHUNK_BYTES = 1 << 16
JOURNAL_TIMEOUT_S = 60.0
"""Timeout of journalctl, which may have to read a busy day's log."""
FILES = (
    "cpuinfo",
    "interrupts",
    "softirqs",
    "meminfo",
    "mounts",
    "cmdline",
    "diskstats",
    "vmstat",
    "slabinfo",
)
"""The files to collect from /proc."""
PROGRAMS = {
    "uname": ("uname", "-a"),
    "uptime": ("uptime",),
    "free": ("free", "-m"),
    "df": ("df", "-h"),
    "top": ("top", "-b", "-n", "1"),
    "vmstat": ("vmstat", "-w", "1", "3"),
    "ss": ("ss", "-tanp"),
    "ip": ("ip", "addr"),
    "sysctl": ("sysctl", "-a"),
    "lspci": ("lspci",),
    "chrony": ("chronyc", "tracking"),
    "dmesg": ("dmesg", "--ctime", "--level", "emerg,alert,crit,err,warn"),
}
"""Commands by output file name. Programs that are not installed are skipped."""
ENTRIES_MAX = 100_000


def files() -> Iterator[tuple[str, str]]:
    """Yield the bundle path and content of each readable /proc file."""
    for name in FILES:
        try:
            with open(f"/proc/{name}", encoding="utf-8", errors="replace") as file:
                yield f"proc/{name}", file.read()
        except OSError:  # some need root, and some do not exist in containers
            continue


def programs() -> Iterator[tuple[str, str | OSError | subprocess.SubprocessError]]:
    """Yield the bundle path and the output or error of each installed diagnostic program."""
    for name, argv in PROGRAMS.items():
        try:
            output = run_program(*argv)
        except FileNotFoundError:
            continue
        except (OSError, subprocess.SubprocessError) as error:
            yield f"utils/{name}.txt", error
        else:
            yield f"utils/{name}.txt", output


def run_program(*argv: str) -> str:
    """Run a program and return the last `OUTPUT_BYTES_MAX` of its output. Raises OSError or SubprocessError."""
    done = subprocess.run(
        argv, stdin=subprocess.DEVNULL, capture_output=True, timeout=PROGRAM_TIMEOUT_S, check=False
    )
    return (done.stdout + done.stderr)[-OUTPUT_BYTES_MAX:].decode(errors="replace")


def read_tail(path: str, limit_bytes: int) -> str:
    """Return the last `limit_bytes` of a file. Raises OSError."""
    with open(path, "rb") as file:
        file.seek(max(0, os.fstat(file.fileno()).st_size - limit_bytes))
        return file.read().decode(errors="replace")


def read_log(path: str, limit_bytes: int) -> str:
    """Like `read_tail` for a local broker's log, including the lines before its last rotation."""
    remaining_bytes = limit_bytes - os.path.getsize(path)
    needs_copy = remaining_bytes > 0 and continues_previous(path)
    earlier = read_tail(previous_path(path), remaining_bytes) if needs_copy else ""
    return earlier + read_tail(path, limit_bytes)


def _journal_time(text: str) -> str:
    """Convert an rpk time to `@SECONDS`, which every journalctl version accepts. Other forms are passed through."""
    with contextlib.suppress(UsageError):
        if (text.startswith("@") and text != "@0") or ":" in text:  # journalctl reads @0 as 1970, rpk as now
            return f"@{max(parse_time(text, int(time.time() * 1000), option_name=''), 0) // 1000}"
    return text


def journal(unit: str, since: str, until: str, limit_bytes: int) -> str:
    """Return the last `limit_bytes` that a systemd unit logged in a period. Raises OSError, SubprocessError
    or OperationFailed.
    """
    argv = ["journalctl", "--no-pager", "--unit", unit, "--since", _journal_time(since)]
    argv += ["--until", _journal_time(until)] if until else []
    output = bytearray()
    with (
        tempfile.TemporaryFile() as stderr,
        subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=stderr) as program,
    ):
        assert program.stdout is not None
        timer = threading.Timer(JOURNAL_TIMEOUT_S, program.kill)
        timer.start()
        try:
            while chunk := program.stdout.read(CHUNK_BYTES):
                output += chunk
                del output[:-limit_bytes]  # the journal of a busy day does not fit into memory
            status = program.wait()
        except BaseException:
            program.kill()
            raise
        finally:
            timer.cancel()
        stderr.seek(0)
        lines = stderr.read(OUTPUT_BYTES_MAX).decode(errors="replace").strip().splitlines()
    if status:
        if status == -signal.SIGKILL:
            raise subprocess.TimeoutExpired(argv, JOURNAL_TIMEOUT_S)
        raise OperationFailed(f"journalctl: {lines[-1] if lines else f'exit status {status}'}")
    return output.decode(errors="replace") or "\n".join(lines)


def tree(directory: str) -> str:
    """List the size, modification time and path of every file below a directory."""
    lines = []
    for parent, _, names in os.walk(directory):
        for name in sorted(names):
            path = os.path.join(parent, name)
            try:
                status = os.lstat(path)
            except OSError:
                continue
            lines.append(f"{status.st_size:>14} {status.st_mtime:.0f} {path}")
            if len(lines) >= ENTRIES_MAX:
                return "\n".join([*lines, f"more than {ENTRIES_MAX} files: the rest are omitted", ""])
    return "\n".join([*lines, ""])
