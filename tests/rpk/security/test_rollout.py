"""Tests that killing `rpk security enable`, `disable` or `rotate` at any journal write causes no lockout."""

import json
import shutil
import ssl
import urllib.request
from pathlib import Path
from types import SimpleNamespace

import pytest

from engine.security import authority
from rpk.config.resolve import resolve
from rpk.declarative.agent.service import HOST_CA, host_variables
from rpk.security.rollout.access import RolloutClients
from rpk.security.rollout.begin import advertised_address
from rpk.security.rollout.certificates import InstallSigningKey
from rpk.security.rollout.journal import Journal
from tests.support.brokers.broker import BrokerProcess
from tests.support.waiting import wait_until

pytestmark = pytest.mark.timeout(600)


@pytest.fixture(scope="module")
def running(tmp_path_factory):
    with BrokerProcess(tmp_path_factory.mktemp("broker")) as process:
        yield process


@pytest.fixture
def broker(running, invoke, monkeypatch):
    """The shared broker, selected as the profile `old`. Each test must restore its state."""
    addresses = ("-s", f"brokers={running.bootstrap}", "-s", f"admin.hosts={running.admin_url}")
    assert invoke("profile", "create", "old", *addresses).status == 0
    # Skip the slow checks, which spawn a process or trigger login throttling. test_enable.py covers both.
    monkeypatch.setattr(RolloutClients, "verify_profile", lambda *_: None)
    monkeypatch.setattr(RolloutClients, "_expect_rejection", lambda *_: None)
    return running


def state(invoke, home):
    """Return the users, ACLs, security status and profiles that `disable` must restore."""
    commands = (
        ("cluster", "config", "export"),
        ("security", "user", "list"),
        ("security", "acl", "list"),
        ("security", "status"),
    )
    listings = [invoke(*words, "--format", "json").stdout for words in commands[1:3]]
    status = json.loads(invoke(*commands[3], "--format", "json").stdout)
    status.pop("clients")
    profiles = (home / ".config" / "rpk" / "rpk.yaml").read_text()
    return [*listings, status, profiles.replace("previous_profile: ''\n", "")]


class Killed(BaseException):
    """A simulated kill, which `except Exception` does not catch."""


def kill_at(monkeypatch, number, *, written):
    """Raise `Killed` at the `number`th journal write: after it if `written`, otherwise before it."""
    original, count = Journal.save, [0]

    def save(self):
        count[0] += 1
        if count[0] == number and not written:
            raise Killed
        original(self)
        if count[0] == number:
            raise Killed

    monkeypatch.setattr(Journal, "save", save)


def killed(invoke, monkeypatch, number, *words, written):
    """Run a command with a kill at the `number`th journal write. Return False if it finished first."""
    with monkeypatch.context() as patch:
        kill_at(patch, number, written=written)
        try:
            result = invoke(*words)
        except Killed:
            return True
    assert result.status == 0, result.stderr
    return False


def assert_profile_has_access(invoke):
    """Assert that the selected profile can access the Kafka API and the Admin API."""
    for words in (("topic", "list"), ("security", "user", "list")):
        result = invoke(*words)
        assert result.status == 0, result.stderr


@pytest.mark.soak
@pytest.mark.parametrize("written", [False, True])
def test_enable_killed_at_any_step_resumes_or_rolls_back(broker, invoke, home, monkeypatch, written):
    before = state(invoke, home)
    number = 1
    while killed(invoke, monkeypatch, number, "security", "enable", written=written):
        assert_profile_has_access(invoke)
        if number % 2:
            result = invoke("security", "enable")
            assert result.status == 0, (number, result.stderr)
            assert_profile_has_access(invoke)
            assert json.loads(invoke("security", "status", "--format", "json").stdout)["acls_in_force"]
        result = invoke("security", "disable")
        nothing_yet = number <= 2 and result.status == 5
        assert nothing_yet or result.status == 0, (number, result.stderr)
        assert state(invoke, home) == before, number
        number += 1
    assert number > 15
    assert invoke("security", "disable").status == 0


@pytest.mark.soak
def test_disable_killed_at_any_step_can_be_reverted(broker, invoke, home, monkeypatch):
    before = state(invoke, home)
    assert invoke("security", "enable").status == 0
    number = 1
    while killed(invoke, monkeypatch, number, "security", "disable", written=False):
        assert_profile_has_access(invoke)
        result = invoke("security", "enable")
        assert result.status == 0, (number, result.stderr)
        assert_profile_has_access(invoke)
        number += 1
    assert number > 15
    assert state(invoke, home) == before


@pytest.mark.integration
def test_enable_grants_wildcard_acls_only_to_users_without_acls(broker, invoke):
    for user in ("alice", "bob", "carol"):
        assert invoke("security", "user", "create", user, "--password", "sesame").status == 0
    topic = ("--operation", "read", "--topic", "orders")
    try:
        assert invoke("security", "role", "create", "readers").status == 0
        assert invoke("security", "role", "assign", "readers", "--principal", "bob").status == 0
        assert invoke("security", "acl", "create", "--allow-role", "readers", *topic).status == 0
        assert invoke("security", "acl", "create", "--allow-principal", "alice", *topic).status == 0
        enabled = invoke("security", "enable")
        assert enabled.status == 0
        assert "now have access to all topics and groups: carol;" in enabled.stderr
        acls = json.loads(invoke("security", "acl", "list", "--format", "json").stdout)["matches"]
        allowed = {acl["principal"] for acl in acls if acl["resource_name"] == "*"}
        assert allowed == {"User:carol"}
        assert invoke("security", "disable").status == 0
        acls = json.loads(invoke("security", "acl", "list", "--format", "json").stdout)["matches"]
        assert len(acls) == 2
    finally:
        invoke("security", "acl", "delete", "--topic", "orders", "--no-confirm")
        invoke("security", "role", "delete", "readers", "--no-confirm")
        for user in ("alice", "bob", "carol"):
            invoke("security", "user", "delete", user)


@pytest.mark.integration
def test_enabling_again_grants_nothing_to_a_user_that_acls_kept_out(broker, invoke):
    try:
        for user in ("app", "narrowed"):
            assert invoke("security", "user", "create", user).status == 0
        assert invoke("security", "enable").status == 0
        assert invoke("security", "user", "create", "intern").status == 0
        narrowing = ("--allow-principal", "narrowed", "--topic", "*", "--no-confirm")
        assert invoke("security", "acl", "delete", *narrowing).status == 0
        assert invoke("security", "disable", "--force").status == 0
        assert invoke("security", "enable").status == 0
        acls = as_json(invoke, "security", "acl", "list")["matches"]
        assert {acl["principal"] for acl in acls} == {"User:app"}
        assert "rpk-without-access" not in invoke("security", "role", "list").stdout
    finally:
        for user in ("narrowed", "intern"):
            invoke("security", "user", "delete", user)
        invoke("security", "disable", "--force")
        invoke("security", "user", "delete", "app")


@pytest.mark.integration
def test_enable_closes_the_metrics_of_a_development_container(broker, invoke):
    def is_open():
        return invoke("cluster", "config", "get", "admin_api_anonymous_metrics").stdout.strip() == "true"

    opened = ("admin_api_require_auth=false", "admin_api_anonymous_metrics=true")
    assert invoke("cluster", "config", "set", *opened).status == 0
    assert (invoke("security", "enable").status, is_open()) == (0, False)
    assert (invoke("security", "disable").status, is_open()) == (0, True)
    assert (
        invoke("cluster", "config", "set", "admin_api_require_auth=", "admin_api_anonymous_metrics=").status
        == 0
    )


@pytest.mark.integration
def test_certificates_and_password_are_renewed(broker, invoke, home, monkeypatch):
    refused = invoke("security", "rotate", "password")
    assert refused.status == 5
    assert "rpk security enable" in refused.stderr
    assert invoke("security", "enable").status == 0

    def certificate():
        status = json.loads(invoke("security", "status", "--format", "json").stdout)
        return status["brokers"][0]["certificate"]["sha256"]

    def password():
        return (home / ".config" / "rpk" / "rpk.yaml").read_text().split("password: ")[1].split()[0]

    before = certificate()
    assert invoke("security", "rotate", "certificates", "--dry-run").status == 0
    assert certificate() == before
    assert invoke("security", "rotate", "certificates").status == 0
    assert certificate() != before

    old, number = password(), 1
    while killed(invoke, monkeypatch, number, "security", "rotate", "password", written=number % 2 == 1):
        assert_profile_has_access(invoke)
        number += 1
    assert number > 2
    assert password() != old
    assert_profile_has_access(invoke)
    assert invoke("security", "user", "list", "-X", f"pass={old}").status == 4
    assert invoke("security", "disable").status == 0


@pytest.mark.integration
def test_rotate_replaces_expired_certificates(broker, invoke, home, monkeypatch):
    """The broker cannot renew its own certificate, because the release that secured it gave it no signing key."""
    monkeypatch.setattr(InstallSigningKey, "do", lambda *_: None)
    assert invoke("security", "enable").status == 0
    with monkeypatch.context() as patch:
        patch.setattr(authority, "NODE_DAYS", 5 / 86_400)
        invoke("security", "rotate", "certificates")
    wait_until(lambda: "expired" in invoke("topic", "list").stderr)
    assert "rpk security rotate certificates" in invoke("security", "status").stderr
    assert invoke("security", "rotate", "certificates", "--dry-run").status == 0
    # Rewrite the journal as if this broker had joined later, in place of broker 7.
    (path,) = home.rglob("journal.json")
    original = path.read_text()
    journal = json.loads(original)
    ((node, addresses),) = journal["brokers"].items()
    journal["brokers"] = {"7": addresses}
    for step in journal["steps"]:
        step["name"] = step["name"].replace(f" {node}", " 7")
    path.write_text(json.dumps(journal))
    result = invoke("security", "rotate", "certificates")
    path.write_text(original)
    assert result.status == 0, result.stderr
    assert_profile_has_access(invoke)
    assert invoke("security", "disable").status == 0


@pytest.mark.parametrize(("admin", "kafka"), [("public:9644", "public:9093"), ("other:9644", "private:9092")])
def test_advertised_address_prefers_the_host_of_the_admin_api(admin, kafka):
    listeners = [{"address": "private", "port": 9092}, {"address": "public", "port": 9093}]
    brokers = SimpleNamespace(node_config=lambda _: {"advertised_kafka_api": listeners})
    assert advertised_address(SimpleNamespace(brokers=brokers), admin) == kafka


@pytest.mark.integration
def test_disable_works_after_a_broker_lost_its_certificate(broker, invoke, home, monkeypatch):
    before = state(invoke, home)
    assert killed(invoke, monkeypatch, 9, "security", "enable", written=True)
    context = ssl.create_default_context()
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    url = f"https://{broker.admin_url.removeprefix('http://')}/v1/security/tls"
    headers = {"User-Agent": "rpk"}  # any other user agent would count as a connected client
    request = urllib.request.Request(url, method="DELETE", headers=headers)
    with urllib.request.urlopen(request, context=context, timeout=30):
        pass
    refused = invoke("security", "enable")
    assert "no longer accepts TLS" in refused.stderr
    result = invoke("security", "disable")
    assert result.status == 0, result.stderr
    assert state(invoke, home) == before


@pytest.mark.integration
def test_enable_refuses_broker_certified_by_another_ca(broker, invoke, home, monkeypatch):
    before = state(invoke, home)
    journals = home / ".config" / "rpk" / "security"
    assert killed(
        invoke, monkeypatch, 5, "security", "enable", written=True
    )  # the certificate is installed by now
    (first,) = (path for path in journals.iterdir() if path.is_dir())
    files = {path.name: path.read_bytes() for path in first.iterdir()}
    for name, content in zip(("ca.pem", "ca-key.pem"), authority.new_authority("another"), strict=True):
        (first / name).write_text(content)
    journal = json.loads(files["journal.json"])
    journal["steps"] = [step for step in journal["steps"] if step["name"] == "authority"]
    (first / "journal.json").write_text(json.dumps(journal))
    assert "has since been issued a certificate by another CA" in invoke("security", "enable").stderr
    assert invoke("security", "disable").status == 0
    first.mkdir()
    for name, content in files.items():
        (first / name).write_bytes(content)
    assert invoke("security", "enable").status == 0  # the first operator's certificate is intact
    assert_profile_has_access(invoke)
    assert invoke("security", "disable").status == 0
    assert state(invoke, home) == before


@pytest.mark.integration
@pytest.mark.parametrize(
    "text", ['{"version":', '{"version": "x"}', '{"version": 1, "steps": [], "brokers": 5}']
)
def test_corrupt_journal_of_another_cluster_is_ignored(broker, invoke, home, text):
    other = home / ".config" / "rpk" / "security" / "other"
    other.mkdir(parents=True)
    (other / "journal.json").write_text(text)
    assert invoke("security", "enable", "--dry-run").status == 0


def as_json(invoke, *words):
    result = invoke(*words, "--format", "json")
    assert result.status == 0, result.stderr
    return json.loads(result.stdout)


def certificate_of(invoke, *flags):
    return as_json(invoke, "security", "status", *flags)["brokers"][0]["certificate"]["sha256"]


@pytest.mark.integration
@pytest.mark.parametrize(
    "journal",
    ["missing", *(pytest.param(each, marks=pytest.mark.soak) for each in ("stale password", "stale CA"))],
)
def test_another_superuser_rotates_and_disables(broker, invoke, home, tmp_path, journal):
    as_json(invoke, "security", "enable")
    shared = tmp_path / "carol.yaml"
    as_json(invoke, "security", "user", "create", "carol", "--superuser", "--profile-file", str(shared))
    assert invoke("profile", "create", "carol", "--from-profile", str(shared)).status == 0
    (path,) = home.rglob("journal.json")
    if journal == "missing":
        shutil.rmtree(path.parent)
    elif journal == "stale password":
        as_json(invoke, "security", "user", "update", "admin", "--new-password", "another-password")
    else:
        for name, content in zip(("ca.pem", "ca-key.pem"), authority.new_authority("former"), strict=True):
            path.with_name(name).write_text(content)

    before = certificate_of(invoke)
    as_json(invoke, "security", "rotate", "certificates")
    assert certificate_of(invoke) != before
    as_json(invoke, "cluster", "config", "set", "enable_sasl", "false")
    as_json(invoke, "security", "enable")
    assert as_json(invoke, "security", "status")["kafka_login"] == "required"
    as_json(invoke, "security", "disable")

    assert invoke("profile", "use", "old").status == 0
    status = as_json(invoke, "security", "status")
    assert (status["admin_login"], status["acls_in_force"]) == ("optional", False)
    assert status["brokers"][0]["certificate"] is None
    assert len(list(home.glob(".config/rpk/security/replaced/*/ca-key.pem"))) == (journal != "missing")
    for user in ("admin", "carol"):
        as_json(invoke, "security", "user", "delete", user)
    as_json(invoke, "cluster", "config", "set", "superusers", "[]")


@pytest.mark.integration
def test_host_uses_its_own_ca_and_login(broker, invoke, home, tmp_path):
    as_json(invoke, "security", "enable")
    saved = json.loads(next(home.rglob("journal.json")).read_text())
    node = tmp_path / "redpanda.yaml"
    section = {
        "data_directory": str(broker.data_directory),
        "kafka_api": [{"address": broker.address, "port": int(broker.bootstrap.rpartition(":")[2])}],
        "admin": [{"address": broker.address, "port": broker.admin_port}],
    }
    node.write_text(json.dumps({"redpanda": section}))
    (tmp_path / "host_login").write_text(f"admin:{saved['password']}:{saved['mechanism']}\n")
    options = SimpleNamespace(config=str(node), overrides=[], legacy=[], ignore_profile=False, profile=None)

    def resolved(**variables):
        return resolve(options, {"HOME": str(tmp_path), **variables})

    variables = host_variables(resolved())
    assert (variables["RPK_USER"], variables["RPK_BROKERS"]) == ("admin", broker.bootstrap)
    assert variables["RPK_TLS_CA"] == variables["RPK_ADMIN_TLS_CA"] == HOST_CA
    assert Path(resolved().admin_tls.ca_file).read_text() == next(home.rglob("ca.pem")).read_text()
    assert resolved(RPK_BROKERS="elsewhere:9092").sasl is None
    assert resolved(RPK_TLS_ENABLED="false").sasl is None
    as_json(invoke, "security", "disable")
    assert (resolved().sasl, resolved().admin_tls) == (None, None)
