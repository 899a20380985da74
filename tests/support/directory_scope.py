"""Servers that the tests of one directory share.

A session-scoped server idles until the end of the run, which costs more CPU than its tests do. pytest's package
scope would stop it earlier, but needs `__init__.py` files.
"""

from collections.abc import Callable
from contextlib import AbstractContextManager, ExitStack
from typing import Any

import pytest

_RUNNING = pytest.StashKey[dict[str | None, Any]]()


def shared_in_directory[Server](
    request: pytest.FixtureRequest, start: Callable[[], AbstractContextManager[Server]]
) -> Server:
    """Return the calling fixture's server. It starts on first use and stops when the worker leaves the test's directory.

    Put its tests in one xdist group, so that they run consecutively.
    """
    directory = request.node.getparent(pytest.Dir)
    running, name = directory.stash.setdefault(_RUNNING, {}), request.fixturename
    if name not in running:
        stack = ExitStack()
        directory.addfinalizer(stack.close)
        try:
            running[name] = stack.enter_context(start())
        except Exception as error:
            running[name] = error
        stack.callback(running.pop, name)
    if isinstance(running[name], Exception):
        raise running[name]
    return running[name]
