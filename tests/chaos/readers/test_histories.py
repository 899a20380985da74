"""No reader skips a record, and only a group that reports a failed commit repeats one."""

import uuid

import pytest

from tests.chaos.readers.history import History
from tests.chaos.readers.scenario import EVENTS, FORMS, draw
from tests.compatibility.program import released_source
from tests.support.brokers.local_cluster import LocalCluster
from tests.support.seeds import seeds

pytestmark = pytest.mark.timeout(400)

FAULTY_RELEASE = "a671c3eb"
KNOWN_FAULTS = {
    "finished jobs run again": (
        "repeated",
        lambda traits, steps: "exec" in traits and {"pause", "kill"} <= steps,
    ),
    "added partitions": (
        "skipped",
        lambda traits, steps: (
            {"group", "range"}.isdisjoint(traits) and "add_partition" in steps and "create_topic" not in steps
        ),
    ),
    "a new match": ("skipped", lambda traits, steps: "regex" in traits and steps == {"create_topic"}),
}
"""What that release does wrong, and the scenarios in which to look for it."""


def faults_of(scenario, directory, **variables):
    cluster = LocalCluster(directory)
    cluster.environment |= variables
    try:
        return History(cluster.start(scenario.brokers), scenario, f"r{uuid.uuid4().hex[:8]}").run()
    finally:
        cluster.purge()


@pytest.mark.chaos
@pytest.mark.parametrize("seed", seeds(6, soak=500))
def test_no_reader_skips_a_record_or_repeats_one_silently(seed, tmp_path):
    scenario = draw(seed)
    assert faults_of(scenario, tmp_path) == [], scenario


@pytest.mark.soak
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("fault", KNOWN_FAULTS)
def test_the_histories_find_a_released_fault(fault, tmp_path):
    kind, may_show = KNOWN_FAULTS[fault]
    scenarios = (
        each for each in map(draw, range(500)) if may_show(each.traits, {step for _, step in each.steps})
    )
    release = str(released_source(FAULTY_RELEASE))
    results = (faults_of(each, tmp_path / str(at), PYTHONPATH=release) for at, each in enumerate(scenarios))
    assert any(found.startswith(kind) for result in results for found in result)


def test_the_seeds_draw_every_form_and_step():
    scenarios = [draw(seed) for seed in range(200)]
    assert {each.traits for each in scenarios} == set(FORMS.values())
    steps = {step for each in scenarios for _, step in each.steps}
    assert steps == {step for each in EVENTS.values() for step in each}
