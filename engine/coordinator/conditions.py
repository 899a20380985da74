"""Conditions (`engine.base.conditions`) of coordinators that cannot load or write their state."""

import logging

from engine.base.conditions import Kind

_log = logging.getLogger("engine.coordinator")

CANNOT_LOAD = Kind(
    name="coordinator_cannot_load",
    area="coordinators",
    summary="{subject} cannot be loaded, so its groups or transactions have no coordinator",
    fix="repair the partition's storage (rpk cluster health), or restart this broker so that another replica leads; "
    "if the only replica stays unreadable, stop the broker and replace the damaged file with a copy from ddrescue",
    logger=_log,
    critical=True,
    after_s=5.0,
    expires_s=60.0,
)
CANNOT_WRITE = Kind(
    name="coordinator_cannot_write",
    area="coordinators",
    summary="{subject} cannot store its state, so its commits fail",
    fix="restore the replicas and disks of the internal topics: rpk cluster health",
    logger=_log,
    critical=True,
    after_s=15.0,
    expires_s=30.0,
)
CANNOT_CREATE_TOPIC = Kind(
    name="coordinator_topic_missing",
    area="coordinators",
    summary="the internal topic {subject} cannot be created, so clients find no coordinator",
    fix="start the brokers that are down (rpk cluster health), or change the limit that the cause names",
    logger=_log,
    critical=True,
    after_s=15.0,
    expires_s=30.0,
)
NO_PRODUCER_IDS = Kind(
    name="producer_ids_unavailable",
    area="producers",
    summary="idempotent and transactional producers cannot start, because the controller allocates no producer ids",
    fix="restore a majority of the brokers: rpk cluster health",
    logger=_log,
    after_s=20.0,
    expires_s=30.0,
)
