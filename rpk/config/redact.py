"""Recognition and redaction of secrets in command lines, text and settings.

The -X keys and the cluster properties declare which of them are secret. The property table is slow to import, so it
is loaded only for a name that could be a property's.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import cache
from itertools import pairwise

from engine.config.url_credentials import mask_setting, mask_text, secrets_of
from rpk.config.keys import KEYS
from rpk.config.settings import SECRET_SHOWN

_FLAGS = ("--password", "--client-secret", "--new-password", "--new-sasl-credentials", "--value")
_SHORT_FLAG, _SHORT_FLAG_COMMAND = "-p", {"user", "create"}
"""`-p` is a password only in `rpk security user create`; elsewhere it refers to partitions."""
_VARIABLE_FLAG = "--var"
_VARIABLE = re.compile(r"(?s)((?:--var=)?[^=]*=).*")
"""A transform's KEY=VALUE variable. Any value may be a secret."""
_SETTING_STEPS = frozenset(step for key in KEYS for step in (*key.path, *key.name.split(".")))
_SECRET_SETTINGS = frozenset(
    name for key in KEYS if key.secret for name in (key.path[-1], key.name.rpartition(".")[2])
)
_UNDECLARED = r"(?:auth|refresh)_token|(?:secret|shared|access)_key"
"""Endings of secret keys that no table here declares, in Redpanda's files and responses."""
_SECRET_ENDINGS = "|".join((*sorted(_SECRET_SETTINGS), _UNDECLARED))
_SECRET_NAME = re.compile(rf"(?i)(?:[\w.]*[._])?(?:{_SECRET_ENDINGS})")
_QUOTED = r"\"(?:[^\"\\]|\\.)*\"|'(?:[^'\\]|\\.|'')*'|\\+\"[^\"]*\""
"""A quoted string in JSON, YAML, Python, or JSON nested in JSON."""
_PROPERTY_ASSIGNMENT = re.compile(r"_[a-z0-9]+\\*[\"']?\s*[=:]")


def is_secret_setting(name: str) -> bool:
    """Return whether the value of this -X key, or key of a profile, is a secret."""
    return _SECRET_NAME.fullmatch(name) is not None


def is_secret_key(name: str) -> bool:
    """Return whether the value of this setting, cluster property or dotted key of redpanda.yaml is a secret."""
    last = name.rpartition(".")[2]
    return is_secret_setting(name) or (
        "_" in last and last not in _SETTING_STEPS and last in _secret_properties()
    )


@cache
def _secret_properties() -> frozenset[str]:
    from engine.config.cluster_config import CLUSTER_PROPERTIES

    secret = (each for each in CLUSTER_PROPERTIES.values() if each.is_secret)
    return frozenset(name for each in secret for name in (each.name, *each.aliases))


@cache
def _assignment(properties: Iterable[str]) -> re.Pattern[str]:
    names = "|".join((_SECRET_ENDINGS, *sorted(properties)))
    return re.compile(rf"(?i)\b((?:[\w.]*[._])?(?:{names}))(\\*[\"']?\s*[=:]\s*)({_QUOTED}|[^\s,;&)}}\]]+)")


def redact_arguments(arguments: list[str]) -> list[str]:
    """Return a command line with the values of secret flags, -X keys and properties replaced."""
    flags = (*_FLAGS, _SHORT_FLAG) if set(arguments) >= _SHORT_FLAG_COMMAND else _FLAGS
    shown: list[str] = []
    hide_next = False
    for before, word in pairwise(["", *arguments]):
        if before == _VARIABLE_FLAG or word.startswith(f"{_VARIABLE_FLAG}="):
            shown.append(_VARIABLE.sub(rf"\g<1>{SECRET_SHOWN}", word, count=1))
        else:
            shown.append(SECRET_SHOWN if hide_next else _argument(word, flags))
        # The set commands also take KEY VALUE.
        hide_next = not hide_next and (word in flags or ("set" in arguments and is_secret_key(word)))
    return shown


def _argument(word: str, flags: Sequence[str]) -> str:
    name, separator, value = word.partition("=")
    if separator and (name in flags or is_secret_key(name.removeprefix("-X"))):
        return f"{name}={SECRET_SHOWN}"
    if name.startswith("--") and "=" in value:  # --set=KEY=VALUE
        return f"{name}={_argument(value, ())}"
    if _SHORT_FLAG in flags and word.startswith(_SHORT_FLAG) and word != _SHORT_FLAG:
        return _SHORT_FLAG + SECRET_SHOWN
    if word.startswith("-X") and separator:
        return "-X" + redact_text(word[2:])
    return redact_text(
        f"{name}={mask_setting(value)}" if separator and "://" not in name else mask_setting(word)
    )


def redact_text(text: str) -> str:
    """Return `text` with `password=…`, `pass: …` and credentials in URLs replaced."""
    assignment = _assignment(_secret_properties() if _PROPERTY_ASSIGNMENT.search(text) else ())
    return mask_text(assignment.sub(rf"\g<1>\g<2>{SECRET_SHOWN}", text), mask=SECRET_SHOWN)


def without_secrets(document: Mapping[str, object]) -> dict[str, object]:
    """Return a copy of a settings document without the values of secret keys and the credentials in URLs."""
    return {str(key): redact_value(str(key), value) for key, value in document.items()}


def redact_value(key: str, value: object) -> object:
    """Return the value of a settings key for display."""
    if isinstance(value, Mapping):
        return without_secrets(value)
    if isinstance(value, list):
        return [redact_value(key, item) for item in value]
    if _is_set(value) and is_secret_key(key):
        return SECRET_SHOWN
    return _argument(str(value), ()) if _is_flag(value) else mask_setting(value)


def redact_changes(changes: Iterable[Mapping[str, object]]) -> list[dict[str, object]]:
    """Return {key, old, new} items for display."""
    return [
        {**each, **{side: redact_value(str(each["key"]), each[side]) for side in ("old", "new")}}
        for each in changes
    ]


def secret_values(
    value: object, is_secret: Callable[[str], bool] = is_secret_key, key: str = ""
) -> Iterator[str]:
    """Yield the secrets in a settings document: all that `without_secrets` hides."""
    if isinstance(value, Mapping):
        for name, item in value.items():
            yield from secret_values(item, is_secret, str(name))
    elif isinstance(value, list):
        for item in value:
            yield from secret_values(item, is_secret, key)
    elif _is_set(value) and is_secret(key):
        yield str(value)
    elif _is_flag(value):
        name, _, assigned = str(value).removeprefix("--set=").partition("=")
        yield from secret_values(assigned, is_secret, name)
    elif isinstance(value, str):
        yield from secrets_of(value)


def _is_set(value: object) -> bool:
    return value not in (None, "") and not isinstance(value, bool)


def _is_flag(value: object) -> bool:
    """Return whether a value is a flag that sets a key, as rpk.additional_start_flags may contain."""
    return isinstance(value, str) and value.startswith("--set=")
