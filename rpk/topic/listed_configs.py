"""Selects the topic configs that `topic describe` and the console show in their tables."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence

    from rpk.client.kafka.configs import Config

_BUNDLED_BROKER_ONLY = "placement.racks"


def listed_configs(configs: Sequence[Config]) -> list[Config]:
    """Omit the bundled broker's unset aliases and unset configs without effect. In other brokers they apply."""
    if all(each.name != _BUNDLED_BROKER_ONLY for each in configs):
        return list(configs)
    from engine.model.topic_properties import LISTED_ONLY_IF_SET

    return [each for each in configs if not (each.is_default and each.name in LISTED_ONLY_IF_SET)]
