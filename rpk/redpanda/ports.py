"""The default ports of a host, and those of its further shards."""

ADMIN_PORT, KAFKA_PORT, RPC_PORT = 9644, 9092, 33145
REGISTRY_PORT, PROXY_PORT = 8081, 8082
PORT_STRIDE = 10


def shard_ports(first: int, shards: int) -> range:
    """Return the port of each shard, for a listener whose port in redpanda.yaml is `first`."""
    return range(first, min(first + shards * PORT_STRIDE, 2**16), PORT_STRIDE)
