"""Access to a REST catalog's table files through the brokers' object store client.

pyiceberg's own client needs Azure's SDK, and supports neither the brokers' endpoint nor their CA. Its S3 client
cannot request encryption.
"""

import re
from dataclasses import replace
from functools import lru_cache

from pyiceberg.io import FileIO, InputFile, OutputFile
from pyiceberg.io.pyarrow import PyArrowFileIO

from engine.lakehouse.worker.bucket import Bucket
from engine.lakehouse.worker.locations import is_below
from engine.objectstore.store import StoreSettings

STORE = "redpanda.store"
"""The catalog property with the `StoreSettings`."""
_LOCATION = re.compile(r"(?:abfs|wasb)s?://([^@/]+)@(([^./]+)\.[^/]+)/", re.IGNORECASE)
_bucket = lru_cache(maxsize=32)(Bucket)


class _FilesByLocation(FileIO):  # type: ignore[misc]  # the library is untyped
    def _files(self, location: str) -> FileIO:
        return PyArrowFileIO(self.properties)

    def new_input(self, location: str) -> InputFile:
        return self._files(location).new_input(location)

    def new_output(self, location: str) -> OutputFile:
        return self._files(location).new_output(location)

    def delete(self, location: str | InputFile | OutputFile) -> None:
        self._files(location if isinstance(location, str) else location.location).delete(location)


class AzureFiles(_FilesByLocation):
    """A `FileIO` for Azure. The catalog may place a table in any container and issue a SAS token for it."""

    def _files(self, location: str) -> FileIO:
        match = _LOCATION.match(location)
        if match is None:
            return super()._files(location)
        container, host, account = match.groups()
        store: StoreSettings = self.properties[STORE]
        if account != store.azure_storage_account:
            store = StoreSettings(
                bucket=container,
                azure_storage_account=account,
                api_endpoint=host.replace(".dfs.", ".blob."),
                trust_file=store.trust_file,
            )
        names = (f"adls.sas-token.{host}", f"adls.sas-token.{account}", "adls.sas-token")
        token = next(filter(None, map(self.properties.get, names)), None)
        return _bucket(replace(store, bucket=container, azure_sas_token=token))


class EncryptedS3Files(_FilesByLocation):
    """A `FileIO` that applies the bucket's encryption settings to the tables in it."""

    def _files(self, location: str) -> FileIO:
        store: StoreSettings = self.properties[STORE]
        return _bucket(store) if is_below(location, store.root) else super()._files(location)
