"""Enforcement of the quota on partition creations and deletions for one request (KIP-599).

In newer API versions, each topic over the quota is rejected with THROTTLING_QUOTA_EXCEEDED; older clients are
only delayed. A topic is admitted while any quota remains, even if it exceeds the rest. Later topics wait
until that excess is recovered.
"""

from collections.abc import Hashable
from math import ceil
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from engine.kafka.context import RequestContext

EXCEEDED = "controller_mutation_rate is exceeded: the client creates and deletes too many partitions; try again later"


class MutationQuota:
    """Charges the topics of one request to its client."""

    __slots__ = ("_charged", "_delay_s_max", "_meter", "_now", "_rejects")

    def __init__(self, context: RequestContext, *, rejects_from_version: int) -> None:
        """`rejects_from_version` is the first API version that supports THROTTLING_QUOTA_EXCEEDED."""
        services = context.services
        throttle = services.throttle
        meters = (
            None if throttle is None else throttle.meters(context.session.principal.name, context.client_id)
        )
        self._meter = None if meters is None else meters.mutations
        self._now = services.clock.monotonic
        self._delay_s_max = services.limits.throttle_ms_max / 1000
        self._rejects = context.api_version >= rejects_from_version
        self._charged: dict[Hashable, int] = {}

    @property
    def applies(self) -> bool:
        """Whether the client has a controller mutation quota."""
        return self._meter is not None

    def admits(self, topic: Hashable, partitions: int) -> bool:
        """Charge one topic's partitions to the quota. Return False if the change must be rejected."""
        if self._meter is None or partitions <= 0:
            return True
        if self._rejects and self._meter.excess_s(self._now()) > 0:
            return False
        self._meter.charge(partitions, self._now())
        self._charged[topic] = self._charged.get(topic, 0) + partitions
        return True

    def refund(self, topic: Hashable) -> None:
        """Refund the charge for a topic whose change failed."""
        partitions = self._charged.pop(topic, 0)
        if self._meter is not None and partitions:
            self._meter.refund(partitions, self._now())

    @property
    def throttle_ms(self) -> int:
        """The throttle time to report in the response."""
        if self._meter is None:
            return 0
        return ceil(min(self._meter.excess_s(self._now()), self._delay_s_max) * 1000)
