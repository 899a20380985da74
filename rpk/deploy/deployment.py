"""Executes the plan of a deployment in stages."""

import secrets
from collections.abc import Callable, Sequence
from contextlib import suppress
from uuid import uuid4

from engine.security.authority import new_authority
from engine.security.founding import AUTHORITY_VARIABLE, UUID_VARIABLE, decode_authority, encode_authority
from rpk.config.passwords import new_password
from rpk.config.run import Run
from rpk.deploy import (
    host_config,
    host_logins,
    inventory,
    preflight,
    readiness,
    release,
    rolling,
    servers,
    start_check,
)
from rpk.deploy.addresses import has_lost_address
from rpk.deploy.cluster_setup import ClusterSetup
from rpk.deploy.host_setup import HostSetup, wait_active
from rpk.deploy.options import Options
from rpk.deploy.plan import ADMINISTRATOR, REPLICAS, Plan, first_properties, make_plan
from rpk.deploy.release import Release
from rpk.deploy.servers import FIRST_USER_VARIABLE, Server, run_on_all
from rpk.deploy.stages import Stages, Step
from rpk.out.errors import OperationFailed, RpkError
from rpk.redpanda.service_unit import JOIN_TOKEN_VARIABLE
from rpk.system.remote import Remote

FIRST_MECHANISM = "SCRAM-SHA-512"
"""The SCRAM mechanism of the administrator's initial password. The password that replaces it is created under
the other mechanism, so the administrator ends up with SCRAM-SHA-256.
"""


def checked_plan(
    run: Run, stages: Stages, hosts: Sequence[Remote], chosen: Release, options: Options
) -> Plan:
    """Inspect the hosts and their network without changing them, print the warnings, and return the plan."""
    inspected = stages.do("reach the servers", lambda: servers.inspect_all(hosts, options.data_directory))
    plan = make_plan(servers.with_lookups(inspected, options.public_addresses), chosen, options)
    for warning in (
        *plan.warnings,
        *stages.do("check the network", lambda: preflight.check(plan, chosen, options)),
    ):
        run.out.warning(warning)
    return plan


class Deployment:
    """One run of a plan. `chosen` is the rpk release to install."""

    def __init__(
        self,
        run: Run,
        stages: Stages,
        plan: Plan,
        chosen: Release,
        options: Options,
        ssh_config: str | None = None,
    ) -> None:
        self._run, self._stages, self._release, self._options = run, stages, chosen, options
        self._ssh_config = ssh_config
        self.plan = plan
        self._first_user = plan.first_user if plan.members else ""
        self._uuid, self._authority = plan.first_authority if plan.members else ("", "")
        self._join_secret = plan.join_secret
        if not plan.members and not options.is_open:
            # Brokers of an interrupted run may form the cluster at any moment, so its choices stay valid.
            self._first_user = plan.first_user or f"{ADMINISTRATOR}:{new_password()}:{FIRST_MECHANISM}"
            self._uuid = plan.first_authority[0] or str(uuid4())
            self._authority = plan.first_authority[1] or encode_authority(
                new_authority(f"rpk CA {self._uuid}")
            )
            self._join_secret = self._join_secret or secrets.token_hex(32)
        self.cluster = self._cluster_at([*plan.members, *plan.creating])
        self.changed = bool(
            plan.creating or plan.joining or plan.stopped or plan.missing_seeds or plan.moving
        )
        self.not_tuned: list[str] = []
        self.replaced: list[int] = []
        self.restoring: list[int] = []
        """The replaced brokers whose replicas are still being restored."""

    def _cluster_at(self, hosts: Sequence[Server]) -> ClusterSetup:
        return ClusterSetup(self._run, [server.client_address for server in hosts], self.plan.cluster)

    def execute(self) -> None:
        """Run all stages."""
        plan = self.plan
        steps: list[Step] = []
        if waiting := [each for each in (*plan.creating, *plan.joining) if each.has_process]:
            steps.append(("stop empty brokers", lambda: self._run_on_hosts(waiting, HostSetup.stop)))
        if plan.moving:
            steps.append(("change addresses", self._move))
        if starting := [*plan.creating, *([] if plan.moving else plan.stopped)]:
            steps += self._setup_steps(starting)
        if self._first_user or not (self._options.is_open or plan.joining or plan.moving):
            steps.append(("require TLS and logins", self._secure))
        else:
            steps.append(("connect to the cluster", self._connect))
        if plan.joining:
            steps += self._setup_steps(plan.joining)
        if plan.missing_seeds and not plan.moving:
            steps.append(("update the seed servers", self._add_seeds))
        if plan.members and self._options.replaces_disks:
            steps.append(("remove replaced brokers", self._remove_replaced))
        steps.append(("reach every shard", self._finish))
        replicas = REPLICAS if len(plan.hosts) >= REPLICAS else 1
        steps.append(("write a record and read it", lambda: self.cluster.verify(replicas)))
        self._stages.do_all("bootstrap", steps)

    def _host(self, server: Server) -> HostSetup:
        return HostSetup(server, server.program(self._release))

    def _run_on_hosts(self, hosts: Sequence[Server], act: Callable[[HostSetup], object]) -> None:
        run_on_all(map(self._host, hosts), act)

    def _run_with_warnings(
        self, hosts: Sequence[Server], act: Callable[[HostSetup, Callable[[str], object]], object]
    ) -> None:
        """Run `act` on the hosts, and print each warning once, with the hosts that gave it."""
        warnings: dict[str, list[str]] = {server.name: [] for server in hosts}
        try:
            self._run_on_hosts(hosts, lambda host: act(host, warnings[host.server.name].append))
        finally:
            for text in dict.fromkeys(text for texts in warnings.values() for text in texts):
                names = (name for name, texts in warnings.items() if text in texts)
                self._run.out.warning(f"{', '.join(names)}: {text}")

    def _wait_active(self, hosts: Sequence[Server]) -> None:
        wait_active([self._host(server) for server in hosts], self._run.out.warning)

    def _setup_steps(self, hosts: Sequence[Server]) -> list[Step]:
        steps: list[Step] = []
        if lacking := [server for server in hosts if not server.has(self._release)]:
            steps.append(("copy rpk", lambda: run_on_all(lacking, self._install)))
        if empty := [server for server in hosts if not server.is_member]:
            steps.append(("write redpanda.yaml", lambda: self._run_on_hosts(empty, self._configure)))
        return [
            *steps,
            ("tune", lambda: self._run_with_warnings(hosts, self._tune)),
            ("check", lambda: self._run_with_warnings(hosts, HostSetup.check)),
            ("start the brokers", lambda: self._start(hosts)),
        ]

    def _install(self, server: Server) -> None:
        release.install(server.remote, self._release, server.program(self._release))

    def _configure(self, host: HostSetup) -> None:
        changes = host_config.changes(host.server, self.plan.seeds, self._options)
        host.configure(changes, self._join_secret)
        if changes and host.server.config is not None:
            self._run.out.notice(f"{host.server.name}: kept {servers.CONFIG}, and set {', '.join(changes)}")
        if self.plan.creating:
            host.write_first_properties(first_properties(host.server, self._options))

    def _tune(self, host: HostSetup, warn: Callable[[str], object]) -> None:
        if reason := host.tune(warn):
            self.not_tuned.append(host.server.name)
            self._run.out.warning(f"not tuned: {reason}")

    def _start(self, hosts: Sequence[Server]) -> None:
        is_joining = hosts is self.plan.joining
        variables = {server.address: self._first_start(is_joining=is_joining) for server in hosts}
        self._run_on_hosts(hosts, lambda host: host.start(variables[host.server.address]))
        self._wait_active(hosts)
        if is_joining:
            self.cluster.add_hosts([server.client_address for server in hosts])

    def _first_start(self, *, is_joining: bool) -> dict[str, str]:
        if is_joining:
            return (
                {JOIN_TOKEN_VARIABLE: self.cluster.join_token(self.plan.seeds)}
                if self.cluster.is_secured
                else {}
            )
        values = {
            FIRST_USER_VARIABLE: self._first_user,
            UUID_VARIABLE: self._uuid,
            AUTHORITY_VARIABLE: self._authority,
        }
        return {name: value for name, value in values.items() if value}

    def _move(self) -> None:
        """Move hosts that are out of service together, and then the others one at a time."""
        plan = self.plan
        start_check.require_for_move(self._run, plan.moving)
        # A host's own file is changed last, because only it tells a resumed run the old addresses.
        addresses, old = [each.address for each in plan.hosts], {each.configured[0] for each in plan.moving}
        self._run_on_hosts(plan.members, lambda host: host.update_seeds(addresses, old))
        self.cluster.rename_hosts({each.configured[1]: each.client_address for each in plan.moving})
        serving = [each for each in plan.moving if each.is_running and not has_lost_address(each)]
        settled = [each for each in plan.members if each not in serving]
        self._run_on_hosts([each for each in plan.moving if each in settled], HostSetup.change_addresses)
        self._run_on_hosts(plan.stopped, lambda host: host.start({}))
        self._wait_active(settled)
        for server in serving:
            if settled and not self._first_user:
                others = self._cluster_at(settled)
                others.connect()
                rolling.prepare(others.run, readiness.HEALTHY_S)
            self._host(server).change_addresses()
            self._wait_active([server])
            settled.append(server)

    def _secure(self) -> None:
        # Checked over ssh, so that nobody on the network can make this command fall back to plaintext.
        authority = decode_authority(self._authority) if self._authority else None
        if authority and self._host(self.plan.hosts[0]).has_authority(authority.certificate):
            self.cluster.trust(self._uuid, authority)
        self.cluster.connect(self._first_user)
        self.changed |= self.cluster.secure(self._first_user)

    def _connect(self) -> None:
        self.cluster.connect()
        if self._options.is_open and self.cluster.is_secured:
            self._run.out.warning(
                "--open has no effect: the cluster requires TLS and authentication; to open it, run rpk security disable"
            )
        if not self.plan.joining:
            return
        if not self.cluster.is_secured and not self._options.is_open:
            raise OperationFailed(
                "the existing cluster does not require TLS",
                hint="pass --open to add hosts to it as it is, or run rpk security enable first",
            )
        self.cluster.require_controller()

    def _add_seeds(self) -> None:
        run_on_all(self.plan.missing_seeds, lambda each: self._host(each[0]).update_seeds(each[1]))

    def _remove_replaced(self) -> None:
        self.replaced = self.cluster.replaced_brokers()
        if self.replaced:
            self.changed = True
            self.restoring = self.cluster.decommission(self.replaced)

    def _finish(self) -> None:
        hosts = self.plan.hosts
        new = [each for each in hosts if each.is_unfinished or not each.is_running]
        self.cluster.add_hosts([each.client_address for each in new])
        inventory.record(self._run, self.cluster.uuid(), (each.remote for each in hosts), self._ssh_config)
        self._run_on_hosts(new, HostSetup.forget_first_start)
        try:
            if not self.restoring:
                readiness.require_healthy(self.cluster.run, [each.address for each in hosts])
            readiness.reach_shards(self.cluster.run)
        except RpkError:
            # The remedy may be another command, such as the removal of a dead host, which gives no logins.
            with suppress(RpkError):
                host_logins.provide(self.cluster.run, hosts)
            raise
        host_logins.provide(self.cluster.run, hosts)
