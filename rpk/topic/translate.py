"""`consume --translate CMD`: pipes each value through a shell command and shows its stdout."""

import subprocess
from collections.abc import Callable

from rpk.out.errors import OperationFailed
from rpk.out.records.view import RecordProxy, RecordView

TIMEOUT_S = 30.0


class TranslatedRecord(RecordProxy):
    """A record with a translated value."""

    __slots__ = ("_value", "headers")

    def __init__(self, record: RecordView, value: bytes) -> None:
        super().__init__(record)
        self._value = value
        self.headers = record.headers

    def value(self) -> bytes | None:
        return self._value

    def __getattr__(self, name: str) -> object:
        return getattr(self._record, name)


class Translator:
    """Runs the command once per value. hint: returns the next step after a record has failed."""

    def __init__(self, command: str, hint: Callable[[RecordView], str]) -> None:
        self._command = command
        self._hint = hint

    def __call__(self, record: RecordView) -> RecordView:
        """Return the record with its value translated; null stays null. Raises OperationFailed."""
        value = record.value()
        if value is None:
            return record
        try:
            done = subprocess.run(
                self._command, shell=True, input=value, capture_output=True, timeout=TIMEOUT_S, check=False
            )
        except (subprocess.TimeoutExpired, OSError) as failure:
            cause = str(failure)
        else:
            if done.returncode == 0:
                # Many commands end their output with a newline.
                added = b"" if value.endswith(b"\n") else b"\n"
                return TranslatedRecord(record, done.stdout.removesuffix(added))
            cause = done.stderr.decode("utf-8", "replace").strip().split("\n")[0]
            cause = cause or f"it exited with status {done.returncode}"
        raise OperationFailed(
            f"the --translate command failed for {record.topic()}/{record.partition()} at offset {record.offset()}",
            cause=cause,
            hint=self._hint(record),
            name="TRANSLATE_FAILED",
        )
