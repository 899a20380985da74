"""Config names for shell completion, taken from the bundled engine so that no cluster is needed."""

from collections.abc import Iterable


def cluster_properties() -> Iterable[str]:
    from engine.config.cluster_config import PROPERTY_NAMES

    return sorted(PROPERTY_NAMES)


def node_keys() -> Iterable[str]:
    """Return the keys of the `redpanda` section of redpanda.yaml."""
    from engine.config.node_config import node_config

    node = node_config({"redpanda": {"data_directory": "/"}}, file="")
    return [f"redpanda.{name}" for name in sorted(node.as_flat())]


def topic_configs() -> Iterable[str]:
    from engine.model.topic_properties import TOPIC_PROPERTIES

    return sorted(TOPIC_PROPERTIES)


def topic_settings() -> Iterable[str]:
    """Return the topic config names as `KEY=` prefixes."""
    return [f"{name}=" for name in topic_configs()]


def group_configs() -> Iterable[str]:
    from engine.model.group_config import GROUP_PROPERTIES

    return sorted(GROUP_PROPERTIES)


def group_settings() -> Iterable[str]:
    """Return the group config names as `KEY=` prefixes."""
    return [f"{name}=" for name in group_configs()]
