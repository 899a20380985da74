"""The paths of rpk's files, following the XDG base directory specification.

Functions take the environment, so that tests and `rpk container run` children can override the paths. They
return strings because importing `pathlib` would add 3 ms to every command.
"""

import os

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

NAMED_CLUSTERS = "containers"


def _home(environment: Mapping[str, str]) -> str:
    return environment.get("HOME") or os.path.expanduser("~")


def _base(environment: Mapping[str, str], variable: str, *default: str) -> str:
    value = environment.get(variable, "")
    # The specification says a relative path must be ignored.
    return value if os.path.isabs(value) else os.path.join(_home(environment), *default)


def config_directory(environment: Mapping[str, str] = os.environ) -> str:
    """Return `$XDG_CONFIG_HOME/rpk`, holding rpk.yaml."""
    return os.path.join(_base(environment, "XDG_CONFIG_HOME", ".config"), "rpk")


def state_directory(environment: Mapping[str, str] = os.environ) -> str:
    """Return `$XDG_STATE_HOME/rpk`, which holds local clusters, journals and crash reports."""
    return os.path.join(_base(environment, "XDG_STATE_HOME", ".local", "state"), "rpk")


def local_cluster_name(directory: str) -> str:
    """Return the --name of the local cluster in `directory`; empty for the default cluster."""
    parent, name = os.path.split(directory)
    return name if os.path.basename(parent) == NAMED_CLUSTERS else ""


def default_local_cluster(environment: Mapping[str, str] = os.environ) -> str:
    """Return the directory of the local cluster that `rpk container` uses without --name."""
    return os.path.join(state_directory(environment), "container")


def cache_directory(environment: Mapping[str, str] = os.environ) -> str:
    """Return `$XDG_CACHE_HOME/rpk`, which holds completion caches and is safe to delete."""
    return os.path.join(_base(environment, "XDG_CACHE_HOME", ".cache"), "rpk")


def rpk_yaml(environment: Mapping[str, str] = os.environ) -> str:
    """Return the path of the user's rpk.yaml."""
    return os.path.join(config_directory(environment), "rpk.yaml")


def redpanda_yaml(environment: Mapping[str, str] = os.environ) -> str:
    """Return `./redpanda.yaml` if it exists, else `/etc/redpanda/redpanda.yaml`."""
    del environment
    local = os.path.join(os.getcwd(), "redpanda.yaml")
    return local if os.path.exists(local) else "/etc/redpanda/redpanda.yaml"


def project_file(start: str | None = None) -> str | None:
    """Return the nearest `.rpk.yaml` from `start` (default: the working directory) up to the repository root.

    Outside a repository only `start` is checked, because a file in a parent such as /tmp may belong to
    another user.
    """
    try:
        directory = os.path.abspath(start or os.getcwd())
    except OSError:
        return None
    first = os.path.join(directory, ".rpk.yaml")
    nearest = first if os.path.isfile(first) else None
    while True:
        candidate = os.path.join(directory, ".rpk.yaml")
        if nearest is None and os.path.isfile(candidate):
            nearest = candidate
        if os.path.exists(os.path.join(directory, ".git")):
            return nearest
        parent = os.path.dirname(directory)
        if parent == directory:
            return first if os.path.isfile(first) else None
        directory = parent
