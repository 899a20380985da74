"""The logger names that operators may set levels for. Loggers are named after modules, without the prefix ``engine.``."""

import logging

LOGGERS = (
    "engine",
    "admin",
    "audit",
    "base",
    "client",
    "controller",
    "coordinator",
    "http",
    "kafka",
    "lakehouse",
    "metrics",
    "net",
    "node",
    "objectstore",
    "partition",
    "proxy",
    "raft",
    "registry",
    "rpc",
    "security",
    "storage",
    "tiered",
    "tls",
    "transforms",
)
"""`engine` covers all loggers, and each of the others covers a package."""

RENAMED = {
    "admin.login": ("admin.auth",),
    "kafka.archived_topics": ("tiered.recovery.remote_topics",),
    "node.admin.faults": ("admin.services.faults",),
    "node.admin.self_test": ("admin.services.self_test",),
    "node.admin.transforms": ("admin.services.transforms",),
    "node.peers.requests": ("controller.peers.requests",),
    "node.reset_admin": ("admin.services.reset_admin",),
    "node.tiered.archived_reads": ("tiered.read.service",),
    "node.tiered.archiving": ("tiered.upload.service",),
    "node.tiered.cloud_topics": ("tiered.cloud_topics.service",),
    "node.tiered.cluster_copies": ("tiered.recovery.backup_uploader",),
    "node.tiered.cluster_restore": ("tiered.recovery.cluster_restore", "tiered.recovery.restore"),
    "node.tiered.mounting": ("tiered.recovery.mounts",),
    "node.tiered.purging": ("tiered.upload.deleted_topics",),
    "node.tiered.read_replicas": ("tiered.read.read_replicas",),
    "node.tiered.returning": ("tiered.read.rehydration",),
    "node.tiered.storage_health": ("tiered.health",),
    "node.tls.enrolment": ("tls.enrollment",),
    "node.tls.files": ("tls.files",),
    "node.tls.joins": ("tls.joins",),
    "node.tls.managed": ("tls.managed",),
    "node.tls.ports": ("tls.listeners",),
    "partition.archived_reads": ("tiered.read.remote_reads",),
    "tiered.archiver": ("tiered.upload.archiver", "tiered.upload.commit", "tiered.upload.scrub"),
    "tiered.cache": ("objectstore.cache",),
}
"""Logger names of earlier releases, and the loggers that their code uses now."""


def covered_loggers(name: str) -> list[logging.Logger]:
    """Return the logger `name`, then the loggers of the code that has moved out from under that name."""
    short = name.removeprefix("engine.")
    if short == "engine":
        return [logging.getLogger(short)]
    prefix = f"{short}."
    moved = [new for old, names in RENAMED.items() if f"{old}.".startswith(prefix) for new in names]
    return [
        logging.getLogger(f"engine.{logger}") for logger in (short, *moved) if not logger.startswith(prefix)
    ]
