"""Password generation, and reading of passwords from a file or stdin to keep them off the command line."""

from typing import TextIO

from rpk.config.run import Run
from rpk.out.decoding import HEAD_BYTES, encoding_of
from rpk.out.errors import UsageError
from rpk.system import files

NEW_CHARS = 30


def new_password() -> str:
    """Return a random alphanumeric password."""
    import secrets
    import string

    return "".join(secrets.choice(string.ascii_letters + string.digits) for _ in range(NEW_CHARS))


def read_password(run: Run, path: str | None, *, from_stdin: bool) -> str | None:
    """Return the password of `--password-file` or `--password-stdin` (one line), or None when neither is given."""
    if path is not None and from_stdin:
        raise UsageError("--password-file and --password-stdin are mutually exclusive")
    if path is not None:
        source, text = path, files.read_required(path)
    elif from_stdin:
        source, text = "standard input", _first_line(run.out.stdin)
    else:
        return None
    lines = [(at, line) for at, line in enumerate(files.require_unicode(text, source).split("\n"), 1) if line]
    lines = [(at, line) for at, line in lines if line.strip()] or lines[:1]
    if not lines:
        raise UsageError("the password is empty")
    if len(lines) > 1:
        raise UsageError(
            f"{source}:{lines[1][0]}: unexpected second line", hint="keep only the password in the file"
        )
    at, password = lines[0]
    if password != password.strip():
        run.out.warning(f"{source}:{at}: leading or trailing whitespace is treated as part of the password")
    return password


def _first_line(stdin: TextIO) -> str:
    """Read only the first line, leaving the rest of stdin for prompts."""
    data = stdin.buffer.readline()
    # In other encodings, the byte 0x0A is only part of a character, so the line may be too short to show the encoding.
    if encoding_of(data.ljust(HEAD_BYTES)) != "utf-8":
        data += stdin.buffer.read()
    return files.decode(data, "standard input").partition("\n")[0]
