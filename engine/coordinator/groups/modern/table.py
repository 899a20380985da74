"""The table of stored groups of one type, built by replaying their records."""

import logging
from collections.abc import Callable, Mapping
from typing import Any, Protocol

from engine.coordinator.groups.errors import GroupRecordError

_log = logging.getLogger("engine.coordinator.groups.kind_table")


class _Key(Protocol):
    @property
    def group_id(self) -> str: ...


class _Group(Protocol):
    @property
    def is_deleted(self) -> bool:
        """Whether all records of the group have been deleted."""
        ...

    def apply(self, key: Any, value: Any) -> None:  # noqa: ANN401 — each kind has its own
        """Apply one record. None is a tombstone."""
        ...


class ModernGroupTable[KeyT: _Key, ValueT, GroupT: _Group]:
    """The stored groups of one type on one offsets partition: a pure function of the replayed records."""

    def __init__(
        self,
        new_group: Callable[[str], GroupT],
        parse_key: Callable[[bytes], KeyT | None],
        parse_value: Callable[[KeyT, bytes], ValueT],
    ) -> None:
        """`new_group` creates an empty group. The parsers raise `GroupRecordError`; `parse_key` returns None for
        other group types.
        """
        self._new_group = new_group
        self._parse_key = parse_key
        self._parse_value = parse_value
        self._groups: dict[str, GroupT] = {}
        self.groups: Mapping[str, GroupT] = self._groups
        """The groups, by id."""
        self.skipped_records = 0
        """The number of records of this group type that could not be decoded."""

    def replay(self, key: bytes | None, value: bytes | None) -> bool:
        """Apply one record, or return False if it belongs to another group type. Invalid records are logged
        and skipped.
        """
        try:
            parsed = self._parse_key(key) if key is not None else None
            if parsed is None:
                return False
            decoded = self._parse_value(parsed, value) if value is not None else None
        except GroupRecordError as bad:
            self.skipped_records += 1
            _log.warning("skipped an invalid record of __consumer_offsets: %s", bad)
            return True
        group = self._groups.get(parsed.group_id)
        if group is None:
            if decoded is None:
                return True
            group = self._groups[parsed.group_id] = self._new_group(parsed.group_id)
        group.apply(parsed, decoded)
        if group.is_deleted:
            del self._groups[parsed.group_id]
        return True
