"""Keeps a segment readable under its old path while a thread renames it."""

from collections.abc import Iterator
from contextlib import contextmanager

from engine.storage.open_files import OpenFile, OpenFiles


class RenamableFiles(OpenFiles):
    """`OpenFiles` that bridges the time between a rename and the loop's update of the segment's path."""

    _renaming: OpenFile | None = None

    def get(self, path: str, *, create: bool = False) -> OpenFile:
        try:
            return super().get(path, create=create)
        except FileNotFoundError:
            file = self._renaming
            if file is None or file.path != path:
                raise
            return file

    @contextmanager
    def renaming(self, file: OpenFile, new_path: str) -> Iterator[None]:
        """Serve `file` under its old path, and evict both paths at the end. The caller holds `files_lock`."""
        self._renaming = file
        try:
            yield
        finally:
            self._renaming = None
            self.forget(file.path)
            self.forget(new_path)
