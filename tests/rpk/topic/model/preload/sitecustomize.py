"""Makes the fork server import `consume` and `produce`, which would be half of each short command's CPU time."""

import importlib
import pkgutil

PREFIXES = ("rpk.topic.consume", "rpk.topic.produce", "rpk.client.records", "rpk.out.records")

for package in map(importlib.import_module, ("rpk.topic", "rpk.client", "rpk.out")):
    for module in pkgutil.walk_packages(package.__path__, f"{package.__name__}."):
        if module.name.startswith(PREFIXES):
            importlib.import_module(module.name)
for name in ("rpk.cli.main", "rpk.topic.commands", "confluent_kafka.admin"):
    importlib.import_module(name)
