"""The readers. Each compares what it gets from one partition with the model."""

import itertools
from base64 import b64decode
from functools import partial

from pyarrow import parquet
from pyiceberg.serializers import FromInputFile

from engine.lakehouse.worker.bucket import Bucket
from engine.model.topic_name import CONSUMER_OFFSETS
from engine.objectstore.store import StoreSettings
from engine.wire.api_keys import ApiKey
from engine.wire.batch_header import iter_headers
from engine.wire.error_codes import ErrorCode
from engine.wire.records import build_batch
from tests.simulation.cluster.model import Violation
from tests.simulation.features.brokers import Unavailable
from tests.simulation.features.bucket import CATALOG
from tests.simulation.features.cluster import checked, eventually
from tests.simulation.features.model import TOPIC
from tests.simulation.features.writer import SCHEMA_PREFIX, produce
from tests.support.clients.read_committed import readable

LATEST, EARLIEST, EARLIEST_LOCAL = -1, -2, -4
OUTPUT, GROUP = "copies", "workers"
ACCEPT = 1


def _tuples(records):
    return [(each.offset, each.key, each.value) for each in records]


def _require_progress(got, required):
    """Wait for a lagging reader. All read in order, so that whatever lacks afterwards was skipped."""
    last = max((each[0] for each in got), default=-1)
    if required and last < required[-1].offset:
        raise Unavailable(f"the reader is at offset {last} of {required[-1].offset}")


async def fetch(cluster, topic, index, offset, end, *, committed=True, max_bytes=1 << 20):
    """Consume up to `end`, with auto.offset.reset=earliest."""
    records = []

    async def advance():
        partitions = [{"partition": index, "fetch_offset": offset, "partition_max_bytes": max_bytes}]
        response = await cluster.call(
            ApiKey.FETCH,
            11,
            to=(topic, index),
            accepted=[ErrorCode.OFFSET_OUT_OF_RANGE],
            max_wait_ms=500,
            min_bytes=1,
            isolation_level=int(committed),
            topics=[{"topic": topic, "partitions": partitions}],
        )
        result = response.responses[0].partitions[0]
        if result.error_code:
            reached = await cluster.list_offset(topic, index, EARLIEST)
        else:
            data = result.records or b""
            aborted = sorted(
                (each.first_offset, each.producer_id) for each in result.aborted_transactions or ()
            )
            records.extend(readable(data, offset, aborted))
            reached = max((header.last_offset + 1 for _, header in iter_headers(data)), default=offset)
        if reached <= offset:
            raise Unavailable(f"{topic}/{index} is stuck at offset {offset} of {end}")
        return reached

    while offset < end:
        offset = await eventually(advance)
    return records


async def consumer(run, partition, *, committed=True, seeks=False):
    end = partition.stable_end
    start = run.random.randint(0, end) if seeks else 0
    got = await fetch(
        run.cluster,
        TOPIC,
        partition.index,
        start,
        end,
        committed=committed,
        max_bytes=2000 if seeks else 1 << 20,
    )
    partition.check(_tuples(got), run.topic.required(partition, start, end), aborted=not committed)


async def offsets(run, partition):
    lookup = partial(run.cluster.list_offset, TOPIC, partition.index)
    start, end = await lookup(EARLIEST), partition.stable_end
    first = next((each.offset for each in run.topic.required(partition, 0, end)), start)
    if not partition.trimmed_below <= start <= first:
        raise Violation(
            f"partition {partition.index} starts at {start}, not in {partition.trimmed_below} to {first}"
        )
    if required := run.topic.required(partition, 0, end):
        record = run.random.choice(required)
        found = await lookup(record.timestamp)
        if not partition.trimmed_below <= found <= record.offset and record in run.topic.required(
            partition, 0, end
        ):
            raise Violation(
                f"partition {partition.index}: the time of offset {record.offset} leads to {found}"
            )


async def backlog(run, partition):
    """Fetch the oldest record once. An error that makes a group reset its offset would lose it."""
    for record in run.topic.required(partition, 0, partition.stable_end)[:1]:
        partitions = [{"partition": partition.index, "fetch_offset": record.offset, "partition_max_bytes": 1}]
        response = await run.cluster.call(
            ApiKey.FETCH,
            11,
            to=(TOPIC, partition.index),
            accepted=[ErrorCode.OFFSET_OUT_OF_RANGE, ErrorCode.KAFKA_STORAGE_ERROR],
            topics=[{"topic": TOPIC, "partitions": partitions}],
        )
        if response.responses[0].partitions[0].error_code == ErrorCode.OFFSET_OUT_OF_RANGE:
            raise Violation(f"partition {partition.index}: offset {record.offset} counts as deleted")


async def proxy(run, partition):
    got, offset, end = [], partition.retained_from, partition.stable_end

    async def advance():
        url = f"/topics/{TOPIC}/partitions/{partition.index}/records?offset={offset}&timeout=1000&max_bytes=100000"
        rows = await run.cluster.http(
            "GET", url, server="HTTP Proxy", accept=b"application/vnd.kafka.binary.v2+json"
        )
        if not rows:
            raise Unavailable(f"no records at offset {offset}")
        got.extend(
            (row["offset"], b64decode(row["key"]), row["value"] and b64decode(row["value"])) for row in rows
        )

    while required := run.topic.required(partition, offset, end):
        offset = required[0].offset
        await eventually(advance)
        offset = got[-1][0] + 1
    partition.check(got, run.topic.required(partition, 0, end))


async def validation(run, partition):
    """Write an invalid record. It must be rejected, and the other readers would find it if it were stored."""
    value = run.random.choice((b"no schema", SCHEMA_PREFIX + b"too short"))
    batch = build_batch([(b"invalid", value)], timestamp_ms=run.environment.clock.wall_ms())
    if not (
        await produce(run.cluster, partition.index, batch, accepted=[ErrorCode.INVALID_RECORD])
    ).error_code:
        raise Violation(f"partition {partition.index} accepted the value {value}")


async def share_group(run, partition):
    """Join the group and accept all that it delivers. Between calls, the group has no member and lags."""
    cluster, index, end = run.cluster, partition.index, partition.stable_end
    got, member = run.delivered[index], {"group_id": GROUP, "member_id": "member"}
    topic_id = cluster.metadata.topics[TOPIC].topic_id
    heartbeat = partial(cluster.call, ApiKey.SHARE_GROUP_HEARTBEAT, 1, to=(CONSUMER_OFFSETS, 0), **member)

    async def session():
        broker, batches = cluster.leader(TOPIC, index), []

        async def send(epoch):
            partitions = [{"partition_index": index, "acknowledgement_batches": batches}]
            body = {
                "share_session_epoch": epoch,
                "max_wait_ms": 200,
                "min_bytes": 1,
                "max_records": 500,
                "batch_size": 500,
                "topics": [{"topic_id": topic_id, "partitions": partitions}],
            }
            response = checked(await broker.request(ApiKey.SHARE_FETCH, 1, member | body))
            return [result for topic in response.responses for result in topic.partitions]

        for epoch in itertools.count():
            results, batches = await send(epoch), []
            for result in results:
                records = _tuples(readable(result.records or b"", 0, []))
                for each in result.acquired_records:
                    got.extend(r for r in records if each.first_offset <= r[0] <= each.last_offset)
                    batches.append(
                        {
                            "first_offset": each.first_offset,
                            "last_offset": each.last_offset,
                            "acknowledge_types": [ACCEPT],
                        }
                    )
            if not batches:
                break
        _require_progress(got, run.topic.required(partition, partition.attached_at, end))

    await cluster.call(ApiKey.FIND_COORDINATOR, 3, key=GROUP)
    await heartbeat(member_epoch=0, subscribed_topic_names=[TOPIC])
    await eventually(session)
    await heartbeat(member_epoch=-1, accepted=[ErrorCode.UNKNOWN_MEMBER_ID])
    partition.check(got, run.topic.required(partition, partition.attached_at, end), repeats=True)


async def set_transform_paused(run, *, paused):
    await run.cluster.http("PUT", "/v1/transform/copy/meta", {"is_paused": paused})


async def skip_deleted_input(run, prefix="/v1"):
    return await run.cluster.http("PUT", f"{prefix}/transform/copy/meta", {"skip_deleted_input": True})


async def transform(run, partition):
    """Neither retention nor compaction excuses a missing record."""
    prefix, end = b"%d/%d/" % (run.topic.generation, partition.index), partition.stable_end

    async def attempt():
        if partition.trimmed_below > partition.attached_at:
            await skip_deleted_input(run)  # accepts the gap that a trim may have left
        records = await fetch(run.cluster, OUTPUT, 0, 0, await run.cluster.list_offset(OUTPUT, 0, LATEST))
        got = [(int(r.headers[0][1]), r.key, r.value) for r in records if r.key.startswith(prefix)]
        required = partition.committed(max(partition.attached_at, partition.trimmed_below), end)
        _require_progress(got, required)
        partition.check(got, required, repeats=True)

    await eventually(attempt)


def _snapshot_rows(run):
    """Return the rows of the table's current snapshot."""
    folder, url = f"{CATALOG}redpanda/{TOPIC}/metadata", run.environment.bucket_url
    version = run.environment.bucket.objects.get(f"{folder}/version-hint.text")
    if version is None:
        return []
    files, rows = Bucket(StoreSettings(bucket=url)), []
    snapshot = FromInputFile.table_metadata(
        files.new_input(f"{url}/{folder}/v{int(version)}.metadata.json")
    ).current_snapshot()
    for manifest in snapshot.manifests(files) if snapshot else ():
        if manifest.manifest_path not in run.manifest_rows:
            paths = [entry.data_file.file_path for entry in manifest.fetch_manifest_entry(files)]
            tables = [
                parquet.ParquetFile(files.new_input(path).open()).read(use_threads=False) for path in paths
            ]
            run.manifest_rows[manifest.manifest_path] = [
                row["redpanda"] | {"value": row["value"]} for each in tables for row in each.to_pylist()
            ]
        rows += run.manifest_rows[manifest.manifest_path]
    return rows


def table_rows(run):
    """Return the present topic's rows, and the number of others."""
    with run.environment.bucket.inspected():
        rows = _snapshot_rows(run)
    own = [row for row in rows if row["key"].startswith(b"%d/" % run.topic.generation)]
    return own, len(rows) - len(own)


async def table(run, partition):
    """Neither retention nor compaction excuses a missing row."""
    start, end = partition.trimmed_below, partition.stable_end
    required = run.topic.required(partition, start, min(end, partition.table_enabled_at))
    required += partition.committed(max(start, partition.table_enabled_at), end)

    async def attempt():
        own, foreign = table_rows(run)
        got = [
            (row["offset"], row["key"], row["value"]) for row in own if row["partition"] == partition.index
        ]
        _require_progress(got, required)
        if own and foreign and not run.topic.inherits_table:
            raise Violation(f"{foreign} rows belong to a deleted topic")
        drilled = {each for each in got if each[0] in partition.drilled}
        partition.check([*drilled, *(each for each in got if each not in drilled)], required)

    await eventually(attempt)


async def other_cluster(run, cluster, partition, archived_end):
    """Read a copy of the topic from the bucket. It must have at least the records below `archived_end`."""

    async def end_offset():
        end = await cluster.list_offset(TOPIC, partition.index, LATEST)
        if run.topic.required(partition, end, archived_end):
            raise Unavailable(f"the copy of partition {partition.index} ends at {end}, before {archived_end}")
        return end

    end = await eventually(end_offset)
    got = await fetch(cluster, TOPIC, partition.index, 0, end)
    partition.check(_tuples(got), run.topic.required(partition, 0, end))


CONSUMERS = {
    "offsets": offsets,
    "committed": consumer,
    "uncommitted": partial(consumer, committed=False),
    "seek": partial(consumer, seeks=True),
    "proxy": proxy,
}
FEATURE_READERS = {
    "validation": validation,
    "share_group": share_group,
    "transform": transform,
    "table": table,
}
"""The readers that a run has only with the feature of the same name."""
READERS = CONSUMERS | FEATURE_READERS | {"backlog": backlog}
