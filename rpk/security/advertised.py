"""The addresses at which other machines reach the cluster of the broker on this host."""

from rpk.client import admin
from rpk.config.endpoints import join_host_port
from rpk.config.node_check import WILDCARD_ADDRESSES, entries
from rpk.config.run import Run
from rpk.config.settings import Settings, is_on_this_host, split_address
from rpk.out.errors import RpkError
from rpk.security.rollout.access import with_values


def portable_settings(run: Run) -> Settings:
    """Return the run's settings, with every host's advertised address in place of those that came from this host's
    redpanda.yaml. The other hosts are taken to have the same ports.
    """
    settings = run.settings
    if {settings.values[key].source for key in ("brokers", "admin.hosts")} != {settings.node_source}:
        return settings
    try:
        with admin.connect(run) as client:
            brokers, config = client.brokers.all(), client.brokers.node_config()
    except RpkError as error:
        run.out.warning(
            f"the profile may work only on this host, because the cluster's addresses are unknown: {error.message}"
        )
        return settings
    own = {each["address"] for each in entries(config.get("kafka_api"))}
    if not all(is_on_this_host(each) or split_address(each)[0] in own for each in settings.brokers):
        return settings  # the file's rpk section names them
    advertised = entries(config.get("advertised_kafka_api") or config.get("kafka_api"))
    hosts = dict.fromkeys(each.get("public_address") or each["internal_rpc_address"] for each in brokers)
    if not advertised or any(is_on_this_host(join_host_port(host, 1)) for host in hosts):
        return settings
    ports = {"brokers": advertised[0]["port"]}
    # An API on another interface than Kafka's is not reached at the advertised address.
    shared = {*WILDCARD_ADDRESSES, *(each for each in own if not is_on_this_host(join_host_port(each, 1)))}
    if listener := next((each for each in entries(config.get("admin")) if each["address"] in shared), None):
        ports["admin.hosts"] = listener["port"]
    if settings.values["registry.hosts"].source == settings.node_source:
        address, port = split_address(settings.registry_addresses[0])
        if address == split_address(settings.brokers[0])[0]:
            ports["registry.hosts"] = port
    return with_values(
        settings, {key: ",".join(join_host_port(host, port) for host in hosts) for key, port in ports.items()}
    )
