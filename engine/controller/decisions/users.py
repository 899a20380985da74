"""Decisions for AlterUsers: create, update and delete SCRAM credentials without causing a lockout."""

import hashlib
from collections import Counter

from engine.config.list_edits import ListEdit, as_whole_values
from engine.controller.decisions.commands import AlterUsers, UserChange, UserOutcome
from engine.controller.decisions.decision import Decision
from engine.controller.decisions.lockout import deletion_lockout
from engine.controller.tables.cluster_config import ClusterConfigChanged
from engine.controller.tables.records import Record, as_json
from engine.controller.tables.roles import RoleChanged
from engine.controller.tables.state import ClusterState
from engine.controller.tables.users import CredentialRemoved, CredentialSet, LoginSecretSet
from engine.security.scram import HASHES, ITERATIONS, ITERATIONS_MAX, SALT_BYTES_MAX, ScramCredential
from engine.security.superusers import SUPERUSERS, superuser_names
from engine.security.user_names import user_name_error
from engine.wire.error_codes import ErrorCode

USERS_MAX = 10_000


def decide_users(state: ClusterState, command: AlterUsers) -> Decision:
    """Decide each user's change independently; one user's failure does not affect the others."""
    name_counts = Counter(change.user for change in command.changes)
    user_mechanisms = {user: set(mechanisms) for user, mechanisms in state.users.by_name.items()}
    records: list[Record] = []
    outcomes: dict[str, UserOutcome] = {}
    for change in command.changes:
        if change.user in outcomes:
            continue
        if name_counts[change.user] > 1:
            failure: _Failure | None = (
                ErrorCode.DUPLICATE_RESOURCE,
                "a user can be changed once in a request",
            )
        else:
            failure = _change_error(state, change, user_mechanisms)
        if failure is not None:
            outcomes[change.user] = UserOutcome(user=change.user, error=failure[0], message=failure[1])
            continue
        outcomes[change.user] = UserOutcome(user=change.user)
        records += _records(state, change, command.secret)
        _track_change(change, user_mechanisms)
    records += _revocations(state, sorted(state.users.by_name.keys() - user_mechanisms.keys()))
    if records and not state.users.secret:
        records.insert(0, LoginSecretSet(secret=command.secret))
    return Decision(records=records, users=list(outcomes.values()))


def _revocations(state: ClusterState, deleted: list[str]) -> list[Record]:
    """Return the records that end the roles and superuser status of deleted users, which a namesake must not inherit."""
    principals = {f"User:{user}" for user in deleted}
    records: list[Record] = [
        RoleChanged(role=role, removed=tuple(sorted(members & principals)))
        for role, members in (state.roles.members.items() if deleted else ())
        if members & principals
    ]
    if superusers := superuser_names(state.config.values.get(SUPERUSERS)).intersection(deleted):
        edit = ListEdit(name=SUPERUSERS, remove=tuple(sorted(superusers)))
        lists, emptied = as_whole_values([edit], state.config.values)
        version = state.config.version + 1
        records.append(ClusterConfigChanged(version=version, upserts=as_json(lists), removes=tuple(emptied)))
    return records


_Failure = tuple[ErrorCode, str]


def _change_error(
    state: ClusterState, change: UserChange, user_mechanisms: dict[str, set[str]]
) -> _Failure | None:
    if change.credential is None:
        return _deletion_error(state, change, user_mechanisms)
    reason = user_name_error(change.user) or _credential_error(change.credential)
    if reason is not None:
        return ErrorCode.UNACCEPTABLE_CREDENTIAL, reason
    exists = change.user in user_mechanisms
    if change.exists is not None and change.exists != exists:
        if exists:
            return ErrorCode.DUPLICATE_RESOURCE, f"user {change.user} already exists"
        return ErrorCode.RESOURCE_NOT_FOUND, f"user {change.user} does not exist"
    if not exists and len(user_mechanisms) >= USERS_MAX:
        return (
            ErrorCode.UNACCEPTABLE_CREDENTIAL,
            f"the limit of {USERS_MAX} users has been reached",
        )
    return None


def _deletion_error(
    state: ClusterState, change: UserChange, user_mechanisms: dict[str, set[str]]
) -> _Failure | None:
    mechanisms = user_mechanisms.get(change.user, set())
    if not mechanisms or change.mechanism not in {"", *mechanisms}:
        return ErrorCode.RESOURCE_NOT_FOUND, f"user {change.user[:300]} has no such credential"
    deletes_user = change.mechanism == "" or mechanisms == {change.mechanism}
    if not deletes_user:
        return None
    message = deletion_lockout(state.config.values, user_mechanisms.keys(), change.user)
    return None if message is None else (ErrorCode.UNACCEPTABLE_CREDENTIAL, message)


def _credential_error(credential: ScramCredential) -> str | None:
    if credential.mechanism not in HASHES:
        return "the mechanism is not known"
    if not ITERATIONS <= credential.iterations <= ITERATIONS_MAX:
        return f"the iterations must be from {ITERATIONS} to {ITERATIONS_MAX}"
    if not 0 < len(credential.salt) <= SALT_BYTES_MAX:
        return f"the salt must have from 1 to {SALT_BYTES_MAX} bytes"
    return None


def _records(state: ClusterState, change: UserChange, seed: bytes) -> list[Record]:
    user_mechanisms = state.users.by_name.get(change.user, {})
    if change.credential is None:
        removed = [change.mechanism] if change.mechanism else list(user_mechanisms)
        return [CredentialRemoved(user=change.user, mechanism=mechanism) for mechanism in removed]
    account_id = "" if user_mechanisms else hashlib.sha256(seed).hexdigest()[:16]
    records: list[Record] = [
        CredentialSet(user=change.user, credential=change.credential, account_id=account_id)
    ]
    if change.only:
        others = [mechanism for mechanism in user_mechanisms if mechanism != change.credential.mechanism]
        records += [CredentialRemoved(user=change.user, mechanism=mechanism) for mechanism in others]
    return records


def _track_change(change: UserChange, user_mechanisms: dict[str, set[str]]) -> None:
    """Apply the change to `user_mechanisms`, so that the request's later changes see it."""
    if change.credential is not None:
        user_mechanisms.setdefault(change.user, set()).add(change.credential.mechanism)
        return
    mechanisms = user_mechanisms[change.user]
    mechanisms -= {change.mechanism} if change.mechanism else set(mechanisms)
    if not mechanisms:
        del user_mechanisms[change.user]
