"""Rejects redpanda.yaml settings that this version cannot honor, instead of silently ignoring them."""

from engine.config.errors import ConfigError
from engine.config.node_config import NodeConfig


def reject_unsupported(config: NodeConfig) -> None:
    """Raise `ConfigError` for settings that, if ignored, would weaken security, split the cluster or lose data."""
    mtls_listeners = {tls.name for tls in config.kafka_api_tls if tls.enabled and tls.require_client_auth}
    for index, listener in enumerate(config.kafka_api):
        if listener.authentication_method == "mtls_identity" and listener.name not in mtls_listeners:
            raise ConfigError(
                config.file,
                f"redpanda.kafka_api[{index}].authentication_method",
                "mtls_identity needs a listener that asks clients for certificates",
                "set enabled, truststore_file and require_client_auth in its entry of kafka_api_tls",
            )
    if config.fips_mode != "disabled":
        raise ConfigError(
            config.file, "redpanda.fips_mode", "is not available in this version", "set it to disabled"
        )


def unused_section_warnings(config: NodeConfig) -> list[str]:
    """Return warnings about sections that have no effect."""
    if config.services.get("schema_registry_client") is None:
        return []
    return [
        f"{config.file}: the section schema_registry_client is accepted without effect: the Schema Registry needs no client,"
        " as it is part of the broker"
    ]
