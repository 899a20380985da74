"""Per-user logins on a shared console, and the lifecycle of a local cluster's console."""

import pytest
import requests

from engine.security.certificates import new_key, new_request
from tests.support.brokers.console import ConsoleClient, ConsoleProcess, Refused
from tests.support.brokers.local_cluster import LocalCluster
from tests.support.data.authority import Authority
from tests.support.ports import free_port

pytestmark = pytest.mark.integration

PUBLIC_URL = "https://tools.example.com/kafka/"


def log_in(client, user, password, mechanism="SCRAM-SHA-256"):
    login = {"cluster": client.cluster, "user": user, "password": password, "mechanism": mechanism}
    client.key = client.post("login", login)["session"]


def test_users_get_their_own_acls_and_console_stops_with_its_cluster(tmp_path):
    local, authority, key = LocalCluster(tmp_path), Authority(), new_key()
    (tmp_path / "console.pem").write_text(
        key + authority.sign(new_request(key, ["127.0.0.1"], "urn:console"))
    )
    (tmp_path / "ca.pem").write_text(authority.certificate)
    try:
        flags = (
            "--secure",
            "--any-port",
            "--console",
            "--console-port",
            "any",
            "--topic",
            "mine",
            "--topic",
            "other",
        )
        link = local.json("container", "start", *flags)["console_url"]
        assert link in local.rpk("container", "status").stderr
        owner = ConsoleClient(link, "rpk-container")
        password = owner.change("user.create", user="alice", mechanism="SCRAM-SHA-256")["password"]
        resource = {"resource_type": "topic", "resource_name": "mine", "pattern": "literal"}
        owner.change("acl.create", principal="alice", permission="allow", operations=["read"], **resource)
        owner.change("record.produce", topic="mine", value={"encoding": "text", "text": "hello"})

        port = free_port()
        flags = ("--listen", port, "--cert", tmp_path / "console.pem", "--public-url", PUBLIC_URL)
        with ConsoleProcess(local.environment, *flags) as shared:
            assert shared.link == PUBLIC_URL
            alice = ConsoleClient(
                f"https://127.0.0.1:{port}/kafka/", "rpk-container", str(tmp_path / "ca.pem")
            )
            with pytest.raises(Refused, match="LOGIN_REQUIRED"):
                alice.query("topics")
            for wrong in (("alice", "wrong"), ("admin", ""), ("", ""), ("alice", password, "GSSAPI")):
                with pytest.raises(Refused):
                    log_in(alice, *wrong)
            log_in(alice, "alice", password)
            assert [each["name"] for each in alice.query("topics")["topics"]] == ["mine"]
            assert alice.query("clients")["clients"] is None
            features = alice.query("features")
            assert (features["admin"], "may not describe the cluster" in features["absent"][0]) == (
                False,
                True,
            )
            assert alice.query("traffic", metrics=False)["partitions"] == 1
            report = alice.query("findings")
            assert [each for each in report["findings"] if each["severity"] == "fatal"] == []
            assert any("cluster health" in each["check"] for each in report["not_checked"])
            assert alice.search(topic="mine")["records"][0]["value"]["text"] == "hello"
            with pytest.raises(Refused, match="TOPIC_AUTHORIZATION_FAILED"):
                list(alice.events("records.export", topic="other", format="jsonl", places=[[0, "0"]]))
            for denied in (
                lambda: alice.search(topic="other"),
                lambda: alice.change("record.produce", topic="mine"),
                lambda: alice.change("topic.delete", topic="mine"),
                lambda: alice.change("user.create", user="mallory", mechanism="SCRAM-SHA-256"),
            ):
                with pytest.raises(Refused, match="AUTHORIZATION_FAILED"):
                    denied()
            tail = alice.events("records.tail", topic="mine")
            next(tail)
            alice.post("logout")
            with pytest.raises(Refused, match="LOGIN_REQUIRED"):
                list(tail)
            with pytest.raises(Refused, match="LOGIN_REQUIRED"):
                alice.query("topics")
        again = ("container", "start", "--console")
        assert local.json(*again)["console_url"] == link
        link = local.json(*again, "--no-profile", "--console-port", str(port))["console_url"]
        assert link.startswith(f"http://127.0.0.1:{port}/")
        with pytest.raises(requests.ConnectionError):
            owner.query("topics")
        owner = ConsoleClient(link, local.addresses(0))
        assert owner.query("users") == {"users": ["admin", "alice"]}
        local.rpk("container", "stop")
        with pytest.raises(requests.ConnectionError):
            owner.query("topics")
    finally:
        local.purge()


def test_clients_are_hidden_from_those_whom_the_admin_api_refuses(console, environment):
    assert console.query("clients")["clients"]
    console.change("user.create", user="dave", password="of dave", mechanism="SCRAM-SHA-256")
    with ConsoleProcess({**environment, "RPK_USER": "dave", "RPK_PASS": "wrong"}) as refused:
        assert refused.query("clients") == {"clients": None, "missing": []}


def test_a_login_grants_nothing_through_apis_that_do_not_authenticate(console, environment):
    console.change("user.create", user="bob", password="of bob", mechanism="SCRAM-SHA-256")
    port = free_port()
    with ConsoleProcess(environment, "--listen", port, "--public-url", PUBLIC_URL):
        bob = ConsoleClient(f"http://127.0.0.1:{port}/", "test")
        with pytest.raises(Refused):
            log_in(bob, "nobody", "anything")
        log_in(bob, "bob", "of bob")
        with pytest.raises(Refused, match="API_NOT_PROTECTED"):
            bob.plan("transform.change", transform="any", action="delete")
        with pytest.raises(Refused, match="API_NOT_PROTECTED"):
            bob.plan("subject.delete", subject="any")

        console.change("user.create", user="carol", mechanism="SCRAM-SHA-256")
        console.change("user.delete", user="bob")
        with pytest.raises(Refused, match="LOGIN_REQUIRED"):
            bob.query("topics")
        assert bob.post("session")["clusters"][0]["user"] is None
