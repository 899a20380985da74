"""Maps the locations in table metadata to object keys. No I/O except resolving symbolic links.

Engines format locations differently: Hadoop writes ``file:/x`` for ``file:///x`` and ``s3a://`` for
``s3://``.
"""

import os
import posixpath
import re

from engine.config.storage_providers import AZURE
from engine.objectstore.store import StoreSettings

# Not urlsplit: "?" and "#" are ordinary characters in these paths.
_LOCATION = re.compile(r"(?:([A-Za-z][A-Za-z0-9+.-]*):(?://([^/]*))?)?(/.*)", re.DOTALL)


def object_key(location: str, store: StoreSettings) -> str:
    """Return the key of the object at `location`. Raises `ValueError` if it is outside the bucket."""
    parts = _LOCATION.fullmatch(location)
    key = None
    if parts is not None:
        scheme, authority = (parts[1] or "file").lower(), parts[2] or ""
        path = posixpath.normpath("/" + parts[3].lstrip("/"))
        if store.folder is not None:
            if scheme == "file" and authority in ("", "localhost"):
                key = _below(store.folder, path)
        elif _is_bucket(scheme, authority, store):
            key = path[1:]
    if not key:
        raise ValueError(f"{location} is not in the bucket {store.root}")
    return key


def is_below(location: str, directory: str) -> bool:
    """Return whether `location` is anywhere under `directory`, after normalizing both."""
    file, folder = _LOCATION.fullmatch(location), _LOCATION.fullmatch(directory)
    if file is None or folder is None or _store_of(file) != _store_of(folder):
        return False
    path, prefix = (posixpath.normpath("/" + each[3].lstrip("/")) for each in (file, folder))
    return path.startswith(prefix.rstrip("/") + "/")


def _store_of(parts: re.Match[str]) -> tuple[str, str]:
    scheme, authority = (parts[1] or "file").lower(), parts[2] or ""
    if scheme in AZURE.schemes:
        return "abfs", authority.partition(".")[0]
    return ("s3" if scheme.startswith("s3") else scheme), authority


def _is_bucket(scheme: str, authority: str, store: StoreSettings) -> bool:
    if scheme not in store.provider.schemes:
        return False
    if store.provider is AZURE:
        return authority.startswith(f"{store.bucket}@{store.azure_storage_account}.")
    return authority == store.bucket


def _below(folder: str, path: str) -> str | None:
    for resolve in (posixpath.normpath, os.path.realpath):
        prefix, resolved = resolve(folder).rstrip("/") + "/", resolve(path)
        if resolved.startswith(prefix):
            return resolved.removeprefix(prefix)
    return None
