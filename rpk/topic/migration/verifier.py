"""Compares a copy with its source, record by record. Each call continues where the last one ended.

The copy is never compacted during the import, so it has every record of the source. If the source is compacted, the copy
may have more, but each of those must be a tombstone or have a successor. Otherwise the copy missed a deletion.
"""

from collections import defaultdict
from itertools import chain
from typing import TYPE_CHECKING

from engine.model.topic_config import SCHEMA_CONTEXT
from rpk.client.records.batch_consumer import BatchConsumer
from rpk.client.records.ranges import read_batches
from rpk.client.records.raw_records import RawRecord, payload_fields
from rpk.out.errors import OperationFailed, RpkError
from rpk.topic import copy_configs
from rpk.topic.migration.importer import FETCH
from rpk.topic.migration.key_set import KeySet
from rpk.topic.migration.topics import extents
from rpk.topic.produce_limits import topic_configs

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping

    from rpk.client.kafka.model import TopicPartition
    from rpk.config.run import Run
    from rpk.topic.copy_schemas import SchemaCheck
    from rpk.topic.migration.importer import Importer


class Verifier:
    """The verification of one import."""

    def __init__(self, run: Run, target: Run, importer: Importer, schemas: SchemaCheck | None) -> None:
        self._importer = importer
        self._schemas = schemas
        self._consumers = [
            BatchConsumer(each, FETCH, control_records=False, request_s=importer.timeout_s)
            for each in (run, target)
        ]
        self._verified: dict[TopicPartition, int] = {}
        self._is_compacted: dict[str, bool] = {}
        self.records = 0
        self.undeleted: defaultdict[TopicPartition, KeySet] = defaultdict(KeySet)
        """Hashes of the keys whose latest record is only in the copy."""

    def close(self) -> None:
        for each in self._consumers:
            each.close()
        for keys in self.undeleted.values():
            keys.clear()

    def verify(self, on_progress: Callable[[int], None]) -> None:
        """Compare what has been copied since the last call. Raises RpkError at the first difference."""
        importer = self._importer
        for key, end in list(importer.positions.items()):
            start = max(self._verified.get(key, 0), importer.originals[key].start)
            while start < end and key[0] in importer.topics.active:
                try:
                    self._compare(key, range(start, end), on_progress)
                    start = end
                except RpkError as error:
                    importer.renew()
                    now = extents(importer.source, [key])[key]
                    if isinstance(now, RpkError):
                        importer.topics.sync(dry_run=True)
                        if key[0] not in importer.topics.deleted:
                            raise
                    elif error.name == "OFFSET_OUT_OF_RANGE" and now.start > start:
                        start = now.start  # retention overtook the comparison
                        self.undeleted[key].clear()
                    else:
                        raise
            self._verified[key] = end

    def follow_contexts(self, planned: Mapping[str, str]) -> None:
        """Read the topics' schema contexts again, and check the schemas of the verified records in them.

        planned: the contexts that copies get from their sources, which a dry run does not set. Raises RpkError.
        """
        if (schemas := self._schemas) is None:
            return
        importer, names = self._importer, list(self._importer.topics.active)
        schemas.source.refresh(importer.source, names)
        schemas.destination.refresh(importer.destination, names)
        for topic, context in planned.items():
            schemas.destination.remember(topic, {SCHEMA_CONTEXT: context})
        schemas.check_again()

    def _compare(self, key: TopicPartition, offsets: range, on_progress: Callable[[int], None]) -> None:
        source, destination = self._consumers
        copies, undeleted = chain.from_iterable(_read(destination, key, offsets)), self.undeleted[key]
        for originals in _read(source, key, offsets):
            if self._schemas is not None:
                self._schemas.check(key[0], key[0], originals)
            for original in originals:
                while (copy := next(copies, None)) != original:
                    if copy is None or copy[0] >= original[0]:
                        raise _difference(key, original[0])
                    self._note_extra(key, (copy,))
                if undeleted:
                    undeleted.discard(hash(payload_fields(original[2])[0]))
            self.records += len(originals)
            on_progress(self.records)
        self._note_extra(key, copies)

    def _note_extra(self, key: TopicPartition, records: Iterable[RawRecord]) -> None:
        for offset, _, payload in records:
            if key[0] not in self._is_compacted:
                self._importer.renew()
                policy = copy_configs.value(topic_configs(self._importer.source, key[0]), "cleanup.policy")
                self._is_compacted[key[0]] = "compact" in policy
            if not self._is_compacted[key[0]]:
                raise _difference(key, offset)
            record_key, value, _ = payload_fields(payload)
            if value is None or record_key is None:
                self.undeleted[key].discard(hash(record_key))
            else:
                self.undeleted[key].add(hash(record_key))


def _read(consumer: BatchConsumer, key: TopicPartition, offsets: range) -> Iterator[list[RawRecord]]:
    for batches in read_batches(consumer, {key: offsets}):
        for batch in batches:
            yield list(batch.raw_records(offsets.stop))


def _difference(key: TopicPartition, offset: int) -> RpkError:
    return OperationFailed(
        f"the copy of {key[0]}/{key[1]} differs from its source at offset {offset}",
        cause="the source's log was truncated and written again",
        hint=f"delete {key[0]} in the destination, and copy it again",
        name="VERIFICATION_FAILED",
    )
