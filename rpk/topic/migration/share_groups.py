"""The parts of a share group that its start offsets do not carry: its configs, and its finished records."""

from typing import TYPE_CHECKING

from rpk.client.kafka.configs import GROUP, SET, Change
from rpk.out.errors import results_or_raise
from rpk.topic.migration.obstacles import Obstacle

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from rpk.client.kafka.model import TopicPartition
    from rpk.config.run import Run
    from rpk.topic.copy_reader import Extent
    from rpk.topic.migration.groups import Groups
    from rpk.topic.migration.importer import Importer


def with_drained_at_end(source: Groups, extents: Mapping[TopicPartition, Extent]) -> Groups:
    """Move each start offset without lag to the end. Apache Kafka reports the one before the last acknowledgement.

    The lag must have been reported after `extents` were read.
    """
    drained = {
        name: {
            key: each._replace(offset=max(each.offset, extents[key].end))
            if each.lag == 0 and key in extents
            else each
            for key, each in source.offsets[name].items()
        }
        for name in source.moved_share_groups
    }
    return source._replace(offsets=source.offsets | drained)


def redeliveries(run: Run, source: Groups, extents: Mapping[TopicPartition, Extent]) -> Iterator[Obstacle]:
    """Yield each stopped group that has finished records after its start offset. No request can copy their state.

    The broker leaves them out of the lag, which it must have reported after `extents` were read.
    """
    for name in sorted(source.moved_share_groups - source.with_members):
        starts, finished = [], 0
        for key, each in source.offsets[name].items():
            if key in extents and each.lag is not None:
                start = max(each.offset, extents[key].start)
                if (count := extents[key].end - start - each.lag) > 0:
                    starts.append(f"{key[0]}/{key[1]}={start}")
                    finished += count
        if starts:
            seek = run.settings.selection.command("group", "seek", name, "--to-offset", ",".join(starts))
            yield Obstacle(
                f"share group {name} would get {finished} finished record(s) again, because they follow its start offset",
                f"let its consumers finish all records in the source, or accept the redelivery with {seek}",
            )


def conflicts(
    run: Run, target: Run, source: Groups, destination: Groups, extents: Mapping[TopicPartition, Extent]
) -> Iterator[Obstacle]:
    """Yield each group of the destination that cannot take the source's offsets."""
    for name in sorted(source.offsets.keys() & destination.names):
        if (name in source.shared) != (name in destination.shared):
            yield Obstacle(
                f"group {name} is a share group in only one of the clusters",
                target.settings.selection.command("group", "delete", name),
            )
        # A share consumer that was started early has skipped the backlog, since it starts at the end by default.
        elif name in source.shared and (
            ahead := {
                key: each.offset
                for key, each in destination.offsets.get(name, {}).items()
                if key in extents
                and key in source.offsets[name]
                and each.offset > max(source.offsets[name][key].offset, extents[key].start)
            }
        ):
            topics = [word for topic in sorted({key[0] for key in ahead}) for word in ("-t", topic)]
            offsets = ",".join(f"{topic}/{index}={offset}" for (topic, index), offset in ahead.items())
            yield Obstacle(
                f"share group {name} has a later start offset in the destination, so it would skip records",
                f"use the source's with {target.settings.selection.command('group', 'offset-delete', name, *topics)}, "
                f"or the destination's with {run.settings.selection.command('group', 'seek', name, '--to-offset', offsets)}",
            )


def copy_configs(target: Run, importer: Importer, source: Groups, *, dry_run: bool) -> list[Obstacle]:
    """Set the configs, such as the isolation level, that a group has only in the source. Raises RpkError."""
    if not (names := sorted(source.moved_share_groups)):
        return []
    importer.renew()
    originals = results_or_raise(importer.source.configs.describe(GROUP, names))
    own = {
        name: configs
        for name in names
        if (configs := [each for each in originals[name] if each.source == "DYNAMIC_GROUP_CONFIG"])
    }
    destination, obstacles = importer.destination.configs, []
    for name, copies in results_or_raise(destination.describe(GROUP, list(own)) if own else {}).items():
        unset = {each.name for each in copies if each.is_default}
        for config in (each for each in own[name] if each.name in unset):
            change = Change(config.name, SET, config.value)
            if (error := destination.alter(GROUP, {name: [change]}, validate_only=dry_run)[name]) is None:
                continue
            if error.name != "INVALID_CONFIG":
                raise error
            obstacles.append(
                Obstacle(
                    f"the destination rejects {config.name}={config.value} of share group {name}: {error.cause}",
                    target.settings.selection.command(
                        "group", "alter-config", name, "--set", f"{config.name}=VALUE"
                    ),
                )
            )
    return obstacles
