"""Routing of paths with percent-encoded slashes: ``/topics/a%2Fb`` has two segments, not three."""

from typing import TYPE_CHECKING
from urllib.parse import unquote

if TYPE_CHECKING:
    from starlette.types import Scope

SLASH = "\0"
"""Placeholder for a slash inside a segment during routing."""
COPIES = "engine.copies"
"""Scope key of a list of the scope's copies, in which outer middleware finds the route and the user."""


def decoded_segments(scope: Scope) -> list[str]:
    """Split the path, then decode each segment. Raises `ValueError` for invalid UTF-8 or a null byte."""
    raw = (scope.get("raw_path") or scope["path"].encode()).partition(b"?")[0]
    try:
        segments = [unquote(segment.decode(), errors="strict") for segment in raw.strip(b"/").split(b"/")]
    except UnicodeDecodeError:
        raise ValueError("the path is not percent-encoded UTF-8") from None
    if any("\0" in segment for segment in segments):
        raise ValueError("the path contains a null byte")
    return [segment.replace("/", SLASH) for segment in segments]


def with_segments(scope: Scope, segments: list[str]) -> Scope:
    """Return a copy of the scope whose path consists of `segments`."""
    return with_path({**scope, "raw_path": None}, "/" + "/".join(segments))


def with_path(scope: Scope, path: str) -> Scope:
    """Return a copy of the scope that is routed by `path`."""
    copy = {**scope, "path": path}
    if COPIES in scope:
        scope[COPIES].append(copy)
    return copy
