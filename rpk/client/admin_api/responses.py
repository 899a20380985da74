"""Types of Admin API responses, for type checking only.

They list the fields that commands read. Other fields pass through unchanged, and nothing is validated at run time,
because Redpanda and earlier releases add and omit fields.
"""

from typing import Any, NotRequired, TypedDict

PartitionKey = tuple[str, str, int]
"""Namespace, topic and partition."""


class Broker(TypedDict):
    """A member of the cluster."""

    node_id: int
    internal_rpc_address: str
    internal_rpc_port: int
    membership_status: str
    maintenance_status: dict[str, Any]
    public_address: NotRequired[str]
    """The host that it advertises to clients, if that differs from the RPC address."""
    is_alive: NotRequired[bool]
    version: NotRequired[str]
    recovery_mode_enabled: NotRequired[bool]


class ConfigStatus(TypedDict):
    """The version of the cluster configuration that one broker has applied."""

    node_id: int
    config_version: int
    restart: NotRequired[bool]


class Replica(TypedDict):
    """The location of one replica."""

    node_id: int
    core: int


class Move(TypedDict):
    """A partition reassignment in progress."""

    ns: str
    topic: str
    partition: int
    previous_replicas: list[Replica]
    current_replicas: list[Replica]
    partition_size: int
    bytes_moved: int
    bytes_left_to_move: int


class LostArchive(TypedDict):
    """A partition whose manifest is missing from the bucket, and the offsets that existed only there."""

    topic: str
    partition: int
    lost_from: int
    lost_upto: int


class Migration(TypedDict):
    """A mount or unmount of topics."""

    id: int
    state: str
    migration: dict[str, Any]
    reason: NotRequired[str]


class RoleMember(TypedDict):
    """A principal that has a role."""

    name: str
    principal_type: str
