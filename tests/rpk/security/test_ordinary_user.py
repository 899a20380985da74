"""Commands work with less detail for a user who may not describe the cluster."""

import json

import pytest
import requests

from tests.rpk.security.sasl_broker import broker

__all__ = ["broker"]
pytestmark = pytest.mark.integration


@pytest.fixture
def admin(invoke, broker):
    """Run a command as the superuser. The user `app` may use only the topic and the group `mine`."""

    def run(line):
        done = invoke(*line.split(), "-X", "user=admin")
        assert done.status == 0, done.stderr
        return done

    run("security user create app --new-password secret")
    run("topic create mine")
    run("security acl create --allow-principal app --operation all --topic mine --group mine")
    return run


def test_commands_name_what_they_could_not_check(invoke, admin):
    assert invoke("topic", "produce", "mine", stdin="a\n").status == 0
    for line in (
        "topic consume mine -g mine -n 1",
        "topic describe mine",
        "group describe mine",
        "cluster info",
    ):
        assert invoke(*line.split()).status == 0, line
    storage = invoke("topic", "describe-storage", "mine", "--format", "json")
    assert json.loads(storage.stdout)["summary"]["cloud_storage_mode"] == "unknown"

    admin("topic alter-config mine --set retention.ms=123456789")
    report = json.loads(invoke("doctor", "--since", "1h", "--format", "json").stdout)
    assert [each for each in report["findings"] if each["severity"] == "fatal"] == []
    (gap,) = (each for each in report["not_checked"] if "cluster health" in each["check"])
    assert "--operation describe --cluster" in gap["fix"]
    assert "mine" in {each["subject"] for each in report["history"]}

    health = invoke("cluster", "health")
    assert (health.status, "superuser" in health.stderr) == (4, False)
    admin(gap["fix"].partition(" run rpk ")[2])
    assert invoke("cluster", "health").status == 0


def test_the_prometheus_job_has_a_login_that_the_shown_commands_create(admin, broker, tmp_path):
    generated = admin("generate prometheus-config --format json")
    (job,) = json.loads(generated.stdout)
    assert job["basic_auth"] == {
        "username": "prometheus",
        "password_file": "/etc/prometheus/redpanda-password",
    }
    (tmp_path / "password").write_text("scrape-secret\n")
    notice = " ".join(admin("generate prometheus-config").stderr.split())
    for line in notice.partition("then run rpk ")[2].split(" and rpk "):
        admin(line.replace("FILE", str(tmp_path / "password")))
    url, login = broker.admin_url + job["metrics_path"], ("prometheus", "scrape-secret")
    assert requests.get(url, auth=login, timeout=60).ok
    admin("cluster config set admin_api_anonymous_metrics true")
    assert "basic_auth" not in admin("generate prometheus-config").stdout
