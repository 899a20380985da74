"""Starts a shard's transaction coordinator and connects it to the partition leaders."""

from collections.abc import Callable
from dataclasses import dataclass

from engine.client.directory import ControllerDirectory
from engine.coordinator.groups.coordinator import GroupCoordinator
from engine.coordinator.internal_topic import ReplicatedTopic
from engine.coordinator.markers import MarkerWriter
from engine.coordinator.transactions.coordinator import TransactionCoordinator
from engine.coordinator.transactions.marking import MarkerSender
from engine.coordinator.transactions.verification import VerificationService
from engine.model.topic_name import TRANSACTION_STATE
from engine.node.cluster import Cluster
from engine.node.local_parts import LocalParts
from engine.node.settings import transaction_config


@dataclass(frozen=True, slots=True, kw_only=True)
class Transactions:
    """The transaction coordinator, and the verification and marker services of partition leaders."""

    coordinator: TransactionCoordinator
    verification: VerificationService
    markers: MarkerWriter


def start_transactions(
    local: LocalParts,
    cluster: Cluster,
    groups: GroupCoordinator,
    on_failure: Callable[[Exception], None],
) -> Transactions:
    """Start the coordinator and load its transactional ids. The caller must close the coordinator."""
    controller, network = cluster.controller, cluster.network
    markers = MarkerWriter(cluster.partitions, groups)
    markers.serve(network)
    directory = ControllerDirectory(controller)
    coordinator = TransactionCoordinator(
        topic=ReplicatedTopic(TRANSACTION_STATE, controller, cluster.partitions, local.clock),
        config=transaction_config(local.cluster_config),
        clock=local.clock,
        next_producer_id=controller.next_producer_id,
        write_markers=MarkerSender(network, directory, markers, controller.catch_up).write,
        refusal=lambda: _refusal(local),
        confirm_metadata=controller.freshness.confirm,
    )
    coordinator.runtime.on_failure = on_failure
    controller.on_cluster_config.append(
        lambda _overrides, _version: coordinator.configure(transaction_config(local.cluster_config))
    )
    verification = VerificationService(network, coordinator, directory)
    verification.serve()
    coordinator.start()
    return Transactions(coordinator=coordinator, verification=verification, markers=markers)


def _refusal(local: LocalParts) -> str | None:
    if not local.cluster_config.boolean("enable_transactions"):
        return "transactions are disabled: enable_transactions is false"
    if not local.cluster_config.boolean("enable_idempotence"):
        return "transactions need idempotent producers, and enable_idempotence is false"
    return None
