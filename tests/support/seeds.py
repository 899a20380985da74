"""Seeds of randomized tests: fixed by default, fresh and printed in `make soak`.

Everything derives from `RPK_SEED`, which is 0 unless set. Setting it replays a run.
"""

import os

import pytest

FIRST_SEED = int(os.environ.get("RPK_SEED") or 0)


def seeds(count: int, soak: int = 0) -> list[object]:
    """Return seeds as test parameters: `count` for every run, plus soak-marked ones up to a total of `soak`."""
    more = (pytest.param(FIRST_SEED + index, marks=pytest.mark.soak) for index in range(count, soak))
    return [*range(FIRST_SEED, FIRST_SEED + count), *more]


def chunks(count: int, size: int) -> range:
    """Return the first seed of each chunk of `size` seeds, for simulations too short for one test per seed."""
    return range(FIRST_SEED, FIRST_SEED + count, size)
