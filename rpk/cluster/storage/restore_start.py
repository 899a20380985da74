"""`rpk cluster storage restore start`."""

import time
from typing import Annotated

from typer import Option

from rpk.client import admin
from rpk.cluster.storage import restore_plan
from rpk.cluster.storage.restore_plan import Response
from rpk.config.durations import parse_duration
from rpk.config.run import Run, current
from rpk.out.errors import OperationFailed, TransientError
from rpk.out.output import DONE_FIELDS
from rpk.out.progress import Progress
from rpk.out.tables import Text

EXAMPLES = (
    ("rpk cluster storage restore start", "restore from the latest metadata backup in the bucket"),
    ("rpk cluster storage restore start --wait", "wait until the cluster is restored"),
)
OUTPUT = {**DONE_FIELDS, **restore_plan.FIELDS}
DRY_RUN = True
STILL_PLANNING = "STILL_PLANNING"
TIMEOUT_S = 300.0
"""The default timeout for planning, which reads every topic's manifests, and for an unresponsive cluster."""


def command(
    wait: Annotated[bool, Option("--wait", "-w", help="Wait for completion.")] = False,
    polling_interval: Annotated[
        str, Option("--polling-interval", metavar="DURATION", help="Polling interval for --wait.")
    ] = "5s",
    cluster_uuid: Annotated[
        str | None,
        Option(
            "--cluster-uuid-override",
            metavar="UUID",
            help="The cluster to restore, if the bucket has several.",
        ),
    ] = None,
) -> None:
    """Restore a lost cluster from its bucket into this empty one.

    Restores users, ACLs, roles, quotas, properties, topics, schemas, transforms, and the configs and offsets of groups. Topics in tiered
    storage come with their records, others empty. The cluster needs the same bucket (cloud_storage_bucket), and the other cluster must be
    gone.

    --dry-run lists each item and how recent it is. A conflict with something in this cluster refuses the restore before anything changes.
    The restore continues after broker failures. With --wait the exit status is 0 only if no item failed; run the command again to retry
    those that did.
    """
    run = current()
    interval_s = parse_duration(polling_interval)
    started = _request_restore(run, {} if cluster_uuid is None else {"cluster_uuid_override": cluster_uuid})
    if run.options.dry_run:
        _show_plan(run, started)
    elif wait:
        total = sum(started.get("counts", {}).values()) or None
        with Progress(run.out, "restoring items", total=total, plain=False) as progress:
            status = _wait_for_end(run, started.get("restore_id"), interval_s, progress)
        _show_result(run, status)
    else:
        run.out.done(
            "Successfully started automated recovery. To check the status run: rpk cluster storage restore status",
            **restore_plan.fields(started),
        )


def _request_restore(run: Run, body: Response) -> Response:
    with admin.connect(run, timeout_s=TIMEOUT_S) as client:
        while True:
            try:
                return client.storage.start_restore(body)
            except OperationFailed as error:
                if error.reason != STILL_PLANNING:
                    raise
            client.deadline.check("the restore is still being planned")
            time.sleep(0.5)


def _show_plan(run: Run, plan: Response) -> None:
    counts = plan.get("counts", {})
    if counts.get("conflict"):
        failure = "the restore would be rejected: resolve the conflicts first"
    else:
        failure = "some items cannot be restored; the rest would be restored" if counts.get("failed") else ""
    _show(run, plan, f"Dry run: {failure or 'Restoring the cluster.'}", ok=not failure, hidden=())
    if failure:
        raise OperationFailed(failure, cause=restore_plan.counts(plan))


def _wait_for_end(run: Run, restore_id: str | None, interval_s: float, progress: Progress) -> Response:
    """Poll until the restore ends, tolerating broker restarts, and return its final status."""
    responded_s = time.monotonic()
    while True:
        try:
            with admin.connect(run) as client:
                status: Response = client.storage.restore_status()
        except TransientError as error:
            if time.monotonic() - responded_s > run.timeout_s(TIMEOUT_S):
                error.hint = "the restore resumes when the cluster is available; check with rpk cluster storage restore status"
                raise
            run.debug(f"cannot get the restore status: {error}")
        else:
            if restore_id is not None and "restore_id" not in status:
                raise OperationFailed(
                    "the cluster no longer reports the restore",
                    hint="check cloud_storage_enabled and admin.hosts",
                )
            if status["state"] == "inactive" or status["state"].endswith("failed"):
                return status
            responded_s = time.monotonic()
            if counts := status.get("counts"):
                progress.update(sum(counts.values()) - counts.get("pending", 0))
        if run.is_out_of_time(interval_s):
            hint = "it continues; check with rpk cluster storage restore status"
            raise TransientError("the restore has not finished within --timeout", hint=hint, name="TIMED_OUT")
        time.sleep(interval_s)


def _show_result(run: Run, status: Response) -> None:
    if status["state"] == "inactive":
        _show(run, status, "The cluster is restored.", ok=True, hidden=("restored",))
        return
    if "items" in status:
        _show(run, status, "The restore is incomplete.", ok=False, hidden=("restored",))
    raise OperationFailed(
        "the cluster was not restored",
        cause=status.get("error"),
        hint="fix the cause and run the command again: it retries only the failed items",
    )


def _show(run: Run, response: Response, message: str, *, ok: bool, hidden: tuple[str, ...]) -> None:
    dry_run = {"dry_run": True} if run.options.dry_run else {}
    data = {"ok": ok, "message": message, **dry_run, **restore_plan.fields(response)}
    run.out.document(data, *restore_plan.views(response, hidden), Text(message))
