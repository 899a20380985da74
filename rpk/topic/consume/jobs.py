"""`consume --exec CMD`: runs a shell command for each record."""

import contextlib
import os
import shlex
import subprocess
import threading
import time

from rpk.config.redact import is_secret_key
from rpk.config.run import Run
from rpk.out.errors import OperationFailed
from rpk.out.records.view import RecordView
from rpk.topic.interrupt import Interrupt

GRACE_S = 5.0
"""How long a running command may continue after a signal or --timeout."""
_POLL_S = 0.1


class CommandRunner:
    """Runs the command for one record at a time. Close it afterwards."""

    def __init__(self, run: Run, command: str, group: str, interrupt: Interrupt) -> None:
        self._run, self._command, self._group, self._interrupt = run, command, group, interrupt
        # Ctrl-C, timeout(1) and systemd signal the command too, whose trap may then exit 0 halfway through. This
        # idle sibling dies of such a signal, but not of one that is sent to rpk alone.
        self._sentinel = subprocess.Popen(
            "read line",
            shell=True,
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )

    def close(self) -> None:
        self._sentinel.kill()
        self._sentinel.communicate()

    def run(self, record: RecordView, data: bytes, end_s: float) -> bool:
        """Run the command with `data` on its stdin, and return whether it finished its work.

        A signal or the monotonic time `end_s` may prevent that. Raises OperationFailed if the command fails.
        """
        interrupt = self._interrupt
        if interrupt.signal_number:
            return False
        self._run.out.streaming = True
        failed = (
            f"the --exec command failed for {record.topic()}/{record.partition()} at offset {record.offset()}"
        )
        environment = os.environ | {
            "RECORD_TOPIC": str(record.topic()),
            "RECORD_PARTITION": str(record.partition()),
            "RECORD_OFFSET": str(record.offset()),
        }
        try:
            process = subprocess.Popen(self._command, shell=True, stdin=subprocess.PIPE, env=environment)
        except OSError as error:
            raise OperationFailed(failed, cause=str(error), name="EXEC_FAILED") from error
        # In a thread, because a command that does not read a large record blocks the write.
        feeder = threading.Thread(target=process.communicate, args=(data,), daemon=True)
        feeder.start()
        while feeder.is_alive():
            if interrupt.signal_number:
                end_s = min(end_s, time.monotonic())
            if time.monotonic() >= end_s + GRACE_S:
                _terminate(process.pid)
                return False
            feeder.join(_POLL_S)
        status = process.returncode
        if interrupt.signal_number:
            return status == 0 and not self._was_signalled()
        if status == 0:
            return True
        hint = skip_hint(self._run, self._group, record)
        raise OperationFailed(
            failed,
            cause=f"it exited with status {status}" if status > 0 else f"it was killed by signal {-status}",
            hint=hint if self._group else f"{hint}; to ignore failures, end the command with || true",
            name="EXEC_FAILED",
        )

    def _was_signalled(self) -> bool:
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._sentinel.communicate(b"\n", GRACE_S)
        return self._sentinel.returncode != 0


def skip_hint(run: Run, group: str, record: RecordView) -> str:
    """Return the hint for a record that stops a read; in a group, with the command that skips it."""
    if not group:
        return "with --group, the next run starts at this record"
    following = {(record.topic() or "", record.partition() or 0): (record.offset() or 0) + 1}
    seek = seek_command(run, group, following)
    return f"the next run starts at this record; to skip it once the group has no members: {seek}"


def seek_command(run: Run, group: str, offsets: dict[tuple[str, int], int]) -> str:
    """Return the command that moves a group to these offsets, with this run's connection flags except secrets."""
    options = run.options
    targets = ",".join(f"{topic}/{index}={offset}" for (topic, index), offset in sorted(offsets.items()))
    argv = ["rpk", "group", "seek", group, "--to-offset", targets, "--allow-new-topics"]
    argv += ["--ignore-profile"] if options.ignore_profile else []
    flags = [
        ("--profile", options.profile or run.environment.get("RPK_PROFILE")),
        ("--config", options.config),
    ]
    # The variables of a script are unlikely to be set where the command is pasted. A later -X overrides this one.
    if brokers := run.environment.get("RPK_BROKERS"):
        flags.append(("-X", f"brokers={brokers}"))
    flags += [
        ("-X", each)
        for each in (*options.legacy, *options.overrides)
        if not is_secret_key(each.partition("=")[0])
    ]
    argv += [word for flag, value in flags if value for word in (flag, value)]
    return shlex.join(argv)


def _terminate(pid: int) -> None:
    """Send SIGTERM to the shell and its descendants. They share rpk's process group, to keep the terminal."""
    import psutil

    with contextlib.suppress(psutil.Error):
        shell = psutil.Process(pid)
        for process in (shell, *shell.children(recursive=True)):
            with contextlib.suppress(psutil.Error):
                process.terminate()
