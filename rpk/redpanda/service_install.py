"""`rpk redpanda service install`."""

import os
import re
from collections.abc import Set
from functools import partial
from typing import Annotated

from typer import Option

from rpk.config.node_check import DATA_DIRECTORY, check
from rpk.config.node_file import NodeFile
from rpk.config.run import current
from rpk.config.scalars import as_int
from rpk.config.yaml_file import read_mapping
from rpk.out.errors import AuthError, OperationFailed, UsageError
from rpk.out.output import DONE_FIELDS
from rpk.out.tables import Text
from rpk.redpanda import reserved_ports, service_unit
from rpk.redpanda.ports import RPC_PORT, shard_ports
from rpk.system import accounts, files, paths, selinux, systemd
from rpk.system.host import HostReader
from rpk.system.program import program
from rpk.tune import config_copy, root_program, unit_inputs
from rpk.tune.parameters import BALLAST_NAME
from rpk.tune.session import public_config

LINUX_ONLY = True
EXAMPLES = (
    ("rpk redpanda service install --dry-run", "print the unit without installing it"),
    ("rpk redpanda service install --now", "install and start the service"),
)
OUTPUT = {
    **DONE_FIELDS,
    "path": "string, the path of the unit file",
    "unit": "string, the contents of the unit file",
    "user": "string",
    "changed": "boolean",
}
USER = accounts.BROKER_USER
HOME = "/var/lib/redpanda"
_USER_NAME = re.compile(r"[a-z_][a-z0-9_-]{0,30}")


def command(
    now: Annotated[bool, Option("--now", help="Also start the broker.")] = False,
    user: Annotated[
        str, Option("--user", metavar="NAME", help="User that runs the broker; created if missing.")
    ] = USER,
    join_token_file: Annotated[
        str | None,
        Option("--join-token-file", metavar="FILE", help="Token for joining a secured cluster."),
    ] = None,
    dry_run: Annotated[bool, Option("--dry-run", help="Print the unit without installing it.")] = False,
) -> None:
    """Install the broker as a service that starts at boot.

    Writes /etc/systemd/system/redpanda.service for this host's redpanda.yaml. The service tunes the host,
    runs the broker as a dedicated user and logs to the journal (journalctl -u redpanda). systemd restarts the
    broker after a crash or hang, but not after a configuration error. Its RPC ports are added to
    net.ipv4.ip_local_reserved_ports.

    To add this host to a secured cluster, pass a token from rpk security join-token.

    If a user other than root can modify redpanda.yaml, the tuning step reads a copy of its tuning settings.

    Run the command again after moving rpk, redpanda.yaml or the data directory, adding shards, or changing copied
    settings. It is idempotent.
    """
    run = current()
    path = os.path.abspath(run.options.config or paths.redpanda_yaml(run.environment))
    file = NodeFile.load(path, required=True)
    check(file)
    if _USER_NAME.fullmatch(user) is None:
        raise UsageError(f"--user {user!r} is not a valid user name")
    directory = os.path.abspath(str(file.get("redpanda.data_directory", default=DATA_DIRECTORY)))
    token = read_join_token(join_token_file) if join_token_file is not None else None
    argv = program(run.environment)
    if not dry_run:
        check_host()
        selinux.restore_label(argv[0])  # first, so that root needs no copy of a relabeled program
    as_root = root_program.choose(run.environment)
    host, tuning = HostReader(), public_config(read_mapping(path) or {}, path)
    config = unit_inputs.choose_config(host, path, tuning, original=path, copy=config_copy.OF_SERVICE)
    unit_text = partial(
        service_unit.unit_text,
        program=argv,
        config=path,
        user=user,
        data_directory=directory,
        root_program=as_root.argv,
        root_config=config.path,
        other_paths=unit_inputs.outside_of(host, directory, unit_inputs.ballast_paths(tuning)),
    )
    if config.text:
        run.out.notice(config.notice)
    if dry_run:
        unit = unit_text()
        facts = {"path": service_unit.PATH, "unit": unit, "user": user, "changed": False}
        data = {"ok": True, "message": "dry run: nothing was changed", **facts}
        run.out.document(data, Text(*unit.splitlines()))
        return
    accounts.ensure(user, home=HOME)
    # The tuners run as root, and may already have created the ballast file.
    ballast = os.path.basename(str(file.get("rpk.ballast_file_path") or BALLAST_NAME))
    accounts.ensure_owned_directory(directory, user, ignored=(ballast,))
    accounts.grant_read(path, user)
    if os.path.exists(first_properties := os.path.join(os.path.dirname(path), ".bootstrap.yaml")):
        accounts.grant_read(first_properties, user)
    if (
        (secret := file.get("redpanda.join_secret_file"))
        and os.path.isabs(str(secret))
        and os.path.exists(str(secret))
    ):
        accounts.grant_read(str(secret), user)
    accounts.verify_can_run(argv, user)
    if warning := selinux.denial_warning(argv[0]):
        run.out.warning(warning)
    root_program.prepare(as_root.preparation)
    reserve_ports(_rpc_ports(file))
    unit = unit_text()  # only now, because granting access can create a group
    changed = bool(config.text) and files.write_text(config.path, config.text, mode=0o644)
    changed |= files.write_text(service_unit.PATH, unit, mode=0o644)
    if not config.text:
        files.remove(config_copy.OF_SERVICE)
    if token is not None:
        changed |= store_join_token(token)
    if changed:
        systemd.systemctl("daemon-reload")
    if (
        token is not None
        and now
        and systemd.properties(service_unit.NAME, "ActiveState")["ActiveState"] == "activating"
    ):
        # A broker that is waiting for its cluster reads the token only when it starts again.
        systemd.systemctl("stop", service_unit.NAME)
    if systemd.properties(service_unit.NAME, "UnitFileState")["UnitFileState"] != "enabled":
        systemd.systemctl("enable", "--quiet", service_unit.NAME)
        changed = True
    sentence = _started(changed=changed, now=now)
    run.out.done(sentence, path=service_unit.PATH, unit=unit, user=user, changed=changed)


def _rpc_ports(file: NodeFile) -> set[int]:
    port, shards = as_int(file.get("redpanda.rpc_server.port")), as_int(file.get("rpk.smp"))
    return set(shard_ports(port or RPC_PORT, shards or 1))


def reserve_ports(ports: Set[int]) -> None:
    """Replace the broker's reserved ports, or warn if the host does not allow that, as in a container."""
    try:
        reserved_ports.reserve(ports)
    except OSError as error:
        current().out.warning(f"cannot update {reserved_ports.SYSCTL}: {error.strerror}")


def read_join_token(path: str) -> str:
    """Return the join token in a file; raise UsageError if it holds none."""
    from engine.security.join_token import InvalidJoinToken, decode, encode

    try:
        return encode(decode(files.read_required(path)))
    except InvalidJoinToken as fault:
        raise UsageError(
            f"{path} has no valid join token",
            cause=str(fault),
            hint="create one with rpk security join-token",
        ) from fault


def store_join_token(token: str) -> bool:
    """Pass a join token to the service's next start, and return whether a file changed."""
    for path in (service_unit.FIRST_START_FILE, service_unit.FIRST_START_DROP_IN):
        files.make_directory(os.path.dirname(path))
    changed = files.write_text(service_unit.FIRST_START_FILE, f"{service_unit.JOIN_TOKEN_VARIABLE}={token}\n")
    return (
        files.write_text(service_unit.FIRST_START_DROP_IN, service_unit.FIRST_START_DROP_IN_TEXT, mode=0o644)
        or changed
    )


def check_systemd() -> None:
    """Raise OperationFailed where systemd does not run."""
    if not systemd.is_running():
        raise OperationFailed(
            "systemd is not running on this host",
            hint="with another supervisor, use rpk redpanda start to run the broker in the foreground",
            name="NO_SYSTEMD",
        )


def check_host() -> None:
    """Raise an error unless systemd is running, the user is root, and any existing unit was created by rpk."""
    check_systemd()
    if os.geteuid() != 0:
        raise AuthError("installing or removing the service requires root", hint="use sudo", name="NOT_ROOT")
    for path in service_unit.PACKAGED:
        if os.path.exists(path):
            raise OperationFailed(
                f"{path} already exists and belongs to another package",
                hint="remove that package, or use its service",
            )
    existing = files.read_text(service_unit.PATH)
    if existing is not None and not existing.startswith(service_unit.HEAD):
        raise OperationFailed(
            f"{service_unit.PATH} was not created by rpk",
            hint="move the file elsewhere and run the command again",
        )


def _started(*, changed: bool, now: bool) -> str:
    """Start the service if `now` is set, and return a message that describes its state."""
    state = systemd.properties(service_unit.NAME, "ActiveState")["ActiveState"]
    if now and state not in ("active", "activating"):
        # Do not block: the broker may wait for other hosts.
        systemd.systemctl("reset-failed", service_unit.NAME)
        systemd.systemctl("start", "--no-block", service_unit.NAME)
        return "Installed the service. The broker is starting; check it with: rpk redpanda service status"
    if not changed:
        return "The service is already installed; nothing was changed."
    if state in ("active", "activating"):
        return "Updated the service. Apply the change with: systemctl restart redpanda"
    return "Installed the service. Start it with: systemctl start redpanda"
