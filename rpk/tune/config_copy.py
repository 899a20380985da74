"""The format of the copies that units read as root, instead of a redpanda.yaml that another user can modify.

A copy has only the tuning settings, so every user may read it. It names its original, which remains the file that the
intent refers to. Each unit has its own copies, so that installing or removing one unit never affects the other.
"""

import hashlib
import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from rpk.config.yaml_file import parse_mapping
from rpk.out.errors import ConfigError

if TYPE_CHECKING:
    from rpk.system.host import HostReader

OF_SERVICE = "/etc/rpk-tune-service.yaml"
_OF_BOOT_UNIT = re.compile(r"/etc/rpk-tune-[0-9a-f]{12}\.yaml")
_ORIGINAL = "copy_of"
_HEAD = "# Made by rpk for root's tuning at boot. Edit the original; rpk redpanda tune status says how to apply it.\n"


@dataclass(frozen=True, slots=True, kw_only=True)
class RootConfig:
    """The file at `path` that root reads for the redpanda.yaml at `original`. Only a copy has `text`."""

    original: str
    path: str
    text: str = ""

    @property
    def notice(self) -> str:
        return (
            f"a user other than root can modify {self.original}, so root tunes from a copy, {self.path}; "
            "repeat this command after you change the tuning settings"
        )


def boot_unit_path(original: str) -> str:
    """Return the path of the boot unit's copy of a file."""
    digest = hashlib.sha256(original.encode("utf-8", "surrogateescape")).hexdigest()
    return f"/etc/rpk-tune-{digest[:12]}.yaml"


def is_of_boot_unit(path: str) -> bool:
    return _OF_BOOT_UNIT.fullmatch(path) is not None


def is_copy(path: str) -> bool:
    return path == OF_SERVICE or is_of_boot_unit(path)


def render(original: str, settings: Mapping[str, Any]) -> str:
    """Return the text of a copy with these settings."""
    import json

    import yaml

    plain = json.loads(json.dumps({_ORIGINAL: original, **settings}, default=str))
    return _HEAD + yaml.safe_dump(plain, sort_keys=False)


def read_settings(host: HostReader, path: str) -> dict[str, Any] | None:
    """Return the content of a copy or a redpanda.yaml, or None if it is missing, unreadable or invalid."""
    text = host.read(path)
    try:
        return None if text is None else parse_mapping(text, path)
    except ConfigError:
        return None


def original_of(host: HostReader, path: str) -> str:
    """Return the file that `path` is a copy of, or else `path`."""
    settings = read_settings(host, path) if is_copy(path) else None
    return str((settings or {}).get(_ORIGINAL, path))
