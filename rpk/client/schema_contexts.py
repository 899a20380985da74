"""The Schema Registry context of each topic: the namespace of its records' schema IDs and of its subjects.

A topic's context is hidden if the user may not describe its configs. An ID or subject can then be used only if
the result does not depend on which of the registry's contexts the topic has.
"""

from http import HTTPStatus
from typing import TYPE_CHECKING

from rpk.client import registry
from rpk.client.schema_definitions import comparable, schema_of, split_subject
from rpk.out.errors import AuthError, NotFound, RpkError, results_or_raise

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from uuid import UUID

    from rpk.client.kafka.client import KafkaClient
    from rpk.config.run import Run

DEFAULT_CONTEXT = "."
_DENIED = ("TOPIC_AUTHORIZATION_FAILED", "CLUSTER_AUTHORIZATION_FAILED")


class ContextHidden(AuthError):
    """The result depends on a topic's context, which the user may not read."""


class TopicContexts:
    """The contexts of one cluster's topics. Each is read when it is first needed, and only once."""

    def __init__(self, run: Run, *, creates_topics: bool = False) -> None:
        """creates_topics: a missing topic will be created automatically, and so have the default context."""
        self.run = run
        self._creates_topics = creates_topics
        self._contexts: dict[str, str | _HiddenContext] = {}

    def of(self, topic: str) -> str | None:
        """Return a topic's context, or None if it is hidden. Raises RpkError."""
        context = self._contexts.get(topic) or self._read(topic)
        return context if isinstance(context, str) else None

    def to_read(self, topic: str, name: int | UUID | str) -> str:
        """Return the context in which to decode the topic's records with a schema ID, GUID or unqualified subject.

        Raises ContextHidden and other RpkErrors.
        """
        context = self._contexts.get(topic) or self._read(topic)
        return context if isinstance(context, str) else context.substitute(name, writes=False)

    def to_write(self, topic: str, name: int | UUID | str) -> str:
        """Like `to_read`, for records that are produced to the topic."""
        context = self._contexts.get(topic) or self._read(topic)
        return context if isinstance(context, str) else context.substitute(name, writes=True)

    def remember(self, topic: str, configs: Mapping[str, str]) -> None:
        """Take a topic's context from configs that the caller has already read or planned."""
        from engine.model.topic_config import schema_context

        self._contexts[topic] = schema_context(configs)

    def refresh(self, client: KafkaClient, topics: Sequence[str]) -> None:
        """Read the contexts of these topics now, in one request. Raises RpkError, also if one is hidden."""
        from engine.model.topic_config import SCHEMA_CONTEXT
        from rpk.client.kafka.configs import TOPIC

        described = client.configs.describe(TOPIC, topics, keys=[SCHEMA_CONTEXT]) if topics else {}
        for topic, configs in results_or_raise(described).items():
            self.remember(topic, {each.name: each.value for each in configs if each.value is not None})

    def _read(self, topic: str) -> str | _HiddenContext:
        # Imported here, because a command that needs no schema should not load kafka-python.
        from rpk.client.kafka.client import connect

        try:
            with connect(self.run) as client:
                self.refresh(client, [topic])
        except RpkError as error:
            if error.name in _DENIED:
                self._contexts[topic] = _HiddenContext(self.run, topic, error)
            elif self._creates_topics and isinstance(error, NotFound):
                self._contexts[topic] = DEFAULT_CONTEXT
            else:
                error.message = f"cannot read the schema context of topic {topic}: {error.message}"
                error.hint = error.hint or f"check the topic with rpk topic describe {topic} -c"
                raise
        return self._contexts[topic]


class _HiddenContext:
    """Finds, for each ID or subject, a context that gives the same result as the topic's own."""

    def __init__(self, run: Run, topic: str, denial: RpkError) -> None:
        self._run = run
        self._topic = topic
        self._denial = denial
        self._substitutes: dict[tuple[int | UUID | str, bool], str | None] = {}

    def substitute(self, name: int | UUID | str, *, writes: bool) -> str:
        """Return such a context. Raises ContextHidden if there is none."""
        if (name, writes) not in self._substitutes:
            self._substitutes[name, writes] = self._find(name, writes=writes)
        if (context := self._substitutes[name, writes]) is not None:
            return context
        # Decoders report only the message, so it names the permission.
        raise ContextHidden(
            f"{'subject' if isinstance(name, str) else 'schema'} {name} depends on the schema context of topic "
            f"{self._topic}, which cannot be read without the describe_configs ACL on the topic",
            cause=self._denial.cause,
            hint=self._denial.fix or None,
            name=self._denial.name,
            code=self._denial.code,
            commands=self._denial.commands,
        )

    def _find(self, name: int | UUID | str, *, writes: bool) -> str | None:
        contexts = _registry_contexts(self._run)
        if len(contexts) == 1:
            return contexts[0]
        found: dict[str, object] = {}
        forbidden = None
        for context in contexts:
            try:
                with registry.connect(self._run, context) as client:
                    is_subject = isinstance(name, str)
                    schema = (
                        client.version(name, "latest") if isinstance(name, str) else schema_of(client, name)
                    )
                    found[context] = (
                        comparable(client, schema),
                        schema["id"] if is_subject and writes else None,
                    )
            except NotFound:
                continue
            except AuthError as error:  # the context may have a different schema
                forbidden = error
        if not found:
            if forbidden is not None:
                raise forbidden
            return DEFAULT_CONTEXT  # the lookup there reports it as missing
        # A stored record was not encoded in a context that lacks its schema. A new one would be undecodable there.
        if forbidden is not None or (writes and len(found) < len(contexts)):
            return None
        first, *others = found
        return first if all(found[each] == found[first] for each in others) else None


def _registry_contexts(run: Run) -> list[str]:
    """Return the default context and those that have schemas."""
    with registry.connect(run, DEFAULT_CONTEXT) as client:
        try:
            names = client.contexts()
        except NotFound:  # a registry without contexts
            names = []
        except AuthError as error:
            if error.code != HTTPStatus.FORBIDDEN:
                raise
            # A user with ACLs only on subjects can use no context but theirs.
            subjects = client.get_all("/subjects", deleted=True, subjectPrefix=":*:")
            own = sorted({split_subject(each)[0] or DEFAULT_CONTEXT for each in subjects})
            return own or [DEFAULT_CONTEXT]
    return sorted({DEFAULT_CONTEXT, *names})
