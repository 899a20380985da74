"""A rolling upgrade from the previous release's own code, open and secured, with two shards per host. Needs the git history."""

from pathlib import Path

import psutil
import pytest
import requests

from engine.controller.tables.versions import SUPPORTED
from tests.chaos.movers import CopyWorkload, check_copies, read
from tests.compatibility.cluster_versions import FORMATS
from tests.compatibility.program import Program, check_out
from tests.support.brokers.broker import ROOT
from tests.support.brokers.cluster import SHARD_PORT_STRIDE, ClusterProcesses
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.soak, pytest.mark.timeout(900), pytest.mark.xdist_group("rolling-upgrade")]

OLD_VERSION, NEW_VERSION = max(FORMATS), SUPPORTED.latest
USER, PASSWORD = "app", "sesame-sesame"
LOGIN = {"sasl.mechanism": "SCRAM-SHA-256", "sasl.username": USER, "sasl.password": PASSWORD}


class OldCluster:
    """Three hosts that the previous release forms, and optionally secures. Its rpk operates them throughout."""

    def __init__(self, processes, program):
        self.hosts, self._program = processes.brokers, program
        self.security, self._ca = {}, None
        admin = ",".join(
            f"{host.address}:{host.admin_port + offset}"
            for host in self.hosts
            for offset in (0, SHARD_PORT_STRIDE)
        )
        self.rpk(f"profile create open -s brokers={processes.bootstrap} -s admin.hosts={admin}")
        self.wait_healthy()

    def enable_sasl(self):
        """Require logins on the Kafka API only, so that the upgrade closes the Admin API."""
        self.rpk(f"security user create {USER} --password {PASSWORD}")
        self.rpk(f"profile set user={USER} pass={PASSWORD} sasl.mechanism=SCRAM-SHA-256")
        self.rpk(f"cluster config set superusers [{USER}]")
        self.rpk("cluster config set enable_sasl true")
        self.security = {"security.protocol": "SASL_PLAINTEXT", **LOGIN}

    def enable_security(self):
        self.rpk(f"security user create {USER} --password {PASSWORD}")
        self.rpk("security enable --force")
        self.rpk(f"cluster config set superusers [admin,{USER}]")
        (self._ca,) = map(str, Path(self._program.home).rglob("ca.pem"))
        self.security = {"security.protocol": "SASL_SSL", "ssl.ca.location": self._ca, **LOGIN}

    def rpk(self, line):
        result = self._program.run(*line.split())
        assert result.status == 0, f"{line}: {result.stdout}{result.stderr}"
        return result.stdout

    def wait_healthy(self):
        self.rpk("cluster health --exit-when-healthy --expect-brokers 6 --timeout 100s")

    def features(self, login):
        """Return each host's response to /v1/features."""
        scheme = "https" if self._ca else "http"
        urls = [f"{scheme}://{host.address}:{host.admin_port}/v1/features" for host in self.hosts]
        return [requests.get(url, auth=login, verify=self._ca, timeout=60) for url in urls]

    def versions(self, field):
        """Return a field of each host's /v1/features."""
        return [each.json()[field] for each in self.features((USER, PASSWORD) if self.security else None)]

    def restart(self, index, checkout, *, kill=False):
        host = self.hosts[index]
        if kill:
            shards = psutil.Process(host.pid).children()
            for shard in shards:
                shard.kill()
            host.kill()
            psutil.wait_procs(shards, timeout=10)
        else:
            assert host.stop(60) == 0
        host.environment["PYTHONPATH"] = str(checkout)
        host.start()
        self.wait_healthy()


@pytest.mark.parametrize(
    ("secure", "kill"),
    [
        pytest.param(OldCluster.enable_security, False, id="rollback after a stop"),
        pytest.param(OldCluster.enable_security, True, id="rollback after a kill"),
        pytest.param(OldCluster.enable_sasl, False, id="only SASL"),
        pytest.param(None, False, id="open"),
    ],
)
def test_transactions_stay_exactly_once_through_an_upgrade_with_a_rollback(tmp_path, request, secure, kill):
    old = check_out(FORMATS[OLD_VERSION][0], tmp_path / "old")
    processes = ClusterProcesses(tmp_path, shards=2, environment={"PYTHONPATH": str(old)})
    request.addfinalizer(processes.stop)
    with Program(tmp_path / "home", old) as program:
        cluster = OldCluster(processes.start(), program)
        if secure:
            secure(cluster)
        running, topics = [OLD_VERSION] * 3, []
        with CopyWorkload(processes.bootstrap, records_per_second=50, security=cluster.security) as load:

            def check_progress():
                sent = load.sent + 50
                wait_until(lambda: len(read(load.client, load.sink)) >= sent, "new records are copied")
                topics.append(f"step-{len(topics)}")
                cluster.rpk(f"topic create {topics[-1]} -r 3")
                assert cluster.versions("node_latest_version") == running
                wait_until(lambda: cluster.versions("cluster_version") == [min(running)] * 3, "activation")

            cluster.rpk(f"topic alter-config {load.source} --set write.caching=true")
            check_progress()
            for index, checkout in ((0, ROOT), (1, ROOT), (0, old), (2, ROOT), (0, ROOT)):
                cluster.restart(index, checkout, kill=kill and checkout == old)
                running[index] = OLD_VERSION if checkout == old else NEW_VERSION
                check_progress()
            assert load.finish() == {}
            assert check_copies(load.sent, read(load.client, load.source)) == {}
        assert set(topics) <= set(cluster.rpk("topic list").split())
        assert {each.status_code for each in cluster.features(None)} == {401 if secure else 200}
    # The previous release logs a traceback of its own if it stops with a pending write-cached sync.
    frame = f'File "{ROOT / "engine"}'
    assert [host.log_path for host in cluster.hosts if frame in host.log_path.read_text()] == []
