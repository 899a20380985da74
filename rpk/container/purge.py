"""`rpk container purge`."""

from __future__ import annotations

import os
import shutil

from rpk.config.run import current
from rpk.container import cluster as clusters
from rpk.container import console, local_profile
from rpk.container.runtimes import runtime
from rpk.out.errors import OperationFailed, RpkError
from rpk.out.output import DONE_FIELDS

EXAMPLES = (
    ("rpk container purge", "stop the local cluster, delete its data and its profile"),
    ("rpk container purge --format json", "print the result as JSON"),
)
OUTPUT = {**DONE_FIELDS, "purged": "boolean"}
DRY_RUN = True


def command() -> None:
    """Stop and delete the local cluster.

    Does not ask for confirmation. Removes the profile rpk-container and selects the previous profile. Exits 0 if no local
    cluster exists.
    """
    run = current()
    home = clusters.home(run.environment)
    with clusters.exclusively(home):
        try:
            cluster = clusters.load(home)
        except OperationFailed as error:  # a damaged file must not keep its folder alive
            run.out.warning(error.message)
            cluster = None
        if run.options.dry_run:
            sentence = (
                "Stopped the local cluster and deleted its data." if cluster else "No local cluster exists."
            )
            run.out.done(sentence, purged=cluster is not None)
            return
        console.stop(home)
        if cluster is not None:
            ways = runtime(cluster.runtime)
            with run.waiting("the local cluster to stop"):
                cluster, _ = ways.stop(cluster)
                ways.remove(cluster)
                cluster.forget()
        elif os.path.isdir(home):
            shutil.rmtree(home, ignore_errors=True)
        try:
            local_profile.remove(run.environment)
        except RpkError as error:  # the data is gone: say so, and what is left
            cause = f": {error.cause}" if error.cause else ""
            run.out.warning(f"profile {local_profile.NAME} was not removed: {error.message}{cause}")
    run.out.done(
        "Stopped the local cluster and deleted its data." if cluster else "No local cluster exists.",
        purged=cluster is not None,
    )
