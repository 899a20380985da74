"""Progress display and waiting for partition moves."""

import math
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING

from rpk.client import admin
from rpk.cluster.partitions.blockers import query_blockers
from rpk.config.run import Run
from rpk.out.errors import OperationFailed, RpkError, TransientError
from rpk.out.progress import Progress
from rpk.system.polling import Polling

if TYPE_CHECKING:
    from rpk.client.admin_api.responses import Move, PartitionKey

POLL_S = 0.5
SAMPLE_TIMEOUT_S = 2.0
SAMPLE_INTERVAL_S = 5.0
"""How often progress is measured when it is not displayed."""
UNLISTED_S_MAX = 10.0
"""How long a move may be missing from the responding broker's list before it counts as canceled."""


class MoveProgress:
    """Computes overall progress from the Admin API's reports, which list only the moves in progress."""

    def __init__(self, run: Run, progress: Progress) -> None:
        self._run = run
        self._unresponsive: set[str] = set()
        self._progress = progress
        self._bytes: dict[PartitionKey, int] = {}
        self._sizes: dict[PartitionKey, int] = {}
        self._count = 0
        self._state = (0, 0)
        self._sampled_s = self._advanced_s = self._explained_s = time.monotonic()
        self._blockers: list[str] = []

    @property
    def idle_s(self) -> float:
        """The time since a move last copied data or ended."""
        return self._sampled_s - self._advanced_s

    def update(self, moves: Sequence[Move], left: int) -> None:
        """Update the display. `moves` are in progress; `left` also counts those that have not started."""
        if not self._progress.is_live and time.monotonic() - self._sampled_s < SAMPLE_INTERVAL_S:
            return
        self._sampled_s = time.monotonic()
        self._count = max(self._count, left)
        self._bytes.update(self._sizes)  # a move that is no longer listed has copied everything
        reports = [*moves, *self._reports()] if moves else []
        active = set(map(partition_of, moves))
        self._bytes.update(dict.fromkeys(active, 0))
        for report in reports:
            if (at := partition_of(report)) in active:
                self._sizes[at] = max(self._sizes.get(at, 0), int(report["partition_size"]))
                self._bytes[at] = max(self._bytes[at], int(report["bytes_moved"]))
        if (state := (sum(self._bytes.values()), left)) != self._state:
            self._state, self._advanced_s = state, self._sampled_s
        partly = sum(min(self._bytes[at] / max(self._sizes[at], 1), 1) for at in active)
        share = min((self._count - left + partly) / max(self._count, 1), 1)
        self._progress.update(sum(self._bytes.values()), f"{left} left", share=share)
        if self._sampled_s - max(self._advanced_s, self._explained_s) >= SAMPLE_INTERVAL_S:
            self.explain()

    def explain(self) -> None:
        """Warn of the problems that block the moves, unless they were just shown."""
        with admin.connect(self._run, timeout_s=SAMPLE_TIMEOUT_S) as client:
            shown, self._blockers = self._blockers, query_blockers(client)
        self._explained_s = time.monotonic()
        for blocker in self._blockers:
            if blocker not in shown:
                self._run.out.warning(blocker)

    def _reports(self) -> Iterator[Move]:
        """Yield the moves as each broker reports them, since only a partition's leader knows how much was copied."""
        with admin.connect(self._run, timeout_s=SAMPLE_TIMEOUT_S) as client:
            reports = client.call_each(
                lambda address: [] if address in self._unresponsive else client.partitions.moves(address)
            )
        for address, moves in reports.items():
            if isinstance(moves, RpkError):
                self._unresponsive.add(address)  # skip it from now on: the display must not delay the command
            else:
                yield from moves


@contextmanager
def showing_progress(run: Run, title: str) -> Iterator[MoveProgress]:
    """Show the progress of moves on a terminal."""
    with Progress(run.out, title, unit="bytes", plain=False) as progress:
        yield MoveProgress(run, progress)


def partition_of(move: Move) -> PartitionKey:
    """Return a move's namespace, topic and partition."""
    return move["ns"], move["topic"], move["partition"]


def wait(run: Run, targets: Mapping[PartitionKey, Sequence[int]]) -> dict[PartitionKey, RpkError]:
    """Wait until each partition is on its target brokers, or until `--timeout`. Return the errors of the
    unfinished ones.
    """
    polling = Polling(math.inf if run.options.timeout is None else run.timeout_s(), POLL_S)
    listed_s = dict.fromkeys(targets, time.monotonic())
    errors: dict[PartitionKey, RpkError] = {}
    moving: set[PartitionKey] = set()
    with showing_progress(run, "moving partitions") as progress:
        for _ in polling if listed_s else ():
            with admin.connect(run) as client:
                # Read the replicas before the moves, because they list the target brokers as soon as a move starts.
                replicas = {
                    key: [each["node_id"] for each in client.partitions.describe(key)["replicas"]]
                    for key in listed_s
                    if key not in moving
                }
                moves = [move for move in client.partitions.moves() if partition_of(move) in listed_s]
            moving = set(map(partition_of, moves))
            listed_s.update(dict.fromkeys(moving, time.monotonic()))
            elsewhere = {at for at, nodes in replicas.items() if sorted(nodes) != sorted(targets[at])}
            progress.update(moves, len(moving | elsewhere))
            for key in replicas.keys() - moving:
                if key not in elsewhere:
                    del listed_s[key]
                elif time.monotonic() - listed_s[key] >= UNLISTED_S_MAX:
                    del listed_s[key]
                    errors[key] = OperationFailed(
                        f"the move was canceled or replaced; the replicas are on {replicas[key]}",
                        name="CANCELED",
                    )
            if not listed_s:
                break
    late = TransientError("still moving", hint="check progress with rpk cluster partitions move-status")
    return {**errors, **dict.fromkeys(listed_s, late)}
