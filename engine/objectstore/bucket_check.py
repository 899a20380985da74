"""Checks that a bucket is usable, and classifies the error if it is not."""

import asyncio
from typing import NamedTuple

from engine.objectstore.errors import BucketUnusable, ObjectMissing, StoreError
from engine.objectstore.store import ObjectStore, StoreSettings

TIMEOUT_S = 3.0
SETTINGS, FOLDER, KEYS, REGION, BUCKET, CLOCK, UNREACHABLE = (
    "settings",
    "folder",
    "keys",
    "region",
    "bucket",
    "clock",
    "unreachable",
)
THROTTLED = "throttled"
FAULTS = frozenset({SETTINGS, FOLDER, KEYS, REGION, BUCKET, CLOCK, UNREACHABLE, THROTTLED})
THROTTLED_WAIT_S = 1.1
"""Google Cloud Storage accepts one write per second to an object."""
_BY_CODE = {
    **dict.fromkeys(("RequestTimeTooSkewed", "RequestExpired"), CLOCK),
    **dict.fromkeys(
        ("AuthorizationHeaderMalformed", "IllegalLocationConstraintException", "PermanentRedirect"), REGION
    ),
    **dict.fromkeys(
        ("NoSuchBucket", "InvalidBucketName", "ContainerNotFound", "ContainerBeingDeleted"), BUCKET
    ),
    **dict.fromkeys(("AccessDenied", "ExpiredToken", "InvalidToken", "InvalidAuthenticationInfo"), KEYS),
    **dict.fromkeys(("SlowDown", "ServerBusy"), THROTTLED),
}
_BY_STATUS = {301: REGION, 307: REGION, 401: KEYS, 403: KEYS, 429: THROTTLED}


class BucketFault(NamedTuple):
    """Why the bucket cannot be used."""

    kind: str
    """One of `FAULTS`."""
    reason: str


async def check_bucket(settings: StoreSettings, key: str, data: bytes) -> BucketFault | None:
    """Write, read, list and delete an object; return the fault, or None. Only a throttled check is repeated, once."""
    fault = await _check_once(settings, key, data)
    if fault is None or fault.kind != THROTTLED:
        return fault
    await asyncio.sleep(THROTTLED_WAIT_S)
    return await _check_once(settings, key, data)


async def _check_once(settings: StoreSettings, key: str, data: bytes) -> BucketFault | None:
    try:
        store = ObjectStore(settings, retries=0)
        await store.put(key, data, timeout_s=TIMEOUT_S)
        await store.get(key, timeout_s=TIMEOUT_S)
        async for _ in store.list(f"{key}-/", timeout_s=TIMEOUT_S):  # an empty prefix
            pass
        await store.delete([f"{key}-"], timeout_s=TIMEOUT_S)
    except BucketUnusable as error:
        return BucketFault(SETTINGS if settings.folder is None else FOLDER, str(error))
    except ObjectMissing:
        where = settings.folder or settings.api_endpoint or "the server"
        return BucketFault(
            BUCKET if settings.folder is None else FOLDER,
            f"{where} has no {settings.provider.bucket_term} {settings.bucket}",
        )
    except StoreError as error:
        return BucketFault(FOLDER if settings.folder is not None else _classify(error), str(error))
    return None


def _classify(error: StoreError) -> str:
    return _BY_CODE.get(error.code) or _BY_STATUS.get(error.status, UNREACHABLE)
