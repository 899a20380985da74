"""Limits a recording to the names that a release's user docs mention. Other names may change freely."""

import re
from collections.abc import Iterable, Iterator
from itertools import takewhile
from typing import Any

from tests.compatibility.commands import SHARED_FLAGS
from tests.compatibility.facts import Fact
from tests.compatibility.program import Program

_FLAG = re.compile(r"(?<![\w-])--?[A-Za-z][\w-]*")


def _listed(node: dict[str, Any], path: str) -> Iterator[str]:
    """Yield the commands and aliases below a group of `--print-tree` that its help lists."""
    for child in node.get("commands", ()):
        if not child["hidden"]:
            yield from (f"{path} {name}" for name in (child["name"], *child["aliases"]))
            yield from _listed(child, f"{path} {child['name']}")


class UserDocs:
    """The README, docs/ without the ADRs, and the manual pages, which contain the help of every command."""

    def __init__(self, program: Program) -> None:
        checkout = program.checkout
        self._commands = set(_listed(program.json("--print-tree")["root"], "rpk"))
        pages = [each for each in (checkout / "docs").rglob("*.md") if each.parent.name != "adr"]
        prose = "\n".join(each.read_text(encoding="utf-8") for each in (checkout / "README.md", *pages))
        self._manual = {
            each.stem: re.sub(r"\\f[A-Z]|\\&", "", each.read_text(encoding="utf-8")).replace("\\-", "-")
            for each in (checkout / "man").iterdir()
        }
        self._text = " ".join("\n".join([prose, *self._manual.values()]).split())
        self._words = {
            word.strip(".")
            for form in (r"[\w.-]+", r"[\w-]+", r"\w+")
            for word in re.findall(form, self._text)
        }
        self._shared_flags = set(_FLAG.findall(f"{prose} {self._manual['rpk']}"))
        templates = set(re.findall(r"`(?:[A-Z]+ )?(/[\w/{}:.-]+)", prose))
        self._routes = re.compile("|".join(re.sub(r"\{[^}]*\}", ".+", each) for each in templates))

    def limit(self, part: str, facts: Iterable[Fact]) -> set[Fact]:
        """Return the facts of this part of the interface whose names are all documented."""
        tests = {
            "commands": self._has_command_fact,
            "python": self._has_python_fact,
            "settings": self._has_setting,
            "session": self._has_session_fact,
        }
        return {fact for fact in facts if part not in tests or tests[part](*fact)}

    def _has(self, *names: str) -> bool:
        return self._words.issuperset(names)

    def _has_command(self, path: str) -> bool:
        return path in self._commands or re.search(rf"{re.escape(path)}(?![\w-])", self._text) is not None

    def _has_command_fact(self, path: str, statement: str) -> bool:
        if path == "exit codes":
            return True
        if shared := re.fullmatch(r"takes the (.+) flags", statement):
            statement = SHARED_FLAGS[shared[1]]
        flags = set(_FLAG.findall(statement.partition(" defaults to ")[0])) - self._shared_flags
        return (
            flags <= set(_FLAG.findall(self._manual.get(path.replace(" ", "-"), "")))
            and self._has(*re.findall(r"\w+", statement.partition("declares the field ")[2]))
            and self._has_command(path)
        )

    def _has_python_fact(self, name: str, statement: str) -> bool:
        named = re.match(
            r"(?:argument \d+ is|fixture|marker) (\w+)|(\w+) (?:can be given|defaults to)", statement
        )
        names = [name.rpartition(".")[2], *([named[1] or named[2]] if named else [])]
        return self._has(*(each for each in names if not each.startswith("__") and each != "self"))

    def _has_setting(self, subject: str, statement: str) -> bool:
        if subject.startswith("cluster property "):
            return self._has(subject.split()[-1])
        if subject == "redpanda.yaml":
            return self._has(*re.findall(r"\w+", statement))
        return subject == "-X" or subject.startswith("Kafka API") or self._has(statement)  # -X list is help

    def _has_session_fact(self, action: str, statement: str) -> bool:
        kind, *words = action.split()
        first = statement.split()[0]
        if kind == "metrics":
            family = re.sub(r"_(bucket|count|sum|total)$", "", first)
            is_named = any(map(self._has, (first, family, f"{family}_total")))
            return is_named and self._has(*statement.partition(" has the label ")[2].split())
        if kind in ("registry", "proxy"):
            return True  # the docs promise these APIs as a whole, like Kafka's
        if kind == "rpk":
            names = takewhile(lambda word: re.fullmatch(r"[a-z_][\w-]*", word), words)
            is_named = self._has(*list(names)[:2], *_FLAG.findall(action.partition(" <<< ")[0]))
        else:
            is_named = self._routes.fullmatch(words[1].partition("?")[0]) is not None
        return is_named and self._has(*re.findall(r"\w+", first if "." in first else ""))
