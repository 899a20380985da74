"""Creation and deletion of ACLs, and the guarantee that a superuser exists while they are enforced."""

import pytest

from engine.controller.decisions.commands import CreateAcls, DeleteAcls, SetClusterConfig, UserChange
from engine.controller.decisions.lockout import missing_superuser_warning
from engine.controller.tables.state import ClusterState
from engine.security.acls import AclFilter, RegistryResource
from engine.wire.error_codes import ErrorCode
from tests.engine.controller.helpers import acl, alter_users, execute, scram_credential, single_broker_cluster


def test_acls_are_created_once_and_deleted_by_filter(state):
    decision = execute(state, CreateAcls(acls=(acl(), acl(), acl(host="nowhere"), acl(operation=4))))
    bad = ErrorCode.INVALID_REQUEST
    assert [outcome.error for outcome in decision.acls] == [0, 0, bad, 0]
    assert len(decision.records) == 2
    assert not execute(state, CreateAcls(acls=(acl(),))).records
    rebuilt = ClusterState()
    for record in state.snapshot():
        rebuilt.replay(record)
    assert rebuilt.acls == state.acls
    reading, everything = AclFilter(operation=3), AclFilter()
    decision = execute(state, DeleteAcls(filters=(reading, everything, AclFilter(principal="User:b"))))
    assert [len(outcome.acls) for outcome in decision.acls] == [1, 2, 0]
    assert not state.acls.index.acls


@pytest.mark.parametrize(
    "fields",
    [
        {"resource_type": 7},
        {"resource_type": 4},
        {"resource_name": ""},
        {"resource_name": "x" * 1001},
        {"pattern": 1},
        {"permission": 1},
        {"operation": 1},
        {"operation": 99},
        {"principal": "a"},
        {"principal": "User:"},
        {"principal": "RedpandaRole:*"},
        {"principal": "RedpandaRole:"},
        {"principal": "Group:ops"},
        {"host": "10.0.0.0/33"},
        {"host": "10.0.0.0/"},
        {"host": "10.0.0.0/255.0.0.0"},
        {"host": "10.0/8"},
        {"host": "::ffff:10.0.0.0/104"},
        {"host": "::ffff:10.0.0.1"},
    ],
)
def test_invalid_acls_are_rejected(state, fields):
    (outcome,) = execute(state, CreateAcls(acls=(acl(**fields),))).acls
    assert outcome.error is ErrorCode.INVALID_REQUEST
    assert not state.acls.index.acls


def test_address_ranges_are_stored_as_given():
    command = CreateAcls(acls=(acl(host="10.0.0.1/8"), acl(host="2001:db8::/32")))
    assert [record.acl for record in execute(single_broker_cluster(29), command).records] == list(
        command.acls
    )


def test_delete_limits_filters_without_a_resource_name_only(state):
    acls = tuple(acl(resource_name=f"topic-{number}") for number in range(10_000))
    execute(state, CreateAcls(acls=acls))
    refused = execute(state, DeleteAcls(filters=(AclFilter(principal="User:x"),) * 60))
    assert {outcome.error for outcome in refused.acls} == {ErrorCode.INVALID_REQUEST}
    filters = tuple(AclFilter(resource_name=binding.resource_name) for binding in acls)
    gone = execute(state, DeleteAcls(filters=filters))
    assert [outcome.acls for outcome in gone.acls] == [(binding,) for binding in acls]
    assert not state.acls.index.acls


def configure(state, removes=(), **upserts):
    return execute(state, SetClusterConfig(upserts=upserts, removes=removes)).refusal


def test_enforced_acls_require_an_existing_superuser(state):
    assert "need a superuser" in configure(state, kafka_enable_authorization=True)
    assert "rpk security user create a first" in configure(
        state, kafka_enable_authorization=True, superusers=["a"]
    )
    assert configure(state, superusers=["a"]) is None
    alter_users(state, UserChange(user="b", credential=scram_credential()))
    assert "rpk security user create a first" in configure(state, enable_sasl=True)
    alter_users(state, UserChange(user="a", credential=scram_credential()))
    assert configure(state, enable_sasl=True) is None
    # ACLs are enforced from here on.
    assert alter_users(state, UserChange(user="a")) == {"a": ErrorCode.UNACCEPTABLE_CREDENTIAL}
    assert "no superuser exists" in configure(state, superusers=["c"])
    for emptied in ({"removes": ("superusers",)}, {"superusers": []}):
        assert "ACLs would not be enforced" in configure(state, **emptied)
        assert "every user could change" in configure(state, admin_api_require_auth=True, **emptied)
    assert alter_users(state, UserChange(user="b")) == {"b": ErrorCode.NONE}
    assert configure(state, kafka_enable_authorization=True) is None
    assert "need a superuser" in configure(state, removes=("superusers",))
    assert configure(state, removes=("superusers",), kafka_enable_authorization=False) is None


def test_both_of_the_last_superusers_are_not_deleted_at_once(state):
    alter_users(state, *(UserChange(user=name, credential=scram_credential()) for name in "abc"))
    assert configure(state, superusers=["a", "User:b"], enable_sasl=True) is None
    refused = ErrorCode.UNACCEPTABLE_CREDENTIAL
    assert alter_users(state, UserChange(user="a"), UserChange(user="b")) == {
        "a": ErrorCode.NONE,
        "b": refused,
    }


def test_registry_acls_are_not_matched_by_kafka_filters():
    creation = CreateAcls(acls=(acl(resource_type=RegistryResource.SUBJECT),))
    state = single_broker_cluster(29)
    assert execute(state, creation).records
    assert not execute(state, DeleteAcls(filters=(AclFilter(), AclFilter(resource_name="orders")))).records
    assert execute(state, DeleteAcls(filters=(AclFilter(resource_type=RegistryResource.SUBJECT),))).records


@pytest.mark.parametrize(
    "first",
    [{"enable_sasl": True}, {"kafka_enable_authorization": True}, {"enable_sasl": True, "superusers": ["x"]}],
)
def test_a_new_cluster_may_require_logins_before_it_has_users(state, first):
    assert execute(state, SetClusterConfig(upserts=first, is_first_start=True)).refusal is None
    assert configure(state, superusers=["a"]) is None
    assert "rpk security user create a" in missing_superuser_warning(state.config.values, set())
    assert "needs a user" in configure(state, admin_api_require_auth=True)
    alter_users(state, UserChange(user="a", credential=scram_credential()))
    assert missing_superuser_warning(state.config.values, {"a"}) is None
    assert "no superuser exists" in configure(state, superusers=["b"])


@pytest.mark.parametrize("order", [("enable_sasl", "superusers"), ("superusers", "enable_sasl")])
def test_sasl_may_precede_the_first_user(state, order):
    values = {"enable_sasl": True, "superusers": ["a"]}
    assert [configure(state, **{name: values[name]}) for name in order] == [None, None]
    assert "needs a user" in configure(state, admin_api_require_auth=True)


def test_late_bootstrap_properties_do_not_lock_a_configured_cluster(state):
    assert configure(state, log_retention_ms=5) is None
    late = SetClusterConfig(upserts={"enable_sasl": True}, is_first_start=True)
    assert "needs a user" in execute(state, late).refusal


def test_admin_auth_without_users_suggests_reset_admin():
    properties = {"admin_api_require_auth": True, "superusers": ["a"]}
    assert "rpk security reset-admin a" in missing_superuser_warning(properties, set())
