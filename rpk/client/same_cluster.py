"""A guard against mixing two clusters when only some of a command's addresses are overridden.

An API whose addresses were inherited (`rpk.config.address_sources`) is used only if it belongs to the cluster
that the override names. Cluster ids are compared, or addresses if an id cannot be read. Nothing is sent when
all addresses come from one source.
"""

from contextlib import suppress
from typing import TYPE_CHECKING
from weakref import WeakKeyDictionary

from rpk.client.cluster_ids import admin_field, cluster_ids, nested_field, with_addresses
from rpk.config.address_sources import (
    ADMIN,
    KAFKA,
    REGISTRY,
    Api,
    addresses_of,
    endpoints,
    overriding,
    replaced,
)
from rpk.config.settings import Settings
from rpk.out.errors import AuthError, ConfigError, RpkError
from rpk.out.fix import setting_fix

if TYPE_CHECKING:
    from rpk.config.run import Run

__all__ = ["ADMIN", "KAFKA", "REGISTRY", "OtherCluster", "require_same_cluster"]

_ABSENT = ("CONNECTION_REFUSED", "DNS_FAILED")
_UNREACHABLE = ("DIAL_TIMED_OUT", "CONNECTION_FAILED")

_verified: WeakKeyDictionary[Settings, set[Api]] = WeakKeyDictionary()


class OtherCluster(ConfigError):
    """An inherited address may belong to another cluster than the overridden one. `named` is the API whose
    address was overridden.
    """

    default_name = "OTHER_CLUSTER"
    named: Api


def require_same_cluster(run: Run, api: Api, *, other_login: bool = False) -> None:
    """Raise OtherCluster unless the run's addresses of `api` belong to the cluster that the overriding
    addresses select. The profile of a local cluster is also checked by `rpk.client.stopped_cluster`.

    other_login: the caller has other credentials than the run's, so it may still reach an API that rejects
    the run's.
    """
    settings = run.settings
    if settings.local_cluster:
        from rpk.client.stopped_cluster import check_profile

        check_profile(settings, api)
    verified = _verified.setdefault(settings, set())
    overridden = [each for each in overriding(settings, api) if not _selects_from_source(settings, each, api)]
    if not overridden or api in verified:
        return
    try:
        ids: set[str] | RpkError = cluster_ids(run, settings, api)
    except RpkError as error:
        if error.name in _ABSENT or (_is_tls_or_auth_error(error, api) and not other_login):
            return  # the command's own requests will fail the same way, and it reports or tolerates that
        if error.name in _UNREACHABLE:
            raise
        ids = error
    for named in overridden:
        _compare(run, named, api, ids)
    verified.add(api)


def _selects_from_source(settings: Settings, named: Api, inherited: Api) -> bool:
    """Return whether the override is a subset of the addresses that it replaces, such as one broker of a profile."""
    text = replaced(settings, named, inherited)
    try:
        return bool(text) and endpoints(settings, named) <= endpoints(
            with_addresses(settings, named, text), named
        )
    except ConfigError:  # an invalid address that is overridden does no harm
        return False


def _is_tls_or_auth_error(error: RpkError, api: Api) -> bool:
    """Return whether the TLS settings or the credentials are wrong, rather than the permissions for this one
    request.
    """
    if isinstance(error, ConfigError):
        return True
    return isinstance(error, AuthError) and api != REGISTRY and error.code != 403


def _compare(run: Run, named: Api, inherited: Api, ids: set[str] | RpkError) -> None:
    """Raise OtherCluster unless both APIs belong to one cluster. `ids`: the cluster ids of `inherited`, or
    the error reading them.
    """
    settings = run.settings
    if isinstance(ids, RpkError) and (text := replaced(settings, named, inherited)):
        # One source describes one cluster, so the addresses that were replaced identify it too.
        with suppress(RpkError):
            ids = cluster_ids(run, with_addresses(settings, named, text), named)
    try:
        if isinstance(ids, RpkError):
            raise ids
        named_ids = cluster_ids(run, settings, named)
    except RpkError as error:
        run.debug(f"cluster ids cannot be compared: {error.message}")
        if named == REGISTRY or _addresses_agree(run, named, inherited):
            return
        raise _other_cluster_error(settings, named, inherited, "may belong to", error.message) from error
    if named_ids.isdisjoint(ids):
        cause = f"their cluster ids are {min(ids)} and {min(named_ids)}"
        raise _other_cluster_error(settings, named, inherited, "belongs to", cause)


def _addresses_agree(run: Run, named: Api, inherited: Api) -> bool:
    """Return whether the addresses alone suggest one cluster. Needed for a broker that rejects all clients
    until it has a user.
    """
    settings = run.settings
    if not _on_same_host(settings, named, inherited):
        return False
    ports = {api: {port for _, port, _ in endpoints(settings, api)} for api in (named, inherited)}
    if inherited == REGISTRY:
        return settings.is_default(inherited.key)
    if all(api.port in ports[api] for api in ports) and not replaced(settings, named, inherited):
        return True
    return not ports[KAFKA].isdisjoint(_kafka_ports(run))


def _on_same_host(settings: Settings, named: Api, inherited: Api) -> bool:
    hosts = {host for host, _, _ in endpoints(settings, named)}
    return any(host in hosts for host, _, _ in endpoints(settings, inherited))


def _kafka_ports(run: Run) -> set[object]:
    """Return the Kafka listener ports of the broker that serves the Admin API; empty if they cannot be read."""
    listeners: list[object] = []
    with suppress(RpkError):
        for name in ("kafka_api", "advertised_kafka_api"):
            configured = admin_field(run, run.settings, lambda client: client.brokers.node_config(), name)
            listeners += configured if isinstance(configured, list) else [configured]
    return {nested_field(each, "port") for each in listeners}


def _other_cluster_error(
    settings: Settings, named: Api, inherited: Api, verb: str, cause: str
) -> OtherCluster:
    def described(api: Api) -> str:
        return (
            f"the {api.title} at {','.join(addresses_of(settings, api))} ({settings.values[api.key].source})"
        )

    error = OtherCluster(
        f"{described(inherited)} {verb} a different cluster than {described(named)}",
        cause=cause,
        hint=setting_fix(
            "specify both addresses: add {}, or use a profile for that cluster (rpk profile create)",
            f"{inherited.key}=HOST:{inherited.port}",
        ),
    )
    error.named = named
    return error
