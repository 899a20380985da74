"""Authentication by client certificate, on listeners with `authentication_method: mtls_identity`.

The TLS handshake has already verified the certificate. Reading is paused until the configured rules
(`engine.security.mapped_names`) have mapped its subject to a user. If no rule matches, the client is
disconnected.
"""

import asyncio
import logging
from dataclasses import replace
from typing import TYPE_CHECKING

from engine.kafka.conditions.access import LOGIN_FAILED
from engine.net.conditions import CloseReason
from engine.security.certificates import subject_of
from engine.security.session import Principal

if TYPE_CHECKING:
    from engine.kafka.connection import KafkaConnection
    from engine.security.mapped_names import MappedNames

logger = logging.getLogger("engine.kafka")

MECHANISM = "CERTIFICATE"
"""The mechanism name in the audit log."""
SECONDS_MAX = 30.0
"""Timeout for mapping the subject to a user, after which the client is disconnected."""


def identify(connection: KafkaConnection, users: MappedNames, certificate: bytes | None) -> None:
    """Pause reading from a new connection until the client's DER certificate has been mapped to a user."""
    connection.require_login()  # serve no requests even if reading resumes early
    connection.pause_reading_for(SECONDS_MAX + 1)
    services = connection.services
    task = services.loop.create_task(_identify(connection, users, certificate))
    services.tasks.add(task)
    task.add_done_callback(services.tasks.discard)


def _audit_login(connection: KafkaConnection, user: str, error: str) -> None:
    """Report the authentication result to the audit log, if it records logins."""
    logins = connection.services.logins
    if logins is not None and logins.on_login is not None:
        logins.on_login(connection, user, MECHANISM, error)


async def _identify(connection: KafkaConnection, users: MappedNames, certificate: bytes | None) -> None:
    if not certificate:
        connection.close_for("the listener requires a client certificate, and none was presented")
        return
    try:
        async with asyncio.timeout(SECONDS_MAX):
            # In a thread, because the first call imports the X.509 library.
            subject = await asyncio.to_thread(subject_of, certificate)
            user = await users.user(subject)
    except TimeoutError:
        connection.close_for(f"kafka_mtls_principal_mapping_rules were not applied within {SECONDS_MAX:g} s")
        return
    if user is None:
        reason = f"no rule of kafka_mtls_principal_mapping_rules maps {subject[:300]!r} to a user"
        _audit_login(connection, subject, reason)
        if (logins := connection.services.logins) is not None:
            fix = "use another certificate, or add a rule to the cluster property kafka_mtls_principal_mapping_rules"
            logins.report(LOGIN_FAILED, connection, reason, fix=fix)
        connection.close_for(CloseReason(reason, None))
        return
    _audit_login(connection, user, "")
    connection.replace_session(replace(connection.session, principal=Principal("User", user)))
    connection.login_completed()
    connection.resume_reading_now()
