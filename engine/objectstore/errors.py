"""Errors of object storage.

OperatingError
└── TieredError
    ├── StoreError         the request failed or timed out; it can be retried later
    │   ├── ObjectMissing  the object does not exist
    │   ├── TakenOver      the topic's objects now belong to another cluster
    │   └── BucketUnusable a setting or package is missing or wrong; retrying does not help
    └── ManifestError      a manifest is invalid, or was written by a newer release
"""

from engine.base.errors import OperatingError


class TieredError(OperatingError):
    """The base class of object storage errors."""


class StoreError(TieredError):
    """The request to the object store failed, after the library's own retries."""

    def __init__(self, message: str = "", *, status: int = 0, code: str = "") -> None:
        """`status` and `code` are those of the store's response, if it sent one."""
        super().__init__(message)
        self.status = status
        self.code = code


class ConditionalWriteUnsupported(StoreError):
    """The store cannot write an object only if it is absent."""


class ObjectMissing(StoreError):
    """The requested object does not exist."""


class TakenOver(StoreError):
    """Another cluster has taken over the topic, so this one must not modify its objects."""


class BucketUnusable(StoreError):
    """A setting or a missing package prevents opening the bucket."""


class ManifestError(TieredError):
    """The bytes are not a manifest that this release can read."""
