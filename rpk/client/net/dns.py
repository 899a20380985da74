"""DNS lookups with a timeout. The resolver may take half a minute, and socket timeouts do not apply to it."""

import socket
import threading
from collections.abc import Sequence


class LookupTimedOut(OSError):
    """No name server responded in time."""


def look_up(host: str, port: int, timeout_s: float) -> Sequence[str]:
    """Return a host's IP addresses in the order to try them. Raises `socket.gaierror` or LookupTimedOut.

    An IP address is returned unchanged. A lookup that times out is abandoned in its thread.
    """
    if is_address(host):
        return (host,)
    outcome: list[Sequence[str] | OSError] = []

    def resolve() -> None:
        try:
            entries = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
            outcome.append(tuple(dict.fromkeys(str(sockaddr[0]) for *_, sockaddr in entries)))
        except OSError as error:
            outcome.append(error)
        except UnicodeError as error:  # a label too long, or empty
            outcome.append(socket.gaierror(socket.EAI_NONAME, f"not a host name: {error}"))

    thread = threading.Thread(target=resolve, name="dns", daemon=True)
    thread.start()
    thread.join(timeout_s)
    if not outcome:
        raise LookupTimedOut(f"no response within {timeout_s:.2g}s")
    (result,) = outcome
    if isinstance(result, OSError):
        raise result
    return result


def is_address(host: str) -> bool:
    """Return whether `host` is an IPv4 or IPv6 address, optionally with a scope id."""
    for family in (socket.AF_INET, socket.AF_INET6):
        try:
            socket.inet_pton(family, host.partition("%")[0])
        except OSError, ValueError:
            continue
        return True
    return False
