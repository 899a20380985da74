"""The agent creates, grows and upgrades a cluster from commits. The hosts have IPv6-only names."""

import hashlib
import json
import subprocess

import pytest
import yaml

from tests.servers.helpers import wait_healthy
from tests.support.machines.other_release import other_release
from tests.support.machines.servers import Administrator

SERVERS = 4
pytestmark = [pytest.mark.soak, pytest.mark.timeout(1200)]


def test_commits_create_grow_and_upgrade_the_cluster(lan, program, tmp_path):
    admin, repository = Administrator(lan, program, tmp_path), tmp_path / "repository"
    subprocess.run(["git", "init", "-q", repository], check=True)
    allow = {
        "kinds": ["topics"],
        "hosts": [server.name for server in lan.servers],
        "release_sources": [str(program), str(tmp_path)],
    }
    settings = {"source": {"git": str(repository)}, "allow": allow, "ssh_config": str(lan.user_ssh_config)}
    (tmp_path / "agent.yaml").write_text(yaml.safe_dump(settings))

    def commit(count, release, *topics):
        deployment = {
            "hosts": [
                {"name": f"server{n}", "address": f"six{n}.test", "rack": f"r{n}"}
                for n in range(1, count + 1)
            ],
            "release": {"file": str(release), "sha256": hashlib.sha256(release.read_bytes()).hexdigest()},
            "shards": 2,
        }
        text = yaml.safe_dump({"deployment": deployment, "topics": ["orders", *topics]}, explicit_end=True)
        (repository / "cluster.yaml").write_text(text)
        for words in (
            ["add", "."],
            ["-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-qm", "Update"],
        ):
            subprocess.run(["git", "-C", repository, *words], check=True)

    def agent():
        done = admin.rpk(
            "cluster", "agent", "-f", str(tmp_path / "agent.yaml"), "--once", "--format", "json", check=False
        )
        print(done.stderr)
        report = json.loads(done.stdout)
        return [f"{each['action']} {each['name']}" for each in report["applied"]], (
            report["error"] or {}
        ).get("name")

    file = ("-f", str(repository / "cluster.yaml"), *admin.ssh)
    commit(3, program)
    assert "3 to create" in admin.rpk("cluster", "plan", *file).stdout
    assert agent() == (["create server1", "create server2", "create server3", "create orders"], None)
    admin.rpk("topic", "produce", "orders", stdin="kept\n")
    commit(4, program)
    assert agent() == (["create server4"], None)
    wait_healthy(admin, 8)
    commit(3, program)
    assert agent() == ([], None)

    broken = other_release(
        program, tmp_path / "broken", 'case "$*" in *--dry-run*) ;; *"nda start"*) exit 2;; esac'
    )
    commit(4, broken)
    assert agent() == ([], "OPERATION_FAILED")
    commit(4, broken, "payments")
    assert agent() == (["create payments"], "UPGRADE_STOPPED")
    wait_healthy(admin, 8)
    commit(4, other_release(program, tmp_path / "next"))
    assert "Applied 4 of 4" in admin.rpk("cluster", "apply", *file, "--yes").stdout
    assert agent() == ([], None)

    lan.empty_disk(lan.servers[1])
    assert agent() == ([], "DATA_LOST")
    assert admin.rpk("topic", "consume", "orders", "-n", "1", "-f", "%v").stdout == "kept"
