"""The steps of `rpk cluster bootstrap` that use the cluster's APIs rather than a host's shell."""

import copy
import subprocess
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any

from engine.security.authority import CertifiedKey
from rpk.client import admin
from rpk.client.admin import AdminClient
from rpk.client.deadline import Deadline
from rpk.client.kafka import client as kafka
from rpk.client.kafka.errors import TOPIC_ALREADY_EXISTS
from rpk.client.kafka.topics import NewTopic
from rpk.client.members import reachable_hosts
from rpk.client.retries import retry
from rpk.config.endpoints import join_host_port
from rpk.config.keys import KEYS
from rpk.config.run import Run
from rpk.config.settings import Settings, split_address
from rpk.deploy import saved_addresses
from rpk.out.errors import AuthError, NotFound, OperationFailed, RpkError, TransientError
from rpk.redpanda.ports import ADMIN_PORT, KAFKA_PORT, RPC_PORT
from rpk.security.enable import check_clients
from rpk.security.rollout import begin, journal, plan
from rpk.security.rollout.access import RolloutClients, with_values
from rpk.security.rollout.certificates import save_authority
from rpk.security.rollout.logins import adopt_initial_authentication
from rpk.security.rotate_password import rotate
from rpk.system.polling import wait_until
from rpk.system.program import program

TEST_TOPIC = "rpk-bootstrap-proof"
TEST_VALUE = "it works"
COMMAND_S = 120.0
SETTLE_S = 30.0
"""The time for a new or restarted cluster to elect a controller and apply its first user and properties."""
DECOMMISSION_S = 60.0
"""How long the command waits for a replaced broker's replicas to be restored; the cluster continues after that."""
TOKEN_VALID_S = 1800
POLL_S = 0.2
_NEEDS_TLS = "PLAINTEXT_TO_TLS"


class ClusterSetup:
    """Connects to the cluster on the given hosts, whichever cluster the user's profile and variables select."""

    def __init__(self, run: Run, addresses: Sequence[str], cluster: str = "") -> None:
        """`addresses` are the client addresses of hosts with running brokers; `cluster` is their UUID, if known."""
        self._cluster = cluster
        self._user_run = run
        self._addresses = addresses
        self.run = _isolated(run)
        """A run with the settings of this cluster, once `connect` has succeeded."""
        self._anonymous = with_values(self.run.settings, _endpoints(addresses))
        self.run.settings = self._anonymous
        self._directory = begin.directory_of(self.run)
        self.profile: str | None = None
        """The profile that has the credentials; None if the cluster needs none."""

    @property
    def is_secured(self) -> bool:
        """Whether the connection uses TLS."""
        return self.run.settings.admin_tls is not None

    def trust(self, cluster: str, authority: CertifiedKey) -> None:
        """Save the CA with which a new cluster was started, and connect only with TLS from now on."""
        new = journal.load(self._directory, cluster)
        save_authority(new, authority)
        self._anonymous = with_values(self._anonymous, _tls_values(new.ca_file))

    def connect(self, first_user: str = "") -> None:
        """Find credentials that work: a journal of `rpk security enable`, the user's settings, or `first_user`."""
        candidates = [self._anonymous]
        if first_user:
            name, password, mechanism = first_user.split(":")
            login = {"user": name, "pass": password, "sasl.mechanism": mechanism}
            # A journal has the current password, which may no longer be the first.
            if not any(each.steps for each in saved_addresses.journals(self._directory, self._cluster)):
                candidates = [with_values(self._anonymous, login)]
        elif own := self._own_settings():
            candidates.insert(0, own)
        # A new cluster's brokers may be ready just before its first user is.
        expected = (TransientError, AuthError) if first_user else (TransientError,)
        self._access = _retry(lambda: self._find(candidates), expected)
        self._use(self._access)

    def _own_settings(self, *other_hosts: str) -> Settings | None:
        """Return the user's settings if they name one of the hosts."""
        with suppress(RpkError):  # a broken profile must not prevent a deployment
            settings = self._user_run.settings
            if {split_address(each)[0].strip("[]") for each in settings.admin_addresses} & {
                *self._addresses,
                *other_hosts,
            }:
                return with_values(settings, _endpoints(self._addresses))
        return None

    def _find(self, candidates: Sequence[Settings]) -> RolloutClients:
        errors = []
        for settings in candidates:
            self.run.settings = settings
            try:
                access = begin.find(self.run, self._directory, self._cluster)
                # The journal lists only the brokers of the time when it was written, and those may be down.
                client = access.cluster(settings.admin_addresses) if access.journal.steps else self._admin()
                client.security.users()  # the cluster's UUID may be readable without credentials
            except RpkError as error:
                errors.append(error)
            else:
                return access
        raise _best_explanation(errors)

    def _use(self, access: RolloutClients) -> None:
        if access.journal.steps:
            self.run.settings = with_values(access.settings, _endpoints(self._addresses))
            if access.has_own_tls:
                self.run.settings = with_values(self.run.settings, _tls_values(access.journal.ca_file))
            self.profile = access.journal.data["profile"]
        elif self.run.settings.sasl is not None:
            self.profile = self.run.settings.profile or None

    def _admin(self) -> AdminClient:
        return admin.connect(self.run)

    def uuid(self) -> str:
        """Return the cluster's UUID."""
        return self._access.journal.cluster

    def secure(self, first_user: str) -> bool:
        """Require TLS and authentication as `rpk security enable` does, and return whether anything changed.

        A cluster that was created with `first_user` already requires authentication. That password stays in the brokers'
        environment, and an earlier release receives it without TLS, so it is replaced.
        """
        if self.is_secured and not self._access.journal.steps and not first_user:
            return False
        with journal.locked(self._directory):
            access = self._access
            data = access.journal.data
            # Finished journals are not examined further: a broker that is about to be replaced is unreachable.
            is_complete = plan.is_complete(access)
            if not is_complete:
                _retry(lambda: self._discover_brokers(access), (TransientError, AuthError))
                if first_user and not access.journal.steps:
                    if self.is_secured:
                        begin.adopt_initial_tls(access)
                    adopt_initial_authentication(access)
                access.journal.save()
                plan.apply_steps(
                    access, lambda: check_clients(self.run, access, 0, force=False), self.run.debug
                )
            if first_user and ("next" in data or f":{data['password']}:" in first_user):
                rotate(access)
                access.on_all(lambda node: access.verify_login(node, login_required=True))
        self._use(access)
        return not is_complete or bool(first_user)

    def _discover_brokers(self, access: RolloutClients) -> None:
        """Record every shard in the journal. Without TLS, the client sends a password only to listed addresses."""
        if not access.journal.steps:
            brokers = self._admin().brokers.all()
            hosts = reachable_hosts(brokers, _with_port(self._addresses, ADMIN_PORT))
            shards = [
                join_host_port(host, ADMIN_PORT + broker["internal_rpc_port"] - RPC_PORT)
                for broker in brokers
                if (host := hosts[broker["node_id"]]) in self._addresses
            ]
            if len(shards) < len(self._addresses):
                raise TransientError(
                    "the cluster does not list a broker at each host's address",
                    hint="compare --hosts with advertised_rpc_api in each redpanda.yaml",
                )
            self.run.settings = with_values(self.run.settings, {"admin.hosts": ",".join(shards)})
        begin.inspect_cluster(access, None)

    def require_controller(self) -> None:
        """Raise OperationFailed unless the cluster can accept new brokers."""

        def check() -> None:
            if self._admin().cluster.health()["controller_id"] < 0:
                raise TransientError("the cluster has no controller")

        try:
            _retry(check, (TransientError,))
        except TransientError as error:
            raise OperationFailed(
                "the cluster cannot accept new brokers",
                cause=error.message,
                hint="start the other brokers; if a majority of them lost their data, see docs/disaster-recovery.md",
            ) from error

    def join_token(self, seeds: Sequence[str]) -> str:
        """Return a token that admits one host through the hosts `seeds`."""
        addresses = _with_port(seeds, ADMIN_PORT)
        return str(self._admin().security.create_join_token(TOKEN_VALID_S, addresses)["token"])

    def add_hosts(self, addresses: Sequence[str]) -> None:
        """Use hosts that have joined from now on, and add them to the profile."""
        self._addresses = list(dict.fromkeys((*self._addresses, *addresses)))
        self.run.settings = with_values(self.run.settings, _endpoints(self._addresses))
        if self.profile:
            saved_addresses.add(self.run, self.profile, addresses)

    def rename_hosts(self, hosts: Mapping[str, str]) -> None:
        """Replace old client addresses by new ones in this machine's files."""
        own = self._own_settings(*hosts)
        saved_addresses.replace(self.run, self._cluster, hosts, own.profile if own else "")
        if own:
            self._user_run.settings = own

    def replaced_brokers(self) -> list[int]:
        """Return the brokers whose host now runs with a different data directory."""
        client = self._admin()
        configs = client.brokers.node_configs().values()
        running = [int(config["node_id"]) for config in configs if not isinstance(config, RpkError)]

        def listed() -> list[Mapping[str, Any]]:
            brokers: list[Mapping[str, Any]] = [*self._admin().brokers.all()]
            if missing := set(running) - {broker["node_id"] for broker in brokers}:
                raise TransientError(f"broker {min(missing)} is running, but the cluster does not list it")
            return brokers

        return superseded(_retry(listed, (TransientError,)), running)

    def decommission(self, node_ids: Sequence[int]) -> list[int]:
        """Decommission brokers, and return those whose replicas are still being restored after `DECOMMISSION_S`."""
        for broker in self._admin().brokers.all():
            if broker["node_id"] in node_ids and broker["membership_status"] == "active":
                self._admin().brokers.decommission(broker["node_id"])
        if wait_until(lambda: all(map(self._is_removed, node_ids)), DECOMMISSION_S, POLL_S):
            return []
        return [node for node in node_ids if not self._is_removed(node)]

    def _is_removed(self, node_id: int) -> bool:
        try:
            return bool(self._admin().brokers.decommission_status(node_id)["finished"])
        except NotFound:
            return True

    def verify(self, replicas: int) -> None:
        """Produce and consume a test record as the user would, then delete its topic, even one left by an earlier run."""
        with kafka.connect(self.run) as client:
            (created,) = client.topics.create([NewTopic(TEST_TOPIC, replicas=replicas)])
        if created.error is not None and created.error.code != TOPIC_ALREADY_EXISTS:
            raise OperationFailed(
                f"cannot create the test topic {TEST_TOPIC}",
                cause=created.error.message,
                hint=created.error.hint,
            )
        self._rpk("topic", "produce", TEST_TOPIC, stdin=f"{TEST_VALUE}\n")
        consumed = self._rpk("topic", "consume", TEST_TOPIC, "-n", "1", "-f", "%v")
        with kafka.connect(self.run) as client:
            if error := client.topics.delete([TEST_TOPIC])[TEST_TOPIC]:
                raise OperationFailed(
                    f"cannot delete the test topic {TEST_TOPIC}", cause=error.message, hint=error.hint
                )
        if consumed != TEST_VALUE:
            raise OperationFailed(
                "the consumed test record differs from the produced one", cause=repr(consumed)
            )

    def _rpk(self, *arguments: str, stdin: str = "") -> str:
        """Run an rpk command against the cluster and return its stdout; raise if it fails."""
        settings, name = self.run.settings, f"rpk {' '.join(arguments[:2])}"
        variables = {
            key.variable: settings.text(key.name) for key in KEYS if not settings.is_default(key.name)
        }
        try:
            done = subprocess.run(
                [*program(self.run.environment), *arguments, "--ignore-profile", "--no-input"],
                input=stdin,
                capture_output=True,
                text=True,
                timeout=COMMAND_S,
                check=False,
                env={**self.run.environment, **variables},
            )
        except subprocess.TimeoutExpired as error:
            raise TransientError(f"{name} timed out after {COMMAND_S:g} s") from error
        if done.returncode:
            lines = [line for line in done.stderr.splitlines() if line]
            raise OperationFailed(f"{name} failed", cause="; ".join(lines[-3:]))
        return done.stdout


def _best_explanation(errors: Sequence[RpkError]) -> RpkError:
    """Return the error to report when no settings work. The last ones tried have neither TLS nor a login."""
    error = max(errors, key=lambda each: (isinstance(each, TransientError), each.name != _NEEDS_TLS))
    if error.name == _NEEDS_TLS:
        error.message = (
            "the cluster requires TLS and a login, and this machine has no credentials that it accepts"
        )
        error.cause = None
    if not isinstance(error, TransientError):
        error.hint = (
            "select this cluster's profile with --profile NAME, or correct its password; for a new login, run "
            "rpk security user create NAME --superuser --profile-file FILE as root on a host"
        )
    return error


def superseded(brokers: Sequence[Mapping[str, Any]], running: Sequence[int]) -> list[int]:
    """Return the brokers that cannot run again, because a running broker has taken their host's RPC address and port.

    `running` are the first shards of their hosts. The other shards of a superseded host are superseded too.
    """

    def endpoint(broker: Mapping[str, Any]) -> tuple[str, int]:
        return broker["internal_rpc_address"], broker["internal_rpc_port"]

    def host(broker: Mapping[str, Any]) -> object:
        return (broker.get("shard") or {}).get("host_id", broker["node_id"])

    current = [broker for broker in brokers if broker["node_id"] in running]
    taken = {endpoint(broker) for broker in current}
    hosts = {host(broker) for broker in brokers if endpoint(broker) in taken} - {
        host(each) for each in current
    }
    return sorted(broker["node_id"] for broker in brokers if host(broker) in hosts)


def _isolated(run: Run) -> Run:
    """Return a run that ignores the connection settings in flags, variables and profiles."""
    options = copy.copy(run.options)
    options.overrides, options.legacy, options.profile, options.ignore_profile = [], [], None, True
    ignored = {"RPK_PROFILE", *(name for key in KEYS for name in (key.variable, *key.legacy))}
    isolated = Run(options, {name: value for name, value in run.environment.items() if name not in ignored})
    isolated.out = run.out
    return isolated


def _endpoints(addresses: Sequence[str]) -> dict[str, str]:
    return {
        "brokers": ",".join(_with_port(addresses, KAFKA_PORT)),
        "admin.hosts": ",".join(_with_port(addresses, ADMIN_PORT)),
    }


def _with_port(addresses: Sequence[str], port: int) -> list[str]:
    return [join_host_port(each, port) for each in addresses]


def _tls_values(ca_file: str) -> dict[str, str]:
    prefixes = ("tls.", "admin.tls.", "registry.tls.")
    return {
        f"{prefix}{key}": value
        for prefix in prefixes
        for key, value in (("enabled", "true"), ("ca", ca_file))
    }


def _retry[T](attempt: Callable[[], T], expected: tuple[type[RpkError], ...]) -> T:
    """Repeat `attempt` for up to `SETTLE_S` while it raises an error that a starting cluster is expected to cause."""
    return retry(
        attempt,
        "waiting for the cluster",
        Deadline(SETTLE_S),
        should_retry=lambda error: isinstance(error, expected),
    )
