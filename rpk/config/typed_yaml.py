"""Decodes a YAML file into a msgspec model, with errors that name the file, line, key and cause.

Scalars are converted to the type of their field: `0123` stays text in a string field, `a,b` becomes a list in
a list field, and a plain name is short for `{name: ...}`. A key without a value is an error unless its
default is empty.
"""

import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import cached_property
from types import UnionType
from typing import Annotated, Any, NamedTuple, Union, get_args, get_origin

import msgspec
from msgspec import inspect

from rpk.config import yaml_file
from rpk.config.keys import suggestion
from rpk.config.lists import comma_separated
from rpk.config.scalars import as_bool, as_int, as_text
from rpk.out.errors import ConfigError
from rpk.system import files

Steps = tuple[str | int, ...]
"""The keys and list indexes that lead to a value."""
_MESSAGE_MAX = 4000
_INVALID: Any = object()
"""The placeholder for a value whose error has been recorded."""


class Problem(NamedTuple):
    """An error in the file `path`."""

    path: str
    error: ConfigError


class Document:
    """One file, or `text` under the name `path`. Raises NotFound if the file is missing."""

    def __init__(self, path: str, text: str | None = None) -> None:
        self.path = path
        self._text = files.read_required(path) if text is None else text
        self.problems: list[Problem] | None = None
        """If it is set, errors in values are appended to it instead of being raised, and reading continues."""
        self.keys: frozenset[str] = frozenset()
        """The top-level keys that have a value, once the document is decoded."""
        self._invalid: set[Steps] = set()
        """The values that `decode` dropped, and all that contain one."""

    def begins_with(self, line: str) -> bool:
        """Whether this is the first line."""
        return self._text.partition("\n")[0].rstrip() == line

    @property
    def has_end_marker(self) -> bool:
        """Whether only comments follow `...`, which ends a YAML document and shows that nothing was cut off.

        The closing brace of a JSON document shows that too.
        """
        if self._text.lstrip().startswith("{") and self._text.rstrip().endswith("}"):
            return True
        _, marker, rest = self._text.rpartition("\n...")
        is_marker = bool(marker) and not rest[:1].strip()
        return is_marker and all(line.lstrip()[:1] in ("", "#") for line in rest.split("\n"))

    def decode[T](self, model: type[T]) -> T:
        """Decode the document as `model`. Raises ConfigError for the first invalid value.

        With `problems`, an invalid field gets its default, and an invalid list item or required field is None.
        """
        data = yaml_file.parse(self._text, self.path)
        data = self._typed({} if data is None else data, inspect.type_info(model), ())
        self.keys = frozenset(data) if isinstance(data, dict) else frozenset()
        decoded: T = self._converted({} if data is _INVALID else data, model, ())
        return decoded

    def is_decoded(self, *steps: str | int) -> bool:
        """Whether the value at `steps` was decoded without an error, including its parts."""
        return steps not in self._invalid

    def report(self, error: ConfigError) -> None:
        """Raise the error, unless `problems` collects it."""
        if self.problems is None:
            raise error
        self.problems.append(Problem(self.path, error))

    def reject(self, steps: Steps, problem: str, *, hint: str | None = None) -> None:
        """Report the error for the value at `steps`."""
        self.report(self.error(steps, problem, hint=hint))

    @contextmanager
    def reporting(self) -> Iterator[None]:
        """Report a ConfigError that ends the block."""
        try:
            yield
        except ConfigError as error:
            self.report(error)

    @cached_property
    def _root(self) -> object:
        return yaml_file.compose(self._text)

    def locate(self, steps: Steps) -> str:
        """Return `path:line` of the value at `steps`."""
        return f"{self.path}:{yaml_file.line_of(self._root, *steps)}"

    def error(self, steps: Steps, problem: str, *, hint: str | None = None) -> ConfigError:
        """Return the error for the value at `steps`."""
        key = "".join(f"[{step}]" if isinstance(step, int) else f".{step}" for step in steps)
        line = yaml_file.line_of(self._root, *steps)
        parts = (f"{self.path}:{line}", _shortened(key.removeprefix(".")), _shortened(problem))
        return ConfigError(": ".join(filter(None, parts)), hint=hint).at_line(line)

    def _drop(self, steps: Steps, error: ConfigError) -> None:
        self.report(error)
        self._invalid.update(steps[:length] for length in range(len(steps) + 1))

    def _converted(self, value: Any, kind: Any, steps: Steps) -> Any:  # noqa: ANN401 - of any type
        """Convert a typed value to the annotation `kind`. With `problems`, convert the parts of an invalid one."""
        if value is _INVALID:
            return value
        try:
            return msgspec.convert(value, kind)
        except msgspec.ValidationError as error:
            problem, _, where = str(error).partition(" - at `$")
        if self.problems is not None and isinstance(value, dict | list):
            return self._converted_parts(value, _fitting(kind, value), steps, "" if where else problem)
        inner = tuple(key or int(index) for key, index in re.findall(r"\.(\w+)|\[(\d+)]", where))
        self._drop(steps, self.error((*steps, *inner), _sentence(problem)))
        return _INVALID

    def _converted_parts(self, value: Any, kind: Any, steps: Steps, problem: str) -> object:  # noqa: ANN401 - of any type
        """problem: the error of a list as a whole, if it has one."""
        if isinstance(value, list):
            if problem:
                self._drop(steps, self.error(steps, _sentence(problem)))
            items = (self._converted(each, get_args(kind)[0], (*steps, at)) for at, each in enumerate(value))
            return [None if each is _INVALID else each for each in items]
        if get_origin(kind) is dict:
            entries = (
                (key, self._converted(each, get_args(kind)[1], (*steps, key))) for key, each in value.items()
            )
            return {key: each for key, each in entries if self.is_decoded(*steps, key)}
        fields: dict[str, object] = {}
        for field in msgspec.structs.fields(kind):
            key = field.encode_name
            converted = self._converted(value[key], field.type, (*steps, key)) if key in value else _INVALID
            if field.required and key not in value:
                self._drop((*steps, key), self.error(steps, f"object missing required field {key}"))
            if converted is not _INVALID or field.required:
                fields[field.name] = None if converted is _INVALID else converted
        return kind(**fields)

    def _typed(self, value: object, kind: inspect.Type, steps: Steps) -> object:
        try:
            return self._typed_or_raise(value, kind, steps)
        except ConfigError as error:
            self._drop(steps, error)
            return _INVALID

    def _typed_or_raise(self, value: object, kind: inspect.Type, steps: Steps) -> object:
        if isinstance(kind, inspect.AnyType):
            return value
        if isinstance(kind, inspect.UnionType):  # `X | None`, or a union of text with a list or struct
            fitting = (
                each
                for each in kind.types
                if isinstance(each, inspect.ListType) == isinstance(value, list)
                and isinstance(each, inspect.StructType | inspect.DictType) == isinstance(value, dict)
                and not isinstance(each, inspect.NoneType)
            )
            kind = next(fitting, kind.types[0])
        if value is None:
            raise self.error(steps, "has no value", hint="set a value, or remove the key")
        if isinstance(kind, inspect.StructType):
            return self._struct(value, kind, steps)
        if isinstance(kind, inspect.ListType):
            items = _as_list(value)
            return [self._typed(each, kind.item_type, (*steps, at)) for at, each in enumerate(items)]
        if isinstance(kind, inspect.DictType):
            entries = self._mapping(value, steps).items()
            return {key: self._typed(each, kind.value_type, (*steps, key)) for key, each in entries}
        return self._scalar(value, kind, steps)

    def _struct(self, value: object, kind: inspect.StructType, steps: Steps) -> dict[str, object]:
        fields = {each.encode_name: each for each in kind.fields}
        if "name" in fields and not isinstance(value, dict | list):
            value = {"name": value}
        converted = {}
        for key, each in self._mapping(value, steps).items():
            field = fields.get(key)
            if field is None:
                near = suggestion(str(key), list(fields))
                hint = f'did you mean "{near}"?' if near else f"use {', '.join(fields)}"
                self._drop((*steps, key), self.error((*steps, key), "unknown key", hint=hint))
            elif each is not None or not _is_empty_by_default(field):
                converted[key] = self._typed(each, field.type, (*steps, key))
        return converted

    def _mapping(self, value: object, steps: Steps) -> dict[str, Any]:
        if not isinstance(value, dict):
            raise self.error(steps, f"expected a mapping, got {_described(value)}", hint="use KEY: VALUE")
        return value

    def _scalar(self, value: object, kind: inspect.Type, steps: Steps) -> object:
        if not isinstance(value, str | int | float):
            raise self.error(steps, f"expected a single value, got {_described(value)}")
        text = as_text(value)
        if isinstance(kind, inspect.IntType):
            number = as_int(text)
            if number is None:
                raise self.error(steps, f"expected an integer without leading zeros, got {text!r}")
            return number
        if isinstance(kind, inspect.BoolType):
            flag = as_bool(text)
            if flag is None:
                raise self.error(steps, f"expected true or false, got {text!r}")
            return flag
        if isinstance(kind, inspect.LiteralType):
            word = next((each for each in kind.values if _folded(str(each)) == _folded(text)), None)
            if word is None:
                raise self.error(
                    steps, f"unknown value {text!r}", hint=f"use {', '.join(map(str, kind.values))}"
                )
            return word
        return text


def _fitting(kind: Any, value: object) -> Any:  # noqa: ANN401 - an annotation
    """Return the list, dict or struct type within an annotation that a list or mapping is decoded as."""
    if get_origin(kind) is Annotated:
        return _fitting(get_args(kind)[0], value)
    if get_origin(kind) not in (Union, UnionType):
        return kind
    options = [_fitting(each, value) for each in get_args(kind) if each not in (str, type(None))]
    return next(
        (each for each in options if (get_origin(each) is list) == isinstance(value, list)), options[0]
    )


def _sentence(problem: str) -> str:
    return problem[:1].lower() + problem[1:].replace("`", "")


def _shortened(text: str) -> str:
    """Cut the middle out of a message that quotes a huge value."""
    half = _MESSAGE_MAX // 2
    return text if len(text) <= _MESSAGE_MAX else f"{text[:half]}[...]{text[-half:]}"


def _folded(word: str) -> str:
    return word.lower().replace("-", "_")


def _is_empty_by_default(field: inspect.Field) -> bool:
    default = field.default if field.default_factory is msgspec.NODEFAULT else field.default_factory()
    return not field.required and (not default or isinstance(default, msgspec.Struct))


def _as_list(value: object) -> Sequence[object]:
    if isinstance(value, list):
        return value
    return [value] if isinstance(value, dict) else comma_separated([as_text(value)])


def _described(value: object) -> str:
    if isinstance(value, list):
        return "a list"
    return "a mapping" if isinstance(value, dict) else repr(as_text(value))
