"""Hypothesis profiles, which set the number of examples in property tests.

`make integration` always draws the same examples, and `make test` a tenth as many. `make soak`
(`--hypothesis-profile soak`) draws ten times as many, fresh each time.
"""

from hypothesis import settings

# No deadline, because the machine may be loaded. The printed blob reproduces a failure on another machine.
settings.register_profile("test", settings(), deadline=None, derandomize=True, print_blob=True)
settings.register_profile("check", settings.get_profile("test"), max_examples=10)
settings.register_profile("soak", settings.get_profile("test"), max_examples=1000, derandomize=False)


def examples(count: int) -> int:
    """Scale `count`, the number of examples in `make integration`, to the active profile."""
    return max(count * settings.default.max_examples // 100, 1)
