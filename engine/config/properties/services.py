"""Properties of Iceberg tables and of data transforms."""

import re
from dataclasses import replace
from importlib.util import find_spec

from engine.config.extras import how_to_install
from engine.config.properties.make import (
    GIBIBYTE,
    KIBIBYTE,
    MEBIBYTE,
    integer_property,
    off,
    on,
    only,
    string_property,
)
from engine.config.property import PropertyValue
from engine.config.url_credentials import mask_url
from engine.model.topic_properties import PARTITION_SPEC_PATTERN


def missing_package() -> str | None:
    """Return an error message if a package needed for Iceberg tables is not installed, or None."""
    for name in ("pyiceberg", "pyarrow", "obstore"):
        if find_spec(name) is None:
            return f"Iceberg tables need the package {name} on every broker: {how_to_install('iceberg')}"
    return None


def _require_packages(value: PropertyValue) -> str | None:
    return missing_package() if value is True else None


def _reject_bare_host(value: PropertyValue) -> str | None:
    if str(value).startswith(("http://", "https://")):
        return None
    shown = mask_url(str(value))
    return f"must be a URL, such as http://{shown} or https://{shown}"


def _reject_bare_path(value: PropertyValue) -> str | None:
    return None if "://" in str(value) else "must be a full URI, such as s3://BUCKET/PATH"


def _table_name_part(value: object) -> str | None:
    is_valid = value is None or re.fullmatch(r"[\w~-]{1,32}", str(value), re.ASCII)
    return None if is_valid else "expected 1 to 32 letters, digits, _, - or ~"


ICEBERG = (
    off(
        "iceberg_enabled",
        "Whether to enable Iceberg tables. Each topic opts in with redpanda.iceberg.mode. Requires"
        " cloud_storage_enabled.",
        refuse=_require_packages,
    ),
    string_property(
        "iceberg_catalog_type",
        "object_storage",
        "The Iceberg catalog: metadata files in the bucket (object_storage) or a REST catalog (rest).",
        allowed=("object_storage", "rest"),
    ),
    string_property(
        "iceberg_catalog_base_location",
        "redpanda-iceberg-catalog",
        "The path prefix of Iceberg tables in the bucket.",
    ),
    string_property(
        "iceberg_rest_catalog_endpoint",
        None,
        "The URL of the Iceberg REST catalog.",
        refuse=_reject_bare_host,
    ),
    string_property(
        "iceberg_rest_catalog_prefix", None, "The prefix in the request paths of the REST catalog."
    ),
    string_property(
        "iceberg_default_partition_spec",
        "(hour(redpanda.timestamp))",
        "The partition spec for topics without redpanda.iceberg.partition.spec. With AWS Glue, the default means ().",
        refuse=lambda value: (
            None
            if re.fullmatch(PARTITION_SPEC_PATTERN, str(value))
            else "expected a list such as (day(redpanda.timestamp)), or ()"
        ),
    ),
    string_property(
        "iceberg_dlq_table_suffix",
        "~dlq",
        "The suffix in the names of new dead-letter tables.",
        refuse=_table_name_part,
    ),
    string_property(
        "iceberg_topic_name_dot_replacement",
        None,
        "The text that replaces a topic's dots in the name of a new table.",
        refuse=_table_name_part,
    ),
    string_property("iceberg_rest_catalog_warehouse", None, "The warehouse to use in the REST catalog."),
    string_property(
        "iceberg_rest_catalog_token", None, "The bearer token for the REST catalog.", secret=True
    ),
    string_property("iceberg_rest_catalog_client_id", None, "The OAuth client ID for the REST catalog."),
    string_property(
        "iceberg_rest_catalog_client_secret",
        None,
        "The OAuth client secret for the REST catalog.",
        secret=True,
    ),
    string_property(
        "iceberg_rest_catalog_authentication_mode",
        None,
        "How brokers authenticate to the REST catalog. If null: oauth2 if a client secret is set,"
        " otherwise bearer if a token is set, otherwise none.",
        allowed=("none", "bearer", "oauth2", "aws_sigv4"),
    ),
    string_property(
        "iceberg_rest_catalog_oauth2_server_uri",
        None,
        "The URL of the OAuth token endpoint. If null, the catalog's own token endpoint is used.",
        refuse=_reject_bare_host,
    ),
    string_property(
        "iceberg_rest_catalog_oauth2_scope", "PRINCIPAL_ROLE:ALL", "The scope to request for the OAuth token."
    ),
    string_property(
        "iceberg_rest_catalog_aws_service_name", "glue", "The AWS service name for SigV4 signatures."
    ),
    string_property(
        "iceberg_rest_catalog_aws_region",
        None,
        "The AWS region for SigV4 signatures. If null, cloud_storage_region is used.",
    ),
    string_property(
        "iceberg_rest_catalog_aws_access_key",
        None,
        "The access key for SigV4 signatures. If null, the bucket's access key is used.",
    ),
    string_property(
        "iceberg_rest_catalog_aws_secret_key",
        None,
        "The secret key for SigV4 signatures. If null, the bucket's secret key is used.",
        secret=True,
    ),
    replace(
        string_property(
            "iceberg_rest_catalog_credentials_source",
            None,
            "The source of the SigV4 credentials. If null: the catalog's keys if they are set, otherwise"
            " cloud_storage_credentials_source.",
            allowed=("config_file", "aws_instance_metadata", "sts"),
        ),
        aliases=("iceberg_rest_catalog_aws_credentials_source",),
    ),
    string_property(
        "iceberg_rest_catalog_trust_file",
        None,
        "The path, on every broker, of the CA certificates that verify the REST catalog and its token"
        " endpoint.",
    ),
    string_property(
        "iceberg_rest_catalog_trust",
        None,
        "The CA certificates for the REST catalog, in PEM format. Takes precedence over"
        " iceberg_rest_catalog_trust_file.",
        secret=True,
    ),
    *(
        string_property(
            name,
            None,
            "The certificate revocation list for the REST catalog. Not supported: only null is accepted.",
            refuse=only(None, needs="a certificate revocation list for the REST catalog"),
        )
        for name in ("iceberg_rest_catalog_crl", "iceberg_rest_catalog_crl_file")
    ),
    string_property(
        "iceberg_rest_catalog_base_location",
        None,
        "The base URI of new tables, for catalogs that do not assign a location.",
        refuse=_reject_bare_path,
    ),
    integer_property(
        "iceberg_rest_catalog_request_timeout_ms",
        30_000,
        "The timeout for connecting to the REST catalog, and for each response.",
        minimum=1,
        maximum=600_000,
        units="milliseconds",
    ),
    integer_property(
        "iceberg_catalog_commit_interval_ms",
        60_000,
        "The interval between commits to an Iceberg table.",
        minimum=10,
        units="milliseconds",
    ),
    on(
        "iceberg_delete",
        "Whether deleting a topic drops its Iceberg table. The default for the topic config"
        " redpanda.iceberg.delete.",
    ),
)

TRANSFORMS = (
    on("data_transforms_enabled", "Whether data transforms can be deployed and run."),
    integer_property(
        "data_transforms_commit_interval_ms",
        3000,
        "The interval at which transforms commit their offsets. After a leader change, records after"
        " the last commit are processed again.",
        minimum=1,
        units="milliseconds",
    ),
    integer_property(
        "data_transforms_per_core_memory_reservation",
        GIBIBYTE,
        "The memory reserved for transforms on each broker. Divided by"
        " data_transforms_per_function_memory_limit, it gives the maximum number of transforms.",
        minimum=MEBIBYTE,
        units="bytes",
    ),
    integer_property(
        "data_transforms_per_function_memory_limit",
        64 * MEBIBYTE,
        "The maximum memory for the code and data of one transform. Takes effect when the transform's"
        " process starts.",
        minimum=64 * KIBIBYTE,
        units="bytes",
    ),
    integer_property(
        "data_transforms_runtime_limit_ms",
        3000,
        "The maximum time for a transform to process one record or to load its code. Takes effect when"
        " the transform's process starts.",
        minimum=1,
        units="milliseconds",
    ),
    integer_property(
        "data_transforms_binary_max_size",
        10 * MEBIBYTE,
        "The maximum size of a transform's code.",
        minimum=1,
        maximum=GIBIBYTE,
        units="bytes",
    ),
    integer_property(
        "data_transforms_logging_buffer_capacity_bytes",
        500 * KIBIBYTE,
        "The size of the buffer for transform logs. Lines are dropped when it is full.",
        minimum=KIBIBYTE,
        units="bytes",
    ),
    integer_property(
        "data_transforms_logging_flush_interval_ms",
        500,
        "The interval at which buffered transform logs are written.",
        minimum=1,
        units="milliseconds",
    ),
    integer_property(
        "data_transforms_logging_line_max_bytes",
        KIBIBYTE,
        "The maximum length of a transform's log line. Longer lines are truncated.",
        minimum=1,
        units="bytes",
    ),
    integer_property(
        "data_transforms_read_buffer_memory_percentage",
        45,
        "The percentage of the transform memory reservation that buffers input records.",
        minimum=1,
        maximum=99,
        units="percent",
    ),
    integer_property(
        "data_transforms_write_buffer_memory_percentage",
        45,
        "The percentage of the transform memory reservation that buffers output records.",
        minimum=1,
        maximum=99,
        units="percent",
    ),
)

PROPERTIES = ICEBERG + TRANSFORMS
