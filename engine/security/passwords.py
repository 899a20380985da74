"""Verifies the plaintext passwords of SASL PLAIN and HTTP Basic, and caches the results.

Salting a password takes milliseconds of CPU. It runs in a thread, one at a time, which limits the load that
unauthenticated clients can cause. Addresses that send wrong passwords are throttled.
"""

import asyncio
import hmac
import secrets
import time
from collections import Counter
from collections.abc import Callable
from ipaddress import IPv6Address, ip_address

from engine.base.bounded import BoundedDict
from engine.base.rates import TokenBucket
from engine.security.errors import LoginPostponed
from engine.security.scram import HASHES, FindCredential, ScramCredential, password_matches

VERIFIED_MAX = 1_000
REJECTED_MAX = 1_000
"""Size of the cache of wrong passwords."""
CHECKS_WAITING_MAX = 1_000
CHECKS_WAITING_PER_ADDRESS_MAX = 100
"""Keeps one host that guesses passwords from filling the queue."""
FAILURES_MAX = 20
"""The burst of wrong passwords allowed per address."""
FAILURES_PER_SECOND = 1.0
"""The sustained rate of wrong passwords allowed per address."""
ADDRESSES_MAX = 10_000
"""Maximum number of tracked addresses; the one with the oldest failure is evicted first."""


class FailureRateLimiter:
    """Rate-limits wrong passwords by client address, so that guessing costs the broker almost nothing."""

    def __init__(self, clock: Callable[[], float]) -> None:
        """`clock` returns monotonic time in seconds."""
        self._clock = clock
        self._buckets: dict[str, TokenBucket] = {}

    def __len__(self) -> int:
        """Return the number of tracked addresses."""
        return len(self._buckets)

    def check(self, address: str) -> None:
        """Raise `LoginPostponed` if the address has exceeded its limit."""
        bucket = self._buckets.get(_network(address))
        if bucket is not None and bucket.take(0, self._clock()) > 0:
            raise LoginPostponed(f"{address} has sent too many wrong passwords")

    def add(self, address: str) -> None:
        """Count a wrong password from this address."""
        now, network = self._clock(), _network(address)
        bucket = self._buckets.pop(network, None)
        if bucket is None:  # the attempt that takes the bucket below zero is still checked
            bucket = TokenBucket(FAILURES_PER_SECOND, FAILURES_MAX - 1, FAILURES_MAX, now)
        bucket.take(1, now)
        self._buckets[network] = bucket  # reinserted, to keep the most recent last
        oldest = next(iter(self._buckets))
        if len(self._buckets) > ADDRESSES_MAX or self._buckets[oldest].is_full(now):
            del self._buckets[oldest]


def _network(address: str) -> str:
    """Return the rate limit key of an address: its /64 prefix for IPv6, because one host can use all of it."""
    try:
        parsed = ip_address(address)
    except ValueError:
        return address
    return (
        str(int(parsed) >> 64) if isinstance(parsed, IPv6Address) and parsed.ipv4_mapped is None else address
    )


class PasswordChecks:
    """Salts passwords in a thread, one at a time, with a bounded queue."""

    def __init__(self) -> None:
        self._lock = asyncio.Semaphore(1)
        self._waiting: Counter[str] = Counter()

    async def verify_password(
        self, credentials: list[ScramCredential], password: str, address: str = ""
    ) -> bool:
        """Return whether the password matches any of the credentials; all are always tried. Raises
        `LoginPostponed`.

        `address` is the client's, or empty if unknown.
        """
        waiting = self._waiting
        if waiting.total() >= CHECKS_WAITING_MAX or waiting[address] >= CHECKS_WAITING_PER_ADDRESS_MAX:
            raise LoginPostponed(
                f"{waiting[address]} passwords from {address or 'clients'} are waiting to be checked"
            )
        waiting[address] += 1
        try:
            async with self._lock:
                matches = await asyncio.to_thread(
                    lambda: [password_matches(credential, password) for credential in credentials]
                )
        finally:
            waiting[address] -= 1
            if not waiting[address]:
                del waiting[address]
        return any(matches)


class PasswordCache:
    """Verifies passwords against the stored credentials, and caches both correct and wrong ones.

    A cache entry is an HMAC of the user name, the password and the stored keys. Changing the password or
    deleting the user therefore takes effect immediately, without invalidation.
    """

    def __init__(
        self,
        find: FindCredential,
        exists: Callable[[str], bool],
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._rate_limiter = FailureRateLimiter(clock)
        self._find = find
        self._exists = exists
        self._checks = PasswordChecks()
        self._key = secrets.token_bytes(32)
        self._verified: dict[bytes, None] = BoundedDict(VERIFIED_MAX)
        self._rejected: dict[bytes, None] = BoundedDict(REJECTED_MAX)
        """Cached wrong passwords. Clients with an outdated password repeat it; that is not guessing, and must
        not lock out other clients at the same address.
        """

    async def verify_password(self, user: str, password: str, address: str = "") -> bool:
        """Return whether this is the user's password; an unknown user takes equally long. Raises
        `LoginPostponed`.

        `address` is the client's, or empty if unknown.
        """
        credentials = self._credentials(user)
        cache_key = self._cache_key(credentials, user, password)
        if cache_key in self._rejected:
            return False
        if cache_key not in self._verified:
            self._rate_limiter.check(address)
            if not await self._checks.verify_password(credentials, password, address):
                if cache_key not in self._rejected:  # several clients may have sent it at once
                    self._rate_limiter.add(address)
                    self._rejected[cache_key] = None
                return False
            self._verified[cache_key] = None
        # The password may have been changed, or the user deleted, during the check.
        return self._exists(user) and self._credentials(user) == credentials

    def _credentials(self, user: str) -> list[ScramCredential]:
        return [self._find(user, mechanism) for mechanism in HASHES]

    def _cache_key(self, credentials: list[ScramCredential], user: str, password: str) -> bytes:
        parts = [*(credential.stored_key for credential in credentials), user.encode(), password.encode()]
        return hmac.digest(
            self._key, b"".join(len(part).to_bytes(4, "big") + part for part in parts), "sha256"
        )
