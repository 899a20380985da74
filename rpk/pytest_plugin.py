"""The pytest plugin that provides the `kafka_broker` fixture. It starts a broker only when a test requests one."""

from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from rpk.testing import KafkaBroker

MARKER = (
    "kafka_topics(*topics): topics to create in kafka_broker for this test, such as 'orders' or 'orders:12'"
)


def pytest_configure(config: pytest.Config) -> None:
    """Register the `kafka_topics` marker."""
    config.addinivalue_line("markers", MARKER)


@pytest.fixture(scope="session")
def kafka_broker_of_session() -> Iterator[KafkaBroker]:
    """The broker behind `kafka_broker`, for fixtures of a wider scope; what they create stays."""
    from rpk.testing import KafkaBroker

    with KafkaBroker() as broker:
        yield broker


@pytest.fixture
def kafka_broker(
    kafka_broker_of_session: KafkaBroker, request: pytest.FixtureRequest
) -> Iterator[KafkaBroker]:
    """A Kafka broker: `.bootstrap_servers`. Topics and groups of the test are deleted after it."""
    with kafka_broker_of_session.cleaned():
        for mark in request.node.iter_markers("kafka_topics"):
            kafka_broker_of_session.create_topics(*mark.args)
        yield kafka_broker_of_session
