"""Decides whether a table belongs to a deleted topic alone, and drops it if so."""

from collections.abc import Collection
from http import HTTPStatus

from pyiceberg.exceptions import BadRequestError, ForbiddenError, NoSuchTableError, RESTError

from engine.lakehouse.errors import TableError
from engine.lakehouse.settings import DEAD_LETTER_SUFFIX
from engine.lakehouse.worker.bucket import Bucket
from engine.lakehouse.worker.catalogs import TableCatalog, TableNameTaken
from engine.lakehouse.worker.table import writers_of
from engine.objectstore.errors import ObjectMissing, StoreError

_DENIALS = (HTTPStatus.BAD_REQUEST, HTTPStatus.FORBIDDEN, HTTPStatus.METHOD_NOT_ALLOWED)


class DropDenied(TableError):
    """The catalog or bucket serves the table but does not allow its deletion, so a retry would not help."""


def _is_denial(error: Exception) -> bool:
    if isinstance(error, StoreError):
        return error.status == HTTPStatus.FORBIDDEN or error.code == "AccessDenied"
    response = getattr(error.__cause__, "response", None)
    return isinstance(error, NotImplementedError) or (
        response is not None and response.status_code in _DENIALS
    )


def earlier_ids(bucket: Bucket, mounts_prefix: str, topic_id: str) -> set[str]:
    """Return the IDs that a topic had before each of its mounts. Raises `StoreError`.

    A recovered topic has none, since its source may still exist.
    """
    ids: set[str] = set()
    while True:
        try:
            topic_id = bucket.read(f"{bucket.root}{mounts_prefix}{topic_id}").decode()
        except ObjectMissing:
            return ids
        if topic_id in ids:
            return ids
        ids.add(topic_id)


def drop_table(catalog: TableCatalog, topic: str, topic_id: str, earlier: Collection[str] = ()) -> None:
    """Drop the table if all its rows are those of `topic_id`, which had the `earlier` IDs before. Raises `DropDenied`."""
    try:
        table = catalog.load(topic)
    except NoSuchTableError, TableNameTaken, BadRequestError:  # a catalog may reject the name
        return
    except ForbiddenError:
        if topic.endswith(DEAD_LETTER_SUFFIX):  # access may be granted to the main table alone
            return
        raise
    writers = writers_of(table.metadata)
    own = [each for each in writers if each.topic_id == topic_id or each.topic_id in earlier]
    # A source takes over the rows that its read replicas wrote before it.
    origins = {each.origin for each in own if not each.is_read_replica}
    if own and all(each in own or (each.is_read_replica and each.origin in origins) for each in writers):
        try:
            catalog.drop(topic, table.metadata.table_uuid)
        except (RESTError, NotImplementedError, StoreError) as error:
            if _is_denial(error):
                raise DropDenied(str(error)) from error
            raise
