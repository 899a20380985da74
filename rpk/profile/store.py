"""Helpers shared by the profile commands to open rpk.yaml, and to find, select and modify profiles."""

import re
from typing import Annotated, Any, TypeAlias

from typer import Argument

from rpk.config import rpk_yaml
from rpk.config.keys import BY_NAME, KEYS, Key, suggestion
from rpk.config.resolve import unknown_profile
from rpk.config.rpk_yaml import RpkYaml
from rpk.config.run import Run
from rpk.config.settings import (
    ADMIN_PORT,
    KAFKA_PORT,
    REGISTRY_PORT,
    addresses,
    endpoints,
    has_tls_scheme,
    parse_bool,
)
from rpk.out.errors import ConfigError, NotFound, UsageError
from rpk.system import paths

ProfileName: TypeAlias = Annotated[
    str | None, Argument(metavar="NAME", help="Profile name (default: the selected profile).")
]

PLAIN_FIELDS = ("description", "prompt")
_PORTS = {"kafka_api": KAFKA_PORT, "admin_api": ADMIN_PORT, "schema_registry": REGISTRY_PORT}


def open_file(run: Run, *, must_exist: bool = False) -> RpkYaml:
    """Load the file named by `--config`, or else the user's rpk.yaml."""
    path = run.options.config or paths.rpk_yaml(run.environment)
    file = rpk_yaml.load(path, run.out.warning)
    file.dry_run = run.options.dry_run
    if file.is_node_file:
        raise ConfigError(f"{path} is a redpanda.yaml; profiles are stored in rpk.yaml", hint="omit --config")
    if must_exist and not file.exists:
        raise NotFound(f"file {path} does not exist", hint="rpk profile create NAME", name="NO_PROFILES")
    return file


def named_or_selected(run: Run, file: RpkYaml, name: str | None) -> dict[str, Any]:
    """Return the named profile, or the selected one if no name is given. Raises NotFound."""
    profile_name = name or selected_name(run, file)
    profile = file.profile(profile_name)
    if profile is None:
        raise unknown_profile(profile_name, file.names(), file.path)
    return profile


def selected_name(run: Run, file: RpkYaml) -> str:
    """Return the name of the profile that this run uses. Raises NotFound if none is selected."""
    profile_name = run.options.profile or run.environment.get("RPK_PROFILE") or file.current_profile
    if not profile_name:
        raise NotFound(
            "no profile is selected",
            hint="rpk profile use NAME, or rpk profile create NAME",
            name="NO_PROFILE",
        )
    return profile_name


def check_name(name: str) -> str:
    """Validate and return a profile name. Raises UsageError if it is empty, `-` or hard to type."""
    if (
        not name
        or name == "-"
        or not name.isprintable()
        or any(letter.isspace() or letter in "*/" for letter in name)
    ):
        raise UsageError(f"invalid profile name {name!r}", hint="use letters, digits, dots and hyphens")
    return name


def check_name_unused(file: RpkYaml, name: str) -> None:
    """Raise UsageError if a profile with this name exists."""
    if file.profile(name) is not None:
        raise UsageError(
            f'profile "{name}" already exists',
            hint=f"rpk profile use {name}, or rpk profile delete {name}",
            name="PROFILE_EXISTS",
        )


def select(file: RpkYaml, name: str) -> None:
    """Select a profile, and record the previous one for `rpk profile use -`."""
    if file.current_profile != name:
        file.data["previous_profile"] = file.current_profile
        file.data["current_profile"] = name


def parse_assignments(words: list[str]) -> list[tuple[str, str]]:
    """Parse `KEY=VALUE` arguments, or the two arguments `KEY VALUE`."""
    if len(words) == 2 and "=" not in words[0]:
        return [(words[0], words[1])]
    pairs = []
    for word in words:
        name, separator, value = word.partition("=")
        if not separator:
            raise UsageError(f"{word}: missing =", hint="use key=value; rpk -X list shows the keys")
        pairs.append((name.strip(), value.strip()))
    return pairs


def set_field(data: dict[str, Any], name: str, value: str, *, globals_only: bool = False) -> None:
    """Set one field of a profile (or of the globals), by its -X name or its path in the file."""
    if not globals_only and name in PLAIN_FIELDS:
        data[name] = value
        return
    key = _key(name, globals_only=globals_only)
    steps = key.path[1:] if globals_only else key.path
    if steps[-2:] == ("tls", "enabled"):
        _set_tls(data, steps[0], enabled=parse_bool(value, name))
        return
    node = data
    for step in steps[:-1]:
        if not isinstance(node.get(step), dict):
            node[step] = {}
        node = node[step]
    node[steps[-1]] = _typed(key, value)
    if key.name == "brokers" and has_tls_scheme(value):  # brokers are stored without their scheme
        _set_tls(data, steps[0], enabled=True)


def _set_tls(data: dict[str, Any], section: str, *, enabled: bool) -> None:
    # Redpanda's rpk enables TLS for any tls section, regardless of `enabled`, so TLS is disabled by removing
    # the section.
    api = data.setdefault(section, {})
    if not enabled:
        api.pop("tls", None)
    elif not isinstance(api.get("tls"), dict):
        api["tls"] = {}
    else:
        api["tls"].pop("enabled", None)


def _key(name: str, *, globals_only: bool) -> Key:
    usable = [
        key
        for key in KEYS
        if (key.path[0] == "globals") == globals_only and not key.name.startswith("cloud.")
    ]
    for key in usable:
        dotted = ".".join(key.path)
        if name in (key.name, dotted) or (globals_only and name == key.path[-1]):
            return key
    other = BY_NAME.get(name) or next(
        (key for key in KEYS if ".".join(key.path) in (name, f"globals.{name}")), None
    )
    if other is not None and other.name.startswith("cloud."):
        message, hint = f'"{name}" is not stored in profiles or globals', f"pass it as -X {other.name}=VALUE"
    elif other is not None or name in PLAIN_FIELDS:
        scope, command = (
            ("a profile setting, not a global one", "set")
            if globals_only
            else ("a global setting, not a profile's", "set-globals")
        )
        message, hint = f'"{name}" is {scope}', f"use rpk profile {command} {name}=VALUE"
    else:
        known = [key.name for key in usable] + ([] if globals_only else list(PLAIN_FIELDS))
        near = suggestion(name, known)
        message = f'unknown {"global" if globals_only else "profile"} setting "{name}"'
        hint = f'did you mean "{near}"?' if near else f"valid settings: {', '.join(known)}"
        longer = [key.path[-1] for key in KEYS if key.path[0] == "globals" and key.name.endswith(f"_{name}")]
        if len(longer) == 1:
            hint = f"did you mean rpk profile set-globals {longer[0]}=VALUE?"
    raise UsageError(message, hint=hint, name="UNKNOWN_SETTING")


def _typed(key: Key, value: str) -> object:
    if key.kind == "list":
        port = _PORTS[key.path[0]]
        if key.name == "brokers":
            return list(addresses(value, port))
        return [each.address for each in endpoints(value, port)]
    if key.kind == "bool":
        return parse_bool(value, key.name)
    if key.kind == "duration":
        from rpk.config.durations import parse_duration

        seconds = parse_duration(value)
        # Redpanda's rpk accepts only Go's duration units.
        is_portable = re.fullmatch(r"0|(?:[0-9.]+(?:[nuµμm]?s|m|h))+", value.strip())
        return value.strip() if is_portable else f"{seconds:.3f}".rstrip("0").rstrip(".") + "s"
    return value
