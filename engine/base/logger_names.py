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


def logger_named(name: str) -> logging.Logger:
    """Return the logger for a name with or without the prefix."""
    short = name.removeprefix("engine.")
    return logging.getLogger(short if short == "engine" else f"engine.{short}")
