"""Generates the broker's systemd unit; see systemd.service(5)."""

from collections.abc import Sequence

from rpk.system.accounts import group_setting
from rpk.system.host import HostReader
from rpk.tune.boot_unit import Mounts, unit_line, unit_word
from rpk.tune.path_walk import mount_paths

NAME = "redpanda.service"
INSTALL_COMMAND = "rpk redpanda service install"
IDENTIFIER = "redpanda"
"""The syslog identifier of the broker's journal entries."""
PATH = f"/etc/systemd/system/{NAME}"
PACKAGED = (f"/usr/lib/systemd/system/{NAME}", f"/lib/systemd/system/{NAME}")
"""The unit paths that Redpanda's own packages use."""
HEAD = "# Made by rpk redpanda service install; rpk redpanda service remove deletes it."
FIRST_START_FILE = "/etc/redpanda/first-start.env"
"""Variables for the broker's first start, readable only by root: a join token, or the first user of a new cluster."""
FIRST_START_DROP_IN = f"{PATH}.d/first-start.conf"
FIRST_START_DROP_IN_TEXT = f"{HEAD}\n[Service]\nEnvironmentFile=-{FIRST_START_FILE}\n"
JOIN_TOKEN_VARIABLE = "RPK_JOIN_TOKEN"


def unit_text(
    *,
    program: Sequence[str],
    config: str,
    user: str,
    data_directory: str,
    root_program: Sequence[str] = (),
    root_config: str = "",
    other_paths: Sequence[str] = (),
) -> str:
    """Return the text of the unit file.

    program: the argv that starts rpk, beginning with an absolute path. config: the absolute path of
    redpanda.yaml. root_program, root_config: what root uses instead of `program` and `config`. other_paths: the
    paths besides the data directory whose disks the service waits for, but can start without.
    """
    rpk = unit_line(program)
    file = unit_word(config)
    host = HostReader()
    mounts = Mounts.of(required=mount_paths(host, [data_directory]), awaited=mount_paths(host, other_paths))
    return f"""\
{HEAD}
# To override settings, run: systemctl edit {NAME}

[Unit]
Description=Message broker with the Kafka API
Wants=network-online.target
After=network-online.target local-fs.target time-sync.target rpk-tune.service
# These would overwrite what the tuners set.
After=tuned.service irqbalance.service
{mounts.text()}\
# Keep retrying: an address, a port or a disk may become available later.
StartLimitIntervalSec=0


[Service]
Type=notify
NotifyAccess=main
User={user}
{group_setting(user, PATH)}
SyslogIdentifier={IDENTIFIER}

# Run the tuners enabled in redpanda.yaml as root. The broker starts even if tuning fails.
ExecStartPre=-+{unit_line(root_program or program)} redpanda tune all --config {unit_word(root_config or config)}
ExecStart={rpk} redpanda start --config {file}

# In a new cluster, the broker waits indefinitely for the other seed brokers.
TimeoutStartSec=infinity
# Transferring partition leadership at shutdown takes up to a minute.
TimeoutStopSec=90
KillMode=mixed

# The broker notifies the watchdog every 20 seconds. A hung broker is restarted; see its log for the cause.
WatchdogSec=60
Environment=PYTHONFAULTHANDLER=1
Restart=on-failure
RestartSec=5
# Do not restart after exit status 2 (invalid configuration) or 10 (failed host checks or a crash loop).
RestartPreventExitStatus=2 10
SuccessExitStatus=143

LimitNOFILE=1048576
LimitMEMLOCK=infinity
# Allow a deprioritized transform to return to its normal priority.
LimitNICE=+5
TasksMax=infinity
OOMScoreAdjust=-900
# The broker restarts a worker or shard that the OOM killer ends. By default, systemd would stop them all.
OOMPolicy=continue
NoNewPrivileges=yes
ProtectSystem={"full" if _is_writable_with_full(host.resolve(data_directory)) else "no"}

[Install]
WantedBy=multi-user.target
"""


def _is_writable_with_full(directory: str) -> bool:
    """Return whether the directory, given without links, stays writable under ProtectSystem=full."""
    return not f"{directory}/".startswith(("/usr/", "/boot/", "/efi/", "/etc/"))
