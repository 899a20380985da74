"""A Kafka client for many consecutive requests about the same topics, which saves a round trip on each."""

from typing import TYPE_CHECKING

from rpk.client.kafka.client import KafkaClient, connect

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.client.kafka.model import Metadata
    from rpk.config.run import Run


class CachingClient(KafkaClient):
    """A client that reuses the last metadata of the same named topics until `forget` or a retry discards it."""

    def __init__(self, run: Run, *, timeout_s: float | None = None) -> None:
        plain = connect(run, timeout_s=timeout_s)  # checks the addresses, but opens no connection
        super().__init__(plain.settings, plain.deadline, debug=plain.debug, waiting=plain.waiting)
        self._cached: dict[tuple[str, ...], Metadata] = {}

    def metadata(self, topics: Sequence[str] | None = None, *, allow_auto_create: bool = False) -> Metadata:
        """Return the brokers and the named topics, from the cache if possible."""
        if not self._brokers:  # cleared whenever the metadata may be stale
            self._cached = {}
        if not topics or allow_auto_create:
            return super().metadata(topics, allow_auto_create=allow_auto_create)
        key = tuple(topics)
        if key not in self._cached:
            self._cached = {key: super().metadata(topics)}
        return self._cached[key]
