"""A file-based catalog like Hadoop's, in which readers find a table by its directory.

    BASE/NAMESPACE/TABLE/metadata/v0.metadata.json, v1…     one per commit
    BASE/NAMESPACE/TABLE/metadata/version-hint.text         the latest version number, or a recent one
    BASE/NAMESPACE/TABLE/data/…

A commit creates the next metadata file, which the bucket allows only one writer to do. The hint is written
afterwards, or by the next writer if this one dies in between. Without a usable hint, the directory is listed.
"""

import gzip
import re
from contextlib import suppress
from posixpath import basename
from typing import NamedTuple

import pyarrow as pa
from pyiceberg.catalog.noop import NoopCatalog
from pyiceberg.exceptions import (
    CommitFailedException,
    CommitStateUnknownException,
    NoSuchTableError,
    ValidationError,
)
from pyiceberg.partitioning import UNPARTITIONED_PARTITION_SPEC, PartitionSpec
from pyiceberg.schema import Schema
from pyiceberg.table import CommitTableResponse, Table, TableProperties
from pyiceberg.table.metadata import TableMetadata, TableMetadataUtil, new_table_metadata
from pyiceberg.table.sorting import UNSORTED_SORT_ORDER, SortOrder
from pyiceberg.table.update import RemoveSnapshotsUpdate, TableRequirement, TableUpdate, update_table_metadata
from pyiceberg.typedef import EMPTY_DICT, Identifier, Properties

from engine.lakehouse.errors import TableError
from engine.lakehouse.worker.bucket import Bucket
from engine.lakehouse.worker.format_versions import check_writable, unknown_format_version
from engine.objectstore.errors import ObjectMissing, StoreError

HINT = "version-hint.text"
PLAIN, GZIP = ".metadata.json", ".gz.metadata.json"
SUFFIXES = (PLAIN, GZIP, ".metadata.json.gz")
"""Metadata file suffixes in order of precedence, as in Iceberg's Java library."""
COMPRESSION = "write.metadata.compression-codec"
ATTEMPTS_MAX = 10
"""Attempts per commit while other writers take the next version number."""
_VERSION = re.compile(rf"v([0-9]+)(?:{'|'.join(map(re.escape, SUFFIXES))})")
_GZIP_MAGIC = b"\x1f\x8b"


class _Version(NamedTuple):
    number: int
    name: str


class FileCatalog(NoopCatalog):  # type: ignore[misc]  # the library's types are not looked at
    """The catalog operations needed to write topics. Table identifiers are (namespace, table)."""

    def __init__(self, bucket: Bucket, base_location: str) -> None:
        super().__init__("files")
        self._bucket = bucket
        self._base = f"{bucket.root}{base_location.strip('/')}"

    def location(self, identifier: Identifier) -> str:
        return "/".join((self._base, *identifier))

    def _find_metadata_file(self, location: str, version: int) -> _Version | None:
        """Return the metadata file with this version number, or None."""
        for suffix in SUFFIXES:
            name = f"{location}/metadata/v{version}{suffix}"
            if self._bucket.new_input(name).exists():
                return _Version(version, name)
        return None

    def _read_hint(self, location: str) -> int | None:
        """Read the version hint. Return None if it is invalid or missing, as it is during each commit of the
        Java library.
        """
        try:
            text = self._bucket.read(f"{location}/metadata/{HINT}").strip()
        except ObjectMissing:
            return None
        return int(text) if text.isdigit() else None

    def _newest_from(self, location: str, version: _Version) -> _Version:
        while (following := self._find_metadata_file(location, version.number + 1)) is not None:
            version = following
        return version

    def _newest(self, location: str) -> _Version | None:
        """Return the current version, or None if there is no table. Repairs the hint, which some readers rely on."""
        hint = self._read_hint(location)
        start = None if hint is None else self._find_metadata_file(location, hint)
        if start is None:
            names = self._bucket.names(f"{location}/metadata")
            numbers = [int(match[1]) for match in map(_VERSION.fullmatch, names) if match]
            if not numbers and hint is None:
                return None
            start = self._find_metadata_file(location, max(numbers)) if numbers else None
        if start is None:
            raise TableError(
                f"{location}/metadata has no current metadata file: restore it, or remove the table's directory to start a new table"
            )
        newest = self._newest_from(location, start)
        return newest if newest.number == hint else self._write_hint(location, newest)

    def _write_hint(self, location: str, version: _Version) -> _Version:
        """Write the hint, repeating if another writer commits meanwhile. Return the version that it ends up naming."""
        while True:
            if self._bucket.is_directory:  # Hadoop's checksum of the old hint
                self._bucket.delete(f"{location}/metadata/.{HINT}.crc")
            self._bucket.write(f"{location}/metadata/{HINT}", str(version.number).encode())
            written, version = version, self._newest_from(location, version)
            if version == written:
                return version

    def _load(self, identifier: Identifier) -> tuple[Table, int]:
        version = self._newest(self.location(identifier))
        if version is None:
            raise NoSuchTableError(f"the table {'.'.join(identifier)} does not exist")
        return Table(identifier, self._read(version.name), version.name, self._bucket, self), version.number

    def _read(self, name: str) -> TableMetadata:
        data = self._bucket.read(name)
        if data.startswith(_GZIP_MAGIC):
            data = gzip.decompress(data)
        try:
            return TableMetadataUtil.parse_raw(data.decode())
        except ValidationError as error:
            raise TableError(
                unknown_format_version(error) or f"{name} is not valid table metadata"
            ) from error

    def load_table(self, identifier: str | Identifier) -> Table:
        """Load the table's current version. Raises `NoSuchTableError`."""
        return self._load(_parts(identifier))[0]

    def create_table(
        self,
        identifier: str | Identifier,
        schema: Schema | pa.Schema,
        location: str | None = None,
        partition_spec: PartitionSpec = UNPARTITIONED_PARTITION_SPEC,
        sort_order: SortOrder = UNSORTED_SORT_ORDER,
        properties: Properties = EMPTY_DICT,
    ) -> Table:
        """Create a table in its standard directory. Raises `CommitFailedException` if another writer did so first."""
        directory = self.location(_parts(identifier))
        metadata = new_table_metadata(
            schema=self._convert_schema_if_needed(schema),
            partition_spec=partition_spec,
            sort_order=sort_order,
            location=directory,
            properties=properties,
        )
        self._write(directory, 0, metadata)
        return self.load_table(identifier)

    def _write(self, location: str, version: int, metadata: TableMetadata) -> str:
        """Write `metadata` as `version` and return its location. Raises `CommitFailedException` if another
        writer did first.
        """
        data = metadata.model_dump_json(exclude_none=True).encode()
        # Writers exclude each other by the file's name, so it must be the one that other engines would choose.
        compressed = metadata.properties.get(COMPRESSION, "").lower() == "gzip"
        name = f"{location}/metadata/v{version}{GZIP if compressed else PLAIN}"
        if compressed:
            data = gzip.compress(data)
        # If the store retried a request that had succeeded, the existing file is our own.
        if not self._bucket.create(name, data) and self._bucket.read(name) != data:
            raise CommitFailedException(f"another writer created {name}")
        if compressed and self._find_metadata_file(location, version) != (version, name):
            raise CommitFailedException(f"another writer created version {version} without compression")
        newest = self._newest(location)
        if newest is not None and newest.number > version:
            # Newer versions exist. They either build on ours, or are so far ahead that their file with this
            # number had been deleted.
            log = self._read(newest.name).metadata_log
            if all(basename(entry.metadata_file) != basename(name) for entry in log):
                raise CommitStateUnknownException(f"{name} is an old version")
        return name

    def commit_table(
        self, table: Table, requirements: tuple[TableRequirement, ...], updates: tuple[TableUpdate, ...]
    ) -> CommitTableResponse:
        """Commit the updates. As in a REST catalog, a concurrent commit conflicts only if it breaks a requirement."""
        location = self.location(table.name())
        for _ in range(ATTEMPTS_MAX):
            current, version = self._load(table.name())
            for requirement in requirements:
                requirement.validate(current.metadata)
            if current.metadata.refs != table.metadata.refs and any(
                isinstance(each, RemoveSnapshotsUpdate) for each in updates
            ):  # no requirement can express this, and a new tag would be removed with its snapshot
                raise CommitFailedException("a branch or tag has changed")
            check_writable(current.metadata)
            metadata = update_table_metadata(
                current.metadata, updates, metadata_location=current.metadata_location
            )
            try:
                name = self._write(location, version + 1, metadata)
            except CommitFailedException:
                continue
            self._delete_old_versions(current.metadata, metadata)
            return CommitTableResponse(metadata=metadata, metadata_location=name)
        raise CommitFailedException(f"the commit conflicted with other writers {ATTEMPTS_MAX} times")

    def _delete_old_versions(self, before: TableMetadata, after: TableMetadata) -> None:
        """Delete the metadata files that have left the metadata log, if the table's properties enable that."""
        if after.properties.get(TableProperties.METADATA_DELETE_AFTER_COMMIT_ENABLED, "").lower() == "true":
            kept = {entry.metadata_file for entry in after.metadata_log}
            for entry in before.metadata_log:
                if entry.metadata_file not in kept:
                    with suppress(StoreError, ValueError):  # the commit has already succeeded
                        self._bucket.delete(entry.metadata_file)

    def purge(self, table: Table) -> None:
        """Delete the table's directory. Raises `TableError` if the table has changed since it was loaded."""
        location = self.location(table.name())
        # Listed before the check, so that a slow drop does not find the files of a later table.
        files = [f"{location}/{name}" for name in self._bucket.names(location)]
        unfinished = self._bucket.unfinished_files(location)
        current = self.load_table(table.name())
        if current.metadata != table.metadata:
            raise TableError("the table changed while it was being dropped")
        for path in unfinished:
            path.unlink(missing_ok=True)
        # The current metadata goes last: it tells the retry of an interrupted drop whose files these are.
        self._bucket.delete_all([each for each in files if each != current.metadata_location])
        self._bucket.delete(current.metadata_location)


def _parts(identifier: str | Identifier) -> Identifier:
    return tuple(identifier.split(".")) if isinstance(identifier, str) else identifier
