"""Checks that a running broker could start again, before a command stops it."""

import shlex
from collections.abc import Callable, Sequence
from typing import NamedTuple

from rpk.client.fan_out import fan_out
from rpk.config.run import Run
from rpk.deploy.addresses import has_lost_address, listener_changes
from rpk.deploy.host_setup import STEP_S, HostSetup
from rpk.deploy.servers import CONFIG, Server
from rpk.out.errors import ConfigError, InternalError, OperationFailed, RpkError
from rpk.redpanda import service_unit
from rpk.redpanda.start_check import USER_VARIABLE

_DROP_IN_DIRECTORIES = ("/etc/systemd/system", "/run/systemd/system", "/usr/lib/systemd/system")
_UNREPRODUCED = (
    "AmbientCapabilities", "Bind", "DynamicUser", "Environment", "ExecStart", "ExecStop", "Group", "ImportCredential",
    "JoinsNamespaceOf", "LoadCredential", "NetworkNamespacePath", "Requires", "Root", "RuntimeDirectory",
    "SetCredential", "StateDirectory", "SupplementaryGroups", "User", "Wants", "WorkingDirectory",
)  # fmt: skip
"""Prefixes of the settings with which a drop-in can give the broker flags, files or privileges that the check lacks."""
_DROP_INS = "-- drop-ins --"


class Service(NamedTuple):
    """How systemd starts a host's broker."""

    user: str
    arguments: Sequence[str]
    """The arguments of `rpk redpanda start`."""
    overrides: Sequence[str]
    """The added settings that the check cannot reproduce."""


def parse_service(unit: str, drop_ins: str) -> Service:
    """Read the texts of a unit that rpk wrote, and of its drop-ins."""
    settings = dict(_settings(unit))
    own = _settings(service_unit.FIRST_START_DROP_IN_TEXT)
    namesake_group = ("SupplementaryGroups", settings.get("User"))
    edited = [each for each in _settings(unit) if each != namesake_group and not _is_generated(*each)]
    added = [each for each in (*edited, *_settings(drop_ins)) if each not in own]
    overrides = {key for key, value in added if value and key.startswith(_UNREPRODUCED)}
    words = settings.get("ExecStart", "").partition(" redpanda start ")[2]
    try:
        arguments = shlex.split(words.replace("%%", "%").replace("$$", "$"))
    except ValueError:
        arguments = []
    if not arguments:
        arguments, overrides = ["--config", CONFIG], {*overrides, "ExecStart"}
    return Service(settings.get("User") or "root", arguments, sorted(overrides))


def _is_generated(key: str, value: str) -> bool:
    """Return whether rpk writes this line of the unit, which `systemctl edit --full` can change too."""
    return (
        key in ("User", "Group", "ExecStart", "RequiresMountsFor")
        or (key, value) in (("Wants", "network-online.target"), ("Environment", "PYTHONFAULTHANDLER=1"))
        or (key == "ExecStartPre" and " redpanda tune all " in value)
    )


def _settings(text: str) -> list[tuple[str, str]]:
    pairs = (line.partition("=") for line in text.splitlines())
    return [(key.strip(), value.strip()) for key, equals, value in pairs if equals]


def require(run: Run, hosts: Sequence[Server], program: Callable[[Server], str] | None = None) -> None:
    """Raise OperationFailed if a running broker would not start again with `program`, by default its service's.

    A broker that is down is not checked: a restart cannot make it worse.
    """
    running = [each for each in hosts if each.state == "active"]
    _raise_first(run, _failures(running, lambda each: _check(run, each, program and program(each))))


def require_for_move(run: Run, moving: Sequence[Server]) -> None:
    """Like `require`, for the redpanda.yaml that the hosts will have after their change of address."""

    def check(server: Server) -> None:
        with HostSetup(server, server.service_program or "rpk").draft(listener_changes(server)) as path:
            _check(run, server, None, path)

    serving = [each for each in moving if each.is_running and not has_lost_address(each)]
    _raise_first(run, _failures(serving, check))


def warn(run: Run, hosts: Sequence[Server]) -> None:
    """Warn about each broker that would not start with its installed release."""
    for error in _failures(hosts, lambda each: _check(run, each, None)):
        run.out.warning(f"{error.message}: {error.cause}")


def _failures(hosts: Sequence[Server], check: Callable[[Server], None]) -> list[RpkError]:
    results = fan_out(range(len(hosts)), lambda index: check(hosts[index]))
    return [each for each in results.values() if isinstance(each, RpkError)]


def _raise_first(run: Run, errors: Sequence[RpkError]) -> None:
    for error in errors[1:]:
        run.out.warning(f"{error.message}: {error.cause}")
    if errors:
        raise errors[0]


def _read_service(server: Server) -> Service:
    drop_ins = " ".join(
        f"{directory}/{name}.d/*.conf"
        for directory in _DROP_IN_DIRECTORIES
        for name in (service_unit.NAME, "service")
    )
    script = f"cat {service_unit.PATH}; echo '{_DROP_INS}'; for file in {drop_ins}; do cat \"$file\"; echo; done; true"
    unit, _, added = server.remote.run(script, timeout_s=STEP_S).partition(_DROP_INS)
    return parse_service(unit, added)


def _check(run: Run, server: Server, program: str | None, draft: str = "") -> None:
    config, service = draft or CONFIG, _read_service(server)
    arguments = shlex.join(config if word == CONFIG else word for word in service.arguments)
    # The program is not quoted if the unit has it, since it may be an interpreter with arguments.
    rpk = shlex.quote(program) if program else server.service_program or "rpk"
    script = (
        f"{USER_VARIABLE}={shlex.quote(service.user)} {rpk} redpanda start --dry-run {arguments} >/dev/null || "
        f"{{ [ $? = {InternalError.exit_code} ] && echo 'warning: the start check failed with an internal error' >&2; }}"
    )
    try:
        server.remote.run(
            script, timeout_s=STEP_S, warn=lambda text: run.out.warning(f"{server.name}: {text}")
        )
    except OperationFailed as error:
        cause = error.message if error.cause is None else f"{error.message}: {error.cause}"
        if service.overrides and not _rejects_file(server, rpk, config, service):
            run.out.warning(
                f"the broker on {server.name} may not start again, unless {', '.join(service.overrides)} "
                f"of its unit provides for this: {cause}"
            )
            return
        raise OperationFailed(
            f"the broker on {server.name} would not start again, so it was not stopped",
            cause=cause,
            hint=f"on {server.name}, {error.hint or 'correct that'}; then run the command again",
        ) from error


def _rejects_file(server: Server, rpk: str, config: str, service: Service) -> bool:
    """Return whether redpanda.yaml is invalid in itself, which only other flags could make up for."""
    if "ExecStart" in service.overrides or CONFIG not in service.arguments:
        return False
    script = f"{rpk} redpanda start --dry-run --config {config} >/dev/null 2>&1; echo $?"
    return server.remote.run(script, timeout_s=STEP_S).strip() == str(ConfigError.exit_code)
