"""`config_cache.yaml` in the data directory: the last known cluster properties, for the next start.

The controller log is authoritative. The cache provides the settings needed before that log can be read, such
as the disk space to keep free. It is written as JSON, which is valid YAML.
"""

import json
import logging
from collections.abc import Mapping
from pathlib import Path

from engine.base.paths import exists
from engine.config.errors import ConfigError
from engine.config.yaml_file import read_yaml_mapping
from engine.storage.checked_file import replace_file
from engine.storage.disk import Disk
from engine.storage.errors import UnsupportedVersion

logger = logging.getLogger(__name__)

NAME = "config_cache.yaml"
FORMAT_VERSION = 1
_OWN_KEYS = ("_version", "_format")


def refuse_newer(directory: Path) -> None:
    """Raise `UnsupportedVersion` for a cache of a newer release."""
    try:
        body = json.loads((directory / NAME).read_bytes())
    except OSError, ValueError:
        return
    version = body.get("_format", 1) if isinstance(body, dict) else 1
    if isinstance(version, int) and version > FORMAT_VERSION:
        raise UnsupportedVersion(
            f"{directory / NAME}: written by a newer release (format {version}, this one reads up to {FORMAT_VERSION})"
        )


def read_cache(directory: Path) -> dict[str, object] | None:
    """Return the cached overrides, or None if the cache is missing or unreadable.

    Raises OSError if the directory cannot be searched.
    """
    path = directory / NAME
    if not exists(path):
        return None
    try:
        values: dict[str, object] = dict(read_yaml_mapping(path))
    except ConfigError as error:
        logger.warning("%s; it will be rewritten", error)
        return None
    return {name: value for name, value in values.items() if name not in _OWN_KEYS}


def write_cache(disk: Disk, directory: Path, overrides: Mapping[str, object], version: int) -> None:
    """Write the cache. A failure is only logged, because the controller log has the properties."""
    body = json.dumps({"_version": version, "_format": FORMAT_VERSION, **overrides}, indent=1, sort_keys=True)
    try:
        replace_file(disk, str(directory / NAME), body.encode() + b"\n", private=True)
    except OSError as error:
        logger.warning("cannot write %s: %s", directory / NAME, error)
