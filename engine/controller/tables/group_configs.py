"""The table of per-group config overrides."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

from msgspec import Struct

from engine.controller.tables.records import Record, RecordKind


class GroupConfigsSet(Struct, frozen=True, kw_only=True):
    """All config overrides of a group were replaced. An empty mapping removes the group from the table."""

    group_id: str
    configs: Mapping[str, str]


KINDS = (RecordKind(name="group_configs_set", version=1, type=GroupConfigsSet),)


@dataclass(slots=True)
class GroupConfigs:
    """Config overrides by group id. Modified only by `replay`."""

    by_group: dict[str, Mapping[str, str]] = field(default_factory=dict)

    def replay(self, record: Record) -> bool:
        """Apply a record, or return False if it belongs to another table."""
        if not isinstance(record, GroupConfigsSet):
            return False
        if record.configs:
            self.by_group[record.group_id] = record.configs
        else:
            self.by_group.pop(record.group_id, None)
        return True

    def snapshot(self) -> Iterator[Record]:
        """Yield records that rebuild this table from scratch."""
        for group_id, configs in self.by_group.items():
            yield GroupConfigsSet(group_id=group_id, configs=configs)
