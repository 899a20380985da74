"""A shard's periodic maintenance: applies retention, starts compaction and expires producer state."""

import logging
from functools import partial

from engine.base.errors import OperatingError
from engine.base.intervals import sleep_interval, until_turn_s
from engine.base.os_conditions import report_os_error
from engine.base.tasks import BackgroundTask
from engine.config.cluster_config import ClusterConfig
from engine.partition.manager import PartitionManager
from engine.storage.housekeeping import STANDALONE, DeletionAuthority
from engine.storage.storage import Storage

logger = logging.getLogger(__name__)


class Housekeeping:
    """The maintenance task. A failed round is logged, and the next one runs as scheduled."""

    def __init__(
        self,
        *,
        storage: Storage,
        partitions: PartitionManager,
        cluster_config: ClusterConfig,
        authority: DeletionAuthority = STANDALONE,
    ) -> None:
        self._storage = storage
        self._partitions = partitions
        self._cluster_config = cluster_config
        self._authority = authority
        self._task = BackgroundTask(self._run, "housekeeping")

    def start(self) -> None:
        """Start the task; the first round runs after one interval, and later ones in this broker's turn."""
        self._task.start()

    async def stop(self) -> None:
        """Cancel the task, even in the middle of a round."""
        await self._task.stop()

    def _interval_s(self) -> float:
        return self._cluster_config.integer("log_compaction_interval_ms") / 1000

    def _pause_s(self, ended_s: float) -> float:
        """Return the time from the end of a round to the first turn that is at least half an interval later."""
        interval_s = self._interval_s()
        return interval_s / 2 + until_turn_s(self._storage.node_id, ended_s + interval_s / 2, interval_s)

    async def _run(self) -> None:
        await sleep_interval(self._interval_s)
        while True:
            try:
                await self._storage.housekeep(wait_for_compaction=False, authority=self._authority)
                await self._partitions.producers.expire_confirmed(
                    partial(self._cluster_config.integer, "transactional_id_expiration_ms"),
                    self._authority.confirm,
                )
            except (OperatingError, OSError) as error:
                logger.warning(
                    "retention and compaction failed; trying again at the next interval: %s", error
                )
                if isinstance(error, OSError):
                    report_os_error(error, "retention or compaction")
            await sleep_interval(partial(self._pause_s, self._storage.context.clock.wall_ms() / 1000))
