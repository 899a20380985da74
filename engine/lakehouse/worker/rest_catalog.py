"""Connects to a REST catalog: authentication, the namespace, and access to the files of its tables."""

import os
from contextlib import suppress
from typing import Any

import requests
from pyiceberg.catalog import Catalog, rest
from pyiceberg.exceptions import ForbiddenError, UnauthorizedError
from pyiceberg.io import PY_IO_IMPL

from engine.config.storage_providers import AZURE
from engine.config.url_credentials import mask_text
from engine.lakehouse.errors import TableError
from engine.lakehouse.settings import NAMESPACE, RestCatalog
from engine.lakehouse.worker.azure_files import STORE, AzureFiles, EncryptedS3Files
from engine.lakehouse.worker.rest_session import session_factory
from engine.objectstore.store import StoreSettings

CONNECT_TIMEOUT_S, REQUEST_TIMEOUT_S = 5, 30
"""Timeouts of pyarrow's S3 client, which writes the files of a REST catalog's tables."""


def connect(settings: RestCatalog, store: StoreSettings) -> Catalog:
    """Connect to the catalog and ensure that the namespace exists. Raises `TableError`."""
    try:
        # No property sets a timeout or a TLS context, and the constructor sends requests. A process has one catalog.
        rest.Session = session_factory(settings)
        properties = {
            "uri": settings.endpoint,
            "prefix": settings.prefix,
            "warehouse": settings.warehouse,
            **_authentication(settings),
            **(_azure_files(store) if store.provider is AZURE else _s3_files(store)),
        }
        catalog = rest.RestCatalog(
            "rest", **{name: each for name, each in properties.items() if each is not None}
        )
        _ensure_namespace(catalog)
    except Exception as error:  # raised by the library, its HTTP client or its response parser
        reason = str(error).strip().partition("\n")[0] or type(error).__name__
        if "CERTIFICATE_VERIFY_FAILED" in reason:
            reason = f"its certificate is not trusted (set iceberg_rest_catalog_trust_file for a private CA): {reason}"
        message = f"the REST catalog {settings.endpoint} cannot be used: {reason}"
        raise TableError(mask_text(message, settings.endpoint, settings.oauth2_server_uri)) from error
    return catalog


def _ensure_namespace(catalog: Catalog) -> None:
    """Create the namespace if needed. The user may lack permission to create it, to look it up, or both."""
    is_missing = False
    with suppress(ForbiddenError, UnauthorizedError, NotImplementedError):
        if catalog.namespace_exists(NAMESPACE):
            return
        is_missing = True
    try:
        catalog.create_namespace_if_not_exists(NAMESPACE)
    except (ForbiddenError, NotImplementedError) as error:
        if is_missing:
            raise TableError(
                f"the namespace {NAMESPACE} does not exist and this user may not create it: create it in the catalog"
            ) from error


def _authentication(settings: RestCatalog) -> dict[str, Any]:
    mode = settings.authentication_mode
    if mode is None:
        mode = (
            "oauth2" if settings.client_secret is not None else "none" if settings.token is None else "bearer"
        )
    if mode == "bearer":
        if settings.token is None:
            raise TableError("the authentication mode bearer needs iceberg_rest_catalog_token")
        return {"token": settings.token}
    if mode == "oauth2":
        if settings.client_secret is None:
            raise TableError(
                "the authentication mode oauth2 needs iceberg_rest_catalog_client_id and iceberg_rest_catalog_client_secret"
            )
        return {
            "credential": f"{settings.client_id or ''}:{settings.client_secret}",
            "oauth2-server-uri": settings.oauth2_server_uri,
            "scope": settings.oauth2_scope,
        }
    return {"auth": {"type": "noop"}}  # the default sends "Bearer None"


def _azure_files(store: StoreSettings) -> dict[str, Any]:
    return {PY_IO_IMPL: f"{AzureFiles.__module__}.{AzureFiles.__name__}", STORE: store}


def _s3_files(store: StoreSettings) -> dict[str, Any]:
    region = store.region or "us-east-1"
    has_keys = store.credentials_source == "config_file"
    # pyarrow ignores the proxy variables.
    url = store.endpoint_url or f"https://s3.{region}.amazonaws.com"
    proxy = requests.utils.select_proxy(url, requests.utils.get_environ_proxies(url))
    encrypted = {PY_IO_IMPL: f"{EncryptedS3Files.__module__}.{EncryptedS3Files.__name__}", STORE: store}
    return {
        **(encrypted if os.environ.get("AWS_SERVER_SIDE_ENCRYPTION") else {}),
        "s3.endpoint": store.endpoint_url,
        "s3.region": region,
        "s3.access-key-id": store.access_key if has_keys else None,
        "s3.secret-access-key": store.secret_key if has_keys else None,
        "s3.connect-timeout": str(CONNECT_TIMEOUT_S),
        "s3.request-timeout": str(REQUEST_TIMEOUT_S),
        "s3.force-virtual-addressing": str(store.url_style == "virtual_host").lower(),
        "s3.proxy-uri": proxy and (proxy if "://" in proxy else f"http://{proxy}"),
    }
