"""Tests of a cluster's life cycle on fresh servers: bootstrap, upgrade, expansion and disk replacement."""

import json
import subprocess
import sys

import pytest

from tests.servers.helpers import credentials, producing, wait_healthy
from tests.support.machines.other_release import other_release
from tests.support.machines.servers import Administrator
from tests.support.machines.tunable_host import DATA_DIRECTORY

SERVERS = 4
CHANGED = "find /etc /usr/local /opt -newer /tmp/mark"
ANONYMOUS_CLIENT = """
import json, sys, threading, urllib.request
from kafka import KafkaAdminClient
end, served, rejected, connected = threading.Event(), set(), set(), set()
threading.Thread(target=lambda: (sys.stdin.read(), end.set()), daemon=True).start()
def kafka():
    client = KafkaAdminClient(bootstrap_servers="10.78.0.2:9092", request_timeout_ms=2000, bootstrap_timeout_ms=500)
    client.list_topics()
def http(path):
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://10.78.0.2:{path}", timeout=2)
def probe(path):
    while not end.wait(0.1):
        try:
            kafka() if path == "kafka" else http(path)
            served.add(path)
        except Exception as error:
            if getattr(error, "code", None) in (401, 403):
                rejected.add(path)
            elif hasattr(error, "code"):
                connected.add(path)
threads = [threading.Thread(target=probe, args=(path,)) for path in ("kafka", "9644/v1/security/users", "8081/subjects", "8082/topics")]
[thread.start() for thread in threads]
[thread.join() for thread in threads]
print(json.dumps({"served": sorted(served), "rejected": sorted(rejected), "connected": sorted(connected)}))
"""
HTTPS_STATUS = """
import sys, requests
session = requests.Session()
session.trust_env = False
print(*(session.get(sys.argv[1], auth=auth, verify=sys.argv[4]).status_code for auth in (None, tuple(sys.argv[2:4]))))
"""
pytestmark = [pytest.mark.soak, pytest.mark.timeout(900)]


@pytest.fixture(scope="module")
def admin(lan, program, tmp_path_factory):
    return Administrator(lan, program, tmp_path_factory.mktemp("administrator"))


def assert_tuned(lan, server):
    values = lan.ssh(
        server, f"cat /proc/sys/vm/swappiness /sys/block/nvme0n1/queue/nomerges; ls {DATA_DIRECTORY}/ballast"
    )
    assert values.split() == ["1", "2", f"{DATA_DIRECTORY}/ballast"]
    assert len(set(lan.ssh(server, "cat /proc/irq/*/smp_affinity").split())) > 1


def test_a_dry_run_writes_nothing(lan, admin):
    for server in lan.servers:
        lan.ssh(server, "touch /tmp/mark; sleep 0.1")
    rows = json.loads(admin.bootstrap("--dry-run", "--format", "json").stdout)["plan"]
    assert {row["host"] for row in rows} == {"server1", "server2", "server3", "all"}
    assert [lan.ssh(server, CHANGED) for server in lan.servers] == [""] * SERVERS
    assert list(admin.home.iterdir()) == []


def test_bootstrap_creates_a_secured_cluster_and_is_idempotent(lan, admin):
    anonymous = subprocess.Popen(
        [*lan.prefix, sys.executable, "-c", ANONYMOUS_CLIENT], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    )
    try:
        racks = "server1=a,server2=b,server3=c"
        done = json.loads(admin.bootstrap("--shards", "2", "--racks", racks, "--format", "json").stdout)
    finally:
        probed = json.loads(anonymous.communicate(timeout=60)[0])
    print(done["stages"])
    assert (done["changed"], done["not_tuned"]) == (True, [])
    assert probed["served"] == []
    assert probed["rejected"] == [], "a listener asked for a password without TLS"
    assert probed["connected"]
    wait_healthy(admin, 6)
    # Unauthenticated clients are rejected.
    assert admin.rpk(
        "topic", "list", "--ignore-profile", "-X", "brokers=10.78.0.1:9092", check=False
    ).returncode
    for server in lan.servers:
        lan.ssh(server, "touch /tmp/mark; sleep 0.1")
    assert json.loads(admin.bootstrap("--format", "json").stdout)["changed"] is False
    assert [lan.ssh(server, CHANGED) for server in lan.servers] == [""] * SERVERS
    assert admin.rpk("topic", "list", "--no-headers").stdout == ""


def test_the_cluster_is_ready_for_production(lan, admin):
    for server in lan.servers[:3]:
        assert_tuned(lan, server)
        shards = lan.ssh(server, "for pid in $(pgrep -f 'node.*--shard[= ]'); do taskset -cp $pid; done")
        assert len({line.split()[-1] for line in shards.splitlines() if line.split()[-1].isdigit()}) == 2
        assert lan.ssh(server, "ls /etc/redpanda").split() == ["host_login", "join_secret", "redpanda.yaml"]
    admin.rpk("topic", "create", "defaults")
    (topic,) = json.loads(admin.rpk("topic", "list", "--format", "json").stdout)
    assert topic["replicas"] == 3
    assert admin.rpk("cluster", "config", "get", "enable_rack_awareness").stdout == "true\n"
    for url in ("https://10.78.0.3:8081/subjects", "https://10.78.0.3:8082/topics"):
        line = [*lan.prefix, sys.executable, "-c", HTTPS_STATUS, url, *credentials(admin)[1:]]
        assert subprocess.run(line, capture_output=True, text=True, check=True).stdout == "401 200\n"
    admin.rpk("registry", "subject", "list")


def test_flags_do_not_change_an_existing_cluster(admin):
    done = admin.bootstrap("--shards", "1", "--format", "json")
    assert "--shards has no effect on server1" in done.stderr
    assert json.loads(done.stdout)["changed"] is False


def test_upgrade_and_downgrade_under_load_lose_no_records(lan, admin, program, tmp_path):
    with producing(lan, admin):
        for file in (other_release(program, tmp_path / "rpk"), program):
            done = admin.rpk("cluster", "upgrade", "--to", str(file), "--format", "json")
            assert json.loads(done.stdout)["changed"] is True
    again = admin.rpk("cluster", "upgrade", "--to", str(program), *admin.ssh, "--format", "json")
    assert json.loads(again.stdout)["changed"] is False


def test_release_that_fails_to_start_is_rolled_back(admin, program, tmp_path):
    line = 'case "$*" in *--dry-run*) ;; *"nda start"*) echo "error: no" >&2; exit 2;; esac'
    bad = other_release(program, tmp_path / "rpk", line)
    done = admin.rpk("cluster", "upgrade", "--to", str(bad), *admin.ssh, check=False)
    assert done.returncode == 1
    assert "did not recover with the new release and was rolled back" in done.stderr
    wait_healthy(admin, 6)
    plan = json.loads(admin.rpk("cluster", "upgrade", "--to", str(program), *admin.ssh, "--dry-run", "--format", "json").stdout)["plan"]  # fmt: skip
    assert [row["does"] for row in plan] == ["nothing"] * 3


def test_running_it_again_adds_a_host(lan, admin):
    arguments = ("cluster", "bootstrap", "--hosts", f"{admin.hosts},server4", *admin.ssh, "--format", "json")
    done = json.loads(admin.rpk(*arguments, "--racks", "server4=a", "--shards", "1").stdout)
    assert (done["added"], done["replaced"], done["not_tuned"]) == (["server4"], [], [])
    wait_healthy(admin, 7)
    assert_tuned(lan, lan.servers[3])
    assert lan.ssh(lan.servers[3], "systemctl is-enabled redpanda; ps -o user= -C python").split() == [
        "enabled",
        "redpanda",
    ]
    assert "10.78.0.4:9092" in credentials(admin)[0]
    assert json.loads(admin.rpk(*arguments).stdout)["changed"] is False


def test_running_it_again_replaces_an_emptied_host(lan, admin):
    admin.rpk("topic", "create", "kept", "-p", "6")
    admin.rpk("topic", "produce", "kept", "-o", "", stdin="".join(f"{number}\n" for number in range(500)))
    lan.empty_disk(lan.servers[0])
    done = json.loads(admin.bootstrap("--format", "json").stdout)
    assert (done["added"], len(done["replaced"])) == (["server1"], 2)
    wait_healthy(admin, 7)
    read = admin.rpk("topic", "consume", "kept", "-o", ":end", "-f", "%v\n").stdout.split()
    assert sorted(map(int, read)) == list(range(500))
    assert json.loads(admin.bootstrap("--format", "json").stdout)["changed"] is False


def test_security_commands_work_on_the_bootstrapped_cluster(admin):
    admin.rpk("security", "rotate", "password")
    admin.rpk("security", "disable", "--force")
    assert "kept" in admin.rpk("topic", "list", "-X", "brokers=10.78.0.2:9092").stdout
