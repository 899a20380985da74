"""Reports fields that an output layout prints so that `produce` would not read them back."""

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

    def blanks(self, field: str) -> dict[bytes | None, bytes]:
        """Return a mapping of an empty or null field to no bytes. A lookup is cheaper than a call per record."""
        return _Blanks(lambda: self.report(f"a null {field} is printed as an empty one"))

    def delimiter_check(self, field: str, delimiter: bytes) -> Callable[[bytes], bytes]:
        """Return a pass-through for a field that `delimiter` ends."""
        shown = delimiter.decode("utf-8", "backslashreplace")
        loss = (
            f"a {field} contains the delimiter {shown!r}, so the output cannot be split into the same records"
        )
        # The field may also end with the start of a delimiter that repeats itself, such as "||".
        overlap = delimiter[:-1]
        return self.check(loss, lambda data: delimiter in data + overlap)

    def check(self, loss: str, is_lost: Callable[[bytes], object]) -> Callable[[bytes], bytes]:
        """Return a pass-through that reports `loss` when it first sees such a field."""
        reported = self._reported

        def checked(data: bytes) -> bytes:
            if loss not in reported and is_lost(data):
                self.report(loss)
            return data

        return checked


class _Blanks(dict[bytes | None, bytes]):
    def __init__(self, on_null: Callable[[], None]) -> None:
        super().__init__({b"": b""})
        self._on_null = on_null

    def __missing__(self, key: bytes | None) -> bytes:
        self._on_null()
        self[key] = b""
        return b""
