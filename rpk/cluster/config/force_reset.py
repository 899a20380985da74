"""`rpk cluster config force-reset`."""

import os
from typing import Annotated

from typer import Argument, Option

from rpk.config.run import Run, current
from rpk.out.errors import NotFound, OperationFailed

EXAMPLES = (
    (
        "rpk cluster config force-reset storage_min_free_bytes",
        "restore the default, even if the cluster is unhealthy",
    ),
    (
        "rpk cluster config force-reset log_segment_size --cache-file ./config_cache.yaml",
        "use another cache file",
    ),
)
OUTPUT = {"removed": "list of strings", "file": "string or null"}
DRY_RUN = True
CACHE_FILE = "config_cache.yaml"


def command(
    names: Annotated[list[str], Argument(metavar="PROPERTY...", help="Properties to reset.")],
    cache_file: Annotated[
        str, Option("--cache-file", metavar="FILE", help="Path of the broker's configuration cache.")
    ] = "",
) -> None:
    """Reset properties whose values prevent the cluster from working.

    If the local broker is running, or this host has none, the properties are reset in the cluster; this works
    even with full disks. If the local broker is stopped, they are removed from config_cache.yaml in its data
    directory, which the broker uses until it has read the controller log. The cluster's value then applies
    again, so repeat the command once the broker is running. Properties that are not set are ignored.
    """
    import json

    import yaml

    from rpk.cluster.config import properties
    from rpk.system import files

    run = current()
    path = cache_file or _stopped_broker_cache_file(run)
    if path is None:
        _reset_cluster(run, names)
        return
    text = files.read_required(
        path, hint="specify another file with --cache-file; a running broker writes this file"
    )
    document = properties.read_yaml(text, path)
    removed = [name for name in dict.fromkeys(names) if document.pop(name, None) is not None]
    if not removed:
        run.out.done(f"None of these properties is set in {path}.", removed=[], file=path)
        return
    as_json = text.lstrip().startswith("{")
    if not run.options.dry_run:
        files.shorten_text(
            path,
            json.dumps(document, indent=1, sort_keys=True) + "\n"
            if as_json
            else yaml.safe_dump(document, sort_keys=False, allow_unicode=True),
        )
    run.out.done(
        f"Removed from {path}: {', '.join(removed)}. Start the broker now.", removed=removed, file=path
    )


def _stopped_broker_cache_file(run: Run) -> str | None:
    """Return the config cache file of this host's broker, or None if it is running or there is none."""
    from rpk.system import files, paths, process

    if not run.options.config and files.read_text(paths.redpanda_yaml(run.environment)) is None:
        return None
    directory = data_directory(run)
    if process.lock_holder(os.path.join(directory, "pid.lock")) is not None:
        return None
    return os.path.join(directory, CACHE_FILE)


def _reset_cluster(run: Run, names: list[str]) -> None:
    from rpk.client import admin
    from rpk.cluster.config import properties

    with admin.connect(run) as client:
        known = properties.aliases(client.config.schema())
        set_now = client.config.values(defaults=False)
        removed = [name for name in dict.fromkeys(known.get(name, name) for name in names) if name in set_now]
        if removed:
            properties.write_properties(client, {}, removed)
    if removed:
        run.out.done(f"Reset to the default: {', '.join(removed)}.", removed=removed, file=None)
    else:
        run.out.done("None of these properties is set in the cluster.", removed=[], file=None)


def data_directory(run: Run) -> str:
    """Return the data directory from redpanda.yaml. Raises NotFound without the file, and OperationFailed if
    it sets none.
    """
    from rpk.config.node_file import NodeFile
    from rpk.system import files, paths

    path = run.options.config or paths.redpanda_yaml(run.environment)
    if files.read_text(path) is None:
        raise NotFound(f"file {path} does not exist", hint="specify --config FILE or --cache-file FILE")
    section = NodeFile.load(path).plain().get("redpanda")
    configured = section.get("data_directory") if isinstance(section, dict) else None
    if not isinstance(configured, str) or not configured:
        raise OperationFailed(f"{path} does not set redpanda.data_directory", hint="specify --cache-file")
    return configured
