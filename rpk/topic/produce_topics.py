"""The topics to which `rpk topic produce` writes."""

import time
from typing import TYPE_CHECKING

from rpk.client.kafka.errors import UNKNOWN_TOPIC_OR_PARTITION, broker_error
from rpk.out.errors import NotFound, RpkError

if TYPE_CHECKING:
    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.model import Topic
    from rpk.config.run import Run

AUTO_CREATION_S = 5.0


class TopicCheck:
    """Looks up topics, optionally auto-creating them, and caches the results."""

    def __init__(self, run: Run, *, create: bool) -> None:
        self._run = run
        self._create = create
        self._topics: dict[str, Topic] = {}

    def __call__(self, name: str) -> Topic:
        """Return the topic. Raises NotFound, with the closest name, if it does not exist."""
        if name not in self._topics:
            from rpk.client.records.topic_lookup import TopicLookup

            lookup = TopicLookup(self._run)
            # A second topic suggests that records name many, so fetch all topics at once.
            self._topics.update(lookup.usable(None if self._topics else [name]))
            if name not in self._topics:
                with lookup.admin_client() as client:
                    self._topics[name] = self._lookup(client, name)
        topic = self._topics[name]
        if topic.error is not None:
            raise topic.error
        return topic

    def _lookup(self, client: KafkaClient, name: str) -> Topic:
        (topic,) = client.find_topics([name]).values()
        if not isinstance(topic, RpkError):
            return topic
        if self._create and topic.code == UNKNOWN_TOPIC_OR_PARTITION:
            return self._created(client, name)
        if topic.code == UNKNOWN_TOPIC_OR_PARTITION:
            topic.hint = f"create it with rpk topic create {name}; {topic.hint}"
        elif topic.name == "TOPIC_AUTHORIZATION_FAILED" and topic.code is not None:
            # The lookup needs only describe, which write implies.
            required_acls = client.required_acls(topic=("write", name))
            raise broker_error(topic.code, f"cannot produce to topic {name}", required_acls=required_acls)
        raise topic

    @staticmethod
    def _created(client: KafkaClient, name: str) -> Topic:
        give_up_s = time.monotonic() + AUTO_CREATION_S
        while True:
            topic = client.metadata([name], allow_auto_create=True).topic(name)
            if topic is not None and topic.error is None and topic.partitions:
                return topic
            error = topic.error if topic is not None else None
            # During creation, brokers report the topic as unknown or leaderless.
            if error is not None and not error.retryable and error.code != UNKNOWN_TOPIC_OR_PARTITION:
                raise error
            if time.monotonic() > give_up_s:
                raise NotFound(
                    f"topic {name} was not created within {AUTO_CREATION_S:g}s",
                    cause="automatic topic creation may be disabled (auto_create_topics_enabled)",
                    hint=f"rpk topic create {name}",
                    name="UNKNOWN_TOPIC_OR_PARTITION",
                    code=UNKNOWN_TOPIC_OR_PARTITION,
                )
            time.sleep(0.05)
