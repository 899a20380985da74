"""A blocking pyiceberg `FileIO` on top of the brokers' object store client.

A file is written as a whole when it is closed, and synced if the bucket is a directory. A snapshot therefore
never references a file that a power failure can lose.
"""

import asyncio
import threading
from collections.abc import Coroutine, Sequence
from functools import cache
from io import BytesIO
from pathlib import Path
from types import TracebackType
from typing import Any

from pyiceberg.io import FileIO, InputFile, InputStream, OutputFile, OutputStream

from engine.lakehouse.worker.locations import object_key
from engine.objectstore.errors import ObjectMissing
from engine.objectstore.store import ObjectStore, StoreSettings

TIMEOUT_S = 60.0


@cache
def _shared_loop() -> asyncio.AbstractEventLoop:
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, name="bucket", daemon=True).start()
    return loop


class Bucket(FileIO):  # type: ignore[misc]  # the library's types are not looked at
    """A thread-safe bucket, addressed by URIs such as ``s3://BUCKET/KEY``, ``file:///DIR/KEY`` and their variants."""

    def __init__(self, settings: StoreSettings) -> None:
        """Open the bucket. Raises `StoreError`."""
        super().__init__()
        self.root = settings.root
        self.is_directory = settings.folder is not None
        self._store = ObjectStore(settings)
        self._loop = _shared_loop()

    def _run[T](self, work: Coroutine[Any, Any, T]) -> T:
        return asyncio.run_coroutine_threadsafe(work, self._loop).result()

    def key(self, location: str) -> str:
        """Return the object key for `location`. Raises `ValueError` if it is outside the bucket."""
        return object_key(location, self._store.settings)

    def read(self, location: str) -> bytes:
        """Return an object's content. Raises `ObjectMissing` or `StoreError`."""
        return self._run(self._store.get(self.key(location), timeout_s=TIMEOUT_S))

    def size(self, location: str) -> int:
        """Return an object's size in bytes. Raises `ObjectMissing` or `StoreError`."""
        return self._run(self._store.size(self.key(location), timeout_s=TIMEOUT_S))

    def write(self, location: str, data: bytes) -> None:
        """Write or overwrite an object. Raises `StoreError`."""
        self._run(self._store.put(self.key(location), data, timeout_s=TIMEOUT_S))

    def create(self, location: str, data: bytes) -> bool:
        """Write an object unless it exists, and return whether it was written. Raises `StoreError`."""
        return self._run(self._store.create(self.key(location), data, timeout_s=TIMEOUT_S))

    def require_conditional_writes(self) -> None:
        """Raise `ConditionalWriteUnsupported` unless `create` excludes other writers. Raises `StoreError`."""
        self._run(self._store.require_conditional_writes(timeout_s=TIMEOUT_S))

    def names(self, location: str) -> list[str]:
        """List the keys under `location`, relative to it. Raises `StoreError`."""
        return self._run(self._names(f"{self.key(location)}/"))

    async def _names(self, folder: str) -> list[str]:
        pages = self._store.list(folder, timeout_s=TIMEOUT_S)
        return [each.key.removeprefix(folder) async for page in pages for each in page]

    def unfinished_files(self, location: str) -> list[Path]:
        """List the files of unfinished writes under `location`, if the bucket is a directory.

        The library writes ``NAME#NUMBER`` and renames it. It can neither list nor delete such a name.
        """
        folder = self._store.settings.folder
        paths = () if folder is None else Path(folder, self.key(location)).rglob("*#*")
        return [path for path in paths if path.name.partition("#")[2].isdecimal() and path.is_file()]

    def delete_all(self, locations: Sequence[str]) -> None:
        """Delete these objects. Raises `StoreError`."""
        self._run(self._store.delete([self.key(each) for each in locations], timeout_s=TIMEOUT_S))

    # ---- FileIO

    def new_input(self, location: str) -> InputFile:
        return _Object(self, location)

    def new_output(self, location: str) -> OutputFile:
        return _Object(self, location)

    def delete(self, location: str | InputFile | OutputFile) -> None:
        name = location if isinstance(location, str) else location.location
        self._run(self._store.delete([self.key(name)], timeout_s=TIMEOUT_S))


class _Object(InputFile, OutputFile):  # type: ignore[misc]  # likewise
    """One object, to be read or written."""

    def __init__(self, bucket: Bucket, location: str) -> None:
        super().__init__(location=location)
        self._bucket = bucket

    def __len__(self) -> int:
        return self._bucket.size(self.location)

    def exists(self) -> bool:
        try:
            return bool(len(self) + 1)
        except ObjectMissing:
            return False

    def open(self, seekable: bool = True) -> InputStream:  # noqa: FBT001, FBT002 - theirs
        return BytesIO(self._bucket.read(self.location))

    def to_input_file(self) -> InputFile:
        return self

    def create(self, overwrite: bool = False) -> OutputStream:  # noqa: FBT001, FBT002 - theirs
        return _UploadStream(self._bucket, self.location)


class _UploadStream(BytesIO):
    """An output stream that uploads its content on close, unless its `with` block raised."""

    def __init__(self, bucket: Bucket, location: str) -> None:
        super().__init__()
        self._bucket = bucket
        self._location = location

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if error is not None:
            super().close()
        self.close()

    def close(self) -> None:
        if not self.closed:
            data = self.getvalue()
            super().close()
            self._bucket.write(self._location, data)
