"""The chart's values: rendered by Helm, admitted by a real API server, and read by a real broker."""

import base64
import json
import os
import re
import socket
import ssl
import subprocess
import sys
import tarfile
from contextlib import suppress
from pathlib import Path

import pytest
import requests
import yaml
from cryptography import x509

from engine.config.cluster_config import CLUSTER_PROPERTIES
from rpk.config.config_values import property_value
from rpk.kubernetes import passwords
from tests.support.data.archives import extract
from tests.support.kubernetes import control_plane
from tests.support.kubernetes.control_plane import CHART, NAMESPACE, program
from tests.support.ports import free_ports
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.interop, pytest.mark.xdist_group("kubernetes"), pytest.mark.timeout(600)]
RELEASED_CHART = Path(__file__).parents[2] / "compatibility/releases/70bdafd2/chart.tar.xz"
"""A commit with version 0.1 of the chart."""
POD_VALUES = {
    "podLabels": {"tier": "data", "app.kubernetes.io/name": "ignored"},
    "podAnnotations": {"example.com/scrape": "true"},
    "extraEnv": [{"name": "TZ", "value": "UTC"}],
    "extraEnvFrom": [{"secretRef": {"name": "cloud"}}],
    "extraVolumes": [{"name": "keytab", "secret": {"secretName": "keytab"}}],
    "extraVolumeMounts": [{"name": "keytab", "mountPath": "/etc/keytab"}],
    "affinity": {
        "podAntiAffinity": {
            "requiredDuringSchedulingIgnoredDuringExecution": [
                {"topologyKey": "rack", "labelSelector": {"matchLabels": {"app": "database"}}}
            ]
        }
    },
}
BALANCED = {"domain": "kafka.example.com", "type": "LoadBalancer", "tls": {"secretName": "public"}}


def helm(*argv, values):
    return subprocess.run(
        [program("helm"), *argv, "--values=-"],
        input=json.dumps(values),
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )


def install(plane, release, values, *flags, chart=CHART):
    argv = ("upgrade", "--install", release, chart, "--skip-crds", f"--kubeconfig={plane.kubeconfig}")
    result = helm(*argv, *flags, values=values)
    assert result.returncode == 0, result.stderr


@pytest.fixture(scope="module")
def render():
    """A function from values to the rendered objects, by kind and name."""
    if reason := control_plane.missing():
        pytest.skip(reason)

    def objects(values, release="kafka"):
        result = helm("template", release, CHART, f"--namespace={NAMESPACE}", values=values)
        assert result.returncode == 0, result.stderr
        documents = filter(None, yaml.safe_load_all(result.stdout))
        return {f"{each['kind']}/{each['metadata']['name']}": each for each in documents}

    return objects


def decoded(secret):
    return {key: base64.b64decode(value).decode() for key, value in secret["data"].items()}


def test_pods_with_all_options_pass_a_quota_and_the_restricted_standard(plane):
    core, apps = "/api/v1/namespaces/limited", "/apis/apps/v1/namespaces/limited"
    labels = {"pod-security.kubernetes.io/enforce": "restricted"}
    plane.call("POST", "/api/v1/namespaces", {"metadata": {"name": "limited", "labels": labels}})
    plane.request("POST", f"{core}/serviceaccounts", {"metadata": {"name": "default"}})
    priority = {"metadata": {"name": "streaming"}, "value": 1000}
    plane.call("POST", "/apis/scheduling.k8s.io/v1/priorityclasses", priority)
    hard = {"requests.cpu": "8", "requests.memory": "16Gi", "limits.memory": "16Gi"}
    plane.call("POST", f"{core}/resourcequotas", {"metadata": {"name": "quota"}, "spec": {"hard": hard}})
    # Admission reads the status, which the controller manager would write.
    status = {"hard": hard, "used": dict.fromkeys(hard, "0")}
    plane.call("PATCH", f"{core}/resourcequotas/quota/status", {"status": status})
    account = {"serviceAccount": {"annotations": {"example.com/role": "tiered"}}}
    values = {
        **POD_VALUES,
        **account,
        "operator": {**POD_VALUES, **account, "revokeDeletedUsers": True},
        "console": {**POD_VALUES, "enabled": True},
        "racks": {"enabled": True},
        "resources": {"limits": {"memory": "2Gi"}},
        "priorityClassName": "streaming",
        "openshift": {"enabled": True},
        "external": BALANCED,
        "clusterPropertySecrets": {"cloud_storage_secret_key": {"name": "s3", "key": "key"}},
    }
    install(plane, "full", values, "--namespace=limited")

    pods = []
    for path in ("statefulsets/full", "deployments/full-operator", "deployments/full-console"):
        template = plane.call("GET", f"{apps}/{path}")["spec"]["template"]
        template["metadata"]["name"] = "trial"
        template["spec"]["volumes"].append({"name": "data", "emptyDir": {}})
        pods.append(plane.call("POST", f"{core}/pods?dryRun=All", template))
        spec, container = pods[-1]["spec"], pods[-1]["spec"]["containers"][0]
        assert POD_VALUES["podAnnotations"].items() <= pods[-1]["metadata"]["annotations"].items()
        assert {"tier": "data", "app.kubernetes.io/name": "rpk"}.items() <= template["metadata"][
            "labels"
        ].items()
        assert spec["priority"] == 1000
        assert not {"runAsUser", "runAsGroup", "fsGroup"} & spec["securityContext"].keys()
        assert container["env"][-1] == POD_VALUES["extraEnv"][0]
        assert container["envFrom"] == POD_VALUES["extraEnvFrom"]
        assert POD_VALUES["extraVolumeMounts"][0] in container["volumeMounts"]
    rules = [next(iter(pod["spec"]["affinity"]["podAntiAffinity"].values())) for pod in pods]
    keys = [[rule["topologyKey"] for rule in each] for each in rules]
    assert keys == [["rack", "kubernetes.io/hostname"], ["rack"], ["rack"]]
    assert pods[1]["spec"]["containers"][0]["args"] == ["--revoke-deleted-users"]
    for name in ("full", "full-operator"):
        annotations = plane.call("GET", f"{core}/serviceaccounts/{name}")["metadata"]["annotations"]
        assert annotations["example.com/role"] == "tiered"

    del template["spec"]["containers"][0]["resources"]
    assert "failed quota" in plane.request("POST", f"{core}/pods?dryRun=All", template).text


def test_a_load_balancer_stays_until_its_broker_is_removed(plane):
    def balancers():
        services = plane.call("GET", "services?labelSelector=app.kubernetes.io/instance=balanced")["items"]
        return {
            each["spec"]["selector"]["statefulset.kubernetes.io/pod-name"]: each["metadata"]["annotations"][
                "external-dns.alpha.kubernetes.io/hostname"
            ]
            for each in services
            if each["spec"]["type"] == "LoadBalancer"
        }

    values = {"external": {**BALANCED, "externalDns": {"enabled": True}}, "oneBrokerPerNode": False}
    expected = {f"balanced-{number}": f"balanced-{number}.kafka.example.com" for number in range(3)}
    install(plane, "balanced", values)
    assert balancers() == expected
    for running in (3, 2):
        plane.call("PATCH", "statefulsets/balanced", {"spec": {"replicas": running}})
        install(plane, "balanced", {**values, "replicas": 2})
        assert sorted(balancers()) == sorted(expected)[:running]


@pytest.mark.parametrize("flag", ["--reuse-values", "--reset-then-reuse-values"])
def test_a_release_of_the_first_chart_upgrades_with_its_values(plane, tmp_path, flag):
    with tarfile.open(RELEASED_CHART) as file:
        extract(file, tmp_path / "chart")
    release = flag.strip("-")
    values = {
        "resources": {"requests": {"cpu": 2, "memory": "8Gi"}},
        "tolerations": [{"operator": "Exists"}],
        "storage": {"className": "fast"},
        "racks": {"enabled": True},
        "console": {"enabled": True},
        "external": {"domain": "old.example.com", "nodePort": 31000 + len(flag)},
        "clusterProperties": {"cloud_storage_secret_key": "hunter22", "log_retention_ms": 6.048e8},
    }

    def state():
        template = plane.call("GET", f"statefulsets/{release}")["spec"]["template"]["spec"]
        auth, tls = (plane.call("GET", f"secrets/{release}-{name}")["data"] for name in ("auth", "tls"))
        broker = template["containers"][0]
        return auth, tls["ca.crt"], template["securityContext"], broker["resources"], broker["args"]

    install(plane, release, values, chart=tmp_path / "chart")
    before = state()
    install(plane, release, {}, flag)
    assert state() == before
    assert "hunter22" not in plane.request("GET", f"configmaps/{release}").text
    install(plane, release, {"commonLabels": {"team": "a"}, "commonAnnotations": {"owner": "b"}}, flag)
    assert plane.call("GET", f"statefulsets/{release}")["metadata"]["labels"]["team"] == "a"


def test_the_pod_monitor_logs_in_as_a_user_that_may_only_describe_the_cluster(render):
    objects = render({"metrics": {"podMonitor": True}})
    assert objects["User/kafka-metrics"]["spec"]["acls"] == [{"cluster": True, "operations": ["describe"]}]
    (endpoint,) = objects["PodMonitor/kafka"]["spec"]["podMetricsEndpoints"]
    secret = passwords.generated_name("kafka", "kafka-metrics")
    assert endpoint["basicAuth"] == {key: {"name": secret, "key": key} for key in ("username", "password")}


def test_objects_have_the_namespace_and_common_metadata_and_the_certificate_all_names(render):
    enabled = {"racks": {"enabled": True}, "console": {"enabled": True}, "metrics": {"podMonitor": True}}
    common = {"commonLabels": {"team": "a"}, "commonAnnotations": {"owner": "b"}}
    service = {"labels": {"mesh": "off"}, "annotations": {"owner": "b", "topology": "auto"}}
    objects = render({**enabled, **common, "external": {"domain": "example.com"}, "service": service})
    for name, each in objects.items():
        metadata = each["metadata"]
        assert metadata.get("namespace") == (None if name.startswith("Cluster") else NAMESPACE), name
        assert (metadata["labels"]["team"], metadata["annotations"]["owner"]) == ("a", "b"), name
    for kind, entries in service.items():
        assert entries.items() <= objects["Service/kafka"]["metadata"][kind].items()
    certificate = x509.load_pem_x509_certificate(decoded(objects["Secret/kafka-tls"])["tls.crt"].encode())
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    suffixes = ("", ".streaming", ".streaming.svc", ".streaming.svc.cluster.local")
    expected = {host + suffix for host in ("kafka", "kafka-console") for suffix in suffixes}
    assert expected <= set(names.get_values_for_type(x509.DNSName))


def test_property_types_match_the_broker():
    units = {"milliseconds": "ms", "seconds": "s", "bytes": "bytes", "bytes per second": "bytes"}
    types = yaml.safe_load((CHART / "files" / "property-types.yaml").read_text())
    listed = {name: kind for kind, names in types.items() for name in names}
    for entry in CLUSTER_PROPERTIES.values():
        for name in (entry.name, *entry.aliases):
            if required := "secret" if entry.is_secret else units.get(entry.units):
                assert listed.get(name) == required, f"list {name} under {required} in property-types.yaml"
            elif name in listed:
                assert entry.kind == ("boolean" if listed[name] == "boolean" else "integer"), name


def test_units_are_converted_as_in_a_cluster_file(render):
    texts = {
        "milliseconds": ["7d", "1h30m", "1.5h", "2 weeks", "250ms", "0.1s", "3000us", "-1", "6.048e+08"],
        "seconds": ["2m", "1d", "3000ms"],
        "bytes": ["1GiB", "1.5 gb", "500M", "64Mi", "1.1KiB", "10b", "4PiB", 2**30],
    }
    values = {}
    for unit, samples in texts.items():
        names = [entry.name for entry in CLUSTER_PROPERTIES.values() if entry.units == unit]
        values |= dict(zip(names[: len(samples)], samples, strict=True))
    data = render({"clusterProperties": values})["ConfigMap/kafka"]["data"]
    assert json.loads(data["cluster-properties.json"]) == {"values": values, "secrets": {}}
    bootstrap = json.loads(data["bootstrap.yaml"])
    for name, text in values.items():
        expected = property_value(CLUSTER_PROPERTIES[name].schema(), name, text)
        assert float(bootstrap[name]) == float(expected), text


@pytest.mark.parametrize(
    ("values", "message"),
    [
        ({"clusterProperties": {"log_retention_ms": "7x"}}, "log_retention_ms is 7x"),
        ({"clusterProperties": {"log_retention_ms": "1GiB"}}, "not a duration"),
        ({"clusterProperties": {"log_retention_ms": 1.5}}, "not a duration"),
        ({"clusterProperties": {"log_segment_size": "7d"}}, "not a size"),
        ({"clusterProperties": {"default_topic_partitions": "1k"}}, "not an integer"),
        ({"clusterProperties": {"enable_sasl": "maybe"}}, "not a boolean"),
        (
            {"clusterProperties": {"a": 1}, "clusterPropertySecrets": {"a": {"name": "b", "key": "c"}}},
            "a is in both",
        ),
        ({"clusterPropertySecrets": {"a": "plain"}}, "clusterPropertySecrets"),
        ({"resources": {"limit": {"memory": "1Gi"}}}, "'limit'"),
        ({"operator": {"podLabel": {}}}, "'podLabel'"),
        ({"external": {"type": "LoadBalancer"}}, "need external.domain"),
        ({"extraEnv": [{"name": "RPK_PASS", "value": "a"}]}, "RPK_PASS, which the chart sets"),
        ({"extraVolumes": [{"name": "data", "emptyDir": {}}]}, "a volume of the chart"),
    ],
)
def test_helm_rejects_invalid_values(render, values, message):
    with pytest.raises(AssertionError, match=message):
        render(values)


def mount_volumes(objects, root):
    """Write the broker container's volumes under `root`, as the kubelet would."""
    pod = objects["StatefulSet/kafka"]["spec"]["template"]["spec"]
    volumes = {each["name"]: each for each in pod["volumes"]}
    for mount in pod["containers"][0]["volumeMounts"]:
        volume, directory = volumes.get(mount["name"], {}), root / mount["mountPath"].lstrip("/")
        (directory / "..data").mkdir(parents=True)
        files = dict(objects["ConfigMap/kafka"]["data"]) if "configMap" in volume else {}
        for source in volume.get("projected", {"sources": [volume]})["sources"]:
            if secret := source.get("secret"):
                data = decoded(objects[f"Secret/{secret.get('name') or secret['secretName']}"])
                files |= {item["path"]: data[item["key"]] for item in secret["items"]}
        for name, text in files.items():
            (directory / name).write_text(text)
            source = volume.get("secret") or volume.get("projected") or {}
            (directory / name).chmod(source.get("defaultMode", 0o644))


def test_a_broker_starts_from_the_rendered_pod_with_secrets_and_an_external_certificate(render, tmp_path):
    secrets = {
        "cloud_storage_secret_key": 'a"b\\c: $(HOME) é',
        "iceberg_rest_catalog_endpoint": "https://user:hunter22@localhost/catalog",
    }
    values = {
        "replicas": 1,
        "external": BALANCED,
        "clusterProperties": {**secrets, "log_retention_ms": "3d", "retention_bytes": 6.048e8},
        "clusterPropertySecrets": {"cloud_storage_access_key": {"name": "s3", "key": "id"}},
    }
    objects = render(values)
    public = render(values, release="public")["Secret/public-tls"]
    assert not re.search(
        "hunter22|HOME\\)", json.dumps([objects["ConfigMap/kafka"], objects["StatefulSet/kafka"]])
    )
    ports = dict(zip(("9092", "9094", "9644", "8081", "33145"), free_ports(5), strict=True))

    def localized(text):
        """Replace the pod's paths, names and ports, and expand variables as the kubelet does."""
        text = re.sub(r"(\$\(POD\)|kafka-0)\.kafka\.streaming\.svc\.cluster\.local", "localhost", text)
        text = re.sub(rf"\b({'|'.join(ports)})\b", lambda match: str(ports[match[0]]), text)
        text = re.sub("/etc/|/var/lib/", lambda match: f"{tmp_path}{match[0]}", text)
        return text.replace("0.0.0.0", "127.0.0.1").replace("$(POD)", "kafka-0").replace("$$", "$")

    data = objects["ConfigMap/kafka"]["data"]
    data["redpanda.yaml"] = localized(data["redpanda.yaml"])
    own = {"Secret/public": public, "Secret/s3": {"data": {"id": base64.b64encode(b"0123\n")}}}
    mount_volumes(objects | own, tmp_path)
    container = objects["StatefulSet/kafka"]["spec"]["template"]["spec"]["containers"][0]
    password = decoded(objects["Secret/kafka-auth"])["password"]
    environment = {
        "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
        "HOME": str(tmp_path / "tmp"),
        "RP_BOOTSTRAP_USER": f"admin:{password}",
    }
    argv = [localized(each) for each in container["command"] + container["args"]]
    config = {}

    def is_serving():
        assert broker.poll() is None, "the broker exited"
        with suppress(requests.ConnectionError):
            response = requests.get(
                f"https://localhost:{ports['9644']}/v1/cluster_config",
                auth=("admin", password),
                verify=tmp_path / "etc/tls/ca.crt",
                timeout=30,
            )
            config.update(response.json() if response.ok else {})
        return config.get("enable_sasl")

    with subprocess.Popen(argv, env=environment) as broker:
        try:
            wait_until(is_serving, "the broker")
            for port, host, secret in (
                ("9092", "kafka", objects["Secret/kafka-tls"]),
                ("9094", "kafka-0.kafka.example.com", public),
            ):
                context = ssl.create_default_context(cadata=decoded(secret)["ca.crt"])
                with socket.create_connection(("127.0.0.1", ports[port]), 30) as connection:
                    context.wrap_socket(connection, server_hostname=host).close()
        finally:
            broker.terminate()
    assert (config["log_retention_ms"], config["retention_bytes"]) == (259_200_000, 604_800_000)
    assert (config["cloud_storage_access_key"], config["cloud_storage_secret_key"]) == ("0123", "[secret]")
    assert secrets.items() <= json.loads((tmp_path / "etc/redpanda/.bootstrap.yaml").read_text()).items()
