"""The broker's handle for the table writer process, which starts on the first request and runs until it fails
or is closed.
"""

import os
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from itertools import count
from typing import Any

import msgspec

from engine.base.worker import Worker, WorkerFailed
from engine.config.properties.services import missing_package
from engine.config.storage_providers import AZURE
from engine.lakehouse.errors import TableError
from engine.lakehouse.settings import TableSettings

REQUEST_TIMEOUT_S = 600.0
"""Timeout of one request. The worker's own store and catalog requests have shorter timeouts."""
BUCKET_OPTIONS = (
    "AWS_SERVER_SIDE_ENCRYPTION",
    "AWS_SSE_",
    "AWS_CHECKSUM_ALGORITHM",
    "AWS_REQUEST_PAYER",
    "AWS_UNSIGNED_PAYLOAD",
    "AWS_S3_EXPRESS",
    "AWS_CONDITIONAL_PUT",
    "AWS_PROXY_",
    "AZURE_PROXY_",
)
"""Prefixes of the environment variables for bucket settings that have no cluster property."""
CREDENTIALS = ("AWS_", "AZURE_")
"""Prefixes of the environment variables that may hold bucket credentials."""
ENDPOINTS = ("AWS_ENDPOINT", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3")
"""The variables with those prefixes that would redirect bucket requests."""
PROXIES = ("HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "NO_PROXY", "AWS_PROXY_", "AZURE_PROXY_")
"""Prefixes of the proxy variables, in upper or lower case."""
CA_VARIABLES = ("SSL_CERT_FILE", "SSL_CERT_DIR", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE", "AWS_CA_BUNDLE")


class Session:
    """One write cycle of one topic in the worker process. One request at a time."""

    def __init__(
        self, worker: Worker, number: int, settings: TableSettings, on_request: Callable[[str], None]
    ) -> None:
        self._worker = worker
        self._number = number
        self._initial_fields: dict[str, object] = {"settings": msgspec.to_builtins(settings)}
        self._on_request = on_request

    async def send_request(self, request: str, body: bytes = b"", /, **head: object) -> dict[str, Any]:
        """Send a request and return the response. Raises `TableError`, which ends the session."""
        self._on_request(request)
        first, self._initial_fields = self._initial_fields, {}
        try:
            response, _ = await self._worker.send_request(
                {"request": request, "session": self._number, **first, **head},
                body,
                timeout_s=REQUEST_TIMEOUT_S,
            )
        except WorkerFailed as error:
            raise TableError(f"tables cannot be written: {error}") from error
        if "fault" in response:
            raise TableError(response["fault"])
        return response


class WorkerProcess:
    """The table writer process and its sessions. Loop thread only."""

    def __init__(self, settings: TableSettings) -> None:
        self.settings = settings
        # No idle timeout: the worker holds uncommitted rows between requests.
        self._worker = Worker("engine.lakehouse.worker", environment=environment(settings), idle_s=None)
        self._numbers = count()

    @asynccontextmanager
    async def session(self, on_request: Callable[[str], None] = lambda _name: None) -> AsyncIterator[Session]:
        """Open a session; several may run concurrently. After cancelling one, close the process. Raises
        `TableError`.
        """
        if self._worker.process_id is None and (missing := missing_package()) is not None:
            raise TableError(missing)
        session = Session(self._worker, next(self._numbers), self.settings, on_request)
        try:
            yield session
        except Exception:
            await self._end(session)
            raise
        await self._end(session)

    async def _end(self, session: Session) -> None:
        if self._worker.process_id is not None:
            with suppress(TableError):  # the process has ended, and the session with it
                await session.send_request("close")

    async def close(self) -> None:
        """Stop the process if it is running. Uncommitted rows are written again later."""
        await self._worker.close()


def environment(settings: TableSettings) -> dict[str, str]:
    """Return the worker's environment: proxy and trust variables, and host credentials if none are
    configured.

    The home directory is overridden so that pyiceberg reads no configuration file from it.
    """
    store, rest = settings.store, settings.rest
    variables = {"HOME": "/", "PYICEBERG_HOME": "/"}
    variables |= {
        name: each
        for name, each in os.environ.items()
        if name.upper().startswith((*PROXIES, *BUCKET_OPTIONS))
    }
    variables |= {name: os.environ[name] for name in CA_VARIABLES if name in os.environ}
    sources = {store.credentials_source}
    if rest is not None and rest.sigv4 is not None:
        sources.add(rest.sigv4.credentials_source)
    is_azure = store.provider is AZURE
    if sources != {"config_file"} or (is_azure and store.azure_shared_key is None):
        overridden = () if store.api_endpoint is None else ENDPOINTS
        variables |= {
            name: each
            for name, each in os.environ.items()
            if name.startswith(CREDENTIALS) and name not in overridden
        }
    if store.trust_file is not None and rest is not None and not is_azure:
        # pyarrow's S3 client takes its CAs from this variable only. The catalog's client keeps the host's file too.
        if "SSL_CERT_FILE" in variables:
            variables.setdefault("REQUESTS_CA_BUNDLE", variables["SSL_CERT_FILE"])
        variables["SSL_CERT_FILE"] = store.trust_file
    return variables
