"""Determines the command line that starts this rpk, for use in systemd units."""

import os
import sys
from collections.abc import Mapping

from rpk.system.python import module_command

FILE = "RPK_FILE"
"""The variable in which the single-file build (`make dist`) stores its path. Its unpacked path changes with
every release.
"""


def program(environment: Mapping[str, str] = os.environ) -> list[str]:
    """Return the argv that starts rpk, beginning with an absolute path."""
    file = environment.get(FILE, "")
    tree = os.path.dirname(os.path.dirname(sys.executable))
    # Child processes inherit the variable, so check that this installation was unpacked from a single file.
    if os.path.isabs(file) and os.path.exists(os.path.join(tree, ".done")):
        return [file]
    started = os.path.abspath(sys.argv[0])
    if not started.endswith(".py") and os.access(started, os.X_OK):
        return [started]
    return module_command("rpk.cli.main")
