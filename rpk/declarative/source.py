"""Turns a cluster file into the desired state, and remembers the line of each object."""

import hashlib
import os
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from itertools import product
from typing import Any

from rpk.client.kafka.acls import Acl
from rpk.client.kafka.addresses import KINDS_WITH_ADDRESSES, normalized
from rpk.cluster.config import properties
from rpk.cluster.quotas.texts import DEFAULT_NAME, parse_quota_value
from rpk.config import cluster_file
from rpk.config.config_values import property_value
from rpk.config.typed_yaml import Document, Steps
from rpk.declarative.inputs import Inputs, refuse_placeholder
from rpk.declarative.limits import OBJECTS_MAX, read_document
from rpk.declarative.schema_source import check_versions, setting
from rpk.declarative.state import (
    KINDS,
    REGISTRY_DEFAULTS,
    SUBJECT_SETTINGS,
    UNREAD,
    Desired,
    Entity,
    Schema,
    Subject,
    Topic,
    Transform,
    User,
    name_of,
)
from rpk.declarative.steps import Refusal
from rpk.out.errors import ConfigError, RpkError, UsageError
from rpk.registry.schema_file import schema_type
from rpk.system import files
from rpk.wasm.deploy import WASM_MAGIC, start_position

ACL_LISTS = {
    "topic": "topics",
    "group": "groups",
    "transactional_id": "transactional_ids",
    "subject": "subjects",
}
ACL_FLAGS = {"cluster": "kafka-cluster", "registry": ""}
"""Singleton resource types, and the name of their only resource."""
REVERT_COMMENT = "To revert: rpk cluster apply --prune -f FILE"
"""The first line of a revert file, which identifies it."""
QUOTA_PARTS = {"client-id": "client_id", "client-id-prefix": "client_id_prefix", "ip": "ip", "user": "user"}


class Source:
    """A parsed cluster file. Errors are ConfigErrors with the offending line, which the document raises or collects."""

    def __init__(self, document: Document, inputs: Inputs, *, any_engine: bool = True) -> None:
        self.document = document
        self.inputs = inputs
        self._locations: dict[tuple[str, Any], Steps] = {}
        file = cluster_file.read(document, any_engine=any_engine)
        _check_object_count(document, file)
        self.desired = Desired(cluster_id=file.cluster_id)
        self.deployment = file.deployment
        if file.deployment and file.deployment.release.file:
            file.deployment.release.file = inputs.path(file.deployment.release.file)
        for name, value in file.properties.items():
            with document.reporting():
                self._add("properties", name, self._property(name, value), ("properties", name))
        for name, text in file.registry.items():
            with self._checking("registry", name):
                self._add("registry", name, setting(name, text, REGISTRY_DEFAULTS), ("registry", name))
        for kind in (kind for kind in KINDS if kind not in ("properties", "registry")):
            for at, item in enumerate(getattr(file, kind)):
                # The configs of a topic or group can be checked whatever its other fields are.
                if document.is_decoded(kind, at) or (kind in ("topics", "groups") and item and item.name):
                    with self._checking(kind, at):
                        for key, value in self._objects(kind, item, (kind, at)):
                            self._add(kind, key, value, (kind, at))
        for kind in KINDS:
            self._read_deletions(kind, file)

    @classmethod
    def from_path(
        cls,
        path: str,
        environment: Mapping[str, str],
        *,
        any_engine: bool = True,
        inputs: type[Inputs] = Inputs,
    ) -> Source:
        """Read a trusted local file, which may reference any file or environment variable."""
        return cls(read_document(path), inputs(os.path.dirname(path), environment), any_engine=any_engine)

    @property
    def allows_pruning(self) -> bool:
        """Whether the file states what `--prune` selects. A revert file may select only settings."""
        return bool(self.document.keys & {"prune", "absent"}) or self.document.begins_with(
            f"# {REVERT_COMMENT}"
        )

    def missing_end_marker(self) -> ConfigError:
        """Return the error for pruning with a file that may have been cut off."""
        return self.document.error(
            ("prune",),
            "the file must end with a line of three dots (...) to be used for pruning",
            hint="add that line; it shows that the file was not cut off, which would delete the rest",
        )

    def mentions(self, kind: str, key: object) -> bool:
        """Whether the file declares the object or lists it as absent."""
        return (kind, key) in self._locations

    def locate(self, kind: str, key: object) -> str:
        """Return `path:line` of an object that the file mentions."""
        return self.document.locate(self._locations[kind, key])

    def error(self, refusal: Refusal) -> ConfigError:
        """Return a refusal as an error that names the line of its object."""
        location = self._locations.get((refusal.kind, refusal.key))
        is_in_section = refusal.key is None and self.desired.of(refusal.kind)
        steps = (
            (*location, *refusal.field)
            if location
            else (refusal.kind,)
            if is_in_section
            else ("prune", refusal.kind)
        )
        return self.document.error(steps, self.inputs.redacted(refusal.problem), hint=refusal.hint)

    @property
    def has_normalized_addresses(self) -> bool:
        """Whether every IP address in the file has this broker's spelling."""
        return all(
            normalized(kind, key) == key
            for kind in KINDS_WITH_ADDRESSES
            for key in (*self.desired.of(kind), *self.desired.absent[kind])
        )

    def normalize_addresses(self) -> None:
        """Spell the IP addresses of ACLs and quotas as this broker stores them, so that they compare equal."""
        for kind in KINDS_WITH_ADDRESSES:
            declared, absent = dict(self.desired.of(kind)), set()
            self.desired.of(kind).clear()
            for key, value in declared.items():
                self._add(kind, normalized(kind, key), value, self._locations[kind, key])
            for written in self.desired.absent[kind]:
                key, steps = normalized(kind, written), self._locations[kind, written]
                if key in self.desired.of(kind):
                    raise self.document.error(steps, f"{name_of(kind, key)} is also declared")
                absent.add(key)
                self._locations[kind, key] = steps
            self.desired.absent[kind] = frozenset(absent)

    def type_properties(self, schema: Mapping[str, Mapping[str, Any]]) -> None:
        """Convert the declared properties to the cluster's canonical names and types."""
        names, desired, typed = properties.aliases(schema), self.desired, {}
        for name, value in desired.properties.items():
            with self._checking("properties", name):
                if name not in names:
                    raise properties.unknown_property_error(name, list(names))
                if name in properties.NEVER_WRITTEN:
                    raise UsageError("identifies the cluster and cannot be set")
                if names[name] in typed:
                    raise UsageError(f"is set twice, also as {names[name]} or another alias")
                if schema[names[name]].get("is_secret") and name not in desired.secret_properties:
                    refuse_placeholder(value)
                typed[names[name]] = (
                    value if value == UNREAD else property_value(schema[names[name]], name, value)
                )
                self._locations["properties", names[name]] = self._locations["properties", name]
                if name in desired.secret_properties or schema[names[name]].get("is_secret"):
                    desired.secret_properties.add(names[name])
        desired.properties = typed
        absent = set()
        for name in sorted(desired.absent.get("properties", ())):
            with self._checking(*self._locations["properties", name]):
                if name not in names:
                    raise properties.unknown_property_error(name, list(names))
                if names[name] in typed:
                    raise UsageError(f"{name} is also declared")
                self._locations["properties", names[name]] = self._locations["properties", name]
                absent.add(names[name])
        desired.absent["properties"] = frozenset(absent)

    @contextmanager
    def _checking(self, *steps: str | int) -> Iterator[None]:
        """Report an error that ends the block, with the line of `steps`."""
        with self.document.reporting(), self._errors_at(*steps):
            yield

    @contextmanager
    def _errors_at(self, *steps: str | int) -> Iterator[None]:
        try:
            yield
        except RpkError as error:
            if isinstance(error, ConfigError) and error.message.startswith(f"{self.document.path}:"):
                raise
            problem = error.message if error.cause is None else f"{error.message}: {error.cause}"
            raise self.document.error(steps, self.inputs.redacted(problem), hint=error.hint) from error

    def _add(self, kind: str, key: object, value: object, steps: Steps) -> None:
        if self.desired.of(kind).setdefault(key, value) != value:
            self.document.reject(steps, f"{name_of(kind, key)} is listed twice, with different values")
        self._locations.setdefault((kind, key), steps)

    def _read_deletions(self, kind: str, file: cluster_file.ClusterFile) -> None:
        prefixes = []
        for at, prefix in enumerate(getattr(file.prune, kind)):
            if not self.document.is_decoded("prune", kind, at):
                continue
            if "*" in prefix and prefix != "*":
                hint = f"remove the asterisk: {prefix.partition('*')[0]} already matches as a prefix"
                self.document.reject(("prune", kind, at), "only a lone * is a wildcard", hint=hint)
            with self._checking("prune", kind, at):
                prefixes.append(_prefix(kind, prefix))
        self.desired.prefixes[kind] = tuple(prefixes)
        keys = set()
        for at, item in enumerate(getattr(file.absent, kind)):
            if not self.document.is_decoded("absent", kind, at):
                continue
            with self._checking("absent", kind, at):
                for key in _acls(item) if kind == "acls" else [_entity(item) if kind == "quotas" else item]:
                    if key in self.desired.of(kind):
                        raise UsageError(f"{name_of(kind, key)} is also declared")
                    keys.add(key)
                    self._locations[kind, key] = ("absent", kind, at)
        self.desired.absent[kind] = frozenset(keys)

    def _objects(self, kind: str, item: Any, steps: Steps) -> Iterator[tuple[object, object]]:  # noqa: ANN401 - of any kind
        if kind == "topics":
            if "replication.factor" in item.configs and item.replicas:
                raise UsageError("sets both replicas and the config replication.factor")
            configs = item.config_texts
            factor = configs.pop("replication.factor", "")
            if factor and not factor.isdecimal():
                raise UsageError("replication.factor is not a positive integer", hint="use replicas: N")
            yield item.name, Topic(item.partitions, item.replicas or int(factor or 0) or None, configs)
        elif kind == "users":
            with self._errors_at(*steps, "password"):
                refuse_placeholder(item.password)
            yield item.name, User(item.mechanism, self._text(item.password, *steps, "password") or None)
        elif kind == "roles":
            yield item.name, frozenset(item.members)
        elif kind == "acls":
            yield from ((acl, None) for acl in _acls(item))
        elif kind == "quotas":
            limits = {}
            for key, text in item.limits.items():
                with self._checking(*steps, "limits", key):
                    limits[key] = parse_quota_value(text, key, key)
            yield _entity(item), limits
        elif kind == "schemas":
            yield item.name, self._subject(item, steps)
        elif kind == "groups":
            yield item.name, item.config_texts
        else:
            yield item.name, self._transform(item, steps)

    def _text(self, value: str | cluster_file.Secret, *steps: str | int) -> str:
        with self._errors_at(*steps):
            return value if isinstance(value, str) else self.inputs.secret(value)

    def _property(self, name: str, value: object) -> object:
        if not isinstance(value, dict) or value.keys() not in ({"file"}, {"env"}):
            return value
        self.desired.secret_properties.add(name)
        return self._text(
            cluster_file.Secret(**{key: str(each) for key, each in value.items()}), "properties", name
        )

    def _subject(self, item: cluster_file.Subject, steps: Steps) -> Subject:
        has_schema = item.schema or item.file or item.earlier or item.id or item.version or item.deleted
        versions = tuple(map(self._schema, [*item.earlier, *([item] if has_schema else [])]))
        check_versions(versions)
        settings = {}
        for name, text in item.settings.items():
            with self._checking(*steps, "settings", name):
                settings[name] = setting(name, text, SUBJECT_SETTINGS, allow_empty=True)
        return Subject(item.compatibility, versions, settings=settings)

    def _schema(self, item: cluster_file.Schema) -> Schema:
        if bool(item.schema) == bool(item.file):
            raise UsageError("needs exactly one of schema and file")
        text = item.schema or files.require_unicode(
            files.decode(self.inputs.file(item.file), item.file), item.file
        )
        kind = item.type or (schema_type(item.file, None) if item.file else "AVRO")
        references = tuple((each.name, each.subject, each.version) for each in item.references)
        numbers = item.id or 0, item.version or 0
        return Schema(text, kind, references, item.metadata, item.rule_set, *numbers, item.deleted)

    def _transform(self, item: cluster_file.Transform, steps: Steps) -> Transform:
        if bool(item.dead_letter_topic) != (item.on_error == "dead-letter"):
            raise UsageError("on_error: dead-letter and dead_letter_topic require each other")
        if item.env and not item.file:
            raise UsageError("env requires file, because variables are deployed with the code")
        keys = (
            "input_topic",
            "output_topics",
            "compression",
            "on_error",
            "dead_letter_topic",
            "allowed_hosts",
            "on_write",
        )
        settings = {key: getattr(item, key) for key in keys}
        if not item.file:
            return Transform(settings, item.paused)
        if not (code := self.inputs.file(item.file)):
            raise UsageError(f"{item.file} is empty")
        first: dict[str, Any] = (
            {} if code.startswith(WASM_MAGIC) else {"file_name": os.path.basename(item.file)}
        )
        first |= {"offset": start_position(item.from_offset)} if item.from_offset else {}
        env = {key: self._text(value, *steps, "env", key) for key, value in item.env.items()}
        return Transform(settings, item.paused, env, hashlib.sha256(code).hexdigest(), code, first)


def _check_object_count(document: Document, file: cluster_file.ClusterFile) -> None:
    count = 0
    for parent, sections in (((), file), (("absent",), file.absent)):
        for kind in KINDS:
            for at, item in enumerate(getattr(sections, kind)):
                count += _acl_count(item) if kind == "acls" and document.is_decoded(*parent, kind, at) else 1
                if count > OBJECTS_MAX:
                    raise document.error(
                        (*parent, kind, at),
                        f"the file exceeds {OBJECTS_MAX:,} objects",
                        hint="use prefixed ACLs, since each operation on each resource counts, or split the file",
                    )


def _acl_count(item: cluster_file.Acl) -> int:
    resources = sum(len(getattr(item, key)) for key in ACL_LISTS.values()) + item.cluster + item.registry
    return resources * len(item.operations)


def _prefix(kind: str, text: str) -> str:
    """Normalize a prune prefix to the form of the object names that it is compared with."""
    if text == "*" or kind not in ("acls", "quotas"):
        return text
    if kind == "acls":
        principal_type, name = text.split(":", 1) if ":" in text else ("User", text)
        return f"{'User' if principal_type.lower() == 'user' else principal_type}:{name}"
    part, equals, name = text.partition("=")
    if (part := part.replace("_", "-")) not in QUOTA_PARTS or not equals:
        raise UsageError(
            "does not say whose quotas it selects", hint="use user=PREFIX, client_id=PREFIX or ip=PREFIX"
        )
    return f"{part}={name}"


def _acls(item: cluster_file.Acl) -> list[Acl]:
    resources = [(kind, name, item.pattern) for kind, key in ACL_LISTS.items() for name in getattr(item, key)]
    resources += [(kind, name, "literal") for kind, name in ACL_FLAGS.items() if getattr(item, kind)]
    return [
        Acl(kind, name, pattern, item.principal, item.host, operation, item.permission)
        for (kind, name, pattern), operation in product(resources, item.operations)
    ]


def _entity(item: cluster_file.QuotaEntity) -> Entity:
    names = {part: getattr(item, key) for part, key in QUOTA_PARTS.items() if getattr(item, key)}
    if not names:
        raise UsageError(f"names none of {', '.join(QUOTA_PARTS.values())}")
    return tuple((part, None if name == DEFAULT_NAME else name) for part, name in names.items())
