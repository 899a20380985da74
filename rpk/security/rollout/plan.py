"""The order of the steps that secure a cluster, and the loops that apply and revert them."""

from collections.abc import Callable
from functools import partial
from itertools import groupby

from rpk.client.fan_out import fan_out
from rpk.out.wording import and_more
from rpk.security.rollout.access import RolloutClients
from rpk.security.rollout.certificates import (
    AcceptRpcTls,
    AcceptTls,
    CreateAuthority,
    InstallSigningKey,
    IssueCertificate,
    RequireRpcTls,
    RequireTls,
)
from rpk.security.rollout.logins import (
    CreateAdministrator,
    EnforceAcls,
    GrantSuperuser,
    RequireAuthentication,
    SaveProfile,
    VerifyAccess,
)
from rpk.security.rollout.step import Step

ORDER: tuple[type[Step], ...] = (
    CreateAuthority,
    IssueCertificate,
    AcceptTls,
    CreateAdministrator,
    GrantSuperuser,
    VerifyAccess,
    SaveProfile,
    AcceptRpcTls,
    RequireRpcTls,
    InstallSigningKey,
    RequireTls,
    RequireAuthentication,
    EnforceAcls,
)
"""A per-broker step runs on all brokers concurrently, and ends before the next step starts."""


def steps_of(access: RolloutClients) -> list[Step]:
    """Return all steps for the cluster in order, including completed ones."""
    ordered: list[Step] = []
    for kind in ORDER:
        if kind.needs_tls and not access.journal.data["tls"]:
            continue
        ordered += [kind(node) for node in access.nodes] if kind.is_per_broker else [kind()]
    return ordered


def is_complete(access: RolloutClients) -> bool:
    """Return whether the journal has every step as done."""
    return bool(access.journal.steps) and all(access.journal.is_done(step.name) for step in steps_of(access))


def apply_steps(
    access: RolloutClients, check_unmigrated: Callable[[], None], report: Callable[[str], None]
) -> int:
    """Apply the remaining steps and return their count. If a step raises, the next call resumes there.

    check_unmigrated: called once before the first step that disconnects unmigrated clients; it may raise to
    stop.
    """
    journal, stages = access.journal, _stages(steps_of(access))
    applied, is_checked = 0, False
    for number, stage in enumerate(stages, 1):
        left = [step for step in stage if not journal.is_done(step.name)]
        if not left:
            continue
        if left[0].rejects_insecure_clients and not is_checked:
            check_unmigrated()
            is_checked = True
        report(f"step {number} of {len(stages)}: {left[0].description(access)}{and_more(left)}")
        journal.begin({step.name: step.before(access) for step in left if journal.before(step.name) is None})
        _run(
            left,
            lambda step: step.do(access, journal.before(step.name) or {}),
            partial(journal.mark, done=True),
        )
        applied += len(left)
    return applied


def _stages(steps: list[Step]) -> list[list[Step]]:
    """Group the steps that differ only in their broker."""
    return [list(stage) for _, stage in groupby(steps, type)]


def _run(stage: list[Step], action: Callable[[Step], None], record: Callable[..., None]) -> None:
    """Run the steps concurrently, record the names of those that succeeded, and raise the first error."""
    errors = fan_out(stage, action)
    record(*(step.name for step in stage if errors[step] is None))
    for error in errors.values():
        if error is not None:
            raise error


def started_steps(access: RolloutClients) -> list[Step]:
    """Return the steps that were started, in reverse order."""
    return [step for step in reversed(steps_of(access)) if access.journal.before(step.name) is not None]


def roll_back(
    access: RolloutClients, check_migrated: Callable[[], None], report: Callable[[str], None]
) -> None:
    """Revert all started steps and delete the journal. If a step raises, the next call resumes there.

    check_migrated: called once before TLS or the administrator is removed; it may raise to stop.
    """
    journal, stages = access.journal, _stages(started_steps(access))
    reported = [stage for stage in stages if stage[0].undo_description(access)]
    is_checked = False
    for stage in stages:
        if stage[0].undo_disconnects_clients and not is_checked:
            check_migrated()
            is_checked = True
        if stage in reported:
            description = stage[-1].undo_description(access) + and_more(stage)
            report(f"step {reported.index(stage) + 1} of {len(reported)}: {description}")
        journal.mark(*(step.name for step in stage), done=False)
        _run(stage, lambda step: step.undo(access, journal.before(step.name) or {}), journal.forget)
    journal.delete()
