"""Checks before a start that the broker can create, join or resume a cluster."""

import os

from engine.base.startup import config_failure
from engine.config.errors import ConfigError
from engine.config.node_config import NodeConfig
from engine.controller.members import membership
from engine.node.arguments import Arguments
from engine.storage.checked_file import copy_of
from engine.tls.enrollment import FORMAT as JOINING
from engine.tls.enrollment import TOKEN_VARIABLE


def require_way_into_cluster(config: NodeConfig, arguments: Arguments) -> None:
    """Raise `StartFailed` if the host may not create a cluster, and has no seeds, join token or membership."""
    if config.seed_servers or config.empty_seed_starts_cluster:
        return
    if arguments.join_token_file or os.environ.get(TOKEN_VARIABLE):
        return
    names = (membership.FILE_NAME, copy_of(membership.FILE_NAME), JOINING.name)
    if not any(os.path.exists(config.data_directory / name) for name in names):
        raise config_failure(
            ConfigError(
                config.file,
                "redpanda.empty_seed_starts_cluster",
                "is false, and the broker has no seed_servers, no join token and no cluster",
                f"to join one, pass --join-token-file or set {TOKEN_VARIABLE}; to create one, set it to true",
            )
        )
