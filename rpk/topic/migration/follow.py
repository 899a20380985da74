"""Runs `rpk topic copy --keep-offsets`, and reports its progress."""

import time
from contextlib import closing
from typing import TYPE_CHECKING

from rpk.out.output import ItemResult
from rpk.out.progress import Progress
from rpk.out.tables import Column
from rpk.topic.copy_stalls import in_transaction, open_transaction
from rpk.topic.interrupt import Interrupt
from rpk.topic.migration.importer import Importer
from rpk.topic.migration.obstacles import missing_transforms

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.config.run import Run

REPORT_S = 10.0
_COLUMNS = (
    Column("TOPIC", "name"),
    Column("STATE", "state"),
    Column("LAG", "lag"),
    Column("STATUS", "status"),
)


def copy_with_offsets(
    run: Run, target: Run, names: Sequence[str] | None, *, follow: bool, dry_run: bool
) -> None:
    """Copy the records that are committed now, or with `follow`, until every topic is cut over. Raises RpkError."""
    importer = Importer(run, target, names, is_endless=follow and not dry_run)
    with closing(importer), Interrupt() as interrupt:
        if dry_run:
            importer.refresh_all(interrupt, dry_run=True)
        else:
            importer.refresh()
            for each in missing_transforms(target, importer):  # a forced cutover cannot find them
                run.out.warning(f"before the cutover: {each}")
            catch_up(run, importer, interrupt)
        report_at_s = 0.0
        while follow and not dry_run and importer.topics.active:
            importer.step()
            interrupt.end()
            if time.monotonic() >= report_at_s and (lags := importer.lags()):
                report_at_s = time.monotonic() + REPORT_S
                run.out.notice(f"following {len(lags)} topic(s); the lag is {sum(lags.values())} offsets")
        if blocked := in_transaction(importer.originals):
            run.out.warning(open_transaction(blocked))
        state = "would copy" if dry_run else "importing"
        results = [ItemResult(name, state=state, lag=lag) for name, lag in importer.lags().items()]
        for name, error in importer.topics.stopped.items():
            results.append(ItemResult(name, error, state="stopped" if error else "cut over", lag=None))
    run.out.results("topic", sorted(results, key=lambda each: each.name), _COLUMNS)


def catch_up(run: Run, importer: Importer, interrupt: Interrupt) -> None:
    """Copy the records that were committed at the last refresh, or when their partition is next available."""
    goals, total = importer.originals, sum(importer.lags().values())
    with Progress(run.out, "copying", total=total) as progress:
        while not importer.has_reached(goals):
            importer.step()
            goals = importer.originals | goals
            interrupt.end()
            progress.update(max(0, total - sum(importer.lags().values())), "offsets")
