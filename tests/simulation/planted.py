"""Report as JSON whether the Raft simulation detects a planted bug.

Usage: ``ENGINE_INTERPRETED=1 python -m tests.simulation.planted NAME``. The bugs patch methods of the core,
which is impossible when it is compiled.
"""

import json
import logging
import sys

import engine.raft.core
from engine.base.errors import InvariantError
from tests.simulation.checkers import Violation
from tests.simulation.mutations import MUTATIONS
from tests.simulation.world import NO_HANGS, simulate


def detects(mutation, fault_settings):
    """Return whether any of the mutation's seeds detects it with the fault settings `fault_settings`."""
    fault_settings = {**NO_HANGS, **(fault_settings or {})}
    for seed in range(mutation.first_seed, mutation.first_seed + mutation.seeds_max):
        try:
            with mutation.plant():
                simulate(seed, fault_settings=fault_settings)
        except Violation, InvariantError:
            simulate(seed, fault_settings=fault_settings)  # raises if the failure is not caused by the bug
            return True
    return False


def main(name):
    if not engine.raft.core.__file__.endswith(".py"):
        sys.exit("the Raft core is compiled: set ENGINE_INTERPRETED=1")
    logging.disable()
    (mutation,) = (candidate for candidate in MUTATIONS if candidate.name == name)
    result = {"found": detects(mutation, mutation.fault_settings)}
    if mutation.without:
        result["found_without_the_fault"] = detects(mutation, {**mutation.fault_settings, **mutation.without})
    print(json.dumps(result))


if __name__ == "__main__":
    main(sys.argv[1])
