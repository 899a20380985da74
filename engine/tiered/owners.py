"""Records which cluster may write a topic's objects after a takeover.

    meta/kafka/TOPIC/LABEL/REVISION/owner.NUMBER        1, 2, …: a takeover, or the return of one

Without such objects, the topic belongs to the cluster that created it. Each number is created by only one
writer and never changes, so all clusters agree on the latest owner. Two rules protect the records of both
clusters:

- A new owner first creates the ownership object, and then lists the manifests.
- An archiver first uploads a manifest, then checks for a new ownership object, and only then records the
  manifest.

So either the new owner finds the manifest and continues after it, or the old owner finds the ownership object
and never records the manifest. In that case it deletes neither its local segments nor any object that the new
owner lists.
"""

import json
from dataclasses import dataclass
from typing import NamedTuple
from uuid import UUID

from engine.objectstore.errors import ManifestError, ObjectMissing, StoreError, TakenOver
from engine.objectstore.exclusive import create_exclusively
from engine.objectstore.names import MANIFEST_NUMBERS_PER_OWNER, RemoteTopic
from engine.objectstore.store import ObjectStore

VERSION = 1
TIMEOUT_S = 20.0
ATTEMPTS_MAX = 10
"""Attempts to change the ownership while other clusters race for it."""
EPOCHS_PER_OWNER = 1000
"""Leader epochs reserved per owner beyond those in its manifests, so that segment names identify the uploader."""
IN_FLIGHT_MS = 60_000
"""How long after a takeover the previous owner's in-flight uploads may still arrive."""
NO_OWNER = UUID(int=0)
"""The sentinel owner of a topic whose objects are being purged."""


class Owner(NamedTuple):
    """A topic in a specific cluster, as the owner of remote objects."""

    cluster: UUID
    topic_id: UUID
    """The topic's ID in that cluster."""
    name: str
    """The topic's name in that cluster."""


@dataclass(frozen=True, slots=True)
class Owners:
    """The ownership history of a topic."""

    changes: int = 0
    """Number of ownership objects."""
    takeovers: tuple[tuple[int, Owner], ...] = ()
    """(change number, owner) of each takeover that has not been returned. The last is the current owner."""
    returned: frozenset[UUID] = frozenset()
    """IDs of the topics that returned their ownership."""
    since: int = 0
    """Number of the change that established the current owner."""

    @property
    def number(self) -> int:
        """The base of the current owner's manifest numbers, so that late writes by earlier owners sort as older."""
        return self.since * MANIFEST_NUMBERS_PER_OWNER

    def owner_other_than(self, topic_id: UUID) -> Owner | None:
        """Return the owner if it is not the topic with this id, else None."""
        if self.takeovers:
            latest = self.takeovers[-1][1]
            return None if latest.topic_id == topic_id else latest
        return Owner(NO_OWNER, NO_OWNER, "") if topic_id in self.returned else None  # that topic was deleted

    def takeover_number(self, owner: Owner) -> int | None:
        """Return the number of the change that made `owner` an owner, or None if it has returned or never had
        the topic.
        """
        return next((number for number, holder in self.takeovers if holder.topic_id == owner.topic_id), None)

    def after(self, owner: Owner, *, is_takeover: bool) -> Owners:
        """Return the history with one more change: a takeover by `owner`, or the return of its ownership."""
        number = self.changes + 1
        others = tuple(takeover for takeover in self.takeovers if takeover[1].topic_id != owner.topic_id)
        if is_takeover:
            return Owners(number, (*others, (number, owner)), self.returned, number)
        since = number if self.takeovers[-1:] != others[-1:] else self.since
        return Owners(number, others, self.returned | {owner.topic_id}, since)


async def read_ownership(
    store: ObjectStore, topic: RemoteTopic, known: Owners | None = None, *, timeout_s: float = TIMEOUT_S
) -> Owners:
    """Read the ownership changes after `known` and return the history; one small request if there are none.
    Raises `TieredError`.
    """
    history = known or Owners()
    while True:
        key = _key(topic, history.changes + 1)
        try:
            data = await store.get(key, timeout_s=timeout_s)
        except ObjectMissing:
            return history
        owner, is_takeover = _decode(data, key)
        history = history.after(owner, is_takeover=is_takeover)


async def owned_since(store: ObjectStore, topic: RemoteTopic, owners: Owners) -> int:
    """Return when the current owner took over, in ms of the store's clock; 0 if it wrote all objects. Raises `StoreError`."""
    if not owners.since:
        return 0
    key = _key(topic, owners.since)
    objects = [info async for page in store.list(topic.folder, timeout_s=TIMEOUT_S) for info in page]
    return max((info.modified_ms for info in objects if info.key == key), default=0) + IN_FLIGHT_MS


async def take_over(store: ObjectStore, topic: RemoteTopic, owner: Owner) -> int:
    """Transfer the topic to `owner`; return how far its leader epochs must exceed those in the manifests.

    Another cluster may take it over again immediately. Raises `TieredError`, or `ObjectMissing` if the
    objects are being purged.
    """
    history = await read_ownership(store, topic)
    for _ in range(ATTEMPTS_MAX):
        if (number := history.takeover_number(owner)) is not None:
            return number * EPOCHS_PER_OWNER
        if _is_deleted(history):
            raise ObjectMissing(f"topic {topic.name} was deleted, and its objects are being purged")
        history = await _change(store, topic, history, owner, is_takeover=True)
    raise StoreError(f"topic {topic.name} is being taken over by another cluster")


async def return_ownership(store: ObjectStore, topic: RemoteTopic, owner: Owner) -> None:
    """Return the topic to its previous owner, if `owner` holds it. Raises `TieredError`."""
    history = await read_ownership(store, topic)
    for _ in range(ATTEMPTS_MAX):
        if history.takeover_number(owner) is None:
            return
        history = await _change(store, topic, history, owner, is_takeover=False)
    raise StoreError(f"topic {topic.name} is being taken over by another cluster")


async def return_deleted(store: ObjectStore, topic: RemoteTopic, owner: Owner) -> None:
    """Return the ownership of the deleted topic `owner`, and of earlier attempts to create it. Raises `TieredError`.

    A recovery that an outage interrupts cannot undo its takeover, and its retry has another topic ID. Since a
    cluster has one topic per name, earlier owners with this cluster and name no longer exist.
    """
    history = await read_ownership(store, topic)
    last = history.takeover_number(owner) or 0
    for number, holder in history.takeovers:  # `owner` last, so that a retry still finds the others
        if number <= last and (holder.cluster, holder.name) == (owner.cluster, owner.name):
            await return_ownership(store, topic, holder)


async def begin_deletion(store: ObjectStore, topic: RemoteTopic) -> Owners:
    """Block takeovers of a topic that its first cluster has deleted. Raises `TakenOver` if another one has it."""
    history = await read_ownership(store, topic)
    for _ in range(ATTEMPTS_MAX):
        if _is_deleted(history):
            return history
        if history.takeovers and history.takeovers[-1][1].topic_id != topic.revision:
            raise takeover_error(history.takeovers[-1][1])
        history = await _change(
            store, topic, history, Owner(topic.label, NO_OWNER, topic.name), is_takeover=True
        )
    raise StoreError(f"topic {topic.name} is being taken over by another cluster")


async def delete_ownership_records(store: ObjectStore, topic: RemoteTopic, owners: Owners) -> None:
    """Delete the ownership records, after all other objects of the topic. Raises `StoreError`."""
    keys = [_key(topic, number) for number in range(1, owners.changes + 1)]
    await store.delete(keys, timeout_s=TIMEOUT_S)


def takeover_error(owner: Owner) -> TakenOver:
    """Build the error that the previous owner gets after a takeover by `owner`."""
    if owner.topic_id == NO_OWNER:
        return TakenOver("the topic was deleted")
    return TakenOver(f"the cluster {owner.cluster} has taken the topic over under the name {owner.name}")


def _is_deleted(owners: Owners) -> bool:
    return bool(owners.takeovers) and owners.takeovers[-1][1].topic_id == NO_OWNER


async def _change(
    store: ObjectStore, topic: RemoteTopic, history: Owners, owner: Owner, *, is_takeover: bool
) -> Owners:
    """Try to record an ownership change, and return the resulting history. Another cluster may have won the race."""
    key, data = _key(topic, history.changes + 1), _encode(owner, is_takeover=is_takeover)
    await create_exclusively(store, key, data, timeout_s=TIMEOUT_S)
    return await read_ownership(store, topic, history)


def _key(topic: RemoteTopic, number: int) -> str:
    return f"{topic.folder}owner.{number}"


def _encode(owner: Owner, *, is_takeover: bool) -> bytes:
    body = {
        "version": VERSION,
        "cluster_uuid": str(owner.cluster),
        "topic": owner.name,
        "topic_id": owner.topic_id.hex,
        "takes": is_takeover,
    }
    return json.dumps(body).encode()


def _decode(data: bytes, key: str) -> tuple[Owner, bool]:
    try:
        body = json.loads(data)
        if body["version"] != VERSION:
            raise ValueError(f"unsupported version {body['version']}")
        owner = Owner(UUID(body["cluster_uuid"]), UUID(hex=body["topic_id"]), str(body["topic"]))
        return owner, body["takes"] is True
    except (AttributeError, KeyError, TypeError, ValueError, RecursionError) as error:
        raise ManifestError(f"{key} is not a valid ownership record: {error!r}") from error
