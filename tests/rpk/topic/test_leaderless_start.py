"""A read that starts while one partition has no leader."""

import pytest
from confluent_kafka.admin import AdminClient

from rpk.client.kafka.client import KafkaClient
from tests.support.brokers.cluster import ClusterProcesses
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration


def test_consume_continues_once_the_leader_is_back(invoke, tmp_path, monkeypatch):
    with ClusterProcesses(tmp_path / "cluster") as cluster:
        monkeypatch.setenv("RPK_BROKERS", cluster.brokers[0].bootstrap)
        assert invoke("topic", "create", "t", "-p", "3", "-r", "1").status == 0
        assert invoke("topic", "produce", "t", "-f", r"%p %v\n", stdin="0 a\n1 a\n2 a\n").status == 0
        broker, forget, retries = cluster.brokers[2], KafkaClient.forget, []

        def restart_before_a_retry(*arguments):
            retries.append(arguments)
            if len(retries) == 1:
                broker.start()
            forget(*arguments)

        def partitions():
            return admin.list_topics("t", 30).topics["t"].partitions.values()

        admin = AdminClient({"bootstrap.servers": cluster.brokers[0].bootstrap, "log_level": 0})
        broker.stop()
        wait_until(lambda: any(each.leader < 0 for each in partitions()))
        monkeypatch.setattr(KafkaClient, "forget", restart_before_a_retry)
        result = invoke("topic", "consume", "t", "-o", ":end", "-f", "%v", "--timeout", "60s")
    assert (result.status, result.stdout) == (0, "aaa"), result.stderr
    assert retries
