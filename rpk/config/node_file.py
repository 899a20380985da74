"""Editing of redpanda.yaml that preserves comments, key order and unknown keys.

This module only gets and sets values; `engine.config` interprets them. ruamel.yaml is imported lazily.
"""

import io
import re
from itertools import pairwise
from typing import Any

from rpk.config import settings_file, yaml_file
from rpk.config.node_check import DATA_DIRECTORY
from rpk.config.redact import is_secret_key
from rpk.config.scalars import as_bool, as_int, as_text
from rpk.out.errors import ConfigError, UsageError
from rpk.system import files

Step = str | int
Node = Any
"""A value in a YAML document: a mapping, a list or a scalar, ruamel.yaml's own classes, which have no types."""

FILE_MODE = 0o644
MISSING_HINT = "create one with rpk redpanda config bootstrap, or specify another with --config FILE"
"""The hint for a missing redpanda.yaml."""
LIST_ITEMS_MAX = 100
INDENT = 2
_STEP = re.compile(r"([A-Za-z_][A-Za-z0-9_]*)((?:\[\d{1,2}\])*)", re.ASCII)
_TEXT_KEY = re.compile(
    r"(?:rack|name|address|user|password|secret|_key|(?<!tune_ballast)_file|_path|_dir|_directory)$"
)


class NodeFile:
    """One redpanda.yaml in memory; `save` writes it back when something changed."""

    def __init__(self, path: str, document: Node, yaml: Node) -> None:
        self.path = path
        self._document = document
        self._yaml = yaml
        self._changed = False
        self._first_data_directory = self.get("redpanda.data_directory")

    @classmethod
    def load(cls, path: str, *, required: bool = False) -> NodeFile:
        """Read the file. A missing file counts as empty unless `required`. Raises ConfigError if it is malformed."""
        text = files.read_text(path)
        if text is None:
            if required:
                raise ConfigError(f"file {path} does not exist", hint=MISSING_HINT)
            text = ""
        from ruamel.yaml.error import YAMLError

        yaml_file.check_limits(text, path)
        yaml = _yaml(text)
        try:
            document = yaml.load(text)
        except (YAMLError, ValueError, RecursionError) as error:
            hint = "correct that line, or specify another file with --config FILE"
            raise yaml_file.syntax_error(error, text, path, hint) from error
        if document is None:
            document = yaml.map() if not text.strip() else yaml.load(text + "\n{}")
        if not isinstance(document, dict):
            raise ConfigError(
                f"{path}: the file must be a mapping, not a {'list' if isinstance(document, list) else 'single value'}",
                hint="start the file with a section, for example `redpanda:`; see redpanda.yaml(5)",
            )
        return cls(path, document, yaml)

    def get(self, key: str, default: Node = None) -> Node:
        """Return the value at a dotted path with `[i]` for lists; `default` where there is none."""
        node: Node = self._document
        for step in steps(key):
            try:
                node = node[step]
            except KeyError, IndexError, TypeError:
                return default
        return default if node is None else _plain(node)

    def flag(self, key: str) -> bool:
        """Return whether the boolean at a dotted path is set, as `true`, `yes` or `on`."""
        return bool(as_bool(self.get(key)))

    def words(self, key: str) -> list[str]:
        """Return the list at a dotted path as text; a single value is split at white space."""
        value = self.get(key)
        return [as_text(word) for word in value] if isinstance(value, list) else as_text(value).split()

    def set(self, key: str, value: Node) -> None:
        """Set the value at a dotted path, creating missing parents. Raises UsageError if the path conflicts
        with the file's structure.
        """
        from engine.base.nesting import NestedTooDeeply, check_setting_depth

        path = steps(key)
        try:
            check_setting_depth(path, value)
        except NestedTooDeeply as error:
            raise UsageError(f"{key[:200]}: {error}", hint="simplify the value") from None
        if self.get(key) == value and type(self.get(key)) is type(value):
            return
        self._changed = True
        node: Node = self._document
        for step, following in pairwise(path):
            node = self._ensure_child(node, step, following, key)
        last = path[-1]
        if isinstance(last, str) and isinstance(node, dict):
            node[last] = value
        elif isinstance(last, int) and isinstance(node, list) and last <= min(len(node), LIST_ITEMS_MAX):
            node[last : last + 1] = [value]
        else:
            raise UsageError(f"{key} does not match the structure of {self.path}")

    def remove(self, key: str) -> bool:
        """Remove a key, and return whether it existed."""
        path = steps(key)
        node: Node = self._document
        for step in path[:-1]:
            try:
                node = node[step]
            except KeyError, IndexError, TypeError:
                return False
        if isinstance(node, dict) and path[-1] in node:
            del node[path[-1]]
            self._changed = True
            return True
        return False

    def plain(self) -> dict[str, object]:
        """Return the content as plain Python values, with aliases resolved."""
        return yaml_file.parse_mapping(self.text(), self.path)

    def text(self) -> str:
        """Return the file as it would be written."""
        out = io.StringIO()
        self._yaml.dump(self._document, out)
        return out.getvalue()

    def save(self) -> bool:
        """Write any changes atomically, and return whether the file changed.

        The owner and mode are preserved, except that a file with a secret is closed to all users but the broker's.
        """
        if not self._changed:
            return False
        self._changed = False
        return settings_file.write(
            self.path, self.text(), _plain(self._document), mode=FILE_MODE, reading_group=self._broker_group
        )

    def _broker_group(self) -> int | None:
        from rpk.system import accounts

        # A directory that was just set may not exist yet.
        directories = (self.get("redpanda.data_directory"), self._first_data_directory)
        return accounts.broker_group(self.path, [str(each or DATA_DIRECTORY) for each in directories])

    def _ensure_child(self, node: Node, step: Step, following: Step, key: str) -> Node:
        """Return the child of `node` at `step`, creating it if it is missing."""
        empty: Node = {} if isinstance(following, str) else []
        if isinstance(node, dict) and isinstance(step, str):
            if node.get(step) is None:
                node[step] = empty
            return node[step]
        if isinstance(node, list) and isinstance(step, int) and step <= min(len(node), LIST_ITEMS_MAX):
            if step == len(node):
                node.append(empty)
            return node[step]
        raise UsageError(f"{key} does not match the structure of {self.path}")


def _plain(node: Node) -> Node:
    """Convert ruamel.yaml's round-trip types to plain Python values."""
    if isinstance(node, dict):
        return {_plain(key): _plain(value) for key, value in node.items()}
    if isinstance(node, list):
        return [_plain(item) for item in node]
    from ruamel.yaml.scalarbool import ScalarBoolean

    if isinstance(node, (bool, ScalarBoolean)):
        return bool(node)
    kind = next((kind for kind in (str, int, float) if isinstance(node, kind)), None)
    return node if kind is None else kind(node)


def steps(key: str) -> list[Step]:
    """Split a key such as `redpanda.kafka_api[0].port` into names and indexes. Raises UsageError if it is malformed."""
    path: list[Step] = []
    for part in key.split("."):
        match = _STEP.fullmatch(part)
        if match is None:
            raise UsageError(
                f"{key!r} is not a valid key",
                hint="for example redpanda.node_id or redpanda.kafka_api[0].port",
            )
        path.append(match[1])
        path.extend(int(index) for index in re.findall(r"\d+", match[2]))
    return path


def parse_value(text: str, option_name: str) -> Node:
    """Parse `text` as YAML and convert it to the type of the key at the end of `option_name`. Raises UsageError for
    invalid YAML.
    """
    try:
        value = yaml_file.parse(text, option_name)
    except ConfigError as error:
        message = f"{option_name}: the value is not valid YAML"
        if is_secret_key(_key_of(option_name)):  # the parser's message may quote the value
            raise UsageError(message, hint="put it in YAML quotes, as in \"'VALUE'\"") from None
        raise UsageError(message, cause=error.cause or error.message) from error
    return value if text.lstrip().startswith(("'", '"')) else _typed(_key_of(option_name), value)


def _key_of(option_name: str) -> str:
    return option_name.rpartition(" ")[2]


def _typed(key: str, value: object) -> object:
    """Convert `value` to the type of `key`. Text keys keep the original text; otherwise `True` and `0x10` become a boolean
    and a number.
    """
    if isinstance(value, dict):
        return {name: _typed(name, item) for name, item in value.items()}
    if isinstance(value, list):
        return [_typed(key, item) for item in value]
    if value is None or _TEXT_KEY.search(key) or is_secret_key(key):
        return None if value is None else as_text(value)
    if as_text(value).lower() in ("true", "false"):
        return as_bool(value)
    return value if as_int(value) is None else as_int(value)


def _yaml(text: str) -> Node:
    """Return a round-trip YAML instance that preserves the indentation, quotes and long lines of `text`."""
    from ruamel.yaml import YAML

    yaml = YAML(typ="rt", pure=True)
    yaml.preserve_quotes = True
    yaml.width = 4096
    mapping, sequence, dash = _indentation(text)
    yaml.indent(mapping=mapping, sequence=sequence, offset=dash)
    return yaml


def _indentation(text: str) -> tuple[int, int, int]:
    """Detect the (mapping, sequence, dash) indents from the first nested key and list, with rpk's defaults as the fallback."""
    mapping = re.search(
        r"^[A-Za-z_][^\n]*:[ ]*(?:#[^\n]*)?\n(?:[ ]*(?:#[^\n]*)?\n)*([ ]+)[A-Za-z_]", text, re.M
    )
    width = len(mapping[1]) if mapping else INDENT
    item = re.search(
        r"^([ ]*)[A-Za-z_][^\n]*:[ ]*(?:#[^\n]*)?\n(?:[ ]*(?:#[^\n]*)?\n)*([ ]*)-([ ]+)", text, re.M
    )
    if item is None or len(item[2]) < len(item[1]):
        return width, INDENT + 2, INDENT
    dash = len(item[2]) - len(item[1])
    return width, dash + 1 + len(item[3]), dash
