"""`rpk profile set`."""

from typing import Annotated

from typer import Argument

from rpk.config.parameters import VERBATIM
from rpk.config.passwords import read_password
from rpk.config.redact import is_secret_key
from rpk.config.run import current
from rpk.config.shared_flags import PasswordFile, PasswordStdin
from rpk.out.errors import UsageError
from rpk.out.output import DONE_FIELDS
from rpk.profile.store import named_or_selected, open_file, parse_assignments, set_field

EXAMPLES = (
    ("rpk profile set brokers=broker-0.example.com:9092", "one field of the selected profile"),
    (
        "rpk profile set user=me sasl.mechanism=SCRAM-SHA-512 --profile staging",
        "two fields of a named profile",
    ),
    (
        "rpk profile set --password-file secret.txt",
        "keep the password out of the shell history and process list",
    ),
    ("rpk profile set description 'the big one'", "the key and value as separate arguments"),
)
OUTPUT = {**DONE_FIELDS, "name": "string"}
DRY_RUN = True


def command(
    assignments: Annotated[
        list[str] | None, Argument(metavar="KEY=VALUE", help="Fields to set."), VERBATIM
    ] = None,
    password_stdin: PasswordStdin = False,
    password_file: PasswordFile = None,
) -> None:
    """Set fields of the selected profile.

    Keys are those of `rpk -X list`, YAML paths such as kafka_api.brokers, description, or prompt.
    """
    run = current()
    if not assignments and not password_stdin and password_file is None:
        raise UsageError("nothing to set", hint="use key=value; rpk -X list shows the keys")
    file = open_file(run, must_exist=True)
    profile = named_or_selected(run, file, None)
    pairs = parse_assignments(assignments or [])
    for key, value in pairs:
        set_field(profile, key, value)
    password = read_password(run, password_file, from_stdin=password_stdin)
    if password is not None:
        set_field(profile, "pass", password)
    if any(is_secret_key(key) for key, _ in pairs):
        run.out.warning(
            "the password may be saved in your shell history; use --password-stdin or rpk profile edit instead"
        )
    name = str(profile["name"])
    changed = file.save()
    run.out.done(f'Profile "{name}" {"saved" if changed else "is unchanged"}.', name=name)
