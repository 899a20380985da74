"""The keys of the objects in a bucket.

    LABEL/kafka/TOPIC/PARTITION_REVISION/
        SEGMENT.TERM                            a segment: batches exactly as in the log
        SEGMENT.TERM.CHECKSUM                   a segment of a compacted log
        ….index                                 its batch index (`engine.storage.segment_index`)
        ….tx                                    its aborted transactions, if any
    LABEL/meta/kafka/TOPIC/PARTITION_REVISION/
        manifest.json.NUMBER.TERM.CHECKSUM      a version of the partition manifest
        spillover.json.FIRST.LAST.CHECKSUM      a list of older segments
    meta/kafka/TOPIC/LABEL/REVISION/
        topic_manifest.json
        owner.NUMBER                            a takeover of the topic (`engine.tiered.owners`)
        mounted.ID                              the ID that a mounted topic had at its unmount

LABEL is the UUID of the cluster that created the topic. REVISION is the topic ID, which differs for a
recreated topic. TERM is the leader epoch of the uploading replica. A partition's objects are therefore never
overwritten with different bytes, and uploads by a former leader are harmless (ADR 38).
"""

import re
from typing import NamedTuple
from uuid import UUID

NAMESPACE = "kafka"
_SEGMENT = r"(\d+)-(\d+)-(\d+)-(\d+)-v1\.log\.(\d+)(?:\.([0-9a-f]{8}))?"
_SPILLOVER = r"spillover\.json\.(\d+)\.(\d+)\.([0-9a-f]{8})"
MANIFEST_NUMBERS_PER_OWNER = 10**9
"""When another cluster takes over a topic, its manifest numbers jump to the next multiple of this."""
_MANIFEST = r"manifest\.json\.(\d+)\.(\d+)\.([0-9a-f]{8})"


class RemoteTopic(NamedTuple):
    """A topic's identity in the bucket, which is kept when it is restored elsewhere or under another name."""

    label: UUID
    """The UUID of the cluster that created the topic."""
    name: str
    revision: UUID
    """The topic ID in that cluster."""

    @property
    def folder(self) -> str:
        """The key prefix of the topic-level metadata."""
        return f"{topic_folder(self.name)}{self.label}/{self.revision.hex}/"

    @property
    def manifest_key(self) -> str:
        return f"{self.folder}topic_manifest.json"

    @property
    def mounts_prefix(self) -> str:
        """The key of a mount's record, without the ID of the mounted topic."""
        return f"{self.folder}mounted."

    def partition(self, number: int) -> RemotePartition:
        return RemotePartition(self, number)


def topic_folder(name: str) -> str:
    """Return the key prefix of the manifests of all topics that ever had this name."""
    return f"meta/{NAMESPACE}/{name}/"


class RemotePartition(NamedTuple):
    """A partition's identity in the bucket, from which its object keys are derived."""

    topic: RemoteTopic
    number: int

    @property
    def _path(self) -> str:
        return f"{NAMESPACE}/{self.topic.name}/{self.number}_{self.topic.revision.hex}/"

    @property
    def segments_folder(self) -> str:
        return f"{self.topic.label}/{self._path}"

    @property
    def manifests_folder(self) -> str:
        return f"{self.topic.label}/meta/{self._path}"

    def segment_key(self, name: SegmentName) -> str:
        return f"{self.segments_folder}{name}"

    def index_key(self, name: SegmentName) -> str:
        """Return the key of a segment's index. If that object is missing, readers scan the segment from its start."""
        return f"{self.segments_folder}{name}.index"

    def aborted_key(self, name: SegmentName) -> str:
        """Return the key of a segment's aborted transaction list, which exists only if there are any."""
        return f"{self.segments_folder}{name}.tx"

    def manifest_key(self, name: ManifestName) -> str:
        return f"{self.manifests_folder}{name}"

    def key(self, name: str) -> str:
        """Return the key of any of the partition's objects, given its name."""
        is_manifest = name.startswith(("manifest.json.", "spillover.json."))
        return f"{self.manifests_folder if is_manifest else self.segments_folder}{name}"

    def spillover_key(self, name: SpilloverName) -> str:
        """Return the key of a spillover manifest, which lists older segments."""
        return f"{self.manifests_folder}{name}"


class SegmentName(NamedTuple):
    """The name of a segment object, which holds the offsets [base_offset, last_offset]."""

    base_offset: int
    last_offset: int
    size_bytes: int
    segment_term: int
    """The leader epoch of the segment's first batch."""
    archiver_term: int
    """The leader epoch of the uploader."""
    checksum: str = ""
    """The CRC-32 of a compacted segment. Empty for other segments, whose offsets determine their content."""

    def __str__(self) -> str:
        return (
            f"{self.base_offset}-{self.last_offset}-{self.size_bytes}-{self.segment_term}-v1.log"
            f".{self.archiver_term}{self.checksum and '.'}{self.checksum}"
        )

    @classmethod
    def parse(cls, text: str) -> SegmentName | None:
        """Parse a segment name, or return None if `text` is not one."""
        match = re.fullmatch(_SEGMENT, text)
        if match is None:
            return None
        *numbers, checksum = match.groups()
        base, last, size, segment_term, archiver_term = map(int, numbers)
        return cls(base, last, size, segment_term, archiver_term, checksum or "")


class ManifestName(NamedTuple):
    """The name of one version of a partition's manifest. Newer versions compare greater."""

    number: int
    """The previous version's number plus one, or far higher after a takeover. At most one manifest per number
    is committed.
    """
    term: int
    """The writer's leader epoch. It does not order versions, since a former leader may have written first."""
    checksum: str
    """CRC-32 of the manifest, as eight hexadecimal digits."""

    @property
    def owners(self) -> int:
        """Number of ownership changes before this manifest was written (`engine.tiered.owners`)."""
        return self.number // MANIFEST_NUMBERS_PER_OWNER

    def __str__(self) -> str:
        return f"manifest.json.{self.number}.{self.term}.{self.checksum}"

    @classmethod
    def parse(cls, text: str) -> ManifestName | None:
        """Parse a manifest name, or return None if `text` is not one."""
        match = re.fullmatch(_MANIFEST, text)
        return None if match is None else cls(int(match[1]), int(match[2]), match[3])


class SpilloverName(NamedTuple):
    """The name of a spillover manifest, which lists the segments with offsets [base_offset, last_offset]."""

    base_offset: int
    last_offset: int
    checksum: str
    """CRC-32 of the object, as eight hexadecimal digits."""

    def __str__(self) -> str:
        return f"spillover.json.{self.base_offset}.{self.last_offset}.{self.checksum}"

    @classmethod
    def parse(cls, text: str) -> SpilloverName | None:
        """Parse a spillover manifest name, or return None if `text` is not one."""
        match = re.fullmatch(_SPILLOVER, text)
        return None if match is None else cls(int(match[1]), int(match[2]), match[3])
