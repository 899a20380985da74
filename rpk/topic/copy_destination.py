"""The destination topic of `rpk topic copy`: validation, creation, writing and final configs."""

from collections.abc import Callable, Iterator, Mapping, Sequence

from engine.model.topic_name import SCHEMAS
from engine.model.topic_properties import IMPORT_SOURCE
from rpk.client.kafka.client import KafkaClient
from rpk.client.kafka.configs import DELETE, SET, TOPIC, Change, Config
from rpk.client.kafka.errors import UNKNOWN_TOPIC_OR_PARTITION
from rpk.client.kafka.model import Topic
from rpk.client.kafka.topics import NewTopic
from rpk.client.records.batch_producer import Batch, BatchProducer
from rpk.client.records.raw_records import RawRecord, build_batch, split
from rpk.config.run import Run
from rpk.out.errors import OperationFailed, RpkError, TransientError
from rpk.out.wording import listed
from rpk.topic import copy_configs
from rpk.topic.copy_reader import Extent, extents
from rpk.topic.copy_stalls import Stalls
from rpk.topic.copy_transform import OnWrite, on_write_transform
from rpk.topic.produce_limits import TopicLimits, topic_configs

BATCH_BYTES = 1_000_000
TRANSFORMED_BATCH_BYTES = 64_000
"""The broker limits the time that a transform takes for one batch, and the size of its result."""
_REFUSED_CONFIG = ("INVALID_CONFIG", "POLICY_VIOLATION", "INVALID_REQUEST")


def _accepted(
    requested: Mapping[str, str], refusal: Callable[[Mapping[str, str]], RpkError | None]
) -> tuple[dict[str, str], dict[str, RpkError]]:
    """Return the configs that a cluster accepts, and why it rejects the others. Another broker implementation
    may not know them all.
    """
    rejected = {}
    if refusal(requested) is not None:
        for name, text in requested.items():
            if (error := refusal({name: text})) is not None:
                if error.name not in _REFUSED_CONFIG:
                    raise error
                rejected[name] = error
    return {name: text for name, text in requested.items() if name not in rejected}, rejected


class Destination:
    """The destination topic. Call `prepare` first, which changes nothing. In a dry run, no method changes anything."""

    def __init__(self, run: Run, client: KafkaClient, name: str, timeout_s: float, *, dry_run: bool) -> None:
        self.run = run
        self.name = name
        self.topic: Topic | None = None
        """The topic's metadata; None until it exists."""
        self.configs: Mapping[str, str] = {}
        """The configs of an existing topic, or those planned for a new one."""
        self.is_new = False
        self.is_held = False
        self.transform: OnWrite | None = None
        self.extents: dict[int, Extent] = {}
        """Each partition's offsets before the copy."""
        self.written: dict[int, int] = {}
        """Records acknowledged, by partition."""
        self.client = client
        self._stalls = Stalls(run.out)
        self._timeout_s = timeout_s
        self._dry_run = dry_run
        self._producer = BatchProducer(acks=-1, timeout_ms=int(timeout_s * 500))
        self._planned = NewTopic(name)
        self._final: dict[str, str] = {}
        self._batch_bytes_max = BATCH_BYTES
        self._expiring: TopicLimits | None = None
        """The limits of an existing topic, until a record is found that its retention would delete."""
        self._retains_less = False
        self.partition_bytes_max: int | None = None
        """The retention.bytes of an existing topic, if it is below that of the source."""
        self._write_refusal: RpkError | None = None

    def command(self, verb: str) -> str:
        """Return the start of an `rpk topic` command for this topic, for hints."""
        return self.run.settings.selection.command("topic", verb, self.name)

    def deploy_command(self, topic: str = "TOPIC") -> str:
        """Return the command that deploys an on-write transform in this topic's cluster, for hints."""
        arguments = "transform", "deploy", "FILE", "--name", "NAME", "--on-write", topic
        return self.run.settings.selection.command(*arguments)

    @property
    def start_over(self) -> str:
        """The hint for a copy that cannot continue. A destination that the copy creates has no transform."""
        if self.transform is None:
            return "copy to a new topic (to mask records, deploy an on-write transform on it first)"
        return (
            f"create a new topic with the source's partition count, deploy the code of {self.transform.name} on it "
            f"({self.deploy_command()}), and only then copy to it"
        )

    def prepare(self, source: Topic, configs: Mapping[str, Config], *, same_cluster: bool) -> None:
        """Plan a new topic, or check the existing one. Raises RpkError if it cannot hold an exact copy."""
        self.client.renew(self._timeout_s)
        described = self.client.find_topics([self.name])[self.name]
        if isinstance(described, RpkError):
            if described.code != UNKNOWN_TOPIC_OR_PARTITION:
                raise described
            self._plan(source, configs, same_cluster=same_cluster)
        else:
            self._check(described, source, configs, same_cluster=same_cluster)
        self.written = dict.fromkeys(self.extents, 0)

    def create_for_import(self, source: Topic, configs: Mapping[str, Config], identity: str) -> None:
        """Create the topic in import mode, with the source's configs. Raises RpkError."""
        self.client.renew(self._timeout_s)
        self._plan(source, configs, same_cluster=False)
        self._planned = self._planned._replace(configs={**self._final, IMPORT_SOURCE: identity})
        if (error := self.client.topics.create([self._planned], validate_only=True)[0].error) is not None:
            error.hint = "only this release's brokers can keep offsets, and not in cloud topics; otherwise copy without --keep-offsets"
            raise error
        self.create()

    def _plan(self, source: Topic, configs: Mapping[str, Config], *, same_cluster: bool) -> None:
        client = self.client
        new_topic = NewTopic(
            self.name, len(source.partitions), min(source.replication_factor, len(client.brokers()))
        )
        if not same_cluster:  # use at least the destination cluster's default replication factor
            (with_defaults,) = client.topics.create([new_topic._replace(replicas=-1)], validate_only=True)
            new_topic = new_topic._replace(replicas=max(new_topic.replicas, with_defaults.replicas))

        def refusal(requested: Mapping[str, str]) -> RpkError | None:
            return client.topics.create([new_topic._replace(configs=requested)], validate_only=True)[0].error

        if (error := refusal({})) is not None:
            raise error
        requested = copy_configs.inherited(configs, new_topic.replicas, same_cluster=same_cluster)
        self._final, rejected = _accepted(requested, refusal)
        if rejected:
            (fallback,) = client.topics.create([new_topic._replace(configs=self._final)], validate_only=True)
            # The registry's topic is always compacted, which loses no schema.
            self._leave_out(requested, rejected, {} if self.name == SCHEMAS else fallback.configs)
        immediate = {name: text for name, text in self._final.items() if not copy_configs.is_deferred(name)}
        hold, _ = _accepted(copy_configs.HOLD, refusal)
        self._planned = new_topic._replace(configs=immediate | hold)
        self._batch_bytes_max = int(copy_configs.value(configs, "max.message.bytes", str(BATCH_BYTES)))
        self.extents = {partition.index: Extent(0, 0, 0) for partition in source.partitions}
        self.configs, self.is_new = self._final, True

    def _leave_out(
        self,
        requested: Mapping[str, str],
        rejected: Mapping[str, RpkError],
        defaults: Mapping[str, str | None],
    ) -> None:
        """Name the rejected configs. Raises OperationFailed if a default in place of one would delete records."""
        for name, error in rejected.items():
            if (default := defaults.get(name)) and copy_configs.deletes_more(name, requested[name], default):
                raise OperationFailed(
                    f"topic {self.name} would delete records that the source keeps",
                    cause=f"it would have {name}={default}, because its cluster rejects {requested[name]}: {error.cause}",
                    hint="give the source a value that both clusters accept, or create the destination first",
                    name="DESTINATION_CONFLICT",
                )
        for name, error in rejected.items():
            self.run.out.warning(f"cannot set {name}={requested[name]} on topic {self.name}: {error.cause}")

    def _check(
        self, topic: Topic, source: Topic, configs: Mapping[str, Config], *, same_cluster: bool
    ) -> None:
        self.transform = on_write_transform(self.client, self.name)
        actual_count, required_count = len(topic.partitions), len(source.partitions)
        if actual_count != required_count:
            grow = (
                f"{self.command('set-partitions')} -n {required_count}, or "
                if actual_count < required_count
                else ""
            )
            raise OperationFailed(
                f"topic {self.name} has {actual_count} partitions, but {source.name} has {required_count}",
                cause="records keep their partition, so with a different count their keys would hash to other partitions",
                hint=f"{grow}{self.start_over}",
                name="DESTINATION_CONFLICT",
            )
        current_configs = topic_configs(self.client, self.name)
        self.topic, self.is_held = topic, copy_configs.is_held(current_configs)
        limits = TopicLimits.of(self.name, current_configs)
        self.configs = limits.configs
        self._write_refusal = limits.refusal(self.client)  # a copy with nothing left to write still succeeds
        if self.is_held:
            requested = copy_configs.inherited(configs, topic.replication_factor, same_cluster=same_cluster)
            deferred = {name: text for name, text in requested.items() if copy_configs.is_deferred(name)}
            unlisted = {name: text for name, text in deferred.items() if name not in current_configs}
            _, rejected = _accepted(unlisted, self._validate_alter)
            self._leave_out(unlisted, rejected, {})
            self._final = {name: text for name, text in deferred.items() if name not in rejected}
        else:
            source_limits = TopicLimits.of(source.name, configs)
            if advice := copy_configs.check_existing(source_limits, limits, self.command("alter-config")):
                self.run.out.caution(advice)
            if copy_configs.retains_less(source_limits, limits, "retention.bytes"):
                self.partition_bytes_max = limits.retention("retention.bytes")
            self._expiring = limits
            self._retains_less = copy_configs.retains_less(source_limits, limits, "retention.ms")
        self._batch_bytes_max = int(
            copy_configs.value(current_configs, "max.message.bytes", str(BATCH_BYTES))
        )
        self.extents = self.current_extents()
        for partition, extent in self.extents.items():
            if extent.stable < extent.end:
                raise self._other_writer(partition, f"a transaction is open at offset {extent.stable}")

    def _validate_alter(self, requested: Mapping[str, str]) -> RpkError | None:
        changes = [Change(name, SET, text) for name, text in requested.items()]
        if not changes:
            return None
        return self.client.configs.alter(TOPIC, {self.name: changes}, validate_only=True)[self.name]

    def current_extents(self) -> dict[int, Extent]:
        """Return the current offsets of each partition. The topic must exist."""
        self.client.renew(self._timeout_s)
        return extents(self.client, self.topic or self.client.named_topics([self.name])[0])

    def create(self) -> None:
        """Create the topic, if it is missing. Raises RpkError."""
        if self.topic is not None or self._dry_run:
            return
        self.client.renew(self._timeout_s)
        (created,) = self.client.topics.create([self._planned])
        if created.error is not None:
            raise created.error
        self.is_held = True

        def visible() -> Topic:
            described = self.client.find_topics([self.name])[self.name]
            if isinstance(described, RpkError) or len(described.partitions) != self._planned.partitions:
                raise TransientError(f"topic {self.name} was created, but the brokers do not list it yet")
            return described

        self.topic = self.client.retry(visible, "waiting for the new topic")

    def write(self, pending: Mapping[int, Sequence[RawRecord]], codecs: Mapping[int, int]) -> None:
        """Append the records of each partition, and wait for their acknowledgements. Raises RpkError."""
        if self._write_refusal is not None:
            raise self._write_refusal
        self._check_retention(pending)
        self.create()
        if not self._dry_run:
            self.client.renew(self._timeout_s)
            self._producer.begin(self.client)
        runs = {partition: self._split(records) for partition, records in pending.items()}
        self._check_transform()
        while due := {
            partition: records for partition, each in runs.items() if (records := next(each, None))
        }:
            batches = {
                (self.name, partition): self._batch(partition, records, codecs[partition])
                for partition, records in due.items()
            }
            if not self._dry_run:
                failures = self._send(batches, due)
                self._check_transform()
                if failures:
                    raise failures[0]

    def stored_bytes(self, partition: int, records: Sequence[RawRecord], codec: int) -> int:
        """Return the size of the batches that `write` would send. Raises OperationFailed if one is too large."""
        return sum(len(self._batch(partition, each, codec).data) for each in self._split(records))

    def _split(self, records: Sequence[RawRecord]) -> Iterator[Sequence[RawRecord]]:
        return split(
            records, min(TRANSFORMED_BATCH_BYTES if self.transform else BATCH_BYTES, self._batch_bytes_max)
        )

    def _check_transform(self) -> None:
        """Raise OperationFailed if the topic no longer has the transform that it had at the start."""
        if (transform := self.transform) is None:
            return
        self.client.renew(self._timeout_s)
        if on_write_transform(self.client, self.name) == transform:
            return
        # The queried broker may learn of a change after the leaders, so no batch of this run is certain.
        doubtful = [
            f"partition {partition} from offset {self.extents[partition].end}"
            for partition, count in self.written.items()
            if count
        ]
        raise OperationFailed(
            f"the on-write transform {transform.name} of topic {self.name} was deleted or replaced during the copy",
            cause=f"if it was deleted, originals may be stored in {listed(doubtful)}" if doubtful else None,
            hint=f"if it was replaced, run the command again; otherwise {self.start_over}",
            name="DESTINATION_CONFLICT",
        )

    def _check_retention(self, pending: Mapping[int, Sequence[RawRecord]]) -> None:
        """Refuse an expired record that the source would keep; warn about one that it is about to delete too."""
        if (limits := self._expiring) is None:
            return
        expired_ms = limits.expired_before_ms()
        expired = (
            f"the record at offset {offset} of partition {partition}"
            for partition, records in pending.items()
            for offset, timestamp, _ in records
            if 0 <= timestamp < expired_ms
        )
        if expired_ms <= 0 or (record := next(expired, None)) is None:
            return
        if self._retains_less:
            raise OperationFailed(
                f"topic {self.name} would delete records that the source keeps",
                cause=f"{record} is older than its retention.ms of {limits.retention('retention.ms')}",
                hint=f"{self.command('alter-config')} --set retention.ms=-1, or the value of the source",
                name="DESTINATION_CONFLICT",
            )
        self.run.out.caution(limits.expiry_warning(record, self.command("alter-config")))
        self._expiring = None

    def _batch(self, partition: int, records: Sequence[RawRecord], codec: int) -> Batch:
        data = build_batch(
            records, self._producer.producer_fields((self.name, partition)), codec, self._batch_bytes_max
        )
        if len(data) > self._batch_bytes_max:
            raise OperationFailed(
                f"the record at offset {records[0][0]} of partition {partition} is too large for topic {self.name}",
                cause=f"the record needs {len(data)} bytes, but max.message.bytes is {self._batch_bytes_max}",
                hint=f"{self.command('alter-config')} --set max.message.bytes={len(data)}",
                name="MESSAGE_TOO_LARGE",
            )
        return Batch(data, len(records))

    def _send(
        self, batches: Mapping[tuple[str, int], Batch], due: Mapping[int, Sequence[RawRecord]]
    ) -> list[RpkError]:
        """Produce the batches, which hold the records `due`, and return the errors."""
        self.client.renew(self._timeout_s)
        failures = []
        for key, appended in self._producer.send(self.client, batches).items():
            partition = key[1]
            if isinstance(appended, RpkError):
                if self.transform is not None and appended.name == "INVALID_RECORD":
                    appended.hint = (
                        f"the batch starts at offset {due[partition][0][0]} of the source; correct the transform "
                        f"{self.transform.name} (rpk transform test), deploy it again, and run the same command to resume"
                    )
                failures.append(appended)
                continue
            expected = self.extents[partition].end + self.written[partition]
            self.written[partition] += batches[key].records
            if appended.offset not in (expected, -1):
                failures.append(
                    self._other_writer(
                        partition, f"a batch was written at offset {appended.offset}, expected {expected}"
                    )
                )
        self._stalls.throttled(self.client, "destination", "producer_byte_rate", self._producer.throttle_ms)
        self._producer.throttle_ms = 0
        return failures

    def _other_writer(self, partition: int, cause: str) -> RpkError:
        return OperationFailed(
            f"another producer is writing to {self.name}/{partition}",
            cause=cause,
            hint=f"stop that producer, and {self.start_over}",
            name="DESTINATION_CONFLICT",
        )

    def release(self) -> None:
        """Apply the source's configs that were deferred until the copy was verified, such as retention.
        Raises RpkError.
        """
        if not self.is_held or self._dry_run:
            return
        self.client.renew(self._timeout_s)
        current_configs = topic_configs(self.client, self.name)
        changes = [
            Change(name, SET, text) for name, text in self._final.items() if copy_configs.is_deferred(name)
        ]
        changes += [
            Change(name, DELETE)
            for name, held in copy_configs.HOLD.items()
            if name not in self._final
            and name in current_configs
            and not current_configs[name].is_default
            and current_configs[name].value == held
        ]
        error = self.client.configs.alter(TOPIC, {self.name: changes})[self.name]
        if error is not None:
            error.message = f"the records were copied and verified, but the source's configs could not be applied to {self.name}"
            raise error
        self.is_held = False
