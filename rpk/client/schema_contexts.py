"""The Schema Registry context of each topic: the namespace of its records' schema IDs and of its subjects."""

from __future__ import annotations

from typing import TYPE_CHECKING

from rpk.client import registry
from rpk.out.errors import NotFound, RpkError

if TYPE_CHECKING:
    from collections.abc import Mapping

    from rpk.config.run import Run

DEFAULT_CONTEXT = "."
_DENIED = ("TOPIC_AUTHORIZATION_FAILED", "CLUSTER_AUTHORIZATION_FAILED")


def split_subject(subject: str) -> tuple[str | None, str]:
    """Split ``:.staging:orders-value`` into its context and name. The context of an unqualified subject is None."""
    context, colon, name = subject[1:].partition(":")
    return (context, name) if subject.startswith(":.") and colon else (None, subject)


class TopicContexts:
    """The contexts of one cluster's topics. Each is read when it is first needed, and only once."""

    def __init__(self, run: Run, *, creates_topics: bool = False) -> None:
        """creates_topics: a missing topic will be created automatically, and so have the default context."""
        self.run = run
        self._creates_topics = creates_topics
        self._contexts: dict[str, str] = {}

    def of(self, topic: str) -> str:
        """Return a topic's context, or the default if the user may not describe its configs. Raises RpkError."""
        if topic not in self._contexts:
            self.remember(topic, self._describe(topic))
        return self._contexts[topic]

    def remember(self, topic: str, configs: Mapping[str, str]) -> None:
        """Take a topic's context from configs that the caller has already read or planned."""
        from engine.model.topic_config import schema_context

        self._contexts[topic] = schema_context(configs)

    def connect(self, topic: str) -> registry.RegistryClient:
        """Return a registry client for the topic's IDs and unqualified subjects. Raises RpkError."""
        return registry.connect(self.run, self.of(topic))

    def _describe(self, topic: str) -> dict[str, str]:
        # Imported here, because a command that needs no schema should not load kafka-python.
        from engine.model.topic_config import SCHEMA_CONTEXT
        from rpk.client.kafka.client import connect
        from rpk.client.kafka.configs import TOPIC

        try:
            with connect(self.run) as client:
                configs = client.configs.describe(TOPIC, [topic], keys=[SCHEMA_CONTEXT])[topic]
            if isinstance(configs, RpkError):
                raise configs
        except RpkError as error:
            if error.name in _DENIED or (self._creates_topics and isinstance(error, NotFound)):
                return {}
            error.message = f"cannot read the schema context of topic {topic}: {error.message}"
            error.hint = error.hint or f"check the topic with rpk topic describe {topic} -c"
            raise
        return {each.name: each.value for each in configs if each.value is not None}
