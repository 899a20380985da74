"""Differences between the clusters that only the user can resolve, and that stop a cutover before it opens a topic."""

from typing import TYPE_CHECKING, NamedTuple

from rpk.out.errors import OperationFailed
from rpk.topic.copy_transform import on_write_transforms

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from rpk.config.run import Run
    from rpk.topic.migration.importer import Importer


class Obstacle(NamedTuple):
    """A problem, and the step that removes it."""

    problem: str
    step: str

    def __str__(self) -> str:
        return f"{self.problem}; {self.step}"


def refuse(obstacles: Iterable[Obstacle]) -> None:
    """Raise OperationFailed with all the obstacles, if there are any."""
    if found := list(obstacles):
        steps = list(dict.fromkeys(each.step for each in found))
        raise OperationFailed(
            "the topics were not cut over",
            cause="; ".join(each.problem for each in found),
            hint=f"{'; '.join(steps)}; then run the command again",
            name="DESTINATION_CONFLICT",
        )


def missing_transforms(target: Run, importer: Importer) -> Iterator[Obstacle]:
    """Yield an obstacle for each copy that lacks an on-write transform. A cluster does not return the code."""
    importer.renew()
    required = on_write_transforms(importer.source, list(importer.topics.active))
    present = on_write_transforms(importer.destination, list(required))
    for topic in sorted(required.keys() - present.keys()):
        name = required[topic].name
        yield Obstacle(
            f"topic {topic} lacks the on-write transform {name} in the destination, so it would store the originals",
            target.settings.selection.command(
                "transform", "deploy", "FILE", "--name", name, "--on-write", topic
            ),
        )
