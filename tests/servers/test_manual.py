"""A user with sudo follows the manual in a fresh clone of the last commit, on a host without a compiler."""

import re
import shlex

import pytest

from rpk.tune import root_program
from tests.support.machines.clone import DIRECTORY, PREREQUISITES, Clone

SERVERS = 2
PACKAGES = PREREQUISITES
PAGES = ("README.md", "docs/tuning.md", "docs/production-deployment.md")
SKIPPED_COMMANDS = {
    r"^make test": "runs the test suite",
    r"a,b,c|dist/rpk|^make dist": "needs other hosts or a compiler",
}
SKIPPED_SECTIONS = {
    "Benchmark disks (rpk iotune)": "takes ten minutes",
    "Replace a lost workstation": "needs another machine",
    "Add a host or replace a disk": "needs other hosts",
    "Remove a host": "needs other hosts",
    "Remove a cluster": "asks first; test_mixed_hosts.py runs it",
    "Restart": "configures needrestart",
    "Use more cores after a resize": "needs eight cores",
    "Upgrade": "needs another release",
    "Run a single server by hand": "is an alternative to the deployment",
    "Sizing": "needs three brokers",
    "Back up": "needs the reader's topic",
}
STATUSES = {"rpk doctor": 10}
"""The commands that the manual shows failing."""
RPK = ".venv/bin/rpk"
pytestmark = [pytest.mark.soak, pytest.mark.timeout(1200)]


def commands(page):
    for section in page.split("\n## "):
        if section.partition("\n")[0] in SKIPPED_SECTIONS:
            continue
        for language, block in re.findall(r"^```(sh|bash|console)\n(.*?)^```", section, re.M | re.S):
            for line in re.findall(r"^\$ (.+)" if language == "console" else r".+", block, re.M):
                if not any(re.search(pattern, line.partition(" #")[0]) for pattern in SKIPPED_COMMANDS):
                    yield line


def test_the_manual_leads_from_a_clone_to_a_tuned_cluster(lan, tmp_path):
    clone = Clone(lan, lan.servers[0])
    script = ["shopt -s expand_aliases; set -o pipefail; exec 2>&1"]  # aliases work as on a terminal
    for page in PAGES:
        for line in commands((clone.path / page).read_text()):
            check = f"[ $? = {STATUSES.get(line, 0)} ] || echo FAILED: {page} {shlex.quote(line)}"
            script += [f"echo $ {shlex.quote(line)}", line, check]
    transcript = clone.run("\n".join(script)).stdout
    (tmp_path / "transcript.txt").write_text(transcript)
    assert not re.findall(r"FAILED: \S+\.md .*", transcript), transcript

    clone.run(f"sudo systemctl is-active redpanda && {RPK} topic create t && echo hi | {RPK} topic produce t")
    assert clone.run(f"{RPK} topic consume t -n 1 -f %v").stdout == "hi"
    assert clone.run("cat /proc/sys/vm/swappiness").stdout.strip() == "1"
    assert "Ballast" not in clone.run(f"{RPK} doctor", check=False).stdout


def test_root_runs_a_copy_of_the_clone_until_no_service_needs_it(lan):
    server = lan.servers[1]
    clone = Clone(lan, server)
    copy = server.root / root_program.DIRECTORY.lstrip("/")
    persist = f"sudo {RPK} redpanda tune swappiness --persist"
    clone.run(f"make interpreted && sudo {RPK} redpanda mode production")
    clone.run(f"{persist} --dry-run && {persist} --output-script tune.sh")
    assert not copy.exists()
    clone.run("sudo ./tune.sh && sudo systemctl start rpk-tune && sudo ./tune.undo.sh")
    assert not copy.exists()

    clone.run(f"{persist} && echo '# updated' >>rpk/__init__.py && {persist}")
    (source,) = copy.glob("*/lib/*/site-packages/rpk/__init__.py")
    assert source.read_text().endswith("# updated\n")
    assert lan.ssh(server, "ls /opt/rpk; find /opt/rpk ! -user root -o ! -type l -perm /022") == "tune\n"
    lan.ssh(server, f"mv {DIRECTORY} {DIRECTORY}.moved && echo 60 >/proc/sys/vm/swappiness")
    assert lan.ssh(server, "systemctl restart rpk-tune && cat /proc/sys/vm/swappiness").strip() == "1"
    lan.ssh(server, f"mv {DIRECTORY}.moved {DIRECTORY}")

    clone.run(f"sudo {RPK} redpanda service install && sudo {RPK} redpanda tune revert")
    assert f"ExecStartPre=-+{root_program.COPY} " in lan.ssh(server, "systemctl cat redpanda")
    clone.run(f"{root_program.COPY} --version && sudo {RPK} redpanda service remove")
    assert not copy.exists()
