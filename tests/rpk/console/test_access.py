"""Console access control: listeners, logins, sessions and credentials."""

import asyncio
import socket
from pathlib import Path

import pytest

from rpk.config.run import Options, Run
from rpk.config.settings import Sasl, Settings, Value
from rpk.console import access, plans
from rpk.console.access import Access, Session
from rpk.console.call import Plan
from rpk.console.clusters import Cluster, Clusters
from rpk.console.listener import open_listener
from rpk.out.errors import OperationFailed, TransientError
from tests.support.brokers.console import user_environment

ALICE = Sasl("alice", "secret")


@pytest.mark.parametrize(
    ("flags", "expected_error"),
    [
        (["--listen", "0.0.0.0:0"], "requires TLS"),
        (["--listen", ":8080"], "requires TLS"),
        (["--listen", "localhost:http"], "--listen"),
        (["--public-url", "http://tools.example.com/"], "https://"),
        (["--cert", "missing.pem"], "cannot load the certificate"),
        (["--key", "key.pem"], "--key requires --cert"),
    ],
)
def test_unsafe_or_invalid_flags_are_refused(invoke, flags, expected_error):
    result = invoke("console", *flags)
    assert (result.status, result.stdout) == (2, "")
    assert expected_error in result.stderr


def test_a_weak_token_is_refused(invoke, monkeypatch):
    monkeypatch.setenv("RPK_CONSOLE_TOKEN", "short")
    result = invoke("console", "--listen", "127.0.0.1:0")
    assert result.status == 2
    assert "RPK_CONSOLE_TOKEN" in result.stderr


def test_only_the_default_port_falls_back_when_busy(monkeypatch):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        with pytest.raises(OperationFailed, match="cannot listen"), open_listener(str(port), "", "", ""):
            pass
        monkeypatch.setattr("rpk.console.listener.PORT", port)
        with open_listener("", "", "", "") as listener:
            assert listener.socket.getsockname()[1] > port


def test_on_loopback_only_loopback_names_are_served():
    with open_listener("127.0.0.1:0", "", "", "") as listener:
        assert not listener.needs_login
        assert all(map(listener.accepts_host, ["localhost:1", "127.0.0.1", "[::1]:9", "a.localhost"]))
        assert not any(
            map(listener.accepts_host, ["example.com", "localhost.example.com", "192.0.2.1", "", "[x"])
        )


def test_behind_a_proxy_a_login_and_the_public_origin_are_required():
    with open_listener("127.0.0.1:0", "", "", "https://Tools.Example.com:443/kafka") as listener:
        assert (listener.needs_login, listener.url) == (True, "https://tools.example.com/kafka/")
        assert listener.accepts_host("tools.example.com")
        assert listener.accepts_origin("https://tools.example.com", "127.0.0.1:8080", "same-origin")
        assert not listener.accepts_origin("http://127.0.0.1:8080", "127.0.0.1:8080", "same-origin")


def test_a_login_replaces_every_credential_of_the_profile():
    secrets = ["user", "pass", "registry.user", "registry.pass"]
    secrets += [f"{api}tls.{file}" for api in ("", "admin.", "registry.") for file in ("cert", "key")]
    values = {**dict.fromkeys(secrets, "of-the-profile"), "sasl.mechanism": "GSSAPI"}
    cluster = Cluster(
        "prod", Settings({name: Value(text, "profile prod") for name, text in values.items()}), ()
    )
    own, anonymous = cluster.settings_for(ALICE), cluster.settings_for(None)
    assert "of-the-profile" not in repr([own.values, anonymous.values])
    assert own.sasl == own.admin_login == own.registry_login == ALICE
    assert anonymous.sasl is anonymous.admin_login is anonymous.registry_login is None
    assert None not in (own.kafka_tls, own.admin_tls, own.registry_tls)


def test_a_login_cannot_name_a_token_file(tmp_path):
    (tmp_path / "token").write_text("of-the-host")
    login = ALICE._replace(password=f"file:{tmp_path}/token", mechanism="OAUTHBEARER")
    assert Cluster("prod", Settings({}), ()).settings_for(login).sasl == login


def test_sessions_expire_are_bounded_and_get_a_new_key_at_each_login(monkeypatch):
    gate = Access({}, login=True)
    assert gate.session("") is None
    first = gate.log_in("", "192.0.2.1", "a", ALICE)
    second = gate.log_in(first, "192.0.2.1", "b", ALICE)
    assert gate.session(first) is None
    assert list(gate.session(second).logins) == ["a", "b"]
    monkeypatch.setattr(access, "SESSIONS_MAX", 1)
    monkeypatch.setattr(access, "SESSION_S", 0)
    assert gate.session(gate.log_in("", "192.0.2.1", "a", ALICE)) is gate.session(second) is None


def test_failed_logins_are_limited_for_a_while(monkeypatch):
    gate = Access({}, login=True)
    for _ in range(access.ATTEMPTS_MAX):
        gate.count_attempt("192.0.2.1", "alice")
    with pytest.raises(TransientError, match="too many"):
        gate.count_attempt("192.0.2.1", "alice")
    gate.count_attempt("192.0.2.1", "bob")
    monkeypatch.setattr(access, "ATTEMPTS_S", 0)
    gate.count_attempt("192.0.2.1", "alice")


def test_a_plan_runs_once_and_only_for_its_session_and_cluster(monkeypatch):
    async def scenario():
        def start(_plan):
            running.append(asyncio.Future())
            return running[-1]

        def refuse(_plan):
            raise TransientError("busy")

        running, kept, session = [], plans.Plans(), Session()
        plan = Plan(summary="", command="", apply=lambda _: {})
        crowded_out = kept.add(plan, session, "a", plans.BYTES_MAX)
        plan_id, failing = (kept.add(plan, session, "a", 1) for _ in range(2))

        async def assert_private():
            for wrong in ((plan_id, Session(), "a"), (plan_id, session, "b"), (crowded_out, session, "a")):
                with pytest.raises(OperationFailed, match="expired"):
                    await kept.apply(*wrong, start)

        await assert_private()
        with pytest.raises(TransientError):
            await kept.apply(plan_id, session, "a", refuse)
        first, retry = (asyncio.create_task(kept.apply(plan_id, session, "a", start)) for _ in range(2))
        await asyncio.sleep(0)
        first.cancel()
        await asyncio.sleep(0)
        running[0].set_result({"message": "done"})
        assert await retry == await kept.apply(plan_id, session, "a", start) == {"message": "done"}
        await assert_private()

        monkeypatch.setattr(plans, "RESULTS_MAX", 1)
        first = asyncio.create_task(kept.apply(failing, session, "a", start))
        await asyncio.sleep(0)
        running[1].set_exception(OperationFailed("partly done"))
        for attempt in (first, kept.apply(failing, session, "a", start)):
            with pytest.raises(OperationFailed, match="partly done"):
                await attempt
        with pytest.raises(OperationFailed, match="expired"):
            await kept.apply(plan_id, session, "a", start)
        assert len(running) == 2

    asyncio.run(scenario())


def test_clusters_follow_the_profiles_and_overrides_do_not_borrow_a_name(home, invoke):
    environment = user_environment(home, "one.example:9092")
    clusters = Clusters(Run(Options(), {**environment, "RPK_BROKERS": "other.example:9092"}), ())
    assert clusters.names() == ["other.example:9092", "test"]
    assert clusters.get("test").settings.brokers == ("one.example:9092",)
    assert clusters.get("other.example:9092").flags == (
        "--profile",
        "test",
        "-X",
        "brokers=other.example:9092",
    )
    assert invoke("profile", "create", "new", "--set", "brokers=two.example:9092").status == 0
    assert "new" in clusters.names()
    assert Clusters(Run(Options(), environment), ["test"]).names() == ["test"]


def test_commands_read_the_same_settings_as_the_console(home, tmp_path, monkeypatch):
    environment = user_environment(home, "one.example:9092")
    user_environment(tmp_path / "other", "two.example:9092")
    monkeypatch.chdir(tmp_path / "other/.config/rpk")
    options = Options()
    options.config = "rpk.yaml"
    for only in ((), ["test"]):
        flags = Clusters(Run(options, environment), only).get("test").flags
        assert flags == ("--config", str(Path.cwd() / "rpk.yaml"), "--profile", "test")
    options = Options()
    options.ignore_profile = True
    clusters = Clusters(Run(options, environment), ())
    assert [clusters.get(name).flags for name in clusters.names()] == [("--ignore-profile",)]
