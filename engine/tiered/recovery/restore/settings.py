"""Restores users, roles, ACLs, quotas, group configs and properties through the regular controller commands.

Each step returns its items with their results, or raises `ControllerError` if it should be retried.
"""

import json
from collections.abc import Sequence

from engine.controller.decisions.commands import (
    AlterGroupConfigs,
    AlterQuotas,
    ChangeRole,
    ConfigChange,
    ConfigOperation,
    QuotaChange,
    TopicConfigChanges,
    UserChange,
)
from engine.controller.errors import CommandRefused
from engine.controller.runtime import Controller
from engine.controller.tables.restore import FAILED, RESTORED, RestoreItem
from engine.tiered.recovery.restore.specs import state_of
from engine.wire.error_codes import ErrorCode


def result(item: RestoreItem, error: ErrorCode, message: str | None) -> RestoreItem:
    """Return `item` marked as restored or failed, according to the controller's response."""
    return item.ended(FAILED, message or error.meaning) if error else item.ended(RESTORED)


async def restore_users(controller: Controller, items: Sequence[RestoreItem]) -> list[RestoreItem]:
    """Restore users with one command per mechanism, since a command may name a user only once."""
    restored = state_of(*items).users.by_name
    errors = {
        user: "created in this cluster during the restore"
        for user, credentials in restored.items()
        if not controller.users.by_name.get(user, {}).items() <= credentials.items()
    }
    for mechanism in sorted({mechanism for credentials in restored.values() for mechanism in credentials}):
        changes = [
            UserChange(user=user, credential=credentials[mechanism])
            for user, credentials in restored.items()
            if mechanism in credentials and user not in errors
        ]
        for outcome in await controller.alter_users(changes):
            if outcome.error:
                errors[outcome.user] = outcome.message or outcome.error.meaning
    return [
        item.ended(FAILED, errors[item.name]) if item.name in errors else item.ended(RESTORED)
        for item in items
    ]


async def restore_roles(controller: Controller, items: Sequence[RestoreItem]) -> list[RestoreItem]:
    members, results = state_of(*items).roles.members, []
    for item in items:
        change = ChangeRole(role=item.name, add=tuple(sorted(members[item.name])), create=True)
        outcome = await controller.change_role(change)
        results.append(result(item, outcome.error, outcome.message))
    return results


async def restore_acls(controller: Controller, items: Sequence[RestoreItem]) -> list[RestoreItem]:
    outcomes = await controller.create_acls([acl for item in items for acl in state_of(item).acls.index.acls])
    return [
        result(item, outcome.error, outcome.message) for item, outcome in zip(items, outcomes, strict=True)
    ]


async def restore_quotas(controller: Controller, items: Sequence[RestoreItem]) -> list[RestoreItem]:
    changes = [
        QuotaChange(entity=entity, limits=tuple(limits.items()))
        for item in items
        for entity, limits in state_of(item).quotas.index.limits.items()
    ]
    outcomes = (await controller.execute(AlterQuotas(changes=tuple(changes)))).quotas
    return [
        result(item, outcome.error, outcome.message) for item, outcome in zip(items, outcomes, strict=True)
    ]


async def restore_group_configs(controller: Controller, items: Sequence[RestoreItem]) -> list[RestoreItem]:
    configs = state_of(*items).group_configs.by_group
    changes = [
        TopicConfigChanges(
            name=item.name,
            changes=tuple(
                ConfigChange(name=name, operation=ConfigOperation.SET, value=value)
                for name, value in configs[item.name].items()
            ),
        )
        for item in items
    ]
    outcomes = (await controller.execute(AlterGroupConfigs(groups=tuple(changes)))).topics
    return [
        result(item, outcome.error, outcome.message) for item, outcome in zip(items, outcomes, strict=True)
    ]


async def restore_properties(controller: Controller, items: Sequence[RestoreItem]) -> list[RestoreItem]:
    """Set all properties in one command, since some depend on others.

    If that is rejected, set them individually, retrying the rejected ones until a pass makes no progress.
    """
    try:
        await controller.set_cluster_config({item.name: json.loads(item.spec) for item in items})
    except CommandRefused:
        pass
    else:
        return [item.ended(RESTORED) for item in items]
    results: dict[str, RestoreItem] = {}
    left = list(items)
    while True:
        for item in left:
            try:
                await controller.set_cluster_config({item.name: json.loads(item.spec)})
                results[item.name] = item.ended(RESTORED)
            except CommandRefused as refusal:
                results[item.name] = item.ended(FAILED, str(refusal))
        refused = [item for item in left if results[item.name].state == FAILED]
        if len(refused) == len(left):
            return list(results.values())
        left = refused
