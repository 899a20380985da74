"""`rpk security disable`."""

from contextlib import suppress
from typing import Annotated

from typer import Option

from rpk.client import admin
from rpk.config.run import Run, current
from rpk.out.errors import NotFound, RpkError, TransientError
from rpk.out.output import DONE_FIELDS
from rpk.out.tables import REMOVED, Column, Table
from rpk.security.rollout import begin, clients, journal, recovery
from rpk.security.rollout.access import RolloutClients
from rpk.security.rollout.plan import roll_back, started_steps
from rpk.security.state import read_security_state, requires_nothing

DESTRUCTIVE = True
EXAMPLES = (
    ("rpk security disable --dry-run", "list the steps to revert"),
    ("rpk security disable", "revert rpk security enable"),
)
OUTPUT = {**DONE_FIELDS, "steps": "list of {step, undoes}; with --dry-run only"}


def command(
    force: Annotated[
        bool, Option("--force", help="Continue even if connected clients will be rejected.")
    ] = False,
    dry_run: Annotated[bool, Option("--dry-run", help="Print the steps without running them.")] = False,
) -> None:
    """Disable TLS and authentication by reverting a complete or partial `rpk security enable`.

    The first steps make TLS and authentication optional. If clients still use TLS or the administrator's credentials, the command
    lists them and stops before removing either; reconfigure them and run it again. Users, ACLs and superusers added since are
    kept. Without the journal of rpk security enable, the steps are derived from the cluster's state and all users are kept.
    """
    run = current()
    directory = begin.directory_of(run)
    access = recovery.find_or_recover(run, directory)
    if not access.journal.steps:
        with admin.connect(run) as client:
            state, brokers, _ = read_security_state(client)
        if requires_nothing(state, brokers):
            run.out.done("Neither TLS nor authentication is required; nothing was changed.")
            return
        raise NotFound(
            "cannot disable security: this host has no record of rpk security enable for this cluster",
            cause=f"no journal in {directory}: the cluster was secured manually or at its first start, or the profile lacks its CA or a superuser",
            hint="check the settings with rpk security status; see docs/authentication.md and docs/tls.md to change them manually",
        )
    if dry_run:
        begin.prepare_rollback(access)
        with suppress(TransientError):  # a broker that is down does not prevent a dry run
            recovery.reconcile(access)
        rows = [
            {"step": step.name, "undoes": step.undo_description(access)}
            for step in started_steps(access)
            if step.undo_description(access)
        ]
        run.out.document(
            {"dry_run": True, "steps": rows},
            Table((Column("STEP", "step"), Column("UNDO", "undoes")), rows, sign=lambda _: REMOVED),
        )
        return
    with journal.locked(directory):
        access = recovery.find_or_recover(
            run, directory
        )  # reload: another rpk may have changed the journal before the lock was taken
        if access.journal.steps:
            _undo(run, access, force=force)
    run.out.done("Reverted the changes made by rpk security enable.", silent=False)


def _undo(run: Run, access: RolloutClients, *, force: bool) -> None:
    """Revert all steps, and print how to resume if one fails."""
    begin.prepare_rollback(access)
    begin.require_all_reachable(access)
    recovery.reconcile(access)
    try:
        roll_back(access, lambda: _check_clients(run, access, force=force), run.out.notice)
    except RpkError, KeyboardInterrupt:
        run.out.notice("stopped; run rpk security disable to resume, or rpk security enable to roll back")
        raise
    if access.journal.is_recovered:
        settings = access.settings
        run.out.notice(
            "all users were kept; connect without TLS from now on: rpk profile create NAME "
            f"-s brokers={settings.brokers[0]} -s admin.hosts={','.join(settings.admin_addresses)}"
        )


def _check_clients(run: Run, access: RolloutClients, *, force: bool) -> None:
    """Raise if connected clients would be rejected, unless `force` is set."""
    affected = [each for each in clients.migrated_clients(access) if clients.is_active(each)]
    if affected and not force:
        raise clients.disconnect_error(
            affected,
            "clients still use TLS or the administrator's credentials and would be rejected",
            "neither is required any longer: reconfigure these clients and retry, or use --force to disconnect them",
        )
    for name in clients.names(affected):
        run.out.warning(f"client will be rejected: {name}")
