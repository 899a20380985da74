"""Tests that passwords stay out of trace logs, process lists, data directories, exports and errors (CVE-2026-33558)."""

from base64 import b64encode
from pathlib import Path

import pytest

from tests.support.brokers.broker import BrokerProcess

pytestmark = pytest.mark.integration

FIRST, CHANGED, GUESSED, KEY = "zq1first9", "zq2changed9", "zq3guessed9", "zq4key9"
SECRETS = (FIRST, CHANGED, GUESSED, KEY)


def encodings(secret):
    """Yield `secret` as plain text, as HTTP Basic credentials and as hex."""
    yield secret.encode()
    for user in ("admin", "app"):
        yield b64encode(f"{user}:{secret}".encode()).rstrip(b"=")[:-1]
    yield secret.encode().hex().encode()


def leaked_secrets(data, secrets=SECRETS):
    """Return the secrets that occur in `data` in any encoding."""
    return [secret for secret in secrets if any(each in data for each in encodings(secret))]


@pytest.fixture
def broker(home, monkeypatch, tmp_path):
    """A broker with SASL, ACLs, audit logging and trace logging enabled."""
    process = BrokerProcess(
        tmp_path / "broker",
        forkable=False,
        cluster={
            "enable_sasl": True,
            "sasl_mechanisms": ["SCRAM", "PLAIN"],
            "superusers": ["admin"],
            "admin_api_require_auth": True,
            "audit_enabled": True,
            "audit_enabled_event_types": ["management", "authenticate", "admin", "describe"],
        },
        environment={"RP_BOOTSTRAP_USER": f"admin:{FIRST}"},
        arguments=("--default-log-level", "trace"),
    )
    with process:
        monkeypatch.setenv("RPK_BROKERS", process.bootstrap)
        monkeypatch.setenv("RPK_ADMIN_HOSTS", process.admin_url.removeprefix("http://"))
        yield process


def test_passwords_do_not_leak_to_output_logs_or_data_files(invoke, broker, home, monkeypatch):
    outputs = []

    def run(user, password, *words, stdin="", statuses=(0,)):
        monkeypatch.setenv("RPK_USER", user)
        monkeypatch.setenv("RPK_PASS", password)
        done = invoke(*words, "-v", stdin=stdin)
        assert done.status in statuses, (words, done)
        outputs.append((words, (done.stdout + done.stderr).encode()))
        return done

    plain = ("-X", "sasl.mechanism=PLAIN")
    (home / "first").write_text(f"{FIRST}\n")
    run("admin", FIRST, "security", "user", "create", "app", "--password-file", home / "first")
    update = ("security", "user", "update", "app", "--mechanism", "SCRAM-SHA-256", "--password-stdin")
    run("admin", FIRST, *update, stdin=f"{CHANGED}\n")
    run("app", CHANGED, "topic", "list", *plain)
    run("app", CHANGED, "topic", "create", "orders", statuses=(1, 4))
    for more in (plain, ()):
        run("app", GUESSED, "topic", "list", *more, statuses=(4,))
    run("app", GUESSED, "cluster", "config", "get", "superusers", statuses=(4,))
    run("admin", FIRST, "security", "user", "create", "app", "--password", GUESSED, statuses=(1,))
    run("admin", FIRST, "cluster", "config", "set", "cloud_storage_secret_key", KEY)
    run("admin", FIRST, "cluster", "config", "export", "--filename", home / "export.yaml", "--all")
    run("admin", FIRST, "cluster", "config", "list", "--all")
    run("admin", FIRST, "cluster", "config", "get", "cloud_storage_secret_key")
    run("admin", FIRST, "security", "status", statuses=(0, 1))
    run("admin", FIRST, "profile", "create", "closed", "-s", "user=admin", "-s", f"pass={FIRST}")
    for words in (("print",), ("current", "--explain"), ("list",), ("validate",)):
        run("admin", FIRST, "profile", *words, statuses=(0, 1, 3))

    command_line = Path(f"/proc/{broker.pid}/cmdline").read_bytes()
    broker.stop()
    assert [(words, leaked_secrets(text)) for words, text in outputs if leaked_secrets(text)] == []
    assert leaked_secrets((home / ".config" / "rpk" / "rpk.yaml").read_bytes()) == [FIRST], (
        "what is there is found"
    )
    assert leaked_secrets((home / "export.yaml").read_bytes()) == []
    assert leaked_secrets(command_line) == []
    assert leaked_secrets(broker.log_path.read_bytes()) == []
    passwords = (FIRST, CHANGED, GUESSED)
    files = [path for path in broker.data_directory.rglob("*") if path.is_file()]
    assert len(files) > 5
    assert [path for path in files if leaked_secrets(path.read_bytes(), passwords)] == []
