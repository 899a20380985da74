"""A fenced host of a cluster with TLS, authentication and two shards per host."""

from concurrent.futures import ThreadPoolExecutor

import pytest
import requests
import yaml
from confluent_kafka import KafkaException, Producer
from confluent_kafka.admin import AdminClient, NewPartitions, NewTopic

from tests.support.brokers.cluster import ClusterProcesses
from tests.support.brokers.local_cluster import LocalCluster
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.integration, pytest.mark.timeout(300)]

PASSWORD = "first-password"
KEY = "a"
"""Belongs to the second of two partitions."""
REVOKED = ("deleted", "changed")


class Clients:
    """Clients that know only one broker's addresses."""

    def __init__(self, broker, ca_file):
        self._broker = broker
        self._ca_file = ca_file

    def http(self, api, method, path, body=None, user="kept", **options):
        url = getattr(self._broker, f"{api}_url").replace("http:", "https:") + path
        options |= {"json": body, "auth": (user, PASSWORD), "verify": self._ca_file}
        return requests.request(method, url, timeout=60, **options)

    def post_record(self, topic, user="kept"):
        headers = {"Content-Type": "application/vnd.kafka.json.v2+json"}
        body = {"records": [{"key": KEY, "value": user}]}
        return self.http("proxy", "POST", f"/topics/{topic}", body, user, headers=headers)

    def create_user(self, name, user):
        body = {"username": name, "password": PASSWORD, "algorithm": "SCRAM-SHA-256"}
        return self.http("admin", "POST", "/v1/security/users", body, user).status_code

    def _config(self, user):
        return {
            "bootstrap.servers": self._broker.bootstrap,
            "security.protocol": "sasl_ssl",
            "ssl.ca.location": self._ca_file,
            "sasl.mechanism": "SCRAM-SHA-256",
            "sasl.username": user,
            "sasl.password": PASSWORD,
            "log_level": 0,
        }

    def produce(self, topic, user, timeout_s=60):
        errors = []
        producer = Producer(self._config(user))
        producer.produce(topic, user, partition=0, on_delivery=lambda error, _: errors.append(error))
        producer.flush(timeout_s)
        return errors == [None]

    def add_partition(self, topic, replicas):
        admin = AdminClient(self._config("kept"))
        admin.create_partitions([NewPartitions(topic, 2, replica_assignment=[replicas])])[topic].result(60)

    def create_topic(self, name, replicas, user, timeout_s=60):
        admin = AdminClient(self._config(user))
        topic = NewTopic(name, 1, replica_assignment=[replicas])
        admin.create_topics([topic], request_timeout=timeout_s)[name].result()


@pytest.fixture
def cluster(tmp_path):
    processes = ClusterProcesses(tmp_path, shards=2, registry={}, proxy={})
    for broker in processes.brokers:
        document = yaml.safe_load(broker.config_path.read_text())
        document["redpanda"]["developer_mode"] = True
        broker.config_path.write_text(yaml.safe_dump(document))
    with processes:
        processes.wait_healthy(brokers=6, seconds=120)
        yield processes


def test_host_with_a_hung_disk_honors_revocations_and_returns(cluster, tmp_path):
    home = LocalCluster(tmp_path / "home")
    rpk = home.rpk
    health = cluster.admin("/v1/cluster/health_overview")
    hung = min(min(each["nodes"]) for each in health["hosts"] if health["controller_id"] not in each["nodes"])
    others = [node for node in range(3) if node != hung]
    broker = cluster.brokers[hung]
    hosts = ",".join(
        f"{each.address}:{each.admin_port + step}" for each in cluster.brokers for step in (0, 10_000)
    )
    rpk("profile", "create", "test", "--set", f"brokers={cluster.bootstrap}", "--set", f"admin.hosts={hosts}")
    rpk("security", "enable", "--no-confirm", "--force")  # the health checks above used plaintext
    for user in ("kept", *REVOKED):
        rpk("security", "user", "create", user, "-p", PASSWORD)
    rpk("cluster", "config", "set", "superusers", "[admin,kept,deleted,changed]")
    profiles = yaml.safe_load((tmp_path / "home/.config/rpk/rpk.yaml").read_text())["profiles"]
    (ca_file,) = (each["kafka_api"]["tls"]["ca_file"] for each in profiles if each["name"] != "test")
    clients, healthy = Clients(broker, ca_file), Clients(cluster.brokers[others[0]], ca_file)
    rpk("profile", "set", f"brokers={broker.bootstrap}", f"admin.hosts={broker.address}:{broker.admin_port}")
    for user, topic, replicas in (("deleted", "replicated", [hung, *others]), ("changed", "single", [hung])):
        clients.create_topic(topic, replicas, user)
        assert clients.produce(topic, user)
    clients.create_topic("grown", others[:1], "kept")
    assert clients.post_record("grown").ok
    stream = clients.http("proxy", "GET", "/topics/single/stream", user="deleted", stream=True)
    assert stream.ok

    assert clients.http("admin", "PUT", "/v1/debug/faults/slow_disk", {"delay_ms": 60_000}).ok
    assert healthy.http("admin", "DELETE", "/v1/security/users/deleted").ok
    healthy.add_partition("grown", others[:1])
    with ThreadPoolExecutor() as pool:  # both arrive while the broker is behind, before it is fenced
        keyed = pool.submit(clients.post_record, "grown")
        assert clients.create_user("early", "deleted") == 401
        assert keyed.result().status_code == 503 or keyed.result().json()["offsets"][0]["partition"] == 1
    rpk(
        "security",
        "user",
        "update",
        "changed",
        "--new-password",
        "second-password",
        "--mechanism",
        "SCRAM-SHA-256",
    )
    assert (
        "controller records" in clients.http("admin", "GET", "/v1/status/ready?strict=true").json()["fenced"]
    )
    conditions = clients.http("admin", "GET", "/v1/cluster/conditions")
    assert "broker_fenced" in conditions.text
    assert clients.http("admin", "GET", "/v1/node_config").json()["node_id"] == hung

    assert '"error_code": 50302' in stream.text
    assert clients.produce("replicated", "kept")
    for user in REVOKED:
        assert not clients.produce("replicated", user, timeout_s=1)
        with pytest.raises(KafkaException):
            clients.create_topic(user, others[:1], user, timeout_s=1)
        assert clients.create_user("late", user) == 401
        assert clients.post_record("replicated", user).status_code == 401
        assert clients.http("registry", "PUT", "/config", {"compatibility": "NONE"}, user).status_code == 401
        for response in (
            clients.http("proxy", "GET", "/topics/single/stream", user=user),
            clients.http("admin", "DELETE", "/v1/security/tls/signer", user=user),
        ):
            assert (response.status_code, response.headers["X-Error-Reason"]) == (503, "BROKER_FENCED")
            assert response.headers["Retry-After"] == "1"
    assert clients.post_record("grown").json()["offsets"][0]["offset"] >= 0
    assert clients.http("registry", "GET", "/subjects").ok
    assert rpk("topic", "consume", "single", "-n", "1", "-f", "%v").stdout == "changed"
    rpk("security", "user", "create", "new", "-p", PASSWORD)
    users = clients.http("admin", "GET", "/v1/security/users").json()
    assert set(users) == {"admin", "kept", "changed", "new"}
    assert clients.http("admin", "PUT", "/v1/maintenance").ok
    wait_until(lambda: clients.http("admin", "GET", "/v1/maintenance").json()["draining"])
    assert "Successfully" in rpk("cluster", "maintenance", "disable", str(hung)).stdout

    assert clients.http("admin", "DELETE", "/v1/debug/faults").ok
    wait_until(lambda: "fenced" not in clients.http("admin", "GET", "/v1/status/ready").json())
    assert set(REVOKED).isdisjoint(clients.http("proxy", "GET", "/topics").json())
    assert clients.post_record("replicated", "deleted").status_code == 401
    assert rpk("topic", "consume", "replicated", "-o", ":end", "-f", "%v ").stdout == "deleted kept "
