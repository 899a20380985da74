"""Conditions from real brokers: who may see them, and that healthy clusters have no critical ones."""

import json
import time

import pytest
import requests
from confluent_kafka import KafkaError, Producer
from confluent_kafka.admin import AdminClient, NewTopic

from tests.chaos.history import Load
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.cluster import ClusterProcesses
from tests.support.waiting import WAIT_SECONDS_MAX, wait_until

pytestmark = pytest.mark.integration


def produce_too_large(bootstrap, topic):
    admin = AdminClient({"bootstrap.servers": bootstrap})
    created = admin.create_topics([NewTopic(topic, 1, 1, config={"max.message.bytes": "1000"})])
    created[topic].result(WAIT_SECONDS_MAX)
    producer, errors = Producer({"bootstrap.servers": bootstrap}), []
    producer.produce(topic, b"x" * 5_000, on_delivery=lambda error, _: errors.append(error.code()))
    producer.flush(WAIT_SECONDS_MAX)
    assert errors == [KafkaError.MSG_SIZE_TOO_LARGE]


def test_a_user_sees_only_the_conditions_of_topics_that_it_may_describe(invoke, home, monkeypatch, tmp_path):
    with BrokerProcess(tmp_path / "broker") as broker:
        monkeypatch.setenv("RPK_BROKERS", broker.bootstrap)
        monkeypatch.setenv("RPK_ADMIN_HOSTS", broker.admin_url.removeprefix("http://"))
        for topic in ("mine", "secret"):
            produce_too_large(broker.bootstrap, topic)
        metrics = requests.get(f"{broker.admin_url}/public_metrics", timeout=WAIT_SECONDS_MAX).text
        assert 'redpanda_kind="records_too_large",redpanda_severity="warning"} 2' in metrics

        for line in (
            "security user create admin --password sesame",
            "security user create app --password sesame",
            "security acl create --allow-principal app --operation describe --topic mine",
        ):
            assert invoke(*line.split()).status == 0
        properties = {
            "superusers": ["admin"],
            "admin_api_require_auth": True,
            "kafka_enable_authorization": True,
        }

        def request(method, path, user, **options):
            auth = user and (user, "sesame")
            return requests.request(
                method, broker.admin_url + path, auth=auth, timeout=WAIT_SECONDS_MAX, **options
            )

        changed = request("PUT", "/v1/cluster_config", "admin", json={"upsert": properties, "remove": []})
        assert changed.ok, changed.text
        assert request("GET", "/v1/cluster/conditions", None).status_code == 401
        everything = request("GET", "/v1/cluster/conditions", "admin").json()
        assert {"mine", "secret"} <= {each["subject"] for each in everything["conditions"]}
        filtered = request("GET", "/v1/cluster/conditions", "app")
        assert [each["subject"] for each in filtered.json()["conditions"]] == ["mine"]
        assert filtered.json()["hidden_count"] >= 1
        assert "secret" not in filtered.text

        at = ("-X", "user=admin", "-X", "pass=sesame")
        for topic in ("mine", "secret"):
            changed = invoke("topic", "alter-config", topic, "--set", "retention.ms=123456", *at)
            assert changed.status == 0, changed.stderr
        history = request("GET", "/v1/cluster/conditions/history", "app")
        assert [each["subject"] for each in history.json()["conditions"]] == ["mine"]
        assert "123456" not in history.text
        assert "123456" in request("GET", "/v1/cluster/conditions/history", "admin").text


def test_doctor_lists_a_problem_from_before_a_crash(invoke, home, monkeypatch, tmp_path):
    with BrokerProcess(tmp_path / "broker") as broker:
        produce_too_large(broker.bootstrap, "orders")
        wait_until(
            lambda: any(b"orders" in each.read_bytes() for each in tmp_path.rglob("condition_history")),
            "the history is saved",
        )
        broker.kill()
        broker.start()
        monkeypatch.setenv("RPK_BROKERS", broker.bootstrap)
        monkeypatch.setenv("RPK_ADMIN_HOSTS", broker.admin_url.removeprefix("http://"))
        current, earlier = invoke("doctor", "--since", "1h").stdout.split("EARLIER PROBLEMS")
        assert "orders" not in current
        assert "max.message.bytes" in earlier
        assert "recorded no shutdown" in earlier
        assert "orders" not in invoke("doctor", "--since", "1ms").stdout


@pytest.mark.soak
@pytest.mark.timeout(600)
def test_load_and_a_rolling_restart_cause_no_fatal_finding(invoke, home, tmp_path):
    cluster = ClusterProcesses(tmp_path / "cluster")
    try:
        cluster.start()
        hosts = ",".join(broker.admin_url.removeprefix("http://") for broker in cluster.brokers)
        admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
        admin.create_topics([NewTopic("load", 6, 3)])["load"].result(WAIT_SECONDS_MAX)

        def assert_no_fatal_finding(seconds):
            deadline = time.monotonic() + seconds
            while time.monotonic() < deadline:
                at = ("-X", f"brokers={cluster.bootstrap}", "-X", f"admin.hosts={hosts}")
                findings = json.loads(invoke("doctor", "--format", "json", *at).stdout)["findings"]
                assert [each for each in findings if each["severity"] == "fatal"] == []

        with Load(cluster.bootstrap, "load", 6) as load:
            load.wait_for_progress(100)
            assert_no_fatal_finding(30)
            for node, broker in enumerate(cluster.brokers):
                other, path = (node + 1) % 3, f"/v1/brokers/{node}"
                cluster.admin(f"{path}/maintenance", at=other, method="PUT")
                wait_until(
                    lambda other=other, path=path: cluster.admin(path, at=other)["maintenance_status"][
                        "finished"
                    ],
                    "the broker is drained",
                )
                assert broker.stop() == 0
                assert_no_fatal_finding(20)
                broker.start()
                assert_no_fatal_finding(5)
                cluster.admin(f"{path}/maintenance", at=other, method="DELETE")
                cluster.wait_healthy(at=other)
            assert_no_fatal_finding(10)
    finally:
        cluster.stop()
