"""Two clusters on hosts that differ in every trait: deployment, a client elsewhere, a reboot, an upgrade and removal.

The tests of a cluster are the steps of its life, and run in order.
"""

import json
import re
import shlex
import subprocess
import sys
import threading
from contextlib import contextmanager, suppress
from functools import reduce
from operator import or_

import psutil
import pytest
import yaml

from tests.servers.helpers import credentials, wait_healthy
from tests.support.machines import traits
from tests.support.machines.other_release import other_release
from tests.support.machines.servers import PRIVATE, Administrator
from tests.support.machines.traits import Desk, Host
from tests.support.machines.tunable_host import DATA_DIRECTORY
from tests.support.waiting import wait_until

TRAITS = (
    # A cluster of its own, and the jump host.
    Host.FIREWALL | Host.CLOSED_DIRECTORY | Host.LOOPBACK_NAME | Host.NOEXEC_TMP | Host.STRICT_UMASK,
    Host.PUBLIC_INTERFACE | Host.SUDO_PASSWORD | Host.TCSH | Host.BANNERS | Host.OTHER_SSH_PORT,
    Host.BEHIND_JUMP_HOST | Host.LOOPBACK_NAME | Host.REQUIRETTY | Host.NOEXEC_TMP | Host.BANNERS,
    Host.PUBLIC_INTERFACE | Host.SUDO_PASSWORD | Host.LATE_DISK | Host.STRICT_UMASK | Host.NOEXEC_TMP,
)
SERVERS = len(TRAITS)
PACKAGES = ("nftables",)
ADDRESSES = (
    "--hosts", "server2=10.78.0.2,server3,server4=10.78.0.4",
    "--public-addresses", "server2=203.0.113.2,server4=203.0.113.4",
)  # fmt: skip
CONFIG = "/etc/redpanda/redpanda.yaml"
CLOSED_DATA = f"{traits.CLOSED_DIRECTORY}/data"
PROMPT = "sudo password"
SECRET = traits.PASSWORD.split()[0]
"""The part of the password that no quoting changes."""
CLIENT = """
import json, sys
from confluent_kafka import Consumer, Producer, TopicPartition
settings = {"bootstrap.servers": sys.argv[1], "security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-256",
            "sasl.username": sys.argv[2], "sasl.password": sys.argv[3], "ssl.ca.location": sys.argv[4]}
producer, errors = Producer(settings), []
cluster = producer.list_topics("steps", timeout=60)
partitions = cluster.topics["steps"].partitions
for partition in partitions:
    producer.produce("steps", sys.argv[5], partition=partition, on_delivery=lambda error, _: errors.append(error))
producer.flush(60)
assert errors == [None] * len(partitions), errors
consumer = Consumer({**settings, "group.id": "steps", "enable.auto.commit": False})
consumer.assign([TopicPartition("steps", partition, 0) for partition in partitions])
values = {partition: [] for partition in partitions}
while any(each[-1:] != [sys.argv[5]] for each in values.values()):
    record = consumer.poll(60)
    assert record is not None and not record.error(), values
    values[record.partition()].append(record.value().decode())
print(json.dumps({"brokers": sorted(each.host for each in cluster.brokers.values()), "values": list(values.values())}))
"""
pytestmark = [pytest.mark.soak, pytest.mark.timeout(900)]


@pytest.fixture(scope="module")
def admin(lan, program, tmp_path_factory):
    return Administrator(
        lan, program, tmp_path_factory.mktemp("administrator"), Desk.HTTPS_PROXY | Desk.STRICT_UMASK
    )


@pytest.fixture(scope="module")
def next_release(program, tmp_path_factory):
    return other_release(program, tmp_path_factory.mktemp("release") / "rpk")


def exchange(lan, access, *steps):
    """From another machine, add the last step to each partition, and check that all are there. Return the brokers."""
    line = [*lan.client_prefix, sys.executable, "-c", CLIENT, *access, steps[-1]]
    seen = json.loads(subprocess.check_output(line, timeout=300))
    assert set(map(tuple, seen["values"])) == {steps}
    return seen["brokers"]


def installed(lan, server):
    """Return what a deployment has put on the host."""
    units = "/etc/systemd/system/{redpanda,rpk-tune}.service"
    paths = f"/opt/rpk/* /usr/local/bin/* {units} /etc/systemd/system/*.wants/{{redpanda,rpk}}*"
    return lan.ssh(server, f"ls -d {paths}; pgrep -a -u redpanda", check=False).splitlines()


def assert_untouched(lan, *servers):
    for server in servers:
        assert installed(lan, server) == []
        list_artifacts = (
            f"ls -d /etc/redpanda /opt/rpk {DATA_DIRECTORY}/ballast {CLOSED_DATA}/ballast; id redpanda"
        )
        assert lan.ssh(server, list_artifacts, check=False) == ""
        assert swappiness(lan, server) == 60


def assert_removed(lan, server, data, kept=()):
    assert installed(lan, server) == list(kept)
    keys = f"grep -rl 'PRIVATE KEY' {data}/ /etc/redpanda; find {data}/ /etc/redpanda -name '*secret*' -o -name '*login*'"
    assert lan.ssh(server, keys, check=False) == ""
    assert swappiness(lan, server) == 60


def swappiness(lan, server):
    return int(lan.ssh(server, "cat /proc/sys/vm/swappiness"))


def main_pid(lan, server):
    return int(lan.ssh(server, "systemctl show --property MainPID --value redpanda"))


def running_release(lan, server):
    """Return the version directory that the broker runs from, which must be the installed one."""
    command = lan.ssh(server, f"ps -o args= {main_pid(lan, server)}")
    assert command.startswith("/opt/rpk/"), command
    return command.split("/")[3]


def power_cycle(server):
    """Restart the host. Unlike a kernel, its fake trees would keep their values."""
    server.power_off()
    (server.root / "srv/kernel/proc/sys/vm/swappiness").write_text("60\n")
    server.boot()


def test_every_trait_has_a_host():
    assert reduce(or_, TRAITS) == ~traits.OF_DISTRIBUTIONS


@contextmanager
def watching_processes():
    """Check that the password is in no argument of this test's descendants, which include the hosts' processes."""
    end, seen = threading.Event(), set()

    def watch():
        while not end.wait(0.05):
            for process in psutil.Process().children(recursive=True):
                with suppress(psutil.Error):
                    seen.add(" ".join(process.cmdline()))

    watcher = threading.Thread(target=watch)
    watcher.start()
    try:
        yield
    finally:
        end.set()
        watcher.join()
    assert any(line.startswith("sudo ") for line in seen)
    assert [line for line in seen if SECRET in line] == []


def with_password(admin, *argv):
    """Run `rpk cluster` on a terminal, where it must prompt once for both hosts."""
    shown = admin.at_terminal("cluster", *argv, *admin.ssh, prompt=PROMPT, answer=traits.PASSWORD)
    assert shown.count(PROMPT) == 1, shown
    assert SECRET not in shown
    return shown


def refusal(admin, *argv):
    """Return what `rpk cluster` shows on a terminal when it fails."""
    return admin.at_terminal(
        "cluster", *argv, *admin.ssh, prompt=PROMPT, answer=traits.PASSWORD, must_fail=True
    )


def assert_needs_a_terminal(admin, *argv):
    done = admin.rpk("cluster", *argv, *admin.ssh, check=False)
    assert done.returncode
    assert "password" in done.stderr
    assert "terminal" in done.stderr


class TestOverSsh:
    BOOTSTRAP = ("bootstrap", *ADDRESSES, "--shards", "1")

    @pytest.fixture
    def hosts(self, lan):
        return lan.servers[1:]

    def test_obstacles_are_named_before_anything_changes(self, lan, admin, hosts):
        assert "requiretty" in refusal(admin, *self.BOOTSTRAP)
        lan.ssh(hosts[1], f"rm {traits.REQUIRETTY_FILE}")
        assert_needs_a_terminal(admin, *self.BOOTSTRAP)
        for flags in (("--dry-run",), ()):
            shown = refusal(admin, *self.BOOTSTRAP, *flags)
            assert "proxy" in shown
            fix = re.search(r"(\S+) to NO_PROXY", shown)
            assert fix, shown
        admin.environment["NO_PROXY"] = fix[1]
        assert_untouched(lan, *hosts)

    def test_deployment_serves_another_machine(self, lan, admin, hosts):
        with watching_processes():
            assert "The cluster is ready" in with_password(admin, *self.BOOTSTRAP)
        admin.rpk("topic", "create", "steps", "-p", "6")
        assert exchange(lan, credentials(admin), "deployed") == ["203.0.113.2", "203.0.113.4", "server3"]
        for server in hosts:
            assert swappiness(lan, server) == 1
            assert running_release(lan, server)

    def test_client_apis_listen_on_both_interfaces_and_no_wider(self, lan, hosts):
        for server in (hosts[0], hosts[2]):
            sockets = lan.ssh(server, "ss -Hltnp | awk '!/sshd/ { print $4 }'").split()
            both = (server.address, server.public_address)
            assert set(sockets) == {
                f"{server.address}:33145",
                *(f"{address}:{port}" for address in both for port in (8081, 8082, 9092, 9644)),
            }

    def test_both_units_wait_for_a_late_disk(self, lan, admin, hosts):
        server = hosts[2]

        def jobs(state):
            listed = lan.ssh(server, "systemctl list-jobs --no-legend", check=False).splitlines()
            return {columns[1] for columns in map(str.split, listed) if columns[-1] == state}

        lan.ssh(server, f"rpk redpanda tune all --persist --config {CONFIG}")
        power_cycle(server)
        wait_until(lambda: jobs("running") == {traits.LATE_UNIT})
        assert jobs("waiting") >= {"redpanda.service", "rpk-tune.service"}
        assert lan.ssh(server, f"ls -A {traits.LATE_MOUNT_POINT}") == ""
        server.attach_disk()
        for other in hosts[:2]:
            power_cycle(other)
        lan.wait_booted(*hosts)
        wait_healthy(admin, 3)
        assert [swappiness(lan, each) for each in hosts] == [1] * 3
        exchange(lan, credentials(admin), "deployed", "rebooted")

    def test_a_broker_that_could_not_start_again_is_not_stopped(self, lan, admin, hosts, next_release):
        before = [main_pid(lan, each) for each in hosts]
        commands = (("restart",), ("upgrade", "--to", str(next_release)))
        for command in commands:
            assert_needs_a_terminal(admin, *command)
        # The last host, so that a check at its turn would come too late.
        server = hosts[2]
        lan.ssh(server, f"sed -i s/9092/ninety/ {CONFIG}")
        for command in commands:
            assert re.search(r"server4.*kafka_api", refusal(admin, *command), re.DOTALL)
        lan.ssh(server, f"sed -i s/ninety/9092/ {CONFIG}")
        tls = "kafka_api_tls: [{enabled: true, cert_file: /etc/lost.crt, key_file: /etc/lost.key}]"
        lan.ssh(server, f"cp -p {CONFIG} /root/good && sed -i '/^redpanda:/a\\  {tls}' {CONFIG}")
        for command in commands:
            assert re.search(r"server4.*/etc/lost", refusal(admin, *command), re.DOTALL)
        lan.ssh(server, f"cp -p /root/good {CONFIG}")
        assert [main_pid(lan, each) for each in hosts] == before

    def test_upgrade_and_restart(self, lan, admin, hosts, next_release):
        with watching_processes():
            with_password(admin, "upgrade", "--to", str(next_release))
        assert all(running_release(lan, each).endswith("back") for each in hosts)
        before = [main_pid(lan, each) for each in hosts]
        with_password(admin, "restart")
        assert all(main_pid(lan, each) != pid for each, pid in zip(hosts, before, strict=True))
        exchange(lan, credentials(admin), "deployed", "rebooted", "upgraded")

    def test_removal_keeps_the_data_without_delete_data(self, lan, admin, hosts):
        remove = ("remove-host", "--all", "--yes")
        assert_needs_a_terminal(admin, *remove)
        wait_healthy(admin, 3)
        with_password(admin, *remove)
        for server in hosts:
            assert_removed(lan, server, DATA_DIRECTORY)
            assert "cluster_members" in lan.ssh(server, f"ls {DATA_DIRECTORY}/")
        with_password(admin, *remove, "--delete-data")
        for server in hosts:
            assert lan.ssh(server, f"ls -A {DATA_DIRECTORY}/", check=False) in ("", "lost+found\n")

    def test_the_hosts_can_be_deployed_again(self, lan, admin):
        assert "The cluster is ready" in with_password(admin, *self.BOOTSTRAP)
        admin.rpk("topic", "create", "steps", "-p", "6")
        exchange(lan, credentials(admin), "again")

    def test_the_password_is_in_no_file_or_journal(self, lan, admin, hosts):
        search = ("grep", "-rlF", "--devices=skip", "--exclude=ballast", SECRET)
        found = subprocess.run([*search, admin.home], capture_output=True, text=True, check=False)
        assert (found.returncode, found.stdout) == (1, "")
        for server in (hosts[0], hosts[2]):
            journal = lan.ssh(server, "journalctl --all --output export --identifier sudo; journalctl --all")
            assert "COMMAND=" in journal
            assert SECRET not in journal
            directories = "/etc /home /root /run /tmp /var /dev/shm /mnt"
            assert lan.ssh(server, f"{shlex.join(search)} {directories}", check=False) == ""


class TestLocal:
    BOOTSTRAP = f"./rpk cluster bootstrap --local --self {PRIVATE}.1 --shards 1 --data-dir {CLOSED_DATA}"

    @pytest.fixture
    def server(self, lan):
        return lan.servers[0]

    @pytest.fixture
    def shell(self, lan, server):
        """Runs a script as the sudo user, and returns its output."""

        def run(script, status=0):
            line = [*lan.prefix, "ssh", "-F", lan.ssh_config, f"{server.user}@{server.name}", script]
            done = subprocess.run(
                line, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False,
            )  # fmt: skip
            assert done.returncode == status, done.stdout
            return done.stdout

        return run

    @staticmethod
    def access(server):
        """Return the brokers, user, password and CA file of the sudo user's profile."""
        config = server.root / "home" / server.user / ".config/rpk/rpk.yaml"
        (profile,) = yaml.safe_load(config.read_text())["profiles"]
        api = profile["kafka_api"]
        return [api["brokers"][0], api["sasl"]["user"], api["sasl"]["password"], f"{server.root}{api['tls']['ca_file']}"]  # fmt: skip

    def test_an_unreachable_data_directory_is_named_before_anything_changes(
        self, lan, server, shell, program
    ):
        lan.copy(server, program, f"/home/{server.user}/rpk")
        shown = shell(self.BOOTSTRAP, status=1)
        assert f"cannot reach {CLOSED_DATA}" in shown
        assert_untouched(lan, server)
        fix = f"chmod o+x {traits.CLOSED_DIRECTORY}"
        assert fix in shown
        lan.ssh(server, fix)

    def test_the_warning_about_the_firewall_has_a_rule_that_admits_clients(self, lan, server, shell):
        shown = shell(self.BOOTSTRAP)
        rule = re.search(r"^warning: .*firewall.*(nft '[^']*')", shown, re.MULTILINE)
        assert rule, shown
        connect = [*lan.client_prefix, "timeout", "1", "bash", "-c", f": </dev/tcp/{server.address}/9092"]
        assert subprocess.run(connect, check=False).returncode
        lan.ssh(server, rule[1].replace("CLIENT_NETWORK", f"{PRIVATE}.0/24"))
        shell("./rpk topic create steps")
        assert exchange(lan, self.access(server), "deployed") == [server.address]

    def test_reboot_and_upgrade(self, lan, server, shell, next_release):
        power_cycle(server)
        lan.wait_booted(server)
        assert swappiness(lan, server) == 1
        exchange(lan, self.access(server), "deployed", "rebooted")
        lan.copy(server, next_release, f"/home/{server.user}/next")
        shell("./rpk cluster upgrade --to next")
        assert running_release(lan, server).endswith("back")
        exchange(lan, self.access(server), "deployed", "rebooted", "upgraded")

    def test_removal_can_be_repeated(self, lan, server, shell):
        own = []
        for _ in range(2):
            shown = shell("./rpk cluster remove-host --all --delete-data --yes")
            # The command itself runs from an unpacked release, which it can only name.
            kept = re.findall(r"a process still runs from (\S+); delete it afterwards", shown)
            assert_removed(lan, server, CLOSED_DATA, own := own or kept)
            assert len(own) == 1
            assert lan.ssh(server, f"ls -A {CLOSED_DATA}") in ("", "lost+found\n")
