"""Starts writing Iceberg tables once the cluster enables them. The writer's modules are imported only then."""

from typing import TYPE_CHECKING

from engine.lakehouse.settings import HOURLY, UNPARTITIONED

if TYPE_CHECKING:
    from collections.abc import Iterable

    from engine.client.client import Client
    from engine.config.cluster_config import ClusterConfig
    from engine.controller.runtime import Controller
    from engine.lakehouse.table_offsets import TableOffsetsPoller
    from engine.lakehouse.topic_tables import TablesConfig, TopicTables
    from engine.metrics.sources import TableSample
    from engine.partition.manager import PartitionManager
    from engine.registry.store import Store
    from engine.rpc.messages import TableInvalidRecords
    from engine.rpc.network import RpcNetwork
    from engine.storage.storage import Storage

ENABLED = "iceberg_enabled"


class Tables:
    """The entry point of Iceberg tables on one shard."""

    def __init__(
        self,
        *,
        config: ClusterConfig,
        storage: Storage,
        controller: Controller,
        partitions: PartitionManager,
        network: RpcNetwork,
        client: Client,
        schemas: Store,
        shard_count: int,
    ) -> None:
        self._config = config
        self._controller = controller
        self._partitions = partitions
        self._network = network
        self._client = client
        self._schemas = schemas
        self._shard_count = shard_count
        self._tables: TopicTables | None = None
        self._offsets: TableOffsetsPoller | None = None
        self._storage = storage

    def start(self) -> None:
        """Start now, or as soon as `iceberg_enabled` is set."""
        self._controller.on_cluster_config.append(lambda _overrides, _version: self._start_if_enabled())
        self._start_if_enabled()

    def _start_if_enabled(self) -> None:
        if self._tables is None and self._config.boolean(ENABLED):
            from engine.lakehouse.table_offsets import TableOffsetsPoller
            from engine.lakehouse.topic_tables import TopicTables

            self._tables = TopicTables(
                controller=self._controller,
                partitions=self._partitions,
                network=self._network,
                client=self._client,
                schemas=self._schemas,
                tables_config=lambda: tables_config(self._config),
                shard_count=self._shard_count,
            )
            self._tables.start()
            self._offsets = TableOffsetsPoller(
                self._controller,
                self._network,
                self._tables.offsets,
                self._storage.removal.set_table_offsets,
            )
            self._offsets.start()

    def samples(self) -> Iterable[TableSample]:
        return () if self._tables is None else self._tables.samples()

    def faults(self) -> Iterable[tuple[str, str]]:
        """Return topics that this broker cannot write to their tables, and why."""
        return () if self._tables is None else self._tables.faults()

    def invalid_records(self) -> Iterable[TableInvalidRecords]:
        """Return the topics with recent invalid records."""
        return () if self._tables is None else self._tables.invalid_records()

    async def close(self) -> None:
        if self._offsets is not None:
            await self._offsets.close()
        tables, self._tables = self._tables, None
        if tables is not None:
            await tables.close()


def tables_config(config: ClusterConfig) -> TablesConfig | None:
    """Return the table settings and commit interval, or None if tables are disabled."""
    from engine.lakehouse.settings import RestCatalog, SigV4, TableSettings
    from engine.lakehouse.topic_tables import TablesConfig
    from engine.objectstore.settings import store_settings

    store = store_settings(config)
    if store is None or not config.boolean(ENABLED):
        return None

    def text(name: str) -> str | None:
        value = config.get(name)
        return None if value is None else str(value)

    rest = None
    if config.get("iceberg_catalog_type") == "rest":
        mode = text("iceberg_rest_catalog_authentication_mode")
        keys = text("iceberg_rest_catalog_aws_access_key"), text("iceberg_rest_catalog_aws_secret_key")
        sigv4 = SigV4(
            service=str(config.get("iceberg_rest_catalog_aws_service_name")),
            region=text("iceberg_rest_catalog_aws_region") or store.region,
            credentials_source=text("iceberg_rest_catalog_credentials_source")
            or ("config_file" if any(keys) else store.credentials_source),
            access_key=keys[0] if any(keys) else store.access_key,
            secret_key=keys[1] if any(keys) else store.secret_key,
        )
        rest = RestCatalog(
            endpoint=text("iceberg_rest_catalog_endpoint") or "",
            prefix=text("iceberg_rest_catalog_prefix"),
            warehouse=text("iceberg_rest_catalog_warehouse"),
            token=text("iceberg_rest_catalog_token"),
            client_id=text("iceberg_rest_catalog_client_id"),
            client_secret=text("iceberg_rest_catalog_client_secret"),
            authentication_mode=mode,
            oauth2_server_uri=text("iceberg_rest_catalog_oauth2_server_uri"),
            oauth2_scope=str(config.get("iceberg_rest_catalog_oauth2_scope")),
            sigv4=sigv4 if mode == "aws_sigv4" else None,
            trust=text("iceberg_rest_catalog_trust"),
            trust_file=text("iceberg_rest_catalog_trust_file"),
            timeout_s=config.integer("iceberg_rest_catalog_request_timeout_ms") / 1000,
            base_location=text("iceberg_rest_catalog_base_location"),
        )
    spec = str(config.get("iceberg_default_partition_spec"))
    if spec == HOURLY and rest is not None and rest.sigv4 is not None and rest.sigv4.service == "glue":
        spec = UNPARTITIONED  # Glue rejects partitions on nested fields
    settings = TableSettings(
        store=store,
        base_location=str(config.get("iceberg_catalog_base_location")),
        rest=rest,
        default_spec=spec,
        dead_letter_suffix=str(config.get("iceberg_dlq_table_suffix")),
        dot_replacement=text("iceberg_topic_name_dot_replacement") or ".",
    )
    return TablesConfig(settings, config.integer("iceberg_catalog_commit_interval_ms") / 1000)
