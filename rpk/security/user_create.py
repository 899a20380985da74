"""`rpk security user create`."""

import os
import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Annotated

from typer import Argument, Option

from engine.security.login_policy import LoginPolicy
from rpk.client import admin
from rpk.client.users import Users
from rpk.config import passwords, shared_profile, yaml_file
from rpk.config.address_sources import KAFKA
from rpk.config.passwords import read_password
from rpk.config.run import Run, current
from rpk.config.shared_flags import PasswordFile, PasswordStdin
from rpk.out.errors import RpkError, UsageError
from rpk.out.output import DONE_FIELDS
from rpk.security.advertised import portable_settings
from rpk.security.state import acls_enforced, superusers
from rpk.security.users import parse_mechanism
from rpk.system import files

EXAMPLES = (
    ("rpk security user create alice", "generate a password and print it once"),
    (
        "rpk security user create alice --password-file secret.txt",
        "keep the password out of the shell history",
    ),
    ("rpk security user create bob --mechanism SCRAM-SHA-512", "for clients that use SCRAM-SHA-512"),
)
OUTPUT = {**DONE_FIELDS, "user": "string", "mechanism": "string", "password": "string; only if generated"}
DRY_RUN = True
ACLS_TIMEOUT_S = 3.0


def command(
    name: Annotated[str | None, Argument(metavar="USER", help="User name.")] = None,
    password: Annotated[
        str | None,
        Option("--password", help="Password; visible in the process list and shell history."),
    ] = None,
    mechanism: Annotated[
        str, Option("--mechanism", help="SASL mechanism: SCRAM-SHA-256 or SCRAM-SHA-512.")
    ] = "SCRAM-SHA-256",
    password_stdin: PasswordStdin = False,
    password_file: PasswordFile = None,
    new_password: Annotated[str | None, Option("--new-password", "-p", hidden=True)] = None,
    new_username: Annotated[str | None, Option("--new-username", hidden=True)] = None,
    profile_file: Annotated[
        str | None,
        Option("--profile-file", metavar="FILE", help="Write a profile for the user, with the password."),
    ] = None,
    superuser: Annotated[bool, Option("--superuser", help="Also add the user to the superusers.")] = False,
) -> None:
    """Create a SASL user.

    If no password is given, a 30-character password is generated and printed once, alone on the last line. Creating an existing
    user is an error unless the password is the same.

    --profile-file has the addresses, the CA certificate and the credentials. Its recipient runs
    rpk profile create NAME --from-profile FILE.

    If the cluster requires logins and has no users, the first becomes its superuser. Users have full access while the
    superusers property is empty; otherwise they need ACLs (rpk security acl create).
    """
    run = current()
    name = name or new_username
    if not name:
        raise UsageError("no user name specified", hint="rpk security user create NAME")
    if password is not None and any(each.startswith("user=") for each in run.options.legacy):
        # With --user, --password is the caller's own password, as in Redpanda's rpk.
        run.options.legacy.append(f"pass={password}")
        password = None
    chosen = read_password(run, password_file, from_stdin=password_stdin)
    given = [each for each in (chosen, password, new_password) if each is not None]
    if len(given) > 1:
        raise UsageError("the password is specified more than once")
    algorithm = parse_mechanism(mechanism)
    saved = _saved_password(profile_file, name)
    password = given[0] if given else saved or passwords.new_password()
    needs_listing = superuser and _needs_listing(run, name)
    with _profile_written(run, profile_file, name, password, algorithm):
        properties = Users(run).create(name, password, algorithm)
    if needs_listing and not run.options.dry_run:
        from engine.config.list_edits import ListEdit

        with admin.connect(run) as client:
            client.config.alter({}, [], [ListEdit(name="superusers", add=(name,))])
    is_shown = not given and not profile_file and not run.options.dry_run
    shown: dict[str, object] = {"password": password} if is_shown else {}
    run.out.done(f'Created user "{name}".', silent=False, user=name, mechanism=algorithm, **shown)
    if is_shown and not run.out.structured:
        run.out.raw(f"Password (shown only once):\n\n{password}\n")
    if profile_file and not run.options.dry_run:
        run.out.notice(
            f"{profile_file} has the password; send it privately. To use it: "
            f"rpk profile create NAME --from-profile {shlex.quote(os.path.basename(profile_file))}"
        )
    if name in superusers(properties):
        run.out.notice(f"{name} is a superuser, to whom no ACL applies")
    elif acls_enforced(properties) and not superuser:
        _report_acls(run, name)


def _report_acls(run: Run, name: str) -> None:
    """List the ACLs that already apply to a new user: they belong to its name, and outlast an earlier user of it."""
    from rpk.client.deadline import Deadline
    from rpk.client.kafka.acls import EVERY_ACL
    from rpk.client.kafka.client import KafkaClient

    filters = [EVERY_ACL._replace(principal=f"User:{each}") for each in (name, "*")]
    try:
        run.check_addresses(run, KAFKA)
        with KafkaClient(run.settings, Deadline(ACLS_TIMEOUT_S), debug=run.debug) as client:
            acls = client.acls.describe(filters)
    except RpkError as error:
        run.out.notice(f"cannot list the ACLs that already apply to {name}: {error.message}")
        acls = []
    if acls:
        rows = [
            f"  {acl.principal} {acl.permission} {acl.operation} on {acl.resource_type} {acl.resource_name} "
            f"({acl.pattern}, from {acl.host})"
            for acl in acls
        ]
        for line in (f"these ACLs already apply to {name}:", *rows):
            run.out.notice(line)
    else:
        run.out.notice(
            f"{name} is limited to what ACLs allow; to grant access to all topics and groups: "
            f"rpk security acl create --allow-principal {shlex.quote(name)} --operation all --topic '*' --group '*'"
        )


def _saved_password(path: str | None, user: str) -> str:
    """Return the password in the profile file of an earlier run, if any. Raises UsageError for any other file."""
    if not path or not os.path.isfile(path):
        return ""
    match yaml_file.read_mapping(path):
        case {"kafka_api": {"sasl": {"user": owner, "password": password}}} if owner == user:
            return str(password)
    raise UsageError(f"{path} exists and is not a profile of {user}", hint="name another --profile-file")


@contextmanager
def _profile_written(run: Run, path: str | None, user: str, password: str, mechanism: str) -> Iterator[None]:
    """Write the profile first, so that an interruption cannot lose the password, and undo that after a refusal."""
    if not path or run.options.dry_run:
        yield
        return
    before, is_new = files.read_text(path) if os.path.isfile(path) else None, not os.path.lexists(path)
    profile = shared_profile.for_user(portable_settings(run), user, password, mechanism)
    files.write_text(path, yaml_file.dump(profile))
    try:
        yield
    except RpkError as error:
        if before is not None and not error.retryable:
            files.write_text(path, before)
        elif is_new and not error.retryable:
            files.remove(path)
        raise


def _needs_listing(run: Run, name: str) -> bool:
    """Return whether the user must be added to `superusers`. Raises UsageError if that would restrict other clients."""
    with admin.connect(run) as client:
        config = client.config.values()
        if LoginPolicy(config).lacks_superuser and not client.security.users():
            return False  # the broker makes the first user the superuser
    names = superusers(config)
    if not names:
        raise UsageError(
            "the cluster has no superusers, and naming the first would restrict all other clients",
            hint="run rpk security enable first, or omit --superuser",
        )
    return name not in names
