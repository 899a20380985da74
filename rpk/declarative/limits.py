"""The limits of a cluster file, which are checked before it is parsed and its ACL entries are expanded."""

from rpk.config.typed_yaml import Document
from rpk.out.errors import ConfigError, NotFound, OperationFailed
from rpk.system import files

BYTES_MAX = 32 << 20
OBJECTS_MAX = 200_000


def read_document(path: str) -> Document:
    """Read a local cluster file that is within the limits. Raises RpkError."""
    try:
        with open(path, "rb") as file:
            data = file.read(BYTES_MAX + 1)
    except (FileNotFoundError, NotADirectoryError) as error:
        raise NotFound(f"file {path} does not exist") from error
    except OSError as error:
        raise OperationFailed(f"cannot read {path}", cause=error.strerror or str(error)) from error
    return checked_document(path, data)


def checked_document(path: str, data: bytes) -> Document:
    """Return `data` as the cluster file `path`. Raises ConfigError if it is too large."""
    if len(data) > BYTES_MAX:
        raise ConfigError(f"{path} exceeds {BYTES_MAX >> 20} MiB", hint="split it into several files")
    return Document(path, files.decode(data, path))
