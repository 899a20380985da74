"""`rpk topic cutover`."""

from contextlib import closing
from typing import Annotated

from typer import Argument, Option

from rpk.client.kafka.client import connect
from rpk.config.durations import parse_duration
from rpk.config.lists import comma_separated
from rpk.config.run import Run, current
from rpk.out.errors import NotFound, Unhealthy, UsageError
from rpk.out.tables import Text
from rpk.topic.copy import with_profile

EXAMPLES = (
    ("rpk topic cutover --profile a --to-profile b --dry-run", "list what would block the cutover"),
    ("rpk topic cutover --profile a --to-profile b", "cut over all topics that are being imported"),
)
OUTPUT = {
    "schema_version": "integer",
    "ok": "boolean",
    "dry_run": "boolean",
    "topics": "list of names",
    "groups": "list of the groups whose offsets are copied",
    "verified_records": "integer",
    "blockers": "list of strings",
    "warnings": "list of strings: what may be missing in the destination",
}
FORCED_LOSSES = (
    "records that the source received after the last copy are lost, and their offsets will be reused",
    "a transaction over several partitions may be incomplete, and the copy is not verified",
    "configs that changed in the source after the copy began keep their old values: check the retention first",
    "on-write transforms, DENY ACLs and schema validation are not compared: set them up before you continue",
    "group offsets are not copied: set them with rpk group seek before consumers start",
)


def command(
    topics: Annotated[
        list[str] | None, Argument(help="Topics. Default: all that are being imported.")
    ] = None,
    to_profile: Annotated[
        str, Option("--to-profile", metavar="NAME", help="Profile of the destination cluster.")
    ] = "",
    quiet_for: Annotated[
        str,
        Option(
            "--quiet-for",
            metavar="DURATION",
            help="Time without writes after which producers count as stopped.",
        ),
    ] = "3s",
    wait_for: Annotated[
        str,
        Option("--wait-for", metavar="DURATION", help="How long to wait for the source's clients to stop."),
    ] = "10m",
    skip_schema_check: Annotated[
        bool, Option("--skip-schema-check", help="Do not compare the schemas of the two topics.")
    ] = False,
    force: Annotated[
        bool, Option("--force", help="Do not contact the source, and accept the loss of records.")
    ] = False,
    dry_run: Annotated[
        bool, Option("--dry-run", help="List what would block the cutover or be missing.")
    ] = False,
) -> None:
    """Finish a migration, and make its topics writable.

    Ends rpk topic copy --keep-offsets. Start it while the source's clients still run: it compares every record, and then
    tells you to stop them. When they have stopped, it copies the rest, the group offsets and changed topic configs. It never changes the source.

    No topic becomes writable while the destination lacks an on-write transform, a DENY ACL or the schema validation of the source.

    A producer that is idle for longer than --quiet-for appears stopped. A dry run exits 10 if something would block.
    """
    from rpk.client.schema_contexts import TopicContexts
    from rpk.topic.copy_schemas import SchemaCheck
    from rpk.topic.interrupt import Interrupt
    from rpk.topic.migration.cutover import Cutover
    from rpk.topic.migration.importer import Importer
    from rpk.topic.migration.verifier import Verifier

    if not to_profile:
        raise UsageError("the destination is missing", hint="name its profile with --to-profile")
    quiet_s, wait_s = (
        parse_duration(quiet_for, option_name="--quiet-for"),
        parse_duration(wait_for, option_name="--wait-for"),
    )
    run = current()
    target = with_profile(run, to_profile)
    names = _imported(target, [name for each in topics or () for name in comma_separated([each]) or [each]])
    if force:
        _force(target, names, dry_run=dry_run)
        return
    schemas = None if skip_schema_check else SchemaCheck(TopicContexts(run), TopicContexts(target))
    with (
        closing(Importer(run, target, names)) as importer,
        closing(Verifier(run, target, importer, schemas)) as verifier,
        Interrupt() as interrupt,
    ):
        cutover = Cutover(run, target, importer, verifier, interrupt, quiet_s)
        blockers = cutover.dry_run() if dry_run else []
        if not dry_run:
            cutover.execute(wait_s)
        warnings = list(cutover.warnings())
    for warning in warnings:
        run.out.warning(warning)
    names = [each for each in names if each not in importer.topics.deleted]
    _report(run, names, sorted(cutover.groups.offsets), verifier.records, blockers, warnings, dry_run=dry_run)
    if blockers:
        raise Unhealthy(
            "the cutover is blocked",
            cause=f"{len(blockers)} obstacle(s)",
            hint="remove them, or stop the clients when prompted during the cutover",
        )


def _imported(target: Run, names: list[str]) -> list[str]:
    from rpk.topic.migration.topics import import_sources

    with connect(target) as client:
        imported = sorted(
            import_sources(
                client, names or [each.name for each in client.metadata().topics if not each.internal]
            )
        )
    if (others := sorted(set(names).difference(imported))) or not imported:
        raise NotFound(
            f"{f'topic {others[0]} is not' if others else 'no topic is'} being imported in the destination",
            hint="unless it has been cut over, start with rpk topic copy --keep-offsets",
        )
    return imported


def _force(target: Run, names: list[str], *, dry_run: bool) -> None:
    from rpk.topic.migration.cutover import make_writable

    for loss in FORCED_LOSSES:
        target.out.warning(loss)
    if not dry_run:
        if not target.out.confirm(f"End the import of {', '.join(names)}?"):
            return
        with connect(target) as client:
            make_writable(client, names)
    _report(target, names, [], 0, [], list(FORCED_LOSSES), dry_run=dry_run)


def _report(
    run: Run,
    topics: list[str],
    groups: list[str],
    records: int,
    blockers: list[str],
    warnings: list[str],
    *,
    dry_run: bool,
) -> None:
    data = {
        "ok": not blockers,
        "dry_run": dry_run,
        "topics": topics,
        "groups": groups,
        "verified_records": records,
        "blockers": blockers,
        "warnings": warnings,
    }
    scope = f"{len(topics)} topic(s) and {len(groups)} group(s); {records} records verified."
    summary = (
        f"Dry run: would cut over {scope}"
        if dry_run
        else f"Cut over {scope} Start the clients at the destination."
    )
    run.out.document(data, Text(*blockers, title="BLOCKED BY") if blockers else Text(summary))
