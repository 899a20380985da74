"""Loads and validates redpanda.yaml for the broker process, and logs warnings about it."""

import logging
import os
from pathlib import Path

from engine.base.conditions import Kind
from engine.base.exit_codes import ExitCode
from engine.base.startup import StartFailed, config_failure
from engine.config.cluster_config import PROPERTY_NAMES
from engine.config.errors import ConfigError
from engine.config.node_config import NodeConfig, load_node_config
from engine.config.overrides import SECRET_SETS_VARIABLE
from engine.node import file_owners
from engine.node.arguments import Arguments
from engine.node.checks import reject_unsupported, unused_section_warnings

logger = logging.getLogger(__name__)

# `log_start` logs these once for all shards.
IGNORED_SETTING = Kind(
    name="ignored_node_setting",
    area="config",
    summary="a broker ignores unknown settings in its redpanda.yaml",
    fix="correct or remove them, and restart the broker",
    logger=logger,
    log_level=logging.DEBUG,
)
FSYNC_BYPASSED = Kind(
    name="fsync_bypassed",
    area="disk",
    summary="a production broker does not sync to disk, so a power cut loses acknowledged records",
    fix="restart it without --unsafe-bypass-fsync",
    logger=logger,
    log_level=logging.DEBUG,
)


def load_node_file(arguments: Arguments) -> NodeConfig:
    """Load redpanda.yaml with the --set overrides, and reject unsupported settings. Raises `StartFailed`."""
    if arguments.config_file is None:
        raise StartFailed("--redpanda-cfg is missing; give the path of redpanda.yaml", ExitCode.USAGE)
    sets = (*os.environ.get(SECRET_SETS_VARIABLE, "").splitlines(), *arguments.sets)
    try:
        config = load_node_config(Path(arguments.config_file), sets=sets, cluster_names=PROPERTY_NAMES)
        reject_unsupported(config)
    except ConfigError as error:
        raise config_failure(error) from error
    return config


def report_settings(config: NodeConfig, arguments: Arguments) -> None:
    """Report the conditions of the settings and flags, which last as long as the process."""
    if unknown := [line for line in config.warnings if ": unknown key " in line]:
        IGNORED_SETTING.report("", "; ".join(unknown))
    if arguments.bypass_fsync and not config.developer_mode:
        FSYNC_BYPASSED.report("", "it runs with --unsafe-bypass-fsync, and redpanda.developer_mode is false")


def log_start(config: NodeConfig, arguments: Arguments) -> None:
    """Log the settings and flags that are ignored or unsafe."""
    for line in (*config.warnings, *unused_section_warnings(config)):
        logger.warning("%s", line)
    file_owners.warn_if_root(config.data_directory)
    if arguments.ignored:
        logger.info("ignored flags: %s", " ".join(arguments.ignored)[:1000])
    if arguments.bypass_fsync:
        logger.warning("--unsafe-bypass-fsync: a power cut loses acknowledged records")
