"""``python -m tests.simulation.features SEED``: replay one run with its events and the brokers' logs.

``… FIRST COUNT``: run many, and print the failures and the pairs covered.
"""

import gc
import sys
import time

from tests.simulation.features.configs import unclassified
from tests.simulation.features.coverage import COMPLETE_SEEDS, Coverage
from tests.simulation.features.run import Run


def main(arguments):
    first = int(arguments[0])
    if len(arguments) == 1:
        Run(first, traced=True).run()
        return 0
    coverage, count, failed = Coverage(), int(arguments[1]), 0
    for seed in range(first, first + count):
        try:
            coverage.add(Run(seed).run())
        except Exception as error:  # the remaining seeds still run
            failed += 1
            print(f"seed {seed}: {type(error).__name__}: {error};", *error.__notes__, flush=True)
        gc.collect()
    print(coverage)
    if gaps := unclassified() + (coverage.gaps() if count >= COMPLETE_SEEDS else []):
        print("not covered:", ", ".join(gaps))
    print(f"{failed} of {count} failed, {time.process_time():.1f} s of CPU")
    return int(bool(failed or gaps))


if __name__ == "__main__":
    gc.freeze()
    gc.disable()
    sys.exit(main(sys.argv[1:]))
