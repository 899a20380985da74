"""Reads the secrets and files that a cluster file names."""

import os
import re
from collections.abc import Mapping

from engine.config.url_credentials import mask_text
from rpk.config.cluster_file import Secret
from rpk.declarative.state import UNREAD
from rpk.out.errors import RpkError, UsageError
from rpk.system import files
from rpk.wasm.code_file import read_file

_PLACEHOLDER = re.compile(
    r"\$\{([A-Za-z_]\w*)(:?[-?][^{}]*)?}|\$\{\{[^{}]*}}|^\$[A-Z][A-Z_]+$|^\{\{ *[\w.]+ *}}$"
)


def refuse_placeholder(value: object) -> None:
    """Raise UsageError if a secret written in the file has a placeholder such as `${NAME}`, which nothing expands."""
    if isinstance(value, str) and (match := _PLACEHOLDER.search(value)):
        # Part of a longer value may be part of a real secret, so it is not quoted.
        name = match[1] if match[1] and match[0] == value else "VARIABLE"
        raise UsageError(
            "has a ${...} placeholder, which is not expanded and would become the secret",
            hint=f"write {{env: {name}}} to read it from the environment, or {{file: PATH}}",
        )


class Inputs:
    """A reader of referenced files and secrets. Paths are relative to the cluster file's directory. Methods
    raise RpkError.
    """

    def __init__(self, directory: str, environment: Mapping[str, str]) -> None:
        self._directory = directory
        self._environment = environment
        self.secrets: set[str] = set()
        """The values that were read, to be kept out of messages."""

    def path(self, path: str) -> str:
        """Return the local path that the cluster file refers to."""
        return os.path.join(self._directory, path)

    def file(self, path: str) -> bytes:
        """Return the content of a schema or of a transform's code."""
        return read_file(self.path(path))

    def secret(self, secret: Secret) -> str:
        """Return a variable, or a file without its last line break. An empty one is an error."""
        if bool(secret.file) == bool(secret.env):
            raise UsageError("needs exactly one of file and env")
        return self._read_secret(secret)

    def _read_secret(self, secret: Secret) -> str:
        if secret.env:
            value = self._environment.get(secret.env, "")
        else:
            path = os.path.join(self._directory, secret.file)
            value = (
                files.require_unicode(files.read_required(path), path).removesuffix("\n").removesuffix("\r")
            )
        if not value:
            raise UsageError(
                f"the variable {secret.env} is not set" if secret.env else f"{secret.file} is empty"
            )
        self.secrets.add(value)
        return value

    def redacted(self, text: str) -> str:
        """Return a broker's message without the secrets that it may quote."""
        for secret in sorted(self.secrets, key=len, reverse=True):
            text = text.replace(secret, "[secret]")
        return mask_text(text)


class OptionalSecrets(Inputs):
    """Inputs that return `UNREAD` for a secret that is not available."""

    def _read_secret(self, secret: Secret) -> str:
        try:
            return super()._read_secret(secret)
        except RpkError:
            return UNREAD


class WithoutSecrets(Inputs):
    """Inputs that return `UNREAD` for every secret."""

    def _read_secret(self, secret: Secret) -> str:
        return UNREAD
