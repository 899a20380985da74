"""Checks outgoing records against the schemas of their topic's subjects, TOPIC-key and TOPIC-value."""

from uuid import UUID

from engine.model.schema_tag import split_tag
from rpk.client.record_schemas import TopicSchemas
from rpk.client.records.producer import OutgoingRecord
from rpk.client.registry import RegistryClient, connect
from rpk.client.schema_definitions import schema_of
from rpk.config.address_sources import REGISTRY
from rpk.console.writing.destination import Destination
from rpk.out.errors import NotFound, OperationFailed, RpkError

_SIDES = ("key", "value")
_SCHEMA_FIELDS = {"schema", "schemaType", "references", "metadata", "ruleSet"}


class SubjectCheck:
    """Finds keys and values that a topic's deserializers would fail on. `warnings` says what it could not check."""

    def __init__(self, schemas: TopicSchemas) -> None:
        self._run = schemas.contexts.run
        self._schemas = schemas
        self._exists: dict[str, bool] = {}
        self._registered: dict[tuple[str, int | UUID], bool] = {}
        self._is_available = True
        self.warnings: list[str] = []

    def problems(self, destination: Destination, record: OutgoingRecord) -> list[str]:
        """Return a sentence for each of the key and the value that does not fit its subject.

        Raises OperationFailed if the brokers would reject the record for its schema.
        """
        if not self._is_available:
            return []
        topic = destination.name
        try:
            problems = [self._problem(topic, record, side) for side in _SIDES]
            rejected = [side for side in _SIDES if self._is_rejected(destination, record, side)]
        except RpkError as error:
            self._is_available = False
            # Most clusters whose profile names no registry have none.
            if self._exists or not self._run.settings.is_default(REGISTRY.key):
                self.warnings.append(f"The schemas of {topic} were not checked: {error.message}.")
            return []
        if rejected:
            raise OperationFailed(
                f"cannot produce to topic {topic}",
                cause=f"it validates schema IDs, and the {rejected[0]} names no schema of {topic}-{rejected[0]}",
                hint="use the format JSON with schema, and the topic's own subject",
                name="INVALID_RECORD",
            )
        return [*filter(None, problems)]

    def _is_rejected(self, destination: Destination, record: OutgoingRecord, side: str) -> bool:
        if record[side] is None or not destination.enforces_subject(side):
            return False
        tagged = split_tag(record[side], record["headers"], side)
        return tagged is None or not self._is_registered(
            destination.name, f"{destination.name}-{side}", tagged[0]
        )

    def _problem(self, topic: str, record: OutgoingRecord, side: str) -> str | None:
        subject, data = f"{topic}-{side}", record[side]
        if data is None or not self._subject_exists(topic, subject):
            return None
        tagged = split_tag(data, record["headers"], side)
        if tagged is None:
            return f"The {side} has no schema ID, but {subject} has a schema: deserializers will fail on it."
        if not self._is_registered(topic, subject, tagged[0]):
            return f"The {side} names schema {tagged[0]}, which is not a version of {subject}."
        try:
            self._schemas[topic].decode(data, record["headers"], side)
        except ValueError:
            return f"The {side} does not match schema {tagged[0]}: deserializers will fail on it."
        return None

    def _connect(self, topic: str, subject: str) -> RegistryClient:
        return connect(self._run, self._schemas.contexts.to_read(topic, subject))

    def _subject_exists(self, topic: str, subject: str) -> bool:
        if subject not in self._exists:
            with self._connect(topic, subject) as client:
                try:
                    self._exists[subject] = bool(client.version(subject, "latest"))
                except NotFound:
                    self._exists[subject] = False
        return self._exists[subject]

    def _is_registered(self, topic: str, subject: str, schema: int | UUID) -> bool:
        if (subject, schema) not in self._registered:
            with self._connect(topic, subject) as client:
                try:
                    definition = schema_of(client, schema)
                    body = {key: definition[key] for key in definition.keys() & _SCHEMA_FIELDS}
                    self._registered[subject, schema] = bool(client.lookup(subject, body, deleted=True))
                except NotFound:
                    self._registered[subject, schema] = False
        return self._registered[subject, schema]
