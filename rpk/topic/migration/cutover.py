"""Ends an import. The long comparison runs before the source's clients stop, so their pause is short."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from engine.model.topic_properties import IMPORT_SOURCE
from rpk.client import registry
from rpk.client.kafka.acls import EVERY_ACL
from rpk.client.kafka.configs import DELETE, TOPIC, Change
from rpk.client.users import Users
from rpk.out.errors import OperationFailed, RpkError, TransientError
from rpk.out.progress import Progress
from rpk.topic.migration.follow import catch_up
from rpk.topic.migration.groups import commit_offsets, read_groups
from rpk.topic.migration.importer import raise_first
from rpk.topic.migration.topics import INTERNAL_PREFIXES, extents, import_sources

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.config.run import Run
    from rpk.topic.interrupt import Interrupt
    from rpk.topic.migration.importer import Importer
    from rpk.topic.migration.verifier import Verifier

POLL_S = 0.25
NAMED_MAX = 10


def make_writable(client: KafkaClient, names: Sequence[str]) -> None:
    """End the import mode of topics. Raises RpkError."""
    raise_first(
        client.configs.alter(TOPIC, {name: [Change(IMPORT_SOURCE, DELETE)] for name in names}).values()
    )

    def confirm() -> None:
        if pending := import_sources(client, names):
            raise TransientError(f"{_named(pending)} is still in import mode")

    client.retry(confirm, "making the topics writable")


class Cutover:
    """The cutover of an importer's topics, all together. Methods raise RpkError."""

    def __init__(
        self, run: Run, importer: Importer, verifier: Verifier, interrupt: Interrupt, quiet_s: float
    ) -> None:
        self._run = run
        self._importer = importer
        self._verifier = verifier
        self._interrupt = interrupt
        self._quiet_s = quiet_s
        self._values: dict[tuple[str, object], object] = {}
        self._changed_s: dict[str, float] = {}
        """When each kind of client activity was last seen, by its description."""

    def dry_run(self) -> list[str]:
        """Return what would block the cutover."""
        self._sample(dry_run=True)
        time.sleep(self._quiet_s)
        self._sample(dry_run=True)
        blockers = list(self._blockers())
        try:
            self._verify()
            if not blockers and not any(self._importer.lags().values()):
                self._check_deletions()
        except OperationFailed as error:
            blockers.append(f"{error.as_json()['message']}; {error.hint}")
        return blockers

    def execute(self, wait_s: float) -> None:
        """Verify the copy, wait for the source's clients to stop, and move the groups and the topics."""
        importer = self._importer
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
                    hint="stop these clients, and run the command again",
                    name="SOURCE_IN_USE",
                )
            if blockers and blockers != reported:
                self._run.out.notice(f"waiting: {'; '.join(reported := blockers)}")
            time.sleep(POLL_S)
            self._advance()
        self._check_deletions()
        importer.renew()
        commit_offsets(importer.destination, self.groups, self._present, importer.originals)
        make_writable(importer.destination, list(importer.topics.active))
        if late := {
            key[0]
            for key, each in extents(importer.source, importer.positions).items()
            if each.end > importer.positions[key]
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
        raise_first(self._importer.topics.stopped.values())
        self._verify()
        return self._sampled_s

    def _verify(self) -> None:
        with Progress(self._run.out, "verifying") as progress:

            def on_progress(records: int) -> None:
                self._interrupt.end()
                progress.update(records, "records")

            self._verifier.verify(on_progress)

    def _sample(self, *, dry_run: bool) -> None:
        self._interrupt.end()
        importer = self._importer
        importer.refresh(dry_run=dry_run)
        raise_first(importer.topics.stopped.values())
        self.groups = read_groups(importer.source, importer.topics.active)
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
        if blocked := {
            name for (name, _), each in self._importer.originals.items() if each.stable < each.end
        }:
            yield f"a transaction is open in {_named(blocked)}"
        if self.groups.reading:
            yield f"group {_named(self.groups.reading)} has members in the source"
        if busy := self._present.with_members & self.groups.offsets.keys():
            yield f"group {_named(busy)} has members in the destination"

    def _check_deletions(self) -> None:
        for (name, index), keys in self._verifier.undeleted.items():
            if keys:
                raise OperationFailed(
                    f"the copy of {name}/{index} has {len(keys)} key(s) that the source has deleted",
                    cause="the copy paused for longer than delete.retention.ms, and missed their tombstones",
                    hint=f"delete {name} in the destination, and copy it again",
                    name="VERIFICATION_FAILED",
                )

    def warnings(self, target: Run) -> Iterator[str]:
        """Yield what clients may miss in the destination."""
        if self.groups.shared:
            yield f"the positions of share group {_named(self.groups.shared)} are not copied"
        if unchecked := {name for name, _ in self._verifier.unchecked}:
            yield f"{_named(unchecked)} has too many keys to check all of them for missed tombstones"
        for compare in (self._other_topics, self._subjects, self._access):
            self._importer.renew()
            try:
                yield from compare(target)
            except RpkError as error:
                if error.name != "SECURITY_DISABLED":
                    yield f"not compared: {error.as_json()['message']}"

    def _other_topics(self, _target: Run) -> Iterator[str]:
        importer = self._importer
        old, new = (
            {each.name for each in client.metadata().topics}
            for client in (importer.source, importer.destination)
        )
        others = {
            name for name in old - importer.topics.active.keys() if not name.startswith(INTERNAL_PREFIXES)
        }
        if left := (others - new).union(import_sources(importer.destination, sorted(others & new))):
            yield f"topic {_named(left)} is not part of this cutover: its clients must stay at the source"

    def _subjects(self, target: Run) -> Iterator[str]:
        if not self._run.settings.is_default("registry.hosts"):
            with registry.connect(self._run) as old, registry.connect(target) as new:
                if missing := set(old.subjects()).difference(new.subjects()):
                    yield f"the destination lacks subject {_named(missing)}; use rpk cluster export and apply"

    def _access(self, target: Run) -> Iterator[str]:
        acls = set(self._importer.source.acls.describe([EVERY_ACL]))
        if missing := acls.difference(self._importer.destination.acls.describe([EVERY_ACL])):
            yield f"the destination lacks {len(missing)} Kafka ACL(s); move them with rpk cluster export and apply"
        names = {
            name
            for each in acls
            for kind, _, name in [(each.principal or "").partition(":")]
            if kind == "User"
        }
        if names and (absent := names - {"*", "ANONYMOUS", *Users(target, kafka_only=True).names()}):
            yield f"{_named(absent)} has ACLs, but no password in the destination: rpk security user create NAME"


def _named(names: Iterable[str]) -> str:
    ordered = sorted(names)
    return ", ".join(ordered[:NAMED_MAX]) + (
        f" and {len(ordered) - NAMED_MAX} more" if ordered[NAMED_MAX:] else ""
    )
