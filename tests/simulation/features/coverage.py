"""The pairs and topic configs that a series of runs covered."""

import itertools
from collections import Counter

from tests.simulation.features.configs import EXERCISED, MODES
from tests.simulation.features.operations import OPERATIONS
from tests.simulation.features.readers import CONSUMERS
from tests.simulation.features.run import FEATURES, OUTAGES, REFUSED

COMPLETE_SEEDS = 500
"""A series of this length must cover every pair and config."""
CIRCUMSTANCES = (*CONSUMERS, *FEATURES, *OUTAGES)
PAIRS = {
    *((name, mode) for name, (_, modes, _) in OPERATIONS.items() for mode in modes),
    *itertools.product((*OPERATIONS, *MODES), CIRCUMSTANCES),
} - REFUSED


class Coverage:
    def __init__(self):
        self._pairs = Counter()
        self._configs = set()

    def add(self, run):
        self._pairs.update(run.pairs)
        self._configs.update(*(cluster.sent_configs for cluster in run.clusters))

    def gaps(self):
        return sorted([*map(" with ".join, PAIRS - self._pairs.keys()), *(EXERCISED - self._configs)])

    def __str__(self):
        """A table of the number of runs with each pair; a dash marks one that does not apply."""
        columns = (*MODES, *CIRCUMSTANCES)
        lines = [" ".join([" " * 20, *columns])]
        for row in (*OPERATIONS, *MODES):
            cells = (
                f"{self._pairs[row, each] if (row, each) in PAIRS else '-':>{len(each)}}" for each in columns
            )
            lines.append(" ".join([f"{row:20}", *cells]))
        lines.append(
            f"{len(self._pairs)} of {len(PAIRS)} pairs, {len(self._configs & EXERCISED)} of {len(EXERCISED)} topic configs"
        )
        return "\n".join(lines)
