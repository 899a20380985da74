"""Extension points in Produce and CreateTopics, for schema validation and tiered storage."""

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from engine.controller.decisions.commands import NewTopic, TopicOutcome
    from engine.kafka.call import Call
    from engine.model.topic_config import TopicConfig
    from engine.partition.batch_worker import BatchWorker
    from engine.wire.errors import RecordError
    from engine.wire.produce import ProduceRequest
    from engine.wire.records import NewRecord


class ProduceHook(Protocol):
    """Processes records before they are appended."""

    def begin(self, call: Call, request: ProduceRequest, append: Callable[[], None]) -> bool:
        """Take over the request and call `append` later, or return False to leave it to the handler."""

    async def refusal(
        self, topic: str, config: TopicConfig, records: Sequence[NewRecord], worker: BatchWorker
    ) -> RecordError | None:
        """Validate records that do not come from a Produce request."""


class _Chain:
    """Two Produce hooks, of which the second starts when the first has finished."""

    def __init__(self, first: ProduceHook, second: ProduceHook) -> None:
        self._first = first
        self._second = second

    def begin(self, call: Call, request: ProduceRequest, append: Callable[[], None]) -> bool:
        def resume() -> None:
            if not self._second.begin(call, request, append):
                append()

        return self._first.begin(call, request, resume) or self._second.begin(call, request, append)

    async def refusal(
        self, topic: str, config: TopicConfig, records: Sequence[NewRecord], worker: BatchWorker
    ) -> RecordError | None:
        refusal = await self._first.refusal(topic, config, records, worker)
        return refusal or await self._second.refusal(topic, config, records, worker)


def chain_hooks(first: ProduceHook | None, second: ProduceHook | None) -> ProduceHook | None:
    """Return a hook that runs the given ones in order, or None if there are none."""
    if first is None:
        return second
    return first if second is None else _Chain(first, second)


class RemoteTopicsHook(Protocol):
    """Prepares read replicas and topics that are recovered from object storage."""

    async def prepare(self, topic: NewTopic, *, validate_only: bool) -> NewTopic | TopicOutcome:
        """Fill in the settings of `topic` from object storage, or return an error."""

    async def release_rejected(self, topics: Sequence[NewTopic], outcomes: Sequence[TopicOutcome]) -> None:
        """Undo `prepare` for the topics that the controller rejected."""
