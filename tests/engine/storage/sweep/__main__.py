"""``python -m tests.engine.storage.sweep [OPERATION]``: sweep, and print the first point of each kind of failure.

``… OPERATION FAULT CALL``: replay one point with the storage's log. `RPK_SEED` changes the order of concurrent work.
"""

import logging
import os
import sys
import time
from collections import defaultdict

from tests.engine.storage.faulty_disk import FAULTS
from tests.engine.storage.sweep.operations import OPERATIONS
from tests.engine.storage.sweep.run import Point, sweep


def main(arguments):
    seed = int(os.environ.get("RPK_SEED", "0"))
    if len(arguments) == 3:
        name, fault, skip = arguments
        Point(name, {str(each): each for each in FAULTS}[fault], int(skip), seed).run(set())
        return 0
    logging.disable()
    has_failed = False
    for name in arguments or OPERATIONS:
        failures, count = defaultdict(list), 0
        for point, error in sweep(name, FAULTS, seed):
            count += 1
            if error is not None:
                failures[f"{type(error).__name__}: {error}"[:50]].append(str(point))
        print(f"{name}: {count} points; {time.process_time():.0f} s of CPU so far", flush=True)
        for error, points in failures.items():
            has_failed = True
            print(f"  {len(points)} times {error}, first at {points[0]}")
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
