"""Roles: membership changes, deletion with their ACLs, and the cluster version gate."""

from engine.controller.decisions.commands import ChangeRole, CreateAcls, CreateRole, DeleteRole
from engine.controller.tables.state import CODEC, ClusterState
from engine.wire.error_codes import ErrorCode
from tests.engine.controller.helpers import acl, execute

OK, BAD = ErrorCode.NONE, ErrorCode.INVALID_REQUEST
UNKNOWN, EXISTS = ErrorCode.RESOURCE_NOT_FOUND, ErrorCode.DUPLICATE_RESOURCE


def outcome(state, command):
    return execute(state, command).role


def test_role_is_created_changed_and_deleted(state):
    assert outcome(state, CreateRole(role="ops")).error is OK
    assert outcome(state, CreateRole(role="ops")).error is EXISTS
    for name in ("", "a b", "*,", "a:b", "x" * 256):
        assert outcome(state, CreateRole(role=name)).error is BAD
    changed = outcome(state, ChangeRole(role="ops", add=("User:a", "User:b", "User:a"), remove=("User:z",)))
    assert (changed.added, changed.removed, changed.created) == (("User:a", "User:b"), (), False)
    assert state.roles.of("User:a") == {"RedpandaRole:ops"}
    assert not execute(state, ChangeRole(role="ops", add=("User:a",))).records
    assert outcome(state, ChangeRole(role="new", add=("User:a",))).error is UNKNOWN
    assert outcome(state, ChangeRole(role="new", add=("User:a",), create=True)).created
    assert state.roles.of("User:a") == {"RedpandaRole:ops", "RedpandaRole:new"}
    for add, remove in (
        (("User:a",), ("User:a",)),
        (("Group:a",), ()),
        (("a",), ()),
        (("User:",), ()),
        (("User:a\n",), ()),
    ):
        assert outcome(state, ChangeRole(role="ops", add=add, remove=remove)).error is BAD

    by_certificate = "User:CN=app,OU=x y"
    assert outcome(state, ChangeRole(role="ops", add=(by_certificate,))).added == (by_certificate,)

    copy = ClusterState()
    for record in state.snapshot():
        copy.replay(CODEC.decode(*CODEC.encode(record)))
    assert copy == state

    role = acl(principal="RedpandaRole:ops")
    execute(state, CreateAcls(acls=(role, acl())))
    assert outcome(state, DeleteRole(role="ops", delete_acls=True)).error is OK
    assert list(state.acls.index.acls) == [acl()]
    assert state.roles.of("User:a") == {"RedpandaRole:new"}
    assert state.roles.of("User:b") == frozenset()
    assert outcome(state, DeleteRole(role="ops")).error is UNKNOWN
