"""Descriptions and suggested fixes for the partition and disk problems in a health overview."""

from collections.abc import Sequence

from engine.model.health_entries import Entry
from rpk.client.hosts import Hosts
from rpk.out.wording import counted

LISTED_PARTITIONS_MAX = 128
"""The maximum number of partitions named in text output; JSON output has more."""
_DISK_FIXES: dict[str | None, str] = {
    "ENOENT": "a replica with missing files is rebuilt once another broker leads its partition; otherwise "
    "stop the broker, restore the files if you have them, and restart it",
    "ENFILE": "raise the host's open-file limit (sysctl -w fs.file-max=N) and restart the broker; the disk is not at fault",
    "EMFILE": "raise the broker's open-file limit (LimitNOFILE with systemctl edit redpanda, or "
    "ulimit -n) and restart it; the disk is not at fault",
    "ENOSPC": "free space or inodes on the broker's disk (df -h, df -i, a thin volume's pool); restart the broker if this remains",
    "EDQUOT": "raise the disk quota of the broker's user; restart the broker if this remains",
    "EFBIG": "raise the broker's file size limit (LimitFSIZE, or ulimit -f) and restart it",
    "EACCES": "give the broker's user write access to these files (chown, chmod); restart the broker if this remains",
    "EPERM": "check the owner and attributes of these files (ls -l, lsattr); restart the broker if this remains",
    "ENOMEM": "free memory on the broker's host or raise its limit; restart the broker if this remains",
    "EROFS": "check dmesg for why the file system is read-only, and remount it read-write; restart the broker if this remains",
    "EIO": "check the broker's disk (dmesg), and repair or replace it; restart the broker if this remains",
    None: "check the broker's log and dmesg for the cause of the failed writes; restart the broker if this remains",
}
UNUSABLE = {
    "disabled": ("disabled", "enable them with rpk cluster partitions enable TOPIC --all"),
    "storage_failed": (
        "their files are missing or cannot be written",
        "rpk cluster health lists the disk failures: remove their cause, and restart the broker if they remain",
    ),
    "lost_majority": (
        "no majority of replicas is available",
        "restart their brokers; if the brokers are permanently lost, see rpk cluster partitions unsafe-recover --help",
    ),
    "unverified": (
        "write-cached replicas are unverified after a crash, and another replica is down",
        "restart the broker that is down; if it is permanently lost, see rpk cluster partitions unsafe-recover --help",
    ),
    "no_leader": ("no leader", "rpk cluster partitions list --all shows leaders and replicas"),
    "damaged": (
        "records are damaged or missing on the leader",
        "the records are repaired from another replica if one has them; the leader's log lists the offsets",
    ),
    "disk_full": (
        "writes are rejected because disks are full; for a while, a leader with space accepts acks=0 and 1",
        "free disk space on the brokers that are full",
    ),
    "min_insync_replicas": (
        "fewer in-sync replicas than min.insync.replicas",
        "writes with acks=all are rejected: restore the missing replicas, or lower "
        "min.insync.replicas with rpk topic alter-config",
    ),
}
"""Reason of `unusable_partitions` → its description and fix."""


def disk_failure_fix(failures: Sequence[Entry]) -> str:
    """Return the fixes for the errnos of disk failures."""
    return "; ".join(dict.fromkeys(_DISK_FIXES.get(each.errno, _DISK_FIXES[None]) for each in failures))


def for_shards(text: str, shards: Sequence[int], hosts: Hosts) -> str:
    """Extend the description of one shard's problem to all `shards` of its host that have it."""
    if len(shards) < 2:
        return text
    return f"{hosts.name(shards)}: {text} (likewise {counted(len(shards) - 1, 'more shard')})"


def join_names(names: Sequence[str], count: int = 0, limit: int = LISTED_PARTITIONS_MAX) -> str:
    """Join names into one line. `count` is the total, if the broker listed only some."""
    shown = names[:limit]
    more = max(count, len(names)) - len(shown)
    return ", ".join(shown) + (f" and {more} more" if more else "")
