"""Validation of redpanda.yaml, shared by `start`, `check`, `config set` and `service install`.

A file is valid if the broker accepts it once `rpk redpanda start` has added its defaults.
"""

from typing import TYPE_CHECKING

from rpk.out.errors import ConfigError

if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import Any

    from engine.config.errors import ConfigError as EngineError
    from engine.config.node_config import NodeConfig
    from rpk.config.node_file import NodeFile

DATA_DIRECTORY = "/var/lib/redpanda/data"
WILDCARD_ADDRESSES = ("0.0.0.0", "::")
LOOPBACK_ADDRESS = "127.0.0.1"
KAFKA_PORT = 9092


def entries(value: object) -> list[Any]:
    """Return the value as a list, wrapping a single item."""
    return [] if value is None else value if isinstance(value, list) else [value]


def mappings(value: object) -> list[dict[str, Any]]:
    """Return the mappings of a setting that holds one or a list, such as listeners."""
    return [each for each in entries(value) if isinstance(each, dict)]


def default_advertised(listeners: object, advertised: object) -> list[dict[str, object]]:
    """Return a loopback address for each Kafka listener that binds every address and advertises none."""
    names = [each.get("name") for each in entries(advertised) if isinstance(each, dict)]
    return [
        {
            **({"name": each["name"]} if each.get("name") else {}),
            "address": LOOPBACK_ADDRESS,
            "port": each.get("port", KAFKA_PORT),
        }
        for each in entries(listeners)
        if isinstance(each, dict)
        and each.get("address") in WILDCARD_ADDRESSES
        and each.get("name") not in names
    ]


def first_problem(values: Mapping[str, Any], path: str) -> EngineError | None:
    """Return the first error that would prevent a broker from starting with `values`, or None."""
    from engine.config import errors

    try:
        _parse(values, path)
    except errors.ConfigError as error:
        return error
    return None


def check(file: NodeFile) -> tuple[str, ...]:
    """Validate the file and return the broker's warnings, such as unknown keys. Raises ConfigError if it is invalid."""
    return load(file).warnings


def load(file: NodeFile) -> NodeConfig:
    """Return the settings that the broker reads from the file. Raises ConfigError if it is invalid."""
    from engine.config import errors

    try:
        return _parse(_values(file), file.path)
    except errors.ConfigError as error:
        raise _as_config_error(error) from error


def check_edit(file: NodeFile, keys: list[str]) -> tuple[str, ...]:
    """Return warnings for a file in which `keys` were just set. Raises ConfigError only if one of their values is invalid.

    Deployments build the file one key at a time, and flags of `start` may complete it.
    """
    from engine.config import errors

    values = _values(file)
    for key in keys:
        section, _, rest = key.partition(".")
        name = rest.partition(".")[0].partition("[")[0]
        content = values.get(section.partition("[")[0])
        # In isolation, because the reader stops at the first problem, which may be another key's.
        only_this_key = {
            section: {name: content.get(name)} if name and isinstance(content, dict) else content
        }
        error = first_problem(only_this_key, file.path)
        if error is not None and not isinstance(error, errors.ConflictingKeys) and _overlap(error.key, key):
            raise _as_config_error(error) from error
    if "redpanda" not in values:  # such as an export of cluster properties, which Helm jobs edit this way
        return ()
    try:
        return _parse(values, file.path).warnings
    except errors.ConfigError as problem:
        return (f"the broker cannot start with this file yet: {problem}",)


def _overlap(first: str, second: str) -> bool:
    """Return whether one dotted key is the other or contains it; a single item counts as item 0 of a list."""
    steps = (key.replace("[0]", "").replace("[", ".[").split(".") for key in (first, second))
    return all(first_step == second_step for first_step, second_step in zip(*steps, strict=False))


def _values(file: NodeFile) -> dict[str, Any]:
    from engine.config import errors
    from engine.config.yaml_file import parse_yaml

    try:
        values = parse_yaml(file.text(), file=file.path)
    except errors.ConfigError as error:
        raise _as_config_error(error) from error
    if not isinstance(values, dict):
        raise ConfigError(f"{file.path}: the file must be a mapping")
    return values


def _parse(values: Mapping[str, Any], path: str) -> NodeConfig:
    from engine.config.cluster_config import PROPERTY_NAMES
    from engine.config.node_config import node_config

    node = values.get("redpanda")
    if node is None or isinstance(node, dict):
        node = dict(node or {})
        if node.get("data_directory") is None:
            node["data_directory"] = DATA_DIRECTORY
        advertised = node.get("advertised_kafka_api")
        if added := default_advertised(node.get("kafka_api"), advertised):
            node["advertised_kafka_api"] = [*entries(advertised), *added]
    return node_config({**values, "redpanda": node}, file=path, cluster_names=PROPERTY_NAMES)


def _as_config_error(error: EngineError) -> ConfigError:
    return ConfigError(f"{error.file}: {error.key}", cause=error.problem, hint=error.fix)
