"""`rpk redpanda recover`."""

import os
from collections.abc import Iterator, Mapping
from typing import Annotated, Any

from typer import Option

from rpk.config.run import Run, current
from rpk.out.errors import OperationFailed, UsageError
from rpk.out.tables import Column, Table, Text
from rpk.redpanda import engines
from rpk.system import paths

EXAMPLES = (
    ("rpk redpanda recover --dry-run", "preview the recovery of the local broker"),
    (
        "rpk redpanda recover --config ./redpanda.yaml",
        "show the plan, confirm and recover the broker of that file",
    ),
    ("rpk redpanda recover --snapshot", "prepare a data directory that was restored from a snapshot"),
    ("rpk redpanda recover --topic orders --from ./saved", "import a topic from a saved data directory"),
)
OUTPUT = {
    "schema_version": "integer",
    "copy": "boolean; whether a metadata backup exists",
    "copy_fault": "string or null",
    "brokers": "list of integers",
    "topics": "list of {name, partitions, configs: known or lost, internal}",
    "missing_partitions": "list of strings; partitions without a local log, which are recreated empty",
    "without_wal": "list of strings; topics that may lack their latest records, as the write-ahead log is missing",
    "directories": "list of strings; the shards read by --snapshot and --topic, which omit copy, copy_fault and brokers",
}
COLUMNS = (
    Column("TOPIC", "name"),
    Column("PARTITIONS", "partitions"),
    Column("CONFIGS", "configs"),
)


def command(
    dry_run: Annotated[
        bool, Option("--dry-run", "--dry", help="Show the recovery plan without applying it.")
    ] = False,
    majority_lost: Annotated[
        bool,
        Option(
            "--majority-lost",
            help="Use this broker's intact metadata after a majority of brokers lost theirs.",
        ),
    ] = False,
    no_confirm: Annotated[bool, Option("--no-confirm", help="Skip the confirmation prompt.")] = False,
    shard: Annotated[
        int,
        Option("--shard", min=-1, help="Shard to recover, if the host runs several; -1 for its only shard."),
    ] = -1,
    snapshot: Annotated[
        bool, Option("--snapshot", help="Prepare all shards of a data directory restored from a snapshot.")
    ] = False,
    topic: Annotated[
        str | None, Option("--topic", metavar="NAME", help="Topic to import from the --from directories.")
    ] = None,
    sources: Annotated[
        list[str] | None,
        Option("--from", metavar="DIR", help="Saved data directory, or its set_aside/N (repeatable)."),
    ] = None,
) -> None:
    """Recover cluster metadata, a disk snapshot or a topic's files.

    By default, this rebuilds lost cluster metadata from the data directory. Use it for a single-broker cluster,
    or on one broker after a majority of brokers lost their metadata. If only a minority lost it, they replicate
    it from the others at startup. Stop all brokers first. Choose a broker that still has its metadata and pass
    --majority-lost; otherwise choose the broker that ran last. Start that broker first, so that the others
    replicate its metadata.

    Topics, partitions, configs and cluster properties are restored from a local backup of the metadata. A
    topic missing from the backup is rebuilt from its logs: its configs are lost, and it retains all records
    until you set retention again. Records and consumer group offsets are stored in the logs and are not
    changed.

    Use --snapshot after restoring the data directory, before starting the broker. It replays the write-ahead
    logs, and keeps the replicas from voting until they have caught up with the other hosts, which keep running.

    --topic imports a topic into a stopped single-broker cluster, including the records that are only in the
    saved write-ahead logs. The --from directories are not modified.
    """
    run = current()
    path = run.options.config or paths.redpanda_yaml(run.environment)
    if bool(sources) != (topic is not None) or "" in (topic, *(sources or ())):
        raise UsageError("an import needs both --topic and --from", hint="--topic orders --from ./saved")
    if sum((snapshot, bool(sources), majority_lost or shard >= 0)) > 1:
        raise UsageError(
            "--snapshot and --topic cannot be combined with each other, --majority-lost or --shard",
            hint="remove one of the flags",
        )
    if snapshot:
        arguments = ["--recover-snapshot"]
        question = "Treat the replicas of {count} topics as restored from a snapshot?"
        outcome = "The restored data directory is ready."
    elif sources:
        arguments = [
            f"--recover-topic={topic}",
            *(f"--recover-from={os.path.abspath(each)}" for each in sources),
        ]
        question, outcome = "Import this topic?", f"Topic {topic} has been imported."
    else:
        arguments = [] if shard < 0 else [f"--shard={shard}"]
        question, outcome = "Rebuild the metadata of {count} topics?", "The metadata has been rebuilt."
    plan = run_engine(run, path, ["--recover=plan", *arguments])
    if plan.get("controller_log") and not dry_run and not majority_lost:
        run.out.warning("the data directory already contains metadata; it is replaced only if it is damaged")
    losses = list(describe_losses(plan, imports=bool(sources)))
    for loss in losses:  # before the confirmation, which accepts them
        run.out.warning(loss)
    if dry_run:
        show(run, plan)
        return
    prompts = not (no_confirm or run.out.assume_yes)
    if prompts:
        run.out.preview(Table(COLUMNS, plan["topics"]))
    question = question.format(count=len(plan["topics"]))
    if not run.out.confirm(question, flag="--no-confirm", assume_yes=no_confirm):
        raise OperationFailed("not confirmed: nothing was changed")
    result = run_engine(run, path, [f"--recover={'replace' if majority_lost else 'apply'}", *arguments])
    for loss in describe_losses(result, imports=bool(sources)):
        if loss not in losses:
            run.out.warning(loss)
    show(run, result, Text(f"{outcome} Start the broker."), topics=not prompts)


def describe_losses(result: Mapping[str, Any], *, imports: bool) -> Iterator[str]:
    """Yield a sentence for each thing that the recovery cannot restore."""
    for problem in result.get("unreadable", ()):
        yield f"{problem}: any logs there are left out"
    lost = [
        topic["name"] for topic in result["topics"] if topic["configs"] == "lost" and not topic["internal"]
    ]
    if result.get("copy_fault"):
        yield f"the metadata backup cannot be used: {result['copy_fault']}"
    if lost:
        yield (
            f"the configs of {', '.join(lost)} are lost: all records are kept until retention.ms and retention.bytes are "
            "set again (rpk topic alter-config)"
        )
    if result["missing_partitions"]:
        effect = (
            "another host's directory may have them (--from)" if imports else "these partitions start empty"
        )
        yield f"no log remains for {', '.join(result['missing_partitions'])}: {effect}"
    if result["without_wal"]:
        yield (
            f"the write-ahead log is missing: {', '.join(result['without_wal'])} may lack the latest acknowledged "
            "records. If a saved data directory has wal/, import them from it with --topic and --from"
        )


def show(run: Run, result: dict[str, Any], *last: Text, topics: bool = True) -> None:
    """Print the topic table if `topics` is set, and then the `last` lines."""
    result.pop("controller_log", None)
    result.pop("unreadable", None)
    run.out.document(result, *([Table(COLUMNS, result["topics"])] if topics else []), *last)


def run_engine(run: Run, path: str, arguments: list[str]) -> dict[str, Any]:
    """Run the engine on the stopped broker's data and return its JSON output. Raises OperationFailed."""
    import json
    import subprocess

    line = engines.bundled_command(path, arguments)
    run.debug(" ".join(line))
    done = subprocess.run(
        line, capture_output=True, text=True, env=dict(run.environment), stdin=subprocess.DEVNULL, check=False
    )
    for stderr_line in done.stderr.splitlines():
        run.debug(stderr_line)
    if done.returncode:
        reason = next(
            (each for each in reversed(done.stderr.splitlines()) if each.startswith("redpanda: ")),
            "redpanda: ",
        )
        raise OperationFailed(
            f"nothing was recovered from {os.path.abspath(path)}",
            cause=reason.removeprefix("redpanda: ")
            or f"the recovery process exited with status {done.returncode}",
        )
    result: dict[str, Any] = json.loads(done.stdout)
    return result
