"""Checks of the Schema Registry at its configured addresses, and of the HTTP Proxy of a local cluster."""

import os
from typing import TYPE_CHECKING

from engine.base.nesting import parse_json
from rpk.client.admin_errors import BROKER_FENCED, reason_of
from rpk.client.fan_out import fan_out
from rpk.client.http.client import start_deadline
from rpk.client.http.messages import NoResponse, Request
from rpk.client.registry import RegistryClient
from rpk.cluster.health.causes import FENCED_API
from rpk.cluster.health.finding import WARNING, Finding
from rpk.config.address_sources import REGISTRY, overriding
from rpk.config.endpoints import Endpoint
from rpk.config.settings import Settings, is_on_this_host
from rpk.doctor.survey import error_text, named, not_checked
from rpk.out.errors import AuthError, ConfigError, RpkError

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterator, Mapping

    from rpk.client.kafka.model import Broker

_REGISTRY, _PROXY = "schema registry", "http proxy"
_STOPPED = ("CONNECTION_REFUSED", "CONNECTION_CLOSED", "TIMED_OUT")


def check_registry(
    settings: Settings, timeout_s: float, absent: int, debug: Callable[[str], None]
) -> list[Finding]:
    """List a subject at each address in registry.hosts. `absent` is the number of brokers that are down."""
    if settings.is_default(REGISTRY.key):
        return []
    if overriding(settings, REGISTRY):
        return [not_checked(_REGISTRY, "the Schema Registry", "registry.hosts may belong to another cluster")]

    def request(address: str) -> None:
        value = settings.values[REGISTRY.key]._replace(text=address)
        own = Settings({**settings.values, REGISTRY.key: value})
        with RegistryClient(own, start_deadline(timeout_s, 0.0), debug=debug) as registry:
            if not isinstance(registry.get("/subjects", limit=1), list):
                raise ConfigError(f"{address} is not a Schema Registry", hint="correct registry.hosts")

    return list(registry_findings(fan_out(settings.registry_addresses, request), absent))


def registry_findings(results: Mapping[str, RpkError | None], absent: int) -> Iterator[Finding]:
    """Report the addresses that failed, unless the `absent` brokers account for them. Does no I/O."""
    errors = {address: error for address, error in results.items() if error is not None}
    if denied := [error for error in errors.values() if isinstance(error, AuthError)]:
        yield not_checked(_REGISTRY, "the Schema Registry", denied[0])
    failed = {address: error for address, error in errors.items() if not isinstance(error, AuthError)}
    if failed and not (len(failed) <= absent and all(error.name in _STOPPED for error in failed.values())):
        first = next(iter(failed.values()))
        yield Finding(
            _REGISTRY,
            WARNING,
            f"the Schema Registry does not work at {named(failed)}",
            error_text(first),
            "correct registry.hosts, or add a schema_registry section to the broker's redpanda.yaml and restart it"
            if first.name == "CONNECTION_REFUSED"
            else first.fix,
            kinds=(FENCED_API,) if all(each.reason == BROKER_FENCED for each in failed.values()) else (),
        )


def check_proxies(
    brokers: Collection[Broker], timeout_s: float, *, is_secured: bool = False
) -> list[Finding]:
    """Check the HTTP Proxy of those `brokers` that `rpk container` runs. No setting or API names any other.

    is_secured: the Kafka API uses TLS or SASL, as it does after `rpk security enable`.
    """
    from rpk.container.cluster import home, load

    local = {each.port: each for each in brokers if is_on_this_host(each.address)}
    cluster = load(home(os.environ)) if local else None
    nodes = {
        f"127.0.0.1:{each.ports.proxy}": local[each.ports.kafka].node_id
        for each in (cluster.nodes if cluster is not None else ())
        if each.ports.kafka in local
    }
    if cluster is not None and nodes and (is_secured or cluster.password):
        # A request without TLS or credentials would itself be reported as a failing client.
        return [not_checked(_PROXY, "the HTTP Proxy", "the local cluster is secured")]
    return [
        Finding(
            _PROXY,
            WARNING,
            f"the HTTP Proxy of broker {nodes[address]} does not work at {address}",
            problem if isinstance(problem, str) else error_text(problem),
            "check the pandaproxy section of the broker's redpanda.yaml, and which process has the port (ss -ltnp)",
        )
        for address, problem in fan_out(nodes, lambda each: proxy_problem(each, timeout_s)).items()
        if problem
    ]


def proxy_problem(address: str, timeout_s: float) -> str:
    """Return why the server at `address` is not a working HTTP Proxy, or "". No credentials are sent."""
    from rpk.client.http.session import Session

    session = Session(None, timeout_s, use_proxy=False)
    try:
        response = session.send(
            Request("GET", Endpoint(address, path="/brokers"), {}), start_deadline(timeout_s)
        )
    except NoResponse as failure:
        # A listener that requires TLS closes the connection.
        return "" if failure.dialed and not isinstance(failure.error, TimeoutError) else str(failure)
    finally:
        session.close()
    if response.status in (400, 401, 403):  # it requires TLS or a login
        return ""
    if reason_of(response) == BROKER_FENCED:  # the broker's condition has the cause and the fix
        return ""
    try:
        is_proxy = isinstance(parse_json(response.body)["brokers"], list)
    except ValueError, KeyError, TypeError:
        is_proxy = False
    return "" if is_proxy else f"GET /brokers returned HTTP {response.status}: {response.body[:80]!r}"
