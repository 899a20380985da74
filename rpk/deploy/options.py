"""The choices of a deployment, from flags or from a cluster file."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field

from rpk.deploy.servers import Server


@dataclass(frozen=True, slots=True, kw_only=True)
class Options:
    """The settings that the user chose; None means the default."""

    is_open: bool = False
    shards: int | None = None
    data_directory: str | None = None
    lock_memory: bool = False
    racks: Mapping[str, str] = field(default_factory=dict)
    """The rack of each host, by name."""
    public_addresses: Mapping[str, str] = field(default_factory=dict)
    """The address for clients of each host, by name."""
    moving: Collection[str] = ()
    """The names of the members whose addresses may change."""
    upgrades_first: bool = False
    """Whether members may run another release, because the caller upgrades them before it deploys."""
    replaces_disks: bool = True
    """Whether an empty host may take the place of a broker, which is then decommissioned."""

    def settings(self, server: Server) -> dict[str, object]:
        """Return the keys of a host's redpanda.yaml that flags set."""
        values = {
            "redpanda.data_directory": self.data_directory,
            "redpanda.rack": self.racks.get(server.name),
            "rpk.smp": self.shards,
            "rpk.enable_memory_locking": self.lock_memory or None,
        }
        return {key: value for key, value in values.items() if value is not None}
