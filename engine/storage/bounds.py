"""Where a log starts (ADR 71). A record that is not on disk, or not readable, is not therefore deleted. Pure."""

from typing import NamedTuple


class LogBounds(NamedTuple):
    """The start offsets of one replica's log. No topic config changes them."""

    local_start_offset: int
    archive_start: int = 0
    archived_offset: int = 0
    """The controller has recorded that [archive_start, archived_offset) is in object storage."""
    trimmed_below: int = 0
    """The highest trim that this process has applied. The controller's record of it may come later."""

    @property
    def has_archive(self) -> bool:
        """Whether anything is in object storage."""
        return self.archive_start < self.archived_offset

    @property
    def deleted_below(self) -> int:
        """The first offset that neither retention nor a trim has deleted."""
        if not self.has_archive:
            return self.local_start_offset
        return min(max(self.archive_start, self.trimmed_below), self.local_start_offset)

    def start_offset(self, *, remote_read: bool) -> int:
        """Return the log start offset that clients see. Switching remote reads off does not move it.

        Without remote reads, retention does not wait for uploads. Once it has passed the archive's end, the
        whole archive has expired, even if object storage is disabled and cannot record that.
        """
        has_archive_expired = not remote_read and self.local_start_offset > self.archived_offset
        return self.local_start_offset if has_archive_expired else self.deleted_below

    def with_disk_from(self, offset: int) -> LogBounds:
        """Return the bounds once the local log starts at `offset`. Archived records remain."""
        return self._replace(local_start_offset=offset, trimmed_below=min(self.trimmed_below, offset))

    def with_trim(self, offset: int) -> LogBounds:
        """Return the bounds once the records below `offset` are deleted, archived or not."""
        return self._replace(
            local_start_offset=max(self.local_start_offset, offset),
            trimmed_below=max(self.trimmed_below, offset),
        )

    def with_archive(self, start: int, end: int) -> LogBounds:
        """Return the bounds once the controller has recorded the archive [start, end)."""
        return self._replace(archive_start=start, archived_offset=end)
