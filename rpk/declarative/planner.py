"""Compares a file with a cluster, and returns the plan. Pure."""

import json
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from engine.config.url_credentials import is_masked, mask_setting
from rpk.client.kafka.data_loss import UNKNOWN, property_loss
from rpk.declarative.mistakes import likely_mistakes, misplaced_asterisk
from rpk.declarative.schema_steps import registry_steps, subject_steps
from rpk.declarative.state import HIDDEN, KEY_PAIRS, UNREAD, Desired, Observed, Transform
from rpk.declarative.steps import CREATE, DELETE, RESET, UPDATE, Change, Plan, Refusal, Step
from rpk.declarative.topic_steps import topic_steps

DEFAULT_MECHANISM = "SCRAM-SHA-256"
_BUILT_IN_DEFAULTS = {
    "log_cleanup_policy": "delete",
    "retention_bytes": None,
    "retention_local_target_bytes_default": None,
}
_PROTECTIONS = {
    "enable_sasl": "the login requirement of the Kafka API",
    "admin_api_require_auth": "the login requirement of the Admin API",
    "kafka_enable_authorization": "ACL enforcement",
}
_SECRET_NAMES = {
    "properties": "property {}",
    "users": "the password of user {}",
    "transforms": "the code or a variable of transform {}",
}

Items = Iterator[Step | Refusal | str]
"""The output of planning one kind of object: steps, refusals, and notes as strings."""


def plan(
    desired: Desired,
    observed: Observed,
    *,
    prune: bool = False,
    update_secrets: bool = True,
    is_written: Callable[[Step], bool] = lambda _: False,
) -> Plan:
    """Plan the changes.

    A secret that cannot be compared with the cluster's is set, unless `update_secrets` is false or `is_written`
    reports that the caller has set this value before.
    """
    result = Plan()
    properties = list(_properties(desired, observed, prune=prune))
    defaults_change = any(
        isinstance(each, Step) and not each.unverifiable and (prune or not each.prunes) for each in properties
    )
    for item in (
        *properties,
        *topic_steps(desired, observed, defaults_change=defaults_change),
        *_users(desired, observed),
        *_roles(desired, observed),
        *_acls(desired, observed),
        *_quotas(desired, observed),
        *_groups(desired, observed),
        *registry_steps(desired, observed),
        *subject_steps(desired, observed, prune=prune),
        *_transforms(desired, observed, update_secrets=update_secrets),
    ):
        if isinstance(item, str):
            result.notes.append(item)
        elif isinstance(item, Refusal):
            result.refusals.append(item)
        elif not item.unverifiable:
            (result.withheld if item.prunes and not prune else result.steps).append(item)
        elif not is_written(item) and not has_unread_secret(desired, item.kind, item.key):
            effect = "apply sets it" if update_secrets else "--update-secrets=false skips it"
            result.notes.append(f"{_SECRET_NAMES[item.kind].format(item.key)} cannot be compared; {effect}")
            result.secrets += [item] if update_secrets else []
    result.unchecked += [
        f"{name.format(key)}: its secret is not available"
        for kind, name in _SECRET_NAMES.items()
        for key in desired.of(kind)
        if has_unread_secret(desired, kind, key)
    ]
    if any(step.early for step in result.steps):
        result.steps = [
            step._replace(early=True) if step.kind in ("registry", "schemas") else step
            for step in result.steps
        ]
    result.steps.sort(key=lambda step: step.phase)
    result.notes += [
        f"this plan turns off {_PROTECTIONS[step.key]} ({step.key})"
        for step in result.steps
        if step.kind == "properties"
        and step.key in _PROTECTIONS
        and observed.effective.get(step.key)
        and not step.payload
        # Without a value, authorization follows enable_sasl.
        and (step.payload is False or step.key != "kafka_enable_authorization")
    ]
    result.mistakes = likely_mistakes(result.steps, observed)
    result.notes += result.mistakes
    return result


def has_unread_secret(desired: Desired, kind: str, key: object) -> bool:
    """Whether the object is declared with a secret that was not available."""
    declared = desired.of(kind).get(key) if kind in _SECRET_NAMES else None
    if declared is None or kind == "properties":
        return bool(declared == UNREAD)
    return UNREAD in ((declared.password,) if kind == "users" else declared.env.values())


def _deleted(kind: str, desired: Desired, observed: Observed) -> list[Any]:
    return [key for key in observed.of(kind) if desired.deletes(kind, key)]


def _text(value: object) -> str:
    value = mask_setting(value)
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)


def _properties(desired: Desired, observed: Observed, *, prune: bool) -> Items:
    rotated = {
        secret: name
        for name, secret in KEY_PAIRS.items()
        if desired.properties.get(name)
        and desired.properties[name] not in (HIDDEN, UNREAD)
        and observed.effective.get(name) not in (desired.properties[name], HIDDEN)
        and observed.effective.get(secret)
    }
    for secret, name in rotated.items():
        is_kept = desired.properties.get(secret, HIDDEN) == HIDDEN and not (
            prune and desired.deletes("properties", secret)
        )
        if is_kept and observed.effective.get(name):
            problem = f"{name} cannot change without {secret}, which is valid only with the current value"
            yield Refusal("properties", name, problem, f"add {secret}: {{env: VARIABLE}} or {{file: PATH}}")
    for name, value in desired.properties.items():
        old = observed.effective.get(name)
        is_hidden = old == HIDDEN or (old != value and old == mask_setting(value))
        if value == HIDDEN:  # as exported: the cluster keeps its value
            if name not in observed.properties:
                yield f"the secret property {name} is not set, and the file has no value for it"
        elif value == UNREAD and name in observed.properties and name not in rotated:
            continue
        elif is_hidden and value is not None and name not in rotated:
            shown_value = HIDDEN if name in desired.secret_properties else _text(value)
            change = Change("value", shown_value, shown_value)
            yield Step("properties", UPDATE, name, (change,), value, unverifiable=True)
        elif value not in (old, mask_setting(old)):
            is_secret = name in desired.secret_properties
            shown = [HIDDEN if is_secret and each is not None else _text(each) for each in (old, value)]
            loss = property_loss(name, old, value)
            had_secret = (is_secret and name in observed.properties) or is_masked(mask_setting(old))
            lost = "the previous secret is not saved" if had_secret else ""
            if old and name in rotated.values():
                lost = f"the previous value needs the previous {KEY_PAIRS[name]}, which is not saved"
            yield Step("properties", UPDATE, name, (Change("value", *shown),), value, loss, loss or lost)
        elif name not in observed.properties and observed.reports_set_defaults and value is not None:
            # A later release may have another default.
            shown_value = HIDDEN if name in desired.secret_properties else _text(value)
            change = Change("value", f"{shown_value} (default)", shown_value)
            yield Step("properties", UPDATE, name, (change,), value)
    for name in _deleted("properties", desired, observed):
        old = observed.properties[name]
        loss = property_loss(name, old, _BUILT_IN_DEFAULTS.get(name, UNKNOWN))
        lost = "the secret is not saved" if old == HIDDEN or is_masked(mask_setting(old)) else ""
        yield Step("properties", DELETE, name, (Change("value", _text(old), None),), None, loss, loss or lost)


def _users(desired: Desired, observed: Observed) -> Items:
    for name, declared in desired.users.items():
        existing = observed.users.get(name)
        old_mechanism = existing.mechanism if existing else None
        user = declared._replace(mechanism=declared.mechanism or old_mechanism or DEFAULT_MECHANISM)
        is_other_mechanism = old_mechanism not in (None, user.mechanism)
        if declared.password is None:
            if existing is None or is_other_mechanism:
                problem = f"user {name} needs a password to be {'changed' if existing else 'created'}"
                yield Refusal(
                    "users", name, problem, "add password: {env: VARIABLE} or password: {file: PATH}"
                )
        elif existing is None:
            yield Step("users", CREATE, name, (Change("mechanism", None, user.mechanism),), user)
        elif is_other_mechanism or existing.accepts is False:
            # An update removes the passwords of all other mechanisms.
            before = ", ".join(filter(None, (old_mechanism, *existing.other_mechanisms)))
            mechanism = (
                [] if before in ("", user.mechanism) else [Change("mechanism", before, user.mechanism)]
            )
            changes = (Change("password", HIDDEN, HIDDEN), *mechanism)
            yield Step(
                "users", UPDATE, name, changes, user, irreversible="the previous password is not saved"
            )
        elif existing.accepts is None:
            user = user._replace(other_mechanisms=existing.other_mechanisms)
            yield Step("users", UPDATE, name, (Change("password", HIDDEN, HIDDEN),), user, unverifiable=True)
    for name in _deleted("users", desired, observed):
        yield Step("users", DELETE, name, irreversible="the password is not saved")


def _roles(desired: Desired, observed: Observed) -> Items:
    for name, declared in desired.roles.items():
        existing = observed.roles.get(name)
        added, removed = (
            sorted(declared - (existing or frozenset())),
            sorted((existing or frozenset()) - declared),
        )
        if added or existing is None:
            changes = tuple(Change("member", None, member) for member in added)
            yield Step("roles", CREATE if existing is None else UPDATE, name, changes, added)
        if removed:
            yield Step(
                "roles", RESET, name, tuple(Change("member", member, None) for member in removed), removed
            )
    for name in _deleted("roles", desired, observed):
        yield Step("roles", DELETE, name)


def _acls(desired: Desired, observed: Observed) -> Items:
    for acl in (acl for acl in desired.acls if acl not in observed.acls):
        if acl.denies_no_topic and (asterisk := misplaced_asterisk(acl)):
            yield Refusal("acls", acl, *asterisk, ("topics",))
        else:
            yield Step("acls", CREATE, acl)
    deleted = _deleted("acls", desired, observed)
    yield from (Step("acls", DELETE, acl) for acl in deleted)
    if "*" in desired.prefixes.get("acls", ()) and (
        spared := observed.acls.keys() - {*desired.acls, *deleted}
    ):
        yield (
            f'"*" does not select {len(spared)} undeclared ACL(s) of the registry or with a host name; '
            "to delete them, list them under absent"
        )


def _quotas(desired: Desired, observed: Observed) -> Items:
    def step(action: str, entity: object, old: dict[str, float], new: dict[str, float | None]) -> Step:
        before, after = (
            {key: f"{value:.15g}" for key, value in each.items() if value is not None} for each in (old, new)
        )
        return Step(
            "quotas", action, entity, tuple(Change(key, before.get(key), after.get(key)) for key in new), new
        )

    for entity, declared in desired.quotas.items():
        existing = dict(observed.quotas.get(entity, {}))
        if changed := {key: value for key, value in declared.items() if existing.get(key) != value}:
            yield step(UPDATE if existing else CREATE, entity, existing, {**changed})
        if extra := [key for key in existing if key not in declared]:
            yield step(RESET, entity, existing, dict.fromkeys(extra))
    for entity in _deleted("quotas", desired, observed):
        yield step(DELETE, entity, dict(observed.quotas[entity]), dict.fromkeys(observed.quotas[entity]))


def _groups(desired: Desired, observed: Observed) -> Items:
    def step(action: str, name: str, new: Mapping[str, str | None]) -> Step:
        old = observed.groups.get(name, {})
        return Step("groups", action, name, tuple(Change(key, old.get(key), new[key]) for key in new), new)

    for name, declared in desired.groups.items():
        existing = observed.groups.get(name, {})
        if changed := {key: value for key, value in declared.items() if existing.get(key) != value}:
            yield step(UPDATE if existing else CREATE, name, changed)
        if extra := [key for key in existing if key not in declared]:
            yield step(RESET, name, dict.fromkeys(extra))
    for name in _deleted("groups", desired, observed):
        yield step(DELETE, name, dict.fromkeys(observed.groups[name]))


def _transforms(desired: Desired, observed: Observed, *, update_secrets: bool) -> Items:
    for name, declared in desired.transforms.items():
        existing = observed.transforms.get(name)
        changes = _transform_changes(declared, existing or Transform({}))
        is_opaque = bool(
            existing and declared.code and (not existing.sha256 or HIDDEN in existing.env.values())
        )
        opaque = Change("code and variables", HIDDEN, HIDDEN)
        if is_opaque and changes and update_secrets:
            changes.append(opaque)
        elif is_opaque:
            is_early = bool(declared.settings.get("on_write"))
            yield Step("transforms", UPDATE, name, (opaque,), declared, early=is_early, unverifiable=True)
        deploys = any(change.key != "paused" for change in changes)
        if existing and any(change.key in ("input_topic", "output_topics") for change in changes):
            yield Refusal(
                "transforms",
                name,
                f"the topics of transform {name} cannot change",
                "declare it under a new name",
            )
        elif deploys and declared.code is None:
            problem = f"transform {name} needs its code to be {'changed' if existing else 'created'}"
            yield Refusal("transforms", name, problem, "add file: PATH")
        elif changes:
            lost = "the previous code, variables and settings are not saved" if existing and deploys else ""
            payload = declared if deploys else declared._replace(code=None)
            topic, on_write = declared.settings["input_topic"], bool(declared.settings.get("on_write"))
            if on_write and topic in desired.topics and topic not in observed.topics:
                payload = payload._replace(before_topic=True)
            action = UPDATE if existing else CREATE
            yield Step("transforms", action, name, tuple(changes), payload, irreversible=lost, early=on_write)
    for name in _deleted("transforms", desired, observed):
        yield Step("transforms", DELETE, name, irreversible="its code, variables and offsets are not saved")


def _transform_changes(declared: Transform, existing: Transform) -> list[Change]:
    changes = [
        Change(key, _text(existing.settings[key]) if key in existing.settings else None, _text(value))
        for key, value in declared.settings.items()
        if (existing.settings.get(key) or None) != (value or None)
    ]
    if declared.paused != existing.paused:
        changes.append(Change("paused", _text(existing.paused), _text(declared.paused)))
    if declared.code is None:
        return changes
    if existing.sha256 not in (None, declared.sha256):
        changes.append(
            Change("code", existing.sha256 and existing.sha256[:12], declared.sha256 and declared.sha256[:12])
        )
    for key in sorted({*declared.env, *existing.env}):
        old, new = existing.env.get(key), declared.env.get(key)
        if old != new and not (None not in (old, new) and (old == HIDDEN or new == UNREAD)):
            changes.append(Change(f"env {key}", *(None if each is None else HIDDEN for each in (old, new))))
    return changes
