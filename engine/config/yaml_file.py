"""Reads the broker's YAML files, and converts their scalars. `yaml_values` has the parser."""

import contextlib
import re
from pathlib import Path

import yaml

from engine.config.errors import ConfigError
from engine.config.text_file import decode_text
from engine.config.yaml_values import LimitExceeded, Limits, Plain, load

FILE_BYTES_MAX = 1_048_576
LIMITS = Limits(values=40_000, allows_tags=True)


def parse_yaml(text: str, *, file: str) -> Plain:
    """Parse one YAML document. Raises a `ConfigError` that names `file` if it is invalid."""
    if len(text) > FILE_BYTES_MAX:
        raise ConfigError(file, "", f"the file is larger than {FILE_BYTES_MAX} bytes", "check the path")
    try:
        return load(text, LIMITS)
    except yaml.MarkedYAMLError as error:
        mark = error.problem_mark or error.context_mark
        line = f"line {mark.line + 1}, column {mark.column + 1}: " if mark else ""
        problem = error.problem if isinstance(error, LimitExceeded) else f"not valid YAML: {error.problem}"
        raise ConfigError(file, "", f"{line}{problem}", "correct the file") from None
    except (yaml.YAMLError, ValueError) as error:
        reason = str(error).split("\n", 1)[0][:200]
        raise ConfigError(file, "", f"not valid YAML: {reason}", "correct the file") from None


def boolean_of(value: object) -> bool | None:
    """Parse `true`, `yes`, `on` and their opposites, in any case. Return None for anything else."""
    return yaml.SafeLoader.bool_values.get(str(value).lower()) if isinstance(value, bool | str) else None


def integer_of(value: object) -> int | None:
    """Parse a YAML 1.1 integer (`0x10`, `1_000`, the octal `010`, but not `24:00:00`). Return None for
    anything else.
    """
    if not isinstance(value, str):
        return value if isinstance(value, int) and not isinstance(value, bool) else None
    digits = value.strip().replace("_", "")
    if len(digits) > 70:
        return None
    # Octal stays, because the data directory of `node_id: 010` belongs to node 8.
    for base in (8,) if re.fullmatch(r"[-+]?0[0-7]+", digits) else (10, 0):
        with contextlib.suppress(ValueError):
            return int(digits, base)
    return None


def read_yaml_mapping(path: Path) -> dict[str, Plain]:
    """Read the mapping in a YAML file; an empty file gives an empty mapping. Raises `ConfigError`."""
    try:
        with path.open("rb") as file:
            data = file.read(FILE_BYTES_MAX + 1)
    except FileNotFoundError:
        raise ConfigError(str(path), "", "no such file", "specify the path with --redpanda-cfg") from None
    except OSError as error:
        raise ConfigError(
            str(path), "", f"cannot be read: {error.strerror}", "check its owner and mode"
        ) from None
    if len(data) > FILE_BYTES_MAX:
        raise ConfigError(str(path), "", f"the file is larger than {FILE_BYTES_MAX} bytes", "check the path")
    try:
        text = decode_text(data)
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        problem = f"line {line}: byte {error.start} is not {error.encoding.upper()}"
        raise ConfigError(str(path), "", problem, "save the file as UTF-8") from None
    value = parse_yaml(text, file=str(path))
    if value is None:
        return {}
    if not isinstance(value, dict):
        raise ConfigError(
            str(path), "", "the file must contain a mapping of sections", "start it with 'redpanda:'"
        )
    return value
