"""The worker's blocking client of the Schema Registry, which its broker serves in the middle of a request.

During an outage the broker ends the worker instead of responding, so code cannot mistake it for a bad record.
"""

import json
import re
import time
from collections.abc import Callable
from typing import Any

from engine.base.frames import Channel

CACHE_S = 30.0
"""The delay with which a transform sees a new schema version or ACL."""
CACHED_MAX = 100
SCHEMA_TYPES = ("AVRO", "PROTOBUF", "JSON")
"""In the order of their numbers in Redpanda's SDKs."""
_CODEC_IMPORT = re.compile(rb"rpk[-_]transform(?:[./]|\s+import\b[\w\s,(]{0,200}?)schemas\b")


class Registry:
    """Looks up and registers schemas."""

    def __init__(self, channel: Channel, clock: Callable[[], float], source: bytes) -> None:
        """Call this before entering the sandbox, which hides the libraries of the codecs."""
        self._channel = channel
        self._clock = clock
        self._waited_s = 0.0
        self._paused_at: float | None = None
        self._cache: dict[str, dict[str, Any]] = {}
        self._expires_s = 0.0
        if _CODEC_IMPORT.search(source):
            from engine.transforms.worker.schema_codecs import SchemaCodecs
            from rpk_transform import schemas

            self.codecs = schemas.codecs = SchemaCodecs(self.request)

    def clock(self) -> float:
        """Return the time for the code's limit, which excludes waiting for the registry."""
        paused_at = self._paused_at
        return self._clock() - self._waited_s if paused_at is None else paused_at

    def request(self, **fields: object) -> dict[str, Any]:
        """Return a schema; `engine.registry.for_transforms` defines the fields. Raises ValueError."""
        if (now := time.monotonic()) > self._expires_s or len(self._cache) > CACHED_MAX:
            self._cache, self._expires_s = {}, now + CACHE_S
        key = repr(fields)
        if key not in self._cache:
            paused_at = self._paused_at = self.clock()
            self._channel.send("registry", [json.dumps(fields).encode()])
            response = json.loads(bytes(self._channel.receive()[1]))
            self._waited_s, self._paused_at = self._clock() - paused_at, None
            if "error" in response:
                raise ValueError(response["error"])
            if "text" in fields:
                self._cache.clear()  # the subject has a new latest version
            self._cache[key] = response
        return self._cache[key]
