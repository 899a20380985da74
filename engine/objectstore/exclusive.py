"""Creates an object that only brokers write, such that one of several competing clusters wins, on any store.

Without conditional writes, a writer announces itself under `locks/KEY/` and lists that folder. Of two competitors, at
least the later one sees the other and gives up, provided that listings are strongly consistent. Other programs know
nothing of this, so it cannot protect the commits of an Iceberg table.
"""

import asyncio
from contextlib import suppress
from uuid import uuid4

from engine.objectstore.errors import ConditionalWriteUnsupported, ObjectMissing, StoreError
from engine.objectstore.store import ObjectStore

FOLDER = "locks/"
HOLD_S = 60.0
"""The deadline for all requests under one lock."""
EXPIRY_MS = 300_000
"""The age, by the store's clock, at which a lock is taken to be abandoned."""


async def create_exclusively(store: ObjectStore, key: str, data: bytes, *, timeout_s: float) -> bool:
    """Like `ObjectStore.create`. Raises `StoreError` also while a competitor holds the lock; retry then."""
    with suppress(ConditionalWriteUnsupported):
        return await store.create(key, data, timeout_s=timeout_s)
    if await _exists(store, key, timeout_s):
        return False
    lock = f"{FOLDER}{key}/{uuid4().hex}"
    is_writing = False
    try:
        async with asyncio.timeout(HOLD_S):
            await _acquire(store, lock, timeout_s)
            if await _exists(store, key, timeout_s):
                return False
            is_writing = True
            await store.put(key, data, timeout_s=timeout_s)
            is_writing = False
    except TimeoutError as error:
        raise StoreError(f"cannot create {key}: timed out after {HOLD_S:g} s") from error
    finally:
        if not is_writing:  # a failed write may still arrive, so its lock stays until it expires
            with suppress(StoreError):
                await store.delete([lock], timeout_s=timeout_s)
    return True


async def _acquire(store: ObjectStore, lock: str, timeout_s: float) -> None:
    folder = lock[: lock.rindex("/") + 1]
    await store.put(lock, b"", timeout_s=timeout_s)
    locks = {
        each.key: each.modified_ms async for page in store.list(folder, timeout_s=timeout_s) for each in page
    }
    now_ms = locks.pop(lock, None)
    if now_ms is None:
        raise StoreError(
            f"cannot lock {folder}: the store has neither conditional writes nor consistent listings"
        )
    if any(now_ms - written_ms < EXPIRY_MS for written_ms in locks.values()):
        raise StoreError(
            f"another writer holds {folder}: try again; an abandoned lock expires after {EXPIRY_MS // 60_000} min"
        )
    if locks:
        await store.delete(list(locks), timeout_s=timeout_s)


async def _exists(store: ObjectStore, key: str, timeout_s: float) -> bool:
    try:
        await store.size(key, timeout_s=timeout_s)
    except ObjectMissing:
        return False
    return True
