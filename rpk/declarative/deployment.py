"""The `deployment` section of a cluster file: creates, grows and upgrades the cluster through `rpk.deploy`.

It never removes a host, replaces a disk or changes an address.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from rpk.client.fan_out import fan_out
from rpk.config import cluster_file
from rpk.config.run import Run
from rpk.declarative import releases
from rpk.declarative.state import HOSTS
from rpk.declarative.steps import CREATE, UPDATE, Change, Step
from rpk.deploy import preflight, privileges, rolling, servers, upgrade
from rpk.deploy.cluster_setup import ClusterSetup
from rpk.deploy.deployment import Deployment
from rpk.deploy.options import Options
from rpk.deploy.plan import Plan, make_plan
from rpk.deploy.release import Release, open_release
from rpk.deploy.report import host_row
from rpk.deploy.servers import Server
from rpk.deploy.stages import Stages
from rpk.out.errors import OperationFailed, RpkError
from rpk.redpanda.config_bootstrap import check_address
from rpk.system.remote import remotes

_KEY = "deployment.release.file:"


class HostPlan:
    """The differences between the section and its hosts. The constructor changes nothing, and raises RpkError."""

    def __init__(
        self,
        run: Run,
        section: cluster_file.Deployment,
        cluster_id: str,
        ssh_config: str | None,
        ca_file: str = "",
    ) -> None:
        """`cluster_id`, unless empty, is the cluster that the hosts must belong to."""
        self._run, self._section, self._ssh_config, self._ca_file = run, section, ssh_config, ca_file
        self._expected = cluster_id.removeprefix("redpanda.").replace("-", "")
        self._hosts = remotes([f"{each.name}={each.address}" for each in section.hosts], ssh_config)
        self._options = Options(
            is_open=section.open,
            shards=section.shards,
            data_directory=section.data_directory or None,
            racks={each.name: each.rack for each in section.hosts if each.rack},
            public_addresses={
                each.name: check_address(each.public_address, "public_address")
                for each in section.hosts
                if each.public_address
            },
            replaces_disks=False,
        )
        self.cluster: Run | None = None
        """A run with the cluster's settings; None until the cluster exists."""
        self.steps: list[Step] = []
        self.notes: list[str] = []
        self.error: RpkError | None = None
        """Why the hosts cannot be changed. The other sections do not wait for that."""
        try:
            privileges.authenticate(run, self._hosts)
            inspected = self._inspect()
            with open_release(run, releases.fetch(run, section.release, ca_file), _KEY) as release:
                plan = self._plan(inspected, release)
                steps = list(self._steps(plan, release))
            self.notes += [*plan.warnings, *(preflight.check(plan, release, self._options) if steps else ())]
            self.steps = steps
        except RpkError as error:
            if self.cluster is None:
                raise
            self.error = error

    def _inspect(self) -> list[Server]:
        """Connect to the cluster through the hosts that respond, and then raise the error of any other."""
        addresses, directory = [each.address for each in self._hosts], self._options.data_directory
        results = fan_out(
            self._hosts, lambda host: servers.inspect_data(servers.inspect(host, addresses), directory)
        )
        inspected = [each for each in results.values() if isinstance(each, Server)]
        clusters = {each.cluster for each in inspected if each.cluster}
        errors = [each for each in results.values() if isinstance(each, RpkError)]
        if len(clusters) > 1 or (
            self._expected and clusters != {self._expected} and (clusters or not errors)
        ):
            raise OperationFailed(
                "the hosts of the deployment section do not have the expected cluster",
                cause=f"expected {self._expected or 'one'}, found {', '.join(sorted(clusters)) or 'none'}",
                hint="check the hosts and cluster_id; docs/agent.md explains how to let an agent start over",
                name="OTHER_CLUSTER",
            )
        if clusters and not any(each.first_user for each in inspected):
            members = sorted(
                (each for each in inspected if each.cluster), key=lambda each: not each.is_running
            )
            setup = ClusterSetup(self._run, [each.configured[1] for each in members], clusters.pop())
            setup.connect()
            self.cluster = setup.run
        if errors:
            raise errors[0]
        return inspected

    def _plan(self, inspected: Sequence[Server], release: Release) -> Plan:
        inspected = servers.with_lookups(inspected, self._options.public_addresses)
        plan = make_plan(inspected, release, replace(self._options, upgrades_first=self.cluster is not None))
        known = rolling.host_addresses(self.cluster) if self.cluster else {}
        for server in (*plan.creating, *plan.joining):
            if server.address in known or (server.service_program and not server.is_unfinished):
                raise OperationFailed(
                    f"{server.name} has lost its data, and a cluster file never replaces a disk",
                    hint="check the disk; to give up its data, run rpk cluster bootstrap with all hosts",
                    name="DATA_LOST",
                )
        self.notes = [
            f"the cluster's host {address} is not in the file; only rpk cluster remove-host {address} removes it"
            for address in known
            if all(server.address != address for server in plan.hosts)
        ]
        return plan

    def _steps(self, plan: Plan, release: Release) -> Iterator[Step]:
        for server in _outdated(plan, release):
            change = Change("release", upgrade.running_version(server) or None, release.version)
            yield Step(HOSTS, UPDATE, server.name, (change,))
        for server in plan.hosts:
            if server.is_unfinished or not server.is_member:
                row = {**host_row(server, self._options), "release": release.version}
                yield Step(
                    HOSTS,
                    CREATE,
                    row.pop("host"),
                    tuple(Change(key, None, text) for key, text in row.items()),
                )

    def apply(self) -> None:
        """Upgrade the members, and then deploy the other hosts. Raises RpkError."""
        run, stages = self._run, Stages(self._run)
        path = releases.fetch(run, self._section.release, self._ca_file)
        with open_release(run, path, _KEY) as release, servers.locked(self._hosts):
            plan = self._plan(self._inspect(), release)
            if not set(self._steps(plan, release)) <= set(self.steps):
                raise OperationFailed(
                    "the hosts have changed since the plan was made", hint="apply the file again"
                )
            if self.cluster and _outdated(plan, release):
                members = rolling.inspect_members(self.cluster, [each.remote for each in plan.members])
                upgrade.roll(
                    self.cluster,
                    stages,
                    [each for each in members if not upgrade.is_upgraded(each, release)],
                    release,
                )
                upgrade.update_packages(self.cluster, stages, members, release)
            if any(step.action == CREATE for step in self.steps):
                deployment = Deployment(run, stages, plan, release, self._options, self._ssh_config)
                deployment.execute()
                if self.cluster is None and deployment.cluster.profile:
                    run.out.notice(
                        f"profile {deployment.cluster.profile} has the credentials, and is now selected"
                    )
                self.cluster = deployment.cluster.run


def _outdated(plan: Plan, release: Release) -> list[Server]:
    return [
        each
        for each in plan.members
        if not (upgrade.is_upgraded(each, release) if each.is_running else each.has(release))
    ]
