"""Reports fields that an output layout prints so that the boundary of their record is lost."""

from __future__ import annotations

from collections.abc import Callable

_ADVICE = "-f json keeps every record exactly"


class Losses:
    """Builds the checks that a compiled layout calls. Each kind of loss is reported once."""

    def __init__(self, warn: Callable[[str], None]) -> None:
        self._warn = warn
        self._reported: set[str] = set()

    def report(self, loss: str) -> None:
        if loss not in self._reported:
            self._reported.add(loss)
            self._warn(f"{loss}; {_ADVICE}")

    def delimiter_check(self, field: str, delimiter: bytes, following: bytes) -> Callable[[bytes], bytes]:
        """Return a pass-through for a field that must not contain `delimiter`, and that precedes `following`."""
        shown = delimiter.decode("utf-8", "backslashreplace")
        loss = (
            f"a {field} contains the delimiter {shown!r}, so the output cannot be split into the same records"
        )
        # The field may also end with the start of a delimiter that repeats itself, such as "||".
        overlap = following[: len(delimiter) - 1]
        return self.check(loss, lambda data: delimiter in data + overlap)

    def check(self, loss: str, is_lost: Callable[[bytes], object]) -> Callable[[bytes], bytes]:
        """Return a pass-through that reports `loss` when it first sees such a field."""
        reported = self._reported

        def checked(data: bytes) -> bytes:
            if loss not in reported and is_lost(data):
                self.report(loss)
            return data

        return checked
