"""Properties of object storage."""

import re
from collections.abc import Callable
from importlib.util import find_spec

from engine.config.extras import how_to_install
from engine.config.properties.make import (
    DAY_MS,
    MEBIBYTE,
    integer_property,
    off,
    on,
    only,
    string_property,
    without_effect,
)
from engine.config.property import PropertyValue
from engine.config.url_credentials import mask_setting, mask_url

_ADDRESS = re.compile(r"(?:(https?)://)?(\[[\da-fA-F:.]+\]|[\w.-]+)(?::(\d+))?(/\S*)?")
"""A host name with optional scheme, port and path, as users often enter it."""


def _require_package(value: PropertyValue) -> str | None:
    if value is True and find_spec("obstore") is None:
        return f"object storage needs the package obstore on every broker: {how_to_install('tiered')}"
    return None


def _validate_bucket_name(value: PropertyValue) -> str | None:
    """Reject common mistakes in a bucket name, such as a URL, a relative path or a key prefix."""
    text = mask_setting(str(value))
    _, colon, rest = text.partition("://")
    if text.startswith((".", "~", "file:")) and not text.startswith("file:///"):
        return f"{text} is not a bucket name; for a directory, use an absolute URL such as file:///mnt/bucket"
    if colon and not text.startswith("file:"):
        return f"specify only the bucket name: {rest.partition('/')[0]}"
    if text.startswith(("/", "file:", "arn:")):
        return None
    name, slash, below = text.partition("/")
    if slash and below:
        return f"a path within a bucket is not supported; specify only the bucket name: {name}"
    return "a bucket name cannot contain whitespace" if re.search(r"\s", text) else None


def _reject_line_breaks(value: PropertyValue) -> str | None:
    return None if str(value).isprintable() else "contains a non-printable character, such as a line break"


def _host_name_validator(port: str) -> Callable[[PropertyValue], str | None]:
    """Return a validator that accepts only a bare host name. `port` names the property that holds the port."""

    def refuse(value: PropertyValue) -> str | None:
        match = _ADDRESS.fullmatch(str(value))
        if match is None:
            return f"{mask_url(str(value))[:200]!r} is not a valid host name"
        scheme, host, number, path = match.groups()
        if not (scheme or number or path):
            return None
        others = [f"{port}={number}"] if number else []
        if scheme:
            others.append(f"cloud_storage_disable_tls={str(scheme == 'http').lower()}")
        return f"specify only the host name: {host}" + (
            f"; also set {' and '.join(others)}" if others else ""
        )

    return refuse


BUCKET = (
    off(
        "cloud_storage_enabled",
        "Whether to enable object storage, which tiered storage, cloud topics and Iceberg tables require.",
        refuse=_require_package,
    ),
    string_property(
        "cloud_storage_bucket",
        None,
        "The name of the bucket, or file:///PATH for a directory that all brokers share.",
        refuse=_validate_bucket_name,
    ),
    string_property("cloud_storage_region", None, "The region of the bucket.", refuse=_reject_line_breaks),
    string_property(
        "cloud_storage_access_key", None, "The access key for the bucket.", refuse=_reject_line_breaks
    ),
    string_property(
        "cloud_storage_secret_key",
        None,
        "The secret key for the bucket.",
        secret=True,
        refuse=_reject_line_breaks,
    ),
    string_property(
        "cloud_storage_api_endpoint",
        None,
        "The host name of the object store or, on Azure, of the Blob service. If null, the standard AWS"
        " or Azure endpoint is used.",
        refuse=_host_name_validator("cloud_storage_api_endpoint_port"),
    ),
    integer_property(
        "cloud_storage_api_endpoint_port", 443, "The port of the object store.", minimum=1, maximum=65_535
    ),
    off("cloud_storage_disable_tls", "Whether to connect to the object store over plain HTTP."),
    string_property(
        "cloud_storage_trust_file",
        None,
        "The path, on every broker, of the CA certificates that verify the object store.",
    ),
    string_property(
        "cloud_storage_crl_file",
        None,
        "The certificate revocation list for the object store. Not supported: only null is accepted.",
        refuse=only(None, needs="a certificate revocation list for the object store"),
    ),
    string_property(
        "cloud_storage_url_style",
        None,
        "The addressing style of bucket URLs. If null, path is used with a custom endpoint and"
        " virtual_host otherwise.",
        allowed=("virtual_host", "path"),
    ),
    string_property(
        "cloud_storage_credentials_source",
        "config_file",
        "The source of the object store credentials. The GCP and Azure sources are not supported.",
        allowed=(
            "config_file",
            "aws_instance_metadata",
            "sts",
            "gcp_instance_metadata",
            "azure_aks_oidc_federation",
            "azure_vm_instance_metadata",
        ),
        refuse=only(
            "config_file",
            "aws_instance_metadata",
            "sts",
            needs="this credentials source",
        ),
    ),
    string_property(
        "cloud_storage_azure_storage_account",
        None,
        "The Azure storage account. If set, the cluster uses a container in Azure Blob Storage as its"
        " bucket.",
    ),
    string_property("cloud_storage_azure_container", None, "The name of the Azure container."),
    string_property(
        "cloud_storage_azure_shared_key", None, "The shared key of the Azure storage account.", secret=True
    ),
    string_property(
        "cloud_storage_azure_adls_endpoint",
        None,
        "The host name of the Azure Data Lake Storage service, which brokers do not use. A host that is"
        " not a Data Lake endpoint is used as the Blob service.",
        refuse=_host_name_validator("cloud_storage_azure_adls_port"),
    ),
    integer_property(
        "cloud_storage_azure_adls_port",
        None,
        "The port of cloud_storage_azure_adls_endpoint. If null, cloud_storage_api_endpoint_port is used.",
        minimum=1,
        maximum=65_535,
    ),
    off(
        "cloud_storage_enable_scrubbing",
        "Whether to scrub the bucket daily, which deletes objects that no manifest references and"
        " reports missing objects.",
    ),
    off(
        "cloud_storage_enable_remote_read",
        "Whether new topics default to redpanda.remote.read=true.",
    ),
    off(
        "cloud_storage_enable_remote_write",
        "Whether new topics default to redpanda.remote.write=true.",
    ),
    integer_property(
        "cloud_storage_max_connections",
        20,
        "The maximum number of connections to the object store from each shard.",
        minimum=1,
    ),
    integer_property(
        "cloud_storage_segment_max_upload_interval_sec",
        3600,
        "The maximum time that records wait to be uploaded to tiered storage.",
        nullable=True,
        minimum=1,
        units="seconds",
    ),
    integer_property(
        "cloud_storage_manifest_max_upload_interval_sec",
        60,
        "The maximum time that a changed partition manifest waits to be uploaded.",
        nullable=True,
        minimum=1,
        units="seconds",
    ),
    integer_property(
        "cloud_storage_segment_upload_timeout_ms",
        30_000,
        "The timeout for uploading one 8 MiB part of a segment.",
        minimum=1,
        units="milliseconds",
    ),
    integer_property(
        "cloud_storage_manifest_upload_timeout_ms",
        10_000,
        "The timeout for uploading a manifest.",
        minimum=1,
        units="milliseconds",
    ),
    on(
        "cloud_storage_enable_segment_merging",
        "Whether to merge small adjacent segments in tiered storage. Only records that are still on the"
        " leader's disk are merged.",
    ),
    on(
        "cloud_storage_enable_compacted_topic_reupload",
        "Whether to upload segments again after compaction has reduced their size by at least a quarter.",
    ),
    integer_property(
        "cloud_storage_segment_size_target",
        None,
        "The maximum size of a merged segment in tiered storage. If null, the topic's segment.bytes is used.",
        nullable=True,
        minimum=1,
        units="bytes",
    ),
    integer_property(
        "cloud_storage_segment_size_min",
        None,
        "The size at which a segment in tiered storage is no longer merged. If null, half of the target"
        " size is used.",
        nullable=True,
        minimum=1,
        units="bytes",
    ),
    integer_property(
        "cloud_storage_topic_purge_grace_period_ms",
        30_000,
        "The delay before the objects of a deleted topic are removed from the bucket.",
        units="milliseconds",
    ),
    integer_property(
        "cloud_storage_housekeeping_interval_ms",
        300_000,
        "The interval at which retention is applied to tiered storage.",
        minimum=1,
        units="milliseconds",
    ),
)

CACHE = (
    integer_property(
        "cloud_storage_cache_size",
        0,
        "The maximum size of a host's tiered storage read cache, capped by cloud_storage_cache_size_percent."
        " If 0, only the percentage applies.",
        units="bytes",
    ),
    integer_property(
        "cloud_storage_cache_size_percent",
        20,
        "The maximum size of the tiered storage read cache as a percentage of the disk. The cache"
        " shrinks when logs need the space.",
        minimum=0,
        maximum=100,
        units="percent",
    ),
    integer_property(
        "cloud_storage_cache_max_objects",
        100_000,
        "The maximum number of files in a host's tiered storage read cache.",
        minimum=1,
    ),
    integer_property(
        "cloud_storage_cache_chunk_size",
        16 * MEBIBYTE,
        "The size of the chunks in which segments are downloaded and cached. Values below 1 MiB are"
        " raised to 1 MiB.",
        minimum=1,
        units="bytes",
        restart=True,
    ),
)

CLOUD_TOPICS = (
    integer_property(
        "cloud_topics_produce_upload_interval",
        250,
        "The maximum time for which records of cloud topics (redpanda.storage.mode=cloud) are batched"
        " before an upload.",
        minimum=1,
        maximum=10_000,
        units="milliseconds",
    ),
    integer_property(
        "cloud_topics_produce_batching_size_threshold",
        4 * MEBIBYTE,
        "The size of batched cloud topic records that triggers an upload.",
        minimum=1,
        maximum=32 * MEBIBYTE,
        units="bytes",
    ),
    integer_property(
        "cloud_topics_produce_cardinality_threshold",
        1000,
        "The number of partitions with batched cloud topic records that triggers an upload.",
        minimum=1,
    ),
    integer_property(
        "cloud_topics_reconciliation_max_interval",
        60_000,
        "The maximum time before the records of a cloud topic are moved from shared objects to"
        " per-partition segments.",
        minimum=1,
        units="milliseconds",
    ),
    integer_property(
        "cloud_topics_short_term_gc_minimum_object_age",
        3_600_000,
        "The minimum age at which an unreferenced shared object of cloud topics is deleted.",
        minimum=4_000,
        units="milliseconds",
    ),
    *without_effect(
        "cloud topics are available whenever object storage is enabled",
        off("cloud_topics_enabled", "Whether to allow cloud topics (redpanda.storage.mode=cloud)."),
    ),
)

REPLICAS = (
    integer_property(
        "cloud_storage_readreplica_manifest_sync_timeout_ms",
        30_000,
        "The interval at which a read replica checks its bucket for new records.",
        minimum=1,
        units="milliseconds",
    ),
)

LOCAL = (
    integer_property(
        "retention_local_target_ms_default",
        DAY_MS,
        "The time for which tiered topics retain records on local disk. The default for the topic"
        " config retention.local.target.ms.",
        nullable=True,
        units="milliseconds",
    ),
    integer_property(
        "retention_local_target_bytes_default",
        None,
        "The size that each partition of a tiered topic retains on local disk. The default for the"
        " topic config retention.local.target.bytes.",
        units="bytes",
    ),
    *without_effect(
        "local data is always trimmed to its target",
        off(
            "retention_local_strict",
            "Whether to trim local data to its retention target regardless of free disk space.",
        ),
    ),
    *without_effect(
        "a new replica always copies the whole local log",
        integer_property(
            "initial_retention_local_target_ms_default",
            None,
            "The default for the topic config initial.retention.local.target.ms.",
            units="milliseconds",
        ),
        integer_property(
            "initial_retention_local_target_bytes_default",
            None,
            "The default for the topic config initial.retention.local.target.bytes.",
            units="bytes",
        ),
    ),
)

TIERED = (
    *without_effect(
        "housekeeping does not wait for idle time",
        integer_property(
            "cloud_storage_idle_timeout_ms",
            10_000,
            "The idle time before tiered storage housekeeping starts.",
            minimum=1,
            units="milliseconds",
        ),
    ),
    on(
        "enable_cluster_metadata_upload_loop",
        "Whether to back up the cluster metadata to the bucket, for cluster restore.",
    ),
    integer_property(
        "cloud_storage_cluster_metadata_upload_interval_ms",
        3_600_000,
        "The interval at which the backup of the cluster metadata is refreshed. Changed metadata and"
        " group offsets are uploaded every 10 seconds, or at this interval if it is shorter.",
        minimum=1,
        units="milliseconds",
    ),
    *without_effect(
        "true is rejected; use rpk cluster storage restore start to restore a cluster",
        off(
            "cloud_storage_attempt_cluster_restore_on_bootstrap",
            "Whether to restore the cluster from the bucket at its first start.",
            restart=True,
        ),
    ),
    *without_effect(
        "recovery always validates the topic's latest manifests",
        string_property(
            "cloud_storage_recovery_topic_validation_mode",
            "check_manifest_existence",
            "How thoroughly topic recovery validates manifests.",
        ),
    ),
)

PROPERTIES = BUCKET + CACHE + CLOUD_TOPICS + REPLICAS + LOCAL + TIERED
