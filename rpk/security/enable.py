"""`rpk security enable`."""

from collections.abc import Callable
from typing import Annotated

from typer import Option

from rpk.config.durations import parse_duration
from rpk.config.run import Run, current
from rpk.out.errors import RpkError
from rpk.out.output import DONE_FIELDS
from rpk.out.tables import ADDED, UNCHANGED, Column, Table, Text
from rpk.security.rollout import begin, clients, journal, recovery
from rpk.security.rollout.access import RolloutClients
from rpk.security.rollout.plan import apply_steps, steps_of
from rpk.system.polling import Polling

EXAMPLES = (
    ("rpk security enable --dry-run", "list the steps and how each is reverted"),
    ("rpk security enable", "require TLS and authentication, without a restart"),
    ("rpk security enable --wait 10m", "wait up to 10 minutes for clients to migrate"),
)
OUTPUT = {
    **DONE_FIELDS,
    "user": "string, the administrator",
    "profile": "string, the profile with the credentials",
    "tls": "boolean; false if certificates cannot be issued to the brokers",
    "steps": "list of {step, does, undoes, done}; with --dry-run only",
}
POLL_S = 2.0


def command(
    user: Annotated[
        str | None,
        Option("--user", metavar="NAME", help="Administrator to create (default: admin)."),
    ] = None,
    wait: Annotated[
        str | None,
        Option("--wait", metavar="DURATION", help="How long to wait for clients to migrate."),
    ] = None,
    force: Annotated[
        bool, Option("--force", help="Continue even if connected clients will be rejected.")
    ] = False,
    dry_run: Annotated[bool, Option("--dry-run", help="Print the steps without running them.")] = False,
) -> None:
    """Enable TLS and authentication on a running cluster, without a restart.

    Creates a certificate authority (CA), broker certificates and an administrator, verifies them on every broker, and saves them
    in a new profile. It then requires TLS and authentication and enforces ACLs. If connected clients would be rejected, the
    command lists them and stops first; reconfigure them and run it again.

    Each step is recorded in a journal next to the profiles. If the command fails or is killed, run it again to resume, or run rpk
    security disable to roll back. The new profile works throughout.
    """
    run = current()
    wait_s = parse_duration(wait) if wait is not None else 0.0
    directory = begin.directory_of(run)
    if begin.is_already_secured(run, directory):
        _report_already_secured(run, dry_run=dry_run)
        return
    if dry_run:
        access = recovery.find_or_recover(run, directory)
        begin.inspect_cluster(access, user)
        recovery.reconcile(access)
        _show_steps(run, access)
        return
    with journal.locked(directory):
        access = recovery.find_or_recover(run, directory)
        begin.inspect_cluster(access, user)
        recovery.reconcile(access)
        access.journal.save()
        if not access.journal.data["tls"] and run.settings.admin_tls is None:
            run.out.warning(
                "enabling authentication only: the brokers already have certificates or do not support managed ones, and this profile does not use TLS"
            )
        try:
            done = apply_steps(
                access, lambda: check_clients(run, access, wait_s, force=force), run.out.notice
            )
        except RpkError, KeyboardInterrupt:
            run.out.notice("stopped; run rpk security enable to resume, or rpk security disable to roll back")
            raise
    _report(run, access, done)


def _report_already_secured(run: Run, *, dry_run: bool) -> None:
    """Report that the cluster was already secured, manually or from another host."""
    sentence = "TLS and authentication were already required; nothing was changed."
    sasl = run.settings.sasl
    facts = {"user": sasl.user if sasl else None, "profile": run.settings.profile, "tls": True}
    run.out.document(
        {"dry_run": True, **facts, "steps": []} if dry_run else {"ok": True, "message": sentence, **facts},
        Text(sentence, "Run rpk security status for details."),
    )


def _show_steps(run: Run, access: RolloutClients) -> None:
    rows = [
        {
            "step": step.name,
            "does": step.description(access),
            "undoes": step.undo_description(access),
            "done": access.journal.is_done(step.name),
        }
        for step in steps_of(access)
    ]
    columns = (
        Column("STEP", "step"),
        Column("DOES", "does"),
        Column("UNDONE-BY", "undoes"),
        Column("DONE", "done"),
    )
    data = access.journal.data
    run.out.document(
        {
            "dry_run": True,
            "user": data["user"],
            "profile": data["profile"],
            "tls": data["tls"],
            "steps": rows,
        },
        Table(columns, rows, sign=lambda row: UNCHANGED if row["done"] else ADDED),
    )


def check_clients(run: Run, access: RolloutClients, wait_s: float, *, force: bool) -> None:
    """Raise if connected clients would be rejected, unless `force` is set; wait up to `wait_s` for them to migrate."""
    unmigrated = _wait(lambda: clients.unmigrated_clients(access), wait_s, run)
    active = [each for each in unmigrated if clients.is_active(each)]
    needed = "TLS and authentication" if access.journal.data["tls"] else "authentication"
    if active and not force:
        raise clients.disconnect_error(
            active,
            f"clients are connected without {needed} and would be rejected",
            f"configure them for {needed} (docs/security.md) and retry; --wait 10m waits for them, --force disconnects them",
        )
    for name in clients.names(unmigrated):
        run.out.warning(f"client connected without {needed} in the last hour and will be rejected: {name}")


def _wait(
    list_clients: Callable[[], list[dict[str, object]]], wait_s: float, run: Run
) -> list[dict[str, object]]:
    """Poll for clients until none is active or `wait_s` has passed, and return the last result."""
    for attempt, _ in enumerate(Polling(wait_s, POLL_S)):
        unmigrated = list_clients()
        if not any(clients.is_active(each) for each in unmigrated):
            break
        if wait_s and not attempt:
            run.out.notice(
                "waiting for clients to use TLS and authentication; rpk security status lists them"
            )
    return unmigrated


def _report(run: Run, access: RolloutClients, done: int) -> None:
    data = access.journal.data
    facts = {"user": data["user"], "profile": data["profile"], "tls": data["tls"]}
    required = "TLS and authentication" if data["tls"] else "Authentication"
    sentence = f"{required} {'are' if data['tls'] else 'is'} now required."
    if not done:
        sentence = f"{required} {'were' if data['tls'] else 'was'} already required; nothing was changed."
    ca_file = f"{access.journal.ca_file} and " if data["tls"] else ""
    run.out.document(
        {"ok": True, "message": sentence, **facts},
        Text(
            sentence,
            f"Profile {data['profile']} has the credentials of {data['user']} and is now the current profile.",
            f"Other clients need {ca_file}credentials: create a user with rpk security user create NAME.",
            "Run rpk security status for details, or rpk security disable to revert.",
        ),
    )
