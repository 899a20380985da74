"""A limit on the time that one command spends on a broker that does not respond."""

import time
from typing import TYPE_CHECKING

from rpk.out.errors import RpkError, TransientError

if TYPE_CHECKING:
    from collections.abc import Callable

    from rpk.client.kafka.client import KafkaClient


class BrokerSilent(TransientError):
    """The last error of a broker that is no longer contacted. It is not retried under the same deadline."""


class SilentBrokers:
    """Tracks unresponsive brokers across the requests that share one deadline.

    A broker has half of the timeout to respond or to be replaced as leader. After that, requests to it fail at
    once, which leaves the other half for the remaining brokers.
    """

    def __init__(self, client: KafkaClient) -> None:
        self._client = client
        self._give_up_at_s: dict[int, float] = {}
        self._last_errors: dict[int, RpkError] = {}
        self._elections_end_s: float | None = None

    def may_wait_for_election(self) -> bool:
        """Return whether to keep waiting for a leader. All such waits together get half of the timeout, counted
        from the first failure of a broker if there was one.
        """
        if self._elections_end_s is None:
            end_s = time.monotonic() + self._client.deadline.seconds / 2
            self._elections_end_s = min((end_s, *self._give_up_at_s.values()))
        return time.monotonic() < self._elections_end_s

    def call[V](self, node_id: int, send: Callable[[int], V]) -> V:
        """Connect to the broker and return `send(node_id)`. Raises BrokerSilent if its time is used up.

        The failure that uses it up is still retriable, so that the caller checks once more for a new leader.
        """
        if (last := self._last_errors.get(node_id)) is not None:
            raise BrokerSilent(last.message, cause=last.cause, hint=last.fix or None, name=last.name)
        now_s = time.monotonic()
        give_up_at_s = self._give_up_at_s.get(node_id, now_s + self._client.deadline.seconds / 2)
        try:
            self._client.node(node_id, timeout_s=give_up_at_s - now_s)
            result = send(node_id)
        except RpkError as error:
            if error.retryable and error.code is None:  # an error code is a response
                self._give_up_at_s[node_id] = give_up_at_s
                if time.monotonic() >= give_up_at_s:
                    self._last_errors[node_id] = error
            raise
        self._give_up_at_s.pop(node_id, None)
        return result
