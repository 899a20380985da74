"""Runs SQL in DuckDB and loads each topic when the statement turns out to need it.

DuckDB's binder decides what is a table: a statement that fails for a missing one runs again once the topic is loaded. That
covers every construct (CTEs, PIVOT, COPY, query_table), and a statement has no effect before it is bound.
"""

import os
import re
import shutil
import stat
from collections.abc import Callable
from contextlib import suppress
from itertools import chain
from pathlib import Path
from typing import Any

from rpk.client.kafka.model import Topic
from rpk.config.run import Run
from rpk.out.errors import NotFound, RpkError, UsageError
from rpk.topic.query_bytes import FIELD_OPERATOR, refuse_escaped_bytes
from rpk.topic.query_text import Statement, quoted

_NAME = r"[A-Za-z0-9._-]{1,249}"
_TOKEN = re.compile(rf"""(["'])({_NAME})\1|(\w+)""".encode())
_PART = r'(?:[\w\x80-\xff]+|"[^"]+")'
_QUALIFIED = re.compile(rf"{_PART}((?:\s*\.\s*{_PART})+)".encode())
NEEDS_EXTENSION = "the required extension"
"""Part of DuckDB's error for an extension that it cannot load."""
_PENDING = ":topic"
"""Suffix of the missing table behind a placeholder view: no topic name or file extension has a colon."""
_MISSING = re.compile(
    rf'[\w ]+ Error: (?:Table with name "?({_NAME})(?:{_PENDING})?"? does not exist!'
    rf'|Circular reference to CTE "({_NAME})")'
)


class TopicTables:
    """The topics of one SQL text. `find` raises an RpkError for a topic that cannot be read; `load` creates its table.

    `directory` holds what the statements read from pipes.
    """

    def __init__(
        self,
        run: Run,
        database: Any,  # noqa: ANN401 - DuckDB's connection
        directory: Path,
        find: Callable[[str], Topic],
        load: Callable[[Topic], None],
    ) -> None:
        self._run = run
        self._database = database
        self._directory = directory
        self._find = find
        self._load = load
        self._candidate_names: set[str] = set()
        self._placeholders: set[str] = set()
        self._tried: dict[str, RpkError | None] = {}
        self._pipes: dict[str, Path] = {}

    def execute(self, sql: str) -> None:
        """Run the statements; the connection then holds the last result. Raises duckdb.Error and RpkError."""
        import duckdb

        # Otherwise DuckDB takes a Python variable of the caller for a table of the same name.
        self._database.execute("set python_enable_replacements = false")
        statements = self._database.extract_statements(sql)
        if not statements:
            raise UsageError("the SQL text contains no statement", name="INVALID_SQL")
        self._candidate_names = _possible_names(sql)
        self._add_placeholders()
        self._prevent_downloads(sql)
        self._database.execute(FIELD_OPERATOR)
        for statement in statements:
            with self._run.waiting("the input"):
                stored = self._without_pipes(statement.query)
            while True:
                try:
                    with self._run.waiting("the result"):
                        refuse_escaped_bytes(self._database, stored or statement.query)
                        self._database.execute(stored or statement)
                    break
                except duckdb.Error as error:
                    missing = _MISSING.match(str(error))
                    if missing is None or not self._provide(missing[missing.lastindex or 0]):
                        raise

    def _without_pipes(self, sql: str) -> str | None:
        """Store the pipes that a statement reads, such as /dev/stdin, and return it with their files; None if it has none.

        A statement is bound several times, and each time would take input from a pipe.
        """
        statement = Statement(sql)
        files = []
        for at in chain.from_iterable(statement.tables()):
            name = statement.tokens[at].string
            if name is None or not _is_pipe(name):
                continue
            if name not in self._pipes:
                path = self._pipes[name] = self._directory / str(len(self._pipes)) / Path(name).name
                path.parent.mkdir()
                with Path(name).open("rb") as pipe, path.open("wb") as file:
                    shutil.copyfileobj(pipe, file)
            files.append((range(at, at + 1), "'" + str(self._pipes[name]).replace("'", "''") + "'"))
        return statement.text(replacements=files) if files else None

    def _add_placeholders(self) -> None:
        """Shadow the names that DuckDB would resolve itself, such as events.json (a file) or pg_class, so
        that they fail to bind.
        """
        views = self._database.execute("select view_name from duckdb_views()").fetchall()
        built_in = {name for (name,) in views}
        for name in {word.lower(): word for word in sorted(self._candidate_names)}.values():
            if ("." in name and re.search("[A-Za-z]", name)) or name.lower() in built_in:
                pending = quoted(name + _PENDING)
                self._database.execute(
                    f"create temp table {pending} (value blob);"
                    f"create temp view {quoted(name)} as from {pending}; drop table {pending}"
                )
                self._placeholders.add(name)

    def _prevent_downloads(self, sql: str) -> None:
        """Disable automatic extension installation if the SQL has an unquoted name such as x.avro.

        DuckDB treats that as a file and downloads the format's extension before looking for it. No
        placeholder can shadow such a name.
        """
        import duckdb

        self._database.execute("set autoinstall_known_extensions = false")
        for suffix in _suffixes(sql):
            try:
                self._database.execute(f"describe from {quoted(_PENDING + suffix)}")
            except duckdb.Error as error:
                if NEEDS_EXTENSION in str(error):
                    return
        self._database.execute("reset autoinstall_known_extensions")

    def _provide(self, name: str) -> bool:
        """Load the topic, or let DuckDB resolve the name itself. Return False if this was already tried."""
        if name in self._tried:
            if (error := self._tried[name]) is not None:
                raise error
            return False
        self._tried[name] = None
        if name in self._placeholders:
            self._database.execute(f"drop view temp.main.{quoted(name)}")
        try:
            topic = self._find(name)
        except RpkError as error:
            is_file = "." in name and Path(name).is_file()
            if not is_file and ("." in name or not isinstance(error, NotFound)):
                raise
            if not isinstance(error, NotFound):
                error.hint = (
                    f"a topic may have the name {name}; to read the file, use single quotes: from '{name}'"
                )
                raise
            self._tried[name] = error
            return True
        self._refuse_other_case(name)
        self._load(topic)
        return True

    def _refuse_other_case(self, name: str) -> None:
        """Raise UsageError for two topics whose names differ only in case, since DuckDB would read one for both."""
        for other in sorted(self._candidate_names - {name}):
            if other.lower() != name.lower():
                continue
            try:
                self._find(other)
            except RpkError:
                continue
            raise UsageError(
                f"topics {name} and {other} cannot be used in the same statement",
                cause="table names in DuckDB are case-insensitive",
                hint=f"copy one to a file first: copy {quoted(other)} to 'other.parquet'",
                name="INVALID_SQL",
            )


def _possible_names(sql: str) -> set[str]:
    """Return the identifiers and strings that could name a topic, except strings that name an existing file."""
    import duckdb

    text = sql.encode()  # token positions count bytes
    names = set()
    for position, _ in duckdb.tokenize(sql):
        if token := _TOKEN.match(text, position):
            name = (token[2] or token[3]).decode()
            if token[1] != b"'" or not Path(name).is_file():
                names.add(name)
    return names


def _is_pipe(name: str) -> bool:
    """Return whether the name is that of a pipe other than stdout."""
    with suppress(OSError, ValueError):
        named = os.stat(name)
        return stat.S_ISFIFO(named.st_mode) and not os.path.samestat(named, os.fstat(1))
    return False


def _suffixes(sql: str) -> set[str]:
    """Return each qualified name without its first part: `.avro` for both `x.avro` and `"x"."avro"`."""
    import duckdb

    text = sql.encode()
    names = (_QUALIFIED.match(text, position) for position, _ in duckdb.tokenize(sql))
    suffixes = {re.sub(r'[\s"]', "", name[1].decode()) for name in names if name}
    return {each for each in suffixes if re.fullmatch(_NAME, each) and re.search("[A-Za-z]", each)}
