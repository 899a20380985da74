"""Creates a shard's audit log, which writes through the internal client and follows the cluster properties."""

from collections.abc import Sequence

from engine.audit.kafka import attach
from engine.audit.log import AuditLog
from engine.base.version import VERSION
from engine.client.client import Client
from engine.controller.runtime import Controller
from engine.kafka.context import Services
from engine.model.topic_name import AUDIT_LOG
from engine.node.local_parts import LocalParts
from engine.node.settings import audit_rules
from engine.wire.records import NewRecord

APPEND_MS = 5_000


def start_audit(local: LocalParts, controller: Controller, client: Client) -> AuditLog:
    """Create and start the audit log. Kafka requests are audited only after `watch_audit_config`."""
    partition = 0

    async def append(records: Sequence[NewRecord]) -> None:
        """Append round-robin, so that a leaderless partition cannot block the log for long."""
        nonlocal partition
        topic = await controller.ensure_internal_topic(AUDIT_LOG, timeout_ms=APPEND_MS)
        partition = (partition + 1) % len(topic.partitions)
        await client.append(AUDIT_LOG, partition, records, timeout_ms=APPEND_MS)

    log = AuditLog(append, local.clock, controller.node_id, VERSION)
    log.start()
    return log


def watch_audit_config(local: LocalParts, controller: Controller, log: AuditLog, services: Services) -> None:
    """Apply the audit properties now and after each change."""
    plain = services.dispatch

    def apply(_overrides: object = None, _version: object = None) -> None:
        rules = audit_rules(local.cluster_config)
        if rules != log.rules:
            log.apply(rules)
            attach(log, services, plain)

    apply()
    controller.on_cluster_config.append(apply)
