"""`rpk debug bundle`: archive layout, redaction of planted secrets, and failure handling."""

import json
import os
import time
import zipfile
from pathlib import Path
from urllib.parse import quote

import pytest

from rpk.debug.bundle import _create
from rpk.debug.host import journal
from rpk.debug.scrub import Scrubber
from rpk.out.errors import OperationFailed
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.local_cluster import LocalCluster

PLANTED = {
    "in redpanda.yaml": "tr0ub4dor-scram",
    "in the log": "s3cret-in-a-line",
    "in JSON in the log": "s3cret-in-json",
    "in a URL": "s3cret-in-a-url",
    "as a token": "eyJhbGciOiJub25lIn0.e30.signature",
    "as a key": "MIIEvQIBADANBgkqhkiG9w0BAQEFAASC",
    "in the cloud": "wJalrXUtnFEMI-K7MDENG",
}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    home = tmp_path_factory.mktemp("home")
    cluster = LocalCluster(home)
    cluster.rpk("container", "start", "--any-port", "--secure")
    yield cluster
    cluster.purge()


@pytest.mark.integration
@pytest.mark.timeout(180)
def test_bundle_has_the_expected_layout_and_no_secrets(cluster, tmp_path):
    cluster.rpk("topic", "create", "orders")
    (row,) = cluster.brokers()
    folder = os.path.dirname(row["data_directory"])
    password = json.loads(Path(folder, "..", "cluster.json").read_text())["password"]
    with open(os.path.join(folder, "redpanda.yaml"), "a", encoding="utf-8") as file:
        file.write(f"pandaproxy_client:\n  scram_password: {PLANTED['in redpanda.yaml']}\n")
        file.write(f'rpk:\n  cloud_storage_secret_key: "{PLANTED["in the cloud"]}"\n')
    with open(row["log"], "a", encoding="utf-8") as file:
        file.write(
            f'password={PLANTED["in the log"]} and {{"password": "{PLANTED["in JSON in the log"]}"}}\n'
        )
        file.write(
            f"GET http://ann:{PLANTED['in a URL']}@host/ Authorization: Bearer {PLANTED['as a token']}\n"
        )
        file.write(f"-----BEGIN PRIVATE KEY-----\n{PLANTED['as a key']}\n-----END PRIVATE KEY-----\n")
        file.write(f"somebody typed {password} and {PLANTED['in redpanda.yaml']} as a user name\n")
    path = tmp_path / "bundle.zip"
    words = ("debug", "bundle", "-o", str(path), "--metrics-interval", "10ms")
    assert cluster.json(*words, "--dry-run")["dry_run"]
    assert not path.exists()
    result = cluster.json(*words)
    assert result["errors"] == []
    assert path.stat().st_mode & 0o777 == 0o600
    with zipfile.ZipFile(path) as archive:
        names = set(archive.namelist())
        texts = {name: archive.read(name).decode() for name in names}
    host_port = row["admin_address"].replace(":", "-")
    expected = {
        "admin/brokers.json", "admin/cluster_config.json", "admin/health_overview.json", "admin/license.json",
        "admin/conditions.json",
        f"admin/cluster_view_{host_port}.json", f"metrics/{host_port}/t0_metrics.txt", f"metrics/{host_port}/t1_public_metrics.txt",
        "kafka.json", "redpanda.yaml", "redpanda.log", "data-dir.txt", "proc/cpuinfo", "utils/uname.txt",
    }  # fmt: skip
    assert expected - names == set()
    assert json.loads(texts["admin/brokers.json"])[0]["version"]
    kafka = {each["Name"]: each for each in json.loads(texts["kafka.json"])}
    assert "orders" in [topic["name"] for topic in kafka["metadata"]["Response"]["topics"]]
    assert kafka["high_watermarks"]["Response"]["orders/0"]["offset"] == 0
    assert "somebody typed [REDACTED] and [REDACTED] as a user name" in texts["redpanda.log"]
    for where, secret in {**PLANTED, "of the cluster": password}.items():
        assert [name for name, text in texts.items() if secret in text] == [], where


@pytest.mark.integration
@pytest.mark.timeout(120)
def test_local_and_broker_redpanda_yaml_are_stored_separately(cluster, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("redpanda.yaml").write_text("redpanda:\n  data_directory: /found/here\n")
    result = cluster.rpk("debug", "bundle", "-o", "b.zip", "--metrics-samples", "1")
    assert "Duplicate" not in result.stderr
    with zipfile.ZipFile("b.zip") as archive:
        names = archive.namelist()
        assert "/found/here" in archive.read("redpanda.yaml").decode()
        assert "kafka_api" in archive.read("redpanda-0.yaml").decode()
    assert len(names) == len(set(names))


@pytest.mark.integration
@pytest.mark.timeout(120)
def test_remote_broker_logs_are_fetched_through_the_admin_api(invoke, home, monkeypatch, tmp_path):
    monkeypatch.setattr("rpk.debug.bundle.is_on_this_host", lambda _: False)
    with BrokerProcess(tmp_path / "broker") as broker:
        host_port = broker.admin_url.removeprefix("http://")
        at = ("-X", f"brokers={broker.bootstrap}", "-X", f"admin.hosts={host_port}")
        assert invoke("debug", "bundle", "-o", "b.zip", "--metrics-samples", "1", *at).status == 0
    with zipfile.ZipFile(home / "work" / "b.zip") as archive:
        log = archive.read(f"redpanda_{host_port.replace(':', '-')}.log").decode()
    assert log.splitlines()[0] in broker.log()


@pytest.mark.integration
@pytest.mark.timeout(120)
def test_unreachable_cluster_yields_host_data_and_errors_txt(invoke, home):
    (home / "node.yaml").write_text("redpanda:\n  data_directory: /named/there\n")
    result = invoke(
        "debug",
        "bundle",
        "-o",
        "b.zip",
        "--config",
        home / "node.yaml",
        "-X",
        "brokers=127.0.0.1:1",
        "-X",
        "admin.hosts=127.0.0.1:1",
        "--timeout",
        "1s",
    )
    assert result.status == 0
    with zipfile.ZipFile(home / "work" / "b.zip") as archive:
        assert "nothing is listening on 127.0.0.1:1" in archive.read("errors.txt").decode()
        assert "proc/cpuinfo" in archive.namelist()
        assert "/named/there" in archive.read("redpanda.yaml").decode()
    refused = invoke("debug", "bundle", "-o", "/nowhere/b.zip")
    assert refused.status == 1
    assert "cannot write /nowhere/b.zip" in refused.stderr


@pytest.mark.integration
def test_bundle_handles_non_utf8_text_and_a_1970_clock(home, invoke, monkeypatch):
    monkeypatch.setattr("rpk.debug.bundle.host.files", lambda: [("odd", "a name: \udcff")])
    monkeypatch.setattr("rpk.debug.bundle.host.programs", lambda: [])
    monkeypatch.setattr("rpk.debug.bundle.time.localtime", lambda *_: time.gmtime(0))
    at = ("-X", "brokers=127.0.0.1:1", "-X", "admin.hosts=127.0.0.1:1", "--timeout", "1s")
    (home / "work" / "b.zip").write_text("of before")
    (home / "work" / "b.zip").chmod(0o644)
    assert invoke("debug", "bundle", "-o", "b.zip", *at).status == 0
    assert (home / "work" / "b.zip").stat().st_mode & 0o777 == 0o600
    with zipfile.ZipFile(home / "work" / "b.zip") as archive:
        assert archive.read("odd") == b"a name: \\udcff"


def test_bundles_created_in_the_same_second_get_distinct_names(home):
    created = [_create("") for _ in range(3)]
    for _, descriptor in created:
        os.close(descriptor)
    assert len({path for path, _ in created}) == 3


@pytest.mark.integration
def test_incomplete_bundle_is_deleted(home, invoke, monkeypatch):
    def no_room():
        raise OSError(28, "No space left on device")

    monkeypatch.setattr("rpk.debug.bundle.host.files", no_room)
    at = ("-X", "brokers=127.0.0.1:1", "-X", "admin.hosts=127.0.0.1:1", "--timeout", "1s")
    done = invoke("debug", "bundle", *at)
    assert (done.status, "No space left" in done.stderr) == (1, True)
    assert list((home / "work").iterdir()) == []


@pytest.mark.integration
def test_journalctl_failure_is_reported(home, monkeypatch):
    (home / "journalctl").write_text("#!/bin/sh\necho 'Failed to parse timestamp: x' >&2\nexit 1\n")
    (home / "journalctl").chmod(0o755)
    monkeypatch.setenv("PATH", f"{home}:{os.environ['PATH']}")
    with pytest.raises(OperationFailed, match="Failed to parse timestamp"):
        journal("redpanda", "x", "", 100)


def test_json_and_url_encoded_secrets_are_redacted():
    secret = 'pa"ss wörd'
    scrubber = Scrubber()
    scrubber.learn({"password": secret})
    for text in (secret, json.dumps(secret), json.dumps(secret, ensure_ascii=False), quote(secret)):
        assert scrubber.clean(f"x {text} x").replace('"', "") == "x [REDACTED] x"


def test_short_values_are_not_redacted():
    scrubber = Scrubber()
    scrubber.learn({"password": "a", "deeper": [{"sasl_password": "long enough"}]})
    assert scrubber.clean("a cat is long enough") == "a cat is [REDACTED]"


@pytest.mark.integration
def test_long_journal_is_truncated_to_its_end(home, monkeypatch):
    (home / "journalctl").write_text("#!/bin/sh\nseq 200000\n")
    (home / "journalctl").chmod(0o755)
    monkeypatch.setenv("PATH", f"{home}:{os.environ['PATH']}")
    assert journal("redpanda", "yesterday", "", 14) == "199999\n200000\n"


@pytest.mark.parametrize("end", ["; it stops there and tries again", "…"])
def test_transform_error_text_from_earlier_releases_is_redacted(end):
    where = "WARN engine.transforms.processor - transform mask: in-0 offset 3, line 2 of the code: "
    assert Scrubber().clean(f"{where}Error: card 4111{end}\nnext") == f"{where}[REDACTED]{end}\nnext"


@pytest.mark.integration
@pytest.mark.parametrize(
    ("typed", "passed"),
    [
        ("@-1h", "@1769846400"),
        ("@2026-01-31", "@1769817600"),
        ("@1769850000123", "@1769850000"),
        ("2026-01-31T10:00:00+01:00", "@1769850000"),
        *((own, own) for own in ("yesterday", "-1h", "2026-01-31", "2026-01-31 10:00", "@1769850000", "@0")),
    ],
)
def test_times_are_converted_for_journalctl(home, monkeypatch, typed, passed):
    (home / "journalctl").write_text('#!/bin/sh\necho "$@"\n')
    (home / "journalctl").chmod(0o755)
    monkeypatch.setenv("PATH", f"{home}:{os.environ['PATH']}")
    monkeypatch.setattr("time.time", lambda: 1769850000.0)
    assert journal("redpanda", typed, typed, 1000).endswith(f"--since {passed} --until {passed}\n")
