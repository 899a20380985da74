"""Parses the topic property `redpanda.iceberg.mode`."""

from collections.abc import Mapping
from typing import NamedTuple

DISABLED, KEY_VALUE, BY_ID, LATEST = "disabled", "key_value", "value_schema_id_prefix", "value_schema_latest"
MODE = "redpanda.iceberg.mode"


def has_table(configs: Mapping[str, str]) -> bool:
    """Return whether a topic with these configs is written to a table."""
    return configs.get(MODE, DISABLED) != DISABLED


class Mode(NamedTuple):
    """How the values of a topic become columns."""

    kind: str
    subject: str | None = None
    """The subject whose latest schema applies to all values; None means `TOPIC-value`."""
    message: str | None = None
    """The Protobuf message type of the values; None means the schema's first message."""

    @classmethod
    def parse(cls, text: str) -> Mode:
        """Parse a mode name or ``value_schema_latest:subject=S,protobuf_name=N``.

        `engine.model.topic_properties` validates the text.
        """
        kind, _, options = text.partition(":")
        options_by_name = dict(option.split("=", 1) for option in options.split(",") if "=" in option)
        return cls(kind, options_by_name.get("subject"), options_by_name.get("protobuf_name"))
