"""Tests of creating the first user of a SASL cluster, from RP_BOOTSTRAP_USER or through the Admin API."""

import os
import signal
import subprocess

import pytest

from tests.rpk.end_to_end.conftest import RPK
from tests.support.ports import free_ports
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration


@pytest.mark.parametrize("bootstrap_user", ["admin:se:cret", ""], ids=["variable", "admin_api"])
def test_new_sasl_cluster_requires_authentication_as_first_user(invoke, tmp_path, bootstrap_user):
    kafka, admin, rpc = free_ports(3)
    config = tmp_path / "redpanda.yaml"
    config.write_text(
        f"redpanda:\n  data_directory: {tmp_path}/data\n  enable_sasl: true\n  superusers: [admin]\n"
        f"  kafka_api: {{address: 127.0.0.1, port: {kafka}}}\n"
    )
    environment = {**os.environ, "HOME": str(tmp_path), "RP_BOOTSTRAP_USER": bootstrap_user}
    words = ["redpanda", "start", "--config", config, "--mode", "dev-container",
             "--advertise-kafka-addr", f"127.0.0.1:{kafka}", "--rpc-addr", f"127.0.0.1:{rpc}",
             "--set", f"redpanda.admin=[{{address: 127.0.0.1, port: {admin}}}]"]  # fmt: skip
    with (tmp_path / "log").open("w") as log:
        broker = subprocess.Popen([RPK, *words], env=environment, stdout=log, stderr=log, cwd=tmp_path)
    try:
        wait_until(
            lambda: broker.poll() is not None or "Successfully started" in (tmp_path / "log").read_text()
        )
        assert broker.poll() is None, (tmp_path / "log").read_text()

        def topics(**login):
            line = [RPK, "topic", "list", "-X", f"brokers=127.0.0.1:{kafka}", "--ignore-profile"]
            return subprocess.run(line, env={**environment, **login}, check=False, timeout=60).returncode

        assert ("no superuser exists" in (tmp_path / "log").read_text()) == (not bootstrap_user)
        assert topics() == 4
        if not bootstrap_user:
            hosts = f"admin.hosts=127.0.0.1:{admin}"
            created = invoke("security", "user", "create", "admin", "-p", "se:cret", "-X", hosts)
            assert created.status == 0, created.stderr
        assert topics(RPK_USER="admin", RPK_PASS="se:cret") == 0
    finally:
        broker.send_signal(signal.SIGTERM)
        broker.wait(30)
    assert "se:cret" not in (tmp_path / "log").read_text()
