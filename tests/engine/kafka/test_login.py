"""SASL on a Kafka listener: limits before authentication, failures, re-authentication and session expiry."""

import asyncio
import struct
from dataclasses import replace
from types import SimpleNamespace

import pytest

from engine.controller.tables.users import CredentialRemoved, Users
from engine.kafka import login
from engine.kafka.dispatch import load_handlers
from engine.kafka.login import FRAME_BYTES_MAX, UNAUTHENTICATED_BYTES_MAX, LoginRules, Logins
from engine.security import passwords
from engine.security.scram import made_up
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode
from tests.engine.kafka.sasl import (
    RULES,
    authenticate,
    is_served,
    log_in,
    require_sasl,
    user,
)
from tests.support.active_conditions import active_conditions
from tests.support.clients.scram_client import Scram, plain
from tests.support.waiting import TIMER_SLACK_S, until

ANY_VERSIONS = {"client_software_name": "x", "client_software_version": "1"}


@pytest.fixture
def sasl_engine(with_engine):
    """Run a scenario on a SASL listener with users alice (SCRAM-SHA-256) and bob (SCRAM-SHA-512)."""

    def run(scenario, rules=RULES):
        users = Users()
        users.replay(user("alice"))
        users.replay(user("bob", "SCRAM-SHA-512"))

        async def main(engine, connect):
            require_sasl(engine, lambda: users, rules)
            engine.users = users
            await scenario(engine, connect)

        with_engine(main)

    return run


@pytest.mark.parametrize(
    ("name", "mechanism"),
    [("alice", "SCRAM-SHA-256"), ("bob", "SCRAM-SHA-512"), ("alice", "PLAIN"), ("bob", "PLAIN")],
)
def test_authenticated_client_is_served(sasl_engine, name, mechanism):
    async def scenario(engine, connect):
        client = await connect()
        assert (await client.request(ApiKey.API_VERSIONS, 3, ANY_VERSIONS)).error_code == 0
        response = await log_in(client, name, mechanism=mechanism)
        assert (response.error_code, response.session_lifetime_ms) == (0, 0)
        assert await is_served(client)
        (connection,) = engine.server.connections
        assert str(connection.session.principal) == f"User:{name}"
        assert connection.session.software_name == "x"

    sasl_engine(scenario)


def test_other_requests_before_authentication_close_the_connection(sasl_engine, monkeypatch):
    monkeypatch.setattr(Logins, "failure_delay_s", lambda _self, _now: 0.001)

    async def scenario(engine, connect):
        reasons = []
        engine.shared.close_log = SimpleNamespace(
            closed=lambda *args: reasons.append(args[-1]), tick=lambda: None
        )
        engine.services.dispatch = load_handlers()
        for api in engine.services.dispatch.apis:
            if api.key in {ApiKey.API_VERSIONS, ApiKey.SASL_HANDSHAKE, ApiKey.SASL_AUTHENTICATE}:
                continue
            for after_handshake in (False, True):
                client = await connect()
                if after_handshake:
                    await client.request(ApiKey.SASL_HANDSHAKE, 1, {"mechanism": "PLAIN"})
                client.writer.write(struct.pack(">ihhih", 30, api.key, api.versions[1], 1, -1) + bytes(20))
                assert await client.reader.read() == b"", api.key
                assert "before authentication, which the listener requires" in reasons.pop()

    sasl_engine(scenario)


def test_unauthenticated_connection_times_out(sasl_engine, monkeypatch):
    monkeypatch.setattr(login, "SECONDS_MAX", 0.0)

    async def scenario(_engine, connect):
        client = await connect()
        assert await client.reader.read() == b""

    sasl_engine(scenario)


def test_frame_size_limit_is_lifted_after_authentication(sasl_engine):
    async def scenario(engine, connect):
        client = await connect()
        client.writer.write(struct.pack(">i", FRAME_BYTES_MAX + 1))
        assert await client.reader.read() == b""
        client = await connect()
        assert not (await log_in(client)).error_code
        await engine.topic("t")
        names = [{"name": "x" * 200, "topic_id": None}] * 200
        response = await client.request(ApiKey.METADATA, 12, {"topics": names})
        assert len(response.topics) == 200

    sasl_engine(scenario)


def test_large_unauthenticated_frames_are_limited_in_memory_and_number(sasl_engine, monkeypatch):
    monkeypatch.setattr(login, "LARGE_SENDERS_MAX", 2)

    async def scenario(engine, connect):
        announced = struct.pack(">i", FRAME_BYTES_MAX) + bytes(8)
        first, second, third = [await connect() for _ in range(3)]
        for client in (first, second):
            client.writer.write(announced)
        large = engine.services.logins.large
        await until(lambda: len(large) == 2)
        for connection in large:
            assert len(connection._splitter.frame) == UNAUTHENTICATED_BYTES_MAX
        third.writer.write(announced)
        assert await third.reader.read() == b""
        assert not (await log_in(await connect())).error_code
        first.writer.close()
        await until(lambda: len(large) == 1)
        third = await connect()
        await third.request(ApiKey.SASL_HANDSHAKE, 1, {"mechanism": "PLAIN"})
        response = await authenticate(third, bytes(100_000))
        assert response.error_code == ErrorCode.SASL_AUTHENTICATION_FAILED

    sasl_engine(scenario)


def test_read_ahead_is_bounded_during_authentication(sasl_engine, monkeypatch):
    async def scenario(engine, connect):
        checking = asyncio.Event()

        async def verify_password(*_):
            await checking.wait()
            return True

        monkeypatch.setattr(engine.services.logins.passwords, "verify_password", verify_password)
        client = await connect()
        client.send(ApiKey.SASL_HANDSHAKE, 1, {"mechanism": "PLAIN"})
        client.send(ApiKey.SASL_AUTHENTICATE, 2, {"auth_bytes": plain("alice", "secret")})
        names = [{"name": "x" * 200, "topic_id": None}] * 40
        for _ in range(20):
            client.send(ApiKey.METADATA, 12, {"topics": names})
        (connection,) = engine.server.connections
        await until(lambda: connection._paused)
        assert connection._responses.held_bytes <= UNAUTHENTICATED_BYTES_MAX
        checking.set()
        for _ in range(22):
            await client.receive()

    sasl_engine(scenario)


def test_full_password_check_queue_disconnects_without_a_response(sasl_engine, monkeypatch):
    monkeypatch.setattr(passwords, "CHECKS_WAITING_PER_ADDRESS_MAX", 0)

    async def scenario(_engine, connect):
        client = await connect()
        await client.request(ApiKey.SASL_HANDSHAKE, 1, {"mechanism": "PLAIN"})
        client.send(ApiKey.SASL_AUTHENTICATE, 2, {"auth_bytes": plain("alice", "secret")})
        assert await client.reader.read() == b"", "most clients would treat an error response as fatal"

    sasl_engine(scenario)


@pytest.mark.parametrize("mechanism", ["SCRAM-SHA-256", "PLAIN"])
def test_all_authentication_failures_return_the_same_error(sasl_engine, mechanism):
    async def scenario(_engine, connect):
        errors = set()
        for name, password in (("alice", "wrong"), ("nobody", "secret"), ("nobody", "")):
            client = await connect()
            response = await log_in(client, name, password, mechanism)
            errors.add((response.error_code, response.error_message))
            assert await client.reader.read() == b""
        ((code, _),) = errors
        assert code == ErrorCode.SASL_AUTHENTICATION_FAILED

    sasl_engine(scenario)


@pytest.mark.parametrize(
    ("name", "fix"),
    [
        ("alice", "user update alice"),
        ("bob", "sasl.mechanism to SCRAM-SHA-512"),
        ("nobody", "user create NAME"),
    ],
)
def test_repeated_authentication_failures_raise_a_condition(sasl_engine, name, fix):
    async def scenario(_engine, connect):
        for _ in range(3):
            assert not active_conditions().get("authentication_failed")
            await log_in(await connect(), name, "wrong")
        condition = active_conditions()["authentication_failed"]
        assert (name in str(condition)) is (name != "nobody")
        assert "127.0.0.1" in condition.cause
        assert fix in condition.fix

    sasl_engine(scenario)


def test_mechanism_mismatch_is_logged(sasl_engine, caplog):
    async def scenario(_engine, connect):
        client = await connect()
        started = asyncio.get_running_loop().time()
        assert (await log_in(client, mechanism="SCRAM-SHA-512")).error_code
        assert asyncio.get_running_loop().time() - started >= login.FAILURE_DELAY_S_MIN - TIMER_SLACK_S
        assert await client.reader.read() == b""

    sasl_engine(scenario)
    expected_log = (
        "user 'alice' (with a password for SCRAM-SHA-256 only) failed to authenticate with SCRAM-SHA-512: "
    )
    assert expected_log in caplog.text


def test_requests_pipelined_after_a_rejected_one_are_dropped(sasl_engine):
    async def scenario(_engine, connect):
        client = await connect()
        client.send(ApiKey.METADATA, 12, {"topics": []})
        client.send(ApiKey.SASL_HANDSHAKE, 1, {"mechanism": "PLAIN"})
        assert await client.reader.read() == b""

    sasl_engine(scenario)


def test_failure_delay_grows_with_the_failure_rate():
    logins = Logins(users=Users, rules=RULES)
    delays = [logins.failure_delay_s(100.0) for _ in range(1000)]
    assert delays == sorted(delays)
    assert delays[0] == pytest.approx(login.FAILURE_DELAY_S_MIN)
    assert delays[19] == pytest.approx(1.0)
    assert delays[-1] == pytest.approx(login.FAILURE_DELAY_S_MAX)
    assert logins.failure_delay_s(104.0) == pytest.approx(login.FAILURE_DELAY_S_MIN)


def test_credential_lookup_does_the_same_work_for_unknown_users(monkeypatch):
    users, calls = Users(), []
    users.replay(user("alice"))
    monkeypatch.setattr(login, "made_up", lambda *args: calls.append(args) or made_up(*args))
    logins = Logins(users=lambda: users, rules=RULES)
    assert logins.credential("alice", "SCRAM-SHA-256") == user("alice").credential
    assert logins.credential("bobby", "SCRAM-SHA-256") != user("alice").credential
    assert len(calls) == 2


def test_out_of_order_sasl_messages_are_rejected(sasl_engine):
    async def scenario(_engine, connect):
        client = await connect()
        response = await client.request(ApiKey.SASL_HANDSHAKE, 1, {"mechanism": "GSSAPI"})
        assert response.error_code == ErrorCode.UNSUPPORTED_SASL_MECHANISM
        assert tuple(response.mechanisms) == RULES.mechanisms
        assert (await authenticate(client, plain("alice", "secret"))).error_code  # no handshake has succeeded
        assert await client.reader.read() == b""
        client = await connect()
        await client.request(ApiKey.SASL_HANDSHAKE, 1, {"mechanism": "SCRAM-SHA-256"})
        assert (await authenticate(client, b"c=biws,r=x,p=AAAA")).error_code
        assert await client.reader.read() == b""

    sasl_engine(scenario)


@pytest.mark.parametrize(
    ("password", "error"), [("secret", ErrorCode.NONE), ("wrong", ErrorCode.SASL_AUTHENTICATION_FAILED)]
)
def test_pipelined_requests_wait_for_authentication(sasl_engine, password, error):
    async def scenario(_engine, connect):
        client = await connect()
        sent = [
            client.send(ApiKey.SASL_HANDSHAKE, 1, {"mechanism": "PLAIN"}),
            client.send(ApiKey.SASL_AUTHENTICATE, 2, {"auth_bytes": plain("alice", password)}),
            client.send(ApiKey.METADATA, 12, {"topics": []}),
        ]
        for expected in ((sent[0], ErrorCode.NONE), (sent[1], error)):
            correlation_id, response = await client.receive()
            assert (correlation_id, response.error_code) == expected
        if error:
            assert await client.closed(), "the request after a failed login gets no response"
        else:
            correlation_id, metadata = await client.receive()
            assert (correlation_id, len(metadata.brokers)) == (sent[2], 1)

    sasl_engine(scenario)


def test_handshake_v0_uses_raw_sasl_tokens(sasl_engine):
    async def scenario(_engine, connect):
        async def bare(message):
            client.writer.write(struct.pack(">i", len(message)) + message)
            (size,) = struct.unpack(">i", await client.reader.readexactly(4))
            return await client.reader.readexactly(size)

        client = await connect()
        await client.request(ApiKey.SASL_HANDSHAKE, 0, {"mechanism": "SCRAM-SHA-256"})
        exchange = Scram("SCRAM-SHA-256", "alice", "secret", "nonce")
        exchange.verify(await bare(exchange.final(await bare(exchange.first()))))
        assert await is_served(client)
        client = await connect()
        await client.request(ApiKey.SASL_HANDSHAKE, 0, {"mechanism": "PLAIN"})
        client.writer.write(struct.pack(">i", 12) + b"\0alice\0wrong")
        assert await client.reader.read() == b""

    sasl_engine(scenario)


def test_reauthentication_requires_the_same_user_and_mechanism(sasl_engine):
    async def scenario(_engine, connect):
        for name, mechanism, code in (
            ("alice", "PLAIN", 0),
            ("alice", "SCRAM-SHA-256", ErrorCode.SASL_AUTHENTICATION_FAILED),
            ("bob", "PLAIN", ErrorCode.SASL_AUTHENTICATION_FAILED),
        ):
            client = await connect()
            await log_in(client, mechanism="PLAIN")
            assert (await log_in(client, name, mechanism=mechanism)).error_code == code
            assert await is_served(client) == (code == 0)

    sasl_engine(scenario)


def test_a_session_ends_unless_it_is_renewed(sasl_engine):
    async def scenario(engine, connect):
        idle, renewed = await connect(), await connect()
        for client in (idle, renewed):
            assert (await log_in(client)).session_lifetime_ms == 1
        while not all(connection.login_required for connection in engine.server.connections):  # noqa: ASYNC110  # a timer ends it
            await asyncio.sleep(0.01)
        engine.services.logins.rules = replace(RULES, session_ms=3_600_000)
        assert (await log_in(renewed)).session_lifetime_ms == 3_600_000
        assert await is_served(renewed)
        assert not await is_served(idle)

    sasl_engine(scenario, replace(RULES, session_ms=1))


def test_a_deleted_user_is_disconnected(sasl_engine):
    async def scenario(engine, connect):
        deleted, other, mid_exchange = await connect(), await connect(), await connect()
        await log_in(deleted)
        await log_in(other, "bob", mechanism="PLAIN")
        await mid_exchange.request(ApiKey.SASL_HANDSHAKE, 1, {"mechanism": "SCRAM-SHA-256"})
        exchange = Scram("SCRAM-SHA-256", "alice", "secret", "nonce")
        challenge = await authenticate(mid_exchange, exchange.first())
        engine.users.replay(CredentialRemoved(user="alice", mechanism="SCRAM-SHA-256"))
        engine.services.logins.users_changed(tuple(engine.server.connections))
        assert await deleted.reader.read() == b""
        assert await is_served(other)
        assert (await authenticate(mid_exchange, exchange.final(bytes(challenge.auth_bytes)))).error_code

    sasl_engine(scenario)


def test_sasl_is_enabled_and_disabled_on_a_running_listener(sasl_engine):
    async def scenario(engine, connect):
        logins = engine.services.logins
        anonymous = await connect()
        assert await is_served(anonymous)
        logins.apply(RULES, tuple(engine.server.connections))
        assert not await is_served(anonymous)
        waiting, authenticated = await connect(), await connect()
        await log_in(authenticated)
        assert authenticated.reader is not waiting.reader
        logins.apply(LoginRules(), tuple(engine.server.connections))
        assert await is_served(waiting)
        assert await is_served(authenticated)

    sasl_engine(scenario, LoginRules())


def test_optional_sasl_sessions_survive_when_sasl_becomes_required(sasl_engine):
    optional_rules = LoginRules(optional=frozenset({"internal"}), mechanisms=RULES.mechanisms)

    async def scenario(engine, connect):
        logins = engine.services.logins
        anonymous, authenticated, mid_exchange = await connect(), await connect(), await connect()
        assert await is_served(anonymous)
        assert await is_served(authenticated)
        assert not (await log_in(authenticated)).error_code
        assert (await log_in(await connect(), password="wrong")).error_code
        await mid_exchange.request(ApiKey.SASL_HANDSHAKE, 1, {"mechanism": "PLAIN"})
        assert not await is_served(mid_exchange)  # a started SASL exchange must be completed first
        logins.apply(replace(optional_rules, session_ms=3_600_000), tuple(engine.server.connections))
        logins.apply(RULES, tuple(engine.server.connections))
        assert not await is_served(anonymous)
        assert await is_served(authenticated)

    sasl_engine(scenario, optional_rules)


def test_optional_sasl_is_unavailable_without_users(sasl_engine):
    async def scenario(engine, connect):
        engine.services.logins.users = Users
        response = await (await connect()).request(ApiKey.SASL_HANDSHAKE, 1, {"mechanism": "PLAIN"})
        assert response.error_code == ErrorCode.ILLEGAL_SASL_STATE

    sasl_engine(scenario, LoginRules(optional=frozenset({"internal"}), mechanisms=RULES.mechanisms))


def test_oversized_api_versions_is_rejected_even_without_sasl(sasl_engine):
    async def scenario(engine, connect):
        engine.services.logins.apply(LoginRules(), tuple(engine.server.connections))
        client = await connect()
        body = {**ANY_VERSIONS, "client_software_name": "x" * 100_000}
        client.send(ApiKey.API_VERSIONS, 3, body)
        assert await client.reader.read() == b""

    sasl_engine(scenario)
