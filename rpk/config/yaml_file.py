"""Reading and writing of YAML, with errors that name the file and line.

`engine.config.yaml_values` has the parser. `scalars` converts the text that it keeps to the type of its key.
"""

import re
from typing import TYPE_CHECKING

from rpk.out.errors import ConfigError
from rpk.system import files

if TYPE_CHECKING:
    from typing import Any


VALUES_MAX = 2_000_000


def read_mapping(path: str) -> dict[str, Any] | None:
    """Read a YAML mapping. Return None if the file is missing, and {} if it is empty."""
    text = files.read_text(path)
    return None if text is None else parse_mapping(text, path)


def parse_mapping(text: str, path: str) -> dict[str, Any]:
    """Parse a YAML mapping, or return {} for empty text. Raises a ConfigError that names `path` otherwise."""
    data = parse(text, path, hint="correct that line, or specify another file with --config FILE")
    return {} if data is None else mapping(data, "the file", path)


def parse(text: str, path: str, *, hint: str = "correct that line") -> object:
    """Parse a YAML or JSON document. Raises ConfigError with `path`, the line and the cause."""
    import yaml

    try:
        return load(text)
    except (yaml.YAMLError, ValueError) as error:
        raise syntax_error(error, text, path, hint) from error


def check_limits(text: str, path: str) -> None:
    """Raise ConfigError if a document for another parser is too deep or large. That parser judges its syntax."""
    import yaml

    from engine.config import yaml_values

    limits = yaml_values.Limits(VALUES_MAX, allows_tags=True)
    try:
        try:
            yaml_values.load(text, limits)
        except yaml.scanner.ScannerError as error:
            # The scanner reads ahead and may stop at its own depth limit, before any level was counted.
            yaml_values.load(text[: error.problem_mark.index if error.problem_mark else 0], limits)
    except yaml_values.LimitExceeded as error:
        raise syntax_error(error, text, path, "") from error
    except yaml.YAMLError, ValueError:
        return


def syntax_error(error: Exception, text: str, path: str, hint: str) -> ConfigError:
    """Convert a YAML library's exception to a ConfigError with the file, line and cause."""
    from engine.config.yaml_values import LimitExceeded

    if isinstance(error, LimitExceeded):
        line = error.problem_mark.line + 1 if error.problem_mark else 1
        return ConfigError(f"{path}:{line}: {error.problem}", hint="simplify the file, or split it").at_line(
            line
        )
    if isinstance(error, RecursionError):
        return ConfigError(f"{path}: the file is nested too deeply", hint="simplify the file")
    legacy = next((at for at, letter in enumerate(text) if "\udc80" <= letter <= "\udcff"), None)
    if legacy is not None:
        line = text.count("\n", 0, legacy) + 1
        return ConfigError(
            f"{path}:{line}: not valid YAML", cause="not UTF-8 text", hint="save it as UTF-8"
        ).at_line(line)
    mark = getattr(error, "problem_mark", None)
    line = 0 if mark is None else mark.line + 1
    where = f":{mark.line + 1}:{mark.column + 1}" if mark is not None else ""
    cause = str(getattr(error, "problem", None) or error).split("\n")[0]
    if mark is not None and text[mark.index : mark.index + 1] == "\t":
        cause = "YAML is indented with spaces, not tabs"
    elif cause == "but found another document":
        cause, hint = "a second YAML document starts here", "keep one document in each file"
    elif (space := text.find(":\N{NO-BREAK SPACE}")) >= 0:
        line = text.count("\n", 0, space) + 1
        where, cause = f":{line}", "a no-break space follows the colon"
    return ConfigError(f"{path}{where}: not valid YAML", cause=cause, hint=hint).at_line(line or None)


def load(text: str) -> object:
    """Parse a document. Raises yaml.YAMLError or ValueError if it is invalid or exceeds a limit."""
    from engine.config import yaml_values

    return yaml_values.load(_join_surrogates(text), yaml_values.Limits(VALUES_MAX))


def compose(text: str) -> Any:  # noqa: ANN401 - a node of any kind
    """Return the root node of valid YAML, for `line_of`."""
    import yaml

    from engine.config.yaml_values import LOADER

    return yaml.compose(_join_surrogates(text), Loader=LOADER)


def locate(text: str, path: str, *steps: str | int) -> str:
    """Return `path:line` of the value at `steps` in valid YAML, or of its closest existing ancestor."""
    return f"{path}:{line_of(compose(text), *steps)}"


def line_of(node: Any, *steps: str | int) -> int:  # noqa: ANN401 - a node of any kind
    """Return the line of the value at `steps` below `node`, or of its closest existing ancestor."""
    import yaml

    line = 0
    for step in steps:
        if isinstance(node, yaml.MappingNode):
            matches = [(key, value) for key, value in node.value if key.value == step]
        elif isinstance(node, yaml.SequenceNode) and isinstance(step, int):
            matches = [(item, item) for item in node.value[step : step + 1]]
        else:
            matches = []
        if not matches:
            break
        line, node = matches[0][0].start_mark.line, matches[0][1]
    return line + 1


def item_lines(text: str) -> list[int]:
    """Return the line of each item of a valid document that is a list."""
    root = compose(text)
    return [item.start_mark.line + 1 for item in root.value] if root is not None else []


def _join_surrogates(text: str) -> str:
    """Replace JSON's escaped surrogate pairs, which YAML does not allow, with the characters that they encode."""
    if "\\u" not in text or not text.lstrip().startswith(("{", "[")):
        return text

    def joined(escape: re.Match[str]) -> str:
        return bytes.fromhex(escape[1] + escape[2]).decode("utf-16-be") if escape[1] else escape[0]

    return re.sub(r"\\\\|\\u((?i:d[89ab][0-9a-f]{2}))\\u((?i:d[c-f][0-9a-f]{2}))", joined, text)


def dump(data: object) -> str:
    """Serialize `data` as YAML that round-trips, preserving key order."""
    from rpk.out.output import yaml_text

    return yaml_text(data)


def mapping(value: object, name: str, path: str) -> dict[str, Any]:
    """Return `value`. Raises ConfigError unless it is a mapping."""
    if not isinstance(value, dict):
        raise ConfigError(f"{path}: {name} must be a mapping, not {type(value).__name__}")
    return value


def list_of_maps(value: object, name: str, path: str) -> list[dict[str, Any]]:
    """Return `value`. Raises ConfigError unless it is a list of mappings."""
    if not isinstance(value, list) or not all(isinstance(item, dict) for item in value):
        raise ConfigError(f"{path}: {name} must be a list of mappings")
    return value
