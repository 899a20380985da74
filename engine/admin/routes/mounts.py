"""Unmounting topics to tiered storage and mounting them again. Each such request starts a migration."""

from typing import TYPE_CHECKING, Annotated, Literal

from msgspec import Meta, Struct
from starlette.requests import Request

from engine.admin.body import read_as
from engine.admin.errors import ApiError
from engine.admin.query import number
from engine.admin.routing import Routes
from engine.admin.services.state import KAFKA_NAMESPACE
from engine.tiered.service import ObjectStorage
from engine.tiered.status import NO_STORAGE, MountView

if TYPE_CHECKING:
    from engine.tiered.recovery.mounts import MountService

routes = Routes()


class Topic(Struct):
    """A reference to a topic."""

    topic: Annotated[str, Meta(min_length=1)]
    ns: Literal["kafka"] = "kafka"


class Topics(Struct):
    """The topics to unmount or reclaim."""

    topics: Annotated[list[Topic], Meta(min_length=1)]


class InboundTopic(Struct):
    """A topic's name or location in the bucket, and its name in this cluster if that differs."""

    source_topic_reference: Topic
    alias: Topic | None = None


class InboundTopics(Struct):
    """The topics to mount."""

    topics: Annotated[list[InboundTopic], Meta(min_length=1)]


def _mounting(storage: ObjectStorage) -> MountService:
    if storage.mounting is None:
        raise ApiError(400, NO_STORAGE)
    return storage.mounting


def _reference(name: str) -> dict[str, str]:
    return {"topic": name, "ns": KAFKA_NAMESPACE}


def _migration_json(mount: MountView) -> dict[str, object]:
    topics: list[object]
    if mount.leaves:
        kind, topics = "outbound", [_reference(name) for _, name in mount.topics]
    else:
        kind = "inbound"
        topics = [
            {"source_topic_reference": _reference(source), "alias": _reference(name)}
            for source, name in mount.topics
        ]
    fields: dict[str, object] = {
        "id": mount.mount_id,
        "state": mount.state,
        "migration": {"migration_type": kind, "topics": topics, "consumer_groups": [], "auto_advance": True},
    }
    return {**fields, "reason": mount.reason} if mount.reason else fields


@routes.add("GET", "/v1/topics/mountable")
async def list_mountable(storage: ObjectStorage) -> object:
    """List the unmounted topics in the bucket."""
    topics = await _mounting(storage).mountable()
    return {"topics": [{**_reference(name), "topic_location": location} for name, location in topics]}


@routes.add("POST", "/v1/topics/mount", dry_run=True)
async def mount(request: Request, storage: ObjectStorage) -> object:
    """Start mounting topics from the bucket and return the migration id."""
    names = [
        (topic.source_topic_reference.topic, "" if topic.alias is None else topic.alias.topic)
        for topic in (await read_as(request, InboundTopics)).topics
    ]
    return {"id": await _mounting(storage).mount(names)}


@routes.add("POST", "/v1/topics/unmount", dry_run=True)
async def unmount(request: Request, storage: ObjectStorage) -> object:
    """Start unmounting topics to the bucket and return the migration id."""
    body = await read_as(request, Topics)
    return {"id": await _mounting(storage).unmount([topic.topic for topic in body.topics])}


@routes.add("POST", "/v1/topics/reclaim", dry_run=True)
async def reclaim(request: Request, storage: ObjectStorage) -> object:
    """Reclaim ownership of topics' objects that another cluster has taken over."""
    body = await read_as(request, Topics)
    await _mounting(storage).reclaim_topics([topic.topic for topic in body.topics])
    return {}


@routes.add("GET", "/v1/migrations")
async def list_migrations(storage: ObjectStorage) -> object:
    """List running and recently finished mounts and unmounts."""
    return [] if storage.mounting is None else [_migration_json(each) for each in storage.mounting.mounts()]


@routes.add("GET", "/v1/migrations/{id}")
async def describe_migration(request: Request, storage: ObjectStorage) -> object:
    """Report the state of a mount or unmount."""
    mount_id = number(request, "id", "migration id")
    for each in _mounting(storage).mounts():
        if each.mount_id == mount_id:
            return _migration_json(each)
    # rpk matches "there is no migration " to choose its hint.
    raise ApiError(404, f"there is no migration {mount_id}")


@routes.add("POST", "/v1/migrations/{id}", dry_run=True)
async def cancel_migration(request: Request, storage: ObjectStorage) -> object:
    """Cancel a mount or unmount; requires `action=cancel`."""
    if request.query_params.get("action") != "cancel":
        raise ApiError(400, "the action must be cancel: migrations advance automatically")
    await _mounting(storage).cancel(number(request, "id", "migration id"))
    return {}
