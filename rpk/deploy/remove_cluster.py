"""`rpk cluster remove-host --all`: undoes the deployment of a whole cluster."""

from collections.abc import Callable, Collection, Mapping, Sequence
from functools import partial
from typing import NamedTuple

from rpk.client.fan_out import fan_out
from rpk.config.run import Run
from rpk.deploy import (
    cluster_hosts,
    installed_programs,
    inventory,
    recorded_clusters,
    removed_files,
    saved_addresses,
    servers,
)
from rpk.deploy.cluster_hosts import ClusterHosts
from rpk.deploy.host_setup import HostSetup
from rpk.deploy.servers import FSTAB, Server
from rpk.deploy.stages import Stages
from rpk.out.errors import OperationFailed, RpkError
from rpk.out.fix import shell_fix
from rpk.out.tables import Text
from rpk.out.wording import counted
from rpk.security.rollout import begin
from rpk.system.remote import LOCAL
from rpk.system.sudo import SudoFailed

SERVICE, TUNING, DATA, PROGRAMS = (
    "remove the service and keys",
    "revert the tuning",
    "delete the data",
    "remove the installed programs",
)
"""The stages in order. The first two need the programs."""
_FILES: Mapping[str, Sequence[str]] = {
    SERVICE: (*removed_files.SERVICE, *removed_files.AGENT),
    TUNING: removed_files.TUNING,
    DATA: removed_files.DATA,
    PROGRAMS: removed_files.PROGRAMS,
}


class _Action(NamedTuple):
    server: Server
    stage: str
    perform: Callable[[], object]

    @property
    def description(self) -> str:
        return f"{DATA} in {self.server.data_directory}" if self.stage == DATA else self.stage


def remove_cluster(
    run: Run, names: Sequence[str] | None, ssh_config: str | None, *, delete_data: bool, dry_run: bool
) -> None:
    """Show the plan, ask, and clean up every host that responds. Raises RpkError afterwards if one remains."""
    stages = Stages(run)
    found = stages.do("reach the servers", lambda: cluster_hosts.find(run, names, ssh_config))
    for error in found.errors.values():
        # Unlike a dead host, this can be corrected before the cluster is broken up.
        if isinstance(error, SudoFailed):
            raise error
    errors = {host.name: error for host, error in found.errors.items()}
    incomplete = partial(_incomplete, run, found, ssh_config, delete_data=delete_data)
    if errors and not found.servers:
        raise incomplete(errors)
    actions = [each for server in found.servers for each in _actions(run, server, delete_data=delete_data)]
    if dry_run or actions:
        for error in errors.values():
            run.out.warning(f"{error.message}, so that host keeps its broker, keys and data")
    files = _deleted_files(run, found, actions, delete_data=delete_data)
    if dry_run:
        steps = [(each.server.name, each.description, _FILES[each.stage]) for each in actions]
        removed_files.show_plan(run, steps, files)
        return
    if actions:
        _confirm(run, found, actions, files, delete_data=delete_data)
        with servers.locked(each.remote for each in found.servers):
            # A resumed run cannot ask the cluster for its hosts.
            if found.cluster and not (names and inventory.load(run, found.cluster).hosts):
                clients = [each.configured[1] for each in found.servers if each.configured[1]]
                inventory.record_all(run, found.cluster, found.remotes, ssh_config, clients)
            inventory.record_progress(run, found.cluster, found.vacated)
            errors |= _perform(stages, actions)
    is_whole = _record_cleaned(run, found, errors) if delete_data else False
    if errors:
        raise incomplete(errors)
    _finish(run, stages, found, delete_data=delete_data, is_whole=is_whole)


def _deleted_files(
    run: Run, found: ClusterHosts, actions: Sequence[_Action], *, delete_data: bool
) -> list[str]:
    """Return the plan's lines for what is deleted outside the data directories."""
    lines = [
        removed_files.sentence(
            server.name, [path for each in actions if each.server is server for path in _FILES[each.stage]]
        )
        for server in found.servers
    ]
    if delete_data and found.cluster and found.servers:
        lines += [
            f"this machine: deletes {each.directory} and the profile that uses it, once all hosts are clean"
            for each in saved_addresses.journals(begin.directory_of(run), found.cluster)
        ]
    return lines


def _record_cleaned(run: Run, found: ClusterHosts, failed: Collection[str]) -> bool:
    """Record the hosts whose data is gone, so that they are free for a new cluster. Return whether all are."""
    known = inventory.load(run, found.cluster)
    if not found.cluster or not (found.servers or (found.vacated and known.is_removing)):
        return False
    done = {each.name: each.address for each in found.servers if each.name not in failed}
    cleaned = [*done.values(), *(address for address, name in known.hosts.items() if (name or LOCAL) in done)]
    return not inventory.record_progress(run, found.cluster, [*cleaned, *found.vacated]).pending


def _actions(run: Run, server: Server, *, delete_data: bool) -> list[_Action]:
    if server.unmounted and server.config is not None and not server.is_member:
        raise OperationFailed(
            f"{server.unmounted} is not mounted on {server.name}, so its keys and data cannot be reached",
            hint=shell_fix(
                f"run {{}} there; if that disk is gone, correct {FSTAB}", f"mount {server.unmounted}"
            ),
        )
    program = server.installed_program or server.service_program or ""
    host, is_configured = HostSetup(server, program), server.config is not None
    if delete_data and is_configured:
        servers.require_own_data(server)
        removed_files.warn_of_mounts(run, server)

    def warn(text: str) -> None:
        run.out.warning(f"{server.name}: {text}")

    def remove_service() -> None:
        host.remove_agent()
        host.remove_service()

    def revert() -> None:
        try:
            host.revert_tuning()
        except OperationFailed as error:  # for example, a value that something else has changed since
            warn(
                f"not all tuning was reverted: {error.message}; to see the rest, copy rpk there and run rpk redpanda tune status"
            )

    planned: list[tuple[str, Callable[[], object], object]] = [
        (
            SERVICE,
            remove_service,
            server.service_program or (is_configured and (program or not server.was_removed)),
        ),
        (TUNING, revert, program),
        # Without redpanda.yaml, the directory is not known to be a broker's.
        (DATA, host.delete_data, delete_data and is_configured),
        (PROGRAMS, partial(installed_programs.remove, server.remote, warn), True),
    ]
    return [_Action(server, stage, perform) for stage, perform, is_needed in planned if is_needed]


def _confirm(
    run: Run, found: ClusterHosts, actions: Sequence[_Action], files: Sequence[str], *, delete_data: bool
) -> None:
    for server in found.servers:
        run.out.notice(
            f"{server.name}: {'; '.join(each.description for each in actions if each.server is server)}"
        )
    for line in files:
        run.out.notice(line)
    cluster = f"cluster {found.cluster}" if found.cluster else "rpk"
    outcome = "delete all its data" if delete_data else "keep its data"
    if not run.out.confirm(f"Remove {cluster} from {counted(len(found.servers), 'host')}, and {outcome}?"):
        raise OperationFailed("nothing was changed", name="CANCELED")


def _perform(stages: Stages, actions: Sequence[_Action]) -> dict[str, RpkError]:
    """Run each stage on all hosts at once. A host that fails skips its later stages, and holds up no other."""
    failed: dict[str, RpkError] = {}
    for stage in (SERVICE, TUNING, DATA, PROGRAMS):
        due = {
            each.server.name: each
            for each in actions
            if each.stage == stage and each.server.name not in failed
        }
        if due:
            results = stages.do(stage, partial(_perform_together, due))
            failed |= {name: result for name, result in results.items() if isinstance(result, RpkError)}
    return failed


def _perform_together(due: dict[str, _Action]) -> dict[str, object]:
    return fan_out(due, lambda name: due[name].perform())


def _incomplete(
    run: Run,
    found: ClusterHosts,
    ssh_config: str | None,
    errors: Mapping[str, RpkError],
    *,
    delete_data: bool,
) -> RpkError:
    first, *others = errors.values()
    for error in others:
        run.out.warning(error.message)
    # The same command would select a cluster that is deployed in the meantime.
    config = ssh_config or inventory.load(run, found.cluster).ssh_config
    command = recorded_clusters.removal_command(run, errors, config, delete_data=delete_data)
    resume = f"finish the removal with {command}; erase the disk of a host that is gone for good"
    first.hint = f"{first.hint}; then {resume}" if first.hint else resume
    first.commands = (*first.commands, command)
    return first


def _finish(run: Run, stages: Stages, found: ClusterHosts, *, delete_data: bool, is_whole: bool) -> None:
    """Forget a cluster that has no data left. Otherwise this machine keeps the only copy of its password."""
    lines = []
    if is_whole:
        lines += [f"Deleted profile {name}." for name in saved_addresses.forget(run, found.cluster)]
        inventory.mark_removed(run, found.cluster)
    elif delete_data and found.servers and (left := inventory.load(run, found.cluster)).pending:
        names = [name or LOCAL for name in left.pending.values()]
        command = recorded_clusters.removal_command(run, names, left.ssh_config, delete_data=True)
        run.out.warning(f"other hosts may still have the cluster's data; finish the removal with {command}")
    elif not delete_data:
        kept = [each for each in found.servers if each.is_member]
        lines += [f"The data of {each.name} is still in {each.data_directory}." for each in kept]
        if kept:
            lines.append("To deploy these hosts again, first run the same command with --delete-data.")
    sentence = "The cluster was removed." if found.servers else "The cluster was already removed."
    brokers = sorted(node for each in found.servers if not each.was_removed for node in each.node_ids)
    data = {"brokers": brokers, "cleaned": True, "stages": stages.as_json()}
    run.out.document({"ok": True, "message": sentence, **data}, Text(sentence, *lines))
