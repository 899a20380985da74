"""The resources shared by the components of one storage. It does not import `Log`, so every component can import it."""

import asyncio
from dataclasses import dataclass, field

from engine.base.clock import Clock
from engine.storage.background import Background
from engine.storage.config import StorageConfig
from engine.storage.disk import Disk
from engine.storage.flusher import Flusher
from engine.storage.index_cache import IndexCache
from engine.storage.open_files import OpenFiles


@dataclass(slots=True, kw_only=True, eq=False)
class StorageContext:
    """The shared resources of one data directory, created by `Storage`. Loop thread only."""

    directory: str
    config: StorageConfig
    """Replaced while running when an operator changes a setting."""
    clock: Clock
    loop: asyncio.AbstractEventLoop
    disk: Disk
    files: OpenFiles
    indexes: IndexCache
    flusher: Flusher
    background: Background
    flushed_lsn: int
    """The end of the write-ahead log as of the last flush."""
    closed: bool = False
    """Whether `Storage.close` has begun."""
    files_lock: asyncio.Lock = field(default_factory=asyncio.Lock)
    """Held while a log's set of segment files changes in more than one step."""
