"""Finds the hosts behind Kafka metadata, in which a shard looks like any other broker."""

from typing import TYPE_CHECKING

from rpk.client.hosts import NO_HOSTS, Hosts
from rpk.config.address_sources import ADMIN
from rpk.config.settings import split_address
from rpk.out.errors import RpkError

if TYPE_CHECKING:
    from rpk.client.kafka.model import Metadata
    from rpk.config.run import Run

TIMEOUT_S = 2.0


def look_up_hosts(run: Run, metadata: Metadata) -> Hosts:
    """Query the Admin API if some brokers may be shards. Without a response, each broker counts as a host."""
    live = {each.host for each in metadata.brokers}
    if len(live) == len(metadata.brokers) or not (metadata.cluster_id or "").startswith("redpanda."):
        return NO_HOSTS
    from rpk.client import admin

    try:
        settings = run.settings
        if settings.is_default(ADMIN.key) and settings.admin_login and settings.admin_tls is None:
            return NO_HOSTS  # not worth sending a password in plaintext to an address that nobody configured
        run.check_addresses(run, ADMIN)
        addresses = sorted(settings.admin_addresses, key=lambda each: split_address(each)[0] not in live)
        with admin.connect_to(run, addresses, TIMEOUT_S, quiet=True) as client:
            return Hosts.from_brokers(client.brokers.all())
    except RpkError as error:
        run.debug(f"shards are not grouped by host: {error.message}")
        return NO_HOSTS
