"""An in-memory bucket on virtual time, in place of the library below `ObjectStore`."""

import asyncio
import errno
import time
from contextlib import contextmanager
from datetime import UTC, datetime
from types import SimpleNamespace

LATENCY_S = 0.02
CATALOG = "redpanda-iceberg-catalog/"


class MemoryBucket:
    """Has the functions of `obstore` that the brokers call."""

    FUNCTIONS = ("put_async", "get_async", "get_range_async", "head_async", "delete_async", "list")

    def __init__(self):
        self.objects = {}
        self._written_at = {}
        self._outages = {}
        self._is_blocking = False

    def fail(self, prefix, seconds):
        """Fail the requests for keys with this prefix, for a time."""
        self._outages[prefix] = time.monotonic() + seconds

    @contextmanager
    def inspected(self):
        """Suspend the outages for a synchronous check."""
        outages, self._outages = self._outages, {}
        try:
            yield
        finally:
            self._outages = outages

    def run_blocking(self, coroutine):
        """Complete a request at once, for the table writer's synchronous code."""
        self._is_blocking = True
        try:
            coroutine.send(None)
        except StopIteration as stop:
            return stop.value
        finally:
            self._is_blocking = False
        raise AssertionError("a blocking request was suspended")

    async def _request(self, key):
        if not self._is_blocking:
            await asyncio.sleep(LATENCY_S)
        if any(key.startswith(prefix) and time.monotonic() < end for prefix, end in self._outages.items()):
            raise OSError(errno.EIO, "simulated outage")

    def _describe(self, key):
        return {"path": key, "size": len(self.objects[key]), "last_modified": self._written_at[key]}

    async def put_async(self, _store, key, data, mode=None, **_options):
        if hasattr(data, "__aiter__"):
            data = b"".join([part async for part in data])
        await self._request(key)
        if mode == "create" and key in self.objects:
            raise FileExistsError(key)
        self.objects[key], self._written_at[key] = bytes(data), datetime.fromtimestamp(time.time(), UTC)

    async def head_async(self, _store, key):
        await self._request(key)
        if key not in self.objects:
            raise FileNotFoundError(key)
        return self._describe(key)

    async def get_range_async(self, store, key, start, end):
        await self.head_async(store, key)
        return self.objects[key][start:end]

    async def get_async(self, store, key, options=None):
        data = await self.get_range_async(store, key, options["range"]["offset"] if options else 0, None)

        async def body():
            return data

        return SimpleNamespace(bytes_async=body)

    async def delete_async(self, _store, keys):
        await self._request(keys[0])
        for key in keys:
            self.objects.pop(key, None)

    async def list(self, _store, folder, **_options):
        await self._request(folder)
        if page := [self._describe(key) for key in sorted(self.objects) if key.startswith(folder)]:
            yield page
