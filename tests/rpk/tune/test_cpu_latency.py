"""The cpu_latency tuner on a host whose broker runs as an unprivileged service."""

import json
from pathlib import Path

import pytest

from rpk.redpanda import service_unit

LIMIT = "/sys/devices/system/cpu/cpu{}/power/pm_qos_resume_latency_us"


@pytest.fixture
def host(machine):
    host = machine("ec2_ena")
    host.file("/etc/redpanda/redpanda.yaml", "rpk: {tune_cpu_latency: true}")
    unit = service_unit.unit_text(
        program=["/bin/rpk"], config="/a.yaml", user="redpanda", data_directory="/a"
    )
    host.file(service_unit.PATH, unit)
    return host


def test_limit_of_each_cpu_is_applied_monitored_and_reverted(invoke, host):
    before = ["0", "100", "n/a", "0"]
    for cpu, value in enumerate(before):
        host.file(LIMIT.format(cpu), value)

    def tune(*args):
        status = invoke("redpanda", "tune", *args, "--root", host.root).status
        return status, [Path(host.root + LIMIT.format(cpu)).read_text().strip() for cpu in range(4)]

    assert tune("cpu_latency") == (0, ["1", "1", "n/a", "1"])
    assert tune("status", "--exit-code")[0] == 0
    host.file(LIMIT.format(3), "0")
    assert tune("status", "--exit-code")[0] == 11
    assert tune("revert") == (0, before)


def test_tuner_is_unsupported_if_the_service_would_have_to_open_the_device(invoke, host):
    done = invoke("redpanda", "tune", "cpu_latency", "--root", host.root, "--format", "json")
    (tuner,) = json.loads(done.stdout)["tuners"]
    assert tuner["state"] == "unsupported"
    assert "cannot open /dev/cpu_dma_latency" in done.stdout
