"""Findings and fixes that `rpk doctor` reports for broken settings, hosts and clusters."""

import json
import socket

import pytest

from rpk.cluster.health.finding import NOT_CHECKED, Finding
from rpk.config.settings import Settings, Value
from rpk.doctor import command
from rpk.doctor.checks import Clients, _transforms, diagnose, host_findings
from rpk.tune.checks.row import boolean, tuner_fix
from tests.support.brokers.local_cluster import LocalCluster
from tests.support.fakes.admin import FakeAdmin
from tests.support.fakes.kafka import FakeBroker
from tests.support.fakes.machines import MACHINES

SHORT_TIMEOUTS = ("-X", "globals.dial_timeout=300ms", "--timeout", "1s")


def findings(result, status=10):
    assert result.status == status, result
    return {each["area"]: each for each in json.loads(result.stdout)["findings"]}


def test_invalid_settings_are_reported(invoke):
    reported = findings(invoke("doctor", "--format", "json", "-X", "brokers=a:99999"))
    assert "is not a valid address" in reported["settings"]["finding"]
    reported = findings(invoke("doctor", "--format", "json", "-X", "brokers=a:1", "-X", "tls.cert=x.pem"))
    assert "tls.key is not" in reported["settings"]["finding"]


def test_unreachable_advertised_address_is_reported(invoke):
    with FakeBroker(advertised=("127.0.0.1", 1)) as broker:
        reported = findings(
            invoke("doctor", "--format", "json", "-X", f"brokers={broker.address}", *SHORT_TIMEOUTS)
        )
    assert "its advertised address 127.0.0.1:1" in reported["listeners"]["finding"]
    assert "advertised_kafka_api" in reported["listeners"]["fix"]


def test_diagnose_needs_only_settings(capsys):
    with FakeBroker(advertised=("127.0.0.1", 1)) as broker:
        values = {"brokers": broker.address, "admin.hosts": "127.0.0.1:1"}
        settings = Settings({key: Value(text=text, source="test") for key, text in values.items()})
        reported = diagnose(Clients(settings, timeout_s=1))
    assert ("listeners", "fatal") in [(each.area, each.severity) for each in reported]
    assert capsys.readouterr() == ("", "")


def test_missing_admin_api_is_listed_as_not_checked(invoke, monkeypatch):
    with FakeBroker() as broker, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        monkeypatch.setattr("rpk.config.settings.ADMIN_PORT", closed.getsockname()[1])
        result = invoke("doctor", "--strict", "--format", "json", "-X", f"brokers={broker.address}")
    assert findings(result, status=0) == {}
    assert "Apache Kafka has none" in str(json.loads(result.stdout)["not_checked"])


def test_stopped_transform_is_reported():
    running = {"partition": 0, "status": "running"}
    errored = {"partition": 1, "status": "errored", "error": "no", "offset": 7}

    listed = [
        {"name": name, "input_topic": "in", "status": status}
        for name, status in (("good", [running]), ("mask", [running, errored]))
    ]
    (reported,) = _transforms(FakeAdmin(lambda *_: listed))
    assert (reported.finding, reported.evidence) == ("transform mask stopped", "in/1 offset 7: no")


def test_only_the_checks_of_this_host_offer_their_tuners():
    rows = [boolean("a", "A", False, tuner_fix("net")), boolean("b", "B", False, "rpk redpanda tune all")]
    assert [each.commands for each in host_findings(rows, fixable=True)] == [
        [("redpanda", "tune", "net")],
        [],
    ]
    assert [each.commands for each in host_findings(rows, fixable=False)] == [[], []]


def test_invalid_config_and_untuned_host_are_reported(invoke, tmp_path):
    root = tmp_path / "root"
    root.mkdir()
    MACHINES["nvme_server"](root)
    (root / "etc/redpanda").mkdir(parents=True, exist_ok=True)
    (root / "etc/redpanda/redpanda.yaml").write_text("redpanda:\n  data_directory: ''\n")
    with FakeBroker() as broker:
        words = ("doctor", "--root", str(root), "-X", f"brokers={broker.address}", *SHORT_TIMEOUTS)
        result = invoke(*words, "--format", "json")
        output = invoke(*words).stdout
    assert result.status == 10
    by_finding = {each["finding"]: each for each in json.loads(result.stdout)["findings"]}
    assert "Config file is invalid: redpanda.data_directory: is missing" in by_finding
    (backlog,) = [
        each for finding, each in by_finding.items() if finding.startswith("Max syn backlog size: 1024")
    ]
    assert "Swappiness: 60, expected 1" in by_finding, list(by_finding)
    assert backlog["fix"] == "rpk redpanda tune net"
    assert "HOW TO FIX" in output


@pytest.mark.timeout(240)
@pytest.mark.soak
def test_fix_restarts_a_dead_majority(tmp_path):
    cluster = LocalCluster(tmp_path)
    try:
        cluster.start(3)
        cluster.rpk("topic", "create", "t", "-r", "3")
        # A busy test machine causes true findings about the CPU.
        assert [each for each in cluster.json("doctor")["findings"] if each["area"] != "cpu"] == []
        # Swap the Kafka API and Admin API addresses.
        swapped = (f"brokers={cluster.admin(0)}", f"admin.hosts={cluster.addresses(0)}")
        output = cluster.rpk("doctor", "-X", swapped[0], "-X", swapped[1], expected=10).stdout
        assert "Admin API" in output
        cluster.rpk("container", "kill", "1")
        cluster.rpk("container", "kill", "2")

        def fatal():
            reported = json.loads(cluster.rpk("doctor", "--format", "json", expected=10).stdout)["findings"]
            return [each for each in reported if each["severity"] == "fatal"]

        cluster.wait(lambda: "no majority" in str(fatal()[0]["effects"]), "two dead brokers are noticed")
        assert [(each["finding"], each["fix"]) for each in fatal()] == [
            ("brokers 1, 2 are down", "rpk container start")
        ]
        dry = cluster.rpk("doctor", "--fix", "--dry-run", expected=10)
        assert "would run: rpk container start" in dry.stderr
        cluster.rpk("doctor", "--fix", "--yes", expected=None)
        assert [row["status"] for row in cluster.brokers()] == ["running"] * 3
        cluster.rpk("cluster", "health", "--exit-when-healthy", "--timeout", "1m")
        assert cluster.json("doctor")["ok"]
    finally:
        cluster.purge()


@pytest.mark.parametrize(
    ("areas", "sentence"),
    [
        ((), "No problems found.\n"),
        (("host",), "No problems found in the cluster.\n"),
        (("host", "groups"), "Not everything could be checked"),
    ],
)
def test_no_problems_is_claimed_only_for_what_was_checked(invoke, monkeypatch, areas, sentence):
    skipped = [Finding(area, NOT_CHECKED, "a check", "a reason") for area in areas]
    monkeypatch.setattr(command, "_collect", lambda *_, **__: skipped)
    result = invoke("doctor", "--strict")
    assert (result.status, result.stdout.startswith(sentence)) == (0, True)


def test_terminal_shows_a_finding_once_and_a_pipe_keeps_the_table(invoke, monkeypatch):
    texts = ("broker 1 is down", "connection refused", "start it")
    monkeypatch.setattr(command, "_collect", lambda *_, **__: [Finding("broker", "fatal", *texts)])
    piped = invoke("doctor")
    assert piped.stdout.splitlines()[1:3] == ["fatal     broker  broker 1 is down", ""]
    assert "broker 1 is down" in piped.stderr
    monkeypatch.setattr(command, "is_terminal", lambda _: True)
    monkeypatch.setattr("rpk.out.output.Output.is_attended", True)
    shown = invoke("doctor")
    assert (shown.status, [(shown.stdout + shown.stderr).count(text) for text in texts]) == (10, [1, 1, 1])
