"""Environment values and record content that a transform prints or throws reach only authorized users."""

import json
import os
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.registry import ask
from tests.support.brokers.transforms import Transforms
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

MARKER = "m4rk3r"
VARIABLE, RECORD = f"{MARKER}-variable", f"{MARKER}-record"
ADMIN, VIEWER = ("admin", "admin-secret"), ("viewer", "viewer-secret")
CODE = """
import os

def transform(record):
    text = f"{os.environ['DB']} {record.value}"
    print(text)
    END
"""
ENDINGS = {
    "raises": ("raise ValueError(text)", {}),
    "exits": ("os.write(2, text.encode()); os._exit(3)", {}),
    "skips": ("raise ValueError(text)", {"on_error": "dead-letter", "dead_letter_topic": "dead"}),
}


def admin_api(broker, login, path, method="GET", body=None):
    headers = {"Content-Type": "application/json"}
    status, response = ask(broker.admin_url, method, path, body, login=login, headers=headers)
    assert status == 200, response
    return response


def rpk(broker, login, *words, home):
    access = {
        "brokers": broker.bootstrap,
        "admin.hosts": broker.admin_url,
        "user": login[0],
        "pass": login[1],
    }
    line = [
        Path(sys.executable).with_name("rpk"),
        *words,
        *(f"-X{key}={value}" for key, value in access.items()),
    ]
    environment = {**os.environ, "XDG_CONFIG_HOME": str(home)}
    done = subprocess.run(line, capture_output=True, text=True, timeout=120, env=environment, check=False)
    return done.stdout + done.stderr


@pytest.fixture(scope="module")
def transforms(tmp_path_factory):
    """Transforms that have all failed on the record, on a broker whose Admin API requires authentication."""
    directory, user = tmp_path_factory.mktemp("broker"), {"RP_BOOTSTRAP_USER": ":".join(ADMIN)}
    with BrokerProcess(directory, cluster={"superusers": ["admin"]}, environment=user) as broker:
        admin_api(broker, ADMIN, "/v1/config/log_level/engine?level=trace&expires=600", "PUT")
        transforms = Transforms(broker)
        transforms.create("in", "out", "dead")
        transforms.produce("in", [RECORD])
        for name, (ending, fields) in ENDINGS.items():
            variables = [{"key": "DB", "value": VARIABLE}]
            code = CODE.replace("END", ending)
            assert transforms.deploy(name, code, file_name="t.py", environment=variables, **fields)[0] == 200
        for name in ENDINGS:
            transforms.wait(lambda name=name: transforms.listed(name)["status"][0].get("error"), name)
        viewer = {"username": VIEWER[0], "password": VIEWER[1], "algorithm": "SCRAM-SHA-256"}
        admin_api(broker, ADMIN, "/v1/security/users", "POST", viewer)
        required = {"upsert": {"admin_api_require_auth": True}, "remove": []}
        admin_api(broker, ADMIN, "/v1/cluster_config", "PUT", required)
        yield transforms


def test_only_superusers_see_variables_and_error_texts(transforms, tmp_path):
    (broker,) = transforms.brokers
    for listed in admin_api(broker, ADMIN, "/v1/transform"):
        assert listed["environment"] == [{"key": "DB", "value": VARIABLE}]
        assert RECORD in listed["status"][0]["error"]
    for listed in admin_api(broker, VIEWER, "/v1/transform"):
        assert listed["environment"] == [{"key": "DB", "value": "[secret]"}]
        assert (listed["status"][0]["error"], listed["status"][0]["offset"]) == ("[secret]", 0)
    for path in ("/v1/cluster/health_overview", "/metrics", "/public_metrics"):
        assert MARKER not in json.dumps(admin_api(broker, VIEWER, path)), path
    assert "in/0 offset 0, line 7: [secret]" in rpk(broker, VIEWER, "transform", "list", "-d", home=tmp_path)


def test_the_log_topic_and_dead_letters_have_no_variable(transforms):
    lines = transforms.values("_redpanda.transform_logs", 2 * len(ENDINGS))
    error = dict(transforms.messages("dead", 1)[0].headers())["transform.error"].decode()
    for text in (*lines, error):
        assert VARIABLE not in text
    assert all("[secret]" in text and RECORD in text for text in (lines[0], error))


def test_broker_log_and_debug_bundle_contain_no_variable_or_record(transforms, tmp_path):
    (broker,) = transforms.brokers
    wait_until(lambda: "transform raises stopped at" in broker.log())
    assert MARKER not in broker.log()
    path = tmp_path / "bundle.zip"
    rpk(broker, ADMIN, "debug", "bundle", "-o", str(path), "--metrics-samples", "1", home=tmp_path)
    with zipfile.ZipFile(path) as bundle:
        assert [name for name in bundle.namelist() if MARKER.encode() in bundle.read(name)] == []
        listed = json.loads(bundle.read("admin/transforms.json"))
    assert [entry["environment"] for entry in listed] == [[{"key": "DB", "value": "[REDACTED]"}]] * len(
        ENDINGS
    )
