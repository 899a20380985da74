"""The node file's `pandaproxy` and `pandaproxy_client` sections: the HTTP Proxy's listeners and consumer defaults."""

from dataclasses import dataclass

from engine.config.address import Listener, TlsConfig
from engine.config.section import Section, Warnings

PROXY_PORT = 8082
DAY_MS = 86_400_000
BYTES_MAX = 8 << 20
_NO_CONNECTION_REASON = "the HTTP Proxy is part of the broker and needs no connection to it"
_NO_BATCHING_REASON = "each request is written immediately, as one batch per partition"
INERT = {
    "api_doc_dir": "the HTTP Proxy does not serve API documentation",
    "client_cache_max_size": _NO_CONNECTION_REASON,
    "client_keep_alive": _NO_CONNECTION_REASON,
}
INERT_CLIENT = {
    "brokers": _NO_CONNECTION_REASON,
    "broker_tls": _NO_CONNECTION_REASON,
    "sasl_mechanism": _NO_CONNECTION_REASON,
    "retries": "writes are retried until the request times out",
    "retry_base_backoff_ms": "writes are retried until the request times out",
    "produce_batch_record_count": _NO_BATCHING_REASON,
    "produce_batch_size_bytes": _NO_BATCHING_REASON,
    "produce_batch_delay_ms": _NO_BATCHING_REASON,
    "produce_ack_level": "records are always produced with acks=all",
    "produce_compression_type": "the topic's compression.type applies",
    "produce_shutdown_delay_ms": "requests in progress are completed at shutdown",
}
"""Keys that are accepted without effect, with the reason."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ProxyClientConfig:
    """The proxy's client identity, and defaults for consumers that do not specify their own."""

    client_identifier: str = "http-proxy"
    """The client ID shown in groups and logs."""
    scram_username: str | None = None
    scram_password: str | None = None
    """With `scram_username`, the credentials used for anonymous requests on listeners without authentication."""
    consumer_request_timeout_ms: int = 100
    consumer_request_min_bytes: int = 1
    consumer_request_max_bytes: int = 1 << 20
    consumer_session_timeout_ms: int = 10_000
    consumer_rebalance_timeout_ms: int = 10_000
    consumer_heartbeat_interval_ms: int = 500


@dataclass(frozen=True, slots=True, kw_only=True)
class ProxyConfig:
    """A broker's HTTP Proxy settings. Without a `pandaproxy` section the proxy is disabled."""

    api: tuple[Listener, ...]
    """The listeners, at least one. Those without an authentication method require authentication if the Kafka
    API does.
    """
    api_tls: tuple[TlsConfig, ...] = ()
    advertised: tuple[Listener, ...] = ()
    """Advertised addresses by listener name. A listener without one advertises the address that the client used."""
    consumer_instance_timeout_ms: int = 300_000
    """The idle time after which a consumer instance is removed."""
    client: ProxyClientConfig = ProxyClientConfig()


def read_client(section: Section | None, warnings: Warnings) -> ProxyClientConfig:
    """Read the `pandaproxy_client` section."""
    if section is None:
        return ProxyClientConfig()
    section.warn_inert(INERT_CLIENT)
    default = ProxyClientConfig()

    def number(name: str, minimum: int, maximum: int) -> int:
        known: int = getattr(default, name)
        return section.integer(name, known, minimum=minimum, maximum=maximum) or known

    user, password = section.text("scram_username", None), section.text("scram_password", None)
    if user and not password:
        raise section.invalid(
            "scram_password", "is missing", "set both scram_username and scram_password, or neither"
        )
    if password and not user:  # occurs in files of other releases
        key = section.key("scram_password")
        warnings.add(f"{warnings.file}: {key} is accepted without effect: scram_username is not set")
        password = None
    session_ms = number("consumer_session_timeout_ms", 1_000, DAY_MS)
    config = ProxyClientConfig(
        client_identifier=section.text("client_identifier", None) or default.client_identifier,
        scram_username=user or None,
        scram_password=password or None,
        consumer_request_timeout_ms=number("consumer_request_timeout_ms", 1, 30_000),
        consumer_request_min_bytes=number("consumer_request_min_bytes", 1, BYTES_MAX),
        consumer_request_max_bytes=number("consumer_request_max_bytes", 1, BYTES_MAX),
        consumer_session_timeout_ms=session_ms,
        consumer_rebalance_timeout_ms=number("consumer_rebalance_timeout_ms", 100, DAY_MS),
        consumer_heartbeat_interval_ms=number("consumer_heartbeat_interval_ms", 10, DAY_MS),
    )
    if config.consumer_heartbeat_interval_ms >= session_ms:
        raise section.invalid(
            "consumer_heartbeat_interval_ms",
            "must be less than consumer_session_timeout_ms",
            "use at most a third of the session timeout",
        )
    section.finish()
    return config
