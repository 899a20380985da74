"""Represents a release's public interface as facts: (subject, statement) pairs."""

import json
from collections.abc import Iterable, Iterator
from itertools import groupby
from pathlib import Path

from tests.compatibility.cluster_versions import PREVIOUS
from tests.compatibility.program import RELEASES

RECORDING = RELEASES / PREVIOUS
Fact = tuple[str, str]
JSON_TYPES = {bool: "boolean", int: "integer", float: "number", str: "string", list: "array", dict: "object"}


class Facts:
    """The facts observed in a release: those to record, and all that hold, which includes the implied ones."""

    def __init__(self) -> None:
        self.recorded_facts: set[Fact] = set()
        self.all_facts: set[Fact] = set()

    def add(self, subject: str, *statements: str, implied: bool = False) -> None:
        facts = {(subject, statement) for statement in statements}
        self.all_facts |= facts
        if not implied:
            self.recorded_facts |= facts

    def add_json(self, subject: str, value: object, path: str = "") -> None:
        """Add the path and type of every field. A null proves only that the field exists."""
        name = path or "."
        self.add(subject, f"{name} exists", implied=value is not None)
        if value is None:
            return
        is_parent = isinstance(value, list | dict) and bool(value)
        self.add(subject, f"{name} {JSON_TYPES[type(value)]}", implied=is_parent)
        if type(value) is int:
            self.add(subject, f"{name} number", implied=True)
        elif isinstance(value, list):
            for item in value:
                self.add_json(subject, item, f"{name}[]")
        elif isinstance(value, dict):
            for key, item in value.items():
                self.add_json(subject, item, f"{path}.{key}")


def json_values(text: str) -> Iterator[object]:
    """Yield the JSON objects and arrays at the start of `text`."""
    decoder = json.JSONDecoder()
    while (text := text.lstrip()).startswith(("{", "[")):
        try:
            value, end = decoder.raw_decode(text)
        except ValueError:
            return
        yield value
        text = text[end:]


def as_text(facts: Iterable[Fact]) -> str:
    """Format facts in sorted order: each subject on a line, with its statements indented below it."""
    return "".join(
        f"{subject}\n" + "".join(f"  {statement}\n" for _, statement in group)
        for subject, group in groupby(sorted(facts), key=lambda fact: fact[0])
    )


def read(path: Path) -> set[Fact]:
    """Parse a file in the format of `as_text`, skipping empty lines and comments."""
    facts, subject = set(), ""
    for line in path.read_text(encoding="utf-8").splitlines():
        if line.startswith("  "):
            facts.add((subject, line[2:]))
        elif line and not line.startswith("#"):
            subject = line
    return facts


def released_facts(part: str) -> set[Fact]:
    """Return the facts that the previous release recorded for this part of the interface, without its exceptions."""
    return read(RECORDING / f"{part}.txt") - read(RECORDING / "exceptions.txt")
