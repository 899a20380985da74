"""Checks against lockout: after any change, some user must still be able to authenticate, grant ACLs and undo it."""

from collections.abc import Collection, Mapping, Set

from engine.security.acls import are_enforced
from engine.security.login_policy import (
    ADMIN_API_REQUIRE_AUTH,
    ENABLE_SASL,
    KAFKA_ENABLE_AUTHORIZATION,
    LoginPolicy,
)
from engine.security.superusers import SUPERUSERS, superuser_names

SASL_MECHANISMS = "sasl_mechanisms"
HTTP_AUTHENTICATION = "http_authentication"
OIDC_DISCOVERY_URL = "oidc_discovery_url"
AUTHENTICATION_PROPERTIES = (ENABLE_SASL, ADMIN_API_REQUIRE_AUTH)
"""Cluster properties that make authentication mandatory."""


def config_lockout(
    before: Mapping[str, object],
    after: Mapping[str, object],
    users: Set[str],
    *,
    is_first_start: bool = False,
    is_requested: bool = True,
) -> str | None:
    """Return why changing the cluster properties from `before` to `after` is unsafe, or None.

    A new cluster has no clients to lock out, so its users may be created later: see
    `missing_superuser_warning`. A running cluster may also enable SASL first, while the Admin API can create a user.

    is_requested: False for a broker's bootstrap file, which must not close a running cluster that has no users.
    """
    for name, method in ((SASL_MECHANISMS, "OAUTHBEARER"), (HTTP_AUTHENTICATION, "OIDC")):
        if method in _names(after.get(name)) and not after.get(OIDC_DISCOVERY_URL):
            return f"{method} in {name} needs {OIDC_DISCOVERY_URL}, or nobody could log in with it: set that first"
    if is_first_start:
        return None
    awaits_first_user = (
        is_requested
        and not users
        and after.get(ENABLE_SASL) is True
        and after.get(ADMIN_API_REQUIRE_AUTH) is not True
    )
    if not users and not awaits_first_user:
        newly_enabled = [
            name
            for name in AUTHENTICATION_PROPERTIES
            if after.get(name) is True and before.get(name) is not True
        ]
        if newly_enabled:
            return f"{newly_enabled[-1]} needs a user who can log in: create one first, with rpk security user create NAME"
    relevant = (*AUTHENTICATION_PROPERTIES, KAFKA_ENABLE_AUTHORIZATION, SUPERUSERS)
    if all(before.get(name) == after.get(name) for name in relevant):
        return None
    # Until its first superuser exists, a cluster that started with authentication has no access left to lose.
    has_no_superuser_yet = _acl_lockout(before, users) or (not users and before.get(ENABLE_SASL) is True)
    return (
        _admin_lockout(after, users)
        or (None if has_no_superuser_yet or awaits_first_user else _acl_lockout(after, users))
        or _emptied_superusers_error(before, after)
    )


def missing_superuser_warning(properties: Mapping[str, object], users: Set[str]) -> str | None:
    """Return a warning that explains how to create the missing superuser, or None if none is needed."""
    superusers = superuser_names(properties.get(SUPERUSERS))
    name = min(superusers, default="NAME")
    if _admin_lockout(properties, users):
        return (
            f"{ADMIN_API_REQUIRE_AUTH} is on and no administrator has a password, so the Admin API cannot create users:"
            f" run rpk security reset-admin {name} on a broker's host"
        )
    if _acl_lockout(properties, users):
        step = "" if superusers else f", then rpk cluster config set {SUPERUSERS} {name}"
        return (
            "ACLs are enforced and no superuser exists: Kafka clients without an ACL are denied until you run"
            f" rpk security user create {name}{step}"
        )
    return None


def _names(value: object) -> Collection[object]:
    return value if isinstance(value, list | tuple) else ()


def deletion_lockout(properties: Mapping[str, object], users: Set[str], user: str) -> str | None:
    """Return why deleting `user`, one of `users`, would cause a lockout, or None."""
    enabled = [name for name in AUTHENTICATION_PROPERTIES if properties.get(name) is True]
    others = users - {user}
    if enabled and not others:
        return f"{user} is the last user, and {enabled[0]} is on: create another one first, or nobody could log in"
    if not _admin_lockout(properties, users) and _admin_lockout(properties, others):
        return f"{user} is the last of the {SUPERUSERS}, who alone may change the cluster: name another user there first"
    if not _acl_lockout(properties, users) and _acl_lockout(properties, others):
        return f"{user} is the last superuser, and ACLs are enforced: name another user in {SUPERUSERS} first"
    if LoginPolicy(properties).admin and superuser_names(properties.get(SUPERUSERS)) & users == {user}:
        return f"{user} is the last superuser: name another user in {SUPERUSERS} first"
    return None


def _admin_lockout(properties: Mapping[str, object], users: Set[str]) -> str | None:
    """Return an error if the Admin API requires authentication and no existing user may make changes."""
    superusers = superuser_names(properties.get(SUPERUSERS))
    if properties.get(ADMIN_API_REQUIRE_AUTH) is not True or superusers & users or (users and not superusers):
        return None
    return (
        f"with {ADMIN_API_REQUIRE_AUTH} only {SUPERUSERS} may change the cluster, and none of them exists: create one first,"
        " with rpk security user create NAME"
    )


def _emptied_superusers_error(before: Mapping[str, object], after: Mapping[str, object]) -> str | None:
    """Return an error if the change empties `superusers`, which would unintentionally give every user all
    permissions.
    """
    if not superuser_names(before.get(SUPERUSERS)) or superuser_names(after.get(SUPERUSERS)):
        return None
    if after.get(ADMIN_API_REQUIRE_AUTH) is True:
        return f"without {SUPERUSERS} every user could change the cluster: name at least one"
    if after.get(ENABLE_SASL) is True and after.get(KAFKA_ENABLE_AUTHORIZATION) is None:
        return f"without {SUPERUSERS} ACLs would not be enforced: name at least one, or set {KAFKA_ENABLE_AUTHORIZATION} to false"
    return None


def _acl_lockout(properties: Mapping[str, object], users: Set[str]) -> str | None:
    """Return an error if ACLs are enforced and no superuser exists to grant them."""
    superusers = superuser_names(properties.get(SUPERUSERS))
    switch = properties.get(KAFKA_ENABLE_AUTHORIZATION)
    is_enforced = are_enforced(
        switch=switch if isinstance(switch, bool) else None,
        sasl=properties.get(ENABLE_SASL) is True,
        superusers=superusers,
    )
    if not is_enforced or superusers & users:
        return None
    if not superusers:
        return f"ACLs need a superuser, or nobody could grant permissions: rpk cluster config set {SUPERUSERS}=[NAME] first"
    return f"no superuser exists, so nobody could grant permissions: rpk security user create {min(superusers)} first"
