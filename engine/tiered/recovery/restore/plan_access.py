"""Plans the restore of users and cluster properties without locking out the current administrators. No I/O."""

import json
from collections.abc import Iterator, Mapping, Set

from engine.config.cluster_config import CLUSTER_PROPERTIES, check_change
from engine.controller.decisions.lockout import (
    AUTHENTICATION_PROPERTIES,
    HTTP_AUTHENTICATION,
    SASL_MECHANISMS,
)
from engine.controller.tables.records import Json
from engine.controller.tables.restore import CONFLICT, FAILED, KEPT, PROPERTY, USER, RestoreItem
from engine.controller.tables.state import ClusterState
from engine.controller.tables.users import CredentialSet
from engine.security.login_policy import KAFKA_ENABLE_AUTHORIZATION
from engine.security.superusers import SUPERUSERS, superuser_names
from engine.tiered.recovery.restore.specs import records_spec

EXCLUDED_PROPERTIES = ("cloud_storage_", "cluster_id")
"""Prefixes of properties that are never restored."""
AUTH_SWITCHES = (*AUTHENTICATION_PROPERTIES, KAFKA_ENABLE_AUTHORIZATION)
"""The properties that lock out anonymous clients when enabled."""
AUTH_PROPERTY_PREFIXES = ("oidc_", "sasl_kerberos_", "kafka_mtls_")
"""Prefixes of the properties that authentication to this cluster may depend on."""


def administrators(target: ClusterState, operator: str | None) -> Set[str]:
    """Return the superusers and the operator. Without superusers, return all users, since all have full access."""
    named = superuser_names(target.config.values.get(SUPERUSERS)) or frozenset(target.users.by_name)
    return named if operator is None else named | {operator}


def user_items(
    backup_state: ClusterState, target: ClusterState, operator: str | None
) -> Iterator[RestoreItem]:
    """Yield the user items. Administrators keep their passwords; other users with different credentials conflict."""
    kept = administrators(target, operator)
    for user, credentials in backup_state.users.by_name.items():
        records = [CredentialSet(user=user, credential=credential) for credential in credentials.values()]
        item = RestoreItem(kind=USER, name=user, spec=records_spec(records))
        if target.users.by_name.get(user, {}).items() <= credentials.items():
            yield item
        elif user in kept:
            yield item.ended(KEPT, "an administrator of this cluster: the current password is kept")
        else:
            yield item.ended(
                CONFLICT, "exists in this cluster with different credentials: rpk security user delete"
            )


def property_items(
    backup_state: ClusterState, target: ClusterState, operator: str | None
) -> Iterator[RestoreItem]:
    """Yield the property items. The lost cluster's values win, unless authentication depends on the current ones."""
    current = target.config.values
    restored = {
        name: value
        for name, value in backup_state.config.values.items()
        if not name.startswith(EXCLUDED_PROPERTIES)
    }
    _, _, errors = check_change(
        restored, (), check_change(current, ())[0]
    )  # some depend on the bucket set here
    requires_auth = any(current.get(name) is True for name in AUTH_SWITCHES)
    for name, value in restored.items():
        item = RestoreItem(kind=PROPERTY, name=name)
        if name in errors:
            yield item.ended(FAILED, errors[name])
        elif name in {SUPERUSERS, SASL_MECHANISMS, HTTP_AUTHENTICATION} and isinstance(value, list):
            if name == SUPERUSERS:
                needed = sorted(administrators(target, operator)) if value or current.get(name) else []
            else:
                needed = _effective_list(current, name) if requires_auth or operator is not None else []
            added = [element for element in needed if element not in value]
            detail = f"with this cluster's {', '.join(added)}" if added else ""
            yield RestoreItem(kind=PROPERTY, name=name, detail=detail, spec=json.dumps([*value, *added]))
        elif current.get(name, value) != value and (
            name.startswith(AUTH_PROPERTY_PREFIXES) or (name in AUTH_SWITCHES and current[name] is True)
        ):
            yield item.ended(
                KEPT, "authentication to this cluster depends on this property: the current value is kept"
            )
        elif name in AUTH_SWITCHES and value is True and current.get(name) is not True and operator is None:
            yield item.ended(
                CONFLICT,
                "restoring this property would lock you out: create a user (rpk security user create) and run the restore as that user",
            )
        else:
            detail = "replaces this cluster's value" if current.get(name, value) != value else ""
            yield RestoreItem(kind=PROPERTY, name=name, detail=detail, spec=json.dumps(value))


def _effective_list(current: Mapping[str, Json], name: str) -> list[str]:
    value = current.get(name, CLUSTER_PROPERTIES[name].default)
    return [str(element) for element in value] if isinstance(value, list | tuple) else []
