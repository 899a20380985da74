"""SASL GSSAPI authentication (RFC 4752): Kerberos tickets, verified by the system library through `gssapi`.

That package is optional, because it must be compiled. The library reads files, so its calls run in threads.

    client                          broker
    ticket                    →
                              ←     response; repeated until the context is established
    (empty)                   →
                              ←     offered security layers, wrapped: none
    chosen layer, wrapped     →     done
"""

import asyncio
import os
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from engine.config.extras import how_to_install
from engine.config.kerberos_names import KerberosName
from engine.config.name_rules import KERBEROS
from engine.security.errors import LoginFailed

if TYPE_CHECKING:
    import gssapi

    from engine.security.mapped_names import MappedNames

MESSAGE_BYTES_MAX = 64 * 1024
"""Large, because the tickets of users in many groups are long."""
NO_PROTECTION = 1
"""The only security layer offered; TLS protects the connection instead."""


@dataclass(frozen=True, slots=True, kw_only=True)
class KerberosSettings:
    """The properties that begin with ``sasl_kerberos_``."""

    service: str
    """The first part of the broker's own principal, ``SERVICE/HOST@REALM``."""
    keytab: str
    config: str
    rules: tuple[str, ...]
    """The principal mapping rules, in the syntax of `KerberosRule`."""


class KerberosLogin:
    """The `SaslExchange` of the GSSAPI mechanism."""

    mechanism = "GSSAPI"
    expires_at_s = None

    def __init__(self, settings: KerberosSettings, names: MappedNames) -> None:
        self.user = ""
        self.done = False
        self._settings = settings
        self._names = names
        self._context: gssapi.SecurityContext | None = None
        self._offered = False

    async def step(self, message: bytes) -> bytes:
        """Process a client message and return the response. Raises `LoginFailed`."""
        if len(message) > MESSAGE_BYTES_MAX:
            raise LoginFailed(f"the message has {len(message)} bytes, more than {MESSAGE_BYTES_MAX}")
        try:
            response, chosen = await asyncio.to_thread(self._step, message)
        except ImportError:
            raise LoginFailed(f"this broker lacks the package gssapi: {how_to_install('kerberos')}") from None
        if chosen is not None:
            await self._finish(self._context, chosen)
        return response

    def _step(self, message: bytes) -> tuple[bytes, bytes | None]:
        """Return the next response and, in the last step, the client's security layer choice."""
        from gssapi.raw.misc import GSSError

        try:
            if self._context is None:
                self._context = _new_context(self._settings)
            context: Any = self._context
            if not context.complete:
                response = context.step(message)
                if response or not context.complete:
                    return response or b"", None
                message = b""
            if self._offered:
                return b"", context.unwrap(message).message
            if message:
                raise LoginFailed("the client sent more data after the ticket was accepted")
            self._offered = True
            offer: bytes = context.wrap(bytes((NO_PROTECTION, 0, 0, 0)), False).message  # noqa: FBT003  # gssapi's signature
            return offer, None
        except GSSError as error:
            raise LoginFailed(f"the ticket is not valid: {' '.join(str(error).split())[:300]}") from None

    async def _finish(self, context: Any, chosen: bytes) -> None:  # noqa: ANN401 — gssapi has no types
        name, own = str(context.initiator_name), str(context.target_name)
        user = await self._names.user(f"{name}\n{own}")
        if user is None:
            raise LoginFailed(f"no rule of {KERBEROS} maps {name} to a user")
        self.user = user
        if len(chosen) < 4 or chosen[0] != NO_PROTECTION:
            raise LoginFailed("the client requested a security layer that was not offered")
        # kafka-python and aiokafka send the broker's service name as the authorization identity.
        service = "@".join(KerberosName.parse(own).parts)
        if chosen[4:].decode("utf-8", "replace") not in {"", user, name, service}:
            raise LoginFailed("the client asks to act as another user")
        self.done = True


def _new_context(settings: KerberosSettings) -> gssapi.SecurityContext:
    """Create an acceptor context for one client. Raises `GSSError`, also for an unreadable keytab."""
    import gssapi

    os.environ["KRB5_CONFIG"] = settings.config
    name = gssapi.Name(settings.service, gssapi.NameType.hostbased_service)
    mechanisms = [gssapi.MechType.kerberos]
    own = gssapi.Credentials(name=name, usage="accept", mechs=mechanisms, store={"keytab": settings.keytab})
    return gssapi.SecurityContext(creds=own, usage="accept")
