"""The observed state of a cluster and the desired state of a cluster file, in one data model. Pure."""

import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from types import MappingProxyType
from typing import Any, NamedTuple

from rpk.client.kafka.acls import Acl
from rpk.client.kafka.addresses import is_acl_host

KINDS = (
    "properties",
    "topics",
    "users",
    "roles",
    "acls",
    "quotas",
    "schemas",
    "transforms",
    "registry",
    "groups",
)
"""The kinds of objects in a cluster file, one per section."""
HOSTS = "hosts"
"""The kind of the steps of the deployment section."""
HIDDEN = "[secret]"
"""The placeholder that brokers return for a secret value."""
UNREAD = "[secret that was not read]"
"""The placeholder for a secret of the file that is not available. A state that has one is never applied."""
KEY_PAIRS = {
    "cloud_storage_access_key": "cloud_storage_secret_key",
    "cloud_storage_azure_storage_account": "cloud_storage_azure_shared_key",
    "iceberg_rest_catalog_aws_access_key": "iceberg_rest_catalog_aws_secret_key",
    "iceberg_rest_catalog_client_id": "iceberg_rest_catalog_client_secret",
}
"""Each property that identifies a login, and the secret property that is valid only with it."""
REGISTRY_DEFAULTS = {"compatibility": "BACKWARD", "normalize": "false", "mode": "READWRITE"}
"""The registry's global settings that a file can declare, with their defaults."""
SUBJECT_SETTINGS = ("mode", "normalize", "compatibilityGroup")
_REGISTRY_RESOURCES = ("subject", "registry")
_EMPTY: Mapping[str, Any] = MappingProxyType({})

Entity = tuple[tuple[str, str | None], ...]
"""A client quota entity, as sorted (type, name) pairs. The name None means the default entity."""


class Topic(NamedTuple):
    """A topic and its config overrides. In a desired state, a count of None is unmanaged; the last five
    fields are only observed.
    """

    partitions: int | None = None
    replicas: int | None = None
    configs: Mapping[str, str] = _EMPTY
    defaults: Mapping[str, str] = _EMPTY
    topic_id: str = ""
    internal: bool = False
    effective: Mapping[str, str] = _EMPTY
    fallbacks: Mapping[str, str] = _EMPTY
    """The value that each override would inherit after a reset, if the cluster reports it."""


class User(NamedTuple):
    """A SCRAM user. `password` comes from the file; `accepts` is whether the cluster accepts it, or None if
    it cannot be tested.
    """

    mechanism: str | None = None
    password: str | None = None
    accepts: bool | None = None
    other_mechanisms: tuple[str, ...] = ()
    """The other mechanisms for which the user has a password in the cluster."""


class Schema(NamedTuple):
    """One version of a subject. References are (name, subject, version); `metadata` and `rule_set` are JSON.

    If `id` and `version` are 0, the registry assigns them.
    """

    text: str
    type: str = "AVRO"
    references: tuple[tuple[str, str, int], ...] = ()
    metadata: str = ""
    rule_set: str = ""
    id: int = 0
    version: int = 0
    deleted: bool = False

    def body(self) -> dict[str, Any]:
        """Return the body of the Schema Registry request, without the ID and version."""
        references = [
            dict(zip(("name", "subject", "version"), each, strict=True)) for each in self.references
        ]
        contract = {"metadata": self.metadata, "ruleSet": self.rule_set}
        return {
            "schema": self.text,
            "schemaType": self.type,
            "references": references,
            **{key: json.loads(text) for key, text in contract.items() if text},
        }

    def has_content_of(self, other: Schema) -> bool:
        """Whether both have the same text, type, references, metadata and rules."""
        return self.body() == other.body()


class Subject(NamedTuple):
    """A subject's own compatibility level and its versions, oldest first.

    For a subject that the file declares, the observed versions are those of the file that the registry
    recognizes.
    """

    level: str | None = None
    versions: tuple[Schema, ...] = ()
    is_latest: bool = True
    """Whether the last of `versions` is the subject's latest."""
    numbers: tuple[int, ...] = ()
    """The observed numbers of all versions that are not deleted."""
    options: tuple[str, ...] = ()
    """The names of the observed settings that a file cannot declare, such as `alias`."""
    settings: Mapping[str, str] = _EMPTY
    """The subject's own `SUBJECT_SETTINGS`. In a desired state, "" removes one."""
    latest: Schema | None = None
    """The observed latest version, if it is not the declared one."""
    has_other_key_order: bool = False
    """Whether the observed latest version is the declared JSON Schema with its keys in another order."""


class Transform(NamedTuple):
    """A data transform. `settings` are Admin API fields. Without `code`, the file manages only `paused`."""

    settings: Mapping[str, Any]
    paused: bool = False
    env: Mapping[str, str] = _EMPTY
    sha256: str | None = None
    code: bytes | None = None
    first_deploy: Mapping[str, Any] = _EMPTY
    """Fields that a cluster does not report back, such as the start offset."""
    before_topic: bool = False
    """Whether it is an on-write transform whose topic a later step creates."""


@dataclass(slots=True)
class State:
    """Objects by kind and key. An ACL is its own key."""

    properties: dict[str, Any] = field(default_factory=dict)
    topics: dict[str, Topic] = field(default_factory=dict)
    users: dict[str, User] = field(default_factory=dict)
    roles: dict[str, frozenset[str]] = field(default_factory=dict)
    acls: dict[Acl, None] = field(default_factory=dict)
    quotas: dict[Entity, Mapping[str, float]] = field(default_factory=dict)
    schemas: dict[str, Subject] = field(default_factory=dict)
    transforms: dict[str, Transform] = field(default_factory=dict)
    registry: dict[str, str] = field(default_factory=dict)
    groups: dict[str, Mapping[str, str]] = field(default_factory=dict)

    def of(self, kind: str) -> dict[Any, Any]:
        """Return the objects of one of `KINDS`."""
        objects: dict[Any, Any] = getattr(self, kind)
        return objects


@dataclass(slots=True)
class Observed(State):
    """The part of a cluster's state that concerns one file. `properties` holds only explicitly set values."""

    cluster_id: str = ""
    effective: dict[str, Any] = field(default_factory=dict)
    """The effective values of all properties; empty if they were not read."""
    can_change_replicas: bool = True
    internal_topics: list[str] = field(default_factory=list)
    """The topics that an export skips."""
    unsupported_acls: list[Acl] = field(default_factory=list)
    """The ACLs that a cluster file cannot express."""
    unsupported_registry_settings: list[str] = field(default_factory=list)
    schema_conflicts: dict[str, str] = field(default_factory=dict)
    """For each declared subject with an ID or version number that is taken, the description of the conflict."""
    schema_referrers: dict[tuple[str, int], list[tuple[str, int]]] = field(default_factory=dict)
    """For each (subject, version) that `--prune` would delete, the live versions that reference it."""
    lists_transforms: bool = True
    """False if transforms are disabled, which hides those that are deployed."""
    reports_set_defaults: bool = True
    """Whether `properties` includes those that were set to their default value."""


@dataclass(slots=True)
class Desired(State):
    """The state that a cluster file declares, with its secrets and referenced files resolved."""

    cluster_id: str = ""
    prefixes: dict[str, tuple[str, ...]] = field(default_factory=dict)
    absent: dict[str, frozenset[Any]] = field(default_factory=dict)
    secret_properties: set[str] = field(default_factory=set)

    def concerns(self, kind: str) -> bool:
        """Whether the file declares or deletes objects of this kind."""
        return bool(self.of(kind) or self.prefixes.get(kind) or self.absent.get(kind))

    def forget(self, kind: str) -> None:
        """Neither declare nor delete objects of this kind."""
        self.of(kind).clear()
        self.prefixes[kind], self.absent[kind] = (), frozenset()

    def deletes(self, kind: str, key: Any) -> bool:  # noqa: ANN401 - the key of any kind
        """Whether `--prune` deletes the object with this key."""
        if key in self.of(kind):
            return False
        if key in self.absent.get(kind, ()):
            return True
        text = key.principal if kind == "acls" else name_of(kind, key)
        if kind == "topics" and is_managed_by_another_program(text):
            return False
        prefixes = self.prefixes.get(kind, ())
        if "*" in prefixes and not (kind == "acls" and self.wildcard_spares(key)):
            return True
        return text.startswith(prefixes)

    def wildcard_spares(self, acl: Acl) -> bool:
        """Whether `*` does not select the ACL, because an export may have left it out.

        An export lacks the registry's ACLs if it could not reach the registry, and then has no schemas either.
        """
        if acl.resource_type not in _REGISTRY_RESOURCES:
            return not is_acl_host(acl.host)
        return not (
            self.concerns("schemas")
            or self.concerns("registry")
            or any(each.resource_type in _REGISTRY_RESOURCES for each in self.acls)
        )


def is_managed_by_another_program(topic: str) -> bool:
    """Whether the name is one that brokers, registries, Kafka Streams, Connect or MirrorMaker give their own topics."""
    suffixes = (
        "-changelog",
        "-repartition",
        "-subscription-registration-topic",
        "-subscription-response-topic",
        ".internal",
    )
    connect = ("connect-configs", "connect-offsets", "connect-status", "heartbeats")
    return topic.startswith("_") or topic.endswith((*suffixes, *connect))


def name_of(kind: str, key: Any) -> str:  # noqa: ANN401 - the key of any kind
    """Return how plans name an object."""
    if kind == "quotas":
        return ",".join(f"{part}={'<default>' if name is None else name}" for part, name in key)
    if kind != "acls":
        return str(key)
    name = "" if key.resource_type in ("cluster", "registry") else f":{key.resource_name}"
    details = [f"{key.principal} {key.operation} {key.resource_type}{name}"]
    details += ["(prefixed)"] if key.pattern == "prefixed" else []
    details += [f"from {key.host}"] if key.host != "*" else []
    return " ".join([*(["DENY"] if key.permission == "deny" else []), *details])
