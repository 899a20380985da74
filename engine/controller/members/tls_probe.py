"""Detects a seed server that speaks TLS, which a broker without a certificate cannot tell from one that is down."""

import asyncio
import ssl
from contextlib import closing, suppress

from engine.controller.members.membership import HostPort

TIMEOUT_S = 1.0
_RECORD_STARTS = (b"\x16\x03", b"\x15\x03")
"""A handshake or alert record (RFC 8446 section 5.1)."""


async def speaks_tls(address: HostPort) -> bool:
    """Whether the listener responds to a ClientHello with a TLS record. The handshake is not completed."""
    hello = ssl.MemoryBIO()
    with suppress(ssl.SSLWantReadError):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.wrap_bio(ssl.MemoryBIO(), hello, server_hostname="broker").do_handshake()
    try:
        async with asyncio.timeout(TIMEOUT_S):
            reader, writer = await asyncio.open_connection(*address)
            with closing(writer):
                writer.write(hello.read())
                return await reader.readexactly(2) in _RECORD_STARTS
    except OSError, EOFError:
        return False
