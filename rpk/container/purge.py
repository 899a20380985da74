"""`rpk container purge`."""

import os
import shlex

from rpk.config.run import Run, current
from rpk.container import cluster as clusters
from rpk.container import console, deletion, local_profile, selection
from rpk.container.brokers import require_visible
from rpk.container.cluster import DEFAULT_NAME, Cluster
from rpk.container.runtimes import runtime
from rpk.out.colour import is_terminal
from rpk.out.errors import OperationFailed, RpkError
from rpk.out.output import DONE_FIELDS

EXAMPLES = (
    ("rpk container purge", "stop the local cluster, delete its data and its profile"),
    ("rpk container purge --format json", "print the result as JSON"),
)
OUTPUT = {**DONE_FIELDS, "purged": "boolean"}
DRY_RUN = True


def command(name: selection.Name = DEFAULT_NAME) -> None:
    """Stop and delete the local cluster.

    Removes the cluster's profile and, if it was selected, leaves none selected. On a terminal, asks first if
    another cluster's profile is selected. Other local clusters are not affected. Exits 0 if the cluster does not exist.
    """
    run = current()
    home = clusters.home(run.environment, name)
    with clusters.locked(home):
        try:
            cluster = clusters.load(home)
        except OperationFailed as error:  # a corrupt file must not prevent the deletion
            run.out.warning(error.message)
            cluster = None
        if cluster is not None:
            require_visible(cluster)
        subject = (
            "the local cluster"
            if name == DEFAULT_NAME and len(clusters.names(run.environment)) < 2
            else f"the local cluster {name}"
        )
        absent = (
            "" if cluster else f"No{selection.missing_cluster_error(run, name).message.removeprefix('no')}."
        )
        mounts = deletion.foreign_mounts(home)
        kept = ", except in mounted file systems" if mounts else ""
        for point in mounts:
            run.out.warning(
                f"{point} is a mounted file system, so its files are kept; unmount it before the next start"
            )
        if run.options.dry_run:
            run.out.done(
                absent or f"Would stop {subject} and delete its data{kept}.", purged=cluster is not None
            )
            return
        if cluster is not None:
            _confirm_target(run, cluster)
        console.stop(home)
        if cluster is not None:
            broker_runtime = runtime(cluster.runtime)
            with run.waiting("the local cluster to stop"):
                broker_runtime.remove(cluster)
                cluster.forget()
        elif os.path.isdir(home):
            deletion.delete(home)
        try:
            if previous := local_profile.remove(home, cluster, run.environment):
                use = shlex.join(["rpk", "profile", "use", previous])
                run.out.notice(f"no profile is selected now; to return to the previous one, run {use}")
        except RpkError as error:  # the data is already deleted, so only warn
            cause = f": {error.cause}" if error.cause else ""
            profile = (cluster and cluster.profile) or next(Cluster(directory=home).resource_names())
            run.out.warning(f"profile {profile} was not removed: {error.message}{cause}")
    run.out.done(absent or f"Stopped {subject} and deleted its data{kept}.", purged=cluster is not None)


def _confirm_target(run: Run, cluster: Cluster) -> None:
    if (
        run.options.no_input
        or run.out.compatible
        or not all(map(is_terminal, (run.out.stdin, run.out.stdout, run.out.stderr)))
    ):
        return
    try:
        file = local_profile.load(run.environment)
    except RpkError:
        return  # reported when the profile is removed
    selected = run.options.profile or run.environment.get("RPK_PROFILE") or file.current_profile
    if not selected or any(each["name"] == selected for each in local_profile.owned(cluster, file)):
        return
    if not run.out.confirm(
        f"The selected profile is {selected}. Delete the local cluster {cluster.name} and its data?"
    ):
        raise OperationFailed(
            "nothing was changed", hint="rpk container list shows the names", name="CANCELED"
        )
