"""Reads the parts of a cluster's state that a cluster file or an export needs."""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import islice
from typing import Any

from engine.model.topic_properties import IMPORT_SOURCE
from rpk.client import admin, registry, registry_acls
from rpk.client.deadline import Deadline
from rpk.client.kafka import client as kafka
from rpk.client.kafka.acls import EVERY_ACL
from rpk.client.kafka.client import KafkaClient
from rpk.client.kafka.configs import GROUP, TOPIC, Config
from rpk.client.kafka.data_loss import inherited_value
from rpk.client.kafka.errors import broker_error
from rpk.client.registry import RegistryClient
from rpk.client.users import Users
from rpk.cluster.config.properties import NEVER_WRITTEN
from rpk.config.address_sources import ADMIN, REGISTRY, Api
from rpk.config.run import Run
from rpk.config.settings import Settings, Value
from rpk.declarative import schema_reader
from rpk.declarative.mistakes import CHECKED_CONFIGS
from rpk.declarative.source import ACL_FLAGS, ACL_LISTS
from rpk.declarative.state import UNREAD, Desired, Observed, Subject, Topic, Transform, User
from rpk.declarative.subject_names import context_of
from rpk.declarative.topic_steps import CREATE_ONLY
from rpk.out.errors import AuthError, NotFound, OperationFailed, RpkError, result_or_raise, results_or_raise
from rpk.wasm.deployed import list_transforms

REQUEST_S = 60.0
BATCH = 250
SASL_AUTHENTICATION_FAILED, SECURITY_DISABLED = 58, 54
_API_ABSENT_ERRORS = (
    "CONNECTION_REFUSED",
    "OTHER_CLUSTER",
    "NOT_ADMIN_API",
    "NOT_A_REGISTRY",
    "DIAL_TIMED_OUT",
)
_INTERNAL_TOPIC = re.compile(r"__|_schemas$|_redpanda\.|_confluent[-_]")
"""The names of the topics of brokers and registries, not all of which are flagged as internal."""

_BUNDLED_ONLY = "broker_overrides"
"""A property that Redpanda lacks. Redpanda may omit a property that was set to its default from the set ones."""


class Unsupported(OperationFailed):
    """The cluster does not support this kind of object, as opposed to failing to respond."""

    default_name = "UNSUPPORTED"


def is_denial(error: object) -> bool:
    """Whether the cluster refused a request for lack of a permission, as opposed to rejecting the login."""
    return isinstance(error, AuthError) and (
        error.name.endswith("_AUTHORIZATION_FAILED") or str(error.code).startswith("403")
    )


def batches[T](items: Iterable[T]) -> Iterator[list[T]]:
    """Split into lists that fit into one request."""
    iterator = iter(items)
    while batch := list(islice(iterator, BATCH)):
        yield batch


class Observer:
    """A reader that fills `observed`, one kind at a time. Objects that `desired` neither declares nor deletes
    are only listed. With `all_topics`, as for an export, every topic that is not internal is read, and so are deleted
    subjects and the settings of contexts. With `skips_denied`, a topic that the caller may not describe, or its
    configs, are removed from `desired` and listed in `unchecked`.
    """

    def __init__(
        self, run: Run, desired: Desired, *, all_topics: bool = False, skips_denied: bool = False
    ) -> None:
        self.unchecked: list[str] = []
        self._skips_denied = skips_denied
        self._all_topics = all_topics
        self._run = run
        self._desired = desired
        self.property_schema: Mapping[str, Mapping[str, Any]] = {}
        with self._kafka() as client:
            self.observed = Observed(cluster_id=client.metadata(()).cluster_id or "")

    def read(self, kind: str) -> None:
        """Read one of `KINDS`. Raises Unsupported, or another RpkError."""
        readers = {
            "properties": self._properties, "topics": self._topics, "users": self._users, "roles": self._roles,
            "acls": self._acls, "quotas": self._quotas, "schemas": self._schemas, "transforms": self._transforms,
            "registry": self._registry_settings, "groups": self._groups,
        }  # fmt: skip
        try:
            readers[kind]()
        except RpkError as error:
            if error.name != "UNSUPPORTED_VERSION":
                raise
            raise Unsupported(error.message, cause=error.cause, hint=error.hint) from error

    def _is_relevant(self, kind: str, key: object) -> bool:
        return key in self._desired.of(kind) or self._desired.deletes(kind, key)

    def _kafka(self) -> KafkaClient:
        return kafka.connect(self._run, timeout_s=REQUEST_S)

    def _optional[T](self, api: Api, read: Callable[[], T]) -> T:
        """Call `read`, raising Unsupported if the API is absent at its default address. A configured address
        must respond.
        """
        try:
            return read()
        except RpkError as error:
            if error.name in _API_ABSENT_ERRORS and self._run.settings.is_default(api.key):
                raise Unsupported(
                    f"the cluster has no {api.title}", hint=f"set {api.key} if it has one"
                ) from error
            raise

    def _admin[T](self, read: Callable[[admin.AdminClient], T]) -> T:
        def connected() -> T:
            with admin.connect(self._run, timeout_s=REQUEST_S) as client:
                return read(client)

        return self._optional(ADMIN, connected)

    def _registry[T](self, read: Callable[[RegistryClient], T]) -> T:
        def connected() -> T:
            with registry.connect(self._run) as client:
                return read(client)

        return self._optional(REGISTRY, connected)

    def _properties(self) -> None:
        self.property_schema, self.observed.effective, own = self._admin(
            lambda client: (
                client.config.schema(),
                client.config.values(),
                client.config.values(defaults=False),
            )
        )
        self.observed.reports_set_defaults = _BUNDLED_ONLY in self.property_schema
        self.observed.properties = {
            name: value
            for name, value in own.items()
            if name in self.property_schema and name not in NEVER_WRITTEN
        }

    def _topics(self) -> None:
        with self._kafka() as client:
            topics = []
            for each in client.metadata().topics:
                if self._all_topics and (each.internal or _INTERNAL_TOPIC.match(each.name)):
                    self.observed.internal_topics.append(each.name)
                elif self._all_topics or self._is_relevant("topics", each.name):
                    topics.append(each)
            if self._skips_denied:
                self._skip_hidden_topics(client, {each.name for each in topics})
            for batch in batches(topics):
                client.renew(self._run.timeout_s(REQUEST_S))
                described = client.configs.describe(
                    TOPIC, [each.name for each in batch], synonyms=not self._all_topics
                )
                for topic in batch:
                    configs = topic.error or described[topic.name]
                    if isinstance(configs, NotFound):
                        continue  # deleted meanwhile
                    if self._skips_denied and is_denial(configs):
                        configs = self._skip_configs(topic.name)
                    configs = result_or_raise(configs)
                    values = {each.name: each.value for each in configs if each.value is not None}
                    # The metadata of a partition that is moving lists both its old and its new replicas.
                    factor = values.pop("replication.factor", None)
                    values.pop(IMPORT_SOURCE, None)  # only a cutover may end an import
                    if configs:
                        self.observed.can_change_replicas = factor is not None
                    own = {
                        each.name
                        for each in configs
                        if each.source == "DYNAMIC_TOPIC_CONFIG"
                        and (not each.read_only or each.name in CREATE_ONLY)
                    }
                    declared = self._desired.topics.get(topic.name, Topic()).configs
                    self.observed.topics[topic.name] = Topic(
                        partitions=len(topic.partitions),
                        replicas=int(
                            factor or min((len(each.replicas) for each in topic.partitions), default=0)
                        ),
                        configs={key: value for key, value in values.items() if key in own},
                        defaults={key: values[key] for key in declared if key in values and key not in own},
                        topic_id=topic.topic_id,
                        internal=topic.internal,
                        effective={key: values[key] for key in CHECKED_CONFIGS if key in values},
                        fallbacks={
                            each.name: value
                            for each in configs
                            if each.name in own and (value := inherited_value(each))
                        },
                    )

    def _skip_hidden_topics(self, client: KafkaClient, listed: set[str]) -> None:
        """A listing omits the topics that the caller may not describe, which would then seem to be missing."""
        desired, hidden = self._desired, []
        for batch in batches(sorted({*desired.topics, *desired.absent.get("topics", ())} - listed)):
            client.renew(self._run.timeout_s(REQUEST_S))
            hidden += [each.name for each in client.metadata(batch).topics if is_denial(each.error)]
        for name in hidden:
            desired.topics.pop(name, None)
        if hidden:
            self.unchecked.append(f"topic {', '.join(hidden)}: {client.principal} may not describe it")

    def _skip_configs(self, name: str) -> list[Config]:
        if declared := self._desired.topics.get(name):
            self._desired.topics[name] = declared._replace(configs={})
            self.unchecked.append(f"the configs of topic {name}: describe_configs is not permitted")
        return []

    def _users(self) -> None:
        for name, mechanisms in Users(self._run).mechanisms().items():
            declared = self._desired.users.get(name, User())
            mechanism = declared.mechanism if declared.mechanism in mechanisms else mechanisms[0]
            password = None if declared.password == UNREAD else declared.password
            accepts = self.accepts(name, password, mechanism) if password else None
            others = tuple(each for each in mechanisms if each != mechanism)
            self.observed.users[name] = User(mechanism, accepts=accepts, other_mechanisms=others)

    def accepts(self, user: str, password: str, mechanism: str) -> bool | None:
        """Test a password by authenticating with it, since brokers never reveal passwords. Return None if the
        result is unknown.
        """
        login = {"user": user, "pass": password, "sasl.mechanism": mechanism}
        settings = Settings(
            {
                **self._run.settings.values,
                **{key: Value(text, "the cluster file") for key, text in login.items()},
            }
        )
        try:
            with KafkaClient(settings, Deadline(self._run.timeout_s()), debug=self._run.debug) as client:
                client.bootstrap()
        except AuthError as error:
            return False if error.code == SASL_AUTHENTICATION_FAILED else None
        return True

    def _roles(self) -> None:
        def read(client: admin.AdminClient) -> dict[str, frozenset[str]]:
            members = {name: client.security.role_members(name) for name in client.security.roles()}
            return {
                name: frozenset(f"{each['principal_type']}:{each['name']}" for each in own)
                for name, own in members.items()
            }

        self.observed.roles = self._admin(read)

    def _acls(self) -> None:
        try:
            with self._kafka() as client:
                acls = client.acls.describe([EVERY_ACL])
        except RpkError as error:
            if error.code == SECURITY_DISABLED:
                raise Unsupported(
                    "the cluster has no authorizer", hint="set authorizer.class.name on its brokers"
                ) from error
            raise
        named = (*self._desired.acls, *self._desired.absent.get("acls", ()))
        is_needed = any(map(registry_acls.is_registry_acl, named))
        try:
            if is_needed or self._desired.prefixes.get("acls"):
                acls += self._registry(lambda client: registry_acls.describe(client, [EVERY_ACL]))
        except Unsupported, NotFound:
            if is_needed:
                raise
        except AuthError as error:
            if not (self._skips_denied and is_denial(error)):
                raise
            self._desired.acls = {
                acl: None for acl in self._desired.acls if not registry_acls.is_registry_acl(acl)
            }
            self.unchecked.append(f"the ACLs of the registry: {error.as_json()['message']}")
        # The file cannot express the others, such as ACLs on delegation tokens, so they are left alone.
        self.observed.acls = dict.fromkeys(
            acl for acl in acls if acl.resource_type in {*ACL_LISTS, *ACL_FLAGS}
        )
        self.observed.unsupported_acls = [acl for acl in acls if acl not in self.observed.acls]

    def _quotas(self) -> None:
        with self._kafka() as client:
            self.observed.quotas = {
                entity: limits for entity, limits in client.quotas.describe().items() if limits
            }

    def _groups(self) -> None:
        names = {*self._desired.groups, *self._desired.absent.get("groups", ())}
        with self._kafka() as client:
            if self._desired.prefixes.get("groups"):
                if not client.bootstrap().supports("ListConfigResources", 1):
                    raise Unsupported(
                        "the cluster cannot list group configs", hint="that needs Apache Kafka 4.1"
                    )
                response = client.bootstrap().call("ListConfigResources", 1, lowest=1, resource_types=[GROUP])
                if response.error_code:
                    raise broker_error(response.error_code, "cannot list group configs")
                names.update(each.resource_name for each in response.config_resources)
            for batch in batches(name for name in sorted(names) if self._is_relevant("groups", name)):
                client.renew(self._run.timeout_s(REQUEST_S))
                for name, configs in results_or_raise(client.configs.describe(GROUP, batch)).items():
                    if own := {
                        each.name: each.value
                        for each in configs
                        if each.source == "DYNAMIC_GROUP_CONFIG" and each.value is not None
                    }:
                        self.observed.groups[name] = own

    def _registry_settings(self) -> None:
        self.observed.registry, self.observed.unsupported_registry_settings = self._registry(
            schema_reader.global_settings
        )

    def _schemas(self) -> None:
        names = set(self._registry(lambda client: client.subjects(deleted=self._all_topics)))
        if self._all_topics:
            names |= set(map(context_of, names)) - {""}
        for name in sorted({*names, *self._desired.schemas, *self._desired.absent.get("schemas", ())}):
            if not self._is_relevant("schemas", name):
                continue
            subject = self._subject(name)
            has_content = subject.numbers or subject.level or subject.settings
            is_history_needed = self._all_topics or name in self._desired.schemas
            if has_content or (is_history_needed and (subject.versions or subject.options)):
                self.observed.schemas[name] = subject
                if not self._all_topics:
                    self._referrers(name, subject)

    def _referrers(self, name: str, subject: Subject) -> None:
        declared = self._desired.schemas.get(name)
        for number in subject.numbers:
            if declared is None or any(each.deleted and each.version == number for each in declared.versions):
                with registry.connect(self._run) as client:
                    self.observed.schema_referrers[name, number] = schema_reader.referrers(
                        client, name, number
                    )

    def _subject(self, name: str) -> Subject:
        with registry.connect(self._run) as client:
            if name not in self._desired.schemas:
                return schema_reader.whole_subject(client, name)
            subject, conflict = schema_reader.declared_subject(client, name, self._desired.schemas[name])
        if conflict:
            self.observed.schema_conflicts[name] = conflict
        return subject

    def _transforms(self) -> None:
        try:
            deployed = self._admin(list_transforms)
        except OperationFailed as error:
            if error.reason != "TRANSFORMS_DISABLED":
                raise
            deployed, self.observed.lists_transforms = [], False
        for each in deployed:
            settings = {
                "input_topic": each["input_topic"],
                "output_topics": each["output_topics"],
                "compression": each.get("compression") or "none",
                "on_error": each.get("on_error") or "stop",
                "dead_letter_topic": each.get("dead_letter_topic") or "",
                "allowed_hosts": each.get("allowed_hosts") or [],
                "on_write": bool(each.get("on_write")),
            }
            env = {variable["key"]: variable["value"] for variable in each["environment"]}
            self.observed.transforms[each["name"]] = Transform(
                settings, bool(each.get("is_paused")), env, each.get("code_sha256")
            )
