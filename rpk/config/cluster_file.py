"""The model of a cluster file. Its docstrings are the descriptions in the JSON Schema for editors."""

from collections.abc import Sequence
from typing import Annotated, Any, Literal

from msgspec import Meta, Struct, field

from engine.model.topic_config import InvalidConfig, parse_topic_config
from engine.model.topic_name import topic_name_error
from rpk.config.config_values import topic_config_value
from rpk.config.scalars import as_bool, as_text
from rpk.config.topic_text import parse_topic
from rpk.config.typed_yaml import Document, Steps
from rpk.out.errors import UsageError

Name = Annotated[str, Meta(min_length=1)]
Operation = Literal[
    "all", "read", "write", "create", "delete", "alter", "describe", "cluster_action", "describe_configs",
    "alter_configs", "idempotent_write", "create_tokens", "describe_tokens", "two_phase_commit",
]  # fmt: skip


class Topic(Struct, forbid_unknown_fields=True):
    """A topic. A count that is left out is the cluster's default for a new topic, and is not changed later."""

    name: Name
    partitions: Annotated[int, Meta(ge=1, lt=2**31)] | None = None
    replicas: Annotated[int, Meta(ge=1, lt=2**15)] | None = None
    configs: dict[str, str | list[str]] = field(default_factory=dict)

    @property
    def config_texts(self) -> dict[str, str]:
        """The configs as brokers take them."""
        return {name: _config_text(name, value) for name, value in self.configs.items()}


class Secret(Struct, forbid_unknown_fields=True):
    """A value that is read from a file or from an environment variable."""

    file: str = ""
    env: str = ""


class User(Struct, forbid_unknown_fields=True):
    """A SCRAM user. Without a password, that of an existing user is left alone."""

    name: Name
    password: str | Secret = ""
    mechanism: Literal["SCRAM-SHA-256", "SCRAM-SHA-512"] | None = None


class Role(Struct, forbid_unknown_fields=True):
    """A role and its members."""

    name: Name
    members: list[Name] = field(default_factory=list)


class Acl(Struct, forbid_unknown_fields=True):
    """Allows or denies each operation on each of the resources."""

    principal: Name
    operations: Annotated[list[Operation], Meta(min_length=1)]
    topics: list[Name] = field(default_factory=list)
    groups: list[Name] = field(default_factory=list)
    transactional_ids: list[Name] = field(default_factory=list)
    subjects: list[Name] = field(default_factory=list)
    cluster: bool = False
    registry: bool = False
    pattern: Literal["literal", "prefixed"] = "literal"
    permission: Literal["allow", "deny"] = "allow"
    host: Name = "*"


class QuotaEntity(Struct, forbid_unknown_fields=True):
    """Whom a quota limits; <default> stands for all without a quota of their own."""

    user: Name | None = None
    client_id: Name | None = None
    client_id_prefix: Name | None = None
    ip: Name | None = None


class Quota(QuotaEntity, forbid_unknown_fields=True):
    """Limits such as producer_byte_rate: 10MiB."""

    limits: dict[str, str] = field(default_factory=dict)


class Reference(Struct, forbid_unknown_fields=True):
    """A schema that another one uses under this name."""

    name: Name
    subject: Name
    version: Annotated[int, Meta(ge=1, lt=2**31)]


class Schema(Struct, forbid_unknown_fields=True):
    """A schema, as text or in a file. The type defaults to that of the file's extension, or AVRO.

    With id and version, it is imported under those numbers. Metadata and rule_set are JSON text.
    """

    schema: str = ""
    file: str = ""
    type: Literal["AVRO", "PROTOBUF", "JSON"] | None = None
    references: list[Reference] = field(default_factory=list)
    id: Annotated[int, Meta(ge=1, lt=2**31)] | None = None
    version: Annotated[int, Meta(ge=1, lt=2**31)] | None = None
    deleted: bool = False
    metadata: str = ""
    rule_set: str = ""


class Subject(Schema, forbid_unknown_fields=True, kw_only=True):
    """A subject with its latest schema, and optionally the earlier versions to register before it.

    Its settings are mode, normalize and compatibilityGroup. An empty value removes one; one that is left out is not changed.
    """

    name: Name
    earlier: list[Schema] = field(default_factory=list)
    settings: dict[str, str] = field(default_factory=dict)
    compatibility: (
        Literal[
            "NONE",
            "BACKWARD",
            "BACKWARD_TRANSITIVE",
            "FORWARD",
            "FORWARD_TRANSITIVE",
            "FULL",
            "FULL_TRANSITIVE",
        ]
        | None
    ) = None


class Group(Struct, forbid_unknown_fields=True):
    """The configs of a consumer, share or streams group."""

    name: Name
    configs: dict[str, str | list[str]] = field(default_factory=dict)

    @property
    def config_texts(self) -> dict[str, str]:
        """The configs as brokers take them."""
        return {name: _config_text(name, value) for name, value in self.configs.items()}


class Transform(Struct, forbid_unknown_fields=True):
    """A data transform. Without a file it must exist, and its code and variables are left alone."""

    name: Name
    input_topic: Name
    output_topics: Annotated[list[Name], Meta(min_length=1)]
    file: str = ""
    env: dict[str, str | Secret] = field(default_factory=dict)
    compression: Literal["none", "gzip", "snappy", "lz4", "zstd"] = "none"
    on_error: Literal["stop", "skip", "dead-letter"] = "stop"
    dead_letter_topic: str = ""
    allowed_hosts: list[Name] = field(default_factory=list)
    from_offset: str = ""
    paused: bool = False
    on_write: bool = False


class Names(Struct, forbid_unknown_fields=True):
    """Names or prefixes, by kind."""

    properties: list[Name] = field(default_factory=list)
    topics: list[Name] = field(default_factory=list)
    users: list[Name] = field(default_factory=list)
    roles: list[Name] = field(default_factory=list)
    schemas: list[Name] = field(default_factory=list)
    transforms: list[Name] = field(default_factory=list)
    registry: list[Name] = field(default_factory=list)
    groups: list[Name] = field(default_factory=list)


class Prefixes(Names, forbid_unknown_fields=True):
    """With --prune, undeclared objects with these prefixes are deleted; * is all. ACLs go by their principal."""

    acls: list[Name] = field(default_factory=list)
    quotas: list[Name] = field(default_factory=list)


class Absent(Names, forbid_unknown_fields=True):
    """With --prune, exactly these objects are deleted."""

    acls: list[Acl] = field(default_factory=list)
    quotas: list[QuotaEntity] = field(default_factory=list)


_Word = Annotated[str, Meta(pattern=r"^[^,=\s]*$")]


class Host(Struct, forbid_unknown_fields=True):
    """A host by its SSH name. address is for other brokers, and public_address for clients."""

    name: _Word
    address: _Word = ""
    public_address: _Word = ""
    rack: str = ""


class Release(Struct, forbid_unknown_fields=True):
    """The executable or .deb of make dist, from an HTTPS url or a file."""

    sha256: Annotated[str, Meta(pattern="^[0-9a-fA-F]{64}$", max_length=64)]
    url: str = ""
    file: str = ""


class Deployment(Struct, forbid_unknown_fields=True):
    """The cluster's hosts and release. shards and data_directory apply to new hosts; open omits TLS and logins."""

    hosts: Annotated[list[Host], Meta(min_length=1, max_length=256)]
    release: Release
    shards: Annotated[int, Meta(ge=1, le=4096)] | None = None
    data_directory: str = ""
    open: bool = False


class ClusterFile(Struct, forbid_unknown_fields=True):
    """What a cluster is to have. With cluster_id, any other cluster is refused."""

    cluster_id: str = ""
    properties: dict[str, Any] = field(default_factory=dict)
    topics: list[Topic] = field(default_factory=list)
    users: list[User] = field(default_factory=list)
    roles: list[Role] = field(default_factory=list)
    acls: list[Acl] = field(default_factory=list)
    quotas: list[Quota] = field(default_factory=list)
    schemas: list[Subject] = field(default_factory=list)
    transforms: list[Transform] = field(default_factory=list)
    registry: dict[str, str] = field(default_factory=dict)
    groups: list[Group] = field(default_factory=list)
    prune: Prefixes = field(default_factory=Prefixes)
    absent: Absent = field(default_factory=Absent)
    deployment: Deployment | None = None


def read(document: Document, *, any_engine: bool) -> ClusterFile:
    """Return the validated file, with principals as `User:NAME`. Raises ConfigError with the line at fault.

    any_engine: leave topic configs to the cluster, which may know others than the bundled broker.
    """
    cluster_file = document.decode(ClusterFile)
    for at, topic in enumerate(cluster_file.topics):
        if topic is not None and topic.name is not None:
            _check_topic(document, ("topics", at), topic, any_engine=any_engine)
    for at, group in enumerate(cluster_file.groups):
        if group is not None:
            _check_configs(document, ("groups", at), group.configs, any_engine=True)
    for steps, acls in ((("acls",), cluster_file.acls), (("absent", "acls"), cluster_file.absent.acls)):
        for at, acl in enumerate(acls):
            if document.is_decoded(*steps, at):
                _check_acl(document, (*steps, at), acl)
    for at, role in enumerate(cluster_file.roles):
        if document.is_decoded("roles", at):
            role.members = [_principal(document, ("roles", at, "members"), member) for member in role.members]
    for kind in ("topics", "users", "roles", "schemas", "transforms", "groups"):
        _check_unique(document, kind, getattr(cluster_file, kind))
    if not document.is_decoded("deployment"):
        cluster_file.deployment = None
    if cluster_file.deployment:
        _check_deployment(document, cluster_file.deployment)
    return cluster_file


def _check_deployment(document: Document, section: Deployment) -> None:
    if bool(section.release.url) == bool(section.release.file):
        document.reject(("deployment", "release"), "needs exactly one of url and file")
    if section.release.url and not section.release.url.startswith("https://"):
        document.reject(("deployment", "release", "url"), "must be an https:// URL")
    if section.data_directory and not section.data_directory.startswith("/"):
        document.reject(("deployment", "data_directory"), "must be an absolute path")
    names = [host.name for host in section.hosts]
    for at, name in enumerate(names):
        if name in names[:at]:
            document.reject(("deployment", "hosts", at), f"{name} is listed twice")


def _check_topic(document: Document, steps: Steps, topic: Topic, *, any_engine: bool) -> None:
    """Validate a topic, and move the counts of a name such as `orders:12:3` into their fields."""
    if ":" in topic.name:
        if topic.partitions or topic.replicas:
            document.reject(
                steps,
                "partitions or replicas are set both in the name and as keys",
                hint="remove the counts from the name",
            )
        try:
            topic.name, topic.partitions, topic.replicas = parse_topic(topic.name)
        except UsageError as error:
            document.reject(steps, error.message, hint=error.hint)
            topic.name = topic.name.partition(":")[0]
    if problem := topic_name_error(topic.name):
        document.reject((*steps, "name"), problem)
    _check_configs(document, steps, topic.configs, any_engine=any_engine)


def _check_configs(
    document: Document, steps: Steps, configs: dict[str, str | list[str]], *, any_engine: bool
) -> None:
    """Report the invalid configs, and remove them."""
    for name, value in list(configs.items()):
        config_steps = (*steps, "configs", name)
        try:
            text = _config_text(name, value)
            if not any_engine:
                parse_topic_config(name, text)
        except UsageError as error:
            document.reject(config_steps, error.message, hint=error.hint)
            del configs[name]
        except InvalidConfig as error:
            document.reject(config_steps, error.message)
            del configs[name]


def _config_text(name: str, value: str | list[str]) -> str:
    if isinstance(value, list):
        return ",".join(value)
    flag = as_bool(value)
    return topic_config_value(name, value) if flag is None else as_text(flag)


def _check_acl(document: Document, steps: Steps, acl: Acl) -> None:
    if not any((acl.topics, acl.groups, acl.transactional_ids, acl.subjects, acl.cluster, acl.registry)):
        document.reject(
            steps,
            "specifies no topics or groups, and no other resource",
            hint='add topics: [NAME], or topics: ["*"] for all',
        )
    acl.principal = _principal(document, (*steps, "principal"), acl.principal)


def _principal(document: Document, steps: Steps, text: str) -> str:
    kind, name = text.split(":", 1) if ":" in text else ("User", text)
    if not kind or not name.strip():
        document.reject(steps, "is incomplete", hint="use NAME or User:NAME")
    return f"{'User' if kind.lower() == 'user' else kind}:{name.strip()}"


def _check_unique(
    document: Document, key: str, items: Sequence[Topic | User | Role | Subject | Transform | Group]
) -> None:
    first: dict[str, object] = {}
    for at, item in enumerate(items):
        if document.is_decoded(key, at) and first.setdefault(item.name, item) != item:
            document.reject((key, at), f"{item.name} is listed twice, with different values")
