"""Planted bugs, each of which takes out one fix, and the seeds of `make test` that detect them.

``ENGINE_INTERPRETED=1 python -m tests.simulation.replicas.planted`` prints whether each is detected, as JSON.
``… planted NAME`` searches for new seeds. Compiled classes cannot be patched.
"""

import itertools
import json
import logging
import sys
from typing import NamedTuple
from unittest.mock import patch

import engine.raft.group
from engine.raft.driver import GroupManager
from engine.raft.durable_records import load
from engine.raft.group import Group
from engine.raft.group_storage import GroupStorage
from engine.raft.leading import LeaderState
from engine.raft.tombstone_guard import PurgeGuard
from engine.storage.compaction import _Round
from engine.wire.batch_header import iter_headers
from tests.simulation.replicas.world import World, simulate

_find_mismatch = Group.find_mismatch
_open_group = GroupManager.open
_write_group = _Round._write_group


def _gaps_need_the_compact_policy(group, data, offset, end):
    log, expected = group.log, offset
    if not log.config.compacted and log.cleaned_offset <= log.local_start_offset:
        for _, header in iter_headers(data):
            if header.base_offset != expected:
                return expected, expected + header.last_offset_delta + 1, header.total_bytes
            expected = header.next_offset
    return _find_mismatch(group, data, offset, end)


def _drops_the_final_batch(compaction, *args):
    compaction._final_batch = -1
    return _write_group(compaction, *args)


def _waits_for_former_members(manager, log, owner, *, voters, **options):
    stored = load(manager.storage.key_value.items(log.log_id))
    if stored is not None and stored.configuration.members != (manager.node,):
        voters, options["is_only_replica"] = (), False
    return _open_group(manager, log, owner, voters=voters, **options)


class Bug(NamedTuple):
    """A replacement for one method, and the checks that must report it."""

    owner: type
    method: str
    replacement: object
    checks: tuple[str, ...]
    faults: set[str]
    """The fault kinds that a seed must enable to be tried in a search."""


STUCK = ("no convergence", "no progress")
WRONG_RECORDS = ("deleted key", "uncommitted", "stable offset")
BUGS = {
    "stale_batch_sizes": Bug(LeaderState, "run_unavailable", lambda *_: None, STUCK, {"partition"}),
    "stale_log_is_kept": Bug(PurgeGuard, "accepts_compacted", lambda *_: True, WRONG_RECORDS, {"older_copy"}),
    "gaps_are_corruption": Bug(
        Group,
        "find_mismatch",
        _gaps_need_the_compact_policy,
        ("false damage", *STUCK),
        {"move", "policy_change"},
    ),
    "final_batch_is_removed": Bug(
        _Round, "_write_group", _drops_the_final_batch, ("end not reached",), set()
    ),
    "cached_log_votes": Bug(
        GroupStorage, "note_write_caching", lambda _: None, ("acknowledged",), {"power_cut"}
    ),
    "only_replica_waits": Bug(GroupManager, "open", _waits_for_former_members, STUCK, {"move", "lost_files"}),
}
SEEDS = {
    "stale_batch_sizes": (175, 746),
    "stale_log_is_kept": (261, 305),
    "gaps_are_corruption": (2812, 4768),
    "final_batch_is_removed": (3, 4),
    "cached_log_votes": (430, 546),
    "only_replica_waits": (56, 67),
}
"""The seeds that detect each bug. There are several, since a change in the engine's timing can make a seed miss it."""
SEARCHED_MAX = 5_000


def detects(bug: Bug, seed: int) -> bool:
    """Return whether the seed fails one of the bug's checks when the bug is planted."""
    with patch.object(bug.owner, bug.method, bug.replacement):
        try:
            simulate(seed)
        except Exception as error:  # a planted bug may also break an invariant of the engine
            return str(error).startswith(bug.checks)
    return False


def main(names: list[str]) -> None:
    if not engine.raft.group.__file__.endswith(".py"):
        sys.exit("the Raft modules are compiled: set ENGINE_INTERPRETED=1")
    logging.disable()
    if not names:
        print(
            json.dumps({name: any(detects(bug, seed) for seed in SEEDS[name]) for name, bug in BUGS.items()})
        )
    for name in names:
        bug = BUGS[name]
        candidates = (seed for seed in range(SEARCHED_MAX) if bug.faults <= set(World(seed).kinds))
        for seed in itertools.islice((seed for seed in candidates if detects(bug, seed)), 3):
            print(f"{name}: seed {seed}", flush=True)


if __name__ == "__main__":
    main(sys.argv[1:])
