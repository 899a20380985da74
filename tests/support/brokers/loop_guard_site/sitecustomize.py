"""With this directory on PYTHONPATH, each process that runs a shard of this checkout installs the loop guard.

The environment reaches the brokers that rpk or a supervisor starts, and leaves their command lines unchanged.
"""

import os
import sys
from importlib.machinery import PathFinder, SourceFileLoader

BROKERS = os.path.dirname(os.path.dirname(os.path.realpath(__file__)))
HOST = os.path.realpath(f"{BROKERS}/../../../engine/node/host.py")


class GuardingLoader(SourceFileLoader):
    def exec_module(self, module):
        from importlib.util import module_from_spec, spec_from_file_location

        super().exec_module(module)
        spec = spec_from_file_location("loop_guard", f"{BROKERS}/loop_guard.py")
        guard = module_from_spec(spec)
        spec.loader.exec_module(guard)
        guard.install_if_requested()


class HostFinder:
    def find_spec(self, name, path=None, _target=None):
        spec = PathFinder.find_spec(name, path) if name == "engine.node.host" else None
        if spec is None or os.path.realpath(spec.origin) != HOST:  # an earlier release has other rules
            return None
        spec.loader = GuardingLoader(name, spec.origin)
        return spec


sys.meta_path.insert(0, HostFinder())
