"""One superuser per host, with which root there runs rpk without settings.

Root already controls the cluster through the data directory. A user per host can be revoked when that host leaves.
"""

import os
import re
from collections.abc import Iterable, Sequence

from engine.config.list_edits import ListEdit
from rpk.client import admin
from rpk.config.host_access import LOGIN_FILE
from rpk.config.passwords import new_password
from rpk.config.run import Run
from rpk.deploy.servers import CONFIG, Server, run_on_all
from rpk.security.rollout.logins import SUPERUSERS
from rpk.security.state import superusers

PATH = os.path.join(os.path.dirname(CONFIG), LOGIN_FILE)
MECHANISM = "SCRAM-SHA-256"
STEP_S = 60.0


def _user(address: str) -> str:
    return f"rpk-host-{re.sub(r'[^A-Za-z0-9.-]', '-', address)}"


def provide(run: Run, hosts: Sequence[Server]) -> None:
    """Give a login to each host that lacks one, if the cluster has TLS and superusers."""
    if run.settings.admin_tls is None:
        return
    with admin.connect(run) as client:
        granted, users = superusers(client.config.values()), client.security.users()
    if not granted:  # the first superuser would start the enforcement of ACLs
        return
    stored: dict[str, str] = {}

    def read(host: Server) -> None:
        stored[host.address] = host.remote.run(
            f"[ ! -e {PATH} ] || cut -d: -f1 {PATH}", timeout_s=STEP_S
        ).strip()

    def create(host: Server) -> None:
        user, password = _user(host.address), new_password()
        if stored[host.address] == user and user in users and user in granted:
            return
        host.remote.run(
            f"rm -f {PATH}", timeout_s=STEP_S
        )  # an interrupted run must not leave an old password
        with admin.connect(run) as client:
            (client.security.update_user if user in users else client.security.create_user)(
                user, password, MECHANISM
            )
            client.config.alter({}, [], [ListEdit(name=SUPERUSERS, add=(user,))])
        host.remote.run(
            f"umask 077; rm -f {PATH}.new && cat >{PATH}.new && sync {PATH}.new && mv {PATH}.new {PATH}",
            timeout_s=STEP_S,
            stdin=f"{user}:{password}:{MECHANISM}\n",
        )

    run_on_all(hosts, read)
    # A host that has moved still has the user of its old address.
    _delete(
        run,
        {name for name in stored.values() if name.startswith(_user(""))}
        - {_user(each.address) for each in hosts},
    )
    run_on_all(hosts, create)


def revoke(run: Run, addresses: Iterable[str]) -> None:
    """Delete the users of the hosts at these addresses."""
    _delete(run, set(map(_user, addresses)))


def _delete(run: Run, names: set[str]) -> None:
    if not names:
        return
    with admin.connect(run) as client:
        if granted := names.intersection(superusers(client.config.values())):
            client.config.alter({}, [], [ListEdit(name=SUPERUSERS, remove=tuple(sorted(granted)))])
        for name in names.intersection(client.security.users()):
            client.security.delete_user(name)
