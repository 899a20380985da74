"""OpenID Connect token validation and the refreshing of the provider's keys."""

import asyncio
import json
import ssl
import subprocess
import time

import pytest

from engine.base.conditions import TABLE
from engine.security import token_checks, tokens
from engine.security.errors import LoginFailed, LoginPostponed
from engine.security.sasl import TokenLogin
from engine.security.token_checks import TokenChecks, TokenUser
from engine.security.tokens import TokenRules, UnknownKey, check_token, fetch_provider
from tests.support.fakes.oidc import AUDIENCE, Provider, SigningKey, forged
from tests.support.waiting import until


def rules(provider, **more):
    return TokenRules(
        **{
            "discovery_url": provider.discovery_url,
            "audience": AUDIENCE,
            "mapping": "$.sub",
            "skew_s": 30,
            "refresh_s": 3600,
            **more,
        }
    )


@pytest.fixture(scope="module")
def provider():
    with Provider() as served:
        served.keys.append(SigningKey("second", "ES256"))
        yield served


@pytest.fixture(scope="module")
def known(provider):
    return fetch_provider(provider.discovery_url)


def test_valid_tokens_are_accepted(provider, known):
    for key in provider.keys:
        validated = check_token(provider.token(key=key), known, rules(provider))
        assert validated.name == "alice"
        assert 620 < validated.expires_at_s - time.time() <= 631
    for claims in ({"aud": ["x", AUDIENCE]}, {"seconds": -20}, {"nbf": time.time() + 20}, {"iat": None}):
        assert check_token(provider.token(**claims), known, rules(provider)).name == "alice"


@pytest.mark.parametrize(
    ("claims", "expected"),
    [
        ({"seconds": -40}, "expired"),
        ({"exp": None}, "exp"),
        ({"exp": "soon"}, "exp"),
        ({"aud": "other"}, "Audience.*: its aud is 'other', and not "),
        ({"aud": None}, "aud"),
        ({"aud": None, "client_id": "other"}, "its client_id is 'other', and not "),
        ({"aud": None, "client_id": AUDIENCE, "seconds": -40}, "expired"),
        ({"aud": "other", "client_id": AUDIENCE}, "its aud is 'other'"),
        ({"aud": [], "client_id": AUDIENCE}, "aud"),
        ({"iss": "https://evil.example"}, "issuer: its iss is 'https://evil.example', and not 'http"),
        ({"iss": None}, "iss"),
        ({"nbf": 4_000_000_000}, "not yet valid"),
        ({"user": None}, "no user name"),
        ({"user": ""}, "no user name"),
        ({"headers": {"kid": "third"}}, "'third'"),
        ({"headers": {}}, "None"),
        ({"headers": {"kid": "second"}}, "alg"),
    ],
    ids=str,
)
def test_invalid_tokens_are_rejected(provider, known, claims, expected):
    with pytest.raises(LoginFailed, match=expected):
        check_token(provider.token(**claims), known, rules(provider))


def test_a_deeply_nested_token_is_rejected(provider, known):
    deep = json.loads("[" * 128 + "]" * 128)
    for token in (provider.token(extra=deep), provider.token(headers={"kid": "first", "extra": deep})):
        with pytest.raises(LoginFailed, match="nested too deeply"):
            check_token(token, known, rules(provider))


def test_client_id_is_the_audience_of_a_token_without_aud(provider, known):
    for claims in ({"aud": None, "client_id": AUDIENCE}, {"client_id": "other"}):
        assert check_token(provider.token(**claims), known, rules(provider)).name == "alice"


def test_forgeable_signatures_are_rejected(provider, known):
    good = provider.token()
    foreign_key = SigningKey("first")
    for token in (
        forged(good, "none"),
        forged(good, "HS256", provider.keys[0].public_text()),
        provider.token(key=foreign_key),
        good[:-8] + "AAAAAAAA",
        good.rpartition(".")[0],
        "",
        "a.b.c",
        "." * 1000,
    ):
        with pytest.raises(LoginFailed):
            check_token(token, known, rules(provider))


def test_key_id_is_optional_with_a_single_key():
    with Provider() as served:
        served.keys = [SigningKey(None)]
        known = fetch_provider(served.discovery_url)
        for headers in ({}, {"kid": "whatever"}):
            assert check_token(served.token(headers=headers), known, rules(served)).name == "alice"


@pytest.mark.parametrize(
    "documents",
    [
        {"/.well-known/openid-configuration": []},
        {"/.well-known/openid-configuration": {"issuer": "x"}},
        {"/.well-known/openid-configuration": {"issuer": "x", "jwks_uri": "file:///etc/passwd"}},
        {"/keys": {"keys": []}},
        {"/keys": {"keys": [{"kty": "oct", "k": "c2VjcmV0", "kid": "first"}]}},
        {"/keys": {"keys": [{"kty": "RSA", "n": "!", "e": "AQAB"}, 7]}},
        {"/keys": {"keys": "x" * (tokens.DOCUMENT_BYTES_MAX + 1)}},
    ],
    ids=range(7),
)
def test_invalid_provider_is_reported(documents, monkeypatch):
    with Provider() as served:
        real = served.document
        monkeypatch.setattr(served, "document", lambda path: documents.get(path, real(path)))
        with pytest.raises(tokens.ProviderError):
            fetch_provider(served.discovery_url)


def test_broker_sends_its_user_agent_to_the_provider(provider, known):
    assert provider.user_agents == {"rpk-broker"}


@pytest.mark.integration
def test_a_ca_without_key_usage_is_accepted_only_if_the_host_trusts_it(tmp_path, monkeypatch):
    new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
    for arguments in (
        "-subj /CN=ca -keyout ca.key -out ca.crt",
        "-subj /CN=idp -keyout idp.key -out idp.crt -CA ca.crt -CAkey ca.key -addext subjectAltName=IP:127.0.0.1",
    ):
        subprocess.run(f"{new} {arguments}".split(), cwd=tmp_path, check=True, capture_output=True)
    serving = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    serving.load_cert_chain(tmp_path / "idp.crt", tmp_path / "idp.key")
    create = ssl.create_default_context

    def as_on_python_3_13():
        context = create()
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        return context

    monkeypatch.setattr(ssl, "create_default_context", as_on_python_3_13)
    with Provider(serving) as served:
        with pytest.raises(tokens.ProviderError, match="CERTIFICATE_VERIFY_FAILED"):
            fetch_provider(served.discovery_url)
        monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca.crt"))
        assert list(fetch_provider(served.discovery_url).keys) == ["first"]


@pytest.mark.parametrize(
    "mapping",
    [
        "$['https://example.com/user'].name",
        '$["https://example.com/user"]["name"]/(.*)/$1/L',
        "$.app['https://example.com/user'].name",
    ],
)
def test_claim_name_may_be_a_url(provider, known, mapping):
    claims = {"https://example.com/user": {"name": "bob"}}
    token = provider.token(app=claims, **claims)
    assert check_token(token, known, rules(provider, mapping=mapping)).name == "bob"
    with pytest.raises(LoginFailed, match=r"\['https://example.com/user'\].name"):
        check_token(provider.token(), known, rules(provider, mapping=mapping))


async def test_refetching_for_unknown_keys_is_rate_limited(monkeypatch):
    with Provider() as served:
        now = 0.0
        monkeypatch.setattr(asyncio.get_running_loop(), "time", lambda: now)
        checks = TokenChecks()
        try:
            checks.apply(rules(served))
            assert (await checks.check(served.token())).user == "alice"
            assert served.jwks_requests == 1

            served.keys = [SigningKey("second")]
            logins = await asyncio.gather(*(checks.check(served.token()) for _ in range(5)))
            assert {login.user for login in logins} == {"alice"}
            assert served.jwks_requests == 2

            served.keys = [SigningKey("third")]
            now = token_checks.REFETCH_INTERVAL_S - 1
            with pytest.raises(UnknownKey):
                await checks.check(served.token())
            assert served.jwks_requests == 2

            now = token_checks.REFETCH_INTERVAL_S
            assert (await checks.check(served.token())).user == "alice"
            assert served.jwks_requests == 3

            # A settings change causes a routine fetch, and resets the limit.
            checks.apply(rules(served, skew_s=5))
            with pytest.raises(UnknownKey):
                await checks.check(served.token(headers={"kid": "none"}))
            assert served.jwks_requests == 5
        finally:
            await checks.close()


@pytest.mark.integration
async def test_changed_settings_apply_to_the_next_token(provider):
    checks = TokenChecks()
    try:
        with pytest.raises(LoginFailed, match="has been disabled"):
            await checks.check(provider.token())
        checks.apply(rules(provider))
        assert (await checks.check(provider.token())).user == "alice"
        checks.apply(rules(provider, mapping="$.sub/a(.*)/$1/U"))
        assert (await checks.check(provider.token())).user == "LICE"
        with pytest.raises(LoginFailed, match="does not map 'bob' to a user"):
            await checks.check(provider.token("bob"))
        checks.apply(rules(provider))
        assert (await checks.check(provider.token())).user == "alice"
    finally:
        await checks.close()


def test_unavailable_provider_postpones_authentication(monkeypatch, caplog):
    monkeypatch.setattr(token_checks, "RETRY_DELAY_S", 0.01)

    async def main():
        checks = TokenChecks()
        checks.apply(rules(served))
        try:
            with pytest.raises(LoginPostponed, match="has not answered"):
                await checks.check("x")
            assert [each.kind.name for each in TABLE.active()] == ["oidc_provider_unavailable"]
            monkeypatch.undo()
            await until(lambda: checks._provider)
            assert TABLE.active() == []
            assert (await checks.check(served.token())).user == "alice"
        finally:
            await checks.close()

    with Provider() as served:
        monkeypatch.setattr(served, "document", lambda _path: [])
        asyncio.run(main())
    assert "token authentication is unavailable" in caplog.text


@pytest.mark.parametrize(
    ("message", "user"),
    [
        (b"n,,\1auth=Bearer t\1\1", "alice"),
        (b"n,a=alice,\1auth=bearer t\1traceId=x\1\1", "alice"),
        (b"n,a=admin,\1auth=Bearer t\1\1", None),
        (b"p=tls,,\1auth=Bearer t\1\1", None),
        (b"n,,\1auth=Bearer t\1auth=Bearer u\1\1", None),
        (b"n,,\1auth=Basic t\1\1", None),
        (b"n,,\1\1", None),
        (b"", None),
        (b"n,,\1auth=Bearer " + b"t" * 70_000, None),
    ],
    ids=range(9),
)
def test_oauthbearer_client_message_is_parsed(message, user):
    async def check(text):
        assert text == "t"
        return TokenUser("alice", 5.0)

    login = TokenLogin(check)
    if user is None:
        with pytest.raises(LoginFailed):
            asyncio.run(login.step(message))
        assert not login.done
    else:
        assert asyncio.run(login.step(message)) == b""
        assert (login.done, login.user, login.expires_at_s) == (True, user, 5.0)
