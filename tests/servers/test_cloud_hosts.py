"""The life of a cluster behind NAT and firewalls, operated from outside by a sudo user."""

import json
import os
import signal

import pytest

from tests.servers.helpers import credentials, producing, wait_healthy
from tests.support.machines.servers import DOCUMENTED_RULES, Administrator
from tests.support.machines.tunable_host import DATA_DIRECTORY
from tests.support.waiting import wait_until

SERVERS = 4
IS_CLOUD = True
ALL = "server1,server2,server3,server4"
pytestmark = [pytest.mark.soak, pytest.mark.timeout(1800)]


@pytest.fixture(scope="module")
def admin(lan, program, tmp_path_factory):
    return Administrator(lan, program, tmp_path_factory.mktemp("administrator"))


def bootstrap(admin, hosts, *flags, check=True):
    return admin.rpk(
        "cluster", "bootstrap", "--hosts", hosts, "--shards", "2", *admin.ssh, *flags, check=check
    )


def killed_after(admin, prefix, *argv):
    with admin.start(*argv) as process:
        assert any(line.startswith(prefix) for line in process.stderr)
        os.killpg(process.pid, signal.SIGKILL)


def test_network_problems_are_named_before_anything_changes(lan, admin):
    def error(hosts=admin.hosts):
        done = bootstrap(admin, hosts, check=False)
        print(done.stderr)
        assert done.returncode == 1
        return done.stderr

    first, second = lan.servers[:2]
    closed = error()
    assert "server2 at 10.78.0.2, server3 at 10.78.0.3 on TCP port 33145,33155" in closed
    assert "allow TCP port 33145,33155 from 10.78.0.1, 10.78.0.2, 10.78.0.3" in closed
    for server in lan.servers:
        server.firewall(*DOCUMENTED_RULES)
    second.firewall("tcp dport 9102 reject with tcp reset", *DOCUMENTED_RULES)
    assert "error: this machine cannot reach server2 at 203.0.113.2 on TCP port 9102\n" in error()
    second.firewall(*DOCUMENTED_RULES)
    assert "--hosts server1=10.78.0.1 --public-addresses server1=203.0.113.1" in error("server1=203.0.113.1")
    assert "this machine cannot reach server1 at 10.78.0.1" in error("server1=10.78.0.1")
    lan.ssh(first, "systemd-run --unit other --socket-property ListenStream=8081 sleep 600")
    assert "port 8081 of server1 is in use by systemd" in error()
    lan.ssh(first, "systemctl stop other.socket")
    assert [lan.ssh(each, "ls -d /etc/redpanda /opt/rpk", check=False) for each in lan.servers] == [
        ""
    ] * SERVERS


def test_a_corrected_command_creates_a_cluster_without_findings(lan, admin):
    killed_after(admin, "write redpanda.yaml", "cluster", "bootstrap", "--hosts", "server1", *admin.ssh)
    plan = json.loads(bootstrap(admin, admin.hosts, "--dry-run", "--format", "json").stdout)
    assert plan["hosts"][0] == {
        "host": "server1", "address": "10.78.0.1", "public_address": "203.0.113.1", "shards": "2",
        "kafka": "9092,9102", "admin": "9644,9654", "rpc": "33145,33155",
    }  # fmt: skip
    done = bootstrap(admin, admin.hosts)
    print(done.stderr, done.stdout)
    assert "bootstrap.servers=203.0.113.1:9092,203.0.113.2:9092,203.0.113.3:9092" in done.stdout
    assert "HOW TO FIX" not in admin.rpk("doctor").stdout
    first = lan.servers[0]
    assert lan.ssh(first, "cat /proc/sys/net/ipv4/ip_local_reserved_ports") == "33145,33155\n"
    assert json.loads(lan.ssh(first, "rpk redpanda tune status --format json"))["persistent"] is True
    lan.ssh(first, "su ops -c 'cd; /usr/local/bin/rpk redpanda check'")


def test_day_two_loses_no_record(lan, admin, program, tmp_path):
    colleague = Administrator(lan, program, tmp_path)
    with producing(lan, admin):
        profile = str(tmp_path / "profile.yaml")
        admin.rpk("security", "user", "create", "second", "--superuser", "--profile-file", profile)
        colleague.rpk("profile", "create", "production", "--from-profile", profile)
        restart_in_turn(lan, colleague)
        reboot_with_a_late_address(lan, admin)
        change_an_address(lan, admin)
        replace_a_dead_host(lan, admin, colleague)
        remove_a_live_host(lan, admin)
    admin.rpk("security", "rotate", "password")
    assert "203.0.113.1:" not in credentials(admin)[0]
    colleague.rpk("doctor")  # its profile still lists the removed host


def restart_in_turn(lan, colleague):
    def pids():
        return {
            lan.ssh(each, "systemctl show --property MainPID redpanda; hostname") for each in lan.servers[:3]
        }

    before, config = pids(), "/etc/redpanda/redpanda.yaml"
    lan.ssh(lan.servers[1], f"sed -i s/9092/ninety/ {config}")
    assert "kafka_api" in colleague.rpk("cluster", "restart", *colleague.ssh, check=False).stderr
    lan.ssh(lan.servers[1], f"sed -i s/ninety/9092/ {config}")
    colleague.rpk("topic", "create", "pair", "-r", "2")
    wait_healthy(colleague, 6)
    warnings = colleague.rpk("cluster", "restart", "--dry-run", *colleague.ssh).stderr
    assert "lose their majority are unavailable: pair;" in warnings
    assert "cannot check" not in warnings
    colleague.rpk("topic", "delete", "pair")
    assert pids() == before
    killed_after(colleague, "restart ", "cluster", "restart", *colleague.ssh)
    done = json.loads(colleague.rpk("cluster", "restart", *colleague.ssh, "--format", "json").stdout)
    assert len(done["restarted"]) == 2
    assert before.isdisjoint(pids())


def reboot_with_a_late_address(lan, admin):
    server = lan.servers[2]
    starts = server.root / "var" / "tmp" / "starts"
    (server.root / "etc/systemd/system/redpanda.service.d/count.conf").write_text(
        "[Service]\nExecStartPre=+/bin/sh -c 'echo >>/var/tmp/starts'\n"
    )
    server.power_off()
    server.set_address(None)
    server.boot()
    for count in range(6):
        wait_until(lambda count=count: starts.exists() and starts.stat().st_size > count)
    server.set_address(server.address)
    wait_healthy(admin, 6)


def change_an_address(lan, admin):
    lan.servers[1].set_address("10.78.0.22")
    assert "--change-address server2" in bootstrap(admin, admin.hosts, check=False).stderr
    bootstrap(admin, admin.hosts, "--change-address", "server2")
    assert "10.78.0.22" in admin.rpk("cluster", "brokers", "list").stdout
    assert "10.78.0.2\n" not in "".join(
        lan.ssh(each, "cat /etc/redpanda/redpanda.yaml") for each in lan.servers[:3]
    )
    lan.servers[2].public_address = "203.0.113.33"
    lan.servers[2].set_address(lan.servers[2].address)
    for config in (lan.ssh_config, lan.user_ssh_config):
        config.write_text(config.read_text().replace("203.0.113.3\n", "203.0.113.33\n"))
    bootstrap(admin, admin.hosts, "--change-address", "server3")
    assert "203.0.113.3:" not in credentials(admin)[0]


def replace_a_dead_host(lan, admin, colleague):
    dead = lan.servers[1]
    assert "cannot leave" in admin.rpk("cluster", "remove-host", "server2", "--dry-run", check=False).stderr
    admin.rpk("topic", "create", "unreplicated", "-p", "12", "-r", "1")
    dead.power_off()
    done = bootstrap(colleague, "server1,server3,server4", check=False)
    assert (done.returncode, "rpk cluster remove-host 10.78.0.22" in done.stderr) == (10, True), done.stderr
    remove = ("cluster", "remove-host", "server2", "--yes", "--format", "json")
    assert "unsafe-recover" in admin.rpk(*remove, check=False).stderr
    admin.rpk("topic", "delete", "unreplicated")
    done = json.loads(admin.rpk(*remove).stdout)
    assert (len(done["brokers"]), done["cleaned"]) == (2, False)
    wait_healthy(admin, 6)
    dead.boot()
    lan.wait_booted(dead)
    assert json.loads(admin.rpk(*remove).stdout)["cleaned"] is True
    assert "--delete-data" in bootstrap(admin, ALL, check=False).stderr
    admin.rpk(*remove, "--delete-data")
    assert lan.ssh(dead, f"ls -A {DATA_DIRECTORY}") == ""
    bootstrap(admin, ALL)


def remove_a_live_host(lan, admin):
    server = lan.servers[0]
    assert "decommission broker" in admin.rpk("cluster", "remove-host", "server1", "--dry-run").stdout
    wait_healthy(admin, 8)
    (server.root / "etc/agent.yaml").write_text(
        "source: {url: 'https://127.0.0.1:1/cluster.yaml'}\nallow: {kinds: [topics]}\n"
    )
    lan.ssh(server, "rpk cluster agent -f /etc/agent.yaml --install && pgrep -u rpk-agent")
    killed_after(admin, "decommission", "cluster", "remove-host", "server1", "--yes")
    admin.rpk("cluster", "remove-host", "server1", "--yes")
    wait_healthy(admin, 6)
    left = f"pgrep -u redpanda; grep -rl 'PRIVATE KEY' {DATA_DIRECTORY} /etc/redpanda; find {DATA_DIRECTORY} /etc/redpanda -name '*secret*'"
    assert lan.ssh(server, left) == ""
    assert lan.ssh(server, "pgrep -u rpk-agent; find /etc/redpanda -name 'agent-*'") == ""
    assert lan.ssh(
        server, "cat /proc/sys/vm/swappiness /proc/sys/net/ipv4/ip_local_reserved_ports"
    ).split() == ["60"]
    assert "cluster_members" in lan.ssh(server, f"ls {DATA_DIRECTORY}")
