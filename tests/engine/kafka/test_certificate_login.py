"""mTLS authentication: principal mapping rules run in a worker process, so a slow regex cannot block the broker."""

import asyncio
import ssl
from types import SimpleNamespace

import pytest

from engine.config.name_rules import CERTIFICATES
from engine.kafka import certificate_login
from engine.security import mapped_names
from engine.security.mapped_names import MappedNames
from engine.security.session import Session
from tests.support.data.authority import Authority

pytestmark = pytest.mark.integration


async def test_mapping_timeout_fails_only_that_subject(monkeypatch):
    monkeypatch.setattr(mapped_names, "NAME_SECONDS_MAX", 0.5)
    slow_subject = "CN=" + "a" * 40 + "!"  # catastrophic backtracking: this match would hang the event loop

    users = MappedNames(CERTIFICATES)
    users.apply(["RULE:CN=((a+)+)/$1/", "RULE:CN=(b+)/$1/U"])
    mapped = asyncio.gather(*map(users.user, ["CN=aa", slow_subject, "CN=bb", "CN=cc", "CN=bb"]))
    assert await mapped == ["aa", None, "BB", None, "BB"]
    users.apply(["RULE:CN=(.*)/x$1/"])
    assert await users.user("CN=aa") == "xaa"
    users.apply([])
    assert await users.user("CN=aa") == "CN=aa"
    await users.close()


def test_certificate_authentication_is_reported_to_the_audit_log(tmp_path):
    events, reported = [], []
    logins = SimpleNamespace(
        on_login=lambda _connection, *args: events.append(args),
        report=lambda kind, *_args, **_options: reported.append(kind.name),
    )
    connection = SimpleNamespace(
        services=SimpleNamespace(logins=logins),
        session=Session(host="10.0.0.1", port=1, listener="", tls=True),
        close_for=lambda _reason: None,
        replace_session=lambda _session: None,
        login_completed=lambda: None,
        resume_reading_now=lambda: None,
    )
    certificate, _ = Authority().issue(tmp_path, "CN=app,OU=apps")
    der = ssl.PEM_cert_to_DER_cert(certificate.read_text())

    async def scenario():
        users = MappedNames(CERTIFICATES)
        await certificate_login._identify(connection, users, der)
        users.apply(["RULE:CN=nobody/x/"])
        await certificate_login._identify(connection, users, der)
        await users.close()

    asyncio.run(scenario())
    assert events[0] == ("CN=app,OU=apps", "CERTIFICATE", "")
    assert events[1][0] == "CN=app,OU=apps"
    assert "no rule" in events[1][2]
    assert reported == ["authentication_failed"]
