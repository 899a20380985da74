"""The security report: TLS, authentication and authorization of each listener.

Fields and issues are Redpanda's, except `plain_accepted`: a listener here can accept TLS and plaintext at once.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from engine.config.address import Listener
from engine.kafka.context import Services
from engine.kafka.login import LoginRules, Logins
from engine.net.acceptor import ListenerTls, TlsMode
from engine.security.login_policy import LoginPolicy
from engine.tls.listeners import BrokerTls

NO_TLS, NO_AUTHN, NO_AUTHZ = "NO_TLS", "NO_AUTHN", "NO_AUTHZ"


@dataclass(frozen=True, slots=True)
class SecurityReport:
    """Describes the current security of this broker's listeners."""

    kafka: Services
    kafka_addresses: Sequence[tuple[str, int]]
    """Bound listeners, in the order of the node configuration."""
    logins: Logins
    tls: BrokerTls
    policy: LoginPolicy

    def build(self) -> Mapping[str, object]:
        """Return the interfaces, and an alert for each missing protection."""
        config = self.kafka.node_config
        registry, proxy = config.schema_registry, config.pandaproxy
        rpc = {
            "host": config.rpc_server.host,
            "port": config.rpc_server.port,
            "advertised_host": config.advertised_rpc_api.host,
            "advertised_port": config.advertised_rpc_api.port,
            **_tls_fields(self.tls.listener_tls("rpc", "")),
        }
        listeners: dict[str, list[dict[str, object]]] = {
            "kafka": list(self._kafka()),
            "rpc": [rpc],
            "admin": list(self._admin()),
            "schema_registry": list(self._http("schema_registry", () if registry is None else registry.api)),
            "pandaproxy": list(self._http("pandaproxy", () if proxy is None else proxy.api)),
        }
        alerts = [alert for api, ports in listeners.items() for port in ports for alert in _alerts(api, port)]
        return {"interfaces": {**listeners, "rpc": rpc}, "alerts": alerts}

    def _listener(self, api: str, entry: Listener, method: str, *, authorized: bool) -> dict[str, object]:
        return {
            "name": entry.name,
            "host": entry.address.host,
            "port": entry.address.port,
            **_tls_fields(self.tls.listener_tls(api, entry.name)),
            "authentication_method": method,
            "authorization_enabled": authorized,
        }

    def _kafka(self) -> Iterator[dict[str, object]]:
        rules, enforced = self.logins.rules, self.kafka.authorizer.rules.enforced
        for entry, (_, port) in zip(self.kafka.node_config.kafka_api, self.kafka_addresses, strict=True):
            advertised = self.kafka.advertised[entry.name]
            yield {
                **self._listener("kafka", entry, _method(rules, entry.name), authorized=enforced),
                "port": port,
                "advertised_host": advertised.host,
                "advertised_port": advertised.port,
            }

    def _admin(self) -> Iterator[dict[str, object]]:
        required = self.policy.admin
        # Without superusers, every user may change everything.
        authorized = required and bool(self.policy.superusers)
        for entry in self.kafka.node_config.admin:
            yield self._listener("admin", entry, "BASIC" if required else "None", authorized=authorized)

    def _http(self, api: str, listeners: Sequence[Listener]) -> Iterator[dict[str, object]]:
        enforced = self.kafka.authorizer.rules.enforced
        for entry in listeners:
            required = self.policy.http_listener(entry.authentication_method)
            yield self._listener(api, entry, "BASIC" if required else "None", authorized=enforced)


def _method(rules: LoginRules, listener: str) -> str:
    if listener in rules.certificates:
        return "mTLS"
    return "SASL" if listener in rules.listeners else "None"


def _tls_fields(listener_tls: ListenerTls) -> dict[str, object]:
    context = listener_tls.context if listener_tls.accepts_tls else None
    asks_for_certificate = False
    if context is not None:
        import ssl

        asks_for_certificate = context.verify_mode is ssl.CERT_REQUIRED
    return {
        "tls_enabled": context is not None,
        "mutual_tls_enabled": asks_for_certificate,
        "plain_accepted": context is None or listener_tls.mode is not TlsMode.TLS_ONLY,
    }


def _alerts(interface: str, port: Mapping[str, object]) -> Iterator[dict[str, object]]:
    name = port.get("name")
    where = f'{interface} listener "{name}"' if name else f"{interface} listener"
    issues = []
    if port["plain_accepted"]:
        issues.append((NO_TLS, f"{where} accepts plaintext connections: traffic can be read in transit"))
    if port.get("authentication_method") == "None":
        issues.append(
            (NO_AUTHN, f"{where} requires no authentication: anyone who can reach the port can connect")
        )
    if port.get("authorization_enabled") is False:
        issues.append((NO_AUTHZ, f"{where} enforces no authorization: every client has full access"))
    for issue, description in issues:
        yield {
            "affected_interface": interface,
            "listener_name": name,
            "issue": issue,
            "description": description,
        }
