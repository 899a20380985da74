"""SASL for the in-process engine and its raw client."""

import asyncio

from engine.controller.tables.users import CredentialSet
from engine.kafka.dispatch import DispatchTable
from engine.kafka.handlers import sasl_authenticate, sasl_handshake
from engine.kafka.login import LoginRules, Logins
from engine.security.scram import derive_credential, salted_password
from engine.wire.api_keys import ApiKey
from tests.support.clients.scram_client import Scram, plain

RULES = LoginRules(listeners=frozenset({"internal"}), mechanisms=("SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN"))
DISCONNECT_ERRORS = (asyncio.IncompleteReadError, ConnectionError)


def user(name, mechanism="SCRAM-SHA-256", password="secret"):
    salted = salted_password(mechanism, password, b"salt", 4096)
    return CredentialSet(user=name, credential=derive_credential(mechanism, salted, b"salt", 4096))


async def authenticate(client, message):
    return await client.request(ApiKey.SASL_AUTHENTICATE, 2, {"auth_bytes": message})


async def log_in(client, name="alice", password="secret", mechanism="SCRAM-SHA-256"):
    """Run a SASL exchange and return its last response."""
    response = await client.request(ApiKey.SASL_HANDSHAKE, 1, {"mechanism": mechanism})
    assert response.error_code == 0
    if mechanism == "PLAIN":
        return await authenticate(client, plain(name, password))
    exchange = Scram(mechanism, name, password, "nonce")
    response = await authenticate(client, exchange.first())
    if response.error_code:
        return response
    response = await authenticate(client, exchange.final(bytes(response.auth_bytes)))
    if not response.error_code:
        exchange.verify(bytes(response.auth_bytes))
    return response


async def is_served(client):
    try:
        await client.request(ApiKey.METADATA, 12, {"topics": []})
    except DISCONNECT_ERRORS:
        return False
    return True


def require_sasl(engine, users, rules=RULES):
    """Make the engine authenticate clients against `users()`, and return its `Logins`."""
    services = engine.services
    services.logins = Logins(users=users, rules=rules)
    services.dispatch = DispatchTable([*services.dispatch.apis, sasl_handshake.API, sasl_authenticate.API])
    return services.logins
