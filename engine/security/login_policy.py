"""Decides whether a listener requires a login. Once Kafka clients must log in, so must those of every other API."""

from collections.abc import Iterable
from typing import Protocol

from engine.security.acls import are_enforced
from engine.security.superusers import SUPERUSERS, superuser_names

ENABLE_SASL = "enable_sasl"
"""Requires authentication on every Kafka listener that has no `authentication_method`."""
ADMIN_API_REQUIRE_AUTH = "admin_api_require_auth"
KAFKA_ENABLE_AUTHORIZATION = "kafka_enable_authorization"
ANONYMOUS_METRICS = "admin_api_anonymous_metrics"
UNENFORCED_DENY = (
    "ACLs are not enforced, so a DENY ACL would have no effect: name a superuser in superusers,"
    f" and set {KAFKA_ENABLE_AUTHORIZATION} to true"
)


class Properties(Protocol):
    """Cluster properties, as a `ClusterConfig` or a mapping of those that are set."""

    def get(self, name: str, /) -> object: ...


class LoginPolicy:
    """The login requirements of one broker, for the given cluster properties."""

    def __init__(self, properties: Properties, kafka_methods: Iterable[str | None] = ()) -> None:
        """`kafka_methods` are the `authentication_method` values of the broker's Kafka listeners, where known."""
        self._properties = properties
        self._has_closed_listener = any(method not in (None, "none") for method in kafka_methods)

    def with_properties(self, properties: Properties) -> LoginPolicy:
        """Return the policy that the same listeners would have with other properties."""
        return LoginPolicy(properties, ["sasl"] if self._has_closed_listener else [])

    @property
    def kafka(self) -> bool:
        """Whether any Kafka clients must log in."""
        return self._has_closed_listener or self._properties.get(ENABLE_SASL) is True

    @property
    def admin(self) -> bool:
        """Whether the Admin API requires a login."""
        switch = self._properties.get(ADMIN_API_REQUIRE_AUTH)
        return switch if isinstance(switch, bool) else self.kafka

    @property
    def accepts_tokens(self) -> bool:
        """Whether the HTTP APIs accept OpenID Connect bearer tokens."""
        methods = self._properties.get("http_authentication")
        return isinstance(methods, list) and "OIDC" in methods

    @property
    def superusers(self) -> frozenset[str]:
        return superuser_names(self._properties.get(SUPERUSERS))

    @property
    def lacks_superuser(self) -> bool:
        """Whether logins protect the cluster and it names no superuser, so that every user could take it over."""
        return self.admin and not self.superusers

    @property
    def ignores_acls(self) -> bool:
        """Whether Kafka clients log in and ACLs are not enforced, although no setting turns them off."""
        properties = self._properties
        return (
            self.kafka
            and properties.get(KAFKA_ENABLE_AUTHORIZATION) is None
            and not are_enforced(
                switch=None,
                sasl=properties.get(ENABLE_SASL) is True,
                superusers=self.superusers,
            )
        )

    def kafka_listener(self, method: str | None) -> bool:
        """Return whether a Kafka listener with this `authentication_method` requires SASL."""
        return self._properties.get(ENABLE_SASL) is True if method is None else method == "sasl"

    def http_listener(self, method: str | None) -> bool:
        """Return whether a listener of the Schema Registry or the HTTP Proxy requires a login."""
        return self.kafka if method is None else method != "none"
