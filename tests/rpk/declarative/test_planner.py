"""From any state, the plan for any valid file converges, survives an interruption, and can be reverted."""

import copy

import pytest
from hypothesis import assume, given, settings
from hypothesis import strategies as st

from rpk.client.kafka.acls import Acl
from rpk.config.typed_yaml import Document
from rpk.declarative import rendering
from rpk.declarative.inputs import Inputs
from rpk.declarative.lockout import Caller, lockouts
from rpk.declarative.planner import plan
from rpk.declarative.source import Source
from rpk.declarative.state import (
    HIDDEN,
    KEY_PAIRS,
    KINDS,
    Desired,
    Observed,
    Schema,
    State,
    Subject,
    Topic,
    Transform,
    User,
)
from rpk.declarative.topic_steps import same_config
from tests.support.properties import examples

names = st.sampled_from(["a", "a1", "b", "007", "yes"])
odd_names = names | st.sampled_from(["x,y", "*", "é: #"])
principals = odd_names.map("User:{}".format)
configs = st.dictionaries(
    st.sampled_from(["retention.ms", "segment.bytes"]), st.sampled_from(["-1", "1000000", "2000000"])
)
acls = st.builds(
    Acl,
    st.sampled_from(["topic", "group", "transactional_id", "subject"]),
    odd_names,
    st.sampled_from(["literal", "prefixed"]),
    principals,
    st.sampled_from(["*", "192.0.2.1"]),
    st.sampled_from(["read", "all"]),
    st.sampled_from(["allow", "deny"]),
).filter(lambda acl: not acl.denies_no_topic)
entities = st.sampled_from([(("user", "a"),), (("user", None),), (("client-id", "b"), ("user", "a"))])
limits = st.dictionaries(
    st.sampled_from(["producer_byte_rate", "request_percentage"]), st.sampled_from([1024.0, 0.5]), min_size=1
)
schemas = st.lists(st.sampled_from(['"int"', '"long"', '"string"']).map(Schema), min_size=1, unique=True).map(
    tuple
)
SETTINGS = {
    "input_topic": "in",
    "output_topics": ["out"],
    "compression": "none",
    "on_error": "stop",
    "dead_letter_topic": "",
    "allowed_hosts": [],
}
transforms = st.builds(
    lambda code, env, paused: Transform(SETTINGS, paused, env, code, code.encode()),
    st.sampled_from(["one", "two"]),
    st.dictionaries(names, names, max_size=1),
    st.booleans(),
)


def built(kind, *fields):
    """Unlike `st.builds`, this leaves the other fields of a named tuple at their defaults."""
    return st.tuples(*fields).map(lambda values: kind(*values))


def states(kind, **more):
    def some(keys, values):
        return st.dictionaries(keys, values, max_size=3)

    return st.builds(
        kind,
        properties=some(names, st.integers(0, 2)),
        topics=some(names, built(Topic, st.integers(1, 2), st.sampled_from([1, 3]), configs)),
        users=some(
            odd_names,
            built(User, st.sampled_from(["SCRAM-SHA-256", "SCRAM-SHA-512"]), names.map("secret-{}".format)),
        ),
        roles=some(names, st.frozensets(principals, max_size=2)),
        acls=some(acls, st.none()),
        quotas=some(entities, limits),
        schemas=some(names, built(Subject, st.sampled_from([None, "FULL"]), schemas)),
        transforms=some(names, transforms),
        **more,
    )


clusters = states(State)
files = states(
    Desired, prefixes=st.dictionaries(st.sampled_from(KINDS), st.sampled_from([("a",), ("User:a",), ("*",)]))
)


def observe(cluster, desired):
    """Return the state that brokers would report: no passwords, no transform code, and only the declared
    versions of a declared subject.
    """
    result = Observed(**{kind: dict(cluster.of(kind)) for kind in KINDS}, effective=dict(cluster.properties))
    for name, user in cluster.users.items():
        password = desired.users.get(name, User()).password
        result.users[name] = User(user.mechanism, accepts=password and password == user.password)
    for name in cluster.schemas.keys() & desired.schemas.keys():
        own = cluster.schemas[name]
        result.schemas[name] = own._replace(
            versions=tuple(each for each in desired.schemas[name].versions if each in own.versions)
        )
    result.transforms = {name: each._replace(code=None) for name, each in cluster.transforms.items()}
    return result


def execute(cluster, step):
    objects, key, new = cluster.of(step.kind), step.key, step.payload
    old = objects.get(key)
    assert step.kind == "properties" or (key not in objects) == (step.action == "create")
    if step.action == "delete":
        del objects[key]
    elif step.action == "create" or step.kind in ("properties", "users"):
        objects[key] = frozenset(new) if step.kind == "roles" else new
    elif step.kind == "roles":
        objects[key] = old - set(new) if step.action == "reset" else old | set(new)
    elif step.kind == "quotas":
        objects[key] = {name: value for name, value in {**old, **new}.items() if value is not None}
    elif step.kind == "transforms":
        objects[key] = new if new.code else old._replace(paused=new.paused)
    elif step.kind == "schemas":
        objects[key] = (
            Subject(new.level or old.level, old.versions + new.versions) if new else old._replace(level=None)
        )
    elif step.action == "reset":
        removed = {change.key for change in step.changes}
        objects[key] = old._replace(
            configs={name: value for name, value in old.configs.items() if name not in removed}
        )
    else:
        assert (new.partitions or old.partitions) >= old.partitions
        objects[key] = Topic(
            new.partitions or old.partitions, new.replicas or old.replicas, {**old.configs, **new.configs}
        )


def converge(cluster, desired, *, prune, interrupted_at=None):
    result = plan(desired, observe(cluster, desired), prune=prune)
    assume(not result.refusals)
    for step in result.steps[:interrupted_at]:
        execute(cluster, step)
    return result.steps


def parsed(data):
    return Source(Document("file", rendering.text(data, ["a\ncomment"])), Inputs("", {})).desired


@settings(max_examples=examples(60))
@given(clusters, files, st.booleans(), st.integers(0, 12))
def test_apply_converges_after_any_interruption_and_deletes_only_what_was_selected(
    cluster, desired, prune, interrupted_at
):
    before = copy.copy(cluster.topics), {kind: set(cluster.of(kind)) for kind in KINDS}
    steps = converge(cluster, desired, prune=prune, interrupted_at=interrupted_at)
    converge(cluster, desired, prune=prune)
    assert converge(cluster, desired, prune=prune) == []
    assert [step.prunes for step in steps] == sorted(step.prunes for step in steps)
    for kind, keys in before[1].items():
        kept = {key for key in keys if not (prune and desired.deletes(kind, key))}
        assert set(cluster.of(kind)) == kept | set(desired.of(kind))
    for kind in ("topics", "roles", "quotas", "users", "properties", "transforms") if prune else ():
        assert {key: cluster.of(kind)[key] for key in desired.of(kind)} == desired.of(kind)


@settings(max_examples=examples(40))
@given(clusters)
def test_the_plan_of_an_export_is_empty_and_the_export_has_no_secret(cluster):
    data = rendering.sections(observe(cluster, Desired()))
    desired = parsed({**data, "prune": dict.fromkeys(KINDS, "*")})
    result = plan(desired, observe(cluster, desired), prune=True)
    assert (result.steps, result.refusals) == ([], [])
    assert "secret-" not in str(data)


@settings(max_examples=examples(50))
@given(clusters, files, st.booleans())
def test_the_revert_file_restores_all_that_is_not_named_as_irreversible(cluster, desired, prune):
    before, observed = State(**{kind: dict(cluster.of(kind)) for kind in KINDS}), observe(cluster, desired)
    steps = converge(cluster, desired, prune=prune)
    data = rendering.revert_file(steps, desired, observed)
    assert "secret-" not in str(data)
    revert = parsed(data)
    result = plan(revert, observe(cluster, revert), prune=True)
    assert not result.refusals
    for step in result.steps:
        execute(cluster, step)
    lost = {(step.kind, step.key) for step in steps if step.irreversible}
    for kind in KINDS:
        after, earlier = (
            {key: each for key, each in state.of(kind).items() if (kind, key) not in lost}
            for state in (cluster, before)
        )
        assert after == earlier


def test_prefix_pruning_keeps_internal_and_in_use_topics():
    spared = [
        "_schemas",
        "app-store-changelog",
        "app-x-repartition",
        "connect-offsets",
        "mm2-offsets.a.internal",
        "in",
        "out",
    ]
    observed = Observed(
        topics=dict.fromkeys([*spared, "old"], Topic(1, 1)), transforms={"t": Transform(SETTINGS)}
    )
    assert [step.name for step in plan(Desired(prefixes={"topics": ("*",)}), observed, prune=True).steps] == [
        "old"
    ]


def test_absent_topic_used_by_a_transform_is_kept_with_a_note():
    observed = Observed(topics={"in": Topic(1, 1)}, transforms={"t": Transform(SETTINGS)})
    result = plan(parsed({"absent": {"topics": ["in"]}}), observed, prune=True)
    assert (result.steps, result.notes) == ([], ["topic in is not deleted, because a transform uses it"])


def test_prune_prefixes_accept_declaration_syntax():
    desired = parsed({"prune": {"acls": ["user:a"], "quotas": ["client_id=a_"]}})
    assert desired.deletes("acls", manages("User:a1"))
    assert desired.deletes("quotas", (("client-id", "a_1"),))


@pytest.mark.parametrize(
    ("reported", "declared"),
    [("0.5", "0.50"), ("1.0E-4", "0.0001"), ("true", "TRUE"), ("compact,delete", "delete, compact")],
)
def test_values_normalized_by_brokers_are_not_drift(reported, declared):
    assert same_config(reported, declared)
    assert not same_config("9223372036854775807", "9223372036854775806")


def manages(principal, permission="allow"):
    return Acl("cluster", "kafka-cluster", "literal", principal, "*", "alter", permission)


SECURED = {"enable_sasl": True, "superusers": ["root"], "sasl_mechanisms": ["SCRAM"]}
OPS = Caller("User:ops", "192.0.2.1", "SCRAM-SHA-256")
ROOT = OPS._replace(principal="User:root")
BY_ROLE = {"acls": {manages("RedpandaRole:admins"): None}, "roles": {"admins": frozenset({"User:ops"})}}
BY_ACL = {"acls": {manages("User:ops"): None}}
ALL_ACLS = {"prefixes": {"acls": ("*",)}}


@pytest.mark.parametrize(
    ("cluster", "file", "caller", "problem"),
    [
        (BY_ACL, ALL_ACLS, OPS, "lose the right"),
        (BY_ACL, ALL_ACLS, ROOT, None),
        (BY_ACL, ALL_ACLS, Caller(None, ""), "may be you"),
        (BY_ACL, {**BY_ROLE, **ALL_ACLS}, OPS, None),
        (BY_ACL, {"acls": {manages("User:*", "deny"): None}}, OPS, "lose the right"),
        (BY_ROLE, {"roles": {"admins": frozenset()}}, OPS, "lose the right"),
        ({"acls": BY_ROLE["acls"]}, ALL_ACLS, OPS._replace(may_have_any_role=True), "may be you"),
        ({"users": {"ops": User()}}, {"prefixes": {"users": ("*",)}}, OPS, "deletes your own user"),
        ({"users": {"ops": User(accepts=False)}}, {"users": {"ops": User(password="new")}}, OPS, "password of your own user"),
        ({}, {"properties": {"superusers": ["other"]}}, ROOT, "lose the right"),
        ({}, {"properties": {"sasl_mechanisms": ["OAUTHBEARER"]}}, ROOT, "disables SCRAM"),
        ({**BY_ACL, "effective": {**SECURED, "admin_api_require_auth": False}}, {"properties": {"admin_api_require_auth": True}}, OPS, "require a superuser"),
        (BY_ACL, {"properties": {"admin_api_require_auth": True}}, OPS, None),
        ({"effective": {"enable_sasl": False}}, {"properties": {"enable_sasl": True}}, Caller("User:ANONYMOUS", ""), "without one"),
        ({"effective": {}}, {"acls": {manages("User:other"): None}}, OPS._replace(open_without_acls=True), "lose the right"),
        ({"effective": {}}, {"acls": {manages("User:other"): None}}, OPS, None),
    ],
)  # fmt: skip
def test_a_plan_that_locks_its_caller_out_is_refused(cluster, file, caller, problem):
    observed = Observed(**{"effective": SECURED, **cluster})
    steps = plan(Desired(**file), observed, prune=True).steps
    assert steps
    result = [each.problem for each in lockouts(steps, observed, caller)]
    assert [problem in each for each in result] == ([True] if problem else [])


def test_a_plan_that_turns_off_authentication_says_so():
    desired, observed = (
        Desired(prefixes={"properties": ("*",)}),
        Observed(properties=SECURED, effective=SECURED),
    )
    assert plan(desired, observed).notes == []
    assert plan(desired, observed, prune=True).notes == [
        "this plan turns off the login requirement of the Kafka API (enable_sasl)"
    ]


def test_the_settings_of_a_transform_are_named_as_irreversible():
    old = Transform(SETTINGS, sha256="one")
    new = old._replace(settings={**SETTINGS, "on_error": "skip"}, code=b"one")
    (step,) = plan(Desired(transforms={"t": new}), Observed(transforms={"t": old})).steps
    assert "settings" in step.irreversible


@pytest.mark.parametrize(("name", "secret"), KEY_PAIRS.items())
def test_a_key_pair_changes_together_or_not_at_all(name, secret):
    current = {name: "first", secret: HIDDEN}
    observed = Observed(properties=current, effective=current)
    assert plan(Desired(properties={name: "first", secret: "one"}), observed).steps == []

    desired = Desired(properties={name: "second", secret: "two"}, secret_properties={secret})
    result = plan(desired, observed)
    assert {step.key: step.payload for step in result.steps} == desired.properties
    assert len({step.phase for step in result.steps}) == 1
    assert (result.refusals, result.notes) == ([], [])
    assert rendering.revert_file(result.steps, desired, observed) == {}

    half = Desired(properties={name: "second"})
    assert [refusal.key for refusal in plan(half, observed).refusals] == [name]
    half.absent["properties"] = frozenset([secret])
    assert plan(half, observed).refusals
    assert not plan(half, observed, prune=True).refusals
