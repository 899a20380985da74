"""Tests that an HTTP Proxy consumer recreated on another broker misses no records and rereads no committed ones."""

import threading

import pytest
from kafka import KafkaAdminClient
from kafka.admin import NewTopic

from tests.support.brokers.cluster import ClusterProcesses
from tests.support.brokers.http_proxy import JSON, Proxy
from tests.support.waiting import wait_until

pytestmark = pytest.mark.chaos

RECORDS = 300


class Reader:
    """A consumer that follows docs/http-proxy.md: it commits, and fails over to the next broker."""

    def __init__(self, proxies):
        self._proxies = proxies
        self._at = 0
        self._consumer = None
        self.committed = set()
        self.got = set()
        self.again = set()
        """Values that were redelivered after being committed."""

    def step(self):
        """Read and commit once."""
        proxy = self._proxies[self._at]
        try:
            if self._consumer is None:
                self._consumer = proxy.consumer("g", "orders", name="one")
            status, records = proxy.ask("GET", f"{self._consumer}/records?timeout=500", accept=JSON)
            assert status == 200 or records["error_code"] >= 50000 or status == 404, records
            if status != 200:
                self._consumer = self._consumer if status != 404 else None
                return
            values = {record["value"] for record in records}
            self.got |= values
            self.again |= values & self.committed
            if values and proxy.ask("POST", f"{self._consumer}/offsets")[0] == 204:
                self.committed |= values
        except OSError, AssertionError:  # the broker was killed
            self._at = (self._at + 1) % len(self._proxies)
            self._consumer = None


@pytest.mark.timeout(240)
def test_consumer_fails_over_without_losing_or_rereading_records(tmp_path):
    cluster = ClusterProcesses(tmp_path, proxy={}).start()
    try:
        proxies = [Proxy(broker.proxy_url) for broker in cluster.brokers]
        admin = KafkaAdminClient(bootstrap_servers=cluster.bootstrap)
        admin.create_topics([NewTopic("orders", 3, 3)])
        admin.close()
        reader = Reader(proxies)

        def write():
            for at in range(RECORDS):
                while True:
                    try:
                        (result,) = proxies[1].produce("orders", {"value": at})
                    except OSError:
                        continue
                    if result["offset"] >= 0:
                        break

        writer = threading.Thread(target=write)
        writer.start()
        wait_until(lambda: reader.step() or len(reader.committed) > 20)
        cluster.brokers[0].kill()
        wait_until(lambda: reader.step() or len(reader.got) == RECORDS)
        writer.join()
        assert reader.again == set()
    finally:
        cluster.stop()
