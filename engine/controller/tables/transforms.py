"""The table of data transforms: which code runs on which topic. The code itself is in the topic `__transform_code`."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from uuid import UUID

from msgspec import Struct, convert

from engine.controller.tables.records import Json, Record, RecordKind, boolean, integer, items, string

STOP, SKIP, DEAD_LETTER = "stop", "skip", "dead-letter"
"""The policies for a record that the transform fails to process."""
TIMESTAMP, FROM_START, FROM_END = "timestamp", "from_start", "from_end"
"""The start positions of a transform that has no committed offsets."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CodePlace:
    """The location and checksum of a deployment's code in `__transform_code`."""

    code_id: UUID
    """The key of the code's records; random for each deployment."""
    offset: int
    """The offset of the code's first record. Later copies have higher offsets."""
    size: int
    """The size of the code in bytes."""
    sha256: str
    """The hexadecimal digest of the code."""

    def to_json(self) -> dict[str, Json]:
        return {"id": str(self.code_id), "offset": self.offset, "size": self.size, "sha256": self.sha256}

    @classmethod
    def from_json(cls, body: object) -> CodePlace:
        if not isinstance(body, dict):
            raise TypeError(f"{body!r} is not an object")
        return cls(
            code_id=UUID(string(body["id"])),
            offset=integer(body["offset"]),
            size=integer(body["size"]),
            sha256=string(body["sha256"]),
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class Transform:
    """A deployed data transform."""

    name: str
    transform_id: UUID
    """Keys the committed offsets, and is preserved when new code is deployed under the same name."""
    input_topic: str
    output_topics: tuple[str, ...]
    language: str
    """``javascript``, ``python`` or ``webassembly``."""
    code: CodePlace
    environment: tuple[tuple[str, str], ...] = ()
    compression: str = "none"
    """The compression codec of the output."""
    start: str = TIMESTAMP
    start_value: int = 0
    """A timestamp in ms or a number of records, depending on `start`."""
    first_added_partition: int | None = None
    """The first input partition that was added after the deployment, if any."""
    on_error: str = STOP
    dead_letter: str = ""
    """The topic for records that the transform fails to process."""
    allowed_hosts: tuple[str, ...] = ()
    """HOST:PORT of each service that the code may call."""
    paused: bool = False

    @property
    def on_write(self) -> bool:
        """Whether the transform replaces its topic's records before they are stored."""
        return self.output_topics == (self.input_topic,)

    @property
    def admission(self) -> str:
        """Identifies this deployment of an on-write transform; see `TopicConfig.admission`."""
        return self.code.code_id.hex

    @property
    def written_topics(self) -> tuple[str, ...]:
        """The output topics, plus the dead-letter topic if there is one."""
        return (*self.output_topics, self.dead_letter) if self.dead_letter else self.output_topics

    def start_of(self, partition: int) -> tuple[str, int]:
        """Return an input partition's start position and value. An added partition is read from its beginning."""
        if self.first_added_partition is not None and partition >= self.first_added_partition:
            return FROM_START, 0
        return self.start, self.start_value

    def to_json(self) -> dict[str, Json]:
        body: dict[str, Json] = {
            "name": self.name,
            "id": str(self.transform_id),
            "input": self.input_topic,
            "outputs": list(self.output_topics),
            "language": self.language,
            "code": self.code.to_json(),
            "environment": [[key, value] for key, value in self.environment],
            "compression": self.compression,
            "start": self.start,
            "start_value": self.start_value,
            "on_error": self.on_error,
            "dead_letter": self.dead_letter,
            "paused": self.paused,
        }
        if self.allowed_hosts:
            body["hosts"] = list(self.allowed_hosts)
        if self.first_added_partition is not None:
            body["first_added_partition"] = self.first_added_partition
        return body

    @classmethod
    def from_json(cls, body: dict[str, object]) -> Transform:
        return cls(
            name=string(body["name"]),
            transform_id=UUID(string(body["id"])),
            input_topic=string(body["input"]),
            output_topics=tuple(map(string, items(body["outputs"]))),
            language=string(body["language"]),
            code=CodePlace.from_json(body["code"]),
            environment=convert(body["environment"], tuple[tuple[str, str], ...]),
            compression=string(body["compression"]),
            start=string(body["start"]),
            start_value=integer(body["start_value"]),
            first_added_partition=convert(body.get("first_added_partition"), int | None),
            on_error=string(body["on_error"]),
            dead_letter=string(body["dead_letter"]),
            allowed_hosts=tuple(map(string, items(body.get("hosts", [])))),
            paused=boolean(body["paused"]),
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class TransformSet:
    """A transform was created or replaced."""

    transform: Transform

    def to_json(self) -> dict[str, Json]:
        return self.transform.to_json()

    @classmethod
    def from_json(cls, body: dict[str, object]) -> TransformSet:
        return cls(transform=Transform.from_json(body))


class TransformRemoved(Struct, frozen=True, kw_only=True):
    """A transform was deleted."""

    name: str


KINDS = (
    RecordKind(name="transform_set", version=1, type=TransformSet),
    RecordKind(name="transform_removed", version=1, type=TransformRemoved),
)


@dataclass(slots=True)
class Transforms:
    """Data transforms by name. Modified only by `replay`."""

    by_name: dict[str, Transform] = field(default_factory=dict)

    def using(self, topic: str) -> Transform | None:
        """Return a transform that reads or writes the topic, or None."""
        for transform in self.by_name.values():
            if topic == transform.input_topic or topic in transform.written_topics:
                return transform
        return None

    def on_write(self, topic: str) -> Transform | None:
        """Return the topic's on-write transform, or None."""
        return next(
            (each for each in self.by_name.values() if each.input_topic == topic and each.on_write), None
        )

    def replay(self, record: Record) -> bool:
        """Apply a record, or return False if it belongs to another table."""
        match record:
            case TransformSet():
                self.by_name[record.transform.name] = record.transform
            case TransformRemoved():
                self.by_name.pop(record.name, None)
            case _:
                return False
        return True

    def snapshot(self) -> Iterator[Record]:
        """Yield records that rebuild this table from scratch."""
        for transform in self.by_name.values():
            yield TransformSet(transform=transform)
