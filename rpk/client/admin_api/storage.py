"""Admin API routes for tiered storage."""

from typing import TYPE_CHECKING

from rpk.client.admin_api.area import Area, path

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from rpk.client.admin import Json
    from rpk.client.admin_api.responses import (
        LostArchive,
        Migration,
    )


class Storage(Area):
    """Upload status, cluster restore, and mounting of topics. Topics are given as `{"ns": ..., "topic": ...}`."""

    def status(self, topic: str, partition: int, address: str | None) -> Json:
        """Return the tiered storage status of a partition."""
        return self._get("cloud_storage/status", topic, partition, address=address)

    def problems(self) -> Json:
        """List the current problems of tiered storage and Iceberg tables."""
        return self._get("cloud_storage/problems")

    def lost_archives(self) -> list[LostArchive]:
        """List the partitions whose manifests are missing from the bucket."""
        return self._get("cloud_storage/lost") or []

    def reset_archives(self, partitions: Iterable[str]) -> None:
        """Discard the archives of these `TOPIC/PARTITION`s and upload their local data again."""
        self._client.post(path("cloud_storage/reset_archive"), {"partitions": list(partitions)})

    def reclaim(self, topics: Sequence[Mapping[str, str]]) -> None:
        """Resume uploading topics that another cluster took over."""
        self._client.post(path("topics/reclaim"), {"topics": topics})

    def start_restore(self, options: Mapping[str, Json]) -> dict[str, Json]:
        """Plan or start a whole-cluster restore."""
        return self._client.post(path("cloud_storage/automated_recovery"), options) or {}

    def restore_status(self) -> Json:
        return self._get("cloud_storage/automated_recovery")

    def mountable(self) -> list[dict[str, Json]]:
        """List the unmounted topics in the bucket."""
        return list(self._get("topics/mountable")["topics"])

    def mount(self, source: Mapping[str, str], alias: Mapping[str, str] | None) -> Json:
        """Start to mount a topic, optionally under another name."""
        topic = {"source_topic_reference": source, **({} if alias is None else {"alias": alias})}
        return self._client.post(path("topics/mount"), {"topics": [topic]})

    def unmount(self, topic: Mapping[str, str]) -> Json:
        return self._client.post(path("topics/unmount"), {"topics": [topic]})

    def migrations(self, migration_id: int | None, address: str | None = None) -> list[Migration]:
        """List all mounts and unmounts, or only the one with this id."""
        response = self._get("migrations", migration_id, address=address)
        return list(response) if migration_id is None else [response]

    def cancel_migration(self, migration_id: int) -> None:
        """Cancel a mount or unmount."""
        self._client.post(path("migrations", migration_id), action="cancel")
