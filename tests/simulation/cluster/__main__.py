"""``python -m tests.simulation.cluster SEED``: replay one run with its events and the brokers' logs.

``… FIRST COUNT``: run many, and print the failures and totals.
"""

import gc
import sys
import time
from collections import Counter

from tests.simulation.cluster.seeded import SeededRun, simulate


def main(arguments: list[str]) -> int:
    first = int(arguments[0])
    if len(arguments) == 1:
        print(dict(SeededRun(first, traced=True).run().counts))
        return 0
    gc.freeze()
    gc.set_threshold(100_000)
    totals: Counter[str] = Counter()
    count, failed = int(arguments[1]), 0
    for seed in range(first, first + count):
        try:
            totals += simulate(seed).counts
        except Exception as error:  # the remaining seeds still run
            failed += 1
            print(f"seed {seed}: {type(error).__name__}: {error}", flush=True)
        gc.collect()
        if (seed - first) % 250 == 249:
            print(f"{seed - first + 1} seeds ran", flush=True)
    print(f"{failed} of {count} failed, {time.process_time():.1f} s of CPU", dict(totals))
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
