"""Reads a bearer token from a file that another program renews."""

import os
import re
import stat
import time

from rpk.out.decoding import decode_text
from rpk.out.errors import ConfigError

FILE_BYTES_MAX = 256 * 1024
FIRST_READ_S = 1.0
"""How long the first read waits for a file that is being replaced."""
_RETRY_S = 0.05
_TOKEN = re.compile(r"[A-Za-z0-9._~+/-]+=*")  # RFC 6750, section 2.1
_last_tokens: dict[str, str] = {}
"""The last token of each file. Copies of the settings share it."""


def read_token(path: str) -> str:
    """Return the file's token, or its previous one while it has none. Raises ConfigError if it never had one."""
    deadline_s = time.monotonic() + FIRST_READ_S
    while True:
        try:
            _last_tokens[path] = _read(os.path.expanduser(path))
        except (OSError, ValueError) as error:
            if path not in _last_tokens and time.monotonic() >= deadline_s:
                raise ConfigError(
                    f"cannot read a token from {path}",
                    cause=error.strerror if isinstance(error, OSError) else str(error),
                    hint="write the access token, and nothing else, to that file",
                ) from error
        if path in _last_tokens:
            return _last_tokens[path]
        time.sleep(_RETRY_S)


def _read(path: str) -> str:
    if not stat.S_ISREG(os.stat(path).st_mode):  # a pipe would block, and cannot be read again
        raise ValueError("it is not a regular file")
    with open(path, "rb") as file:
        data = file.read(FILE_BYTES_MAX + 1)
    if len(data) > FILE_BYTES_MAX:
        raise ValueError(f"the file is larger than {FILE_BYTES_MAX} bytes")
    token = decode_text(data, "replace").strip()
    if not token:
        raise ValueError("the file is empty")
    if not _TOKEN.fullmatch(token):
        raise ValueError("the file has characters that no token has, such as quotes, spaces or a second line")
    return token
