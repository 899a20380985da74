"""Many Kafka clients that connect with TLS and authenticate with SCRAM-SHA-256 at the same time.

To stay cheap, the generator salts the password once and verifies no certificate.
"""

import base64
import hashlib
import hmac
import secrets
import selectors
import socket
import ssl
import struct
import time
from collections import Counter
from collections.abc import Generator
from contextlib import ExitStack
from dataclasses import dataclass, field
from functools import cache

from engine.wire.api_keys import ApiKey

MECHANISM = b"SCRAM-SHA-256"
STARTS_MAX = 200
"""Handshakes to start before serving those in progress, which the broker closes if their client stalls."""


@dataclass
class Storm:
    """The outcome of a storm: the number of admitted clients, the others by error, and the duration."""

    admitted: int = 0
    failures: Counter[str] = field(default_factory=Counter)
    seconds: float = 0.0


def login_storm(
    address: tuple[str, int], user: str, password: str, clients: int = 2_000, timeout_s: float = 60.0
) -> Storm:
    """Connect all clients at once, without retries, and keep them connected until the last one has finished.

    Blocks, and needs a file descriptor for each client.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    storm, began = Storm(), time.monotonic()
    with ExitStack() as sockets, selectors.DefaultSelector() as selector:
        for _ in range(clients):
            sock = sockets.enter_context(socket.socket())
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            sock.settimeout(0)
            sock.connect_ex(address)
            selector.register(
                sock.fileno(), selectors.EVENT_WRITE, _login(sock, context, sockets, user, password)
            )
        while selector.get_map() and (left_s := began + timeout_s - time.monotonic()) > 0:
            ready = [key for key, _ in selector.select(left_s)]
            in_progress = [key for key in ready if key.events == selectors.EVENT_READ]
            connected = [key for key in ready if key.events == selectors.EVENT_WRITE]
            for key in in_progress + connected[:STARTS_MAX]:
                try:
                    next(key.data)
                except StopIteration:
                    storm.admitted += 1
                    selector.unregister(key.fd)
                except OSError as error:
                    storm.failures[repr(error)] += 1
                    selector.unregister(key.fd)
                else:
                    selector.modify(key.fd, selectors.EVENT_READ, key.data)
        storm.failures.update("timeout" for _ in selector.get_map())
        storm.seconds = time.monotonic() - began
    return storm


def _login(
    plain: socket.socket, context: ssl.SSLContext, sockets: ExitStack, user: str, password: str
) -> Generator[None]:
    """Authenticate one client, and yield whenever it waits for the broker."""
    plain.getpeername()  # raises if the connection failed
    sock = sockets.enter_context(context.wrap_socket(plain, do_handshake_on_connect=False))
    while True:
        try:
            sock.do_handshake()
            break
        except ssl.SSLWantReadError:
            yield
    yield from _request(sock, ApiKey.SASL_HANDSHAKE, 1, len(MECHANISM).to_bytes(2) + MECHANISM)
    first = f"n={user},r={secrets.token_hex(12)}"
    challenge = yield from _authenticate(sock, f"n,,{first}")
    fields = dict(part.split("=", 1) for part in challenge.split(","))
    key = _client_key(password, fields["s"], int(fields["i"]))
    final = f"c=biws,r={fields['r']}"
    signature = hmac.digest(hashlib.sha256(key).digest(), f"{first},{challenge},{final}".encode(), "sha256")
    proof = (int.from_bytes(key) ^ int.from_bytes(signature)).to_bytes(len(key))
    yield from _authenticate(sock, f"{final},p={base64.b64encode(proof).decode()}")


@cache
def _client_key(password: str, salt: str, iterations: int) -> bytes:
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), base64.b64decode(salt), iterations)
    return hmac.digest(salted, b"Client Key", "sha256")


def _authenticate(sock: ssl.SSLSocket, message: str) -> Generator[None, None, str]:
    data = message.encode()
    body = yield from _request(sock, ApiKey.SASL_AUTHENTICATE, 0, len(data).to_bytes(4) + data)
    error_message_bytes = max(int.from_bytes(body[:2], signed=True), 0)
    return body[2 + error_message_bytes + 4 :].decode()


def _request(sock: ssl.SSLSocket, api: ApiKey, version: int, body: bytes) -> Generator[None, None, bytes]:
    """Send a request, and return the part of its response after the error code."""
    request = struct.pack(">hhih5s", api, version, 0, 5, b"storm") + body
    sock.sendall(len(request).to_bytes(4) + request)
    response = b""
    while len(response) < 4 + int.from_bytes(response[:4]):
        yield
        try:
            received = sock.recv(16_384)
        except ssl.SSLWantReadError:
            continue
        if not received:
            raise ConnectionResetError("the broker closed the connection")
        response += received
    if code := int.from_bytes(response[8:10]):
        raise PermissionError(f"{api.name} failed with error {code}")
    return response[10:]
