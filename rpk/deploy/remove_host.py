"""`rpk cluster remove-host`."""

from collections.abc import Sequence
from contextlib import suppress
from typing import Annotated

from typer import Argument, Option

from rpk.client import admin
from rpk.client.admin import Json
from rpk.client.fan_out import fan_out
from rpk.client.hosts import id_ranges
from rpk.cluster.decommission import set_decommission, wait_until_removed
from rpk.cluster.targets import Target, find_host
from rpk.config.endpoints import join_host_port
from rpk.config.parameters import NAMES
from rpk.config.run import Run, current
from rpk.config.settings import split_address
from rpk.config.shared_flags import SshConfig
from rpk.deploy import (
    host_logins,
    inventory,
    privileges,
    recorded_clusters,
    removed_files,
    rolling,
    saved_addresses,
    servers,
)
from rpk.deploy.host_setup import HostSetup
from rpk.deploy.remove_cluster import remove_cluster
from rpk.deploy.servers import CONFIG, Server, run_on_all
from rpk.deploy.stages import Stages, Step
from rpk.out.errors import NotFound, OperationFailed, RpkError, TransientError, UsageError
from rpk.out.output import DONE_FIELDS
from rpk.out.tables import Text
from rpk.redpanda.ports import ADMIN_PORT
from rpk.security.rollout.access import with_values
from rpk.system.remote import LOCAL, Remote, remotes

DESTRUCTIVE = True
EXAMPLES = (
    ("rpk cluster remove-host d --dry-run", "inspect the host and show the plan"),
    ("rpk cluster remove-host d --delete-data", "remove the host, and empty its data directory"),
    ("rpk cluster remove-host --all --delete-data", "undo a trial: remove the whole cluster and its data"),
)
OUTPUT = {
    **DONE_FIELDS,
    "brokers": "list of integers, the brokers that were removed",
    "cleaned": "boolean, whether the host's service and keys were removed",
    "stages": "list of {stage, seconds}",
    "plan": "list of {host, does, deletes}; with --dry-run only",
}
STALLED_S = 300.0
POLL_S = 0.5


def command(
    host: Annotated[
        str | None, Argument(metavar="HOST", help="SSH host, or the address of its brokers.")
    ] = None,
    every_host: Annotated[
        bool, Option("--all", help="Remove the whole cluster, and rpk itself from its hosts.")
    ] = False,
    hosts: Annotated[
        list[str] | None,
        Option(
            "--hosts",
            metavar="LIST",
            help="With --all: the SSH hosts or localhost; defaults to those of the selected cluster.",
        ),
        NAMES,
    ] = None,
    delete_data: Annotated[
        bool, Option("--delete-data", help="Also delete its data and redpanda.yaml.")
    ] = False,
    ssh_config: SshConfig = None,
    dry_run: Annotated[bool, Option("--dry-run", help="Inspect the hosts and show the plan.")] = False,
) -> None:
    """Remove a host from the cluster, and clean it up.

    Moves the host's replicas to the other hosts, and removes it from their seeds and from your profile. Then removes
    its service and keys, and reverts its tuning. Its data stays, unless --delete-data is given.

    A host that is down leaves the cluster too, but keeps its keys; run the command again when it is back. The same
    resumes an interrupted run.

    --all removes the service, keys, tuning and installed programs of every host, even if the cluster is down. With
    --delete-data it also deletes the cluster's profile and CA on this machine, and the hosts can be deployed again.
    If a host is down, the error gives the command that cleans it later.

    --delete-data keeps file systems that are mounted inside the data directory.
    """
    run = current()
    if every_host:
        if host is not None:
            raise UsageError(f"--all cannot be combined with the host {host}", hint="omit one of them")
        remove_cluster(run, hosts, ssh_config, delete_data=delete_data, dry_run=dry_run)
    elif host is None:
        raise UsageError(
            "missing argument HOST", hint="name a host, or pass --all to remove the whole cluster"
        )
    elif hosts:
        raise UsageError("--hosts requires --all", hint="to remove one host, omit --hosts")
    else:
        _remove_one(run, host, ssh_config, delete_data=delete_data, dry_run=dry_run)


def _remove_one(run: Run, host: str, ssh_config: str | None, *, delete_data: bool, dry_run: bool) -> None:
    stages = Stages(run)
    try:
        removal = stages.do("reach the servers", lambda: _Removal(run, host, ssh_config))
    except RpkError as error:
        _advise_unfinished_removal(run, error, host, delete_data=delete_data)
        raise
    removal.check()
    planned = removal.steps(delete_data=delete_data)
    steps = [step for step, _ in planned]
    paths = [path for _, each in planned for path in each]
    files = [removed_files.sentence(host, paths)] if paths else []
    if dry_run:
        removed_files.show_plan(run, [(host, name, each) for (name, _), each in planned], files)
        return
    for line in files:
        run.out.notice(line)
    if not run.out.confirm(
        f"Remove {host} from cluster {removal.cluster}{' and delete its data' * delete_data}?"
    ):
        raise OperationFailed("nothing was changed", name="CANCELED")
    with servers.locked(each.remote for each in (*removal.others, removal.server) if each):
        stages.do_all("removing the host", steps)
    sentence, server = f"{host} is no longer part of the cluster.", removal.server
    kept = [f"Its data is still in {server.data_directory}."] if server and not delete_data else []
    data = {"brokers": removal.nodes, "cleaned": server is not None, "stages": stages.as_json()}
    run.out.document({"ok": True, "message": sentence, **data}, Text(sentence, *kept))


def _advise_unfinished_removal(run: Run, error: RpkError, host: str, *, delete_data: bool) -> None:
    """Replace the hint if the host is a remainder of a cluster that --all has broken up."""
    for cluster, known in recorded_clusters.unfinished(run).items():
        for address, name in known.pending.items():
            if host in (address, name or LOCAL, (name or "").rpartition("@")[2]):
                command = recorded_clusters.removal_command(
                    run, [name or LOCAL], known.ssh_config, delete_data=delete_data
                )
                error.hint = (
                    f"{host} is left over from the removal of cluster {cluster}; finish that with {command}"
                )
                error.commands = (*error.commands, command)


class _Removal:
    """The observed state of the host and of the remaining ones. The constructor changes nothing."""

    def __init__(self, run: Run, name: str, ssh_config: str | None) -> None:
        self._run = run
        self.cluster = rolling.cluster_uuid(run)
        known, addresses = inventory.load(run, self.cluster), rolling.host_addresses(run)
        with admin.connect(run) as client:
            self._brokers: Sequence[Json] = client.brokers.all()
        host = _find(name, known, addresses, ssh_config)
        others = [each for each in known.connect(addresses, ssh_config) if each.address != host.address]
        privileges.authenticate(run, [host, *others])
        inspected = fan_out([host, *others], self._inspect)
        found = inspected.pop(host)
        self.server = found if isinstance(found, Server) else None
        """The host; None if it cannot be cleaned up."""
        own = [each for each in self._brokers if self._is_on(each, host)]
        self.nodes: list[int] = [each["node_id"] for each in own]
        if isinstance(found, RpkError):
            if any(each.get("is_alive") for each in own) or not (own or host.address in known.hosts):
                if not own:
                    found.hint = f"the cluster's hosts are {', '.join(each.name for each in others)}"
                raise found
            if isinstance(found, TransientError) or own:
                run.out.warning(
                    f"{found.message}, so nothing is removed from its disk, which may hold records and the cluster's "
                    "CA key; run the command again when the host is back, or erase that disk"
                )
        elif not (own or found.cluster or found.was_removed or host.address in known.hosts):
            raise NotFound(
                f"{name} is not a host of this cluster", hint="rpk cluster brokers list shows them"
            )
        gone = {each["internal_rpc_address"] for each in own}
        self._remaining = {private: public for private, public in addresses.items() if private not in gone}
        self._gone = {
            host.address,
            *gone,
            *(addresses[each] for each in gone),
            *(self.server.configured if self.server else ()),
        }
        self._gone -= {*self._remaining, *self._remaining.values()}
        if not self._remaining:
            raise OperationFailed(
                f"{name} is the only host of the cluster",
                hint="to remove the whole cluster, run rpk cluster remove-host --all",
            )
        self.others: list[Server] = []
        for other, result in inspected.items():
            if isinstance(result, RpkError):
                run.out.warning(f"{result.message}; remove {host.address} from seed_servers in its {CONFIG}")
            elif other.address in self._remaining:
                self.others.append(result)

    def _inspect(self, host: Remote) -> Server:
        server = rolling.inspect_member(host)
        is_foreign = server.is_member and server.cluster != self.cluster.replace("-", "")
        if is_foreign or server.config is None or not server.installed_program:
            raise NotFound(
                f"{host.name} has no broker of this cluster that rpk installed",
                hint="check the selected profile; rpk cluster brokers decommission removes any other broker",
            )
        return server

    def _is_on(self, broker: Json, host: Remote) -> bool:
        if self.server and self.server.is_member:
            return broker["node_id"] in self.server.node_ids  # another host may have its address by now
        return bool(broker["internal_rpc_address"] == (self.server or host).address)

    def steps(self, *, delete_data: bool) -> list[tuple[Step, Sequence[str]]]:
        """Return each step with the files that it deletes outside the data directory."""
        steps: list[tuple[Step, Sequence[str]]] = []
        if self.nodes:
            steps.append(((f"decommission broker {id_ranges(self.nodes)}", self._decommission), ()))
        steps.append((("update the seed servers and the profile", self._forget), ()))
        if self.server:
            host = HostSetup(self.server, self.server.installed_program)
            steps += [
                (("remove the service and keys", host.remove_service), removed_files.SERVICE),
                (("revert the tuning", lambda: self._revert(host)), removed_files.TUNING),
            ]
            if delete_data:
                servers.require_own_data(self.server)
                removed_files.warn_of_mounts(self._run, self.server)
                name = f"delete the data in {self.server.data_directory}"
                steps.append(((name, host.delete_data), removed_files.DATA))
        return steps

    def _decommission(self) -> None:
        run = self._run
        # A broker that has left no longer follows the cluster's state.
        staying = [each for each in run.settings.admin_addresses if split_address(each)[0] not in self._gone]
        staying = staying or [join_host_port(each, ADMIN_PORT) for each in self._remaining.values()]
        run.settings = with_values(run.settings, {"admin.hosts": ",".join(staying)})
        for target in self._targets():
            with (
                suppress(NotFound),
                admin.connect(run) as client,
            ):  # an earlier run's request may just have finished
                set_decommission(client, target, enabled=True)
            wait_until_removed(run, target, stalled_s=STALLED_S, pause_s=POLL_S)

    def _targets(self) -> list[Target]:
        hosts = (find_host(self._brokers, str(node)) for node in self.nodes)
        return list({each.nodes: each for each in hosts}.values())

    def check(self) -> None:
        """Raise if the cluster would refuse the decommission, or could never finish it."""
        down = [
            each["node_id"]
            for each in self._brokers
            if each["node_id"] in self.nodes and not each.get("is_alive")
        ]
        with suppress(NotFound), admin.connect(self._run) as client:
            client.dry_run = True
            for target in self._targets():
                set_decommission(client, target, enabled=True)
            ids = ",".join(map(str, down))
            if down and (lost := client.partitions.majority_lost(down)):
                raise OperationFailed(
                    f"{len(lost)} partitions cannot move while the host is down, such as "
                    f"{lost[0]['ntp']['topic']}/{lost[0]['ntp']['partition']}",
                    hint=f"start it, or give up its records with rpk cluster partitions unsafe-recover --from-nodes {ids}",
                )

    def _forget(self) -> None:
        host_logins.revoke(self._run, self._gone)
        seeds, profile = sorted(self._remaining), self._run.settings.profile
        run_on_all(
            self.others, lambda each: HostSetup(each, each.installed_program).update_seeds(seeds, self._gone)
        )
        if saved_addresses.names_any(self._run, profile, self._gone):
            saved_addresses.add(self._run, profile, list(self._remaining.values()))
        saved_addresses.replace(self._run, self.cluster, dict.fromkeys(self._gone), profile)

    def _revert(self, host: HostSetup) -> None:
        try:
            host.revert_tuning()
        except OperationFailed as error:  # for example, a value that something else has changed since
            self._run.out.warning(
                f"not all tuning was reverted: {error.message}; see rpk redpanda tune status there"
            )


def _find(name: str, known: inventory.Inventory, addresses: dict[str, str], ssh_config: str | None) -> Remote:
    """Return the host with this SSH name or address."""
    if not name or name.isdecimal() or "," in name:
        raise UsageError(
            f"{name!r} does not name one host; broker IDs are not accepted",
            hint="name an SSH host, or an address of rpk cluster brokers list",
        )
    for address in (*addresses, *known.hosts):
        recorded = known.hosts.get(address, address) or LOCAL
        if name in (address, addresses.get(address), recorded, recorded.rpartition("@")[2]):
            return known.connect({address: addresses.get(address, address)}, ssh_config)[0]
    (host,) = remotes([name], ssh_config or known.ssh_config)
    return host.at(
        next((private for private, public in addresses.items() if public == host.address), host.address)
    )
