"""Tests that passwords do not leak into logs, process arguments, Admin API responses or rpk output."""

import subprocess
from pathlib import Path

import pytest

from tests.attacks.conftest import ADMIN, PASSWORD
from tests.rpk.end_to_end.conftest import RPK

pytestmark = [pytest.mark.integration, pytest.mark.xdist_group("attacks"), pytest.mark.timeout(180)]
OTHER_PASSWORD = "other-passw0rd"
WRONG_PASSWORD = "guessed-passw0rd"


def contains_password(text):
    return any(secret in text for secret in (PASSWORD, OTHER_PASSWORD, WRONG_PASSWORD))


def test_row_25_no_password_in_logs_or_arguments(target):
    for level in ("debug", "info"):
        assert target.http("PUT", f"/v1/config/log_level/engine?level={level}&expires=60")[0] == 200
        for mechanism in ("SCRAM-SHA-256", "PLAIN"):
            target.connect(ADMIN, mechanism=mechanism).close()
            with target.connect() as attacker:
                assert attacker.log_in("alice", WRONG_PASSWORD, mechanism).error_code
            with target.connect() as attacker:
                assert attacker.log_in(WRONG_PASSWORD, WRONG_PASSWORD, mechanism).error_code
        body = {"username": "fresh", "password": OTHER_PASSWORD, "algorithm": "SCRAM-SHA-256"}
        changed = {name: value for name, value in body.items() if name != "username"}
        assert target.http("POST", "/v1/security/users", body)[0] == 200
        assert target.http("POST", "/v1/security/users", {**body, "algorithm": OTHER_PASSWORD})[0] == 400
        assert (
            target.http("PUT", "/v1/security/users/fresh", {**changed, "password": WRONG_PASSWORD})[0] == 200
        )
        assert target.http("DELETE", "/v1/security/users/fresh")[0] == 200
    # The broker logs the user name of a failed login, so a password typed as the user name appears in that
    # line only.
    log = "\n".join(
        line
        for line in target.log().splitlines()
        if f"user {WRONG_PASSWORD!r} failed to authenticate" not in line
    )
    assert log
    assert not contains_password(log)
    assert not contains_password(Path(f"/proc/{target.pid}/cmdline").read_text())
    for path in (
        "/v1/node_config",
        "/v1/cluster_config",
        "/v1/cluster/conditions",
        "/v1/security/users",
        "/public_metrics",
        "/metrics",
    ):
        status, text = target.http("GET", path)
        assert status == 200
        assert not contains_password(text), path


def test_row_25_no_password_in_rpk_output(target, tmp_path):
    environment = {**target.environment, "RPK_PASS": PASSWORD, "XDG_CONFIG_HOME": str(tmp_path)}
    login = ("-X", f"brokers={target.bootstrap}", "-X", f"admin.hosts={target.address}:{target.admin_port}",
             "-X", f"user={ADMIN}")  # fmt: skip
    saved = ("profile", "create", "closed", "--set", f"user={ADMIN}")
    for args in (
        ("topic", "list", "-v", *login),
        ("security", "user", "list", "-v", *login),
        ("cluster", "config", "export", "-v", "--filename", str(tmp_path / "exported"), *login),
        (*saved, "-v"),
        ("profile", "print", "-v"),
        ("profile", "current", "--explain", "-v"),
    ):
        result = subprocess.run(
            [str(RPK), *args], capture_output=True, text=True, timeout=60, env=environment, check=False
        )
        assert result.returncode == 0, (args, result.stderr)
        assert not contains_password(result.stdout + result.stderr), args
    assert not contains_password((tmp_path / "exported").read_text())
