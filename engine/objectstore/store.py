"""The object store client: put, get, list and delete, with per-request timeouts and bounded concurrency.

It wraps `obstore` (the `tiered` extra), which is imported when the first store is created and runs requests
on its own threads, without the GIL. The library retries with exponential backoff; a request that still fails
raises `StoreError`.

A bucket named like a path (`file:///mnt/bucket` or `/mnt/bucket`) is that directory, for trials and shared
file systems. Objects written there are synced before the write returns.
"""

import asyncio
import errno
import os
import re
import time
from base64 import b64decode
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from datetime import timedelta
from functools import cached_property
from http import HTTPStatus
from itertools import batched
from pathlib import Path
from typing import Any, NamedTuple
from uuid import uuid4

from engine.base import platform
from engine.base.private_directory import close_to_others
from engine.base.rates import TokenBucket
from engine.config.cluster_config import bucket_directory
from engine.config.extras import how_to_install
from engine.config.storage_providers import AZURE, DIRECTORY, S3, Provider, service_provider
from engine.objectstore.errors import BucketUnusable, ConditionalWriteUnsupported, ObjectMissing, StoreError

PART_BYTES = 8 << 20
"""Larger objects are uploaded in parts of this size."""
_CONCURRENT_PARTS = 2
_KEYS_PER_BULK_DELETE = 1000
_CONCURRENT_SINGLE_DELETES = 50
_NO_BULK_DELETE = (400, 405, 501)
"""The statuses of a store that does not support DeleteObjects. Google's returns 400."""
_STATUS = re.compile(r"status code: (\d{3})\b")
_RETRIES = 5
_AZURITE_ACCOUNT = "devstoreaccount1"
_TRIAL_PREFIX = "conditional-write-trial."
_TRIAL_INTERVAL_S = 300.0
"""How long a store is taken to lack conditional writes before they are tried again."""
_THREADS_MAX = 2
"""Library threads per process. The default, one per core, adds up on a host with many brokers."""
_SERVER_ERROR = re.compile(r"<Code>(\w+)</Code>(?:\s*<Message>([^<]*)</Message>)?")
"""Matches the error code and message in an S3 or Azure response."""
_KEY_ERROR = re.compile(r"DeleteObjects request failed for key .*\(code: (\w+)\)")
"""Matches the error code of one key in a bulk delete, whose HTTP status is 200."""
_REQUEST = re.compile(
    r"^.*Error performing (\w+ \S+) in [^-]* - (?:HTTP error: |Server returned non-2xx status code: )?"
)
"""Matches the library's error prefix. Its elapsed time is removed so that repeated errors compare equal."""
_SYSTEM_ERROR = re.compile(r'(?:message|error): "([^"]+)"')
_TLS_ERRORS = (
    ("InvalidContentType", "the server does not use TLS on this port"),
    ("NotValidForName", "the server's certificate does not match its host name"),
    ("Expired", "the server's certificate has expired"),
    (
        "CaUsedAsEndEntity",
        "the server's certificate is a CA certificate (reissue it with basicConstraints=CA:FALSE)",
    ),
    ("InvalidCertificate", "the server's certificate is not signed by an authority that this host trusts"),
)
"""Explanations by substring of the library's error dump; the first match wins."""
_PANIC = "RustPanic"
"""The class name of the library's unexpected errors; the class cannot be imported."""


@dataclass(frozen=True, slots=True, kw_only=True)
class StoreSettings:
    """The bucket's location and credentials, named after the cluster properties `cloud_storage_…`."""

    bucket: str
    region: str | None = None
    access_key: str | None = None
    secret_key: str | None = field(default=None, repr=False)
    api_endpoint: str | None = None
    """The host name, or None for the provider's default."""
    api_endpoint_port: int = 443
    disable_tls: bool = False
    trust_file: str | None = None
    url_style: str | None = None
    """virtual_host or path. If None, path is used with a custom endpoint and virtual_host with Amazon's."""
    credentials_source: str = "config_file"
    """config_file uses the two keys; other values use the host's credentials (instance metadata, web identity)."""
    azure_storage_account: str | None = None
    """If set, the bucket is a container of this Azure account."""
    azure_shared_key: str | None = field(default=None, repr=False)
    azure_sas_token: str | None = field(default=None, repr=False)
    """A token issued by a REST catalog, which takes precedence over the shared key."""
    max_connections: int = 20

    @property
    def endpoint_url(self) -> str | None:
        """The endpoint's URL, or None for the provider's default."""
        if self.api_endpoint is None:
            return None
        return f"{'http' if self.disable_tls else 'https'}://{self.api_endpoint}:{self.api_endpoint_port}"

    @property
    def folder(self) -> str | None:
        """The directory that serves as the bucket, or None for a real object store."""
        return bucket_directory(self.bucket)

    @property
    def provider(self) -> Provider:
        """The kind of storage."""
        return service_provider(self.azure_storage_account) if self.folder is None else DIRECTORY

    @property
    def is_path_style(self) -> bool:
        """Whether URLs name the bucket (on Azure, the account) in the path instead of the host name."""
        is_emulator = self.provider is AZURE and self.azure_storage_account == _AZURITE_ACCOUNT
        if is_emulator and self.url_style == "path" and self.api_endpoint is not None:
            # Azure itself has no path style, and only the account tells its custom domains from the emulator.
            return not self.api_endpoint.lower().startswith(f"{self.azure_storage_account}.")
        return self.provider.is_path_style(self.api_endpoint, self.url_style)

    @property
    def root(self) -> str:
        """The URI prefix by which other programs address the bucket's objects."""
        bucket = self.bucket if self.folder is None else self.folder.rstrip("/")
        return self.provider.root.format(bucket=bucket, account=self.azure_storage_account)


def blob_endpoint(
    host: str | None, port: int, adls_host: str | None, adls_port: int | None
) -> tuple[str | None, int]:
    """Return the host and port of Azure's Blob service; a host of None means Azure's default.

    As in Redpanda, `cloud_storage_api_endpoint` names the Blob service and
    `cloud_storage_azure_adls_endpoint` the Data Lake service. Earlier releases used the latter for the Blob
    service, which still applies where it cannot mean anything else.
    """
    if adls_host is None:
        return host, port
    services = adls_host.lower().split(".")[1:]
    if host is None and "dfs" in services:
        is_public = adls_host.endswith(".core.windows.net")
        return None if is_public else adls_host.replace(".dfs.", ".blob."), port
    if host is None or "blob" in services or (host == adls_host and port == 443):
        return adls_host, adls_port or port
    return host, port


class ObjectInfo(NamedTuple):
    """One object of a listing."""

    key: str
    size_bytes: int
    modified_ms: int


class ObjectStore:
    """A client for one bucket. Every request raises `StoreError` on failure or after `timeout_s`. Loop thread only."""

    def __init__(
        self, settings: StoreSettings, retries: int = _RETRIES, rate: TokenBucket | None = None
    ) -> None:
        """`retries` applies to each request, and `rate` limits the bytes of `put_parts`.

        Raises `BucketUnusable` if the library is not installed or the settings are invalid.
        """
        os.environ.setdefault("TOKIO_WORKER_THREADS", str(min(_THREADS_MAX, os.process_cpu_count() or 1)))
        try:
            import obstore
        except ImportError as error:
            raise BucketUnusable(
                f"object storage needs the package obstore: {how_to_install('tiered')}"
            ) from error
        self._library: Any = obstore
        self._missing = (obstore.exceptions.NotFoundError, FileNotFoundError)
        self.settings = settings
        self._rate = rate
        self._retries = retries
        self._has_bulk_delete = True
        self._has_conditional_writes = False
        self._next_trial_s = float("-inf")
        self._slots = asyncio.Semaphore(settings.max_connections)
        # `put_parts` has separate slots, because its source may need a slot to read from the bucket.
        self._multipart_slots = asyncio.Semaphore(settings.max_connections)
        try:
            self._store: Any = _open(settings, retries)
        except (obstore.exceptions.BaseError, OSError, ValueError) as error:
            reason = _reason(error)
            raise BucketUnusable(f"the bucket {settings.bucket} cannot be used: {reason}") from error

    async def put(self, key: str, data: bytes | memoryview, *, timeout_s: float) -> None:
        """Write an object atomically."""
        async with self._request("write", key, timeout_s):
            await self._library.put_async(self._store, key, data, use_multipart=len(data) > PART_BYTES)
            await self._sync(key)

    async def create(self, key: str, data: bytes, *, timeout_s: float) -> bool:
        """Write an object unless it exists, and return whether it was written.

        False may also mean that this request was retried after its first attempt had succeeded. Raises
        `ConditionalWriteUnsupported` instead of overwriting.
        """
        # A directory needs no probe: the write itself fails on a file system without hard links.
        if self.settings.provider is not DIRECTORY:
            await self.require_conditional_writes(timeout_s=timeout_s)
        return await self._create(key, data, timeout_s)

    async def require_conditional_writes(self, *, timeout_s: float) -> None:
        """Raise `ConditionalWriteUnsupported` unless the store refuses to create an object twice.

        Some stores ignore the precondition and report success, so only a trial tells.
        """
        if not self._has_conditional_writes and time.monotonic() >= self._next_trial_s:
            self._has_conditional_writes = await self._try_conditional_write(timeout_s)
            self._next_trial_s = time.monotonic() + _TRIAL_INTERVAL_S
        if not self._has_conditional_writes:
            provider = self.settings.provider
            raise ConditionalWriteUnsupported(
                f"the {provider.bucket_term} {self.settings.bucket} does not support conditional writes ({provider.precondition})"
            )

    async def _try_conditional_write(self, timeout_s: float) -> bool:
        key = f"{_TRIAL_PREFIX}{uuid4().hex}"
        try:
            await self._create(key, b"1", timeout_s)
            return not await self._create(key, b"2", timeout_s)
        except ConditionalWriteUnsupported:
            return False
        finally:
            with suppress(StoreError):  # the bucket check reports a store that cannot delete
                await self.delete([key], timeout_s=timeout_s)

    async def _create(self, key: str, data: bytes, timeout_s: float) -> bool:
        async with self._request("create", key, timeout_s):
            try:
                await self._library.put_async(self._store, key, data, mode="create", use_multipart=False)
            except self._library.exceptions.AlreadyExistsError, FileExistsError:
                return False
            except (self._library.exceptions.BaseError, NotImplementedError) as error:
                if self._status(error) == HTTPStatus.NOT_IMPLEMENTED or _code(error) == "NotImplemented":
                    raise ConditionalWriteUnsupported(f"cannot create {key}: {_reason(error)}") from error
                raise
            await self._sync(key)
        return True

    async def put_parts(self, key: str, parts: AsyncIterator[bytes], *, timeout_s: float) -> None:
        """Write a large object atomically. If `parts` raises, the error propagates and nothing is written.

        `timeout_s` applies to each part, so queueing and a slow, shared network do not time out the whole
        upload.
        """
        failed: list[Exception] = []  # excludes the GeneratorExit when the library stops reading

        async def guarded(deadline: asyncio.Timeout) -> AsyncIterator[bytes]:
            try:
                async for part in parts:
                    waits_s = self._throttle_delay_s(len(part))
                    if not deadline.expired():
                        deadline.reschedule(asyncio.get_running_loop().time() + waits_s + timeout_s)
                    await asyncio.sleep(waits_s)
                    yield part
            except Exception as error:
                failed.append(error)
                raise

        try:
            async with self._request("write", key, timeout_s, self._multipart_slots) as deadline:
                await self._library.put_async(
                    self._store,
                    key,
                    guarded(deadline),
                    chunk_size=PART_BYTES,
                    max_concurrency=_CONCURRENT_PARTS,
                )
                await self._sync(key)
        except StoreError:
            if failed:
                raise failed[0] from None
            raise

    def _throttle_delay_s(self, length: int) -> float:
        """Take `length` bytes from the rate limit, and return the delay owed for the bytes taken earlier."""
        if self._rate is None:
            return 0.0
        now_s = time.monotonic()
        wait_s = self._rate.take(0, now_s)
        self._rate.take(length, now_s)
        return wait_s

    async def get(self, key: str, *, timeout_s: float, start: int = 0, end: int | None = None) -> bytes:
        """Return an object's bytes [start, end); all of them without `end`. Raises `ObjectMissing`."""
        async with self._request("read", key, timeout_s):
            if end is not None:
                return bytes(await self._library.get_range_async(self._store, key, start=start, end=end))
            options = {"range": {"offset": start}} if start else None
            response = await self._library.get_async(self._store, key, options=options)
            return bytes(await response.bytes_async())

    async def size(self, key: str, *, timeout_s: float) -> int:
        """Return an object's size in bytes. Raises `ObjectMissing`."""
        async with self._request("find", key, timeout_s):
            return int((await self._library.head_async(self._store, key))["size"])

    async def delete(self, keys: Sequence[str], *, timeout_s: float) -> None:
        """Delete objects, ignoring missing ones. `timeout_s` applies per 1,000 keys, or per key without bulk delete."""
        for chunk in map(list, batched(keys, _KEYS_PER_BULK_DELETE, strict=False)):
            if not (self._has_bulk_delete and await self._delete_in_bulk(chunk, timeout_s)):
                await self._delete_singly(chunk, timeout_s)

    async def _delete_in_bulk(self, keys: Sequence[str], timeout_s: float) -> bool:
        """Delete `keys` in one request. Return False if they must be deleted individually instead."""
        async with self._request("delete", keys[0], timeout_s):
            try:
                await self._library.delete_async(self._store, keys)
            except self._missing:
                return False  # the error names no key, and others may remain
            except self._library.exceptions.BaseError as error:
                if not (self._is_s3 and self._status(error) in _NO_BULK_DELETE):
                    raise
                self._has_bulk_delete = False
                return False
        return True

    async def _delete_singly(self, keys: Sequence[str], timeout_s: float) -> None:
        async def delete(key: str) -> None:
            with suppress(ObjectMissing):
                async with self._request("delete", key, timeout_s):
                    await self._library.delete_async(self._single_delete_store, key)

        for chunk in batched(keys, _CONCURRENT_SINGLE_DELETES, strict=False):
            for error in await asyncio.gather(*map(delete, chunk), return_exceptions=True):
                if error is not None:
                    raise error

    @property
    def _is_s3(self) -> bool:
        return self.settings.provider is S3

    @cached_property
    def _single_delete_store(self) -> object:
        """A store for single deletes. The library sends DeleteObjects even for one key, unless configured not to."""
        return _open(self.settings, self._retries, bulk_delete=False) if self._is_s3 else self._store

    async def modified_ms(self, key: str, *, timeout_s: float) -> int:
        """Return the time at which an object was written. Raises `ObjectMissing`."""
        async with self._request("find", key, timeout_s):
            return int((await self._library.head_async(self._store, key))["last_modified"].timestamp() * 1000)

    async def list(self, folder: str, *, timeout_s: float) -> AsyncIterator[list[ObjectInfo]]:
        """Yield all objects whose names begin with `folder`, which ends with a slash, in lists of up to a thousand.

        `timeout_s` is for each list.
        """
        stream = self._library.list(self._store, folder, chunk_size=_KEYS_PER_BULK_DELETE)
        while True:
            async with self._request("list", folder, timeout_s):
                try:
                    page = await anext(stream)
                except StopAsyncIteration:
                    return
            yield [
                ObjectInfo(entry["path"], entry["size"], int(entry["last_modified"].timestamp() * 1000))
                for entry in page
            ]

    def _status(self, error: Exception) -> int:
        """Return the HTTP status that a library error stands for, or 0."""
        errors, text = self._library.exceptions, str(error)
        if match := _STATUS.search(text):
            return int(match[1])
        if isinstance(error, errors.PermissionDeniedError | errors.UnauthenticatedError):
            return HTTPStatus.FORBIDDEN
        if (
            isinstance(error, errors.NotSupportedError | NotImplementedError)
            or f"(os error {errno.EOPNOTSUPP})" in text
        ):
            return HTTPStatus.NOT_IMPLEMENTED
        return HTTPStatus.MOVED_PERMANENTLY if "Received redirect without LOCATION" in text else 0

    @asynccontextmanager
    async def _request(
        self, operation: str, key: str, timeout_s: float, slots: asyncio.Semaphore | None = None
    ) -> AsyncIterator[asyncio.Timeout]:
        async with slots or self._slots:
            try:
                async with asyncio.timeout(timeout_s) as deadline:
                    yield deadline
            except TimeoutError as error:
                raise StoreError(f"cannot {operation} {key}: timed out after {timeout_s:g} s") from error
            except self._missing as error:
                raise ObjectMissing(f"cannot {operation} {key}: no such object") from error
            except (self._library.exceptions.BaseError, OSError) as error:
                raise StoreError(
                    f"cannot {operation} {key}: {_reason(error)}",
                    status=self._status(error),
                    code=_code(error),
                ) from error
            except Exception as error:
                if type(error).__name__ != _PANIC:
                    raise
                raise StoreError(
                    f"cannot {operation} {key}: the bucket name, endpoint, region or keys do not form a valid request"
                ) from error

    async def _sync(self, key: str) -> None:
        folder = self.settings.folder
        if folder is not None:
            await asyncio.get_running_loop().run_in_executor(None, _sync_file, folder, key)


def _open(settings: StoreSettings, retries_max: int, *, bulk_delete: bool = True) -> object:
    from obstore.store import LocalStore

    folder = settings.folder
    if folder is not None:
        store = LocalStore(folder, mkdir=True)
        close_to_others(Path(folder))
        return store
    options: dict[str, Any] = {
        "allow_http": settings.disable_tls,
        "connect_timeout": timedelta(seconds=5),
        "pool_idle_timeout": timedelta(seconds=5),
        "read_timeout": timedelta(seconds=30),
        "timeout": timedelta(minutes=10),  # each request here has a deadline of its own
    }
    if settings.trust_file is not None:
        with open(settings.trust_file, "rb") as file:
            options["root_certificate"] = file.read()
    retries = {
        "max_retries": retries_max,
        "retry_timeout": timedelta(minutes=1),
        "backoff": {
            "init_backoff": timedelta(milliseconds=100),
            "max_backoff": timedelta(seconds=5),
            "base": 2,
        },
    }
    common = {"client_options": options, "retry_config": retries}
    if settings.provider is AZURE:
        return _open_azure(settings, common)
    return _open_s3(settings, common, bulk_delete=bulk_delete)


# The library merges AWS_* and AZURE_* variables into its configuration, and several of them outrank or extend explicit values. So
# configured keys are passed as a credential provider, and each variable that could redirect or unsign a request is overridden.


def _open_s3(settings: StoreSettings, common: dict[str, Any], *, bulk_delete: bool) -> object:
    from obstore.store import S3Store

    endpoint = settings.endpoint_url
    virtual_host = not settings.is_path_style
    config: dict[str, Any] = {
        "region": settings.region or "us-east-1",
        "virtual_hosted_style_request": virtual_host,
    }
    if not bulk_delete:
        config["disable_bulk_delete"] = True
    if endpoint is not None:
        if virtual_host:
            endpoint = endpoint.replace("://", f"://{settings.bucket}.")
        config.update(endpoint=endpoint, aws_endpoint_url_s3=endpoint, s3_express=False)
    if settings.credentials_source != "config_file":
        return S3Store(settings.bucket, config=config, **common)
    if not (settings.access_key and settings.secret_key):
        raise ValueError("cloud_storage_access_key and cloud_storage_secret_key are not set")
    keys = {
        "access_key_id": settings.access_key,
        "secret_access_key": settings.secret_key,
        "token": None,
        "expires_at": None,
    }
    config["skip_signature"] = False
    return S3Store(settings.bucket, config=config, credential_provider=lambda: keys, **common)


def _open_azure(settings: StoreSettings, common: dict[str, Any]) -> object:
    from obstore.store import AzureStore

    account, endpoint = settings.azure_storage_account, settings.endpoint_url
    config: dict[str, Any] = {"account_name": account}
    if endpoint is not None:
        path = f"/{account}" if settings.is_path_style else ""
        config.update(endpoint=endpoint + path, use_emulator=False)
    if settings.azure_sas_token is not None:
        token = {"sas_token": settings.azure_sas_token, "expires_at": None}
        config.update(skip_signature=False, use_emulator=False)
        return AzureStore(settings.bucket, config=config, credential_provider=lambda: token, **common)
    if settings.azure_shared_key is None:
        return AzureStore(settings.bucket, config=config, **common)
    key = {"access_key": settings.azure_shared_key, "expires_at": None}
    try:
        b64decode(
            settings.azure_shared_key, validate=True
        )  # otherwise the library notices only at the first request
    except ValueError:
        raise ValueError("cloud_storage_azure_shared_key is not base64") from None
    config.update(skip_signature=False, use_emulator=False)
    return AzureStore(settings.bucket, config=config, credential_provider=lambda: key, **common)


def _sync_file(folder: str, key: str) -> None:
    path = os.path.join(folder, key)
    while True:
        handle = os.open(path, os.O_RDONLY)
        try:
            platform.sync_file(handle)
        finally:
            os.close(handle)
        if len(path) <= len(folder):
            return
        path = os.path.dirname(path)


def _code(error: Exception) -> str:
    match = _SERVER_ERROR.search(str(error)) or _KEY_ERROR.search(str(error))
    return match[1] if match else ""


def _reason(error: BaseException) -> str:
    """Condense a library error to one line, extracting the server's or system's message from its debug dump."""
    text = str(error).strip()
    first = _REQUEST.sub(r"\1: ", text.partition("\n")[0]) or type(error).__name__
    if (match := _SERVER_ERROR.search(text)) is not None:
        code, message = match.groups()
        return f"{first.partition('<')[0].rstrip(' :')}: {code}{f', {message}' if message else ''}"
    if first.endswith("error sending request"):
        tls_causes = [explanation for pattern, explanation in _TLS_ERRORS if pattern in text]
        details = tls_causes[:1] or _SYSTEM_ERROR.findall(text)[-1:]
        return ": ".join([first, *details])
    return first
