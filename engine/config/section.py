"""Typed access to one mapping of the node file, with errors that name the file, the key and the fix.

`finish` adds a warning to `Warnings` for each key that was never read. Where a misspelled key could leave a listener
open, `reject_unknown` raises instead. Both suggest the closest known key.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from engine.config.errors import ConfigError, ConflictingKeys
from engine.config.yaml_file import boolean_of, integer_of
from engine.config.yaml_values import Plain


@dataclass(slots=True, kw_only=True)
class Warnings:
    """Warnings collected while reading a file, at most `LINES_MAX`."""

    LINES_MAX = 50
    file: str
    lines: list[str] = field(default_factory=list)

    def add(self, line: str) -> None:
        """Add a warning, unless the limit is reached."""
        if len(self.lines) < self.LINES_MAX:
            self.lines.append(line)


def _type_name(value: object) -> str:
    if value is None:
        return "null"
    for kind, name in (
        (bool, "a boolean"),
        (int, "an integer"),
        (float, "a number"),
        (str, "text"),
        (list, "a list"),
    ):
        if isinstance(value, kind):
            return name
    return "a mapping"


def _suggestion(name: str, known: Sequence[str]) -> str | None:
    from difflib import get_close_matches  # rarely needed

    near = get_close_matches(name[:256], known, n=1)
    return f"did you mean {near[0]}?" if near else None


class Section:
    """A reader for the mapping at the dotted `path` in the file `warnings.file`."""

    def __init__(self, values: Mapping[str, Plain], path: str, warnings: Warnings) -> None:
        self._values = values
        self._path = path
        self._remarks = warnings
        self._read_keys: set[str] = set()

    def __contains__(self, name: str) -> bool:
        return name in self._values

    def key(self, name: str) -> str:
        """Return the dotted path of `name`."""
        return f"{self._path}.{name}" if self._path else name

    def invalid(self, name: str, problem: str, fix: str) -> ConfigError:
        """Return the error for an invalid key, for the caller to raise."""
        return ConfigError(self._remarks.file, self.key(name), problem, fix)

    def conflict(self, name: str, problem: str, fix: str) -> ConflictingKeys:
        """Return the error for a key that conflicts with another, for the caller to raise."""
        return ConflictingKeys(self._remarks.file, self.key(name), problem, fix)

    def raw(self, name: str) -> Plain:
        """Return the unconverted value, or None if it is absent, and mark the key as read."""
        self._read_keys.add(name)
        return self._values.get(name)

    def ignore(self, *names: str) -> None:
        """Mark keys as read, so that they are not reported as unknown."""
        self._read_keys.update(names)

    def text(self, name: str, default: str | None) -> str | None:
        """Read a string; a number is converted to one."""
        value = self.raw(name)
        if value is None:
            return default
        if isinstance(value, (bool, dict, list)):
            raise self.invalid(name, f"must be a string, not {_type_name(value)}", "put it in quotes")
        return str(value)

    def word(self, name: str, default: str | None, allowed: Sequence[str]) -> str | None:
        """Read a string that must be one of `allowed`."""
        value = self.text(name, default)
        if value is not None and value != default and value not in allowed:
            raise self.invalid(name, f"cannot be {value[:80]!r}", "use one of " + ", ".join(allowed))
        return value

    def integer(self, name: str, default: int | None, *, minimum: int, maximum: int) -> int | None:
        """Read an integer from `minimum` to `maximum`, which may be written as a string."""
        value = self.raw(name)
        if value is None:
            return default
        number = integer_of(value)
        if number is None:
            raise self.invalid(
                name,
                f"must be an integer, not {_type_name(value)}",
                f"use a value from {minimum} to {maximum}",
            )
        if not minimum <= number <= maximum:
            raise self.invalid(name, "is out of range", f"use a value from {minimum} to {maximum}")
        if isinstance(value, str) and value.isdecimal() and int(value) != number:
            self._remarks.add(f"{self._remarks.file}: {self.key(name)} {value} is octal and means {number}")
        return number

    def boolean(self, name: str, *, default: bool) -> bool:
        value = self.raw(name)
        if value is None:
            return default
        flag = boolean_of(value)
        if flag is None:
            raise self.invalid(name, f"must be a boolean, not {_type_name(value)}", "use true or false")
        return flag

    def section(self, name: str) -> Section | None:
        """Return the mapping under `name`, or None if it is absent or null."""
        value = self.raw(name)
        if value is None:
            return None
        if not isinstance(value, dict):
            raise self.invalid(
                name, f"must be a mapping, not {_type_name(value)}", "indent its keys below it"
            )
        return Section(value, self.key(name), self._remarks)

    def sections(self, name: str, *, count_max: int = 64) -> list[Section] | None:
        """Return the list of mappings under `name`, or None if it is absent. A single mapping counts as a
        list of one.
        """
        value = self.raw(name)
        if value is None:
            return None
        items = [value] if isinstance(value, dict) else value
        if not isinstance(items, list) or not all(isinstance(item, dict) for item in items):
            raise self.invalid(
                name, "must be a list of mappings", "add entries such as '- address: …' below it"
            )
        if len(items) > count_max:
            raise self.invalid(name, f"has {len(items)} entries", f"use at most {count_max}")
        return [
            Section(item, f"{self.key(name)}[{index}]", self._remarks)
            for index, item in enumerate(items)
            if isinstance(item, dict)
        ]

    def unread(self) -> dict[str, Plain]:
        """Return the entries that have not been read."""
        return {name: value for name, value in self._values.items() if name not in self._read_keys}

    def reject_unknown(self, known: Sequence[str]) -> None:
        """Raise `ConfigError` for the first key that is not in `known`."""
        for name in self._values:
            if name not in known:
                fix = _suggestion(name, known) or f"remove it, or use one of {', '.join(known)}"
                raise self.invalid(name[:256], "is an unknown key", fix)

    def warn_inert(self, inert: Mapping[str, str]) -> None:
        """Add a warning for each key of `inert` that is set. The values are the reasons."""
        for name, reason in inert.items():
            if self.raw(name) is not None:
                self._remarks.add(
                    f"{self._remarks.file}: {self.key(name)} is accepted without effect: {reason}"
                )

    def finish(self, known: Sequence[str] = ()) -> None:
        """Add a warning for every key that has not been read."""
        names = sorted(self._read_keys | set(known))
        for name in self.unread():
            hint = f"; {near}" if (near := _suggestion(name, names)) else ""
            self._remarks.add(f"{self._remarks.file}: unknown key {self.key(name)[:256]} is ignored{hint}")
