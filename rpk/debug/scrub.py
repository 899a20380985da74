"""Redaction of secrets in a debug bundle, by key name, by pattern and by known value."""

import json
import re
from collections.abc import Mapping
from urllib.parse import quote

from rpk.config.redact import redact_text, secret_values
from rpk.config.settings import SECRET_SHOWN

SECRET_LENGTH_MIN = 4
"""Minimum length of a secret that is redacted by value. Shorter ones would match ordinary text."""
_PRIVATE_KEY = re.compile(
    r"-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*PRIVATE KEY-----|\Z)", re.S
)
_AUTHORIZATION = re.compile(r"(?i)\b(basic|bearer)\s+[\w.~+/=-]{8,}")
_TRANSFORM_ERROR = re.compile(
    r"(?m)( engine\.transforms\.processor - transform .*?: .*?: ).*(; it stops there and tries again|…$)"
)
"""Earlier releases logged the error text of a transform's code, which may quote a record or a variable."""


class Scrubber:
    """A redactor of secrets in text. Pass all configuration documents to `learn` before calling `clean`."""

    def __init__(self) -> None:
        self._known: set[str] = set()

    def learn(self, document: object) -> None:
        """Register the values of a document's secret keys and its URL credentials, also JSON- and URL-encoded."""
        for text in secret_values(document):
            if len(text) >= SECRET_LENGTH_MIN:
                self._known |= {text, quote(text, safe=""), *(json.dumps(text, ensure_ascii=encoded)[1:-1] for encoded in (True, False))}  # fmt: skip

    def clean(self, text: str) -> str:
        """Return the text with secrets redacted."""
        for known in sorted(self._known, key=len, reverse=True):
            text = text.replace(known, SECRET_SHOWN)
        text = _PRIVATE_KEY.sub(SECRET_SHOWN, text)
        text = _TRANSFORM_ERROR.sub(rf"\g<1>{SECRET_SHOWN}\g<2>", text)
        return redact_text(_AUTHORIZATION.sub(rf"\g<1> {SECRET_SHOWN}", text))


def without_transform_secrets(listed: object) -> object:
    """Redact the variable values and error messages in a list of transforms. Error messages may quote a record."""
    if isinstance(listed, list):
        return [without_transform_secrets(item) for item in listed]
    if isinstance(listed, Mapping):
        return {
            key: SECRET_SHOWN if key in ("value", "error") else without_transform_secrets(value)
            for key, value in listed.items()
        }
    return listed
