"""The chart and the operator against a real API server with etcd, and a real broker. No pod runs here."""

import base64
import json
import os
import socket
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest
import requests
from confluent_kafka.admin import AdminClient, ConfigResource
from cryptography import x509

from tests.support.brokers.broker import BrokerProcess
from tests.support.kubernetes.control_plane import NAMESPACE
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.interop, pytest.mark.xdist_group("kubernetes"), pytest.mark.timeout(600)]
EVERYTHING = ("racks.enabled=true", "console.enabled=true", "external.domain=kafka.example.com")
DAY_MS = 86_400_000
LOGIN = {"RPK_USER": "admin", "RPK_PASS": "first-password"}


@contextmanager
def operator(plane, broker, release, *flags, **variables):
    """Run the operator with only the permissions that the chart gives it."""
    token = plane.call(
        "POST", f"serviceaccounts/{release}-operator/token", {"spec": {"expirationSeconds": 7200}}
    )
    environment = {
        "PATH": os.environ["PATH"],
        "HOME": str(plane.directory),
        "KUBECONFIG": str(plane.write_kubeconfig(f"{release}-operator", token["status"]["token"])),
        "RPK_BROKERS": broker.bootstrap,
        "RPK_ADMIN_HOSTS": broker.admin_url,
        "RPK_REGISTRY_HOSTS": broker.registry_url,
        **variables,
    }
    arguments = ("cluster", "operator", f"--release={release}", f"--namespace={NAMESPACE}", *flags)
    process = plane.spawn(Path(sys.executable).with_name("rpk"), *arguments, env=environment)
    try:
        yield
    finally:
        process.terminate()
    assert process.wait(60) == 0


@pytest.fixture(scope="module")
def broker(plane, tmp_path_factory):
    """A broker without authentication, and the operator of the release `kafka`."""
    with (
        BrokerProcess(tmp_path_factory.mktemp("broker"), registry={}) as started,
        operator(plane, started, "kafka"),
    ):
        yield started


@pytest.fixture(scope="module")
def secured(plane, tmp_path_factory):
    """A broker that requires authentication and whose properties differ from those of its release, `secured`."""
    properties = {
        "enable_sasl": True,
        "admin_api_require_auth": True,
        "superusers": ["admin"],
        "log_retention_ms": 30 * DAY_MS,
        "fetch_max_bytes": 1 << 20,
    }
    plane.install("clusterProperties.log_retention_ms=86400000", release="secured")
    with BrokerProcess(
        tmp_path_factory.mktemp("secured"),
        cluster=properties,
        environment={"RP_BOOTSTRAP_USER": "admin:first-password"},
    ) as started:
        yield started


@pytest.fixture
def rpk(invoke, broker):
    def run(*words):
        result = invoke(*words, "-X", f"brokers={broker.bootstrap}", "-X", f"admin.hosts={broker.admin_url}")
        assert result.status == 0, result
        return result.stdout

    return run


def submit(plane, kind, resource, **spec):
    body = {"apiVersion": "rpk.internal/v1alpha1", "kind": kind, "metadata": {"name": resource}}
    plane.call("POST", f"{kind.lower()}s", {**body, "spec": {"cluster": "kafka", **spec}})
    return f"{kind.lower()}s/{resource}"


def create(plane, kind, resource, **spec):
    return ready(plane, submit(plane, kind, resource, **spec))


def log(plane):
    return (plane.directory / "rpk.log").read_text()


def change(plane, path, **spec):
    plane.call("PATCH", path, {"spec": spec})
    return ready(plane, path)


def ready(plane, path):
    """Wait until the operator has observed the resource's current spec, and return its Ready condition."""

    def condition():
        body = plane.call("GET", path)
        status = body.get("status", {})
        return status.get("observedGeneration") == body["metadata"]["generation"] and status["conditions"][0]

    wait_until(condition, f"the status of {path}")
    return condition()


def delete(plane, path):
    if plane.call("GET", path)["spec"]["deletionPolicy"] == "Delete":
        wait_until(lambda: plane.call("GET", path)["metadata"].get("finalizers"), "the finalizer")
    plane.call("DELETE", path)
    wait_until(lambda: not plane.request("GET", path).ok, f"the deletion of {path}")


def own_configs(broker, topic):
    client = AdminClient({"bootstrap.servers": broker.bootstrap})
    (future,) = client.describe_configs([ConfigResource("topic", topic)]).values()
    return {name: entry.value for name, entry in future.result(30).items() if entry.source == 1}


def test_pods_are_restricted_and_upgrades_keep_secrets_and_replicas(plane):
    def secrets():
        return [plane.call("GET", f"secrets/other-{name}")["data"] for name in ("auth", "tls")]

    plane.install(release="other")
    auth, tls = secrets()
    plane.call("PATCH", "statefulsets/other", {"spec": {"replicas": 3}})
    plane.install(*EVERYTHING, "replicas=1", release="other")
    new_auth, new_tls = secrets()
    assert (new_auth, new_tls["ca.crt"]) == (auth, tls["ca.crt"])
    certificate = x509.load_pem_x509_certificate(base64.b64decode(new_tls["tls.crt"]))
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert "*.kafka.example.com" in names.get_values_for_type(x509.DNSName)
    assert plane.call("GET", "statefulsets/other")["spec"]["replicas"] == 3, (
        "only the operator removes brokers"
    )

    plane.request("POST", "serviceaccounts", {"metadata": {"name": "default"}})
    for path in ("statefulsets/other", "deployments/other-operator", "deployments/other-console"):
        spec = plane.call("GET", path)["spec"]["template"]["spec"]
        spec["volumes"].append({"name": "data", "emptyDir": {}})
        plane.call("POST", "pods?dryRun=All", {"metadata": {"name": "trial"}, "spec": spec})


@pytest.mark.parametrize(
    ("release", "values", "message"),
    [
        ("kafka.prod", (), "start it with a letter"),
        ("on", (), "start it with a letter"),
        ("third", ("nodeProperties.node_id=1",), "node_id is set by the chart"),
    ],
)
def test_chart_rejects_invalid_release_names_and_values(plane, release, values, message):
    with pytest.raises(AssertionError, match=message):
        plane.install(*values, release=release)


def test_the_operator_scales_the_statefulset_up(plane, broker):
    generation = plane.call("GET", "statefulsets/kafka")["metadata"]["generation"]
    plane.call("PATCH", "statefulsets/kafka/status", {"status": {"observedGeneration": generation}})
    wait_until(lambda: plane.call("GET", "statefulsets/kafka")["spec"]["replicas"] == 3, "three replicas")


def test_a_topic_is_adopted_changed_and_kept(plane, broker, rpk):
    rpk("topic", "create", "Orders_1", "-p", "2", "-c", "retention.ms=-1")
    configs = {"segment.bytes": "64MiB", "write.caching": True}
    assert (
        create(plane, "Topic", "orders", name="Orders_1", partitions=3, configs=configs)["status"] == "True"
    )
    assert change(plane, "topics/orders", configs={"write.caching": None})["status"] == "True"
    assert own_configs(broker, "Orders_1") == {"retention.ms": "-1", "segment.bytes": str(64 << 20)}

    refused = change(plane, "topics/orders", partitions=1)
    assert refused["status"] == "False"
    assert refused["message"].startswith("partitions: topic Orders_1 keeps its 3 partitions")
    assert "cannot change" in plane.request("PATCH", "topics/orders", {"spec": {"name": "other"}}).text

    assert create(plane, "Topic", "a-copy", name="Orders_1", deletionPolicy="Delete")["reason"] == "CONFLICT"
    delete(plane, "topics/a-copy")
    assert "finalizers" not in plane.call("GET", "topics/orders")["metadata"]
    delete(plane, "topics/orders")
    assert "Orders_1" in rpk("topic", "list")


def test_the_policy_delete_deletes_a_topic_and_a_subject(plane, broker, rpk):
    def subjects():
        return requests.get(f"{broker.registry_url}/subjects", timeout=30).json()

    assert create(plane, "Topic", "scratch", deletionPolicy="Delete")["status"] == "True"
    assert (
        create(plane, "Schema", "scratch-value", schema='"string"', deletionPolicy="Delete")["status"]
        == "True"
    )
    assert change(plane, "schemas/scratch-value", schema='"long"')["status"] == "False"
    assert ("scratch" in rpk("topic", "list"), subjects()) == (True, ["scratch-value"])
    delete(plane, "topics/scratch")
    delete(plane, "schemas/scratch-value")
    assert ("scratch" in rpk("topic", "list"), subjects()) == (False, [])


def test_a_user_loses_only_the_acls_that_its_resource_set(plane, rpk):
    rpk("security", "acl", "create", "--allow-principal", "shop", "--operation", "read", "--topic", "by-hand")
    spec = {"passwordSecret": {"name": "shop"}}
    assert "cannot read the Secret shop" in create(plane, "User", "shop", **spec)["message"]
    plane.call("POST", "secrets", {"metadata": {"name": "shop"}, "stringData": {"password": "shop-secret"}})
    assert (
        change(plane, "users/shop", acls=[{"topics": ["first", "second"], "operations": ["all"]}])["status"]
        == "True"
    )
    assert (
        change(plane, "users/shop", acls=[{"topics": ["second"], "operations": ["all"]}])["status"] == "True"
    )

    def topics():
        listed = rpk("security", "acl", "list")
        return [name for name in ("by-hand", "first", "second") if name in listed]

    assert (topics(), "shop" in rpk("security", "user", "list")) == (["by-hand", "second"], True)
    assert "shop-secret" not in plane.request("GET", "users/shop").text + log(plane)
    delete(plane, "users/shop")
    assert (topics(), "shop" in rpk("security", "user", "list")) == (["by-hand"], False)


def test_each_invalid_resource_gets_its_own_status(plane, broker):
    invalid = {
        "has a colon": submit(plane, "Topic", "colon", name="events:3"),
        "partitions": submit(plane, "Topic", "huge", partitions=2**62),
        "retention.ms": submit(plane, "Topic", "nested", configs={"retention.ms": {"a": [1]}}),
        "cleanup.policy": submit(plane, "Topic", "long", configs={"cleanup.policy": "x" * 300_000}),
        "operations": submit(plane, "User", "odd", acls=[{"topics": ["a"], "operations": [{"b": 1}]}]),
        "missing required field operations": submit(plane, "User", "wide", acls=[{"topics": ["a"]}]),
        "invalid": submit(plane, "Schema", "large", schema="{" * 300_000, deletionPolicy="Delete"),
    }
    assert create(plane, "Topic", "corrupt")["status"] == "True"
    plane.call("PATCH", "topics/corrupt/status", {"status": {"managed": 7}})
    assert change(plane, "topics/corrupt", partitions=2)["reason"] == "INTERNAL"
    assert create(plane, "Topic", "valid")["status"] == "True"
    for text, path in invalid.items():
        condition = ready(plane, path)
        assert (condition["status"], text in condition["message"]) == ("False", True), condition
    for path in (*invalid.values(), "topics/corrupt"):
        delete(plane, path)


def test_an_internal_topic_is_neither_changed_nor_deleted(plane, broker, rpk):
    assert (
        create(plane, "Schema", "any-value", schema='"string"', deletionPolicy="Delete")["status"] == "True"
    )
    delete(plane, "schemas/any-value")  # the registry has now created its topic
    before = own_configs(broker, "_schemas")
    spec = {"name": "_schemas", "configs": {"cleanup.policy": "delete"}, "deletionPolicy": "Delete"}
    assert "may not change the internal topic" in create(plane, "Topic", "internal", **spec)["message"]
    # An earlier release applied such a resource.
    plane.call("PATCH", "topics/internal/status", {"status": {"managed": ["cleanup.policy"]}})
    delete(plane, "topics/internal")
    assert own_configs(broker, "_schemas") == before


def test_a_password_is_generated_once_and_a_retained_user_is_reported(plane, rpk):
    assert "keeps its access" in create(plane, "User", "billing", deletionPolicy="Retain")["message"]
    named = plane.call("GET", "users/billing")["status"]["passwordSecret"]
    assert named == {"name": "kafka-user-billing", "key": "password"}
    secret = plane.call("GET", "secrets/kafka-user-billing")
    delete(plane, "users/billing")
    wait_until(lambda: "the user billing keeps its password and ACLs" in log(plane), "the warning")
    assert "billing" in rpk("security", "user", "list")

    assert create(plane, "User", "billing", deletionPolicy="Retain")["status"] == "True"
    assert plane.call("GET", "secrets/kafka-user-billing") == secret
    assert base64.b64decode(secret["data"]["password"]).decode() not in log(plane)
    plane.call("DELETE", "secrets/kafka-user-billing")
    assert "already has a password" in change(plane, "users/billing", acls=[])["message"]
    delete(plane, "users/billing")
    assert "already has a password" in create(plane, "User", "billing")["message"]
    assert not plane.request("GET", "secrets/kafka-user-billing").ok


def admin_get(broker, path):
    response = requests.get(f"{broker.admin_url}/v1/{path}", auth=tuple(LOGIN.values()), timeout=30)
    assert response.ok, response.text
    return response.json()


def test_users_are_revoked_while_the_registry_hangs(plane, secured):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        registry = f"127.0.0.1:{silent.getsockname()[1]}"
        with operator(
            plane, secured, "secured", "--revoke-deleted-users", **LOGIN, RPK_REGISTRY_HOSTS=registry
        ):
            schemas = [
                submit(plane, "Schema", f"hanging-{at}", cluster="secured", schema='"string"')
                for at in range(4)
            ]
            assert "its own user admin" in create(plane, "User", "admin", cluster="secured")["message"]
            condition = create(
                plane,
                "User",
                "audit",
                cluster="secured",
                deletionPolicy="Retain",
                acls=[{"topics": ["ledger"], "operations": ["all"]}],
            )
            assert (condition["status"], condition["message"]) == ("True", "")
            password = base64.b64decode(plane.call("GET", "secrets/secured-user-audit")["data"]["password"])
            login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-256"}
            login |= {"sasl.username": "audit", "sasl.password": password.decode()}
            assert (
                AdminClient({"bootstrap.servers": secured.bootstrap, **login}).list_topics(timeout=60).brokers
            )
            delete(plane, "users/audit")
            delete(plane, "users/admin")
            assert admin_get(secured, "security/users") == ["admin"]
            silent.close()
            for path in schemas:
                assert ready(plane, path)["status"] == "False"
                delete(plane, path)


def test_cluster_properties_follow_upgrades(plane, secured):
    def annotations():
        return plane.call("GET", "statefulsets/secured")["metadata"]["annotations"]

    def wait_for_status(text):
        wait_until(lambda: text in annotations().get("rpk.internal/properties", ""), f"the status {text}")

    def upgrade(*values):
        # Without any value, Helm would reuse the previous ones.
        plane.install("replicas=3", *(f"clusterProperties.{each}" for each in values), release="secured")

    def wait_for(name, value):
        wait_until(lambda: admin_get(secured, "cluster_config")[name] == value, f"{name} = {value}")

    with operator(plane, secured, "secured", **LOGIN):
        wait_for_status("failed: log_retention_ms is 2592000000 in the cluster")
        upgrade(
            "log_retention_ms=60d",
            "superusers={alice}",
            "enable_sasl=true",
            "kafka_batch_max_bytes=2MiB",
            "cloud_storage_secret_key=bucket-secret",
            "disable_metrics=true",
        )
        wait_for_status("restart needed: brokers 0")
        values = admin_get(secured, "cluster_config")
        assert (values["log_retention_ms"], values["superusers"]) == (60 * DAY_MS, ["alice", "admin"])
        assert values["cloud_storage_secret_key"] == "[secret]"
        assert "bucket-secret" not in json.dumps(annotations()) + log(plane)

        upgrade("sasl_mechanisms={OAUTHBEARER}")
        wait_for_status("lock you out")

    change_by_hand = {"upsert": {"kafka_batch_max_bytes": 3 << 20}, "remove": []}
    url = f"{secured.admin_url}/v1/cluster_config"
    assert requests.put(url, json=change_by_hand, auth=tuple(LOGIN.values()), timeout=30).ok
    upgrade()
    with operator(plane, secured, "secured", **LOGIN):
        wait_for("superusers", ["admin"])
        wait_until(lambda: annotations()["rpk.internal/managed-properties"] == "{}", "the reset")
    own = admin_get(secured, "cluster_config?include_defaults=false")
    assert not {"log_retention_ms", "cloud_storage_secret_key"} & own.keys()
    assert (own["enable_sasl"], own["fetch_max_bytes"], own["kafka_batch_max_bytes"]) == (
        True,
        1 << 20,
        3 << 20,
    )
