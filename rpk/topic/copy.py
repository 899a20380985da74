"""`rpk topic copy`: copies a topic's committed records to another topic, and verifies them by reading them back."""

import time
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any

from typer import Argument, Option

from rpk.client.kafka.client import connect
from rpk.config.lists import comma_separated
from rpk.config.run import Run, current
from rpk.out.errors import OperationFailed, RpkError, TransientError, UsageError
from rpk.out.tables import Column, Table, Text

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.model import Topic
    from rpk.topic.copy_destination import Destination
    from rpk.topic.copy_range import SourceRange
    from rpk.topic.copy_reader import Checksum, Extent
    from rpk.topic.copy_session import CopySession
    from rpk.topic.interrupt import Interrupt

    Row = dict[str, Any]

EXAMPLES = (
    ("rpk topic copy orders orders-copy", "copy within a cluster; run it again to resume or catch up"),
    ("rpk topic copy orders orders-copy --dry-run", "check the copy without writing anything"),
    ("rpk topic copy orders replay -o @2026-01-31:1d", "copy the records of one day"),
    ("rpk topic copy orders archive --profile a --to-profile b", "copy to another cluster"),
    (
        "rpk topic copy orders --keep-offsets --profile a --to-profile b",
        "start a migration that keeps offsets",
    ),
)
OUTPUT = {
    "schema_version": "integer",
    "ok": "boolean: the copy is complete and verified; in a dry run, all checks passed",
    "dry_run": "boolean",
    "source": "string",
    "destination": "string",
    "[]": "with --keep-offsets, the whole output is a list of {name, state, lag, ok, error}",
    "created": "boolean: the destination did not exist",
    "records": "integer, committed records read from the source",
    "copied": "integer, records that the destination did not have yet",
    "verified": "boolean: the destination was read back, and counts and checksums are equal",
    "compared": "list of the record fields that the checksums cover; with a transform, only key and timestamp",
    "transform": "string or null: the destination's on-write transform",
    "schema_ids": "list of schema IDs that match in both registries; null if they were not checked",
    "partitions": "list of {partition, records, copied, checksum, destination_records, destination_checksum, verified, blocked_offsets (blocked by an open transaction), newer_offsets (written during the copy)}",
}
REQUEST_S = 60.0
_POLL_S = 0.2
_NOTICE_S = 5.0
_COLUMNS = (
    Column("PARTITION", "partition"),
    Column("RECORDS", "records"),
    Column("COPIED", "copied"),
    Column("CHECKSUM", "short"),
    Column("STATUS", "status"),
)


def command(
    source: Annotated[
        str, Argument(help="Source topic. With --keep-offsets, several can be separated by commas.")
    ] = "",
    dest: Annotated[
        str, Argument(help="Destination topic; created with the source's settings if it does not exist.")
    ] = "",
    offset: Annotated[
        str | None,
        Option(
            "--offset",
            "-o",
            metavar="RANGE",
            help="Copy only this range, as in consume: N:M, -N, @-1h, @T1:T2.",
        ),
    ] = None,
    to_profile: Annotated[
        str | None,
        Option("--to-profile", metavar="NAME", help="Profile of the destination cluster."),
    ] = None,
    skip_schema_check: Annotated[
        bool, Option("--skip-schema-check", help="Do not compare the schemas of the two topics.")
    ] = False,
    dry_run: Annotated[
        bool, Option("--dry-run", help="Read and check the records without writing anything.")
    ] = False,
    keep_offsets: Annotated[
        bool, Option("--keep-offsets", help="Import into another cluster with the same names and offsets.")
    ] = False,
    follow: Annotated[
        bool, Option("--follow", help="With --keep-offsets, continue until rpk topic cutover.")
    ] = False,
    all_topics: Annotated[
        bool, Option("--all", help="With --keep-offsets, copy all topics but the brokers' own.")
    ] = False,
) -> None:
    """Copy a topic.

    Copies the records that are committed when the command starts. Records keep their partition, order, key, value,
    headers and timestamp, but not their offset. The destination is then read back, and the record count and
    checksum of each partition are compared.

    A new destination gets the source's partition count and configs; retention and compaction are enabled after
    verification. An existing destination must have the same partition count, and be empty or hold a prefix of the
    source, so running the command again resumes an interrupted copy. A destination that would change timestamps or
    drop records is rejected.

    With --offset, only the records that rpk topic consume prints for that range are copied, up to the current end.
    The destination must then be empty or hold a prefix of the range, so no record is written twice.

    To mask existing records, create the destination and deploy its on-write transform first. The transform changes
    values and headers, so the checksums then cover only keys and timestamps.

    The source is in the current cluster (--profile, -X, RPK_*). So is the destination, unless you set --to-profile,
    to which -X and RPK_* do not apply. Schema IDs in records must refer to the same schemas in both clusters,
    so the copy fails if either registry is unavailable.

    --timeout limits each request (default 1m) and the wait for committed records behind an open transaction (default
    2m). If that transaction stays open, the records before it are copied and the exit status is 3.

    With --keep-offsets, the destination accepts no other writes until rpk topic cutover, which verifies the copy and its schemas.
    """
    if offset is not None and (keep_offsets or follow or all_topics):
        raise UsageError(
            "--offset cannot be combined with --keep-offsets, --follow or --all, which migrate whole topics",
            hint="rpk topic copy SOURCE DEST -o RANGE",
        )
    if keep_offsets:
        from rpk.topic.migration.follow import copy_with_offsets

        if to_profile is None or all_topics == bool(source) or dest not in ("", source):
            raise UsageError(
                "--keep-offsets needs --to-profile and either topics or --all; topics keep their names",
                hint="rpk topic copy orders,payments --keep-offsets --to-profile NAME",
            )
        names = (comma_separated([source]) or [source]) if source else None
        copy_with_offsets(
            current(), with_profile(current(), to_profile), names, follow=follow, dry_run=dry_run
        )
    elif follow or all_topics:
        raise UsageError("--follow and --all need --keep-offsets")
    elif not dest:
        raise UsageError("a source and a destination topic are required", hint="rpk topic copy SOURCE DEST")
    else:
        _copy(source, dest, offset, to_profile, skip_schema_check=skip_schema_check, dry_run=dry_run)


def _copy(
    source: str,
    dest: str,
    offset: str | None,
    to_profile: str | None,
    *,
    skip_schema_check: bool,
    dry_run: bool,
) -> None:
    from rpk.client.schema_contexts import TopicContexts
    from rpk.topic.collector import infrequent_gc
    from rpk.topic.copy_configs import is_held
    from rpk.topic.copy_destination import Destination
    from rpk.topic.copy_range import SourceRange, parse_range
    from rpk.topic.copy_schemas import SchemaCheck
    from rpk.topic.copy_session import CopySession
    from rpk.topic.copy_transform import on_write_transform
    from rpk.topic.interrupt import Interrupt
    from rpk.topic.produce_limits import TopicLimits, topic_configs
    from rpk.topic.read_replicas import replica_names, staleness

    offsets = None if offset is None else parse_range(offset)
    run = current()
    target = run if to_profile is None else with_profile(run, to_profile)
    timeout_s = run.timeout_s(REQUEST_S)
    with connect(run) as client, connect(target) as target_client:
        (topic,) = client.named_topics([source])
        configs = topic_configs(client, source)
        if is_held(configs):
            raise OperationFailed(
                f"topic {source} is itself an unfinished copy",
                cause="it may lack records and configs of its source",
                hint="finish it by running its rpk topic copy again, or accept it as it is: "
                f"{run.settings.selection.command('topic', 'alter-config', source)} --set retention.ms=-1",
                name="SOURCE_INCOMPLETE",
            )
        same_cluster = target is run or _is_same_cluster(client, target_client, topic)
        if same_cluster and source == dest:
            raise UsageError(
                f"topic {source} cannot be copied onto itself",
                cause=None if target is run else f"profile {to_profile} points to the source cluster",
                hint="name another destination, or another cluster with --to-profile",
            )
        destination = Destination(target, target_client, dest, timeout_s, dry_run=dry_run)
        destination.prepare(topic, configs, same_cluster=same_cluster)
        if destination.is_new and (transform := on_write_transform(client, source)) is not None:
            raise OperationFailed(
                f"the new topic {dest} would lack the on-write transform {transform.name} of {source}",
                cause="records from before its deployment, and those produced later, would be stored unmasked",
                hint=f"run {destination.command('create')} -p {len(topic.partitions)}, deploy the transform on it if it "
                f"needs one ({destination.deploy_command(dest)}), and copy again",
                name="DESTINATION_CONFLICT",
            )
        contexts, target_contexts = TopicContexts(run), TopicContexts(target)
        contexts.remember(source, TopicLimits.of(source, configs).configs)
        target_contexts.remember(dest, destination.configs)
        shares_ids = same_cluster and contexts.of(source) == target_contexts.of(dest)
        schemas = None if shares_ids or skip_schema_check else SchemaCheck(contexts, target_contexts)
        part = None if offsets is None else SourceRange.resolve(run, topic, offsets)
        with Interrupt() as interrupt, infrequent_gc():
            before, blockers = _snapshot(run, client, topic, part, destination, interrupt)
            session = CopySession(
                run,
                client,
                source,
                before,
                destination,
                part=part,
                schemas=schemas,
                interrupt=interrupt,
                timeout_s=timeout_s,
            )
            try:
                session.compare()
                session.check_size()
                session.copy("checking" if dry_run else "copying")
                checksums = None if dry_run else session.read_back()
                after = _extents_now(run, client, topic, destination)
                rows = _rows(session, checksums, before, part.limited(after) if part else after, blockers)
                error = _failure(rows, source, destination, blockers, _again(part))
                if error is None:
                    destination.release()
                    error = staleness(run, replica_names([topic]))
            except BaseException as failure:
                _report_unfinished(run, destination, failure, _again(part))
                raise
    ids = None if schemas is None else sorted(schemas.verified)
    _report(run, rows, source, destination, ids, again=_again(part), ok=error is None, dry_run=dry_run)
    if error is not None:
        _report_held(run, destination)
        raise error


def _again(part: SourceRange | None) -> str:
    """Return the advice to repeat the command. A range such as @-1h would select other records then."""
    times = part and part.fixed_times
    return f"run the command again with -o {times}" if times else "run the command again"


def with_profile(run: Run, name: str) -> Run:
    """Return a run with the settings of another profile."""
    from rpk.config.resolve import resolve_profile

    other = Run(run.options, run.environment)
    other.out = run.out
    other.check_addresses = run.check_addresses
    other.settings = resolve_profile(name, run.options, run.environment, warn=run.out.warning)
    return other


def _is_same_cluster(client: KafkaClient, other: KafkaClient, topic: Topic) -> bool:
    """Return whether both clients use one cluster. Cluster ids can be duplicated, so the topic id must match too."""
    other_metadata = other.metadata([topic.name])
    twin = other_metadata.topic(topic.name)
    if twin is None or twin.error is not None or twin.topic_id != topic.topic_id:
        return False
    return other_metadata.cluster_id == client.metadata(()).cluster_id


def _snapshot(
    run: Run,
    client: KafkaClient,
    topic: Topic,
    part: SourceRange | None,
    destination: Destination,
    interrupt: Interrupt,
) -> tuple[dict[int, Extent], dict[int, str]]:
    """Return the offset ranges to copy, and by partition the open transactions that still hide committed records.

    Waits for such transactions, but not for those that only open and aborted records follow.
    """
    from rpk.topic.consume import monitor, transactions

    def hidden(partitions: Collection[int]) -> dict[int, str]:
        ranges = {
            (topic.name, index): range(extents[index].stable, extents[index].end)
            for index in partitions
            if extents[index].stable < extents[index].end
        }
        if not ranges:
            return {}
        committing = transactions.committing_producers(client)
        ends = {(topic.name, index): each.end for index, each in now().items()}
        keys = transactions.with_committed_records(run, ranges, ends, committing)
        client.renew(run.timeout_s(REQUEST_S))
        return {key[1]: transactions.describe_blocker(client, key, ranges[key].start) for key in keys}

    now = partial(_extents_now, run, client, topic, destination)

    def selected() -> dict[int, Extent]:
        return part.limited(now()) if part else now()

    extents = selected()
    blockers = hidden(extents)
    started_s, limit_s = time.monotonic(), run.timeout_s(monitor.TRANSACTION_S)
    is_announced = False
    while blockers and (waited_s := time.monotonic() - started_s) < limit_s:
        if waited_s >= _NOTICE_S and not is_announced:
            is_announced = True
            run.out.notice(
                f"waiting up to {limit_s:g}s for {min(blockers.values())}; committed records follow it"
            )
        with run.waiting(f"open transactions in {topic.name}"):
            time.sleep(_POLL_S)
        interrupt.end()
        moved = [
            (index, each)
            for index, each in selected().items()
            if index in blockers and each.stable != extents[index].stable
        ]
        for index, each in moved:
            end = extents[index].end
            extents[index] = each._replace(stable=min(each.stable, end), end=end)
            del blockers[index]
        blockers |= hidden([index for index, _ in moved])
    return extents, blockers


def _extents_now(run: Run, client: KafkaClient, topic: Topic, destination: Destination) -> dict[int, Extent]:
    from rpk.topic.copy_reader import extents

    client.renew(run.timeout_s(REQUEST_S))
    (now,) = client.named_topics([topic.name])
    if now.topic_id != topic.topic_id or len(now.partitions) != len(topic.partitions):
        raise OperationFailed(
            f"topic {topic.name} was recreated or its partition count changed during the copy",
            hint=destination.start_over,
            name="SOURCE_CHANGED",
        )
    return extents(client, topic)


def _rows(
    session: CopySession,
    checksums: Mapping[int, Checksum] | None,
    before: Mapping[int, Extent],
    after: Mapping[int, Extent],
    blocked: Collection[int],
) -> list[Row]:
    return [
        {
            "partition": partition,
            "records": expected.records,
            "copied": expected.records - session.present[partition],
            "checksum": expected.text,
            "destination_records": None if checksums is None else checksums[partition].records,
            "destination_checksum": None if checksums is None else checksums[partition].text,
            "verified": checksums is not None
            and (checksums[partition].records, checksums[partition].text)
            == (expected.records, expected.text),
            "blocked_offsets": before[partition].end - before[partition].stable
            if partition in blocked
            else 0,
            "newer_offsets": max(0, after[partition].end - before[partition].end),
        }
        for partition, expected in session.expected.items()
    ]


def _status(row: Row) -> str:
    if row["destination_records"] is not None and not row["verified"]:
        return "DIFFERENT"
    if row["blocked_offsets"]:
        return "INCOMPLETE"
    return "VERIFIED" if row["verified"] else "CHECKED"


def _failure(
    rows: Sequence[Row], source: str, destination: Destination, blockers: Mapping[int, str], again: str
) -> RpkError | None:
    for row in rows:
        if _status(row) == "DIFFERENT":
            counts = f"the destination has {row['destination_records']} records, but the source has {row['records']}"
            return OperationFailed(
                f"{destination.name}/{row['partition']} differs from {source}/{row['partition']}",
                cause="the checksums differ" if row["destination_records"] == row["records"] else counts,
                hint="retention, compaction, another producer, or an on-write transform that was deployed during the "
                f"copy or runs on an older broker changed the destination; {destination.start_over}",
                name="VERIFICATION_FAILED",
            )
    if blockers:
        return TransientError(
            f"the copy of {source} is incomplete",
            cause=f"committed records cannot be read behind {min(blockers.values())}",
            hint=f"{again} after the transaction ends, or wait longer with --timeout; "
            "rpk cluster txn list shows open transactions",
            name="OPEN_TRANSACTION",
        )
    return None


def _report(
    run: Run,
    rows: Sequence[Row],
    source: str,
    destination: Destination,
    schema_ids: list[int] | None,
    *,
    again: str,
    ok: bool,
    dry_run: bool,
) -> None:
    records, copied, newer = (
        sum(row[name] for row in rows) for name in ("records", "copied", "newer_offsets")
    )
    transform = destination.transform
    data = {
        "ok": ok,
        "dry_run": dry_run,
        "source": source,
        "destination": destination.name,
        "created": destination.is_new,
        "records": records,
        "copied": copied,
        "verified": all(row["verified"] for row in rows),
        "compared": ["key", "timestamp", *(() if transform else ("value", "headers"))],
        "transform": transform.name if transform else None,
        "schema_ids": schema_ids,
        "partitions": rows,
    }
    table = Table(_COLUMNS, [{**row, "short": row["checksum"][:16], "status": _status(row)} for row in rows])
    description = f"{copied} records from {source} to {'the new topic ' if destination.is_new else ''}{destination.name}"
    if copied < records:
        description += f", which already had {records - copied}"
    if transform is None:
        outcome = "." if dry_run else "; counts and checksums match."
    elif dry_run:
        outcome = f". Its on-write transform {transform.name} was not run."
    else:
        outcome = (
            "; counts, keys and timestamps match. Values and headers were not compared, "
            f"because the on-write transform {transform.name} may change them."
        )
    sentence = f"{'Dry run: would copy' if dry_run else 'Copied'} {description}{outcome}"
    run.out.document(data, table, *([Text(sentence)] if ok else []))
    if newer and not dry_run:
        run.out.warning(f"{source} grew by {newer} offsets during the copy; {again} to copy them")


def _report_unfinished(run: Run, destination: Destination, failure: BaseException, again: str) -> None:
    if written := sum(destination.written.values()):
        # An OperationFailed has its own hint, and may not be resumable.
        advice = "" if isinstance(failure, OperationFailed) else f"; {again} to resume"
        run.out.notice(
            f"the copy is incomplete: {written} records were written to {destination.name}{advice}"
        )
    _report_held(run, destination)


def _report_held(run: Run, destination: Destination) -> None:
    if destination.is_held:
        run.out.notice(
            f"retention and compaction of {destination.name} remain disabled until the copy completes"
        )
