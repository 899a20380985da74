"""Flags, columns and JSON shapes that scripts for Redpanda's rpk rely on, against one broker."""

import json
import shlex
import threading
import zipfile
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer

from rpk.cluster.txn.describe import _go_duration
from rpk.redpanda.brokers_decommission_status import _redpanda_shape
from tests.support.brokers.local_cluster import LocalCluster
from tests.support.waiting import WAIT_SECONDS_MAX

pytestmark = [pytest.mark.xdist_group("redpanda-scripts"), pytest.mark.timeout(240)]

ACL_COLUMNS = "PRINCIPAL HOST RESOURCE-TYPE RESOURCE-NAME RESOURCE-PATTERN-TYPE OPERATION PERMISSION"
BROKER_COLUMNS = "ID HOST PORT RACK CORES MEMBERSHIP IS-ALIVE VERSION"
MOVE_COLUMNS = "NAMESPACE TOPIC PARTITION OLD-REPLICAS NEW-REPLICAS"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    local = LocalCluster(tmp_path_factory.mktemp("user"))
    try:
        local.start(1).rpk("topic", "create", "orders", "bills", "-p", "2")
        (local.broker,) = local.brokers()
        yield local
    finally:
        local.purge()


@pytest.fixture
def rpk(cluster, invoke, monkeypatch):
    """A function that runs an rpk command line in-process, with RPK_COMPAT=rpk unless `compatible` is false."""
    monkeypatch.setenv("HOME", cluster.environment["HOME"])

    def run(line, *, compatible=True, status=0):
        monkeypatch.setenv("RPK_COMPAT", "rpk" if compatible else "")
        result = invoke(*shlex.split(line))
        assert result.status == status, result.stderr
        return result

    return run


@pytest.fixture
def data(rpk):
    return lambda line, **options: json.loads(rpk(f"{line} --format json", **options).stdout)


def header(result):
    return " ".join(result.stdout.splitlines()[0].split())


@pytest.mark.integration
@pytest.mark.parametrize(
    ("line", "ours", "redpandas"),
    [
        ("redpanda admin brokers list", BROKER_COLUMNS, f"{BROKER_COLUMNS} UUID"),
        ("cluster logdirs describe --aggregate-into topic", "TOPIC SIZE", "BROKER DIR TOPIC SIZE ERROR"),
        ("cluster partitions move orders -p 0:0", f"{MOVE_COLUMNS} STATUS", f"{MOVE_COLUMNS} ERROR"),
        ("cluster config list", "PROPERTY VALUE DESCRIPTION", "PROPERTY VALUE"),
        ("acl create --allow-principal a --operation read --topic t", ACL_COLUMNS, f"{ACL_COLUMNS} ERROR"),
        ("security acl list", ACL_COLUMNS, f"{ACL_COLUMNS} ERROR"),
        ("registry mode get", "SUBJECT MODE", "SUBJECT MODE ERROR"),
        ("registry schema list", "SUBJECT VERSION ID TYPE", "SUBJECT VERSION ID TYPE ERROR"),
    ],
)
def test_columns_change_only_on_request(rpk, line, ours, redpandas):
    assert header(rpk(line, compatible=False)) == ours
    assert header(rpk(line)) == redpandas


@pytest.mark.integration
def test_move_has_replica_objects_and_errors_as_text(rpk, data):
    good, bad = data("cluster partitions move orders -p 0:0 -p 9:0")
    assert good["old_replicas"] == good["new_replicas"] == [{"node_id": 0, "core": 0}]
    assert "error" not in good
    assert "kafka/orders/9" in bad["error"]
    rows = rpk("cluster partitions move orders bills -p 1:0 --no-headers").stdout.splitlines()
    assert [row.split() for row in rows] == [
        ["kafka", name, "1", "[0-0]", "[0-0]"] for name in ("orders", "bills")
    ]
    (ours,) = data("cluster partitions move orders -p 0:0", compatible=False)
    assert (ours["old_replicas"], ours["error"]) == ([0], None)


@pytest.mark.integration
def test_json_shapes(data):
    (topic,) = data("cluster info orders")["topics"]
    assert (topic["is_internal"], topic["partition_count"], topic["replicas_count"]) == (False, 2, 1)
    assert [(each["partition"], "leader_epoch" in each) for each in topic["partitions"]] == [
        (0, True),
        (1, True),
    ]
    assert data("cluster info orders", compatible=False)["topics"][0]["partitions"] == 2
    assert data("cluster partitions move-status") == {"movements": []}
    assert data("cluster config list --filter '^default_topic_rep.*s$'") == {"default_topic_replications": 1}
    assert all(row["size"] >= 0 and "error" not in row for row in data("cluster logdirs describe"))
    (replicas,) = data("cluster partitions balancer-status")["broker_replica_distribution"]
    assert replicas == {"node_id": 0, "count": len(data("cluster partitions list --all"))}


@pytest.mark.integration
def test_deprecated_acl_flags_and_the_shape_of_deletions(rpk, data):
    rpk(
        "acl create --allow-principal ann --deny-principal bob --operation read --group g- --name-pattern prefixed"
    )

    def listed(flags):
        return sorted(row["principal"] for row in data(f"acl list --group g- {flags}")["matches"])

    assert listed("--name-pattern prefixed") == ["User:ann", "User:bob"]
    assert listed("--permission deny") == listed("--principal bob --host '*'") == ["User:bob"]
    assert listed("--permission allow --principal bob") == listed("--host 10.0.0.1") == []
    assert "cannot be combined" in rpk("acl list --principal a --deny-host b", status=1).stderr
    assert rpk("acl delete --group g- -f --dry").stdout.startswith("FILTERS\n")
    deleted = data("acl delete --group g- --deny-principal bob -f --no-confirm")
    assert [row["resource_name"] for row in deleted["filters"]] == ["g-"]
    assert [(row["principal"], row["message"]) for row in deleted["deletions"]] == [("User:bob", "")]
    assert listed("") == ["User:ann"]


@pytest.mark.integration
def test_health_takes_the_kafka_flags(cluster, data):
    assert data(f"cluster health --brokers {cluster.broker['kafka_address']}")["all_nodes"] == [0]


def test_decommission_status_shape():
    move = {
        "ns": "kafka", "topic": "t", "partition": 3, "moving_to": {"node_id": 2, "core": 0},
        "partition_size": 200, "bytes_moved": 50, "bytes_left_to_move": 150,
    }  # fmt: skip
    assert _redpanda_shape({"partitions": [move]}, detailed=True)["partitions"] == [
        {
            "partition": "kafka/t/3", "moving_to": 2, "completion_percent": 25,
            "partition_size": 200, "bytes_moved": 50, "bytes_remaining": 150,
        }
    ]  # fmt: skip


@pytest.mark.integration
def test_transactions(cluster, rpk, data):
    producer = Producer({"bootstrap.servers": cluster.broker["kafka_address"], "transactional.id": "pay"})
    producer.init_transactions(WAIT_SECONDS_MAX)
    producer.begin_transaction()
    for topic in ("orders", "bills"):
        producer.produce(topic, b"x", partition=1)
    assert producer.flush(WAIT_SECONDS_MAX) == 0
    assert rpk("cluster txn describe pay").stdout.split()[-2:] == ["1m0s", "bills,orders"]
    rows = data("cluster txn describe pay")
    assert sorted((row["coordinator_id"], row["topic"], row["partition"]) for row in rows) == [
        (0, "bills", 1),
        (0, "orders", 1),
    ]
    producer.abort_transaction(WAIT_SECONDS_MAX)
    assert [_go_duration(ms) for ms in (500, 45_000, 3_601_500)] == ["500ms", "45s", "1h0m1.5s"]


@pytest.mark.integration
def test_detailed_brokers(rpk, data):
    assert "CORES  MEMBERSHIP  IS-ALIVE" in rpk("cluster info -b --detailed").stdout
    (broker,) = data("cluster info --detailed --include-decommissioned")["brokers"]
    assert broker["uuid"] == data("redpanda admin brokers list")[0]["uuid"]
    assert (broker["membership"], broker["is_alive"]) == ("active", True)
    assert 0 < broker["disk_space"][0]["used_percent"] < 100


@pytest.mark.integration
def test_csv_has_plain_ids_and_always_a_header(cluster, rpk):
    host, port = cluster.broker["kafka_address"].split(":")
    shown = rpk("cluster info -b --format csv", compatible=False).stdout
    assert shown == f"ID,HOST,PORT,CONTROLLER\n0,{host},{port},true\n"
    assert rpk("registry subject list --format csv", compatible=False).stdout == "VALUE\n"


@pytest.mark.integration
def test_one_broker_by_index_address_or_id(cluster, rpk, data):
    printed = rpk("redpanda admin config print --host 0").stdout
    assert json.loads(printed)["default_topic_replications"] == 1
    assert rpk(f"redpanda admin config dump --host {cluster.broker['admin_address']}").stdout == printed
    assert "admin.hosts" in rpk("redpanda admin config print --host 1", status=1).stderr
    assert data("cluster config list --node-id 0")["data_directory"] == cluster.broker["data_directory"]
    output = rpk("redpanda admin config log-level set raft nosuch -l warn --host 0").stdout
    assert output.startswith("SUCCESSES\n=========\nraft\n\nFAILURES\n========\nnosuch: ")
    assert {row["name"]: row["level"] for row in data("cluster loggers list")}["raft"] == "warn"
    rpk("cluster loggers set all -l error")
    assert {row["level"] for row in data("cluster loggers list")} == {"error"}


@pytest.mark.integration
def test_connection_filters(cluster, rpk, data):
    consumer = Consumer(
        {"bootstrap.servers": cluster.broker["kafka_address"], "group.id": "billing", "client.id": "reader"}
    )
    try:
        consumer.subscribe(["orders"])
        cluster.wait(lambda: consumer.poll(0.05) is None and consumer.assignment(), "no assignment")
        (row,) = data("cluster connections list -g=billing")
        assert row["client_id"] == "reader"
        version = row["software"].partition(" ")[2]
        assert data(f"cluster connections list --client-id reader --client-software-version {version}")
        assert data("cluster connections list --client-software-version 0") == []
        assert data("cluster connections list --client-id reader --state CLOSED") == []
    finally:
        consumer.close()
    assert header(rpk("cluster connections list")).startswith("UID STATE USER CLIENT-ID IP:PORT NODE ")


@pytest.mark.integration
@pytest.mark.parametrize(
    ("line", "status", "output"),
    [
        ("cluster config get --all cluster_id", 0, ""),
        ("cluster partitions move-status -a", 0, "--print-all has no effect"),
        ("cluster connections list --order-by 'idle_duration desc'", 0, "--order-by has no effect"),
        ("cluster connections list --idle-ms 5", 1, "filter with --user"),
        ("cluster connections list --filter-raw x", 1, "--filter-raw is not supported"),
        ("cluster config list --filter '('", 1, "not a valid regular expression"),
        ("cluster upgrade status", 1, "rpk cluster info -b --detailed"),
        ("security secret list", 1, "Redpanda Cloud"),
        ("security acl --help-operations", 0, "rpk security acl explain"),
        ("debug info --send --timeout 2s", 0, "has no effect"),
        ("debug bundle --dry-run --cpu-profiler-wait 15s -n x -l a=b", 0, "--label-selector has no effect"),
        ("debug bundle --dry-run --controller-logs-size-limit 1MB", 0, "has no effect"),
        ("debug bundle -p orders", 1, "orders/0,1"),
        ("debug bundle --upload-url bucket/key", 1, "not an http or https URL"),
    ],
)
def test_flags_are_accepted_marked_or_refused(rpk, line, status, output):
    assert output in rpk(line, status=status).stderr


@pytest.mark.integration
def test_a_license_is_accepted_and_not_stored(rpk, data):
    assert "was not stored" in rpk("cluster license set a.license==").stdout
    assert data("cluster license info")["license_status"] == "not_present"


@pytest.mark.integration
def test_legacy_dashboard_selects_the_data_source(data):
    dashboard = data("generate grafana-dashboard --dashboard legacy --datasource mimir")
    assert dashboard["panels"]
    assert dashboard["templating"]["list"][0]["current"]["value"] == "mimir"


@pytest.fixture
def bucket():
    """A fake upload server, as (URL, uploads by path). It rejects paths that contain `expired`."""
    uploads = {}

    class Handler(BaseHTTPRequestHandler):
        def do_PUT(self):
            uploads[self.path] = self.rfile.read(int(self.headers["content-length"]))
            self.send_response(403 if "expired" in self.path else 200)
            self.end_headers()

        def log_message(self, *_):
            pass

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}", uploads
        server.shutdown()


@pytest.mark.integration
def test_bundle_with_partitions_is_uploaded(cluster, rpk, bucket):
    url, uploads = bucket
    line = "debug bundle -o b.zip --metrics-samples 1"
    rpk(f"{line} -p orders/0,1 --upload-url {url}/b.zip?Signature=a%2Fb%3D&Expires=1")
    assert uploads == {"/b.zip?Signature=a%2Fb%3D&Expires=1": Path("b.zip").read_bytes()}
    host_port = cluster.broker["admin_address"].replace(":", "-")
    with zipfile.ZipFile("b.zip") as archive:
        assert json.loads(archive.read(f"partitions/kafka_orders_1_{host_port}.json"))["partition_id"] == 1
        assert json.loads(archive.read(f"admin/kafka_connections_{host_port}.json"))
    refused = rpk(f"{line} --upload-url {url}/expired?Signature=hidden", status=1)
    assert "HTTP 403" in refused.stderr
    assert "hidden" not in refused.stderr
    assert zipfile.is_zipfile("b.zip")
