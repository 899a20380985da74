"""Decides what `rpk cluster bootstrap` does with each host. Pure."""

import shlex
from collections.abc import Sequence
from dataclasses import dataclass, replace

from rpk.config.yaml_file import dump, parse_mapping
from rpk.deploy import addresses as host_addresses
from rpk.deploy import config_checks, exposure, host_config, servers
from rpk.deploy.options import Options
from rpk.deploy.release import Release
from rpk.deploy.servers import CONFIG, FIRST_PROPERTIES, FSTAB, Server
from rpk.out.errors import OperationFailed
from rpk.out.fix import shell_fix

ADMINISTRATOR = "admin"
AUTHENTICATION_PROPERTIES = {
    "enable_sasl": True,
    "admin_api_require_auth": True,
    "kafka_enable_authorization": True,
    "superusers": [ADMINISTRATOR],
}
PROPERTIES_MARKER = "# Added by rpk cluster bootstrap; read only when the cluster is created.\n"
REPLICAS = 3
FLAGS = {
    "redpanda.data_directory": "--data-dir",
    "redpanda.rack": "--racks",
    "rpk.smp": "--shards",
    "rpk.enable_memory_locking": "--lock-memory",
}
"""The flag that sets each key of redpanda.yaml."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """The hosts of a deployment by role. A plan never has both `creating` and `joining` hosts."""

    members: Sequence[Server]
    """Hosts that already belong to the cluster. They keep their settings, and are started if they are stopped."""
    creating: Sequence[Server]
    """Hosts that form a new cluster."""
    joining: Sequence[Server]
    """New or emptied hosts that join the members' cluster."""
    warnings: Sequence[str]

    @property
    def stopped(self) -> list[Server]:
        """The members that must be started."""
        return [server for server in self.members if not server.is_running and server not in self.moving]

    @property
    def hosts(self) -> list[Server]:
        """All hosts."""
        return [*self.members, *self.creating, *self.joining]

    @property
    def moving(self) -> list[Server]:
        """The members whose addresses change."""
        return [server for server in self.members if host_addresses.has_changed(server)]

    @property
    def seeds(self) -> list[str]:
        """The addresses of the hosts that form the cluster before any other joins."""
        return [server.address for server in (*self.members, *self.creating)]

    @property
    def missing_seeds(self) -> list[tuple[Server, list[str]]]:
        """The members that could form a cluster without some of the hosts, each with those hosts' addresses.

        A broker that is one of its own seeds, or has none, creates a cluster when it and its other seeds are empty. The
        first host of a grown cluster would do so as soon as its service starts on a replaced disk.
        """
        addresses = [*self.seeds, *(server.address for server in self.joining)]
        return [
            (server, missing)
            for server in self.members
            if (not server.seeds or server.address in server.seeds)
            and len(addresses) > 1
            and (missing := [address for address in addresses if address not in server.seeds])
        ]

    @property
    def cluster(self) -> str:
        """The UUID of the members' cluster; empty if it is not known."""
        return next((server.cluster for server in self.members if server.cluster), "")

    @property
    def first_user(self) -> str:
        """The administrator that an unfinished earlier run chose; empty if there is none."""
        return next((each.first_user for each in (*self.members, *self.creating) if each.first_user), "")

    @property
    def first_authority(self) -> tuple[str, str]:
        """The UUID and encoded CA that an unfinished earlier run chose; empty if there are none."""
        chosen = ((each.first_cluster, each.first_authority) for each in (*self.members, *self.creating))
        return next((each for each in chosen if all(each)), ("", ""))

    @property
    def join_secret(self) -> str:
        """The cluster's join secret; empty if it has none."""
        return next((each.join_secret for each in (*self.members, *self.creating) if each.join_secret), "")


def make_plan(inspected: Sequence[Server], release: Release, options: Options) -> Plan:
    """Assign each host its role. Raises OperationFailed if a host cannot be part of the cluster."""
    unpacking = () if release.preparation else servers.UNPACKING_TOOLS
    servers.require_tools((each for each in inspected if not each.is_member), (*servers.TOOLS, *unpacking))
    for server in inspected:
        servers.validate(server, release)
    warnings = [warning for server in inspected for warning in host_addresses.ignored(server, options)]
    inspected = host_addresses.resolve(inspected, options)
    members = [server for server in inspected if server.is_member]
    others = [server for server in inspected if not server.is_member]
    # The first user stays on the hosts until a new cluster is complete.
    is_new = not members or any(server.first_user for server in members)
    addresses = {server.address for server in inspected}
    _check_same_cluster(members)
    if members and all(server.was_removed for server in members):
        names = ",".join(server.name for server in members)
        raise OperationFailed(
            f"{names} left a cluster, and its data is still there",
            hint=f"to delete it, run rpk cluster remove-host --all --hosts {names} --delete-data",
        )
    if not options.upgrades_first:
        _check_release(members, release)
    for server in inspected:
        _check_data(server)
        # An unfinished host without data has only the seeds of a command that may have been wrong.
        if (is_new and not options.moving) if server.is_member else not server.is_unfinished:
            _check_seeds(server, addresses, is_new=is_new)
    if is_new:
        for server in others:
            first_properties(server, options)
    warnings += [warning for server in members for warning in _ignored_flags(server, options)]
    if not is_new and any(server.setting("redpanda.rack") for server in members):
        warnings += [
            f"{server.name} has no rack, although other hosts do; set one with --racks {server.name}=RACK"
            for server in others
            if server.name not in options.racks and not server.setting("redpanda.rack")
        ]
    warnings += [
        f"{server.name} stays in development mode, so bootstrap enables no tuners there; "
        f"for production, run rpk redpanda mode production --config {CONFIG} on it"
        for server in others
        if host_config.is_development(server)
    ]
    plan = Plan(
        members=members,
        creating=others if is_new else [],
        joining=[] if is_new else others,
        warnings=warnings,
    )
    completed = [host_config.planned(each, plan.seeds, options) for each in others]
    config_checks.check(completed, members, is_open=options.is_open)
    exposed = (text for each in plan.hosts for text in exposure.of(each, plan.seeds, options).warnings())
    return replace(plan, warnings=[*warnings, *exposed])


def _check_same_cluster(members: Sequence[Server]) -> None:
    identified = [server for server in members if server.cluster]
    for server in identified:
        if server.cluster != identified[0].cluster:
            raise OperationFailed(
                f"{server.name} belongs to another cluster than {identified[0].name}",
                hint="clusters cannot be merged: list the hosts of one cluster, and hosts without data",
            )


def _check_release(members: Sequence[Server], release: Release) -> None:
    for server in members:
        if server.service_program and not server.has(release):
            to = "" if release.preparation else f" --to {shlex.quote(release.source)}"
            raise OperationFailed(
                f"{server.name} runs another release of rpk",
                hint=f"pass the executable that it runs in --file, or switch the cluster to {release.version}: "
                f"rpk cluster upgrade{to}",
            )


def _check_data(server: Server) -> None:
    if server.was_removed and server.is_member:
        raise OperationFailed(
            f"{server.name} was removed from its cluster, and still has its data",
            hint=f"omit the host; to add it again, first run rpk cluster remove-host {server.name} --delete-data",
        )
    if server.unmounted and not server.is_member:
        # The directory only looks empty. Treating it as a lost disk would decommission the broker that has the data.
        raise OperationFailed(
            f"{server.unmounted} is not mounted on {server.name}",
            cause=f"{FSTAB} lists it, and the data directory {server.data_directory} is on it",
            hint=shell_fix(
                f"run {{}} there; if that disk is gone, correct {FSTAB}", f"mount {server.unmounted}"
            ),
        )
    if server.has_foreign_data and server.config is None:
        raise OperationFailed(
            f"the data directory {server.data_directory} on {server.name} is not empty",
            hint="move its files elsewhere, or choose another directory with --data-dir",
        )
    if server.has_data and server.config is None:
        raise OperationFailed(
            f"{server.name} has data from a previous broker in {server.data_directory} but no {CONFIG}",
            hint="move the data elsewhere, restore the file, or choose another directory with --data-dir",
        )
    configured = server.setting("redpanda.data_directory")
    if server.has_data and configured not in (None, server.data_directory):
        raise OperationFailed(
            f"{server.data_directory} on {server.name} is not empty",
            hint="choose an empty directory with --data-dir",
        )


def _check_seeds(server: Server, addresses: set[str], *, is_new: bool) -> None:
    seeds = set(server.seeds)
    if seeds and (seeds != addresses if is_new else seeds.isdisjoint(addresses)):
        raise OperationFailed(
            f"{server.name} belongs to another cluster: its seed_servers are {', '.join(server.seeds)}",
            hint=f"pass these hosts in --hosts too; if that cluster no longer exists, delete {CONFIG} on {server.name}",
        )


def _ignored_flags(member: Server, options: Options) -> list[str]:
    return [
        f"{FLAGS[key]} has no effect on {member.name}, which keeps its settings; see {key} in its {CONFIG}"
        for key, value in options.settings(member).items()
        if member.setting(key) != value
    ]


def first_properties(server: Server, options: Options) -> str:
    """Return the .bootstrap.yaml of a new cluster's host: the user's own text, then the properties that it lacks.

    Raises OperationFailed if the user's text would weaken authentication.
    """
    source = f"{FIRST_PROPERTIES} of {server.name}"
    own_text = server.first_properties.partition(PROPERTIES_MARKER)[0]
    own = parse_mapping(own_text, source)
    required = {} if options.is_open else AUTHENTICATION_PROPERTIES
    for name, value in required.items():
        if own.get(name, value) != value:
            raise OperationFailed(
                f"{source} sets {name}, which a secured cluster needs at its first start",
                hint="remove that line, and change the property after the cluster is ready",
            )
    defaults: dict[str, object] = dict(required)
    if options.racks:
        defaults["enable_rack_awareness"] = True
    missing = {name: value for name, value in defaults.items() if name not in own}
    return own_text + PROPERTIES_MARKER + dump(missing) if missing else own_text
