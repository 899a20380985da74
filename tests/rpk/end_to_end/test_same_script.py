"""One scenario of topic, record, group and cluster commands, run against the bundled broker and Apache Kafka.

The steps depend on each other, so they form one test per broker. They differ between brokers only where
Apache Kafka lacks a feature, such as the Admin API.
"""

import json
import signal
import time

import pytest

from tests.support.brokers.broker import BrokerProcess
from tests.support.data.topic_contents import COMMITTED, contents, fill
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.interop, pytest.mark.timeout(600)]


def ok_flags(items):
    return {item["name"]: item["ok"] for item in items}


def errors(items):
    return {item["name"]: item["error"]["name"] for item in items if not item["ok"]}


def create(rpk):
    assert rpk.json("topic", "list") == []
    assert rpk("topic", "list").stdout.split() == ["NAME", "PARTITIONS", "REPLICAS"]
    planned = rpk("topic", "create", "orders", "-p", 3, "-c", "retention.ms=3600000", "--dry-run")
    assert planned.stdout.splitlines()[0].split() == ["TOPIC", "STATUS", "PARTITIONS", "REPLICAS"]
    assert rpk.json("topic", "list") == [], "a dry run creates nothing"

    assert rpk("topic", "create", "orders", "-p", 3, "-c", "retention.ms=3600000").rows == [["orders", "OK"]]
    mixed = rpk.json("topic", "create", "orders", "bad/name", "clicks", "-p", 2, status=1)
    assert ok_flags(mixed) == {"orders": False, "bad/name": False, "clicks": True}
    assert errors(mixed) == {"orders": "TOPIC_ALREADY_EXISTS", "bad/name": "INVALID_TOPIC_EXCEPTION"}
    (clicks,) = (item for item in mixed if item["name"] == "clicks")
    assert (clicks["created"], clicks["partitions"], clicks["replicas"]) == (True, 2, 1)
    assert rpk("topic", "create", "orders", "--dry-run", status=1).stdout.count("TOPIC_ALREADY_EXISTS") == 1
    for flags, name in (
        (("-p", 0), "INVALID_PARTITIONS"),
        (("-r", 5), "INVALID_REPLICATION_FACTOR"),
        (("-c", "retention.ms=soon"), "INVALID_CONFIG"),
        (("-c", "retentio.ms=5"), "INVALID_CONFIG"),
    ):
        for dry in ((), ("--dry-run",)):
            failed = rpk("topic", "create", "never", *flags, *dry, "--format", "json", status=1)
            assert errors(failed.json) == {"never": name}
            assert failed.error["name"] == "ITEMS_FAILED"
    again = rpk("topic", "create", "orders", "-p", 4, "-c", "retention.ms=7", "--if-not-exists")
    assert "rpk topic set-partitions orders -n 4" in again.stderr
    assert "rpk topic alter-config orders --set retention.ms=7" in again.stderr
    assert rpk("topic", "create", "orders", "-p", 3, "--if-not-exists").stderr == ""


def list_and_describe(rpk):
    assert rpk("topic", "list").rows == [["clicks", "2", "1"], ["orders", "3", "1"]]
    assert rpk.json("topic", "list", "orders") == [{"name": "orders", "partitions": 3, "replicas": 1}]
    assert rpk.json("topic", "list", "-r", "o.*") == rpk.json("topic", "list", "orders")
    assert rpk.json("topic", "list", "-r", "o") == []
    assert rpk.json("topic", "list", "orders", "-d")[0]["partition_list"][2]["partition"] == 2
    unknown = rpk("topic", "list", "ordrs", status=5)
    assert unknown.rows == [["ordrs", "0", "0"]]
    assert unknown.stderr.startswith("error: topic ordrs does not exist\nhint: did you mean orders?\n")

    described = rpk("topic", "describe", "orders", "-a").stdout
    for argv in (
        "NAME        orders",
        "PARTITIONS  3",
        "retention.ms",
        "DYNAMIC_TOPIC_CONFIG",
        "HIGH-WATERMARK",
    ):
        assert argv in described
    (orders,) = rpk.json("topic", "describe", "orders", "--stable")
    assert orders["summary"] == {
        "name": "orders",
        "internal": False,
        "partitions": 3,
        "replicas": 1,
        "error": None,
    }
    configs = {item["key"]: (item["value"], item["source"]) for item in orders["configs"]}
    assert configs["retention.ms"] == ("3600000", "DYNAMIC_TOPIC_CONFIG")
    assert [item["high_watermark"] for item in orders["partitions"]] == [0, 0, 0]
    assert all(
        item["last_stable_offset"] == 0 and item["load_error"] is None for item in orders["partitions"]
    )
    mixed = rpk.json("topic", "describe", "orders", "ordrs", status=1)
    assert [item["summary"]["error"] is None for item in mixed] == [True, False]
    assert "did you mean orders?" in rpk("topic", "describe", "ordrs", status=5).stderr


def alter_config(rpk):
    plan = rpk("topic", "alter-config", "orders", "--set", "retention.ms=7200000", "--dry-run")
    assert plan.rows[0] == ["orders", "retention.ms", "3600000", "7200000"]
    mixed = rpk.json("topic", "alter-config", "orders", "ordrs", "--set", "retention.ms=7200000", status=1)
    assert ok_flags(mixed) == {"orders": True, "ordrs": False}
    assert mixed[0]["changes"] == [{"key": "retention.ms", "old": "3600000", "new": "7200000"}]
    for text in ("retention.ms=soon", "retenton.ms=5"):
        for dry in ((), ("--dry-run",)):
            failed = rpk.json("topic", "alter-config", "orders", "--set", text, *dry, status=1)
            assert errors(failed) == {"orders": "INVALID_CONFIG"}
    assert (
        "did you mean retention.ms?"
        in rpk("topic", "alter-config", "orders", "--set", "retenton.ms=5", status=1).stderr
    )

    def policy():
        configs = rpk.json("topic", "describe", "orders")[0]["configs"]
        return next(item["value"] for item in configs if item["key"] == "cleanup.policy")

    rpk("topic", "alter-config", "orders", "--append", "cleanup.policy=compact")
    assert set(policy().split(",")) == {"delete", "compact"}
    rpk("topic", "alter-config", "orders", "--subtract", "cleanup.policy=compact")
    assert policy() == "delete"
    rpk("topic", "alter-config", "orders", "--delete", "retention.ms", "-d", "cleanup.policy")
    configs = rpk.json("topic", "describe", "orders")[0]["configs"]
    assert all(item["source"] != "DYNAMIC_TOPIC_CONFIG" for item in configs)
    assert rpk("topic", "alter-config", "orders", status=2).stdout == ""


def grow(rpk):
    plan = rpk("topic", "add-partitions", "orders", "-n", 2, "--dry-run")
    assert plan.rows == [["orders", "3", "5", "OK"]]
    mixed = rpk("topic", "add-partitions", "orders", "ordrs", "-n", 2, status=1)
    assert [row[:2] for row in mixed.rows] == [["orders", "OK"], ["ordrs", "UNKNOWN_TOPIC_OR_PARTITION:"]]
    for _ in range(2):
        assert ok_flags(rpk.json("topic", "set-partitions", "orders", "-n", 5)) == {"orders": True}
    for dry in ((), ("--dry-run",)):
        shrink = rpk.json("topic", "set-partitions", "orders", "-n", 2, *dry, status=1)
        assert errors(shrink) == {"orders": "INVALID_PARTITIONS"}
        assert (shrink[0]["before"], shrink[0]["after"]) == (5, 5)
    rpk("topic", "add-partitions", "orders", "-n", 0, status=2)
    assert rpk.json("topic", "list", "orders")[0]["partitions"] == 5


def produce_and_consume(rpk):
    lines = "".join(f"k{number} v{number}\n" for number in range(100))
    placed = rpk("topic", "produce", "orders", "-p", 0, "-f", "%k %v\n", "-o", "%p %o\n", stdin=lines)
    assert placed.stdout == "".join(f"0 {number}\n" for number in range(100))
    read = rpk("topic", "consume", "orders", "-o", ":end", "-f", "%k %v\n")
    assert read.stdout == lines
    assert rpk("topic", "consume", "orders", "-p", 0, "-o", "-1", "-n", 1, "-f", "%o:%v").stdout == "99:v99"
    assert rpk("topic", "consume", "orders", "-o", "10:12", "-p", 0, "-f", "%v,").stdout == "v10,v11,"
    rpk("topic", "produce", "clicks", "-p", 1, "-f", "json", "-o", "", stdin='{"key":"k","value":null}')
    (record,) = (rpk("topic", "consume", "clicks", "-n", 1, "-f", "json").json,)
    assert (record["key"], record["partition"], record["offset"], "value" in record) == ("k", 1, 0, False)
    assert rpk("topic", "consume", "ordrs", status=5).stdout == ""
    rpk("topic", "produce", "ordrs", stdin="x\n", status=5)


def query(rpk):
    sql = (
        'select count(*) as n, sum(octet_length(value)) as size, min(redpanda."offset") as first from orders'
    )
    records = rpk("topic", "consume", "orders", "-o", ":end", "-f", "%V\n").stdout.split()
    (result,) = rpk.json("topic", "query", sql)
    assert result == {"n": len(records), "size": sum(map(int, records)), "first": 0}
    assert "nosuch does not exist" in rpk("topic", "query", "select 1 from nosuch", status=5).stderr
    assert "syntax error" in rpk("topic", "query", "selct 1", status=2).stderr


def storage(rpk):
    sizes = rpk("topic", "describe-storage", "orders", "-a")
    for title in ("SUMMARY", "OFFSETS", "SIZE", "SYNC"):
        assert f"{title}\n" in sizes.stdout
    document = rpk.json("topic", "describe-storage", "orders")
    assert document["schema_version"] == 1
    assert document["summary"]["cloud_storage_mode"] == "disabled"
    first = document["partitions"][0]
    assert (first["local_log_start_offset"], first["local_log_last_offset"]) == (0, 99)
    assert first["local_log_size_bytes"] > 1000
    assert "did you mean" in rpk("topic", "describe-storage", "ordrs", status=5).stderr


def trim(rpk):
    unconfirmed = rpk("topic", "trim-prefix", "orders", "-p", 0, "-o", 10, status=2)
    assert unconfirmed.stdout == ""
    assert "--no-confirm" in unconfirmed.stderr
    plan = rpk("topic", "trim-prefix", "orders", "-p", 0, "-o", 10, "--dry-run")
    assert plan.rows == [["orders", "0", "0", "10"]]
    for dry in ((), ("--dry-run",)):
        mixed = rpk.json(
            "topic", "trim-prefix", "orders", "-p", "0,1", "-o", 10, "--no-confirm", *dry, status=1
        )
        assert ok_flags(mixed) == {"orders/0": True, "orders/1": False}
        assert errors(mixed) == {"orders/1": "OFFSET_OUT_OF_RANGE"}
    assert rpk("topic", "trim-prefix", "orders", "-p", 0, "-o", 20, "--no-confirm").rows == [
        ["orders", "0", "20"]
    ]
    assert rpk("topic", "consume", "orders", "-n", 1, "-f", "%o").stdout == "20"
    rows = rpk.home / "offsets.txt"
    rows.write_text("orders 0 25\n")
    rpk("topic", "trim-prefix", "-f", rows, "-y")
    rpk("topic", "trim-prefix", "orders", "-p", 9, "-o", 1, "-y", status=5)
    ends = rpk.json("topic", "trim-prefix", "clicks", "-o", "end", "--no-confirm")
    assert [(item["partition"], item["new_start_offset"]) for item in ends] == [(0, 0), (1, 1)]
    assert rpk.json("topic", "describe", "orders")[0]["partitions"][0]["log_start_offset"] == 25


def groups(rpk):
    assert rpk.json("group", "list") == []
    read = rpk("topic", "consume", "orders", "-g", "billing", "-n", 30, "-f", "%o\n")
    assert read.stdout.split()[0] == "25"
    ((broker, *rest),) = rpk("group", "list").rows
    assert rest == ["billing", "Empty"]
    (listed,) = rpk.json("group", "list", "-s", "empty")
    assert listed == {
        "broker": int(broker),
        "group": "billing",
        "state": "Empty",
        "protocol_type": "consumer",
        "type": "classic",
    }
    assert rpk.json("group", "list", "-s", "stable") == []
    assert "PROTOCOL-TYPE" in rpk("group", "list", "--format", "wide").stdout
    rpk("group", "list", "-s", "happy", status=2)
    assert rpk.json("group", "list", "--topic", "orders") == [{**listed, "lag": 45}]
    assert rpk("group", "list", "--topic", "orders").rows == [[broker, "billing", "Empty", "45"]]
    assert rpk.json("group", "list", "--topic", "orders", "-s", "stable") == []
    assert rpk.json("group", "list", "--topic", "clicks") == []
    assert "did you mean orders?" in rpk("group", "list", "--topic", "ordrs", status=5).stderr

    (described,) = rpk.json("group", "describe", "billing")
    assert (described["state"], described["members"], described["total_lag"]) == ("Empty", 0, 45)
    (first,) = (item for item in described["partitions"] if item["current_offset"] >= 0)
    assert (first["topic"], first["partition"], first["current_offset"], first["lag"]) == (
        "orders",
        0,
        55,
        45,
    )
    assert (first["log_start_offset"], first["log_end_offset"], first["member_id"]) == (25, 100, None)
    assert rpk("group", "describe", "billing", "-t").rows[-1] == ["orders", "45"]
    assert "TOTAL-LAG    45" in rpk("group", "describe", "billing", "-s").stdout
    assert rpk.json("group", "describe", "-r", "bill.*")[0]["group_name"] == "billing"
    unknown = rpk("group", "describe", "biling", status=5)
    assert "error: group biling does not exist\nhint: did you mean billing?\n" in unknown.stderr
    mixed = rpk.json("group", "describe", "billing", "biling", status=1)
    assert [item["error"] is None for item in mixed] == [True, False]


def offset_of(rpk, group, partition=0):
    (described,) = rpk.json("group", "describe", group)
    return next(item["current_offset"] for item in described["partitions"] if item["partition"] == partition)


def seek(rpk):
    plan = rpk("group", "seek", "billing", "--to", "start", "--dry-run")
    assert plan.rows[0] == ["orders", "0", "55", "25"]
    assert offset_of(rpk, "billing") == 55, "a dry run moves nothing"
    assert rpk("group", "seek", "billing", "--to", "start").rows[0] == ["orders", "0", "55", "25"]
    moved = rpk.json("group", "seek", "billing", "--to", "end", "--topics", "orders")
    assert (moved[0]["name"], moved[0]["prior_offset"], moved[0]["current_offset"]) == ("orders/0", 25, 100)
    for at in ("1000000000", "1000000000000", "1000000000000000000"):
        assert rpk.json("group", "seek", "billing", "--to", at)[0]["current_offset"] == 25
    rpk("group", "seek", "billing", "--to", "9999999999", status=2)
    assert rpk.json("group", "seek", "billing", "--to", int(time.time()) + 60)[0]["current_offset"] == 100
    rpk("group", "seek", "billing", "--to", "12", status=2)
    rpk("group", "seek", "billing", status=2)
    rpk("group", "seek", "billing", "--to", "start", "--to-group", "audit", status=2)

    assert rpk("group", "seek", "audit", "--to", "start", status=5).stdout == ""
    assert (
        "--allow-new-topics"
        in rpk("group", "seek", "audit", "--to", "end", "--topics", "orders", status=1).stderr
    )
    rpk("group", "seek", "audit", "--to", "start", "--topics", "ordrs", "--allow-new-topics", status=5)
    rpk("group", "seek", "audit", "--to", "start", "--topics", "orders", "--allow-new-topics")
    assert offset_of(rpk, "audit") == 25
    rpk("group", "seek", "audit", "--to-group", "billing")
    assert offset_of(rpk, "audit") == 100
    rpk("group", "seek", "audit", "--to-group", "nobody", status=5)

    both = ("--to", "end", "--topics", "orders:0,1,clicks:0", "--allow-new-topics", "--dry-run")
    assert list(ok_flags(rpk.json("group", "seek", "audit", *both))) == ["clicks/0", "orders/0", "orders/1"]

    rows = rpk.home / "seek.txt"
    rows.write_text("orders 0 30\norders 19 0\n")
    for dry in (("--dry-run",), ()):
        mixed = rpk.json("group", "seek", "audit", "--to-file", rows, *dry, status=1)
        assert ok_flags(mixed) == {"orders/0": True, "orders/19": False}
        assert errors(mixed) == {"orders/19": "UNKNOWN_TOPIC_OR_PARTITION"}
    assert offset_of(rpk, "audit") == 30
    rpk("group", "seek", "audit", "--to-file", rpk.home / "absent", status=5)


def members(rpk):
    member = rpk.start("topic", "consume", "orders", "-g", "busy")
    try:
        deadline = time.monotonic() + 30
        while not (rpk.json("group", "list", "-s", "stable")):
            assert time.monotonic() < deadline, "the member does not join"
        (busy,) = rpk.json("group", "describe", "busy")
        assert (busy["state"], busy["members"], busy["balancer"]) == ("Stable", 1, "cooperative-sticky")
        assert "busy" in {each["group"] for each in rpk.json("group", "list", "--topic", "orders")}
        (joined,) = busy["members_details"]
        assert joined["client_id"] == "rpk"
        assert joined["topics"] == ["orders"]
        assert len(joined["assigned"]) == 5
        assert {item["member_id"] for item in busy["partitions"]} == {joined["member_id"]}
        for dry in (("--dry-run",), ()):
            assert errors(rpk.json("group", "delete", "busy", *dry, status=1)) == {"busy": "NON_EMPTY_GROUP"}
            seek = rpk("group", "seek", "busy", "--to", "start", *dry, "--format", "json", status=1)
            assert seek.error["name"] == "NON_EMPTY_GROUP"
            kept = rpk.json("group", "offset-delete", "busy", "-t", "orders:0", *dry, status=1)
            assert errors(kept) == {"orders/0": "GROUP_SUBSCRIBED_TO_TOPIC"}
    finally:
        member.send_signal(signal.SIGINT)
        assert member.wait(20) == 130
    assert rpk.json("group", "describe", "busy")[0]["state"] == "Empty", "it left at the signal"
    rpk("group", "delete", "busy")


def delete_offsets_and_groups(rpk):
    for dry in (("--dry-run",), ()):
        mixed = rpk.json("group", "offset-delete", "audit", "-t", "orders:0,19", *dry, status=1)
        assert ok_flags(mixed) == {"orders/0": True, "orders/19": False}
        assert rpk("group", "offset-delete", "nobody", "-t", "orders", *dry, status=5).stdout == ""
    left = rpk.json("group", "describe", "audit")[0]["partitions"]
    assert [item["current_offset"] >= 0 for item in left] == [False, True, True, True, True]
    assert left[0]["lag"] == left[0]["log_end_offset"] - left[0]["log_start_offset"], (
        "without a commit: all of it"
    )
    rows = rpk.home / "forget.txt"
    rows.write_text("orders 1\norders 2\n")
    assert rpk("group", "offset-delete", "audit", "-f", rows).rows == [
        ["orders", "1", "OK"],
        ["orders", "2", "OK"],
    ]
    assert "did you mean" in rpk("group", "offset-delete", "audit", "-t", "ordrs", status=5).stderr
    rpk("group", "offset-delete", "audit", status=2)

    for dry in (("--dry-run",), ()):
        mixed = rpk.json("group", "delete", "audit", "nobody", *dry, status=1)
        assert ok_flags(mixed) == {"audit": True, "nobody": False}
        assert errors(mixed) == {"nobody": "GROUP_ID_NOT_FOUND"}
    assert rpk("group", "delete", "billing").rows == [["billing", "OK"]]
    assert rpk.json("group", "list") == []


def cluster(rpk):
    info = rpk("cluster", "info").stdout
    for title in ("CLUSTER\n=======", "BROKERS\n=======", "TOPICS\n======", "__consumer_offsets", "* "):
        assert title in info
    document = rpk.json("cluster", "info")
    assert document["cluster_name"]
    assert [each["id"] for each in document["brokers"]] == [document["controller_id"]]
    assert {"orders", "clicks"} < {each["name"] for each in document["topics"]}
    ((node, host, port),) = rpk("cluster", "info", "-b").rows
    assert (node, f"{host}:{port}") == (f"{document['controller_id']}*", rpk.environment["RPK_BROKERS"])
    assert "did you mean orders?" in rpk("cluster", "info", "ordrs", status=5).stderr

    dirs = rpk.json("cluster", "logdirs", "describe", "--topics", "orders")
    assert [each["partition"] for each in dirs] == [0, 1, 2, 3, 4]
    assert dirs[0]["size_bytes"] > 0 == dirs[1]["size_bytes"]
    by_topic = rpk("cluster", "logdirs", "describe", "--aggregate-into", "topic", "--sort-by-size", "-H").rows
    assert {"orders", "clicks"} < {row[0] for row in by_topic}
    assert "did you mean" in rpk("cluster", "logdirs", "describe", "--topics", "ordrs", status=5).stderr
    rpk("cluster", "logdirs", "describe", "-b", 77, status=5)
    rpk("cluster", "logdirs", "describe", "--aggregate-into", "planet", status=2)

    if rpk.has_admin:
        assert "Healthy:                          true" in rpk("cluster", "health").stdout
        assert rpk.json("cluster", "health", "-e", "--expect-brokers", 1)["is_healthy"] is True
        assert rpk.json("cluster", "health", "--expect-brokers", 2, status=10)["is_healthy"] is False
        rpk("cluster", "health", "-e", "--expect-brokers", 2, "--timeout", "700ms", status=10)
    else:
        refused = rpk("cluster", "health", status=3)
        assert "Admin API" in refused.stderr
        assert rpk.environment["RPK_ADMIN_HOSTS"] in refused.stderr


def quotas(rpk):
    def described(*flags):
        return rpk.json("cluster", "quotas", "describe", *flags)["quotas"]

    app = ("cluster", "quotas", "alter", "--name", "client-id=app")
    assert rpk(*app, "--add", "producer_byte_rate=1000000", "--dry-run").rows == [["client-id=app", "OK"]]
    assert described() == []
    assert rpk(*app, "--add", "producer_byte_rate=1000000,request_percentage=99.5").status == 0
    rpk("cluster", "quotas", "alter", "--default", "user", "--add", "consumer_byte_rate=1000000000")
    assert rpk.json(*app, "--add", "speed=1", status=1)["status"].startswith("Error: INVALID_REQUEST")
    (quota,) = described("--name", "client-id=app", "--strict")
    assert [(each["key"], each["values"]) for each in quota["values"]] == [
        ("producer_byte_rate", "1000000"),
        ("request_percentage", "99.5"),
    ]
    desired = json.dumps({"quotas": [{**quota, "values": quota["values"][:1]}]})
    changed = rpk("cluster", "quotas", "import", "--from", desired, "--no-confirm").rows
    assert sorted(changed) == [
        ["client-id=app", "request_percentage", "99.5", "-"],
        ["user=<default>", "consumer_byte_rate", "1000000000", "-"],
    ]
    assert [each["entity"] for each in described()] == [quota["entity"]]
    assert len(rpk("cluster", "quotas", "import", "--from", '{"quotas": []}', "--no-confirm").rows) == 1
    assert described() == []


def delete(rpk):
    mixed = rpk.json("topic", "delete", "orders", "ordrs", "--dry-run", status=1)
    assert ok_flags(mixed) == {"orders": True, "ordrs": False}
    regex = rpk("topic", "delete", "-r", "c.*", status=2)
    assert regex.stdout == ""
    assert "clicks" in regex.stderr
    assert "--yes" in regex.stderr
    internal = rpk("topic", "delete", "__consumer_offsets", status=1)
    assert "--allow-internal" in internal.stderr
    assert ok_flags(rpk.json("topic", "delete", "orders", "ordrs", status=1)) == {
        "orders": True,
        "ordrs": False,
    }
    assert rpk("topic", "delete", "-r", "c.*", "--yes").rows == [["clicks", "OK"]]
    assert rpk("topic", "delete", "-r", "c.*", "--yes").rows == []
    assert rpk.json("topic", "list") == []
    internal = {row[0] for row in rpk("topic", "list", "-i").rows}
    assert internal - {"__transaction_state"} == {"__consumer_offsets"}


def transactions(rpk):
    rpk("topic", "create", "ledger", "-p", 1)
    produce_args = ("topic", "produce", "ledger", "--transactional-id", "nightly", "-f", "json", "-o", "")
    rpk(*produce_args, stdin='{"value": "a"}\n{"value": "b"}\n')
    torn = rpk(*produce_args, stdin='{"value": "c"}\nnonsense\n', status=1)
    assert "the transaction was aborted" in torn.stderr
    read = ("topic", "consume", "ledger", "-o", ":end", "-f", "%v ")
    assert rpk(*read).stdout == "a b "
    assert rpk(*read, "--read-committed=false").stdout == "a b c "

    (listed,) = rpk.json("cluster", "txn", "list")
    assert (listed["transaction_id"], listed["state"]) == ("nightly", "CompleteAbort")
    (described,) = rpk.json("cluster", "txn", "describe", "nightly")
    assert (described["producer_id"], described["topics"]) == (listed["producer_id"], [])
    rpk("cluster", "txn", "describe", "nobody", status=5)
    (producer,) = rpk.json("cluster", "txn", "describe-producers", "-t", "ledger")
    assert (producer["producer_id"], producer["transaction_start_offset"]) == (listed["producer_id"], -1)
    assert rpk.json("cluster", "txn", "hanging") == []
    assert ok_flags(rpk.json("cluster", "txn", "abort", "nightly", "nobody", "--dry-run", status=1))[
        "nightly"
    ]
    rpk("cluster", "txn", "abort", "nightly", "--yes")
    (fenced,) = rpk.json("cluster", "txn", "describe", "nightly")
    assert (fenced["state"], fenced["producer_epoch"]) == ("Empty", described["producer_epoch"] + 1)
    rpk("topic", "delete", "ledger")


def copy(rpk):
    """Copy a topic to a bundled broker and back. Apache Kafka does not support write.caching."""
    engine = rpk.environment["RPK_BROKERS"]
    rpk(
        "topic",
        "create",
        "mixed",
        "-p",
        3,
        "-c",
        "retention.ms=-1",
        "-c",
        "message.timestamp.type=CreateTime",
    )
    fill(engine, "mixed")
    with BrokerProcess(rpk.home / "other") as other:
        rpk("profile", "create", "other", "-s", f"brokers={other.bootstrap}")
        rpk("profile", "create", "engine", "-s", f"brokers={engine}")
        rpk("profile", "clear")
        assert rpk.json("topic", "copy", "mixed", "mixed", "--to-profile", "other")["records"] == COMMITTED
        from_other = ("-X", f"brokers={other.bootstrap}")
        rpk("topic", "alter-config", "mixed", "--set", "write.caching=true", *from_other)
        back = rpk("topic", "copy", "mixed", "back", "--to-profile", "engine", *from_other)
        assert ("cannot set write.caching=true" in back.stderr) is not rpk.has_admin
        assert contents(engine, "mixed") == contents(other.bootstrap, "mixed") == contents(engine, "back")
    configs = [row[:2] for row in rpk("topic", "describe", "back", "-c").rows]
    assert ["retention.ms", "-1"] in configs
    rpk("topic", "delete", "mixed", "back", "--yes")


def benchmark(rpk):
    before = rpk.json("topic", "list")
    load = ("--rate", 200, "--warmup", 0, "--duration", "250ms", "--clients", 2, "-p", 2)
    result = rpk.json("benchmark", "end-to-end", *load)
    assert (result["result"]["acknowledged"], result["errors"], result["missing"]) == (50, 0, 0)
    assert result["topic"]["deleted"]
    wait_until(lambda: rpk.json("topic", "list") == before)


def test_commands_behave_the_same_on_every_broker(rpk):
    for left in rpk.json("topic", "list"):  # left by a run that failed midway
        rpk("topic", "delete", left["name"])
    for step in (
        create, list_and_describe, alter_config, grow, produce_and_consume, query, storage, trim, groups, seek, members, delete_offsets_and_groups, cluster, quotas, delete, transactions, copy, benchmark
    ):  # fmt: skip
        step(rpk)
