"""Tests of the single-file executable and the systemd service on a server without Python."""

import json

import pytest

from tests.support.waiting import wait_until

SERVERS = 1
CONFIG = "/etc/redpanda/redpanda.yaml"
HARDENING = (
    "ProtectHome=yes PrivateTmp=yes PrivateDevices=yes ProtectProc=invisible ProtectKernelTunables=yes "
    "CapabilityBoundingSet= 'RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6 AF_NETLINK' "
    "TemporaryFileSystem=/mnt:ro BindReadOnlyPaths=/srv:/mnt/srv"
)
pytestmark = [pytest.mark.soak, pytest.mark.timeout(900)]


@pytest.fixture(scope="module")
def run(lan, program):
    """A function that runs a shell script on a server with rpk installed, and returns its output."""
    (server,) = lan.servers
    lan.copy(server, program, "/usr/local/bin/rpk")
    return lambda script, **options: lan.ssh(server, script, **options)


@pytest.fixture(scope="module")
def service(run):
    """Install and start the service, and return a function that reads its status."""
    run(f"rpk redpanda config bootstrap --self 10.78.0.1 --open --config {CONFIG}")
    run(f"rpk redpanda mode production --config {CONFIG}")
    run("rpk redpanda service install --now")

    def status():
        return json.loads(run("rpk redpanda service status --format json", check=False))

    wait_until(lambda: status()["state"] == "active", "active")
    return status


def test_local_cluster_runs_without_python_or_root(run):
    assert run("command -v python3", check=False) == ""
    run("useradd --create-home joe")
    lines = "rpk topic create t -r 3 && echo hi | rpk topic produce t && rpk topic consume t -n 1 -f %v"
    assert run(f"su - joe -c 'rpk container run -n 3 -- sh -c \"{lines}\"'").endswith("hi")


def test_installed_unit_is_valid_and_runs_as_redpanda(run, service):
    assert run("systemd-analyze verify /etc/systemd/system/redpanda.service 2>&1") == ""
    assert run("ps -o user= -C python").split() == ["redpanda"]
    assert "already installed; nothing was changed" in run("rpk redpanda service install")


def test_a_broker_that_dies_or_hangs_is_started_again(run, service):
    before = service()["pid"]
    run(f"kill -9 {before}")
    wait_until(lambda: service()["pid"] not in (None, before) and service()["state"] == "active", "restarted")
    run("mkdir -p /run/systemd/system/redpanda.service.d")
    run("printf '[Service]\\nWatchdogSec=3\\n' >/run/systemd/system/redpanda.service.d/test.conf")
    run("systemctl daemon-reload && systemctl restart redpanda")
    before = service()["pid"]
    run(f"sleep 5; kill -0 {before} && kill -STOP {before}")
    wait_until(lambda: service()["pid"] not in (None, before) and service()["state"] == "active", "restarted")
    assert "Watchdog timeout" in run("journalctl -u redpanda -o cat")


def test_config_error_does_not_trigger_restarts(run, service):
    run(f"cp {CONFIG} /tmp/good; sed -i 's/port: 9092/port: many/' {CONFIG}")
    run("systemctl restart redpanda", check=False)
    wait_until(lambda: service()["state"] == "failed", "failed")
    status = service()
    assert (status["exit_status"], status["restarts"]) == (2, 0)
    assert "port" in " ".join(status["log"])
    run(f"cat /tmp/good >{CONFIG}; systemctl restart redpanda")
    assert service()["state"] == "active"


def test_files_of_a_start_as_root_are_reported_with_the_chown_that_works(run, service):
    run("systemctl stop redpanda")
    run(f"rpk redpanda start --config {CONFIG} >/tmp/as-root 2>&1 </dev/null & echo $! >/tmp/pid")
    wait_until(lambda: "redpanda ready" in run("cat /tmp/as-root"), "ready")
    run("kill $(cat /tmp/pid); flock /var/lib/redpanda/data/pid.lock true")
    chown = "chown -R redpanda:redpanda /var/lib/redpanda/data"
    assert chown in run("cat /tmp/as-root")
    run("! systemctl start redpanda")
    wait_until(lambda: chown in run("rpk redpanda service status 2>&1 >/dev/null", check=False), "the fix")
    run(f"{chown} && systemctl restart redpanda")


@pytest.mark.parametrize(
    ("setting", "cause"),
    [
        ("[Service]\nGroup=gone", "groups (User=redpanda, Group=gone): status 216/GROUP"),
        ("[Service]\nExecStart=\nExecStart=/etc/passwd", "status 203/EXEC"),
        ("[Service]\nEnvironmentFile=/gone", "result resources"),
        ("[Service]\nExecStartPre=\nExecStartPre=/bin/false", "ExecStartPre command of the unit failed"),
        ("[Unit]\nRequiresMountsFor=/mnt/a-b", r"requires mnt-a\x2db.mount, which is"),
        ("[Unit]\nAssertPathExists=/gone", "Assert settings"),
    ],
    ids=["group", "program", "file", "preparation", "mount", "assertion"],
)
def test_a_failure_before_the_broker_starts_has_the_reason_of_systemd(run, service, setting, cause):
    drop_in = "/run/systemd/system/redpanda.service.d/broken.conf"
    mount = "[Mount]\nWhat=none\nWhere=/mnt/a-b\nType=unknown\n"
    run(f"printf %s '{mount}' >'/run/systemd/system/mnt-a\\x2db.mount'")
    run(f"systemctl stop redpanda; mkdir -p $(dirname {drop_in}); printf '%s\\n' '{setting}' >{drop_in}")
    try:
        run("systemctl daemon-reload; systemctl reset-failed; ! systemctl start redpanda")
        assert cause in run("rpk redpanda service status 2>&1 >/dev/null; [ $? = 10 ]")
    finally:
        run(f"systemctl stop redpanda; rm {drop_in}; systemctl daemon-reload")


def test_remove_deletes_the_unit_and_keeps_the_data(run, service):
    run("rpk redpanda service remove --yes")
    assert run(
        "ls -d /etc/systemd/system/redpanda.service /var/lib/redpanda/data 2>/dev/null", check=False
    ) == ("/var/lib/redpanda/data\n")
    assert run("rpk redpanda service status; echo $?").endswith("5\n")


def test_bootstrap_runs_an_existing_user_with_its_primary_group(run, service):
    run(
        "rpk redpanda service remove --yes; rm -r /etc/redpanda /var/lib/redpanda; userdel redpanda",
        check=False,
    )
    run("useradd --system --gid nogroup redpanda; ! getent group redpanda")
    drop_in = "/run/systemd/system/redpanda.service.d/broken.conf"
    run(f"mkdir -p $(dirname {drop_in}); printf '[Service]\\nGroup=gone\\nRestartSec=1\\n' >{drop_in}")
    bootstrap = "rpk cluster bootstrap --local"
    assert "status 216/GROUP" in run(f"! {bootstrap} 2>&1")
    run(f"rm {drop_in}; systemctl daemon-reload; {bootstrap}")
    assert run(f"ps -o user=,group= -p {service()['pid']}").split() == ["redpanda", "nogroup"]
    # Other users have nogroup too, so the secret goes to a separate group.
    assert run("stat -c '%G %a' /etc/redpanda/join_secret") == "redpanda 640\n"
    run("rpk cluster restart")


@pytest.mark.parametrize(
    ("settings", "cause"),
    [
        ("ProtectSystem=strict", "read-only for the service"),
        ("ReadOnlyPaths=/var/lib/redpanda/data/wal", "wal: Read-only file system"),
        ("InaccessiblePaths=/etc/redpanda/join_secret", "join_secret cannot be read"),
        ("ReadWritePaths=/gone", "226/NAMESPACE"),
        (f"ProtectSystem=strict ReadWritePaths=/var/lib/redpanda {HARDENING}", None),
        (
            "ProtectSystem=strict StateDirectory=redpanda RuntimeDirectory=redpanda WorkingDirectory=-/srv",
            None,
        ),
    ],
    ids=["strict", "wal", "secret", "missing", "hardened", "state"],
)
def test_the_start_check_has_the_restrictions_of_the_unit(run, service, settings, cause):
    drop_in = "/run/systemd/system/redpanda.service.d/restricted.conf"
    before = service()["pid"]
    run(f"printf '%s\\n' '[Service]' {settings} >{drop_in}; systemctl daemon-reload")
    try:
        output = run("rpk cluster restart 2>&1; echo status=$?")
        assert ("status=0" in output, service()["pid"] != before) == (cause is None, cause is None), output
        assert cause in output if cause else "start check" not in output and "may not start" not in output
        assert run("systemctl list-units --all --plain --no-legend 'rpk-start-check*'") == ""
        if cause:
            run("! systemctl restart redpanda")
    finally:
        run(f"rm {drop_in}; systemctl daemon-reload; systemctl restart redpanda")


def test_restart_does_not_replace_the_cluster_by_an_empty_one(run, service):
    before = service()["pid"]
    run(f"cp {CONFIG} /tmp/good; install -d -o redpanda /srv/empty")
    run(f"sed -i 's|/var/lib/redpanda/data|/srv/empty|' {CONFIG}")
    assert "would start a new, empty cluster" in run("! rpk cluster restart 2>&1")
    assert service()["pid"] == before
    run(f"cat /tmp/good >{CONFIG}; rpk redpanda service remove --yes")


def test_the_agent_runs_an_existing_user_with_its_primary_group(run):
    run("useradd --system --gid nogroup rpk-agent")
    agent = "source: {url: 'https://127.0.0.1:1/cluster.yaml'}\nallow: {kinds: [topics]}"
    run(f'echo "{agent}" >/etc/agent.yaml && rpk cluster agent -f /etc/agent.yaml --install')
    assert run("ps -o group= -p $(systemctl show -P MainPID rpk-agent)").split() == ["nogroup"]
    run("systemctl disable --now rpk-agent")


def test_deb_package_installs_and_purges_cleanly(lan, run, program):
    """Installing the .deb makes rpk usable by all users, and purging it leaves no files."""
    (server,) = lan.servers
    (package,) = program.parent.glob("rpk_*.deb")
    lan.copy(server, package, "/tmp/rpk.deb")
    run("rm -rf /usr/local/bin/rpk /opt/rpk && dpkg --install /tmp/rpk.deb")
    assert run("su nobody -s /bin/sh -c 'rpk --version'").startswith("rpk version ")
    run("dpkg --purge rpk")
    assert run("ls /usr/bin/rpk /opt/rpk 2>/dev/null", check=False) == ""
