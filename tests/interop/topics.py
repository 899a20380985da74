"""Topic creation for tests that also run against Apache Kafka."""

from confluent_kafka.admin import AdminClient, NewTopic

from tests.support.waiting import wait_until


def create_visible_topic(admin: AdminClient, name: str, partitions: int) -> None:
    """Create a topic and wait for its metadata: Apache Kafka responds before its broker knows the topic."""
    admin.create_topics([NewTopic(name, partitions, 1)])[name].result(30)
    wait_until(lambda: name in admin.list_topics(timeout=30).topics, f"the metadata of {name}")
