"""The model test of storage modes, operations and readers. Replay with ``python -m tests.simulation.features SEED``."""

import pytest

from engine.model.topic_properties import TOPIC_PROPERTIES
from tests.simulation.cluster.model import Violation
from tests.simulation.features.__main__ import main
from tests.simulation.features.configs import unclassified
from tests.simulation.features.coverage import COMPLETE_SEEDS
from tests.simulation.features.model import Partition, Record
from tests.support.seeds import FIRST_SEED

SAMPLE_SEEDS = 12


def test_every_topic_config_is_exercised_or_declared_irrelevant():
    assert unclassified() == [], "add these to tests/simulation/features/configs.py"


def test_a_new_topic_config_is_unclassified(monkeypatch):
    monkeypatch.setattr("tests.simulation.features.configs.TOPIC_PROPERTIES", [*TOPIC_PROPERTIES, "new"])
    assert unclassified() == ["new"]


@pytest.mark.parametrize(("offsets", "kind"), [([], "missing"), ([0, 1], "unexpected"), ([0, 0], "repeated")])
def test_the_model_reports_each_kind_of_difference(offsets, kind):
    records = {offset: Record(offset, b"key", b"value", 0, is_aborted=offset == 1) for offset in range(2)}
    partition = Partition(0, records, end=2)
    with pytest.raises(Violation, match=kind):
        partition.check([(offset, b"key", b"value") for offset in offsets], partition.committed(0, 2))


@pytest.mark.parametrize(
    "count",
    [
        pytest.param(SAMPLE_SEEDS, marks=[pytest.mark.integration, pytest.mark.timeout(600)]),
        pytest.param(COMPLETE_SEEDS, marks=[pytest.mark.soak, pytest.mark.timeout(7200)]),
    ],
)
def test_readers_agree_with_the_model(count):
    assert main([FIRST_SEED, count]) == 0, "the output names the failed seeds and what was not covered"
