"""The parts of a migration's checks that need no cluster."""

import random
from types import SimpleNamespace

import pytest

from rpk.client.kafka.acls import Acl
from rpk.client.kafka.groups import Committed
from rpk.out.selection import Selection
from rpk.topic.copy_reader import Extent
from rpk.topic.copy_stalls import Stalls
from rpk.topic.migration import key_set
from rpk.topic.migration.denials import is_present, needed
from rpk.topic.migration.groups import Groups
from rpk.topic.migration.share_groups import with_drained_at_end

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


@pytest.mark.parametrize(("lag", "start"), [(0, 9), (1, 4), (None, 4)])
def test_a_share_group_without_lag_starts_at_the_end(lag, start):
    key = ("jobs", 0)
    groups = Groups({"g": {key: Committed(4, 0, "", lag)}}, set(), set(), {"g"}, {"g"})
    assert with_drained_at_end(groups, {key: Extent(0, 9, 9)}).offsets["g"][key].offset == start


def test_a_script_is_warned_of_a_quota_once_its_delays_add_up():
    warnings = []
    stalls = Stalls(SimpleNamespace(is_attended=False, warning=warnings.append))
    client = SimpleNamespace(
        principal="User:app", settings=SimpleNamespace(client_id="rpk", selection=Selection())
    )
    for expected in (0, 1):
        stalls.throttled(client, "destination", "producer_byte_rate", 12_000)
        assert len(warnings) == expected
