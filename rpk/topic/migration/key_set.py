"""A set of key hashes whose memory use is bounded."""

from typing import TYPE_CHECKING

from rpk.out.errors import OperationFailed

if TYPE_CHECKING:
    import sqlite3

IN_MEMORY_MAX = 1_000_000


class KeySet:
    """Keeps the first `IN_MEMORY_MAX` hashes in memory, and the others in a temporary file. Raises RpkError."""

    def __init__(self) -> None:
        self._memory: set[int] = set()
        self._file: sqlite3.Connection | None = None
        self._in_file = 0

    def __len__(self) -> int:
        return len(self._memory) + self._in_file

    def add(self, key: int) -> None:
        if key in self._memory:
            return
        if not self._in_file and len(self._memory) < IN_MEMORY_MAX:
            self._memory.add(key)
        else:
            self._in_file += self._change("INSERT OR IGNORE INTO keys VALUES (?)", key)

    def discard(self, key: int) -> None:
        if key in self._memory:
            self._memory.remove(key)
        elif self._in_file:
            self._in_file -= self._change("DELETE FROM keys WHERE hash = ?", key)

    def clear(self) -> None:
        """Remove all hashes, and the file."""
        if self._file is not None:
            self._file.close()
        self._memory, self._file, self._in_file = set(), None, 0

    def _change(self, statement: str, key: int) -> int:
        import sqlite3  # Python can be built without it, and few topics need it

        try:
            if self._file is None:
                self._file = sqlite3.connect("")  # SQLite deletes an unnamed database when it is closed
                self._file.execute("CREATE TABLE keys (hash INTEGER PRIMARY KEY)")
            return self._file.execute(statement, (key,)).rowcount
        except sqlite3.Error as error:
            raise OperationFailed(
                "cannot store the keys of a compacted topic in a temporary file",
                cause=str(error),
                hint="set TMPDIR to a directory with free space, and run the command again",
            ) from error
