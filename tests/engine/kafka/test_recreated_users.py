"""A session ends with its account or password, however the broker learns of the change."""

import asyncio
from dataclasses import replace

import pytest

from engine.base.clock import ManualClock
from engine.controller.decisions.commands import AlterUsers, UserChange
from engine.controller.decisions.users import decide_users
from engine.controller.tables import snapshot
from engine.controller.tables.state import CODEC, ClusterState
from engine.controller.tables.users import CredentialSet
from engine.proxy.sessions import Sessions
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode
from tests.engine.kafka.sasl import authenticate, is_served, log_in, require_sasl, user
from tests.support.clients.scram_client import Scram


def cluster_state(*, has_account_id=True):
    """Accounts that were created before cluster version 27 have no ID."""
    state = ClusterState()
    for record in set_password(ClusterState(), "secret"):
        is_stripped = isinstance(record, CredentialSet) and not has_account_id
        state.replay(replace(record, account_id="") if is_stripped else record)
    return state


def set_password(state, password):
    """Create or update alice, or delete her if `password` is None. Return the records."""
    change = UserChange(user="alice", credential=password and user("alice", password=password).credential)
    records = decide_users(state, AlterUsers(changes=(change,), secret=str(password).encode())).records
    for record in records:
        state.replay(record)
    return list(records)


@pytest.mark.parametrize(("has_account_id", "source"), [(False, "log"), (True, "log"), (True, "snapshot")])
@pytest.mark.parametrize(("is_deleted", "password"), [(False, "secret"), (False, "second"), (True, "third")])
def test_sessions_end_with_their_account_or_password(
    with_engine, monkeypatch, has_account_id, source, is_deleted, password
):
    monkeypatch.setattr("engine.kafka.login.OLD_PASSWORD_S", 0)

    async def scenario(engine, connect):
        leader, follower = (cluster_state(has_account_id=has_account_id) for _ in range(2))
        logins = require_sasl(engine, lambda: follower.users)
        client = await connect()
        await log_in(client)
        stream = Sessions(logins, bool, ManualClock()).login("alice", 1, None)
        records = set_password(leader, None) if is_deleted else []
        records += set_password(leader, password)
        for record in records if source == "log" else snapshot.parts_of(leader.snapshot(), CODEC):
            follower.replay(CODEC.decode(*CODEC.encode(record)))
        logins.users_changed(list(engine.server.connections))
        await asyncio.sleep(0.01)  # a later timer than the one that closes the connection
        assert await is_served(client) == (password == "secret")
        assert ("deleted" in stream.revocation(), bool(stream.revocation())) == (
            is_deleted,
            password != "secret",
        )

    with_engine(scenario)


@pytest.mark.parametrize("is_deleted", [False, True])
def test_exchange_that_began_with_the_old_password_fails(with_engine, is_deleted):
    async def scenario(engine, connect):
        state = cluster_state()
        require_sasl(engine, lambda: state.users)
        client, exchange = await connect(), Scram("SCRAM-SHA-256", "alice", "secret", "nonce")
        await client.request(ApiKey.SASL_HANDSHAKE, 1, {"mechanism": "SCRAM-SHA-256"})
        challenge = await authenticate(client, exchange.first())
        if is_deleted:
            set_password(state, None)
        set_password(state, "second")
        response = await authenticate(client, exchange.final(bytes(challenge.auth_bytes)))
        assert response.error_code == ErrorCode.SASL_AUTHENTICATION_FAILED

    with_engine(scenario)
