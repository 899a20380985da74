"""Data transforms: deployment, committed offsets and status across brokers."""

import asyncio
import logging
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Annotated, Literal
from uuid import UUID, uuid4

from msgspec import Meta, Struct

from engine.admin.services.fan_out import fan_out
from engine.admin.services.state import TIMEOUT_MS
from engine.base import platform
from engine.base.dry_run import is_dry_run
from engine.base.errors import ChangeRefused, OperatingError
from engine.controller.decisions.commands import ChangeTransform, DeleteTransform, DeployTransform
from engine.controller.decisions.transforms import missing_topic
from engine.controller.errors import CommandRefused, ControllerError
from engine.controller.tables.transforms import FROM_END, STOP, TIMESTAMP, CodePlace, Transform
from engine.rpc.errors import RpcError
from engine.rpc.messages import TransformStatus
from engine.rpc.methods import Method
from engine.transforms.code import TransformError, language_of
from engine.transforms.status import DeletedInput, State

if TYPE_CHECKING:
    from engine.base.clock import Clock
    from engine.controller.runtime import Controller
    from engine.partition.manager import PartitionManager
    from engine.rpc.network import RpcNetwork
    from engine.transforms.manager import TransformManager
    from engine.transforms.shared_runner import Running

logger = logging.getLogger(__name__)

STATUS_TIMEOUT_MS = 2_000
RESULT_NAME_2021 = "result"
"""The name of the result in the 2021 script template, used to derive the default output topic."""
UNCOMPRESSED = "none"
NO_CODE = CodePlace(code_id=UUID(int=0), offset=-1, size=0, sha256="")
DISABLED = "data transforms disabled - use `rpk cluster config set data_transforms_enabled true` to enable"


class Variable(Struct, forbid_unknown_fields=True):
    """An environment variable of a transform."""

    key: str
    value: str


class StartOffset(Struct, forbid_unknown_fields=True):
    """Where a new transform starts reading."""

    format: Literal["timestamp", "from_start", "from_end"]
    value: Annotated[int, Meta(ge=0, le=2**63 - 1)]


class NewTransform(Struct, forbid_unknown_fields=True):
    """The settings of a deploy. The fields from `file_name` on are not Redpanda's."""

    name: str
    input_topic: str
    output_topics: tuple[str, ...]
    environment: tuple[Variable, ...] = ()
    compression: str = UNCOMPRESSED
    offset: StartOffset | None = None
    """None: start with the records produced from now on."""
    file_name: str = ""
    """May identify the language; otherwise it is detected from the code."""
    on_error: str = STOP
    """stop, skip or dead-letter."""
    dead_letter_topic: str = ""
    allowed_hosts: tuple[str, ...] = ()
    """HOST:PORT of each service that the code may call."""
    on_write: bool = False
    """Whether only the result is stored. The input topic is then the only output topic."""


def as_pairs(variables: Iterable[Variable]) -> tuple[tuple[str, str], ...]:
    """Convert variables to the form that the controller stores."""
    return tuple((variable.key, variable.value) for variable in variables)


class TransformService:
    """Manages transforms, and serves their status to other brokers. Methods raise `ChangeRefused` or `ControllerError`."""

    def __init__(
        self,
        manager: TransformManager,
        controller: Controller,
        network: RpcNetwork,
        partitions: PartitionManager,
        clock: Clock,
    ) -> None:
        self._controller = controller
        self._network = network
        self._manager = manager
        self._clock = clock
        self._worker = partitions.worker
        Method.TRANSFORM_STATUS.serve(network, lambda _sender, _request: manager.statuses())
        Method.CATCH_UP.serve(network, lambda _sender, _request: controller.catch_up(timeout_ms=TIMEOUT_MS))

    @property
    def code_bytes_max(self) -> int:
        """The maximum size of the code."""
        return self._manager.settings().code_bytes_max

    # ---- changes

    async def deploy(self, new: NewTransform, source: bytes, *, before_topic: bool = False) -> Sequence[str]:
        """Check that the code loads, deploy it, and return any warnings.

        With `before_topic`, the caller will create the topic of an on-write transform afterwards. Otherwise the
        topic must exist, because a misspelled name would leave the intended one open.
        """
        if not self._manager.settings().enabled:
            raise ChangeRefused(400, DISABLED, "TRANSFORMS_DISABLED")
        if refusal := platform.linux_only("the sandbox of data transforms"):
            raise ChangeRefused(400, refusal)
        transform = await self._transform(new, source)
        if not new.input_topic:
            transform = await self._with_declared_topics(transform, source)
        if problem := _on_write_error(new, transform):
            raise ChangeRefused(400, f"Invalid create transform configuration: {problem}")
        await self.apply(DeployTransform(transform=transform, validate_only=True))
        before = self._controller.transforms.get(new.name)
        topic, is_new_on_write = transform.input_topic, transform.on_write and before is None
        if is_new_on_write and not before_topic:
            await self._require_topic(topic)
        warnings = [
            *(await self._start(transform, source)).isolation_gaps,
            *_dropped_settings(before, transform),
        ]
        if is_dry_run():
            return warnings
        if before is None and transform.start == FROM_END:
            await self._mark_start(transform, transform.start_value)
        elif before is None and new.offset is None and not transform.on_write:
            await self._mark_start(transform, 0)
        try:
            location = await self._manager.code.write(uuid4(), source)
        except OperatingError as error:
            raise ChangeRefused(503, f"the code cannot be stored: {error}") from error
        deployed = replace(transform, code=location)
        try:
            await self.apply(DeployTransform(transform=deployed))
        except CommandRefused as error:  # after other errors the deploy may still take effect
            if not error.unknown:
                await self._remove_code(location)
            raise
        if before is not None:
            await self._remove_code(before.code)
        if transform.on_write:
            await self._confirm_in_force(transform)
        if is_new_on_write and before_topic and topic in self._controller.topics:
            warnings.append(
                f"another client created topic {topic} during the deploy, so its first records may be originals: "
                "check them, and remove them with rpk topic trim-prefix"
            )
        return warnings

    async def _require_topic(self, topic: str) -> None:
        await self._controller.catch_up(timeout_ms=TIMEOUT_MS)
        if topic not in self._controller.topics:
            raise ChangeRefused(400, f"Invalid create transform configuration: {missing_topic(topic)}")

    async def _confirm_in_force(self, transform: Transform) -> None:
        """Wait until every broker with a replica of the topic knows its on-write transform."""

        async def is_confirmed(node_id: int) -> bool:
            try:
                await Method.CATCH_UP.call(self._network, node_id, None, timeout_ms=TIMEOUT_MS)
            except RpcError:
                return False
            return True

        await self._controller.catch_up(timeout_ms=TIMEOUT_MS)
        # A broker learns of a later topic only after the transform, since both are in the controller's log.
        topic = self._controller.topics.get(transform.input_topic)
        partitions = () if topic is None else topic.partitions
        nodes = sorted({node for each in partitions for node in each.holders} - {self._controller.node_id})
        confirmations = await fan_out(nodes, is_confirmed)
        if missing := [
            str(node) for node, confirmed in zip(nodes, confirmations, strict=True) if not confirmed
        ]:
            raise ChangeRefused(
                409,
                f"{transform.name} is deployed, but broker {', '.join(missing)} has not confirmed it, and may store originals "
                "until it reconnects; deploy again when rpk cluster health shows no broker down",
            )

    async def _mark_start(self, transform: Transform, records_back: int) -> None:
        try:
            await self._manager.mark_start(transform, records_back)
        except OperatingError as error:
            raise ChangeRefused(503, f"the transform's start offsets cannot be stored: {error}") from error

    async def _transform(self, new: NewTransform, source: bytes) -> Transform:
        try:
            language = await self._worker.run(self, lambda _: language_of(source, new.file_name))
        except TransformError as error:
            raise ChangeRefused(400, f"Invalid transform source: {error}") from error
        start, value = (
            (TIMESTAMP, self._clock.wall_ms())
            if new.offset is None
            else (new.offset.format, new.offset.value)
        )
        return Transform(
            name=new.name,
            transform_id=uuid4(),
            input_topic=new.input_topic,
            output_topics=new.output_topics,
            language=str(language),
            code=NO_CODE,
            environment=as_pairs(new.environment),
            compression=new.compression,
            start=start,
            start_value=value,
            on_error=new.on_error,
            dead_letter=new.dead_letter_topic,
            allowed_hosts=new.allowed_hosts,
        )

    async def _with_declared_topics(self, transform: Transform, source: bytes) -> Transform:
        """Take the input topic from a 2021-style script, and default the output topic to the name used then."""
        topics = (await self._start(transform, source)).input_topics
        if len(topics) != 1:
            raise ChangeRefused(
                400,
                "Invalid create transform configuration: "
                + (
                    f"the script reads {', '.join(topics)}: deploy one transform per input topic"
                    if topics
                    else "input_topic is empty"
                ),
            )
        return replace(
            transform,
            input_topic=topics[0],
            output_topics=transform.output_topics or (f"{topics[0]}._{RESULT_NAME_2021}_",),
        )

    async def _start(self, transform: Transform, source: bytes) -> Running:
        """Load the code in a process and stop it; return what the process reported."""
        try:
            runner = await self._manager.start_code(transform, source)
        except TransformError as error:
            where = "" if error.line is None else f"line {error.line}: "
            log_lines = f"; last output: {error.printed[-1]}" if error.printed else ""
            raise ChangeRefused(400, f"Invalid transform source: {where}{error}{log_lines}") from error
        except OperatingError as error:
            raise ChangeRefused(503, str(error)) from error
        await runner.stop()
        return runner

    async def delete(self, name: str) -> None:
        """Delete the transform if it exists."""
        before = self._controller.transforms.get(name)
        try:
            await self.apply(DeleteTransform(name=name))
        except CommandRefused as error:
            if not error.unknown:
                raise
        if before is not None and not is_dry_run():
            await self._remove_code(before.code)

    async def deleted_input(self, name: str, *, skip: bool) -> DeletedInput:
        """Return the input that was deleted unread. With `skip`, make the transform continue after it."""
        await self._controller.catch_up(timeout_ms=TIMEOUT_MS)
        transform = self._controller.transforms.get(name)
        if transform is None or transform.on_write:
            return DeletedInput([], [])
        try:
            return await self._manager.deleted_input(transform, skip=skip and not is_dry_run())
        except OperatingError as error:
            raise _unreadable(error) from error

    async def apply(self, command: DeployTransform | ChangeTransform | DeleteTransform) -> None:
        """Submit a command to the controller."""
        await self._controller.execute(command, timeout_ms=TIMEOUT_MS)

    async def _remove_code(self, location: CodePlace) -> None:
        try:
            await self._manager.code.remove(location)
        except OperatingError as error:
            logger.warning("cannot delete unused transform code from its topic: %s", error)

    # ---- offsets

    async def committed_offsets(self, *, unknown: bool) -> dict[tuple[str, int], int]:
        """Return offsets by transform name and partition. `unknown` includes deleted transforms, named by id."""
        try:
            await self._manager.offsets.load()
        except OperatingError as error:
            raise _unreadable(error) from error
        names = {transform.transform_id: transform.name for transform in self._controller.transforms.values()}
        lowest: dict[tuple[str, int], int] = {}
        for offset_key, offset in self._manager.offsets.items():
            name = names.get(offset_key.transform_id)
            if name is not None or unknown:
                key = name or str(offset_key.transform_id), offset_key.partition
                lowest[key] = min(lowest.get(key, offset), offset)
        return lowest

    async def delete_unused_offsets(self) -> None:
        """Delete the committed offsets of deleted transforms."""
        try:
            await self._manager.delete_unused_offsets()
        except ControllerError:
            raise
        except OperatingError as error:
            raise _unreadable(error) from error

    # ---- status

    async def with_statuses(self) -> list[tuple[Transform, list[tuple[int, TransformStatus]]]]:
        """List the transforms by name, each with the leader (or -1) and status of every input partition."""
        controller = self._controller
        transforms = sorted(controller.transforms.values(), key=lambda each: each.name)
        if not transforms:
            return []
        local = int(controller.node_id)
        others = [int(node) for node in controller.brokers if node != local and controller.is_running(node)]
        own, replies = await asyncio.gather(self._manager.statuses(), fan_out(others, self._request_statuses))
        reported = {
            (status.transform, status.partition): (node_id, status)
            for node_id, reply in zip((local, *others), (own, *replies), strict=True)
            for status in reply
        }

        def statuses(transform: Transform) -> list[tuple[int, TransformStatus]]:
            name, topic = transform.name, controller.topics.get(transform.input_topic)
            return [
                reported.get((name, index)) or (-1, TransformStatus(name, index, State.UNKNOWN, 0))
                for index in range(0 if topic is None else len(topic.partitions))
            ]

        return [(transform, statuses(transform)) for transform in transforms]

    async def _request_statuses(self, node_id: int) -> Iterable[TransformStatus]:
        try:
            return await Method.TRANSFORM_STATUS.call(
                self._network, node_id, None, timeout_ms=STATUS_TIMEOUT_MS
            )
        except RpcError as error:
            logger.info("cannot get the status of transforms from broker %d: %s", node_id, error)
            return ()


def _on_write_error(new: NewTransform, transform: Transform) -> str | None:
    topic = transform.input_topic
    if transform.on_write and not new.on_write:
        return f"records written to {topic} would come back to {topic} (a cycle); to store only the results, use --on-write {topic}"
    if new.on_write and (not transform.on_write or new.offset is not None):
        return "an on-write transform has one topic, and changes only new records: remove -i, -o and --from-offset"
    return None


def _dropped_settings(before: Transform | None, new: Transform) -> list[str]:
    """Warn about settings that a redeploy drops: it replaces all of them, so an omission may be accidental."""
    if before is None:
        return []
    warnings = ["the transform was paused and is now running"] if before.paused else []
    if new.on_error == STOP != before.on_error:
        old_policy = f"{before.on_error}={before.dead_letter}" if before.dead_letter else before.on_error
        warnings.append(f"the transform now stops at a failing record: --on-error was {old_policy} before")
    removed = [key for key, _ in before.environment if key not in dict(new.environment)]
    if removed:
        warnings.append(f"environment variables were removed: {', '.join(removed)}")
    hosts = [host for host in before.allowed_hosts if host not in new.allowed_hosts]
    if hosts:
        warnings.append(f"the transform may no longer call {', '.join(hosts)}")
    if new.compression == UNCOMPRESSED != before.compression:
        warnings.append(f"the output is no longer compressed: --compression was {before.compression} before")
    return warnings


def _unreadable(error: OperatingError) -> ChangeRefused:
    return ChangeRefused(503, f"cannot access the committed offsets of transforms: {error}")
