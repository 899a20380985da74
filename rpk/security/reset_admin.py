"""`rpk security reset-admin`."""

import os
from typing import Annotated

from typer import Argument

from rpk.config.node_file import NodeFile
from rpk.config.passwords import new_password
from rpk.config.run import Run, current
from rpk.out.errors import ConfigError, TransientError, UsageError
from rpk.out.output import DONE_FIELDS
from rpk.system import files, paths
from rpk.system.polling import wait_until

EXAMPLES = (
    ("sudo rpk security reset-admin", "on a broker's host: print a new password for admin"),
    ("sudo rpk security reset-admin boss --config /etc/redpanda/redpanda.yaml", "for another user"),
)
OUTPUT = {**DONE_FIELDS, "user": "string", "password": "string"}
DRY_RUN = True
FILE = "reset_admin.json"
"""The request file in the data directory. The broker checks for it every two seconds."""
MECHANISM = "SCRAM-SHA-256"
WAIT_S = 30.0
POLL_S = 0.1


def command(
    user: Annotated[str, Argument(metavar="USER", help="User to reset; created if missing.")] = "admin",
) -> None:
    """Reset a lost administrator password.

    Run this on the host of a running broker, as root or as the broker's user. It needs no credentials: it writes a request to the
    data directory set in redpanda.yaml. The broker changes the password cluster-wide, adds the user to superusers unless that
    list is empty, and deletes the request. The new password is printed only once.
    """
    run = current()
    config = _node_file(run)
    directory = config.get("redpanda.data_directory")
    if not isinstance(directory, str):
        raise UsageError(f"{config.path}: redpanda.data_directory is missing")
    sentence = f'User "{user}" has a new password.'
    if run.options.dry_run:
        run.out.done(sentence, user=user)
        return
    password = new_password()
    path = os.path.join(directory, FILE)
    files.write_for_owner(path, _request(user, password))
    with run.waiting("the broker"):
        wait_until(lambda: not os.path.exists(path), run.timeout_s(WAIT_S), POLL_S)
    if files.remove(path):
        raise TransientError(
            "the broker did not apply the new password; the old one is still valid",
            cause=f"{path} was not read",
            hint="check that the broker is running (rpk redpanda start) and that rpk cluster health shows a controller; see the broker's log",
        )
    run.out.done(sentence, user=user, password=password)
    if not run.out.structured:
        run.out.raw(f"Password (shown only once):\n\n{password}\n")
    run.out.notice(
        f"to update your profile, save the password in FILE and run rpk profile set user={user} sasl.mechanism={MECHANISM} --password-file FILE"
    )


def _node_file(run: Run) -> NodeFile:
    """Load the broker's redpanda.yaml. If it is missing, the error suggests the local cluster's file, if that
    exists.
    """
    try:
        return NodeFile.load(run.options.config or paths.redpanda_yaml(run.environment), required=True)
    except ConfigError as error:
        local = os.path.join(paths.state_directory(run.environment), "container", "node-0", "redpanda.yaml")
        if not run.options.config and os.path.exists(local):
            error.hint = f"for the local cluster: --config {local}"
        raise


def _request(user: str, password: str) -> str:
    """Return the content of the request file: a SCRAM credential, without the password."""
    import json
    import secrets

    from engine.security.scram import ITERATIONS, SALT_BYTES, derive_credential, salted_password

    salt = secrets.token_bytes(SALT_BYTES)
    kept = derive_credential(
        MECHANISM, salted_password(MECHANISM, password, salt, ITERATIONS), salt, ITERATIONS
    )
    return json.dumps(
        {
            "user": user,
            "mechanism": kept.mechanism,
            "iterations": kept.iterations,
            "salt": kept.salt.hex(),
            "stored_key": kept.stored_key.hex(),
            "server_key": kept.server_key.hex(),
        }
    )
