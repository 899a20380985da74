"""The output of `tune --dry-run` and `check` on a host without redpanda.yaml, in a pipe and on a terminal."""

import json
import os
import re
import shlex
import sys
from pathlib import Path

import pytest

from tests.support.fakes.kernel import snapshot_tree
from tests.support.terminal import run_on_terminal


def on_terminal(columns, *words):
    environment = os.environ | {"NO_COLOR": "1", "COLUMNS": str(columns)}
    line = [sys.executable, "-m", "rpk", "--no-pager", "redpanda", *words]
    status, output = run_on_terminal(line, columns, env=environment)
    assert status == 0, output
    return output.splitlines()


def checks(invoke, root):
    done = invoke("redpanda", "check", "--root", root, "--format", "json")
    assert done.status == 0, done.stderr
    return {row["name"]: row for row in json.loads(done.stdout)["checks"]}


@pytest.mark.parametrize("words", [("all",), ("net,swappiness", "--mode", "sq-split", "--persist")])
def test_the_preview_is_the_plan_of_the_commands_that_it_suggests(invoke, machine, words):
    root = machine("ec2_ena").root
    before = snapshot_tree(root)
    command = ("redpanda", "tune", *words, "--root", root, "--dry-run")
    preview = json.loads(invoke(*command, "--format", "json").stdout)
    assert "/proc/sys/vm/swappiness" in [step["path"] for step in preview["plan"]]
    assert preview["assumed_mode"] == "production"
    mode, tune = (shlex.split(line)[1:] for line in invoke(*command).stdout.splitlines()[-2:])
    assert snapshot_tree(root) == before
    assert mode == ["redpanda", "mode", "prod", "--config", f"{root}/etc/redpanda/redpanda.yaml"]
    assert invoke(*mode).status == 0
    configured = json.loads(invoke(*tune, "--dry-run", "--format", "json").stdout)
    assert configured == preview | {"assumed_mode": None}


def test_the_preview_reports_a_tuner_outside_production_mode(invoke, machine):
    done = invoke("redpanda", "tune", "coredump", "--dry-run", "--root", machine("ec2_ena").root)
    assert done.stdout.startswith("Production mode enables none of these tuners.\n")


def test_production_mode_is_not_assumed_for_a_script_or_an_empty_file(invoke, machine, tmp_path):
    fake_host = machine("ec2_ena")
    command = ("redpanda", "tune", "all", "--root", fake_host.root, "--format", "json")
    assert json.loads(invoke(*command, "--output-script", tmp_path / "tune.sh").stdout)["changes"] == 0
    fake_host.file("/etc/redpanda/redpanda.yaml", "")
    assert json.loads(invoke(*command, "--dry-run").stdout)["plan"] == []


@pytest.mark.integration
@pytest.mark.parametrize(("columns", "gap"), [(80, "\n  "), (200, " +")])
def test_the_plan_has_its_reasons_on_a_terminal(invoke, machine, columns, gap):
    root = machine("nvme_server").root
    invoke("redpanda", "mode", "prod", "--config", f"{root}/etc/redpanda/redpanda.yaml")
    lines = on_terminal(columns, "tune", "all", "--dry-run", "--root", root)
    assert re.search(f"swappiness +vm/swappiness +60 -> 1{gap}swap only to avoid", "\n".join(lines))
    assert max(map(len, lines)) <= columns


def test_a_missing_config_file_is_neither_valid_nor_a_failure(invoke, machine):
    row = checks(invoke, machine("ec2_ena").root)["config_file"]
    assert (row["passed"], row["current"]) == (None, "file not found")


@pytest.mark.integration
def test_only_failed_checks_have_a_severity_on_a_terminal(home, machine):
    lines = on_terminal(80, "check", "--root", machine("ec2_ena").root)
    rows = {name: cells for name, *cells in (re.split("  +", line) for line in lines)}
    assert rows["Data directory is writable"] == ["true", "true", "ok"]
    assert rows["Swappiness"] == ["1", "60", "warning"]


@pytest.mark.parametrize(
    ("label", "reported"),
    [
        ("virtio1-config", 30),
        ("virtio1-event", 30),
        ("nvme0q0", 30),
        ("virtio1-req.0", 29),
        ("nvme0q0, nvme0q1", 29),
        ("nvme1q1, nvme0q0", 29),
    ],
)
def test_the_disk_check_reports_request_queues(invoke, machine, label, reported):
    root = machine("ec2_ena").root
    interrupts = Path(root, "proc/interrupts")
    interrupts.write_text(interrupts.read_text().replace("nvme0q0", label))
    assert checks(invoke, root)["disk_irq_affinity"]["current"].startswith(f"IRQ {reported}:")


def test_a_disk_whose_request_queues_the_kernel_manages_passes(invoke, machine):
    assert checks(invoke, machine("nvme_server").root)["disk_irq_affinity"]["passed"] is True
