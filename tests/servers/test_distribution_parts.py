"""Hosts with the sudo, PAM modules, coreutils and daemons of Ubuntu, RHEL and Amazon Linux.

The tests are the steps of one cluster's life over SSH, and then of each host on its own. They run in order.
"""

import re
import subprocess
from functools import reduce
from operator import or_
from pathlib import Path

import pytest

from tests.servers.helpers import wait_healthy
from tests.support.machines import traits
from tests.support.machines.other_release import other_release
from tests.support.machines.servers import PRIVATE, Administrator
from tests.support.machines.traits import Host

TRAITS = (
    Host.CLOUD_USER | Host.FIREWALLD | Host.TUNED,
    Host.SUDO_PASSWORD | Host.FAILLOCK | Host.SUDO_RS | Host.UUTILS,
    Host.SUDO_PASSWORD | Host.FAILLOCK,
)
SERVERS = len(TRAITS)
SUITES = ("trixie",)
PACKAGES = traits.DISTRIBUTION_PACKAGES
PASSWORDS = {"server2": traits.PASSWORD, "server3": "another one"}
LOCAL_PROMPTS = {"server1": "password for", "server2": "] Password", "server3": "password for"}
pytestmark = [pytest.mark.soak, pytest.mark.timeout(900)]


@pytest.fixture(scope="module", autouse=True)
def own_password(lan):
    traits.set_password(lan.servers[2].root, PASSWORDS["server3"])


@pytest.fixture(scope="module")
def admin(lan, program, tmp_path_factory):
    return Administrator(lan, program, tmp_path_factory.mktemp("administrator"))


def failures(lan, server):
    """Return the failures that pam_faillock has counted since the user's last success."""
    return len(re.findall(r" V$", lan.ssh(server, f"faillock --user {traits.USER}"), re.MULTILINE))


def typing(lan, admin, answers, *argv, prompt="sudo password", must_fail=False):
    """Run a command that must prompt once for each answer. Return its output, and the hosts' failures at each prompt."""
    counts = []

    def answer():
        counts.append([failures(lan, each) for each in lan.servers[1:]])
        assert len(counts) <= len(answers), "one prompt too many"
        return answers[len(counts) - 1]

    shown = admin.at_terminal(*argv, prompt=prompt, answer=answer, must_fail=must_fail)
    assert len(counts) == len(answers), shown
    assert not any(each in shown for each in PASSWORDS.values())
    return shown, counts


def apply_rules(lan, server, shown):
    """Run the commands for firewalld that rpk has shown."""
    text = " ".join(word for word in shown.split() if word != "\\")  # without line continuations
    commands = re.findall(r"firewall-cmd (?:--reload|--permanent [^']*'[^']*')", text)
    assert commands, shown
    lan.ssh(server, " && ".join(commands).replace("CLIENT_NETWORK", f"{PRIVATE}.0/24"))


def test_every_part_has_a_host_and_is_in_use(lan):
    assert traits.OF_DISTRIBUTIONS in reduce(or_, TRAITS)
    cloud, rust, _ = lan.servers
    assert (
        lan.ssh(cloud, "firewall-cmd --state; tuned-adm active") == "running\nCurrent active profile: site\n"
    )
    assert int(lan.ssh(cloud, "cat /proc/sys/vm/swappiness")) == traits.TUNED_SWAPPINESS
    assert lan.ssh(cloud, f"su {traits.USER} -c 'sudo -n true && ! sudo -n -v' && echo differ") == "differ\n"
    assert "sudo-rs" in lan.ssh(rust, "sudo --version 2>&1")
    assert "GNU" not in lan.ssh(rust, "install --version")


class TestOverSsh:
    @pytest.fixture
    def bootstrap(self, admin):
        return ("cluster", "bootstrap", "--hosts", admin.hosts, "--shards", "1", *admin.ssh)

    def test_without_a_terminal_sudo_rs_gets_the_hint_of_sudo(self, lan, admin):
        for name in PASSWORDS:
            done = admin.rpk("cluster", "bootstrap", "--hosts", name, *admin.ssh, check=False)
            assert f"cannot become root on {name}" in done.stderr
            assert "run the command on a terminal" in done.stderr
        lan.ssh(lan.servers[1], "faillock --reset")  # sudo-rs 0.2.5 counts each sudo -n

    def test_typing_errors_and_a_guess_lock_no_account_and_firewalld_gets_its_rules(
        self, lan, admin, bootstrap
    ):
        answers = ["typo", "typo", PASSWORDS["server2"], "typo", PASSWORDS["server3"]]
        shown, counts = typing(lan, admin, answers, *bootstrap, must_fail=True)
        assert counts == [[0, 0], [1, 0], [2, 0], [0, 1], [0, 2]]
        apply_rules(lan, lan.servers[0], shown)

    def test_deployment(self, lan, admin, bootstrap):
        shown, _ = typing(lan, admin, [*PASSWORDS.values()], *bootstrap)
        assert "The cluster is ready" in shown
        assert [lan.ssh(each, "cat /proc/sys/vm/swappiness").strip() for each in lan.servers] == ["1"] * 3
        assert "server1: swappiness: TuneD (profile site) sets /proc/sys/vm/swappiness to 30" in shown
        admin.rpk("topic", "create", "steps")
        admin.rpk("topic", "produce", "steps", stdin="deployed\n")

    def test_one_shared_password_is_asked_once_for_an_upgrade_and_a_removal(
        self, lan, admin, program, tmp_path
    ):
        traits.set_password(lan.servers[2].root, traits.PASSWORD)
        release = other_release(program, tmp_path / "rpk")
        typing(lan, admin, [traits.PASSWORD], "cluster", "upgrade", "--to", str(release), *admin.ssh)
        wait_healthy(admin, 3)
        assert admin.rpk("topic", "consume", "steps", "-n", "1", "-f", "%v").stdout == "deployed"
        remove = ("cluster", "remove-host", "--all", "--delete-data", "--yes")
        typing(lan, admin, [traits.PASSWORD], *remove, *admin.ssh)
        for server in lan.servers:
            assert lan.ssh(server, "ls -d /opt/rpk/*; pgrep -u redpanda", check=False) == ""


class TestLocal:
    @pytest.fixture
    def log_in(self, lan, program, tmp_path):
        """Returns a function that runs a script on a host's terminal, as its sudo user."""
        ssh = Administrator(lan, Path("ssh"), tmp_path)

        def run(server, answers, script):
            lan.copy(server, program, f"/home/{server.user}/rpk")
            login = ("-t", "-F", str(lan.ssh_config), f"{server.user}@{server.name}")
            return typing(
                lan, ssh, answers, *login, f"stty cols 500; {script}", prompt=LOCAL_PROMPTS[server.name]
            )

        return run

    @staticmethod
    def bootstrap(server):
        return f"./rpk cluster bootstrap --local --self {server.address} --shards 1"

    def test_a_cloud_user_gets_no_prompt_and_a_rule_that_admits_clients(self, lan, log_in):
        server = lan.servers[0]
        lan.ssh(server, "rm /etc/firewalld/zones/* && firewall-cmd --reload")
        shown, _ = log_in(server, [], self.bootstrap(server))
        assert "The cluster is ready" in shown
        connect = [*lan.client_prefix, "timeout", "10", "bash", "-c", f": </dev/tcp/{server.address}/9092"]
        assert subprocess.run(connect, check=False).returncode
        apply_rules(lan, server, shown)
        subprocess.run(connect, check=True)

    @pytest.mark.parametrize("index", [1, 2], ids=["sudo-rs", "sudo"])
    def test_a_sudo_without_timestamps_is_asked_once(self, lan, log_in, index):
        server = lan.servers[index]
        shown, counts = log_in(server, ["typo", traits.PASSWORD], self.bootstrap(server))
        assert "The cluster is ready" in shown
        assert [each[index - 1] for each in counts] == [0, 1]

    @pytest.mark.parametrize("index", [1, 2], ids=["sudo-rs", "sudo"])
    def test_a_timestamp_serves_the_next_command(self, lan, log_in, index):
        server = lan.servers[index]
        lan.ssh(server, f"sed -i /timestamp_timeout/d /etc/sudoers.d/{server.user}")
        restart = "./rpk cluster restart --dry-run"
        log_in(server, [traits.PASSWORD], f"{restart} && {restart} && {restart} --no-input")
