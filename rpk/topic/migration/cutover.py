"""Ends an import. The long comparison runs before the source's clients stop, so their pause is short."""

import time
from typing import TYPE_CHECKING

from engine.model.topic_config import SCHEMA_CONTEXT
from rpk.out.errors import OperationFailed, RpkError, TransientError
from rpk.out.progress import Progress
from rpk.out.wording import listed
from rpk.topic.copy_stalls import in_transaction
from rpk.topic.migration import configs, share_groups
from rpk.topic.migration.denials import Denials
from rpk.topic.migration.follow import catch_up
from rpk.topic.migration.groups import commit_offsets, read_groups
from rpk.topic.migration.importer import raise_first
from rpk.topic.migration.obstacles import Obstacle, missing_transforms, refuse
from rpk.topic.migration.omissions import omissions
from rpk.topic.migration.topics import extents, forced_cutover, import_sources

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.config.run import Run
    from rpk.topic.interrupt import Interrupt
    from rpk.topic.migration.importer import Importer
    from rpk.topic.migration.verifier import Verifier

POLL_S = 0.25


def make_writable(client: KafkaClient, names: Sequence[str]) -> None:
    """End the import mode of topics. Raises RpkError."""
    raise_first(client.configs.end_imports(names).values())

    def confirm() -> None:
        if pending := import_sources(client, names):
            raise TransientError(f"{_named(pending)} is still in import mode")

    client.retry(confirm, "making the topics writable")


class Cutover:
    """The cutover of an importer's topics, all together. Methods raise RpkError."""

    def __init__(
        self,
        run: Run,
        target: Run,
        importer: Importer,
        verifier: Verifier,
        interrupt: Interrupt,
        quiet_s: float,
    ) -> None:
        self._run = run
        self._target = target
        self._denials = Denials(run, target, importer)
        self._importer = importer
        self._verifier = verifier
        self._interrupt = interrupt
        self._quiet_s = quiet_s
        self._values: dict[tuple[str, object], object] = {}
        self._different_configs: list[str] = []
        self._changed_s: dict[str, float] = {}
        """When each kind of client activity was last seen, by its description."""

    def dry_run(self) -> list[str]:
        """Return what would block the cutover."""
        self._sample(dry_run=True)
        time.sleep(self._quiet_s)
        self._sample(dry_run=True)
        waits = list(self._blockers())
        blockers = [*waits, *map(str, self._obstacles(dry_run=True))]
        try:
            self._compare_configs(dry_run=True)
            self._verify()
            if not waits and not any(self._importer.lags().values()):
                self._check_deletions()
        except OperationFailed as error:
            blockers.append(f"{error.as_json()['message']}; {error.hint}")
        return blockers

    def execute(self, wait_s: float) -> None:
        """Verify the copy, wait for the source's clients to stop, and move the groups and the topics."""
        importer = self._importer
        self._sample(dry_run=False)
        refuse(self._obstacles(dry_run=True))  # before the verification, which may take hours
        # Early, so that a conflict costs the clients no pause, and schemas are compared in the final contexts.
        self._compare_configs(dry_run=False)
        first_s = self._advance()
        while time.monotonic() - first_s > self._quiet_s:  # what arrived meanwhile would lengthen the pause
            took_s, first_s = time.monotonic() - first_s, self._advance()
            if time.monotonic() - first_s >= took_s:
                break
        self._run.out.notice(
            "the copy is verified so far: stop the producers and consumers of the source now"
        )
        until_s, reported = time.monotonic() + wait_s + self._quiet_s, list[str]()
        while (blockers := list(self._blockers())) or self._sampled_s - first_s < self._quiet_s:
            if blockers and time.monotonic() > until_s:
                raise TransientError(
                    "the topics were not cut over",
                    cause="; ".join(blockers),
                    hint="stop these clients or take the step that is named, and run the command again",
                    name="SOURCE_IN_USE",
                )
            if blockers and blockers != reported:
                self._run.out.notice(f"waiting: {'; '.join(reported := blockers)}")
            time.sleep(POLL_S)
            self._advance()
        self._check_deletions()
        self._compare_configs(dry_run=False)
        refuse(self._obstacles(dry_run=False))
        importer.renew()
        commit_offsets(importer.destination, self.groups, self._present, importer.originals)
        make_writable(importer.destination, list(importer.topics.active))
        final = extents(
            importer.source, [key for key in importer.positions if key[0] in importer.topics.active]
        )
        if unknown := {key[0] for key, each in final.items() if isinstance(each, RpkError)}:
            raise OperationFailed(
                f"the topics were cut over, but the source's {_named(unknown)} could not be checked for later records",
                hint="before clients write, compare the end offsets of rpk topic describe TOPIC -p and "
                + self._target.settings.selection.command("topic", "describe", "TOPIC", "-p"),
                name="SOURCE_CHANGED",
            )
        if late := {
            key[0]
            for key, each in final.items()
            if not isinstance(each, RpkError) and each.end > importer.positions[key]
        }:
            raise OperationFailed(
                f"the topics were cut over, but {_named(late)} then received records in the source",
                hint="stop that producer, and send those records again: the destination lacks them",
                name="SOURCE_CHANGED",
            )

    def _advance(self) -> float:
        """Copy and verify the source's current records, and return the time of the sample."""
        self._sample(dry_run=False)
        catch_up(self._run, self._importer, self._interrupt)
        self._check_stopped()
        self._verify()
        self._check_stopped()
        return self._sampled_s

    def _check_stopped(self) -> None:
        """Raise the error of a topic that cannot move. Its applications may need it together with the others."""
        topics = self._importer.topics
        raise_first(
            error for name, error in topics.stopped.items() if name not in topics.deleted or not topics.active
        )

    def _obstacles(self, *, dry_run: bool) -> list[Obstacle]:
        """Return what the user must resolve. Unless `dry_run`, the share groups get their configs."""
        target, importer, groups = self._target, self._importer, self.groups
        return [
            *missing_transforms(target, importer),
            *self._denials.obstacles(groups.offsets),
            *share_groups.conflicts(self._run, target, groups, self._present, importer.originals),
            *share_groups.copy_configs(target, importer, groups, dry_run=dry_run),
        ]

    def _compare_configs(self, *, dry_run: bool) -> None:
        importer = self._importer
        importer.renew()
        found = configs.reconcile(
            importer.source, importer.destination, list(importer.topics.active), dry_run=dry_run
        )
        for each in configs.sentences((each for each in found if each.is_corrected), dry_run=dry_run):
            self._run.out.notice(each)
        configs.check_remaining(found, self._target.settings.selection)
        remaining = (each for each in found if not each.is_corrected)
        self._different_configs = list(configs.sentences(remaining, dry_run=dry_run))
        importer.renew()
        self._verifier.follow_contexts(
            {each.topic: each.source for each in found if each.is_corrected and each.name == SCHEMA_CONTEXT}
        )

    def _verify(self) -> None:
        with Progress(self._run.out, "verifying") as progress:

            def on_progress(records: int) -> None:
                self._interrupt.end()
                progress.update(records, "records")

            self._verifier.verify(on_progress)

    def _sample(self, *, dry_run: bool) -> None:
        self._interrupt.end()
        importer = self._importer
        importer.refresh_all(self._interrupt, dry_run=dry_run)
        self._check_stopped()
        importer.renew()
        groups = read_groups(importer.source, importer.topics.active)
        self.groups = share_groups.with_drained_at_end(groups, importer.originals)
        self._present = read_groups(importer.destination, importer.topics.active)
        values: dict[tuple[str, object], object] = {
            **{
                (f"topic {name} receives records", index): each.end
                for (name, index), each in importer.originals.items()
            },
            **{(f"group {name} commits offsets", None): each for name, each in self.groups.offsets.items()},
        }
        self._sampled_s = time.monotonic()
        if self._values:
            self._changed_s |= {
                key[0]: self._sampled_s for key, each in values.items() if self._values.get(key) != each
            }
        self._values = values

    def _blockers(self) -> Iterator[str]:
        yield from (
            each
            for each, seen_s in sorted(self._changed_s.items())
            if self._sampled_s - seen_s <= self._quiet_s
        )
        if blocked := {name for name, _ in in_transaction(self._importer.originals)}:
            yield f"a transaction is open in {_named(blocked)}"
        if self.groups.reading:
            yield f"group {_named(self.groups.reading)} has members in the source"
        if busy := self._present.with_members & self.groups.offsets.keys():
            yield f"group {_named(busy)} has members in the destination"
        yield from map(str, share_groups.redeliveries(self._run, self.groups, self._importer.originals))

    def _check_deletions(self) -> None:
        for (name, index), keys in self._verifier.undeleted.items():
            if keys and name in self._importer.topics.active:
                raise OperationFailed(
                    f"the copy of {name}/{index} has {len(keys)} key(s) that the source has deleted",
                    cause="the copy paused for longer than delete.retention.ms, and missed their tombstones",
                    hint=f"delete {name} in the destination, and copy it again",
                    name="VERIFICATION_FAILED",
                )

    def warnings(self) -> Iterator[str]:
        """Yield what clients may miss in the destination."""
        yield from self._different_configs
        if deleted := self._importer.topics.deleted:
            yield (
                f"topic {', '.join(sorted(deleted))} was deleted in the source, and is not cut over: delete its copy, "
                f"or keep it with {forced_cutover('NAME', self._target.settings)}"
            )
        for role, cause in self._denials.unchecked_roles.items():
            yield f"role {role} has a DENY ACL, but its members were not compared: {cause}"
        yield from omissions(self._run, self._target, self._importer)


def _named(names: Iterable[str]) -> str:
    return listed(sorted(names))
