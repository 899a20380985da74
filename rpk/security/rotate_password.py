"""`rpk security rotate password`."""

from rpk.client.users import MECHANISMS, add_credential, remove_credential
from rpk.config.passwords import new_password
from rpk.config.run import current
from rpk.out.errors import OperationFailed
from rpk.out.output import DONE_FIELDS
from rpk.security.rollout import begin, journal
from rpk.security.rollout.access import RolloutClients
from rpk.security.rollout.logins import save_login

EXAMPLES = (
    ("rpk security rotate password", "change the administrator's password and update the profile"),
    ("rpk security rotate password --dry-run", "show the affected user and profile"),
)
OUTPUT = {**DONE_FIELDS, "user": "string", "profile": "string"}
DRY_RUN = True


def command() -> None:
    """Rotate the password of the administrator created by rpk security enable.

    The new password is added under the other SCRAM mechanism, verified on every broker and saved in the profile before the old
    one is removed. If the command is killed, the profile still works; run it again to finish.
    """
    run = current()
    directory = begin.directory_of(run)
    with journal.locked(directory):
        access = begin.find_secured(run, directory)
        data = access.journal.data
        user, profile = data["user"], data["profile"]
        if data["kept_user"]:
            raise OperationFailed(
                f"user {user} existed before rpk security enable and may be in use elsewhere",
                hint=f"rpk security user update {user} --password-file FILE, then rpk profile set --password-file FILE",
            )
        if not run.options.dry_run:
            rotate(access)
    run.out.done(
        f"User {user} has a new password; profile {profile} was updated.", user=user, profile=profile
    )


def rotate(access: RolloutClients) -> None:
    """Rotate the password in steps, each of which leaves the profile with a valid password."""
    data = access.journal.data
    user = data["user"]
    if "next" not in data:
        (other,) = (name for name in MECHANISMS if name != data["mechanism"])
        data["next"] = {"password": new_password(), "mechanism": other}
        access.journal.save()
    if data["mechanism"] != data["next"]["mechanism"]:
        with access.kafka() as client:
            add_credential(client, user, data["next"]["password"], data["next"]["mechanism"])
        data |= data["next"]
        access.on_all(access.verify_login)
        access.journal.save()
    save_login(access)
    (former,) = (name for name in MECHANISMS if name != data["mechanism"])
    with access.kafka() as client:
        remove_credential(client, user, former)
    del data["next"]
    access.journal.save()
