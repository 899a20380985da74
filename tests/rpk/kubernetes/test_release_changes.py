"""Changes to an installed release, against a real API server and StatefulSet controller. Pods exist but never run."""

import base64
import itertools
from contextlib import ExitStack

import pytest
import requests
import yaml
from lightkube import Client, KubeConfig

from engine.controller.tables.versions import SUPPORTED
from rpk.client.admin_api.security import Security
from rpk.config.run import Run
from rpk.kubernetes import brokers
from rpk.kubernetes.brokers import Brokers
from tests.support.brokers.broker import BrokerProcess
from tests.support.kubernetes.certificates import create_rotation_secrets
from tests.support.kubernetes.control_plane import CHART, NAMESPACE
from tests.support.waiting import wait_until

pytestmark = [
    pytest.mark.interop,
    pytest.mark.soak,
    pytest.mark.xdist_group("kubernetes"),
    pytest.mark.timeout(600),
]
POLICIES = "/apis/admissionregistration.k8s.io/v1"
NUMBERS = itertools.count()


@pytest.fixture(scope="module")
def controllers(plane):
    process = plane.start_controllers("statefulset", "garbagecollector", "pvc-protection")
    yield
    process.kill()
    process.wait()


class Release:
    """A release whose operator runs only during `operate`, with the permissions that the chart gives it."""

    def __init__(self, plane, values):
        self.plane, self.values = plane, values
        self.name = f"changed{next(NUMBERS)}"
        self.path = f"statefulsets/{self.name}"
        self.upgrade()
        token = plane.call("POST", f"serviceaccounts/{self.name}-operator/token", {"spec": {}})["status"][
            "token"
        ]
        self._kubeconfig = KubeConfig.from_file(plane.write_kubeconfig(self.name, token))
        self.run = Run(environment={})
        count = int(self.annotation("replicas"))
        self.operate(lambda: len(self.pods()) == count)

    def upgrade(self, *values, flags=()):
        sets = (f"--set={each}" for each in (*self.values, *values))
        self.plane.helm("upgrade", "--install", self.name, CHART, "--skip-crds", *sets, *flags)

    def operate(self, condition):
        def has_converged():
            Brokers(self.run, client, self.name).reconcile()
            return condition()

        with Client(self._kubeconfig, NAMESPACE) as client:
            wait_until(has_converged, "the operator")

    def annotation(self, name):
        return self.plane.call("GET", self.path)["metadata"]["annotations"].get(f"rpk.internal/{name}", "")

    def replicas(self):
        return self.plane.call("GET", self.path)["spec"]["replicas"]

    def pods(self):
        items = self.plane.call("GET", f"pods?labelSelector=app.kubernetes.io/instance={self.name}")["items"]
        return {pod["metadata"]["name"]: pod["metadata"]["uid"] for pod in items}

    def generations(self):
        paths = (self.path, f"deployments/{self.name}-operator")
        return [self.plane.call("GET", path)["metadata"]["generation"] for path in paths]

    def orphan(self):
        self.plane.call("DELETE", f"{self.path}?propagationPolicy=Orphan")
        wait_until(lambda: not self.plane.request("GET", self.path).ok, "the StatefulSet's deletion")

    def await_controller(self):
        """Wait until the controller has acted on the current spec: it writes the status after its deletions."""

        def is_observed():
            body = self.plane.call("GET", self.path)
            return body["status"].get("observedGeneration") == body["metadata"]["generation"]

        wait_until(is_observed, "the StatefulSet controller")

    def password(self):
        return base64.b64decode(
            self.plane.call("GET", f"secrets/{self.name}-auth")["data"]["password"]
        ).decode()

    def set_password(self, password):
        self.plane.call("PATCH", f"secrets/{self.name}-auth", {"stringData": {"password": password}})


@pytest.fixture
def release(plane, controllers):
    return Release(plane, ())


@pytest.fixture
def serving(plane, controllers, tmp_path, monkeypatch):
    """A release of one ready pod, for which a real broker with authentication stands in."""
    release = Release(plane, ("replicas=1",))
    cluster = {"admin_api_require_auth": True, "superusers": ["admin"]}
    environment = {"RP_BOOTSTRAP_USER": f"admin:{release.password()}"}
    with BrokerProcess(tmp_path, cluster=cluster, environment=environment) as release.broker:
        monkeypatch.setattr(brokers, "ADMIN_PORT", release.broker.admin_port)
        monkeypatch.setattr(Brokers, "_host", lambda *_: release.broker.address)
        monkeypatch.setattr(Brokers, "_ordinal", lambda *_: 0)
        start_operator(release)
        mark_ready(release)
        release.operate(lambda: release.annotation("status").startswith("1 of 1"))
        yield release


def start_operator(release):
    release.run = Run(environment={"RPK_USER": "admin", "RPK_PASS": release.password()})


def mark_ready(release):
    status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
    release.plane.call("PATCH", f"pods/{release.name}-0/status", {"status": status})


def accepts(release, password):
    return requests.get(
        f"{release.broker.admin_url}/v1/security/users", auth=("admin", password), timeout=30
    ).ok


def recreate_with_helm(release):
    release.orphan()
    release.upgrade("storage.size=60Gi")


def recreate_from_template(release):
    release.orphan()
    words = ("--set=storage.size=60Gi", "--show-only=templates/statefulset.yaml", f"--namespace={NAMESPACE}")
    release.plane.call(
        "POST", "statefulsets", yaml.safe_load(release.plane.helm("template", release.name, CHART, *words))
    )


def replace(release):
    release.upgrade(flags=("--force-replace", "--server-side=false"))


@pytest.mark.parametrize("change", [recreate_with_helm, recreate_from_template, replace])
def test_pods_outlive_a_reset_replica_count_while_the_operator_is_down(release, change):
    pods = release.pods()
    change(release)
    release.await_controller()
    assert (release.replicas(), release.pods()) == (1, pods)
    release.operate(lambda: release.replicas() == 3)
    release.await_controller()
    assert release.pods() == pods


def test_the_controller_still_deletes_ended_and_decommissioned_pods(release):
    plane, name, pods = release.plane, release.name, release.pods()
    # The controller would recreate the deleted claim of a pending pod.
    plane.call("PATCH", f"pods/{name}-2/status", {"status": {"phase": "Running"}})
    plane.call("PATCH", f"pods/{name}-0/status", {"status": {"phase": "Failed"}})
    wait_until(lambda: release.pods().get(f"{name}-0") not in (None, pods[f"{name}-0"]), "a new pod")
    plane.call("DELETE", f"persistentvolumeclaims/data-{name}-2")
    plane.call("PATCH", release.path, {"spec": {"replicas": 1}})
    wait_until(lambda: f"{name}-2" not in release.pods(), "the deletion of the pod without a claim")
    assert release.pods()[f"{name}-1"] == pods[f"{name}-1"]


def test_recreating_is_refused_without_the_admission_policy(release):
    plane, path = release.plane, f"{POLICIES}/validatingadmissionpolicybindings"
    binding = plane.call("GET", f"{path}/brokers.rpk.internal")
    release.orphan()
    with ExitStack() as stack:
        plane.call("DELETE", f"{path}/brokers.rpk.internal")
        stack.callback(plane.call, "POST", path, {**binding, "metadata": {"name": "brokers.rpk.internal"}})
        with pytest.raises(AssertionError, match="admission policy is missing"):
            release.upgrade()
    assert not plane.request("GET", release.path).ok


def test_changes_of_immutable_values_are_refused_before_anything_changes(release):
    before = release.generations()
    for value, message in (
        ("storage.size=60Gi", "storage.size=20Gi"),
        ("storage.className=fast", "cannot change"),
        ("clusterDomain=example.com", "clusterDomain cannot change"),
    ):
        with pytest.raises(AssertionError, match=message):
            release.upgrade(value, "image=localhost/rpk:2")
    release.upgrade("storage.size=20480Mi")
    assert release.generations() == before


def test_a_rollback_to_smaller_volumes_is_refused_before_anything_changes(release):
    release.orphan()
    release.upgrade("storage.size=60Gi", "image=localhost/rpk:2")
    release.await_controller()
    before = release.generations()
    with pytest.raises(AssertionError, match=r"StatefulSet changed\d+ \(60Gi\)"):
        release.plane.helm("rollback", release.name, "1")
    assert release.generations() == before
    release.plane.helm("rollback", release.name, "2")  # Helm leaves the refused revision pending
    release.upgrade("storage.size=60Gi", "image=localhost/rpk:2")


def test_a_rollback_to_fewer_replicas_leaves_their_removal_to_the_operator(release):
    release.upgrade("replicas=5")
    release.operate(lambda: len(release.pods()) == 5)
    release.plane.helm("rollback", release.name, "1")
    assert (release.annotation("replicas"), release.replicas()) == ("3", 5)


def test_the_superuser_follows_its_secret_which_a_rollback_leaves_alone(serving):
    first = serving.password()
    serving.set_password("second")
    serving.upgrade()
    start_operator(serving)  # with a password that the broker does not know yet
    serving.operate(lambda: accepts(serving, "second"))
    assert not accepts(serving, first)

    serving.set_password("trailing newline\n")
    serving.operate(lambda: "cannot set the password" in serving.annotation("status"))
    assert accepts(serving, serving.run.settings.text("pass"))

    # The password changes on the broker first, as it does if the operator is killed before it records a change.
    url = f"{serving.broker.admin_url}/v1/security/users/admin"
    body = {"password": "third", "algorithm": "SCRAM-SHA-256"}
    requests.put(url, json=body, auth=("admin", "second"), timeout=30).raise_for_status()
    serving.set_password("third")
    serving.operate(lambda: serving.annotation("status").startswith("1 of 1"))

    serving.plane.helm("rollback", serving.name, "1")
    assert serving.password() == "third"


def test_a_password_change_that_the_operator_did_not_finish_can_be_reverted(serving, monkeypatch):
    first, update_user = serving.password(), Security.update_user

    def update_and_exit(*arguments):
        update_user(*arguments)
        raise SystemExit

    serving.set_password("second")
    with monkeypatch.context() as patch:
        patch.setattr(Security, "update_user", update_and_exit)
        with pytest.raises(SystemExit):
            serving.operate(lambda: False)
    assert accepts(serving, "second")
    serving.set_password(first)
    start_operator(serving)
    serving.operate(lambda: accepts(serving, first))
    assert not accepts(serving, "second")


def test_no_broker_restarts_with_an_image_older_than_the_cluster(serving, monkeypatch):
    pods = serving.pods()
    serving.upgrade("image=localhost/rpk:older")
    with monkeypatch.context() as older:
        older.setattr(
            brokers, "SUPPORTED", type(SUPPORTED)(earliest=SUPPORTED.earliest, latest=SUPPORTED.latest - 1)
        )
        serving.operate(lambda: "go back to the newer image" in serving.annotation("status"))
    assert serving.pods() == pods
    serving.operate(lambda: serving.pods() != pods)


def test_no_broker_restarts_with_an_image_too_new_for_a_rolling_upgrade(serving, monkeypatch):
    pods = serving.pods()
    serving.upgrade("image=localhost/rpk:newer")
    later = SUPPORTED.latest + 1
    monkeypatch.setattr(brokers, "SUPPORTED", type(SUPPORTED)(earliest=later, latest=later))
    serving.operate(lambda: f"an image that activates version {later}" in serving.annotation("status"))
    assert serving.pods() == pods


def test_the_ca_changes_only_in_steps(serving):
    trust, switch, new = create_rotation_secrets(serving.plane, serving.name)
    before, pods = serving.generations(), serving.pods()
    with pytest.raises(AssertionError, match="no CA in common"):
        serving.upgrade(f"tls.secretName={new}")
    assert serving.generations() == before

    serving.upgrade(f"tls.secretName={switch}")
    serving.operate(lambda: f"does not trust the certificate of {switch}" in serving.annotation("status"))
    assert serving.pods() == pods

    for secret in (trust, switch, new):
        serving.upgrade(f"tls.secretName={secret}")
        serving.operate(lambda pods=pods: serving.pods() not in ({}, pods))
        pods = serving.pods()
        mark_ready(serving)


def test_the_operator_deletes_a_surplus_pod_that_never_joined(serving):
    serving.upgrade("replicas=2")
    serving.operate(lambda: len(serving.pods()) == 2)
    serving.plane.helm("rollback", serving.name, "1")
    serving.operate(lambda: len(serving.pods()) == 1)
    assert (
        "deletionTimestamp"
        not in serving.plane.call("GET", f"persistentvolumeclaims/data-{serving.name}-1")["metadata"]
    )


@pytest.mark.parametrize("value", ["storage.size=20GiB", "storage.className=-"])
def test_invalid_storage_values_install_nothing(plane, value):
    with pytest.raises(AssertionError, match="/storage/"):
        plane.helm("install", "invalid", CHART, "--skip-crds", f"--set={value}")
    assert not plane.request("GET", "secrets/invalid-auth").ok


def test_a_namespace_administrator_can_install(plane):
    controller = plane.start_controllers("clusterrole-aggregation")
    try:
        role = "/apis/rbac.authorization.k8s.io/v1/clusterroles/admin"
        wait_until(lambda: "rpk.internal" in plane.request("GET", role).text, "the aggregated role")
        wait_until(lambda: "poddisruptionbudgets" in plane.request("GET", role).text, "the built-in rules")
    finally:
        controller.kill()
        controller.wait()
    binding = {
        "metadata": {"name": "team"},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "admin"},
        "subjects": [{"kind": "User", "name": "team"}],
    }
    plane.call("POST", f"/apis/rbac.authorization.k8s.io/v1/namespaces/{NAMESPACE}/rolebindings", binding)
    plane.helm("install", "team", CHART, "--skip-crds", "--kube-as-user=team")
    assert plane.request("GET", "deployments/team-operator").ok
