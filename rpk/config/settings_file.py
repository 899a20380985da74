"""Writing of rpk.yaml and redpanda.yaml, which are closed to other users once they contain a secret."""

from collections.abc import Callable

from rpk.config import yaml_file
from rpk.config.redact import is_secret_key, secret_values
from rpk.system import files


def write(
    path: str,
    text: str,
    document: object,
    *,
    mode: int = files.PRIVATE_MODE,
    is_secret: Callable[[str], bool] = is_secret_key,
    reading_group: Callable[[], int | None] = lambda: None,
) -> bool:
    """Replace the file with `text`, the YAML of `document`, and return whether it changed.

    mode: that of a new file without secrets. reading_group: returns the group that must be able to read the file.
    Raises NotPrivate instead of adding a secret to a file that cannot be closed.
    """
    secrets = set(secret_values(document, is_secret))
    if secrets:
        try:
            return files.write_text(path, text, group=reading_group())
        except files.NotPrivate:
            # Refusing would not protect a secret that the file already exposes.
            if not secrets <= set(secret_values(yaml_file.read_mapping(path), is_secret)):
                raise
    return files.update_text(path, text, mode=mode)
