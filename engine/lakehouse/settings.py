"""Catalog and bucket settings from the `iceberg_*` and `cloud_storage_*` properties, sent to the worker as JSON."""

from dataclasses import dataclass, field

from engine.objectstore.store import StoreSettings

DEAD_LETTER_SUFFIX = "~dlq"
HOURLY, UNPARTITIONED = "(hour(redpanda.timestamp))", "()"
NAMESPACE = "redpanda"
"""The catalog namespace of all tables."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SigV4:
    """Settings for signing requests to a catalog on AWS."""

    service: str
    region: str | None
    credentials_source: str = "config_file"
    access_key: str | None = None
    secret_key: str | None = field(default=None, repr=False)


@dataclass(frozen=True, slots=True, kw_only=True)
class RestCatalog:
    """Settings for an external Iceberg REST catalog."""

    endpoint: str
    prefix: str | None = None
    warehouse: str | None = None
    token: str | None = field(default=None, repr=False)
    client_id: str | None = None
    client_secret: str | None = field(default=None, repr=False)
    authentication_mode: str | None = None
    """If None, the mode is oauth2 when there is a client secret, bearer when there is a token, and otherwise none."""
    oauth2_server_uri: str | None = None
    oauth2_scope: str = "PRINCIPAL_ROLE:ALL"
    sigv4: SigV4 | None = None
    trust: str | None = field(default=None, repr=False)
    """CA certificates as PEM; takes precedence over `trust_file`."""
    trust_file: str | None = None
    timeout_s: float = 30.0
    """For connecting, and for each wait for a response."""
    base_location: str | None = None
    """URI below which new tables are placed."""


@dataclass(frozen=True, slots=True, kw_only=True)
class TableSettings:
    """The settings of a worker process, which is restarted when they change."""

    store: StoreSettings
    base_location: str
    """Key prefix of the tables in the bucket."""
    rest: RestCatalog | None = None
    """The REST catalog, or None for the file catalog in the bucket."""
    default_spec: str = HOURLY
    dead_letter_suffix: str = DEAD_LETTER_SUFFIX
    dot_replacement: str = "."

    def table_name(self, name: str) -> str:
        """Return the name for a new table. `name` is a topic's, with `DEAD_LETTER_SUFFIX` for its dead letters."""
        return name.replace(".", self.dot_replacement).replace(DEAD_LETTER_SUFFIX, self.dead_letter_suffix)
