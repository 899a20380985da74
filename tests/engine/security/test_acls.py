"""ACL evaluation: the index is compared with a linear model of the rules in Kafka's documentation."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from engine.security.acls import (
    ANY,
    MATCH,
    Acl,
    AclFilter,
    AclIndex,
    Operation,
    Pattern,
    Permission,
    Resource,
    are_enforced,
    normalize_host,
)
from tests.support.properties import examples

NAMES = st.text("ab*", min_size=1, max_size=3)
HOSTS = ("10.0.0.1", "10.0.0.2")
USERS = ("User:a", "User:b")
SAMPLE_OPERATIONS = (
    Operation.READ,
    Operation.WRITE,
    Operation.DESCRIBE,
    Operation.ALTER_CONFIGS,
    Operation.DESCRIBE_CONFIGS,
)
ACLS = st.builds(
    Acl,
    resource_type=st.sampled_from([Resource.TOPIC, Resource.GROUP]),
    resource_name=NAMES,
    pattern=st.sampled_from(Pattern),
    principal=st.sampled_from([*USERS, "User:*"]),
    host=st.sampled_from([*HOSTS, "*"]),
    operation=st.sampled_from([*SAMPLE_OPERATIONS, Operation.ALL]),
    permission=st.sampled_from(Permission),
)


def allows(acl, operation):
    if acl.operation == Operation.ALL:
        return True
    implied = {
        Operation.DESCRIBE: {Operation.READ, Operation.WRITE, Operation.DELETE, Operation.ALTER},
        Operation.DESCRIBE_CONFIGS: {Operation.ALTER_CONFIGS},
    }
    return acl.operation == operation or acl.operation in implied.get(operation, set())


def model_allows(acls, principal, host, operation, kind, name):
    """Evaluate the ACLs with a deliberately simple linear scan."""
    matching = []
    for acl in acls:
        is_wild = acl.pattern == Pattern.LITERAL and acl.resource_name == "*"
        is_same = acl.pattern == Pattern.LITERAL and acl.resource_name == name
        is_prefix = acl.pattern == Pattern.PREFIXED and name[: len(acl.resource_name)] == acl.resource_name
        if (
            acl.resource_type == kind
            and (is_wild or is_same or is_prefix)
            and acl.principal in (principal, "User:*")
            and acl.host in (host, "*")
        ):
            matching.append(acl)
    for acl in matching:
        if acl.permission == Permission.DENY and acl.operation in (operation, Operation.ALL):
            return False
    return any(acl.permission == Permission.ALLOW and allows(acl, operation) for acl in matching)


@settings(max_examples=examples(300))
@given(st.lists(ACLS, max_size=12), st.lists(st.integers(0, 11), max_size=6), NAMES)
def test_the_index_decides_as_the_model_does(added, removed, name):
    index, kept = AclIndex(), {}
    for acl in added:
        index.add(acl)
        kept[acl] = None
    for at in removed:
        if at < len(added):
            index.remove(added[at])
            kept.pop(added[at], None)
    assert list(index.acls) == list(kept)
    for principal in USERS:
        for host in HOSTS:
            for operation in SAMPLE_OPERATIONS:
                request = (principal, host, operation, Resource.TOPIC, name)
                assert index.allow(*request) == model_allows(kept, *request), request
    rebuilt = AclIndex()
    for acl in kept:
        rebuilt.add(acl)
    assert rebuilt == index


@settings(max_examples=examples(200))
@given(st.lists(ACLS, max_size=8))
def test_allow_any_is_true_if_some_name_is_allowed(acls):
    index = AclIndex()
    for acl in acls:
        index.add(acl)
    names = [a + b + c for a in ("", *"ab*z") for b in ("", *"ab*z") for c in "ab*z"]
    for principal in USERS:
        anywhere = index.allow_any(principal, HOSTS[0], Operation.WRITE, Resource.TOPIC)
        if any(index.allow(principal, HOSTS[0], Operation.WRITE, Resource.TOPIC, name) for name in names):
            assert anywhere


def acl(name="orders", pattern=Pattern.LITERAL, permission=Permission.ALLOW, **more):
    fields = {"operation": Operation.READ, "principal": "User:a", "host": "*", **more}
    return Acl(
        resource_type=Resource.TOPIC, resource_name=name, pattern=pattern, permission=permission, **fields
    )


def index_of(*acls):
    index = AclIndex()
    for entry in acls:
        index.add(entry)
    return index


def may_read(index, name="orders"):
    return index.allow("User:a", "10.0.0.1", Operation.READ, Resource.TOPIC, name)


def test_denials_take_precedence_and_user_acls_precede_role_acls():
    rules = [
        acl(permission=permission, principal=principal)
        for permission in (Permission.DENY, Permission.ALLOW)
        for principal in ("User:a", "RedpandaRole:r")
    ]
    request = ("User:a", "10.0.0.1", Operation.READ, Resource.TOPIC, "orders")
    while rules:
        index = index_of(*reversed(rules))
        assert index.deciding_acl(*request, {"RedpandaRole:r"}) == rules[0]
        rules.pop(0)
    index = index_of(acl(principal="RedpandaRole:r"))
    assert index.allow(*request, {"RedpandaRole:r"})
    assert index.allow_any(*request[:4], {"RedpandaRole:r"})
    assert not index.allow(*request)
    assert not index.allow_any(*request[:4])


def test_prefixed_deny_overrides_a_literal_allow():
    index = index_of(acl(), acl("ord", Pattern.PREFIXED, Permission.DENY))
    assert not may_read(index)
    assert not index.allow_any("User:a", "10.0.0.1", Operation.READ, Resource.TOPIC)


def test_removing_one_acl_keeps_the_others():
    others = acl(principal="User:b"), acl(operation=Operation.WRITE)
    index = index_of(acl(), *others)
    index.remove(acl())
    assert not may_read(index)
    assert index.allow("User:b", "::1", Operation.READ, Resource.TOPIC, "orders")
    assert index.allow("User:a", "::1", Operation.WRITE, Resource.TOPIC, "orders")


def test_denying_read_does_not_deny_describe():
    denied = acl(permission=Permission.DENY)
    index = index_of(denied, acl(operation=Operation.WRITE))
    assert index.allow("User:a", "::1", Operation.DESCRIBE, Resource.TOPIC, "orders")
    assert not may_read(index)


@pytest.mark.parametrize(
    ("asked", "found"),
    [
        ({}, 4),
        ({"resource_name": "orders"}, 1),
        ({"resource_name": "orders", "pattern": MATCH}, 3),
        ({"resource_name": "*", "pattern": Pattern.LITERAL}, 1),
        ({"pattern": Pattern.PREFIXED}, 2),
        ({"resource_type": Resource.GROUP}, 0),
        ({"principal": "User:b", "pattern": ANY}, 0),
    ],
)
def test_filters_select_matching_acls(asked, found):
    acls = [acl(), acl("*"), acl("ord", Pattern.PREFIXED), acl("pay", Pattern.PREFIXED)]
    assert sum(AclFilter(**asked).matches(entry) for entry in acls) == found


@settings(max_examples=examples(300))
@given(
    st.lists(ACLS, max_size=12),
    st.none() | NAMES,
    st.sampled_from([ANY, MATCH, *Pattern]),
    st.sampled_from([ANY, *Resource]),
)
def test_the_index_finds_what_a_filter_matches(acls, name, pattern, kind):
    acl_filter = AclFilter(resource_name=name, pattern=pattern, resource_type=kind)
    index = index_of(*acls)
    matching = list(index.matching(acl_filter))
    assert len(matching) == len(set(matching))
    assert set(matching) == {entry for entry in acls if acl_filter.matches(entry)}


def test_host_addresses_are_normalized():
    assert normalize_host("::ffff:10.0.0.1") == "10.0.0.1"
    assert normalize_host("0:0::1") == "::1"


@pytest.mark.parametrize(
    ("switch", "sasl", "superusers", "enforced"),
    [
        (None, True, ["a"], True),
        (None, True, [], False),
        (None, False, ["a"], False),
        (True, False, ["a"], True),
        (False, True, ["a"], False),
    ],
)
def test_enforcement_depends_on_the_switch_sasl_and_superusers(switch, sasl, superusers, enforced):
    assert are_enforced(switch=switch, sasl=sasl, superusers=superusers) is enforced


@pytest.mark.parametrize(
    ("cidr", "inside", "outside"),
    [
        (
            "10.0.0.1/8",
            ["10.0.0.0", "10.255.255.255", "10.1.0.0/16"],
            ["11.0.0.0", "10.0.0.0/7", "::a00:1", "*", ""],
        ),
        ("0.0.0.0/0", ["1.2.3.4"], ["::1"]),
        ("fe80::/10", ["fe80::1", "fe80::1%eth0"], ["fec0::1", "10.0.0.1"]),
    ],
)
def test_a_denied_address_range_covers_exactly_its_addresses(cidr, inside, outside):
    index = AclIndex()
    target = {"resource_type": Resource.TOPIC, "resource_name": "t", "pattern": Pattern.LITERAL}
    for host, permission in (("*", Permission.ALLOW), (cidr, Permission.DENY)):
        index.add(
            Acl(**target, principal="User:a", host=host, operation=Operation.READ, permission=permission)
        )
    assert [
        host for host in inside + outside if index.allow("User:a", host, Operation.READ, Resource.TOPIC, "t")
    ] == outside
