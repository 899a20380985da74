"""The security defaults that an upgrade applies to a cluster of an earlier release, and who they would lock out."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from engine.security.login_policy import ADMIN_API_REQUIRE_AUTH, ANONYMOUS_METRICS, ENABLE_SASL, LoginPolicy
from rpk.client import admin
from rpk.client.kafka import client as kafka
from rpk.client.kafka.acls import Acl
from rpk.client.members import call_members
from rpk.config.node_check import entries
from rpk.config.run import Run
from rpk.config.settings import OAUTHBEARER, Sasl
from rpk.deploy.restart_checks import host_members
from rpk.deploy.servers import Server
from rpk.out.errors import OperationFailed, RpkError
from rpk.out.wording import listed
from rpk.security.state import acls_enforced, superusers
from rpk.system.remote import Local

FIRST_VERSION = "0.2.20270109111908"
"""No build with a lower version has these defaults."""
_KEEP_OPEN = f"rpk cluster config set {ADMIN_API_REQUIRE_AUTH} false"
_GRANT = "rpk security acl create --allow-principal NAME --operation describe --cluster"
_HTTP_APIS = (
    ("schema_registry", "schema_registry_api", "Schema Registry"),
    ("pandaproxy", "pandaproxy_api", "HTTP Proxy"),
)


class NewDefault(NamedTuple):
    """A change of behavior, and the step that adapts to it."""

    name: str
    change: str
    step: str

    def __str__(self) -> str:
        return f"{self.change}; {self.step}"


@dataclass(frozen=True, slots=True, kw_only=True)
class Cluster:
    """The state that decides which defaults matter."""

    properties: Mapping[str, Any]
    """Only those that are set: an earlier release reports an unset `admin_api_require_auth` as false."""
    users: Sequence[str]
    """The users with a password."""
    files: Sequence[Mapping[str, Any]]
    """The brokers' node configurations, in the form of redpanda.yaml."""

    @property
    def policy(self) -> LoginPolicy:
        """The login requirements after the upgrade."""
        listeners = self.listeners("redpanda", "kafka_api")
        return LoginPolicy(self.properties, [each.get("authentication_method") for each in listeners])

    @property
    def closes_admin_api(self) -> bool:
        return self.policy.admin and self.properties.get(ADMIN_API_REQUIRE_AUTH) is not True

    def listeners(self, section: str, key: str) -> list[Mapping[str, Any]]:
        """Return the listeners of one API on all brokers. A section without any has the default one."""
        sections = [each[section] or {} for each in self.files if section in each]
        return [listener for each in sections for listener in entries(each.get(key) or {})]


def check(run: Run, remaining: Sequence[Server]) -> list[NewDefault]:
    """Return the defaults that change once `remaining` are upgraded. Raises OperationFailed on a lockout."""
    with admin.connect(run) as client:
        if not _has_earlier_release(client, remaining):
            return []
        # The running configuration includes the flags of the service.
        files = [{"redpanda": client.brokers.node_config()}, *(each.config or {} for each in remaining)]
        cluster = Cluster(
            properties=client.config.values(defaults=False), users=client.security.users(), files=files
        )
        is_only_host = len({each["internal_rpc_address"] for each in client.brokers.all()}) == 1
    _require_access(run, cluster, is_local=is_only_host and isinstance(remaining[0].remote, Local))
    return list(changes(cluster))


def _has_earlier_release(client: admin.AdminClient, remaining: Sequence[Server]) -> bool:
    """Return whether a broker of these hosts lacks the property that came with the defaults."""
    names = {each.address for each in remaining}
    hosts = [member for name, member in host_members(client).items() if name in names]
    schemas, _ = call_members(hosts, lambda each: client.config.schema(each.address))
    return any(ANONYMOUS_METRICS not in each for each in schemas.values() or [client.config.schema()])


def changes(cluster: Cluster) -> Iterator[NewDefault]:
    """Yield the defaults that change something for this cluster."""
    policy, properties = cluster.policy, cluster.properties
    if cluster.closes_admin_api:
        change = "the Admin API will need a login"
        if others := sorted(set(superusers(properties)).difference(cluster.users)):
            change += f", and superuser {listed(others)} has no password"
        yield NewDefault("admin_api_login", change, f"give its clients credentials, or run {_KEEP_OPEN}")
    if policy.kafka and properties.get(ENABLE_SASL) is not True:  # which closed them before
        for section, key, title in _HTTP_APIS:
            if any(each.get("authentication_method") is None for each in cluster.listeners(section, key)):
                yield NewDefault(
                    f"{section}_login",
                    f"the {title} will need a login",
                    f"give its clients credentials, or set authentication_method: none in {key}",
                )
    if policy.admin and properties.get(ANONYMOUS_METRICS) is not True:
        yield NewDefault(
            "metrics_login",
            "metrics and health will need a login",
            f"give scrapers one (see docs/monitoring.md), or set {ANONYMOUS_METRICS} after the upgrade",
        )
    if policy.admin and acls_enforced(properties):
        yield NewDefault(
            "admin_api_describe",
            "reads of the Admin API will need describe on the cluster",
            f"for each user that monitors the cluster, run {_GRANT}",
        )
    brokers = [each.get("redpanda") or {} for each in cluster.files]
    if policy.kafka and not any(each.get("join_secret_file") for each in brokers):
        yield NewDefault(
            "join_token",
            "a new broker will need a token or the join secret",
            "add hosts with rpk cluster bootstrap, or see docs/broker-authentication.md",
        )
    yield NewDefault(
        "private_data",
        "other users of a host will be unable to read its data directory or a file:// bucket",
        "run backups as root or as the broker's user",
    )


def _require_access(run: Run, cluster: Cluster, *, is_local: bool) -> None:
    """Raise OperationFailed unless the upgraded brokers would admit an administrator, and the caller.

    is_local: this machine is the cluster's only host.
    """
    policy, names = cluster.policy, superusers(cluster.properties)
    if not policy.admin:
        return
    administrators = [name for name in cluster.users if name in names or not names]
    if cluster.closes_admin_api and not administrators and not policy.accepts_tokens:
        if is_local:
            return  # the broker's host needs no login while there is no administrator
        raise _lockout(
            "its administrators: the Admin API will need a login, and no superuser has a password",
            f"create one with rpk security user create NAME --superuser and use it, or first run {_KEEP_OPEN}",
        )
    login = run.settings.admin_login
    if login is None or not _is_verified(login, cluster):
        raise _lockout(
            "this command: the Admin API will need a login, and rpk has none that it accepts",
            f"set RPK_PASS=PASSWORD and -X user=NAME of a superuser, or first run {_KEEP_OPEN}",
        )
    is_superuser = not names or (login.mechanism != OAUTHBEARER and login.user in names)
    if not is_superuser and acls_enforced(cluster.properties):
        _require_describe(run)


def _is_verified(login: Sasl, cluster: Cluster) -> bool:
    """Return whether the requests so far have proved the login. An open Admin API ignores an unknown user or token."""
    return cluster.policy.accepts_tokens if login.mechanism == OAUTHBEARER else login.user in cluster.users


def _require_describe(run: Run) -> None:
    """Raise OperationFailed unless the caller may list ACLs, which needs the same permission as the Admin API will."""
    try:
        with kafka.connect(run) as client:
            client.acls.describe([Acl("cluster", None, "any", None, None, "any", "any")])
    except RpkError as error:
        refusal = _lockout(
            "this command: reads of the Admin API will need describe on the cluster",
            f"run the command as a superuser, or first have one run {_GRANT}",
        )
        refusal.cause = error.message
        raise refusal from error


def _lockout(whom: str, hint: str) -> OperationFailed:
    return OperationFailed(f"the upgrade would lock out {whom}", hint=hint, name="WOULD_LOCK_OUT")
