"""A life cycle test of the Helm chart on real pods under load.

Run `python -m tests.support.kubernetes.life_cycle DIRECTORY IMAGES` inside `node.run_isolated`.
"""

import base64
import sys
import threading
import time
from pathlib import Path

import requests
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition

from tests.support.kubernetes import node
from tests.support.kubernetes.certificates import create_rotation_secrets
from tests.support.kubernetes.control_plane import NAMESPACE, ControlPlane
from tests.support.waiting import wait_until

DOMAIN = f"kafka.{NAMESPACE}.svc.cluster.local"
VALUES = (
    "oneBrokerPerNode=false",
    "resources=null",
    # The node has no memory controller, so it cannot start a container with a limit.
    "operator.resources=null",
    "console.resources=null",
    "racks.enabled=true",
    "imagePullPolicy=Never",
    f"storage.className={node.STORAGE_CLASS}",
)
FIRST_RECORD_S = 130
STEP_S = 600
PARTITIONS = 6


class Load(threading.Thread):
    """Produces numbered records with librdkafka, and remembers which were acknowledged."""

    def __init__(self, settings):
        super().__init__(daemon=True)
        self._producer = Producer(
            {**settings, "enable.idempotence": True, "topic.metadata.refresh.interval.ms": 10_000}
        )
        self.acknowledged, self.errors, self.longest_s = set(), [], 0.0
        self.finish = threading.Event()

    def run(self):
        number = 0
        while not self.finish.wait(0.02):
            self._producer.produce(
                "orders", str(number), partition=number % PARTITIONS, on_delivery=self._delivered
            )
            self._producer.poll(0)
            number += 1
        self.errors += ["not flushed"] * self._producer.flush(120)

    def _delivered(self, error, record):
        if error:
            self.errors.append(error)
        else:
            self.acknowledged.add(record.value())
            self.longest_s = max(self.longest_s, record.latency())


class Release:
    def __init__(self, plane):
        self.plane = plane
        self.ca_file = plane.directory / "ca.crt"
        self.tls_secrets = []

    def secret(self, name, key):
        return base64.b64decode(self.plane.call("GET", f"secrets/{name}")["data"][key]).decode()

    def pods(self):
        items = self.plane.call("GET", "pods?labelSelector=app.kubernetes.io/component=broker")["items"]
        return {pod["metadata"]["name"]: pod for pod in items}

    def admin(self, path):
        login = ("admin", self.secret("kafka-auth", "password"))
        url = f"https://kafka-0.{DOMAIN}:9644/v1/{path}"
        return requests.get(url, auth=login, verify=self.ca_file, timeout=30).json()

    def uids(self):
        return {name: pod["metadata"]["uid"] for name, pod in self.pods().items()}

    def roll(self, description, change, *arguments):
        """Make a change that restarts the three brokers, and check that it stops one at a time."""
        before = self.pods().values()
        change(*arguments)
        assert self.settle(description, 3, before) == 2

    def wait(self, description, condition):
        began, shown = time.monotonic(), None
        while not condition():
            if (status := self.status()) != shown:
                print(f"  {time.monotonic() - began:4.0f} s {(shown := status)}", flush=True)
            assert time.monotonic() - began < STEP_S, f"{description} did not finish"
            time.sleep(0.5)
        print(f"{description}: {time.monotonic() - began:.0f} s", flush=True)

    def status(self):
        return self.plane.call("GET", "statefulsets/kafka")["metadata"]["annotations"].get(
            "rpk.internal/status", ""
        )

    def settle(self, description, count, replaced=()):
        """Wait for `count` ready brokers, none of them in one of the `replaced` pods."""
        old = {pod["metadata"]["uid"] for pod in replaced}
        fewest = count

        def is_settled():
            nonlocal fewest
            pods = self.pods().values()
            ready = [pod for pod in pods if _is_ready(pod)]
            fewest = min(fewest, len(ready))
            is_replaced = old.isdisjoint(pod["metadata"]["uid"] for pod in pods)
            return (
                len(ready) == len(pods) == count
                and is_replaced
                and self.status().startswith(f"{count} of {count}")
            )

        self.wait(description, is_settled)
        return fewest


def _is_ready(pod):
    conditions = {each["type"]: each["status"] for each in pod["status"].get("conditions", ())}
    return conditions.get("Ready") == "True" and "deletionTimestamp" not in pod["metadata"]


def _install(release):
    """Install the chart and its resources, and wait for the first acknowledged record. Return the client
    settings and the `Load`.
    """
    plane, began = release.plane, time.monotonic()
    plane.install(*VALUES)
    plane.call("POST", "secrets", {"metadata": {"name": "shop"}, "stringData": {"password": "shop-secret"}})
    specs = {
        ("Topic", "orders"): {"partitions": PARTITIONS, "configs": {"placement.racks": node.ZONE}},
        ("User", "shop"): {
            "passwordSecret": {"name": "shop"},
            "acls": [{"topics": ["orders"], "groups": ["shop"], "operations": ["all"]}],
        },
        ("Schema", "orders-value"): {"schema": '"string"'},
    }
    paths = []
    for (kind, name), spec in specs.items():
        body = {"apiVersion": "rpk.internal/v1alpha1", "kind": kind, "metadata": {"name": name}}
        plane.call("POST", f"{kind.lower()}s", {**body, "spec": {"cluster": "kafka", **spec}})
        paths.append(f"{kind.lower()}s/{name}")

    def is_applied(path):
        return any(
            each["status"] == "True"
            for each in plane.call("GET", path).get("status", {}).get("conditions", ())
        )

    release.wait("the resources", lambda: all(map(is_applied, paths)))
    # Clients trust both CAs from the start, as the procedure for a change of CA requires.
    release.tls_secrets = create_rotation_secrets(plane, "kafka")
    release.ca_file.write_text(release.secret(release.tls_secrets[0], "ca.crt"))
    settings = {
        "bootstrap.servers": f"{DOMAIN}:9092",
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": str(release.ca_file),
        "sasl.mechanism": "SCRAM-SHA-256",
        "sasl.username": "shop",
        "sasl.password": "shop-secret",
        "socket.connection.setup.timeout.ms": 2000,  # as docs/kubernetes.md recommends
        "log_level": 0,
    }
    load = Load(settings)
    load.start()
    release.wait("the first record", lambda: load.acknowledged)
    took_s = time.monotonic() - began
    print(
        f"from helm install to the first acknowledged record: {took_s:.0f} s (target {FIRST_RECORD_S} s)",
        flush=True,
    )
    return settings, load


def _change(release):
    plane = release.plane
    release.settle("the installation", 3)
    changed = (*VALUES, "console.enabled=true", "nodeProperties.crash_loop_limit=7")
    release.roll("the rolling upgrade", plane.install, *changed)

    deleted = release.pods()["kafka-1"]
    plane.call("DELETE", "pods/kafka-1")
    release.settle("a deleted pod", 3, [deleted])

    for _ in range(2):  # the second time, the pod must not get the volume of the decommissioned broker
        plane.install(*changed, "replicas=4")
        release.settle("scaling to 4", 4)
        newest = max(each["node_id"] for each in release.admin("brokers"))

        def has_replicas(node_id=newest):
            partitions = release.admin("partitions/kafka/orders")
            return any(replica["node_id"] == node_id for each in partitions for replica in each["replicas"])

        release.wait("replicas on the new broker", has_replicas)
        plane.install(*changed)
        release.settle("scaling to 3", 3)
        release.wait(
            "the volume's deletion",
            lambda: not plane.request("GET", "persistentvolumeclaims/data-kafka-3").ok,
        )
        assert [each["rack"] for each in release.admin("brokers")] == [node.ZONE] * 3
    changed = _grow_volumes(release, changed)
    _change_password(release)
    _roll_back(release, changed)
    for secret in release.tls_secrets:
        release.roll(f"the TLS Secret {secret}", plane.install, *changed, f"tls.secretName={secret}")
    release.wait("health", lambda: release.admin("cluster/health_overview")["is_healthy"])
    (console,) = plane.call("GET", "pods?labelSelector=app.kubernetes.io/component=console")["items"]
    assert _is_ready(console)
    for pod in plane.call("GET", "pods")["items"]:
        assert not pod["status"]["containerStatuses"][0]["restartCount"], pod["metadata"]["name"]


def _grow_volumes(release, values):
    """Follow the documented procedure, and return the new values. Host paths have no driver that would resize them."""
    plane, uids = release.plane, release.uids()
    for name in uids:
        request = {"spec": {"resources": {"requests": {"storage": "30Gi"}}}}
        plane.call("PATCH", f"persistentvolumeclaims/data-{name}", request)
    plane.call("DELETE", "statefulsets/kafka?propagationPolicy=Orphan")
    wait_until(lambda: not plane.request("GET", "statefulsets/kafka").ok, "the StatefulSet's deletion")
    values = (*values, "storage.size=30Gi")
    plane.install(*values)
    assert release.settle("growing the volumes", 3) == 3
    assert release.uids() == uids
    return values


def _change_password(release):
    release.plane.call("PATCH", "secrets/kafka-auth", {"stringData": {"password": "second-password"}})
    release.wait("the new password", lambda: release.admin("security/users") == ["admin", "shop"])


def _roll_back(release, values):
    """Upgrade, and roll back to a revision from before the password changed."""
    plane = release.plane
    release.roll("the upgrade to undo", plane.install, *values, "nodeProperties.crash_loop_limit=8")
    release.roll("the rollback", plane.helm, "rollback", "kafka")
    assert release.secret("kafka-auth", "password") == "second-password"
    assert release.admin("security/users") == ["admin", "shop"]


def _read_all(settings):
    consumer = Consumer({**settings, "group.id": "shop", "enable.partition.eof": True})
    consumer.assign([TopicPartition("orders", index, 0) for index in range(PARTITIONS)])
    values, ended = [], set()
    while len(ended) < PARTITIONS:
        record = consumer.poll(60)
        if record.error():
            assert record.error().code() == KafkaError._PARTITION_EOF, record.error()
            ended.add(record.partition())
        else:
            values.append(record.value())
    consumer.close()
    return values


def main(directory, images):
    with ControlPlane(Path(directory), node.API_ADDRESS, 443) as plane:
        node.start(plane, Path(images), volumes=5)
        release = Release(plane)
        settings, load = _install(release)
        _change(release)
        load.finish.set()
        load.join()
        assert not load.errors, load.errors[:5]
        assert sorted(_read_all(settings)) == sorted(load.acknowledged)
        print(f"{len(load.acknowledged)} records, each once; the longest wait was {load.longest_s:.1f} s")


if __name__ == "__main__":
    main(*sys.argv[1:])
