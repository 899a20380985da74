"""`rpk topic describe-storage`."""

from typing import TYPE_CHECKING, Annotated

from typer import Argument, Option

from rpk.client.kafka.client import connect
from rpk.client.kafka.leaders import first_unavailable
from rpk.client.kafka.model import EARLIEST, LATEST
from rpk.client.storage_problems import concerns, describe_problem, storage_problems
from rpk.config.run import Run, current
from rpk.out.errors import AuthError, OperationFailed, RpkError
from rpk.out.sizes import human_size
from rpk.out.tables import Column, Pairs, Table

if TYPE_CHECKING:
    from rpk.client.admin import Json
    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.model import Topic
    from rpk.out.tables import View

EXAMPLES = (
    ("rpk topic describe-storage orders", "show the local and remote size of each partition"),
    ("rpk topic describe-storage orders -a -H", "show all sections with human-readable sizes"),
)
OUTPUT = {
    "summary": "{name, partitions, replicas, cloud_storage_mode}",
    "partitions": "list of {partition, cloud and local offsets, bytes and segments, times since the last uploads}",
    "problems": "problems that block tiered storage or the Iceberg table; same as object_storage_problems of rpk cluster health",
}
OFFSETS = (
    ("CLOUD-START", "cloud_log_start_offset"),
    ("CLOUD-LAST", "cloud_log_last_offset"),
    ("LOCAL-START", "local_log_start_offset"),
    ("LOCAL-LAST", "local_log_last_offset"),
)
SIZES = (
    ("CLOUD-BYTES", "cloud_log_size_bytes"),
    ("LOCAL-BYTES", "local_log_size_bytes"),
    ("TOTAL-BYTES", "total_log_size_bytes"),
    ("CLOUD-SEGMENTS", "cloud_log_segment_count"),
    ("LOCAL-SEGMENTS", "local_log_segment_count"),
)
SYNC = (
    ("LAST-SEGMENT-UPLOAD", "ms_since_last_segment_upload"),
    ("LAST-MANIFEST-UPLOAD", "ms_since_last_manifest_upload"),
    ("METADATA-UPDATE-PENDING", "metadata_update_pending"),
)
_UNKNOWN = {"cloud_storage_mode": "unknown", "cloud_log_size_bytes": None, "cloud_log_segment_count": None}
"""Replaces the tiered storage values of a partition whose sizes neither API shows to the user."""


def command(
    topic: Annotated[str, Argument(help="The topic.")],
    print_all: Annotated[bool, Option("--print-all", "-a", help="Print every section.")] = False,
    print_summary: Annotated[bool, Option("--print-summary", "-s", help="Print the summary.")] = False,
    print_size: Annotated[bool, Option("--print-size", "-z", help="Print sizes.")] = False,
    print_sync: Annotated[bool, Option("--print-sync", "-y", help="Print the upload status.")] = False,
    print_offset: Annotated[bool, Option("--print-offset", "-o", help="Print offsets.")] = False,
    human_readable: Annotated[
        bool, Option("--human-readable", "-H", help="Print sizes in KiB, MiB or GiB.")
    ] = False,
) -> None:
    """Show a topic's local and tiered storage usage.

    The tiered storage status comes from the Admin API. On a cluster without tiered storage, local sizes and offsets
    come from the Kafka API. The summary and sizes are printed by default.

    Warns about problems that block uploads, and about records that do not match the topic's Iceberg table.
    """
    run = current()
    with connect(run) as client:
        (described,) = client.named_topics([topic])
        withheld = None
        try:
            rows, problems = tiered(run, described)
        except AuthError as refusal:
            rows, problems, withheld = [], [], refusal
        leaderless = ", ".join(str(each.index) for each in described.partitions if each.leader < 0)
        unavailable = f"partition {leaderless} has no leader" if leaderless else None
        if not rows:
            client.renew(run.timeout_s())  # the Admin API may have used up the time
            rows, failure = local(client, described)
            unavailable = failure.message if failure else None
    if withheld is not None:
        run.out.notice(f"tiered storage was not checked: {withheld.message}; {withheld.fix}")
        rows = [row if row["local_log_size_bytes"] is not None else {**row, **_UNKNOWN} for row in rows]
    if not (print_all or print_summary or print_size or print_sync or print_offset):
        print_summary = print_size = True
    mode = str(rows[0]["cloud_storage_mode"]) if rows else "disabled"
    summary = {
        "name": topic,
        "partitions": len(described.partitions),
        "replicas": described.replication_factor,
        "cloud_storage_mode": mode,
    }
    views: list[View] = []
    if print_all or print_summary:
        pairs = [(key.upper().replace("_", "-"), value) for key, value in summary.items()]
        views.append(Pairs(pairs, title="SUMMARY"))
    shown = [{**row, **sizes(row)} for row in rows] if human_readable else rows
    for is_selected, title, columns in (
        (print_offset, "OFFSETS", OFFSETS),
        (print_size, "SIZE", SIZES),
        (print_sync, "SYNC", SYNC),
    ):
        if print_all or is_selected:
            headers = (Column("PARTITION", "partition"), *(Column(*each) for each in columns))
            views.append(Table(headers, shown, title=title))
    run.out.document({"summary": summary, "partitions": rows, "problems": problems}, *views)
    for problem in map(describe_problem, problems):
        run.out.warning(f"{problem}; {problem.fix}")
    for row in rows:
        if isinstance(error := row.get("error"), RpkError):
            raise error
    if unavailable is not None:
        raise OperationFailed(
            f"the storage of some partitions of {topic} is unknown",
            cause=unavailable,
            hint="check for down brokers with rpk cluster health",
        )


def sizes(row: dict[str, object]) -> dict[str, object]:
    """Return a row's byte counts in human-readable form."""
    return {
        key: human_size(value)
        for _, key in SIZES
        if key.endswith("_bytes") and isinstance(value := row.get(key), int)
    }


def tiered(run: Run, topic: Topic) -> tuple[list[dict[str, object]], list[Json]]:
    """Return each partition's tiered storage status and the topic's problems, from the Admin API; empty if
    unavailable. The values of a partition without a leader are None. Raises AuthError if the user may not read them.
    """
    from rpk.client import admin
    from rpk.client.admin_errors import is_withheld
    from rpk.client.members import members

    try:
        api = admin.connect(run)
    except RpkError as error:
        run.debug(f"no tiered storage status: {error.message}")
        return [], []
    with api:
        try:
            addresses = {each.node_id: each.address for each in members(api, probe_down_brokers=False)}
            # Only the leader knows the upload times.
            statuses = {
                each.index: api.storage.status(topic.name, each.index, addresses.get(each.leader) or None)
                for each in topic.partitions
                if each.leader >= 0
            }
        except RpkError as error:
            if is_withheld(error):
                raise
            run.debug(f"no tiered storage status: {error.message}")
            return [], []
        if not statuses:
            return [], []
        known = next(iter(statuses.values()))
        unknown = {**dict.fromkeys(known), "cloud_storage_mode": known["cloud_storage_mode"]}
        rows = [{"partition": each.index, **statuses.get(each.index, unknown)} for each in topic.partitions]
        return rows, [each for each in storage_problems(api) if concerns(each, topic.name)]


def local(client: KafkaClient, topic: Topic) -> tuple[list[dict[str, object]], RpkError | None]:
    """Return each partition's local sizes and offsets from the Kafka API, and the error of the first unavailable one."""
    keys = [(topic.name, partition.index) for partition in topic.partitions]
    first = client.offsets.list(dict.fromkeys(keys, EARLIEST), partial=True)
    last = client.offsets.list(dict.fromkeys(keys, LATEST), partial=True)
    leaders = {partition.index: partition.leader for partition in topic.partitions}
    bytes_on_disk: dict[int, int] = {}
    bytes_in_cloud: dict[int, int] = {}
    for directory in client.log_dirs.describe(topics={topic.name: list(leaders)}):
        sizes = bytes_in_cloud if directory.directory.startswith("remote://") else bytes_on_disk
        for replica in directory.replicas:
            if leaders.get(replica.partition) == directory.broker:
                sizes[replica.partition] = replica.size_bytes
    rows: list[dict[str, object]] = []
    for key in keys:
        start, end = first[key], last[key]
        size, cloud = bytes_on_disk.get(key[1]), bytes_in_cloud.get(key[1])
        rows.append(
            {
                "partition": key[1],
                "cloud_storage_mode": "disabled" if cloud is None else "enabled",
                "local_log_start_offset": None if isinstance(start, RpkError) else start.offset,
                "local_log_last_offset": None if isinstance(end, RpkError) else end.offset - 1,
                "local_log_size_bytes": size,
                "cloud_log_size_bytes": cloud or 0,
                "total_log_size_bytes": size if cloud is None else None,
                "cloud_log_segment_count": 0 if cloud is None else None,
            }
        )
    return rows, first_unavailable(first, last)
