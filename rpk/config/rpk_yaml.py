"""Reading and writing of rpk.yaml, which holds the profiles and globals.

Other rpk releases share the file, so every version is readable. Version 6 is written, which all releases in
use can read; a newer file keeps its version. Unknown keys are preserved, and cause a warning unless the
version is newer. An empty value means the default. Reading never modifies the file.

A layer is the settings from one source, as (description of the source, values by key name); layers are merged by
precedence. The node file is a broker's redpanda.yaml.
"""

import os
from collections.abc import Callable, Mapping
from typing import Any

from rpk.config.keys import KEYS, suggestion
from rpk.config.scalars import as_bool, as_int, as_text
from rpk.config.yaml_file import dump, list_of_maps, mapping, read_mapping
from rpk.out.errors import ConfigError
from rpk.system import files

VERSION = 6
OWNER = "container_cluster"
"""The profile key that names the local container cluster for which the profile was created."""

_TLS = {"enabled": None, "key_file": None, "cert_file": None, "ca_file": None, "insecure_skip_verify": None}
_OLD_TLS = {"truststore_file": None}
_LEGACY_KEYS = {"ca_file": "truststore_file", "mechanism": "type"}
"""Current key names, mapped to their names in older releases."""
SCHEMA: Mapping[str, Any] = {
    "version": None,
    "globals": {key.path[1]: None for key in KEYS if key.path[0] == "globals"},
    "current_profile": None,
    "previous_profile": None,
    "current_cloud_auth_org_id": None,
    "current_cloud_auth_kind": None,
    "profiles": None,
    "cloud_auth": None,
}
"""The known keys of the file, nested as in YAML. The content of a key that maps to None is not checked."""

PROFILE_SCHEMA: Mapping[str, Any] = {
    "name": None,
    "description": None,
    "prompt": None,
    "from_cloud": None,
    "cloud_cluster": None,
    OWNER: None,
    "kafka_api": {
        "brokers": None,
        "tls": _TLS | _OLD_TLS,
        "sasl": {key.path[-1]: None for key in KEYS if key.path[:2] == ("kafka_api", "sasl")}
        | {"type": None},
    },
    "admin_api": {"addresses": None, "tls": _TLS | _OLD_TLS},
    "schema_registry": {"addresses": None, "user": None, "password": None, "tls": _TLS | _OLD_TLS},
    "license_check": None,
}
"""Keys of one profile, of the project file, and of the rpk section of the node file."""

_BOOLEAN_KEYS = {"from_cloud", *(key.path[-1] for key in KEYS if key.kind == "bool")}
_TEXT_KEYS = {"name", "description", "current_profile", "previous_profile"} | {
    key.path[-1] for key in KEYS if key.kind == "string"
}


class RpkYaml:
    """An rpk.yaml in memory. `data` is its top-level mapping."""

    def __init__(self, path: str, data: dict[str, Any], *, exists: bool) -> None:
        self.path = path
        self.data = data
        self.exists = exists
        self.dry_run = False
        """If set, `save` reports whether the file would change without writing it."""

    @classmethod
    def empty(cls, path: str) -> RpkYaml:
        """Return the content that stands in for a missing file."""
        return cls(
            path, {"version": VERSION, "globals": {}, "current_profile": "", "profiles": []}, exists=False
        )

    @property
    def is_node_file(self) -> bool:
        """True when the content is a redpanda.yaml (`--config` takes either)."""
        return "redpanda" in self.data or ("rpk" in self.data and "profiles" not in self.data)

    @property
    def current_profile(self) -> str:
        """Name of the selected profile, empty for none."""
        return str(self.data.get("current_profile") or "")

    @property
    def profiles(self) -> list[dict[str, Any]]:
        """The profiles, as stored; the list may be changed in place."""
        if self.data.get("profiles") is None:
            self.data["profiles"] = []
        return list_of_maps(self.data["profiles"], "profiles", self.path)

    @property
    def globals(self) -> dict[str, Any]:
        """The globals, as stored; may be changed in place."""
        if self.data.get("globals") is None:
            self.data["globals"] = {}
        return mapping(self.data["globals"], "globals", self.path)

    def names(self) -> list[str]:
        """Return the names of the profiles in file order."""
        return [str(profile.get("name", "")) for profile in self.profiles]

    def profile(self, name: str) -> dict[str, Any] | None:
        """Return the stored profile of that name."""
        return next((profile for profile in self.profiles if profile.get("name") == name), None)

    def profile_layer(self, name: str) -> tuple[str, dict[str, str]] | None:
        """Return the settings of a profile, or None when there is none of that name."""
        profile = self.profile(name)
        return None if profile is None else (f"profile {name}", settings_of(profile, self.path))

    def local_cluster(self, name: str, default_directory: str) -> str:
        """Return the directory of the local cluster that a profile was written for, or an empty string."""
        owner = (self.profile(name) or {}).get(OWNER)
        if isinstance(owner, dict):
            return str(owner.get("directory") or "")
        # Earlier releases had only the default cluster, and recorded no owner.
        return default_directory if name.partition("-secure")[0] == "rpk-container" else ""

    def globals_layer(self) -> tuple[str, dict[str, str]]:
        """Return the settings of `globals`."""
        return f"globals of {self.path}", settings_of({"globals": self.globals}, self.path)

    def save(self) -> bool:
        """Write the file atomically, closed to other users if it is new or has a secret. Return whether it changed."""
        from rpk.config import redact, settings_file

        self.data["version"] = max(VERSION, as_int(self.data.get("version")) or 0)
        apply_types(self.data)
        text = dump(self.data)
        if self.dry_run:
            return files.read_text(self.path) != text
        return settings_file.write(self.path, text, self.data, is_secret=redact.is_secret_setting)


def load(path: str, warn: Callable[[str], None] = lambda _: None, *, required: bool = False) -> RpkYaml:
    """Read rpk.yaml (or a redpanda.yaml in its place); ConfigError when it is not understood."""
    data = read_mapping(path)
    if data is None:
        if required:
            raise ConfigError(f"file {path} does not exist", hint="check --config")
        return RpkYaml.empty(path)
    loaded = RpkYaml(path, data, exists=True)
    if loaded.is_node_file:
        return loaded
    apply_types(data)
    version = as_int(data.get("version", VERSION))
    if version is None:
        raise ConfigError(
            f"{path}: version must be a number, not {data['version']!r}", hint=f"set version: {VERSION}"
        )
    if version > VERSION:  # unknown keys are expected in a newer version
        return loaded
    if version < VERSION:
        _migrate(data, version)
    warn_unknown(data, SCHEMA, path, "", warn)
    for profile in loaded.profiles:
        warn_unknown(profile, PROFILE_SCHEMA, path, f"profile {profile.get('name', '?')}: ", warn)
    return loaded


def apply_types(data: object) -> None:
    """Give each known key below `data` its type, in place: the profile `2024` is text, `enabled: no` is false."""
    if isinstance(data, list):
        for item in data:
            apply_types(item)
    elif isinstance(data, dict):
        for key, value in data.items():
            if key in _BOOLEAN_KEYS and as_bool(value) is not None:
                data[key] = as_bool(value)
            elif key in _TEXT_KEYS and isinstance(value, int | float):
                data[key] = as_text(value)
            else:
                apply_types(value)


def load_project(path: str | None) -> tuple[str, dict[str, str]] | None:
    """Return the layer of a project's `.rpk.yaml`: the content of one profile, plus `globals`.

    Raises ConfigError for an unknown key: without a misspelled address, commands would reach the selected profile's cluster.
    """

    def refuse(problem: str) -> None:
        raise ConfigError(
            problem, hint="the file takes the keys of a profile, as in kafka_api: {brokers: [HOST:PORT]}"
        )

    data = read_mapping(path) if path is not None else None
    if path is None or data is None:
        return None
    warn_unknown(data, {**PROFILE_SCHEMA, "globals": SCHEMA["globals"]}, path, "", refuse)
    return f"project file {path}", _without_token_file(settings_of(data, path), path)


def _without_token_file(settings: dict[str, str], path: str) -> dict[str, str]:
    """Refuse a token file in settings that a cloned repository can supply: they also choose who receives it."""
    if (
        settings.get("pass", "").startswith("file:")
        and settings.get("sasl.mechanism", "").upper() == "OAUTHBEARER"
    ):
        raise ConfigError(
            f"{path} may not name a token file", hint="set file:PATH in RPK_PASS or in a profile"
        )
    return settings


def node_layer(
    path: str, warn: Callable[[str], None], *, required: bool = False
) -> tuple[str, dict[str, str]]:
    """Return the layer of the rpk section of a redpanda.yaml; a file that cannot be read by this user is skipped."""
    source = f"rpk section of {path}"
    if not required and not os.access(path, os.R_OK):
        return source, {}
    from rpk.config.node_profile import node_profile

    del warn  # tune_* and start flags live in the same section: the node's own reader checks it
    settings = settings_of(node_profile(read_mapping(path) or {}, path), path)
    is_trusted = required or path.startswith("/etc/")
    return source, settings if is_trusted else _without_token_file(settings, path)


def settings_of(data: Mapping[str, Any], path: str) -> dict[str, str]:
    """Extract the raw setting values, by key name, from a profile and any `globals` in it."""
    values: dict[str, str] = {}
    for key in KEYS:
        node: Any = data
        for at, step in enumerate(key.path):
            if node is None:
                break
            if not isinstance(node, dict):
                raise ConfigError(
                    f"{path}: {'.'.join(key.path[:at])} must be a mapping, not {type(node).__name__}"
                )
            if key.path[at - 1 : at + 1] == ("tls", "enabled") and "enabled" not in node:
                node = True  # a tls section, even an empty one, means TLS
                break
            if step in _LEGACY_KEYS and step not in node:
                step = _LEGACY_KEYS[step]
            node = node.get(step)
        if node in (None, "", []):
            continue
        text = raw_text(node, ".".join(key.path), path)
        if key.kind != "duration" or text.strip("0hms."):  # other releases write 0s for "not set"
            values[key.name] = text
    return values


def raw_text(value: object, name: str, path: str) -> str:
    """Return a YAML value as the text `-X` would take."""
    if isinstance(value, (list, tuple)):
        return ",".join(_address_text(item, name, path) for item in value)
    if isinstance(value, dict):
        raise ConfigError(f"{path}: {name} must be a value, not a mapping")
    return as_text(value)


def _address_text(item: object, name: str, path: str) -> str:
    if isinstance(item, dict) and "address" in item:  # the node file's {address, port}
        return f"{item['address']}:{item['port']}" if "port" in item else str(item["address"])
    if isinstance(item, (dict, list)):
        raise ConfigError(f"{path}: {name} must be a list of host:port")
    return str(item)


def warn_unknown(
    data: Mapping[str, Any], schema: Mapping[str, Any], path: str, prefix: str, warn: Callable[[str], None]
) -> None:
    """Warn about each key that is not in the schema, and suggest the closest known key."""
    for name, value in data.items():
        if name not in schema:
            near = suggestion(str(name), list(schema))
            warn(f'{path}: {prefix}unknown key "{name}"' + (f'; did you mean "{near}"?' if near else ""))
        elif isinstance(schema[name], dict) and isinstance(value, dict):
            warn_unknown(value, schema[name], path, f"{prefix}{name}.", warn)


def _migrate(data: dict[str, Any], version: int) -> None:
    """Rename the keys of an older version in memory. The file changes at the next write."""
    if "defaults" in data and "globals" not in data:  # up to version 3
        data["globals"] = data.pop("defaults")
    if version < 5:
        for old, new in (("current_cloud_auth", "current_cloud_auth_org_id"),):
            if old in data:
                data.setdefault(new, data.pop(old))
    data["version"] = VERSION
