"""Finds and starts this installation's own modules, whatever the working directory and PYTHONPATH hold.

`engine` is a common name for a module, so it is never looked up on the module path: the bundled one is next to `rpk`.
"""

import os
import sys
from importlib.machinery import ModuleSpec, PathFinder

_ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))


def module_command(module: str, *arguments: str) -> list[str]:
    """Return the command line that runs a module of `rpk` or `engine` in a new process."""
    is_engine = module.startswith("engine.")
    runner = os.path.join(_ROOT, "engine", "base", "launch.py") if is_engine else "-m"
    return [sys.executable, "-P", runner, module, *arguments]


class _EngineFinder:
    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        del path, target
        return PathFinder.find_spec(name, [_ROOT]) if name == "engine" else None


_FINDER = _EngineFinder()


def use_bundled_engine() -> None:
    """Make `import engine` find the bundled package. Only for processes of rpk: never call it in a user's program."""
    if _FINDER not in sys.meta_path:
        sys.meta_path.insert(0, _FINDER)
