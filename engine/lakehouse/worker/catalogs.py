"""Access to the configured Iceberg catalog: files in the bucket, or an external REST catalog."""

import logging
from contextlib import suppress
from functools import partial
from uuid import UUID

import pyarrow as pa
from pyiceberg.catalog import Catalog
from pyiceberg.exceptions import BadRequestError, ForbiddenError, NoSuchTableError
from pyiceberg.table import Table

from engine.lakehouse.errors import TableError
from engine.lakehouse.settings import DEAD_LETTER_SUFFIX, HOURLY, NAMESPACE, UNPARTITIONED, TableSettings
from engine.lakehouse.worker.bucket import Bucket
from engine.lakehouse.worker.commits import Appender
from engine.lakehouse.worker.expiry import Expiry
from engine.lakehouse.worker.file_catalog import FileCatalog
from engine.lakehouse.worker.format_versions import unknown_format_version
from engine.lakehouse.worker.library_faults import patch_library
from engine.lakehouse.worker.rest_catalog import connect

OWNER = "redpanda.topic"
"""The table property that names its topic, if the table has another name."""

logger = logging.getLogger(__name__)


class TableNameTaken(TableError):
    """Two topics map to one table name."""


class TableCatalog:
    """The tables of the namespace, by topic name. Each table may be used by one thread at a time."""

    def __init__(self, settings: TableSettings) -> None:
        """Connect to the catalog. Raises `StoreError` or `TableError`."""
        patch_library()
        self._settings = settings
        self._appenders: dict[str, Appender] = {}
        self._expiries: dict[str, Expiry] = {}
        self._location: str | None = None
        self._bucket: Bucket | None = None
        """The bucket, if it also holds the catalog."""
        if settings.rest is None:
            self._bucket = Bucket(settings.store)
            self._catalog: Catalog = FileCatalog(self._bucket, settings.base_location)
        else:
            self._catalog = connect(settings.rest, settings.store)
            if settings.rest.base_location is not None:
                self._location = f"{settings.rest.base_location.rstrip('/')}/{NAMESPACE}/"
            elif settings.rest.warehouse is None:
                self._location = f"{settings.store.root}{settings.base_location.strip('/')}/{NAMESPACE}/"

    def load(self, topic: str) -> Table:
        """Load a topic's table, which may predate the naming settings. Raises `NoSuchTableError`."""
        name = self._settings.table_name(topic)
        if name != topic:
            with suppress(
                NoSuchTableError, BadRequestError, ForbiddenError
            ):  # a catalog may reject this name
                return self._load(topic)
        table = self._load(name)
        if (owner := table.properties.get(OWNER, name)) != topic:
            raise TableNameTaken(
                f"the table {name} belongs to {owner}: use another topic name, "
                "iceberg_topic_name_dot_replacement or iceberg_dlq_table_suffix"
            )
        return table

    def default_spec(self, topic: str) -> str:
        """Return a table's default partition spec. A dead-letter table lacks the columns that a custom one may name."""
        spec = self._settings.default_spec
        return UNPARTITIONED if spec != HOURLY and topic.endswith(DEAD_LETTER_SUFFIX) else spec

    def _load(self, name: str) -> Table:
        try:
            return self._catalog.load_table((NAMESPACE, name))
        except ValueError as error:
            if reason := unknown_format_version(error):
                raise TableError(reason) from error
            raise

    def check_commits(self) -> None:
        """Raise `StoreError` if no commit could succeed, so that no data files are written in vain."""
        if self._bucket is not None:
            self._bucket.require_conditional_writes()

    def appender(self, topic: str) -> Appender:
        """Return the table's shared `Appender`, which remembers an append whose outcome is unknown."""
        return self._appenders.setdefault(topic, Appender(partial(self.load, topic)))

    def expiry(self, topic: str) -> Expiry:
        """Return the table's shared `Expiry`, which remembers files that are still to be deleted."""
        return self._expiries.setdefault(topic, Expiry())

    def create(self, topic: str, schema: pa.Schema, properties: dict[str, str]) -> Table:
        """Create an unpartitioned table."""
        if (name := self._settings.table_name(topic)) != topic:
            properties = {**properties, OWNER: topic}
        location = None if self._location is None else self._location + name
        return self._catalog.create_table((NAMESPACE, name), schema, location, properties=properties)

    def drop(self, topic: str, table_uuid: UUID | None = None) -> None:
        """Delete the table and, if the catalog allows it, its files. Keep one that is not `table_uuid`."""
        table = self.load(topic)
        if table_uuid not in (None, table.metadata.table_uuid):
            return
        name = table.name()[-1]
        try:
            if isinstance(self._catalog, FileCatalog):
                self._catalog.purge(table)
            else:
                self._catalog.purge_table((NAMESPACE, name))
        except (BadRequestError, ForbiddenError) as error:
            if "purge" not in str(error).lower():
                raise
            self._catalog.drop_table((NAMESPACE, name))
            logger.warning("the table %s was dropped, but its files remain: %s", topic, error)
        self._appenders.pop(topic, None)
        self._expiries.pop(topic, None)


_shared: dict[TableSettings, TableCatalog] = {}


def shared_catalog(settings: TableSettings) -> TableCatalog:
    """Return the catalog shared by all writers of this process. Raises `StoreError` or `TableError`."""
    # No lock, so that one hanging request cannot block other writers. If two threads race, the first catalog
    # is kept.
    return _shared.get(settings) or _shared.setdefault(settings, TableCatalog(settings))
