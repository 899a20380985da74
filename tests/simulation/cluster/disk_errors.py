"""Failed system calls on a broker's disk (ADR 65)."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

from engine.partition.errors import PartitionError
from engine.wire.error_codes import ErrorCode
from tests.engine.storage.faulty_disk import FaultyDisk

if TYPE_CHECKING:
    from tests.simulation.cluster.shard import Shard


class DiskErrors(FaultyDisk):
    """The disk as one process sees it. A fault ends with the process; the pages that it dropped stay lost."""

    def __init__(self, shard: Shard) -> None:
        super().__init__(shard.disk)
        self._shard = shard
        self.has_failed = False
        self.may_be_unreadable = False
        """Whether a read failed or dropped pages were evicted, which looks like damage until it is repaired."""

    @contextmanager
    def checking(self, *, is_final: bool = False) -> Iterator[None]:
        """Inject nothing into a check's reads. Until the final check, unreadable records may give a retriable error."""
        fault, self._fault = self._fault, None
        try:
            yield
        except PartitionError as error:
            if is_final or not self.may_be_unreadable or error.code is not ErrorCode.KAFKA_STORAGE_ERROR:
                raise
        finally:
            self._fault = fault

    def _fail_if_due(self, call: str, target: str | int, *arguments: object) -> None:
        fault, world = self._fault, self._shard.world
        try:
            super()._fail_if_due(call, target, *arguments)
        except OSError:
            if not self.disk.off:
                _, path = self.failed_calls[-1]
                world.trace(f"  {self._shard}: {call} of {path} fails with {fault}")
                for history in world.histories.values():
                    if f"/{history.index}_{history.log_id}/" in path and path.endswith(".snapshot.new"):
                        history.failed_snapshots.add(self._shard.node)
                self.has_failed = True
                self.may_be_unreadable |= call == "read" or fault.evicts
                world.faults.call_failed(self._shard, call, fault)
            raise
