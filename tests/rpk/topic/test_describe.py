"""`rpk topic describe` marks or hides the configs that have no effect."""

from engine.model.topic_properties import TOPIC_PROPERTIES
from rpk.client.kafka.configs import Config
from rpk.topic.describe import config_row, config_table


def described(name, source="DYNAMIC_TOPIC_CONFIG"):
    return Config(name, "1", source, "long", False, TOPIC_PROPERTIES[name].documentation)


def test_only_a_config_that_is_set_and_has_no_effect_is_marked():
    plain = [described("retention.ms"), described("initial.retention.local.target.ms", "DEFAULT_CONFIG")]
    inert = described("compression.zstd.level")
    assert config_row(inert)["no_effect"] == "the broker recompresses at a fixed level"
    assert [list(config_row(config)) for config in plain] == [["key", "value", "source"]] * 2
    assert len(config_table(plain, titled=False).columns) == 3
    notes = [row["note"] for row in config_table([*plain, inert], titled=False).rows]
    assert notes == ["", "", "no effect: the broker recompresses at a fixed level"]


def test_unset_aliases_and_configs_without_effect_are_hidden_only_for_the_bundled_broker():
    def listed(*configs):
        return [row["key"] for row in config_table(configs, titled=False).rows]

    names = ["retention.bytes", "local.retention.bytes", "confluent.key.schema.validation", "preallocate"]
    unset = [described(name, "DEFAULT_CONFIG") for name in names]
    racks = described("placement.racks", "DEFAULT_CONFIG")._replace(value="")
    assert listed(*unset, racks) == ["retention.bytes"]
    assert listed(*map(described, names), racks) == names
    assert listed(*unset) == names
