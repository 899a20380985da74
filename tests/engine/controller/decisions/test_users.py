"""SCRAM user changes: each is decided independently, and none may lock out all users."""

from engine.controller.decisions.commands import AlterUsers, ChangeRole, SetClusterConfig, UserChange
from engine.controller.tables.state import CODEC, ClusterState
from engine.wire.error_codes import ErrorCode
from tests.engine.controller.helpers import alter_users, execute, scram_credential

OK = ErrorCode.NONE


def test_first_user_sets_the_login_secret(state):
    assert alter_users(state, UserChange(user="a", credential=scram_credential())) == {"a": OK}
    assert state.users.secret == b"fresh"
    execute(
        state, AlterUsers(changes=(UserChange(user="b", credential=scram_credential()),), secret=b"other")
    )
    assert state.users.secret == b"fresh"
    assert state.users.by_name == {
        "a": {"SCRAM-SHA-256": scram_credential()},
        "b": {"SCRAM-SHA-256": scram_credential()},
    }
    copy = ClusterState()
    for record in state.snapshot():
        copy.replay(CODEC.decode(*CODEC.encode(record)))
    assert copy == state


def test_rejected_change_does_not_affect_other_users(state):
    errors = alter_users(
        state,
        UserChange(user="good", credential=scram_credential()),
        UserChange(user="", credential=scram_credential()),
        UserChange(user="a,b", credential=scram_credential()),
        UserChange(user="fast", credential=scram_credential(iterations=4095)),
        UserChange(user="slow", credential=scram_credential(iterations=16_385)),
        UserChange(user="odd", credential=scram_credential("PLAIN")),
        UserChange(user="bare", credential=scram_credential(salt=b"")),
        UserChange(user="gone"),
        UserChange(user="twice", credential=scram_credential()),
        UserChange(user="twice", credential=scram_credential("SCRAM-SHA-512")),
        UserChange(user="there", credential=scram_credential(), exists=True),
    )
    wrong = ErrorCode.UNACCEPTABLE_CREDENTIAL
    assert errors == {
        "good": OK, "": wrong, "a,b": wrong, "fast": wrong, "slow": wrong, "odd": wrong, "bare": wrong,
        "gone": ErrorCode.RESOURCE_NOT_FOUND, "there": ErrorCode.RESOURCE_NOT_FOUND,
        "twice": ErrorCode.DUPLICATE_RESOURCE,
    }  # fmt: skip
    assert list(state.users.by_name) == ["good"]
    assert alter_users(state, UserChange(user="good", credential=scram_credential(), exists=False)) == {
        "good": ErrorCode.DUPLICATE_RESOURCE
    }


def test_new_password_can_delete_the_credentials_of_other_mechanisms(state):
    alter_users(state, UserChange(user="a", credential=scram_credential()))
    alter_users(state, UserChange(user="a", credential=scram_credential("SCRAM-SHA-512")))
    assert len(state.users.by_name["a"]) == 2
    alter_users(state, UserChange(user="a", credential=scram_credential(key=b"new"), only=True))
    assert state.users.by_name["a"] == {"SCRAM-SHA-256": scram_credential(key=b"new")}


def test_a_deleted_user_loses_its_roles_and_superuser_status(state):
    alter_users(state, *(UserChange(user=name, credential=scram_credential()) for name in "abc"))
    execute(state, SetClusterConfig(upserts={"superusers": ["User:a", "b", "c"], "enable_sasl": True}))
    execute(state, ChangeRole(role="readers", add=("User:a", "User:c"), create=True))
    assert alter_users(state, UserChange(user="a"), UserChange(user="b")) == {"a": OK, "b": OK}
    assert (state.config.values["superusers"], state.roles.members) == (["c"], {"readers": {"User:c"}})


def test_the_last_superuser_of_a_closed_admin_api_is_not_deleted(state):
    alter_users(state, *(UserChange(user=name, credential=scram_credential()) for name in "ab"))
    properties = {"superusers": ["a"], "enable_sasl": True, "kafka_enable_authorization": False}
    execute(state, SetClusterConfig(upserts=properties))
    assert alter_users(state, UserChange(user="a")) == {"a": ErrorCode.UNACCEPTABLE_CREDENTIAL}


def test_deleting_the_last_credential_deletes_the_user(state):
    alter_users(state, UserChange(user="a", credential=scram_credential()))
    alter_users(state, UserChange(user="a", credential=scram_credential("SCRAM-SHA-512")))
    assert alter_users(state, UserChange(user="a", mechanism="SCRAM-SHA-256")) == {"a": OK}
    assert alter_users(state, UserChange(user="a", mechanism="SCRAM-SHA-256")) == {
        "a": ErrorCode.RESOURCE_NOT_FOUND
    }
    assert alter_users(state, UserChange(user="a")) == {"a": OK}
    assert not state.users.by_name


def test_enable_sasl_needs_a_user_or_an_open_admin_api(state):
    closed = SetClusterConfig(upserts={"enable_sasl": True})
    refused = execute(state, SetClusterConfig(upserts={"enable_sasl": True, "admin_api_require_auth": True}))
    assert "rpk security user create" in refused.refusal
    assert not refused.records
    alter_users(
        state,
        UserChange(user="a", credential=scram_credential()),
        UserChange(user="b", credential=scram_credential()),
    )
    assert execute(state, closed).refusal is None
    errors = alter_users(state, UserChange(user="a"), UserChange(user="b"))
    assert errors == {"a": OK, "b": ErrorCode.UNACCEPTABLE_CREDENTIAL}
    assert alter_users(state, UserChange(user="b", mechanism="SCRAM-SHA-256"))["b"] is not OK
    execute(state, SetClusterConfig(removes=("enable_sasl",)))
    assert alter_users(state, UserChange(user="b")) == {"b": OK}


def test_oauthbearer_requires_a_discovery_url(state):
    tokens = {"sasl_mechanisms": ["SCRAM", "OAUTHBEARER"]}
    assert "needs oidc_discovery_url" in execute(state, SetClusterConfig(upserts=tokens)).refusal
    known = {**tokens, "oidc_discovery_url": "https://id.example/.well-known/openid-configuration"}
    assert execute(state, SetClusterConfig(upserts=known)).refusal is None
    refused = execute(state, SetClusterConfig(removes=("oidc_discovery_url",)))
    assert "needs oidc_discovery_url" in refused.refusal


def test_admin_api_auth_requires_an_existing_superuser(state):
    closed = SetClusterConfig(upserts={"admin_api_require_auth": True})
    assert "admin_api_require_auth needs a user" in execute(state, closed).refusal
    alter_users(
        state,
        UserChange(user="a", credential=scram_credential()),
        UserChange(user="b", credential=scram_credential()),
    )
    execute(state, SetClusterConfig(upserts={"superusers": ["nobody"]}))
    assert "none of them exists" in execute(state, closed).refusal
    execute(state, SetClusterConfig(upserts={"superusers": ["a", "nobody"]}))
    assert execute(state, closed).refusal is None
    for change in ({"superusers": ["nobody"]}, {"superusers": ["nobody"], "enable_sasl": True}):
        assert "none of them exists" in execute(state, SetClusterConfig(upserts=change)).refusal
    assert alter_users(state, UserChange(user="a")) == {"a": ErrorCode.UNACCEPTABLE_CREDENTIAL}
    assert alter_users(state, UserChange(user="b")) == {"b": OK}
    assert "every user could" in execute(state, SetClusterConfig(removes=("superusers",))).refusal
    assert alter_users(state, UserChange(user="a")) == {"a": ErrorCode.UNACCEPTABLE_CREDENTIAL}
    execute(state, SetClusterConfig(removes=("admin_api_require_auth",)))
    assert alter_users(state, UserChange(user="a")) == {"a": OK}
