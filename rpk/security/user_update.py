"""`rpk security user update`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client.users import Users
from rpk.config.passwords import read_password
from rpk.config.run import Run, current
from rpk.config.shared_flags import PasswordFile, PasswordStdin
from rpk.out.errors import RpkError, UsageError
from rpk.out.output import DONE_FIELDS
from rpk.security.users import parse_mechanism

EXAMPLES = (
    ("rpk security user update alice --password-file new.txt", "read the new password from a file"),
    (
        "pass show bob | rpk security user update bob --password-stdin --mechanism SCRAM-SHA-512",
        "from a pipe, for clients that use SCRAM-SHA-512",
    ),
)
OUTPUT = {**DONE_FIELDS, "user": "string", "mechanism": "string"}
DRY_RUN = True


def command(
    name: Annotated[str, Argument(metavar="USER", help="User name.")],
    mechanism: Annotated[
        str,
        Option("--mechanism", help="SCRAM-SHA-256 or SCRAM-SHA-512 (default: the user's current one)."),
    ] = "",
    new_password: Annotated[
        str | None,
        Option("--new-password", help="New password; visible in the process list and shell history."),
    ] = None,
    password_stdin: PasswordStdin = False,
    password_file: PasswordFile = None,
) -> None:
    """Change a user's password.

    The old password becomes invalid for all mechanisms. Clients that logged in with it are disconnected within seconds;
    to rotate without an interruption, create a second user.
    """
    run = current()
    chosen = read_password(run, password_file, from_stdin=password_stdin)
    if (chosen is None) == (new_password is None):
        raise UsageError(
            "specify exactly one new password", hint="--password-stdin, --password-file or --new-password"
        )
    algorithm = parse_mechanism(mechanism) if mechanism else _current_mechanism(run, name)
    Users(run).update(name, chosen or new_password or "", algorithm)
    run.out.done(f'Updated user "{name}" successfully.', user=name, mechanism=algorithm)
    if run.settings.text("user") == name and not run.options.dry_run:
        run.out.notice(
            f"rpk still authenticates as {name} with the old password; update it with "
            f"rpk profile set sasl.mechanism={algorithm} --password-file FILE"
        )


def _current_mechanism(run: Run, name: str) -> str:
    """Return the user's current SCRAM mechanism."""
    try:
        return Users(run).mechanism(name)
    except RpkError as error:
        if error.retryable:
            error.hint = (
                "specify the user's mechanism, such as --mechanism SCRAM-SHA-256, to skip this lookup"
            )
        raise
