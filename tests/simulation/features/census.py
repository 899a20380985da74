"""Counts what the brokers of a simulated cluster hold: objects, bytes of memory, files, and metric series."""

import gc
import re
import sys
from collections import Counter, deque
from functools import lru_cache
from types import FunctionType, ModuleType

from engine.base.bounded import BoundedDict

_CONTAINERS = (dict, list, set, frozenset, tuple, deque)
_CACHE = type(lru_cache(abs))


def _is_foreign(value):
    """Whether a value leads out of the brokers, to the simulator or to all of the interpreter."""
    module = str(type(value).__module__)
    return isinstance(value, (type, ModuleType)) or module.startswith(("tests.", "logging", "_pytest"))


def _limits_itself(value):
    if isinstance(value, _CACHE):
        return value.cache_parameters()["maxsize"] is not None
    return isinstance(value, BoundedDict) or (isinstance(value, deque) and value.maxlen is not None)


def _attributes(value):
    names = [name for base in type(value).__mro__ for name in vars(base).get("__slots__", ())]
    return {id(getattr(value, name, None)): name for name in (*names, *getattr(value, "__dict__", ()))}


def memory(roots, ignored):
    """Return the references and the bytes that the roots and the engine's modules hold, by the nearest attribute.

    The attributes in `ignored` and containers with a maximum size are left out, with all that only they hold.
    """
    gc.collect()
    modules = {name: each for name, each in sys.modules.items() if name.startswith("engine.")}
    queue = deque((root, "root") for root in roots)
    queue += (
        (value, f"{module}.{name}")
        for module, each in modules.items()
        for name, value in vars(each).items()
        if not name.startswith("__")
    )
    seen, references, sizes = {}, Counter(), Counter()
    while queue:
        value, owner = queue.popleft()
        if owner in ignored:
            continue
        references[owner] += 1
        if id(value) in seen or _is_foreign(value) or _limits_itself(value):
            continue
        seen[id(value)] = value
        # A container's capacity follows its largest size, and its references are counted already.
        sizes[owner] += 0 if isinstance(value, _CONTAINERS) else sys.getsizeof(value)
        if isinstance(value, FunctionType):
            queue += ((cell, owner) for cell in value.__closure__ or ())
            continue
        is_owner = str(type(value).__module__).startswith("engine.") and not isinstance(value, _CONTAINERS)
        names = _attributes(value) if is_owner else {}
        children = gc.get_referents(value)
        if is_owner and hasattr(value, "__dict__"):
            children = [*(each for each in children if each is not vars(value)), *vars(value).values()]
        for child in children:
            queue.append((child, f"{type(value).__name__}.{names.get(id(child), '')}" if is_owner else owner))
    return references, sizes


def files(directory):
    """Return the number of files and directories, and their bytes, by path without its numbers."""
    counts, sizes = Counter(), Counter()
    for path in directory.rglob("*"):
        kind = re.sub(r"\d+", "N", str(path.relative_to(directory)))
        counts[kind] += 1
        sizes[kind] += path.stat().st_size if path.is_file() else 0
    return counts, sizes


async def series(brokers):
    """Return the number of series of each metric."""
    counts = Counter()
    for broker in brokers:
        for path in ("/public_metrics", "/metrics"):
            text = await broker.http("GET", path, parse=bytes.decode)
            counts.update(re.findall(r"^\w+", text, re.MULTILINE))
    return counts


async def census(environment, cluster, ignored):
    """Return each count by its unit and its subject."""
    brokers = list(cluster.brokers.values())
    counts = {"series": await series(brokers)}
    counts["objects"], counts["bytes of memory"] = memory(
        [
            *(broker._shard for broker in brokers),
            *(broker.kafka for broker in brokers),
            *environment.loop._tasks,
        ],
        ignored,
    )
    counts["files"], counts["bytes on disk"] = files(environment.directory)
    return counts
