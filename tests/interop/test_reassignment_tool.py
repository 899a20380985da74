"""Apache Kafka's kafka-reassign-partitions.sh against hosts with several shards."""

import json
import subprocess

import pytest

from tests.rpk.security.sharded_cluster import ShardedCluster
from tests.support.external import apache_kafka

pytestmark = [pytest.mark.interop, pytest.mark.soak, pytest.mark.timeout(600)]
REASSIGN = "org.apache.kafka.tools.reassign.ReassignPartitionsCommand"


@pytest.fixture
def sharded(tmp_path):
    if reason := apache_kafka.missing():
        pytest.skip(reason)
    cluster = ShardedCluster(tmp_path)
    try:
        yield cluster.start(3)
    finally:
        cluster.purge()


def test_a_generated_plan_completes_and_its_throttle_reaches_every_broker(sharded, tmp_path):
    def reassign(*arguments):
        java = [*apache_kafka.QUICK_JAVA, "-Xmx256m", "-cp", apache_kafka.tools_class_path(), REASSIGN]
        command = [*java, "--bootstrap-server", sharded.addresses(0), *arguments]
        result = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
        assert result.returncode == 0, result.stdout + result.stderr
        return result.stdout

    def throttled():
        overrides = sharded.json("cluster", "config", "get", "broker_overrides")["value"]
        return sorted(int(item.partition(":")[0]) for item in overrides)

    sharded.rpk("cluster", "config", "set", "partition_autobalancing_mode", "off")
    sharded.rpk("topic", "create", "t", "-p", "12", "-r", "3")
    brokers = sharded.json("cluster", "info")["brokers"]
    hosts = {broker["id"]: broker["host"] for broker in brokers}
    topics, plan = tmp_path / "topics.json", tmp_path / "plan.json"
    topics.write_text(json.dumps({"version": 1, "topics": [{"topic": "t"}]}))
    generated = reassign(
        "--generate", "--topics-to-move-json-file", topics, "--broker-list", ",".join(map(str, hosts))
    )
    plan.write_text(generated.strip().splitlines()[-1])
    partitions = json.loads(plan.read_text())["partitions"]
    assert [len({hosts[node] for node in each["replicas"]}) for each in partitions] == [3] * 12

    reassign("--execute", "--reassignment-json-file", plan, "--throttle", "5000000")
    sharded.wait(lambda: throttled() == sorted(hosts), "the throttle is not set on every broker")
    sharded.wait(lambda: sharded.json("cluster", "partitions", "move-status") == [], "a move does not end")
    assert reassign("--verify", "--reassignment-json-file", plan).count("is completed") == 12
    sharded.wait(lambda: throttled() == [], "the throttle is not cleared on every broker")
