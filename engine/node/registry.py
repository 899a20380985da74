"""Creates a shard's Schema Registry and connects it to the HTTP server and to schema id validation."""

from collections.abc import Callable
from functools import cached_property, partial
from typing import TYPE_CHECKING

from engine.client.client import Client
from engine.controller.runtime import Controller
from engine.http.audited import RequestAudit
from engine.http.server import HttpServer
from engine.http.traffic import counted
from engine.kafka.admission import AdmissionHook
from engine.kafka.context import Services
from engine.kafka.schema_ids import SchemaIdValidator
from engine.metrics.http import HttpMetrics
from engine.metrics.sources import HttpSample, SchemasSample
from engine.model.topic_config import schema_context
from engine.model.topic_name import SCHEMAS
from engine.node.http_auth import RegistryAuth
from engine.node.http_forwarding import REGISTRY, HttpForwarder
from engine.node.http_listeners import REGISTRY_CONNECTIONS_MAX
from engine.node.kafka_server import KafkaServer
from engine.node.local_parts import LocalParts
from engine.registry.checker import Checker
from engine.registry.known import RegisteredSchemas
from engine.registry.large_bodies import LARGE_BODIES
from engine.registry.store import Store
from engine.registry.topic import ControllerSchemas
from engine.rpc.network import Network
from engine.transforms.code import Code
from engine.transforms.manager import TransformManager

if TYPE_CHECKING:
    from engine.registry.registry import Registry

NORMALIZE = "schema_registry_normalize_on_startup"
VALIDATION = "enable_schema_id_validation"


class ShardRegistry:
    """A shard's schema store, for HTTP clients and for record validation. `_schemas` is loaded on first use."""

    def __init__(self, local: LocalParts, controller: Controller, client: Client) -> None:
        self._local = local
        self._controller = controller
        settings = local.config.schema_registry
        self.store = Store(
            ControllerSchemas(controller, client, None if settings is None else settings.replication_factor)
        )
        self._checker, self._records_checker = Checker(), Checker()

    def check_records(self, services: Services, transforms: TransformManager) -> None:
        """Install the Produce hooks that are needed, now and after each change of the metadata."""
        schema_ids = SchemaIdValidator(RegisteredSchemas(self.store, self._checker, self._records_checker))
        admission = AdmissionHook(transforms.on_write.admit, services.partitions.worker)
        services.partitions.admit = admission.admit_internal

        def apply(*_change: object) -> None:
            admission.validator = schema_ids if self._local.cluster_config.get(VALIDATION) != "none" else None
            admission.topics = services.partitions.admitted_topics
            services.set_record_checks(admission if admission.topics else admission.validator)

        apply()
        self._controller.on_cluster_config.append(apply)
        services.partitions.on_admissions = apply

    def serve_transforms(self, transforms: TransformManager, kafka: KafkaServer) -> None:
        """Let transforms use the registry, also on a shard without its HTTP listener."""

        def topic_context(name: str) -> str:
            topic = self._controller.topics.get(name)
            return schema_context({} if topic is None else topic.configs)

        async def handle(code: Code, request: bytes) -> bytes:
            from engine.registry.for_transforms import TransformRegistry

            auth = RegistryAuth(self._local, self._controller, kafka, (), ())
            return await TransformRegistry(self._registry, self._checker, auth, topic_context).handle(
                code.name, code.input_topic, code.output_topics, request
            )

        transforms.registry = lambda code: partial(handle, code)

    @cached_property
    def _registry(self) -> Registry:
        from engine.registry.registry import Registry

        config, cluster_config = self._local.config, self._local.cluster_config
        return Registry(
            self.store,
            self._checker,
            modes_change=config.schema_registry is None or config.schema_registry.mode_mutability,
            always_normalize=lambda: cluster_config.boolean(NORMALIZE),
        )

    async def close(self) -> None:
        """Stop the worker processes that parse schemas and records."""
        await self._checker.close()
        await self._records_checker.close()

    def serve(
        self, server: HttpServer, kafka: KafkaServer, audit: RequestAudit, network: Network
    ) -> Callable[[], SchemasSample]:
        """Start serving the HTTP API, and return its metrics source."""
        from engine.registry.app import Service, registry_app

        config, tls = self._local.config, self._local.tls
        listeners = () if config.schema_registry is None else config.schema_registry.api
        auth = RegistryAuth(self._local, self._controller, kafka, listeners, server.addresses)
        end_plain = tls.end_plain["kafka"]
        tls.end_plain["kafka"] = lambda: end_plain() + server.end_plain()
        metrics, controller = HttpMetrics(), self._controller
        policies = auth.policies(config.schema_registry is None or config.schema_registry.mode_mutability)
        forwarder = HttpForwarder(REGISTRY, controller.freshness, network, tls.rpc.listener, policies)
        service = Service(
            self._registry,
            auth,
            audit,
            metrics,
            lambda: controller.cluster_id,
            controller,
            controller.freshness,
            forwarder.forward,
            lambda: SCHEMAS in controller.topics,
        )
        build = counted(registry_app(service), kafka.server.turns.traffic, "schema_registry")
        server.serve_lazily(forwarder.serving(build))
        return partial(self._sample, metrics)

    def _sample(self, metrics: HttpMetrics) -> SchemasSample:
        table = self.store.known
        sizes = table.schema_sizes()
        subjects = {}
        for name, versions in table.subjects.items():
            deleted = sum(version.deleted for version in versions.values())
            subjects[name] = len(versions) - deleted, deleted
        requests = HttpSample(
            metrics.latency, metrics.errors, metrics.requests / REGISTRY_CONNECTIONS_MAX, LARGE_BODIES.ratio
        )
        return SchemasSample(requests, len(sizes), sum(sizes), subjects)
