"""The parts of a cutover's checks that need no cluster."""

import random

import pytest

from rpk.client.kafka.acls import Acl
from rpk.topic.migration import key_set
from rpk.topic.migration.denials import is_present, needed

DENIAL = Acl("topic", "pay", "literal", "User:bob", "*", "read", "deny")
GRANT = DENIAL._replace(permission="allow")


@pytest.mark.parametrize(
    ("denial", "grants", "is_needed"),
    [
        (DENIAL._replace(resource_name="orders"), [], True),
        (DENIAL._replace(resource_name="*"), [], True),
        (DENIAL._replace(resource_name="ord", pattern="prefixed"), [], True),
        (DENIAL._replace(resource_name="orders", resource_type="group"), [], False),
        (DENIAL, [], False),
        (DENIAL, [GRANT._replace(resource_name="*", principal="User:*")], True),
        (DENIAL, [GRANT._replace(resource_name="p", pattern="prefixed", principal="RedpandaRole:r")], True),
        (DENIAL._replace(resource_name="p", pattern="prefixed"), [GRANT], True),
        (DENIAL, [GRANT._replace(principal="User:ann")], False),
        (DENIAL._replace(resource_name="pay*"), [GRANT._replace(resource_name="*")], False),
    ],
)
def test_a_denial_is_needed_if_it_covers_a_moved_topic_or_limits_a_grant(denial, grants, is_needed):
    assert needed([denial], grants, {("topic", "orders")}) == [denial] * is_needed


def test_a_role_replaces_only_a_principal_of_an_unsupported_type():
    roles = [DENIAL._replace(principal="RedpandaRole:interns")]
    assert is_present(DENIAL._replace(principal="Group:interns"), roles)
    assert not is_present(DENIAL._replace(principal="Group:interns"), [DENIAL])
    assert not is_present(DENIAL, roles)


def test_a_key_set_counts_exactly_beyond_its_memory_limit(monkeypatch):
    monkeypatch.setattr(key_set, "IN_MEMORY_MAX", 3)
    keys, model, draw = key_set.KeySet(), set(), random.Random(1)
    for _ in range(2000):
        key, method = draw.randrange(-4, 4) << 61, draw.choice(("add", "discard"))
        getattr(keys, method)(key)
        getattr(model, method)(key)
        assert len(keys) == len(model)
    keys.clear()
    assert not keys
