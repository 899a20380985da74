"""The agent as a systemd service."""

import os
from collections.abc import Sequence

from rpk.config import host_access, rpk_yaml
from rpk.config.keys import KEYS
from rpk.config.resolve import merge
from rpk.config.settings import Settings
from rpk.out.errors import AuthError, OperationFailed
from rpk.system import accounts, files, selinux, systemd, unit_failure
from rpk.tune.persist import unit_line

NAME = host_access.AGENT_UNIT
PATH = f"/etc/systemd/system/{NAME}"
USER, HOME = "rpk-agent", "/var/lib/rpk-agent"
CONFIG = "/etc/redpanda/redpanda.yaml"
VARIABLES = "/etc/redpanda/agent.env"
HOST_VARIABLES, HOST_CA = host_access.AGENT_VARIABLES, host_access.AGENT_CA
_HEAD = "# Made by rpk cluster agent --install."


def unit_text(command: Sequence[str]) -> str:
    """Return the unit that runs this command line."""
    return f"""\
{_HEAD}
# To override settings, run: systemctl edit {NAME}

[Unit]
Description=Applies a cluster file to a Kafka cluster
Wants=network-online.target
After=network-online.target redpanda.service

[Service]
Type=exec
User={USER}
{accounts.group_setting(USER, PATH)}
StateDirectory={os.path.basename(HOME)}
EnvironmentFile=-{HOST_VARIABLES}
# RPK_BROKERS, RPK_USER, RPK_PASS and the secrets that the cluster file names.
EnvironmentFile=-{VARIABLES}
Environment=PYTHONUNBUFFERED=1
ExecStart={unit_line(command)}
Restart=always
RestartSec=10
# Exit status 2 is an invalid agent file.
RestartPreventExitStatus=2
SuccessExitStatus=143
# Keep running if the OOM killer ends a child process, such as git.
OOMPolicy=continue
NoNewPrivileges=yes
PrivateTmp=yes
ProtectSystem=full

[Install]
WantedBy=multi-user.target
"""


def host_variables(settings: Settings) -> dict[str, str]:
    """Return the variables that give the service the login of this host, if `settings` use it."""
    if "user" not in settings.values or settings.values["user"].source != host_access.SOURCE:
        return {}
    return {
        key.variable: HOST_CA if key.name.endswith("tls.ca") else value.text
        for key in KEYS
        if (value := settings.values.get(key.name))
        and (value.source == host_access.SOURCE or key.name in host_access.ADDRESSES)
    }


def _share_host_access() -> None:
    """Copy root's access to the local cluster, unless the service's own variables configure a connection."""
    names = [line.partition("=")[0].strip() for line in (files.read_text(VARIABLES) or "").splitlines()]
    files.remove(HOST_VARIABLES)
    if any(name in names for key in KEYS for name in (key.variable, *key.legacy)) or not os.path.exists(
        CONFIG
    ):
        return
    _, node = rpk_yaml.node_layer(CONFIG, lambda _: None)
    layers = [(CONFIG, node), (host_access.SOURCE, host_access.host_values(CONFIG, node, {}))]
    settings = Settings(merge(layers), profile="", path=CONFIG)
    if variables := host_variables(settings):
        files.write_text(HOST_CA, files.read_required(settings.text("tls.ca")), mode=0o644)
        accounts.grant_read(HOST_CA, USER)
        files.write_text(HOST_VARIABLES, "".join(f"{name}={value}\n" for name, value in variables.items()))


def install(
    program: Sequence[str], arguments: Sequence[str], readable: Sequence[str], *, has_config: bool
) -> str:
    """Create the user, let it read these files, enable and restart the service, and return its unit. Raises RpkError."""
    if not systemd.is_running():
        raise OperationFailed(
            "this host does not run systemd", hint="run rpk cluster agent under another supervisor"
        )
    if os.geteuid() != 0:
        raise AuthError("installing the service requires root", hint="use sudo", name="NOT_ROOT")
    if not (files.read_text(PATH) or _HEAD).startswith(_HEAD):
        raise OperationFailed(
            f"{PATH} was not created by rpk", hint="move the file elsewhere and run the command again"
        )
    accounts.ensure(USER, home=HOME)
    for path in readable:
        accounts.grant_read(path, USER)
    accounts.verify_can_run(program, USER)
    selinux.restore_label(program[0])
    if has_config:
        files.remove(HOST_VARIABLES)
    else:
        _share_host_access()
    unit = unit_text([*program, *arguments])
    files.write_text(PATH, unit, mode=0o644)
    systemd.systemctl("daemon-reload")
    systemd.systemctl("enable", "--quiet", NAME)
    try:
        systemd.systemctl("restart", NAME)
    except OperationFailed as error:
        if failure := unit_failure.diagnose(NAME, systemd.properties, "rpk cluster agent --install"):
            raise OperationFailed(f"{NAME} did not start", cause=failure.cause, hint=failure.hint) from error
        raise
    return unit
