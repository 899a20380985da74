"""A pytest plugin that ignores the failures of finalizers that run while the stack is full.

Tests of deeply nested input reach the recursion limit on purpose. A garbage collection at that moment makes the
finalizers of unrelated objects fail. That should be a warning (pyproject.toml), but pytest has no stack left to
format it, and fails the running test instead.
"""

import sys

import pytest

FRAMES_NEEDED = 50
"""More than pytest needs to format a traceback."""


class _Nested(int):
    """Probes the free stack: `repr(_Nested(n))` makes n nested calls.

    Each call passes through Python and C, because Python 3.12 and later limit their recursion separately.
    """

    def __repr__(self):
        return repr(_Nested(self - 1)) if self else ""


@pytest.hookimpl(trylast=True)  # after pytest has installed its hook, whose cleanup also removes this one
def pytest_configure():
    report = sys.unraisablehook

    def report_unless_stack_is_full(unraisable):
        try:
            repr(_Nested(FRAMES_NEEDED))
        except RecursionError:
            return
        report(unraisable)

    sys.unraisablehook = report_unless_stack_is_full
