"""Tests of `rpk redpanda service`: the generated systemd unit and the host setup."""

import json
import os
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from rpk.redpanda import reserved_ports
from rpk.redpanda.service_status import failure_cause
from rpk.redpanda.service_unit import unit_text
from rpk.tune.config_copy import OF_SERVICE

RPK = Path(sys.executable).with_name("rpk")
QUOTED_RPK = shlex.quote(str(RPK))
CONFIG = "redpanda:\n  data_directory: {}\n  kafka_api:\n    - {{address: 127.0.0.1, port: 9092}}\n"


def verify(unit: Path) -> str:
    """Return the output of `systemd-analyze verify`, whose exit code does not reflect warnings."""
    if shutil.which("systemd-analyze") is None:
        pytest.skip("systemd-analyze is not installed")
    done = subprocess.run(
        ["systemd-analyze", "verify", unit], capture_output=True, text=True, check=False, timeout=60
    )
    return done.stdout + done.stderr


@pytest.fixture
def config(home):
    path = home / "redpanda.yaml"
    path.write_text(CONFIG.format("/var/lib/redpanda/data"))
    return path


@pytest.mark.integration
def test_generated_unit_passes_systemd_analyze(home, config, tmp_path):
    done = subprocess.run(
        [RPK, "redpanda", "service", "install", "--dry-run", "--config", config],
        capture_output=True,
        text=True,
        check=True,
        timeout=60,
    )
    unit = tmp_path / "redpanda.service"
    unit.write_text(done.stdout)
    assert verify(unit) == ""
    command = done.stdout.partition("\nExecStart=")[2].splitlines()[0]
    assert shlex.split(command) == [str(RPK), "redpanda", "start", "--config", str(config)]
    assert "\nOOMPolicy=continue\n" in done.stdout
    unit.write_text(done.stdout.replace("WatchdogSec", "WatchdogSeconds"))
    assert "WatchdogSeconds" in verify(unit)


@pytest.mark.integration
def test_special_characters_in_unit_paths_are_escaped(tmp_path):
    """Unless escaped, systemd expands %i and $HOME and splits at spaces."""
    odd = tmp_path / "a b %i $HOME"
    odd.mkdir()
    program = odd / "rpk"
    program.write_text("#!/bin/sh\n")
    program.chmod(0o755)
    unit = tmp_path / "redpanda.service"
    unit.write_text(
        unit_text(program=[str(program)], config=f"{odd}/r.yaml", user="root", data_directory=str(odd))
    )
    assert verify(unit) == ""


def test_service_commands_fail_clearly_without_systemd(invoke, config):
    if os.path.isdir("/run/systemd/system"):
        pytest.skip("systemd runs here")
    for words in (["install"], ["remove"], ["status"]):
        done = invoke("redpanda", "service", *words, "--config", config)
        assert (done.status, done.stdout) == (1, "")
        assert done.stderr.startswith(
            "error: systemd is not running on this host\nhint: with another supervisor, use rpk redpanda start "
        )


def test_install_rejects_invalid_config_or_user(invoke, home, config):
    for text in ("redpanda: [", "redpanda: {kafka_api: 3}\n"):
        config.write_text(text)
        assert invoke("redpanda", "service", "install", "--dry-run", "--config", config).status == 2
    assert invoke("redpanda", "service", "install", "--dry-run", "--config", home / "none").status == 2
    config.write_text(CONFIG.format("/d"))
    assert (
        invoke("redpanda", "service", "install", "--dry-run", "--user", "a b", "--config", config).status == 2
    )


def expose_python_script() -> str:
    """Return shell commands that let other users run this Python even if it is in a private home directory."""
    # A version manager's link may be in the home directory, although its target is not.
    for python in (Path(sys.executable).resolve(), Path(sys.base_prefix)):
        if closed := [each for each in python.parents if not each.stat().st_mode & 0o001]:
            break
    else:
        return ""
    top = closed[-1]
    below = top / python.relative_to(top).parts[0]
    return f"""
mount -t tmpfs -o mode=755 none /mnt; mkdir /mnt/{below.name}; mount --bind {below} /mnt/{below.name}
mount --rbind /mnt {top}
"""


SYSTEMCTL = """\
#!/bin/sh
echo "$*" >>/run/calls
case "$*" in
show*UnitFileState*) [ -e /run/enabled ] && echo UnitFileState=enabled || echo UnitFileState=disabled ;;
show*) echo ActiveState=inactive ;;
enable*) : >/run/enabled ;;
esac
"""


def on_private_host(tmp_path, commands):
    """Run in mount and network namespaces with private /etc, /run and /var/lib, and a systemctl that logs its calls."""
    tools = tmp_path / "bin"
    tools.mkdir()
    (tools / "systemctl").write_text(SYSTEMCTL)
    (tools / "systemctl").chmod(0o755)
    (tmp_path / "redpanda.yaml").write_text(CONFIG.format("/var/lib/redpanda/data"))
    script = f"""
set -e
{expose_python_script()}
mkdir {tmp_path}/up {tmp_path}/work
mount -t tmpfs none {tmp_path}/up && mkdir {tmp_path}/up/u {tmp_path}/up/w
mount -t overlay none -o lowerdir=/etc,upperdir={tmp_path}/up/u,workdir={tmp_path}/up/w /etc
mount -t tmpfs none /run; mount -t tmpfs none /var/lib
mkdir -p /run/systemd/system /etc/systemd/system
mkdir -m 700 /etc/redpanda; install -m 600 {tmp_path}/redpanda.yaml /etc/redpanda
export PATH={tools}:$PATH
{commands}
"""
    done = subprocess.run(
        ["unshare", "-mn", "sh", "-c", script], capture_output=True, text=True, check=False, timeout=120
    )
    if "mount:" in done.stderr or "unshare:" in done.stderr:
        pytest.skip(f"no private mounts here: {done.stderr.strip()}")
    return done


@pytest.mark.root
def test_root_reads_a_copy_only_while_another_user_can_modify_the_file(tmp_path):
    config = "/etc/redpanda/redpanda.yaml"
    install = f"{QUOTED_RPK} redpanda service install --config {config} >/dev/null"
    show = (
        "grep -o 'tune all.*' /etc/systemd/system/redpanda.service; find /etc -maxdepth 1 -name 'rpk-tune-*'"
    )
    script = f"""
chmod 660 {config}; {install}; {show}; stat -c '%U:%G %a' {config}
chown redpanda {config}; {install}; {show}; stat -c '%U:%G %a' {OF_SERVICE}
echo 'rpk: {{smp: 1}}' >>{config}; {QUOTED_RPK} redpanda tune status --exit-code >/dev/null || echo $?
chown root {config}; {install}; {show}
chown redpanda {config}; {install}
{QUOTED_RPK} redpanda service remove --yes >/dev/null; test ! -e {OF_SERVICE}
rm -r /var/lib/redpanda; ln -s /run/unmounted/redpanda /var/lib/redpanda; {install}
"""
    done = on_private_host(tmp_path, script)
    assert done.stdout.splitlines() == [
        *(f"tune all --config {config}", "root:redpanda 640"),
        *(f"tune all --config {OF_SERVICE}", OF_SERVICE, "root:root 644", "11"),
        f"tune all --config {config}",
    ], done.stderr
    assert "cannot follow the link /var/lib/redpanda" in done.stderr


@pytest.mark.root
@pytest.mark.parametrize(
    ("accounts", "lines", "owners"),
    [
        ("groupadd brokers; useradd -r -g brokers redpanda", [], ["redpanda:brokers", "root:brokers"]),
        (
            "useradd -r -g 65534 redpanda",
            ["SupplementaryGroups=redpanda"],
            ["redpanda:nogroup", "root:redpanda"],
        ),
        (
            "groupadd brokers; groupadd redpanda; useradd -r -g brokers redpanda; "
            "chgrp -R redpanda /etc/redpanda; chmod -R g+rX /etc/redpanda",
            ["SupplementaryGroups=redpanda"],
            ["redpanda:brokers", "root:redpanda"],
        ),
        (
            "groupadd brokers; groupadd redpanda; useradd -r -g brokers redpanda; "
            "chgrp -R redpanda /etc/redpanda; chmod -R g+rX /etc/redpanda; "
            f"{QUOTED_RPK} redpanda service install --config /etc/redpanda/redpanda.yaml >/dev/null; "
            "sed -i s/^SupplementaryGroups=/Group=/ /etc/systemd/system/redpanda.service",
            ["Group=redpanda"],
            ["redpanda:brokers", "root:redpanda"],
        ),
    ],
    ids=["own group", "shared group", "files of a separate group", "a service that runs with that group"],
)
def test_an_existing_user_keeps_its_primary_group(tmp_path, accounts, lines, owners):
    config = "/etc/redpanda/redpanda.yaml"
    script = f"""
sed -i /^redpanda:/d /etc/passwd /etc/group /etc/shadow /etc/gshadow; {accounts}
{QUOTED_RPK} redpanda service install --config {config} >/dev/null
stat -c %U:%G /var/lib/redpanda/data {config}; grep -E '^[A-Za-z]*Groups?=' /etc/systemd/system/redpanda.service
"""
    done = on_private_host(tmp_path, script)
    assert done.stdout.splitlines() == [*owners, *lines], done.stderr


@pytest.mark.root
def test_install_restores_the_selinux_label_of_its_program(tmp_path):
    tool = tmp_path / "bin" / "restorecon"
    script = f"""
printf '#!/bin/sh\\necho "$*" >>/run/relabeled' >{tool}; chmod +x {tool}
{QUOTED_RPK} redpanda service install --dry-run --config /etc/redpanda/redpanda.yaml >/dev/null
{QUOTED_RPK} redpanda service install --config /etc/redpanda/redpanda.yaml >/dev/null; cat /run/relabeled
"""
    done = on_private_host(tmp_path, script)
    assert done.stdout == f"{RPK.resolve()}\n", done.stderr


@pytest.mark.root
def test_install_prepares_the_host_idempotently(tmp_path):
    install = (
        f"{QUOTED_RPK} redpanda service install --now --config /etc/redpanda/redpanda.yaml --format json"
    )
    script = f"""
{install}
{install}
stat -c '%U %a' /var/lib/redpanda/data; stat -c '%U:%G %a' /etc/redpanda/redpanda.yaml
{QUOTED_RPK} redpanda service remove --yes --format json
ls /etc/systemd/system/redpanda.service /var/lib/redpanda/data /etc/redpanda 2>&1 || true
mkdir /var/lib/other; : >/var/lib/other/file
sed -i s,/var/lib/redpanda/data,/var/lib/other, /etc/redpanda/redpanda.yaml
{install} || true
cat /run/calls
mkdir -m 700 /var/lib/private; install -m 600 {tmp_path}/redpanda.yaml /var/lib/private
{install.replace("/etc/redpanda/", "/var/lib/private/")} || true
stat -c '%U:%G %a' /var/lib/private /var/lib/private/redpanda.yaml
"""
    done = on_private_host(tmp_path, script)
    lines = done.stdout.splitlines()
    first, second, *owners, removed = [json.loads(line) if line[0] == "{" else line for line in lines[:5]]
    assert (first["changed"], second["changed"]) == (True, False), done.stderr
    assert owners == ["redpanda 750", "root:redpanda 640"]
    assert removed["changed"] is True
    assert "ls: cannot access '/etc/systemd/system/redpanda.service': No such file or directory" in lines
    assert "redpanda.yaml" in lines
    assert "chown -R redpanda:redpanda /var/lib/other" in done.stderr
    assert "start --no-block redpanda.service" in lines
    assert "the user redpanda cannot read /var/lib/private/redpanda.yaml" in done.stderr
    assert lines[-2:] == ["root:root 700", "root:root 600"]
    assert lines.count("daemon-reload") == 2


def test_reserving_ports_keeps_those_of_other_programs(tmp_path, monkeypatch):
    sysctl, boot_file = tmp_path / "sysctl", tmp_path / "sysctl.d" / "ports.conf"
    monkeypatch.setattr(reserved_ports, "SYSCTL", str(sysctl))
    monkeypatch.setattr(reserved_ports, "BOOT_FILE", str(boot_file))
    sysctl.write_text("33140-33145\n")
    reserved_ports.reserve({33145, 33155, 33165})
    reserved_ports.reserve({33145, 33155})
    assert sysctl.read_text() == "33140-33145,33155\n"
    assert boot_file.read_text().endswith("ip_local_reserved_ports = 33140-33145,33155\n")
    reserved_ports.reserve(set())
    assert (sysctl.read_text(), boot_file.exists()) == ("33140-33145\n", False)


def test_the_cause_of_a_failed_start_is_its_fatal_error():
    fatal = "[shard 0] redpanda: cannot listen on 10.0.0.1:8081"
    assert failure_cause([fatal, "[shard 1] 12:00 INFO stopped cleanly"]) == fatal
    assert failure_cause([fatal, "redpanda ready: nodes 0,1", "stopped cleanly"]) == "stopped cleanly"
