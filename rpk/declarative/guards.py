"""The limits that the agent and the Kubernetes operator share, because nobody reviews their plans."""

from engine.model.topic_name import SYSTEM_TOPICS
from rpk.declarative.source import Source
from rpk.declarative.steps import Refusal

PROTECTED_TOPICS = SYSTEM_TOPICS | {"__share_group_state"}  # which only Apache Kafka has


def refuse_internal_topics(source: Source, actor: str) -> None:
    """Raise ConfigError if the source declares or deletes an internal topic.

    By changing their retention, a source that may only change topics could erase schemas, offsets or the audit log.
    """
    for topic in (*source.desired.of("topics"), *source.desired.absent.get("topics", ())):
        if topic in PROTECTED_TOPICS:
            problem = f"the {actor} may not change the internal topic {topic}"
            raise source.error(Refusal("topics", topic, problem, "change it with rpk cluster apply"))
