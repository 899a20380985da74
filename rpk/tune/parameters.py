"""The tuning parameters from flags and redpanda.yaml."""

from dataclasses import dataclass, field

BOOT_UNIT = "/etc/systemd/system/rpk-tune.service"
BROKER_UNIT = "/etc/systemd/system/redpanda.service"
BALLAST_NAME = "ballast"
"""The name of the ballast file in the data directory."""
BALLAST_BYTES = 1 << 30
CONFIG_FILE = "/etc/redpanda/redpanda.yaml"
COREDUMP_DIRECTORY = "/var/lib/redpanda/coredump"
DATA_DIRECTORY = "/var/lib/redpanda/data"
INTENT_FILE = "/var/lib/rpk/tune/intent.json"
STATE_FILE = "/var/run/redpanda_node_tuner_state.yaml"
DEDICATED_RATIO = 16


@dataclass(frozen=True, slots=True, kw_only=True)
class Parameters:
    """The parameters of one tuning run.

    mode: mq, sq, sq-split, dedicated, or None to choose per device. cpu_set: the mask of usable CPUs, or None
    for all. enabled: the tuners that redpanda.yaml enables. smp: the broker's configured shard count.
    """

    mode: str | None = None
    cpu_set: int | None = None
    host_cpu_sets: tuple[int | None, ...] = ()
    """Every CPU set of a host whose devices have their own. `cpu_set` is then that of the devices being planned."""
    reboot_allowed: bool = False
    ballast_path: str = f"{DATA_DIRECTORY}/{BALLAST_NAME}"
    ballast_bytes: int = BALLAST_BYTES
    coredump_directory: str = COREDUMP_DIRECTORY
    dedicated_allowed: bool = False
    dedicated_ratio: int = DEDICATED_RATIO
    rps_rfs_allowed: bool = True
    keep_boost: bool = False
    write_back_cache: bool | None = None
    smp: int | None = None
    bundled_engine: bool = True
    """False if rpk.engine selects Redpanda, which uses AIO and direct I/O instead of the page cache."""
    state_file: str = STATE_FILE
    enabled: frozenset[str] = field(default_factory=frozenset)
