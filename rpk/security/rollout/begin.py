"""Discovery of the cluster, its brokers and its journal, and checks of the preconditions for changing it."""

import os
import time
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from rpk.client import admin
from rpk.client.admin import AdminClient, Json
from rpk.client.fan_out import fan_out
from rpk.client.kafka.client import KafkaClient
from rpk.client.members import Member, members
from rpk.client.same_cluster import ADMIN, KAFKA, require_same_cluster
from rpk.config import rpk_yaml
from rpk.config.endpoints import join_host_port
from rpk.config.passwords import new_password
from rpk.config.run import Run
from rpk.config.settings import GSSAPI, Settings, split_address
from rpk.out.errors import ConfigError, NotFound, OperationFailed, RpkError, TransientError, UsageError
from rpk.security.rollout import journal as journals
from rpk.security.rollout.access import (
    ACCEPT_TLS,
    LOGIN,
    RolloutClients,
    admin_client,
    allowing_expired,
    is_security_setting,
)
from rpk.security.rollout.certificates import (
    BOTH,
    CreateAuthority,
    RequireRpcTls,
    completed_steps,
    set_listener_modes,
)
from rpk.security.rollout.journal import Journal
from rpk.security.rollout.plan import is_complete
from rpk.security.state import is_fully_secured, read_security_state, tls_of

CLOCK_SKEW_S_MAX = 1800.0
"""The maximum clock skew. Certificates are valid from an hour before their creation, by this host's clock."""


def directory_of(run: Run) -> str:
    """Return the journals' directory, next to the profile file. Raises ConfigError if that is a redpanda.yaml."""
    path = run.settings.path
    if rpk_yaml.load(path).is_node_file:
        raise ConfigError(f"{path} is a redpanda.yaml; profiles are stored in rpk.yaml", hint="omit --config")
    return os.path.join(os.path.dirname(os.path.abspath(path)), "security")


def find(run: Run, directory: str, expected: str = "") -> RolloutClients:
    """Return access to the cluster that the settings name, with its journal if it has one.

    This works for a secured cluster even with the old profile, because the journal has the credentials.
    expected: the cluster's UUID, if known. Its journal is then used even if the settings name only brokers
    that joined after it was written.
    """
    require_same_cluster(run, ADMIN, other_login=True)
    configured = set(run.settings.admin_addresses)
    for journal in journals.load_all(directory):
        known = {each["admin"] for each in journal.data.get("brokers", {}).values()}
        is_expected = bool(known) and journal.cluster.replace("-", "") == expected.replace("-", "")
        if is_expected or known & configured:
            _adopt_profile_password(run, journal)
            access = RolloutClients(run, journal)
            try:
                client = access.cluster(extra_addresses=run.settings.admin_addresses if is_expected else ())
                if client.cluster.uuid()["cluster_uuid"] == journal.cluster:
                    return _unless_stale(access)
            except RpkError as error:
                run.debug(f"{journal.directory}: {error.message}")
    with connect(run) as client:
        cluster = client.cluster.uuid()["cluster_uuid"]
    return _unless_stale(RolloutClients(run, journals.load(directory, cluster)))


def connect(run: Run) -> AdminClient:
    """Return a client with the run's own settings that accepts expired certificates, so that they can be replaced."""
    return admin_client(
        run, run.settings, run.settings.admin_addresses, allowing_expired(run.settings.admin_tls)
    )


def _unless_stale(access: RolloutClients) -> RolloutClients:
    """Return `access`, or one with an empty journal if the cluster accepts the run's settings but not the journal's.

    That happens after another administrator has changed the password, replaced the CA or disabled security.
    """
    run, journal = access.run, access.journal
    if not journal.is_done(LOGIN):
        return access
    _adopt_profile_password(run, journal)
    try:
        access.cluster(run.settings.admin_addresses).security.users()
    except RpkError as error:
        # An unfinished rollout whose broker lost its certificate can still be rolled back.
        if error.name == "TLS_TO_PLAINTEXT" and not is_complete(access):
            return access
        run.debug(f"{journal.directory}: {error.message}")
    else:
        return access
    try:
        with connect(run) as client:
            client.security.users()
    except RpkError:
        return access
    empty = Journal(journal.directory, journal.cluster)
    empty.replaces_stale = True
    return RolloutClients(run, empty)


def is_already_secured(run: Run, directory: str) -> bool:
    """Return whether the cluster already requires TLS, authentication and ACLs, and has no journal on this host."""
    if find(run, directory).journal.steps:
        return False
    with admin.connect(run) as client:
        state, brokers, _ = read_security_state(client)
    return is_fully_secured(state, brokers)


def find_secured(run: Run, directory: str) -> RolloutClients:
    """Like `find`, but raise NotFound unless the cluster was secured from this host."""
    access = find(run, directory)
    if not access.journal.is_done(LOGIN) or access.journal.is_recovered:
        raise NotFound(
            "rpk security enable has not secured this cluster from this host",
            cause=f"no current journal for this cluster in {directory}",
            hint="change a password with rpk security user update NAME; check certificates with rpk security status",
        )
    check_tls(access)
    update_members(access)
    return access


def _adopt_profile_password(run: Run, journal: Journal) -> None:
    """Prefer the profile's password, which may have been changed manually, such as after `rpk security reset-admin`."""
    sasl = run.settings.sasl
    if sasl is not None and sasl.user == journal.data["user"]:
        journal.data |= {"password": sasl.password, "mechanism": sasl.mechanism}


def inspect_cluster(access: RolloutClients, user: str | None) -> None:
    """Inspect the cluster and add what the steps need to the journal, without saving it. Raises `RpkError` if
    they cannot run.

    user: the name of the administrator to create; None for the default.
    """
    data = access.journal.data
    if "brokers" in data:
        if user not in (None, data["user"]):
            raise UsageError(f"the administrator is already {data['user']}", hint="omit --user")
        check_tls(access)
        update_members(access)
        _check_brokers(access.cluster(), access.nodes, lambda node: access.broker(node).security.clients())
        return
    run = access.run
    client = admin.connect(run)
    cluster_members = members(client)
    for member in cluster_members:
        if member.error is not None:
            raise member.error
    at = {member.node_id: member.address for member in cluster_members}
    _check_brokers(client, sorted(at), lambda node: client.security.clients(at[node]))
    record_settings(access)
    data["tls"] = _has_tls(client, cluster_members)
    _choose_user(client, access.journal, run, user)
    require_same_cluster(run, KAFKA)
    kafka = KafkaClient(run.settings, client.deadline, debug=run.debug, waiting=run.waiting)
    data["brokers"] = _addresses(at, kafka)


def record_settings(access: RolloutClients) -> None:
    """Record the run's settings in a new journal, and choose the name of its profile."""
    run = access.run
    access.journal.data |= {
        "settings": _security_settings(run.settings),
        "old_profile": run.settings.profile,
        "names": _hosts(run.settings),
        "profile": _unused_profile_name(run),
    }


def update_members(access: RolloutClients) -> None:
    """Update the journal with brokers that joined or left, without saving it. Raises `RpkError`."""
    data = access.journal.data
    known = data["brokers"]
    # Brokers that the journal does not know yet may be in the settings.
    client = access.cluster(extra_addresses=access.run.settings.admin_addresses)
    at = {}
    for member in members(client):
        node = str(member.node_id)
        if node not in known:
            if member.error is not None:
                raise member.error
            data["steps"] += (
                _steps_done_by_joining(member, tls_of(client, member.address)) if data["tls"] else []
            )
        at[member.node_id] = member.address or known[node]["admin"]
    # The journal's Kafka addresses are enough unless all its hosts have left or moved.
    is_outdated = {each["admin"] for each in known.values()}.isdisjoint(at.values())
    try:
        data["brokers"] = _addresses(at, access.kafka(access.run.settings.brokers if is_outdated else ()))
    except RpkError as error:  # for example, with expired certificates that are about to be replaced
        access.run.debug(f"cannot get broker addresses from the Kafka API: {error.message}")
        data["brokers"] = {}
        for node_id, address in at.items():
            entry = known.get(str(node_id)) or {"kafka": advertised_address(client, address)}
            data["brokers"][str(node_id)] = {**entry, "admin": address}


def advertised_address(client: AdminClient, admin_address: str) -> str:
    """Return a broker's Kafka address from its configuration, which is readable with expired certificates.

    A listener on the host of `admin_address` is preferred, because the others may be on a private network.
    """
    node = client.brokers.node_config(admin_address)
    listeners = node.get("advertised_kafka_api") or node["kafka_api"]
    host = split_address(admin_address)[0]
    listener = next((each for each in listeners if each["address"] == host), listeners[0])
    return join_host_port(listener["address"], listener["port"])


def adopt_initial_tls(access: RolloutClients) -> None:
    """Journal the TLS steps as done, for brokers that have had the journal's CA since their first start."""
    statuses = access.on_all(lambda node: (node, access.broker(node).tls.status()))
    steps = [
        CreateAuthority(),
        RequireRpcTls(),
        *(step for each in statuses for step in completed_steps(*each)),
    ]
    access.journal.data["tls"] = True
    access.journal.steps.extend({"name": step.name, "done": True, "before": {}} for step in steps)


def _steps_done_by_joining(member: Member, tls: Json) -> list[dict[str, Any]]:
    """Return the journal entries for the steps that a broker completed by joining with a token."""
    steps = completed_steps(member.node_id, tls)
    if not steps:
        raise OperationFailed(
            f"broker {member.node_id} joined after the cluster was secured and has no certificate from the cluster's CA",
            hint=f"rpk cluster brokers decommission {member.node_id}, then add it again with rpk security join-token",
        )
    return [{"name": step.name, "done": True, "before": {}} for step in steps]


def _addresses(admin_at: Mapping[int, str], kafka: KafkaClient) -> dict[str, dict[str, str]]:
    """Return each broker's Admin and Kafka API addresses, for the journal."""
    with kafka:
        kafka_at = {broker.node_id: broker.address for broker in kafka.metadata([]).brokers}
    if down := sorted(admin_at.keys() - kafka_at.keys()):
        raise TransientError(f"broker {down[0]} is down", hint="check its state with rpk cluster health")
    return {str(node): {"admin": address, "kafka": kafka_at[node]} for node, address in admin_at.items()}


def _without_tls(access: RolloutClients) -> list[int]:
    """Return the brokers that were issued certificates but no longer accept TLS, because it was disabled or
    `tls/` was deleted.
    """
    done = access.journal.done_names()
    errors = _probe(access, [node for node in access.nodes if f"{ACCEPT_TLS} {node}" in done])
    return [node for node, error in errors.items() if error.name == "TLS_TO_PLAINTEXT"]


def _probe(access: RolloutClients, nodes: Iterable[int]) -> dict[int, RpkError]:
    """Return the errors of the brokers that do not serve a request."""
    results = fan_out(nodes, lambda node: access.broker(node).cluster.uuid())
    return {node: result for node, result in results.items() if isinstance(result, RpkError)}


def check_tls(access: RolloutClients) -> None:
    """Raise OperationFailed for a broker that has lost its certificate."""
    for node in _without_tls(access):
        raise OperationFailed(
            f"broker {node} no longer accepts TLS, although it was issued a certificate",
            cause="the tls directory in its data directory was deleted, or another administrator disabled TLS",
            hint="run rpk security disable, then rpk security enable",
        )


def prepare_rollback(access: RolloutClients) -> None:
    """Prepare for a rollback, skipping brokers that no longer accept TLS.

    Their listeners need no change, and a password must not be sent to them in plaintext.
    """
    lost = _without_tls(access)
    if not lost:
        update_members(access)
    elif len(lost) < len(access.nodes):
        access.skipped_nodes.update(lost)
    else:
        ended = {LOGIN, *(f"{ACCEPT_TLS} {node}" for node in lost)}
        for step in access.journal.steps:
            step["done"] = step["done"] and step["name"] not in ended


def require_all_reachable(access: RolloutClients) -> None:
    """Raise the error of an unreachable broker, which would keep requiring TLS after a rollback and be unable
    to rejoin.

    Before raising, make inter-broker TLS optional on the others: the broker may have lost its certificate,
    and serves no requests until it has reached them.
    """
    down = _probe(access, access.nodes)
    if not down:
        return
    if access.journal.before(RequireRpcTls.name) is not None:
        access.journal.mark(RequireRpcTls.name, done=False)
        access.on_all(lambda other: None if other in down else set_listener_modes(access, other, rpc=BOTH))
    node, reason = next(iter(down.items()))
    reason.message = f"broker {node} must be running: {reason.message}"
    reason.hint = (
        f"start it and retry; if it is permanently lost, run rpk redpanda admin brokers decommission {node}"
    )
    raise reason


def _check_brokers(client: AdminClient, nodes: Iterable[int], clients_of: Callable[[int], Json]) -> None:
    listed = client.brokers.all()
    versions = sorted({str(broker.get("version", "")) for broker in listed})
    if len(versions) > 1:
        raise OperationFailed(
            f"the brokers have different versions: {', '.join(versions)}",
            hint="finish the upgrade first: docs/upgrading.md",
        )
    for broker in listed:
        if broker.get("recovery_mode_enabled"):
            raise OperationFailed(
                f"broker {broker['node_id']} is in recovery mode", hint="restart it in normal mode"
            )

    def check(node: int) -> None:
        requested_s = time.time()
        try:
            response = clients_of(node)
        except NotFound as error:
            raise OperationFailed(
                f"broker {node} cannot be secured by this command",
                cause="its Admin API does not list clients: it runs another broker implementation or an older release",
                hint="see docs/authentication.md and docs/tls.md for manual setup",
            ) from error
        apart_s = response["time"] - requested_s
        if abs(apart_s) > CLOCK_SKEW_S_MAX:
            raise OperationFailed(
                f"the clock of broker {node} differs from this host's by {abs(apart_s) / 60:.0f} minutes",
                hint="synchronize both clocks with NTP; clock skew makes certificate validation fail",
            )

    for failure in fan_out(nodes, check).values():
        if failure is not None:
            raise failure


def _has_tls(client: AdminClient, all_members: list[Member]) -> bool:
    """Return whether certificates can be issued to the brokers. Existing ones are kept, because clients trust
    their CA.
    """
    statuses: list[Json] = [tls_of(client, member.address) for member in all_members]
    return all(tls_status is not None and tls_status["certificate"] is None for tls_status in statuses)


def _choose_user(client: AdminClient, journal: Journal, run: Run, user: str | None) -> None:
    """Record the administrator in the journal: the user of the settings, or a new one with a generated password."""
    sasl = run.settings.sasl
    if sasl is not None and sasl.mechanism != GSSAPI and user in (None, sasl.user):
        journal.data |= {
            "user": sasl.user,
            "password": sasl.password,
            "mechanism": sasl.mechanism,
            "kept_user": True,
        }
        return
    name = user or "admin"
    if name in client.security.users():
        raise OperationFailed(
            f"user {name} already exists",
            hint=f"authenticate with RPK_USER={name} RPK_PASS=PASSWORD, or choose another name with --user",
        )
    journal.data |= {
        "user": name,
        "password": new_password(),
        "mechanism": "SCRAM-SHA-256",
        "kept_user": False,
    }


def _security_settings(settings: Settings) -> dict[str, str]:
    return {
        name: value.text
        for name, value in settings.values.items()
        if is_security_setting(name) and not settings.is_default(name)
    }


def _hosts(settings: Settings) -> list[str]:
    return sorted({split_address(address)[0] for address in (*settings.brokers, *settings.admin_addresses)})


def _unused_profile_name(run: Run) -> str:
    """Return an unused profile name: the current one plus `-secure`, and a number if needed."""
    taken = rpk_yaml.load(run.settings.path).names()
    base = f"{run.settings.profile}-secure" if run.settings.profile else "secure"
    numbered = (f"{base}-{number}" for number in range(2, len(taken) + 3))
    return next(name for name in (base, *numbered) if name not in taken)
