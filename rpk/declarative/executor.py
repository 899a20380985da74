"""Executes the steps of a plan, or has the cluster validate them."""

import json
from collections.abc import Callable, Iterator, Sequence
from itertools import groupby

from rpk.client import admin
from rpk.client.kafka import client as kafka
from rpk.client.kafka import configs
from rpk.client.kafka.topics import NewTopic
from rpk.client.users import Users, add_credential
from rpk.cluster.config import properties
from rpk.config.run import Run
from rpk.declarative.observer import REQUEST_S, Observer, batches
from rpk.declarative.schema_writer import SubjectWriter, set_global
from rpk.declarative.state import Desired, Transform
from rpk.declarative.steps import CREATE, DELETE, RESET, UPDATE, Step
from rpk.out.errors import OperationFailed, RpkError
from rpk.security.acl_subsystems import Subsystems

Errors = Sequence[RpkError | None]
"""The error of each step in a batch, or None where it succeeded."""


class Executor:
    """An executor of plan steps. With `validate_only`, nothing changes, and steps that the cluster cannot
    validate pass.
    """

    def __init__(self, run: Run, *, validate_only: bool = False) -> None:
        self._run = run
        self._validate_only = validate_only
        self._changes_global_level = False
        self.notes: list[str] = []
        """Warnings from the brokers, such as that a setting has no effect."""
        self.unchanged_properties: set[str] = set()
        """The secret properties that already had the values that were written."""
        self.adopted_users: set[str] = set()
        """The users that another client created after planning, and whose passwords were then set."""

    def results(self, steps: Sequence[Step]) -> Iterator[tuple[Step, RpkError | None]]:
        """Yield each step with its error. After a failed phase nothing else runs, so nothing is removed too early."""
        for _, group in groupby(steps, key=lambda step: step.phase):
            phase, failed = list(group), False
            # Properties are validated together and subjects are ordered together, so neither is split.
            for batch in [phase] if phase[0].kind in ("properties", "schemas") else batches(phase):
                try:
                    errors = self._execute(batch)
                except RpkError as error:
                    errors = [error] * len(batch)
                failed = failed or any(errors)
                yield from zip(batch, errors, strict=True)
                if any(error and error.retryable for error in errors):
                    return  # the other batches would wait for the same failure
            if failed and not self._validate_only:
                return

    def _execute(self, steps: list[Step]) -> Errors:
        kind = steps[0].kind
        together = {
            "properties": self._properties,
            "topics": self._topics,
            "quotas": self._quotas,
            "acls": self._acls,
            "groups": self._groups,
            "schemas": self._subjects,
        }
        if kind in together:
            return together[kind](steps)
        single = {
            "users": self._user,
            "roles": self._role,
            "registry": self._registry_setting,
            "transforms": self._transform,
        }
        errors: list[RpkError | None] = []
        for step in steps:
            errors.append(
                errors[-1] if errors and errors[-1] and errors[-1].retryable else _attempt(single[kind], step)
            )
        return errors

    def _admin(self) -> admin.AdminClient:
        client = admin.connect(self._run, timeout_s=REQUEST_S)
        client.dry_run = self._validate_only
        return client

    def _properties(self, steps: list[Step]) -> Errors:
        upserts = {step.key: step.payload for step in steps if step.action == UPDATE}
        with self._admin() as client:
            may_match = not self._validate_only and all(step.unverifiable for step in steps)
            versions = [each["config_version"] for each in client.config.status()] if may_match else []
            version = properties.write_properties(
                client, upserts, [step.key for step in steps if step.action == DELETE], self.notes.append
            )
            if version in versions:  # only a write that changes a value creates a version
                self.unchanged_properties.update(upserts)
            elif not self._validate_only and (
                waiting := [each["node_id"] for each in client.config.status() if each.get("restart")]
            ):
                self.notes.append(
                    f"restart these brokers to apply the properties: {', '.join(map(str, waiting))}"
                )
        return [None] * len(steps)

    def _topics(self, steps: list[Step]) -> Errors:
        action, dry = steps[0].action, self._validate_only
        with kafka.connect(self._run, timeout_s=REQUEST_S) as client:
            if action == CREATE:
                new_topics = [
                    NewTopic(
                        each.key,
                        each.payload.partitions or -1,
                        each.payload.replicas or -1,
                        each.payload.configs,
                    )
                    for each in steps
                ]
                errors = {
                    each.name: each.error for each in client.topics.create(new_topics, validate_only=dry)
                }
            elif action == DELETE:
                errors = {} if dry else _delete_topics(client, steps)
            else:
                changes = {each.key: altered for each in steps if (altered := _config_changes(each))}
                errors = client.configs.alter(configs.TOPIC, changes, validate_only=dry)
                totals = {
                    each.key: each.payload.partitions
                    for each in steps
                    if action == UPDATE and each.payload.partitions
                }
                totals = {name: total for name, total in totals.items() if not errors.get(name)}
                errors |= client.topics.set_partitions(totals, validate_only=dry)
            self.notes += client.broker_warnings
        return [errors.get(step.key) for step in steps]

    def _quotas(self, steps: list[Step]) -> Errors:
        with kafka.connect(self._run, timeout_s=REQUEST_S) as client:
            errors = client.quotas.alter(
                {step.key: step.payload for step in steps}, validate_only=self._validate_only
            )
        return [errors.get(step.key) for step in steps]

    def _groups(self, steps: list[Step]) -> Errors:
        changes = {
            step.key: [
                configs.Change(key, configs.DELETE if value is None else configs.SET, value)
                for key, value in step.payload.items()
            ]
            for step in steps
        }
        with kafka.connect(self._run, timeout_s=REQUEST_S) as client:
            errors = client.configs.alter(configs.GROUP, changes, validate_only=self._validate_only)
            self.notes += client.broker_warnings
        return [errors.get(step.key) for step in steps]

    def _acls(self, steps: list[Step]) -> Errors:
        if self._validate_only:
            return [None] * len(steps)
        with Subsystems(self._run) as subsystems:
            return subsystems.change(
                "create" if steps[0].action == CREATE else "delete", [step.key for step in steps]
            )

    def _user(self, step: Step) -> None:
        if self._validate_only:
            return
        users = Users(self._run, kafka_only=True)
        if step.action == DELETE:
            users.delete(step.key)
        elif step.unverifiable:
            # The password may be unchanged, so clients of the other mechanism must keep working.
            with kafka.connect(self._run) as client:
                for mechanism in (step.payload.mechanism, *step.payload.other_mechanisms):
                    add_credential(client, step.key, step.payload.password, mechanism)
        elif step.action == UPDATE:
            users.update(step.key, step.payload.password, step.payload.mechanism)
        else:
            try:
                users.create(step.key, step.payload.password, step.payload.mechanism)
            except OperationFailed as error:
                if error.name != "USER_EXISTS" or not self._set_unverifiable_password(step):
                    error.hint = "apply the file again" if error.name == "USER_EXISTS" else error.hint
                    raise

    def _set_unverifiable_password(self, step: Step) -> bool:
        """Set the password of a user that appeared since the plan was made, as with a concurrent apply.

        Return False without a change if the password can be tested, so that the session can compare the user instead.
        """
        name, password, mechanism = step.key, step.payload.password, step.payload.mechanism
        if Observer(self._run, Desired()).accepts(name, password, mechanism) is not None:
            return False
        with kafka.connect(self._run) as client:
            add_credential(client, name, password, mechanism)
        self.adopted_users.add(name)
        self.notes.append(
            f"user {name} was created since the plan was made; its password was set from the file"
        )
        return True

    def _role(self, step: Step) -> None:
        with self._admin() as client:
            if step.action == DELETE:
                client.security.delete_role(step.key, with_acls=False)  # ACLs have their own steps
            if step.action == CREATE:
                client.security.create_role(step.key)
            if step.payload and not (step.action == CREATE and self._validate_only):
                change = (
                    client.security.unassign_role if step.action == RESET else client.security.assign_role
                )
                members = (member.split(":", 1) for member in step.payload)
                change(step.key, [{"principal_type": kind, "name": name} for kind, name in members])

    def _subjects(self, steps: list[Step]) -> Errors:
        writer = SubjectWriter(self._run, steps)
        if self._validate_only:
            return writer.validate(new_global_level=self._changes_global_level)
        return writer.execute()

    def _registry_setting(self, step: Step) -> None:
        self._changes_global_level |= step.key == "compatibility"
        if not self._validate_only:
            set_global(self._run, step)

    def _transform(self, step: Step) -> None:
        with self._admin() as client:
            if step.action == DELETE:
                client.transforms.delete(step.key)
                return
            desired: Transform = step.payload
            if desired.code is not None:
                body = _deploy_body(step.key, desired) + desired.code
                response = client.transforms.deploy(body, before_topic=desired.before_topic)
                self.notes += [f"{step.key}: {warning}" for warning in (response or {}).get("warnings", ())]
            if not self._validate_only and (desired.paused or step.action == UPDATE):
                client.transforms.set_paused(step.key, paused=desired.paused)


def _attempt(execute: Callable[[Step], None], step: Step) -> RpkError | None:
    try:
        execute(step)
    except RpkError as error:
        return error
    return None


def _config_changes(step: Step) -> list[configs.Change]:
    if step.action == RESET:
        return [configs.Change(change.key, configs.DELETE) for change in step.changes]
    factor = {"replication.factor": str(step.payload.replicas)} if step.payload.replicas else {}
    return [
        configs.Change(key, configs.SET, value) for key, value in {**step.payload.configs, **factor}.items()
    ]


def _delete_topics(client: kafka.KafkaClient, steps: list[Step]) -> dict[str, RpkError | None]:
    ids = {
        each.name: each.topic_id
        for each in client.metadata([step.key for step in steps]).topics
        if not each.error
    }
    same = [step.key for step in steps if ids.get(step.key) == step.payload]
    recreated = {
        name: OperationFailed(f"topic {name} was recreated since the plan was made")
        for name in ids.keys() - same
    }
    return {**recreated, **client.topics.delete(same)}


def _deploy_body(name: str, desired: Transform) -> bytes:
    # Redpanda rejects the fields that it lacks, so those are sent only if they are set.
    settings = {
        key: value
        for key, value in desired.settings.items()
        if value and (key, value) != ("on_error", "stop")
    }
    environment = [{"key": key, "value": value} for key, value in desired.env.items()]
    return json.dumps({"name": name, **settings, **desired.first_deploy, "environment": environment}).encode()
