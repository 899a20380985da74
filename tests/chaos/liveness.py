"""A background probe that checks that a broker keeps responding during a test."""

import threading
import time

from engine.wire.api_keys import ApiKey
from tests.support.clients.raw_kafka import RawKafka

TIMEOUT_SECONDS = 30.0
"""A broker that does not answer within this time is considered hung."""


class LivenessProbe:
    """A liveness probe that sends ApiVersions in a loop and records the response times."""

    def __init__(self, bootstrap: str) -> None:
        self.raw = RawKafka(bootstrap, "watch", seconds=TIMEOUT_SECONDS)
        self.waits: list[float] = []
        self.failure: BaseException | None = None
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._run)

    def _run(self) -> None:
        try:
            while not self._stop.is_set():
                start = time.monotonic()
                self.raw.ask(ApiKey.API_VERSIONS, 0, {})
                self.waits.append(time.monotonic() - start)
                time.sleep(0.05)
        except BaseException as error:
            self.failure = error

    def __enter__(self) -> LivenessProbe:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._thread.join(TIMEOUT_SECONDS + 5)
        self.raw.close()

    def check(self) -> None:
        """Assert that every probe got a response."""
        assert self.failure is None, f"the broker hangs: {self.failure!r}"
