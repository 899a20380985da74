"""The conditions of connections between brokers: handshakes that one side keeps refusing."""

import logging

from engine.base.conditions import FROM_TABLE, Kind
from engine.rpc.errors import Refusal

logger = logging.getLogger("engine.rpc")

REPORTED = {FROM_TABLE: True}
"""The `extra` of log lines about refusals, which are logged at once although their conditions have a delay."""

SLOW_HANDSHAKE_FIX = "check both brokers for CPU overload, and the network between them for packet loss"

CALLER_REFUSED = Kind(
    name="rpc_caller_refused",
    area="network",
    summary="connections from {subject} to the port between brokers are refused",
    fix="if it is a broker, give it the same TLS settings as the others (rpk security status); "
    "clients must use the Kafka port instead",
    logger=logger,
    after_s=10.0,
    expires_s=30.0,
    log_level=logging.DEBUG,
)
PEER_REFUSED = Kind(
    name="rpc_handshake_refused",
    area="network",
    summary="the handshake with broker {subject} is refused",
    fix="read the log of broker {subject}",
    logger=logger,
    after_s=10.0,
    expires_s=10.0,
    explains=("nodes_down", "unreachable_nodes", "advertised_rpc_address_unreachable", CALLER_REFUSED.name),
    log_level=logging.DEBUG,
    is_about_broker=True,
)
FIXES: dict[int, str] = {
    Refusal.VERSION: "run the same release on all brokers, and upgrade one release at a time",
    Refusal.CLUSTER: "one of the two has the data directory or the address of another cluster's broker: "
    "correct its data_directory, seed_servers or advertised_rpc_api, or stop it",
    Refusal.WRONG_NODE: "another broker has taken over the address: correct redpanda.advertised_rpc_api, "
    "or remove a replaced broker with rpk cluster brokers decommission ID --force",
    Refusal.NODE_ID_TAKEN: "remove redpanda.node_id from the new broker's redpanda.yaml, and start it with an empty data directory",
    Refusal.SECRET: "give a new broker the cluster's redpanda.join_secret_file; "
    "check that an existing one runs on its own data directory",
    Refusal.DECOMMISSIONED: "stop the decommissioned broker, or empty its data directory to let it join as a new one",
    Refusal.RUNNING: "stop the process that runs on a copy of the data directory",
    Refusal.CERTIFICATE: "give both brokers valid certificates from a CA that the other trusts; rpk security status shows them",
}
"""The fix for each `Refusal`."""
