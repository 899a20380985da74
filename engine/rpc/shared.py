"""State shared by all links of a shard: limits, the receive buffer, deferred flushes and periodic liveness checks."""

import asyncio
import mmap
import random
from typing import TYPE_CHECKING

from engine.rpc.config import RpcConfig
from engine.rpc.hello import VERSION_MAX
from engine.rpc.pacing import HandshakePacer
from engine.rpc.secret import Secrets
from engine.rpc.tls import RpcTls

if TYPE_CHECKING:
    from engine.rpc.link import Link

RECEIVE_BUFFER_BYTES = 256 * 1024
_CHECK_S = 0.25


class FrameBudget:
    """The memory budget for large, partially received frames of all links, with a queue of waiting links."""

    __slots__ = ("_bytes_max", "_used", "_waiting")

    def __init__(self, bytes_max: int) -> None:
        self._bytes_max = bytes_max
        self._used = 0
        self._waiting: dict[Link, None] = {}

    def take(self, link: Link, size: int) -> bool:
        """Reserve `size` bytes for a frame. On False, `Link.retry_admission` is called when the link should
        retry.

        A frame larger than the whole budget is admitted when no other frame holds memory.
        """
        if self._used and self._used + size > self._bytes_max:
            self._waiting[link] = None
            return False
        self._used += size
        return True

    def release_bytes(self, size: int) -> None:
        """Release the memory of a completed or abandoned frame, and wake the waiting links."""
        self._used -= size
        if self._waiting:
            waiting, self._waiting = self._waiting, {}
            for link in waiting:
                asyncio.get_running_loop().call_soon(link.retry_admission)

    def forget(self, link: Link) -> None:
        self._waiting.pop(link, None)


class RpcShared:
    """The state shared by a shard's links. Event loop thread only."""

    __slots__ = (
        "_check_timer",
        "_checked_at",
        "_dirty",
        "config",
        "cut",
        "first_attempts",
        "frames",
        "jitter",
        "links",
        "loop",
        "receive_view",
        "retries",
        "secrets",
        "tls",
        "version_max",
        "watched",
    )

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        config: RpcConfig,
        jitter: random.Random | None = None,
        version_max: int = VERSION_MAX,
    ) -> None:
        self.loop = loop
        self.config = config
        self.jitter = jitter or random.Random()
        # Unlike a bytearray, a mapping occupies memory only as far as it has been filled.
        self.receive_view = memoryview(mmap.mmap(-1, RECEIVE_BUFFER_BYTES, mmap.MAP_PRIVATE))
        """One buffer serves all links, because the event loop fills and delivers it in a single step."""
        self.links: set[Link] = set()
        self.watched: set[Link] = set()
        """The links that await a sign of life. The others cost no periodic work."""
        self.first_attempts = HandshakePacer()
        self.retries = HandshakePacer()
        """Peers whose last attempt failed queue separately, so that they do not delay the others."""
        self.frames = FrameBudget(config.frames_bytes_max)
        self.secrets = Secrets()
        """The secrets used to authenticate in both directions."""
        self.tls = RpcTls()
        self.version_max = version_max
        """The highest supported protocol version."""
        self.cut: frozenset[int] = frozenset()
        """The ids of the nodes that an injected network partition makes unreachable; see `RpcNetwork.cut_off`."""
        self._dirty: list[Link] = []
        self._checked_at = loop.time()
        self._check_timer: asyncio.TimerHandle | None = None

    def start(self) -> None:
        """Start the periodic liveness checks."""
        self._checked_at = self.loop.time()
        self._check_timer = self.loop.call_later(_CHECK_S, self._check)

    def stop(self) -> None:
        """Stop the periodic liveness checks."""
        if self._check_timer is not None:
            self._check_timer.cancel()
            self._check_timer = None

    def flush_soon(self, link: Link) -> None:
        """Flush `link` at the end of this event loop iteration."""
        if not self._dirty:
            self.loop.call_soon(self._flush_all)
        self._dirty.append(link)

    def _flush_all(self) -> None:
        dirty, self._dirty = self._dirty, []
        for link in dirty:
            link.flush()

    def _check(self) -> None:
        now = self.loop.time()
        if now - self._checked_at > 4 * _CHECK_S:
            # This process was stalled, so data that peers sent meanwhile is still unread. Do not time them out.
            for link in self.watched:
                link.excuse_silence(now)
        self._checked_at = now
        for link in tuple(self.watched):
            link.check(now)
        self._check_timer = self.loop.call_later(_CHECK_S, self._check)
