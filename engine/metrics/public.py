"""/public_metrics: the `redpanda_` families, with the names and labels of Redpanda's public metrics reference."""

import time
from collections import defaultdict
from collections.abc import Sequence

from engine.base.pace import Pacer, paced
from engine.metrics.family import Family, Labels, shard_status, single
from engine.metrics.process import cpu_seconds, peak_resident_bytes, resident_bytes
from engine.metrics.public_replicas import replica_families
from engine.metrics.public_requests import request_families
from engine.metrics.sources import HttpSample, MetricsSources

ITEMS_PER_SLICE = 100
"""Partitions, topics or subjects sampled per event loop iteration."""
OFFSETS_PER_SLICE = 1_000
GROUP_COST = 10
"""Sampling a group takes about as long as sampling this many of its offsets."""


async def public_families(sources: MetricsSources) -> list[Family]:
    """Sample all public families, yielding to the event loop regularly."""
    return [
        shard_status({0: True}),
        *_process(sources),
        *_memory(sources),
        *await _cluster(sources),
        *_disk(sources),
        *_loop_and_flush_latencies(sources),
        *_certificates(sources),
        *_faults(sources),
        _conditions(sources),
        *request_families(sources),
        *_proxy(sources),
        *await _registry(sources),
        _quotas(sources),
        *await _topics(sources),
        *await _partitions(sources),
        *replica_families(sources),
        *await _groups(sources),
        *_transforms(sources),
        *_object_storage(sources),
        *_tables(sources),
    ]


def _transforms(sources: MetricsSources) -> list[Family]:
    errors = Family(
        "redpanda_transform_execution_errors",
        "counter",
        "Input records that the transform failed to process.",
    )
    failures = Family("redpanda_transform_failures", "counter", "Times the transform stopped with an error.")
    read = Family("redpanda_transform_read_bytes", "counter", "Bytes read by a transform.")
    written = Family("redpanda_transform_write_bytes", "counter", "Bytes written by a transform.")
    lag = Family(
        "redpanda_transform_processor_lag", "gauge", "Input records not yet processed by the transform."
    )
    output_lag = Family(
        "redpanda_transform_lag", "gauge", "Input records not yet processed for an output topic."
    )
    state = Family("redpanda_transform_state", "gauge", "Input partitions of the transform, by state.")
    for sample in sources.transforms():
        labels = {"function_name": sample.name}
        errors.add(sample.execution_errors, labels)
        failures.add(sample.failures, labels)
        read.add(sample.read_bytes, labels)
        written.add(sample.write_bytes, labels)
        lag.add(sample.lag, labels)
        for topic, records in sample.output_lags.items():
            output_lag.add(records, {**labels, "output_topic": topic})
        for name, partitions in sample.states.items():
            state.add(partitions, {**labels, "state": name})
    return [errors, failures, read, written, lag, output_lag, state]


def _object_storage(sources: MetricsSources) -> list[Family]:
    sample = sources.object_storage()
    if sample is None:
        return []
    name = "redpanda_cloud_storage_"
    errors = Family(
        f"{name}errors_total",
        "counter",
        "Failed object storage operations: uploads and deletions (tx), or reads (rx).",
    )
    errors.add(sample.upload_errors, {"redpanda_direction": "tx"})
    errors.add(sample.read_errors, {"redpanda_direction": "rx"})
    return [
        errors,
        single(
            f"{name}segment_uploads_total",
            "counter",
            "Segments uploaded to tiered storage.",
            sample.uploaded_segments,
        ),
        single(
            f"{name}uploaded_bytes",
            "counter",
            "Bytes of segments uploaded to tiered storage.",
            sample.uploaded_bytes,
        ),
        single(f"{name}deleted_objects", "counter", "Objects deleted by retention.", sample.deleted_objects),
        single(
            f"{name}waiting_bytes",
            "gauge",
            "Bytes not yet uploaded, in partitions that this broker leads.",
            sample.waiting_bytes,
        ),
        single(
            f"{name}read_bytes", "counter", "Bytes that clients read from tiered storage.", sample.read_bytes
        ),
        single(
            f"{name}cache_op_hit", "counter", "Tiered storage reads served from the cache.", sample.cache_hits
        ),
        single(
            f"{name}cache_op_miss",
            "counter",
            "Tiered storage reads that required a download.",
            sample.cache_misses,
        ),
        single(
            f"{name}cache_space_size_bytes",
            "gauge",
            "Size of the tiered storage read cache.",
            sample.cache_bytes,
        ),
    ]


def _tables(sources: MetricsSources) -> list[Family]:
    rows = Family(
        "redpanda_iceberg_translation_parquet_rows_added", "counter", "Rows written to the Iceberg table."
    )
    invalid = Family(
        "redpanda_iceberg_translation_invalid_records",
        "counter",
        "Records that could not be converted to rows of the Iceberg table.",
    )
    commits = Family(
        "redpanda_iceberg_translation_translations_finished", "counter", "Commits to the Iceberg table."
    )
    lag = Family(
        "redpanda_iceberg_pending_commit_lag", "gauge", "Offsets not yet committed to the Iceberg table."
    )
    for sample in sources.tables():
        labels = {"redpanda_namespace": "kafka", "redpanda_topic": sample.topic}
        rows.add(sample.rows, labels)
        invalid.add(sample.misfits, labels)
        commits.add(sample.commits, labels)
        lag.add(sample.lag, labels)
    return [rows, invalid, commits, lag]


def _process(sources: MetricsSources) -> list[Family]:
    shard = {"shard": "0"}
    return [
        single(
            "redpanda_application_uptime_seconds_total",
            "gauge",
            "Seconds since the broker started.",
            time.monotonic() - sources.started,
        ),
        single(
            "redpanda_application_build",
            "gauge",
            "Version and revision of the broker, as labels. Always 1.",
            1,
            {"redpanda_version": sources.version, "redpanda_revision": sources.revision},
        ),
        single(
            "redpanda_cpu_busy_seconds_total",
            "gauge",
            "CPU time used by the broker process.",
            cpu_seconds(),
            shard,
        ),
        single(
            "redpanda_scheduler_runtime_seconds_total",
            "counter",
            "CPU time of the event loop.",
            time.thread_time(),
            {"redpanda_scheduling_group": "main", **shard},
        ),
    ]


def _memory(sources: MetricsSources) -> list[Family]:
    resident = resident_bytes()
    free = max(sources.memory_limit_bytes - resident, 0)
    low_water_mark = max(sources.memory_limit_bytes - max(peak_resident_bytes(), resident), 0)
    return [
        single(f"redpanda_memory_{name}", "gauge", documentation, value, {"shard": "0"})
        for name, documentation, value in (
            ("allocated_memory", "Resident memory in bytes.", resident),
            ("free_memory", "Bytes left below the memory limit.", free),
            ("available_memory", "Same as free memory, because the broker has no reclaimable cache.", free),
            (
                "available_memory_low_water_mark",
                "Lowest available memory since the broker started.",
                low_water_mark,
            ),
        )
    ]


async def _cluster(sources: MetricsSources) -> list[Family]:
    cluster = await sources.cluster()
    if cluster is None:
        return []
    # As in Redpanda, one broker exports these, so that a dashboard can add up all brokers' series.
    totals = [
        single(f"redpanda_cluster_{name}", "gauge", f"{text} Only on the controller leader.", value)
        for name, text, value in (
            ("brokers", "Number of brokers in the cluster.", cluster.brokers),
            ("topics", "Number of topics in the cluster.", cluster.topics),
            ("partitions", "Number of partitions in the cluster.", cluster.partitions),
            ("unavailable_partitions", "Partitions without a leader.", cluster.unavailable_partitions),
        )
    ]
    return [
        *(totals if cluster.leads_controller and cluster.is_current else ()),
        single(
            "redpanda_cluster_view_current",
            "gauge",
            "0 if this broker is fenced, or cut off from the controller leader or the majority; otherwise 1.",
            int(cluster.is_current),
        ),
        single(
            "redpanda_cluster_partition_moving_to_node",
            "gauge",
            "Replicas moving to this broker.",
            cluster.moving_to_node,
        ),
        single(
            "redpanda_cluster_partition_moving_from_node",
            "gauge",
            "Replicas moving off this broker.",
            cluster.moving_from_node,
        ),
    ]


def _disk(sources: MetricsSources) -> list[Family]:
    disk = sources.disk()
    if disk is None:
        return []
    return [
        single("redpanda_storage_disk_total_bytes", "gauge", "Size of the data disk.", disk.total_bytes),
        single("redpanda_storage_disk_free_bytes", "gauge", "Free bytes of the data disk.", disk.free_bytes),
        single(
            "redpanda_storage_disk_free_space_alert",
            "gauge",
            "Disk space status: 0 is OK, 1 is low, 2 means that writes are rejected.",
            disk.alert,
        ),
    ]


def _loop_and_flush_latencies(sources: MetricsSources) -> list[Family]:
    delays = Family(
        "redpanda_loop_delay_seconds",
        "histogram",
        "Event loop lag, sampled ten times a second.",
    )
    delays.add_histogram(sources.loop_delays, {"shard": "0"})
    flush = sources.flush()
    if flush is None:
        return [delays]
    waits = Family(
        "redpanda_storage_flush_wait_seconds",
        "histogram",
        "Time that writes waited for their flush to start.",
    )
    times = Family("redpanda_storage_flush_seconds", "histogram", "Time to write and fsync one group commit.")
    waits.add_histogram(flush.waits, {})
    times.add_histogram(flush.times, {})
    return [delays, waits, times]


def _certificates(sources: MetricsSources) -> list[Family]:
    now = time.time()
    expiry = Family(
        "redpanda_tls_certificate_expires_at_timestamp_seconds",
        "gauge",
        "Expiry time of the certificate, in Unix seconds.",
    )
    truststore_expiry = Family(
        "redpanda_tls_truststore_expires_at_timestamp_seconds",
        "gauge",
        "Earliest expiry time of the trusted CA certificates, in Unix seconds.",
    )
    loaded = Family(
        "redpanda_tls_loaded_at_timestamp_seconds",
        "gauge",
        "Time when the certificate was loaded, in Unix seconds.",
    )
    valid = Family(
        "redpanda_tls_certificate_valid",
        "gauge",
        "1 if the certificate is within its validity period, otherwise 0.",
    )
    serial = Family(
        "redpanda_tls_certificate_serial", "gauge", "The last four bytes of the certificate's serial number."
    )
    for certificate in sources.certificates():
        labels = {"area": certificate.api, "detail": certificate.listener}
        expiry.add(certificate.not_after, labels)
        if certificate.ca_not_after is not None:
            truststore_expiry.add(certificate.ca_not_after, labels)
        loaded.add(certificate.loaded_at, labels)
        valid.add(int(certificate.not_before <= now < certificate.not_after), labels)
        serial.add(certificate.serial & 0xFFFF_FFFF, labels)
    return [expiry, truststore_expiry, loaded, valid, serial]


def _conditions(sources: MetricsSources) -> Family:
    family = Family(
        "redpanda_active_conditions", "gauge", "Problems that this broker has now; rpk doctor explains them."
    )
    for (kind, severity), count in sources.conditions().items():
        family.add(count, {"redpanda_kind": kind, "redpanda_severity": severity})
    return family


def _faults(sources: MetricsSources) -> list[Family]:
    family = Family(
        "redpanda_debug_injected_faults",
        "gauge",
        "Injected faults: isolated peers, blocked clients, or seconds of fsync delay.",
    )
    for fault, amount in sources.faults().items():
        family.add(amount, {"redpanda_fault": fault})
    return [family]


def _proxy(sources: MetricsSources) -> list[Family]:
    proxy = sources.proxy()
    return [] if proxy is None else _http("redpanda_rest_proxy", "HTTP Proxy", proxy)


def _http(prefix: str, name: str, sample: HttpSample) -> list[Family]:
    latency = Family(f"{prefix}_request_latency_seconds", "histogram", f"Latency of {name} requests.")
    latency.add_histogram(sample.latency, {})
    errors = Family(f"{prefix}_request_errors_total", "counter", f"{name} error responses, by status class.")
    for status in ("4xx", "5xx"):
        errors.add(sample.errors.get(status, 0), {"redpanda_status": status})
    return [
        latency,
        errors,
        single(
            f"{prefix}_inflight_requests_usage_ratio",
            "gauge",
            f"{name} requests in progress, as a fraction of the limit.",
            sample.requests_ratio,
        ),
        single(
            f"{prefix}_inflight_requests_memory_usage_ratio",
            "gauge",
            f"Memory used by {name} requests, as a fraction of the limit.",
            sample.memory_ratio,
        ),
    ]


async def _registry(sources: MetricsSources) -> list[Family]:
    registry = sources.registry()
    if registry is None:
        return []
    subjects = Family(
        "redpanda_schema_registry_cache_subject_count", "gauge", "Subjects loaded on this broker."
    )
    versions = Family(
        "redpanda_schema_registry_cache_subject_version_count", "gauge", "Number of versions of the subject."
    )
    live = sum(1 for count, _ in registry.subjects.values() if count)
    subjects.add(live, {"deleted": "false"})
    subjects.add(len(registry.subjects) - live, {"deleted": "true"})
    async for name in paced(() if sources.aggregate() else registry.subjects, ITEMS_PER_SLICE):
        for deleted, count in zip(("false", "true"), registry.subjects[name], strict=True):
            versions.add(count, {"deleted": deleted, "subject": name})
    return [
        *_http("redpanda_schema_registry", "Schema Registry", registry.requests),
        single(
            "redpanda_schema_registry_cache_schema_count",
            "gauge",
            "Schemas loaded on this broker.",
            registry.schemas,
        ),
        single(
            "redpanda_schema_registry_cache_schema_memory_bytes",
            "gauge",
            "Size of the schemas loaded on this broker.",
            registry.schema_bytes,
        ),
        subjects,
        versions,
    ]


def _quotas(sources: MetricsSources) -> Family:
    family = Family(
        "redpanda_kafka_quotas_client_quota_throttle_time",
        "histogram",
        "Delay imposed by client quotas, in seconds, including zero delays.",
    )
    for sample in sources.quotas():
        labels = {"redpanda_quota_rule": sample.rule, "redpanda_quota_type": sample.kind}
        family.add_histogram(sample.delays, labels)
    return family


async def _topics(sources: MetricsSources) -> list[Family]:
    partitions = Family("redpanda_kafka_partitions", "gauge", "Number of partitions of the topic.")
    replicas = Family("redpanda_kafka_replicas", "gauge", "Replication factor of the topic.")
    changes = Family(
        "redpanda_raft_leadership_changes",
        "counter",
        "Leader elections that this broker won in the topic's partitions.",
    )
    async for sample in paced(sources.topics(), ITEMS_PER_SLICE):
        labels = {"redpanda_namespace": sample.namespace, "redpanda_topic": sample.topic}
        partitions.add(sample.partitions, labels)
        replicas.add(sample.replication_factor, labels)
        changes.add(sample.leadership_changes, labels)
    return [partitions, replicas, changes]


async def _partitions(sources: MetricsSources) -> list[Family]:
    offset = Family("redpanda_kafka_max_offset", "gauge", "High watermark of a partition.")
    replicas = Family(
        "redpanda_kafka_under_replicated_replicas",
        "gauge",
        "Replicas that are offline or lag behind their leader.",
    )
    produced = Family("redpanda_kafka_records_produced_total", "counter", "Records produced.")
    fetched = Family("redpanda_kafka_records_fetched_total", "counter", "Records fetched.")
    traffic = Family("redpanda_kafka_request_bytes_total", "counter", "Bytes produced and consumed.")
    hanging = Family(
        "redpanda_kafka_hanging_transactions",
        "gauge",
        "Transactions open for longer than the maximum timeout, in partitions that this broker leads.",
    )

    def add_summable(values: Sequence[int], labels: Labels) -> None:
        produced.add(values[0], labels)
        fetched.add(values[1], labels)
        traffic.add(values[2], {**labels, "redpanda_request": "produce"})
        traffic.add(values[3], {**labels, "redpanda_request": "consume"})
        traffic.add(values[4], {**labels, "redpanda_request": "follower_consume"})
        replicas.add(values[5], labels)

    aggregate = sources.aggregate()
    hanging_count = 0
    sums: dict[tuple[str, str], list[int]] = defaultdict(lambda: [0] * 6)
    async for sample in paced(sources.partitions(), ITEMS_PER_SLICE):
        hanging_count += sample.hanging
        counters = sample.counters
        values = (
            counters.produced_records,
            counters.fetched_records,
            counters.produced_bytes,
            counters.fetched_bytes,
            counters.fetched_from_follower_bytes,
            sample.behind,
        )
        if aggregate:
            entry = sums[sample.namespace, sample.topic]
            for column, value in enumerate(values):
                entry[column] += value
            continue
        labels = {
            "redpanda_namespace": sample.namespace,
            "redpanda_topic": sample.topic,
            "redpanda_partition": str(sample.partition),
        }
        offset.add(sample.high_watermark, labels)
        add_summable(values, labels)
    hanging.add(hanging_count)
    async for (namespace, topic), entry in paced(sums.items(), ITEMS_PER_SLICE):
        add_summable(entry, {"redpanda_namespace": namespace, "redpanda_topic": topic})
    return [offset, replicas, hanging, produced, fetched, traffic]


async def _groups(sources: MetricsSources) -> list[Family]:
    enabled = sources.group_metrics()
    committed = Family(
        "redpanda_kafka_consumer_group_committed_offset", "gauge", "Committed offset of the group."
    )
    consumers = Family("redpanda_kafka_consumer_group_consumers", "gauge", "Number of members of the group.")
    topics = Family(
        "redpanda_kafka_consumer_group_topics", "gauge", "Topics with offsets committed by the group."
    )
    lag_max = Family("redpanda_kafka_consumer_group_lag_max", "gauge", "Maximum partition lag of the group.")
    lag_sum = Family("redpanda_kafka_consumer_group_lag_sum", "gauge", "Total lag of the group.")
    pacer = Pacer(OFFSETS_PER_SLICE)
    for sample in sources.groups() if enabled else ():
        group = {"redpanda_group": sample.group}
        if "group" in enabled:
            consumers.add(sample.members, group)
            topics.add(len({topic for topic, _ in sample.offsets}), group)
        await pacer.spend(GROUP_COST + len(sample.offsets) + len(sample.lags))
        if "partition" in enabled and committed.is_full:
            committed.omitted_series += len(sample.offsets)
        elif "partition" in enabled:
            for (topic, partition), offset in sample.offsets.items():
                labels = {**group, "redpanda_topic": topic, "redpanda_partition": str(partition)}
                committed.add(offset, labels)
                await pacer.spend()
        if "consumer_lag" in enabled and sample.is_lag_known:
            lag_max.add(max(sample.lags.values(), default=0), group)
            lag_sum.add(sum(sample.lags.values()), group)
    return [committed, consumers, topics, lag_max, lag_sum]
