"""Fails each bucket request of each operation in turn, with each kind of fault. CI runs a sample."""

import pytest

pytest.importorskip("obstore")

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cache

from engine.objectstore.errors import StoreError
from engine.objectstore.store import ObjectStore
from tests.engine.tiered.sweep import scenarios
from tests.engine.tiered.sweep.world import Violation, World
from tests.support.fakes.failing_bucket import FailingBucket, Fault, Request
from tests.support.seeds import FIRST_SEED

pytestmark = pytest.mark.integration

STRIDE = 17
"""A prime above the number of faults, so that the sample rotates through them."""

Point = tuple[int, Request, Fault]


@cache
def points(scenario: Callable) -> list[Point]:
    """Run the scenario without a fault, and return each of its requests with each fault."""
    bucket = FailingBucket()
    World(bucket, FIRST_SEED).run(scenario)
    return [(at, request, fault) for at, request in enumerate(bucket.requests) for fault in request.faults]


def matching(scenario: Callable, key_part: str, fault: Fault) -> list[Point]:
    return [
        (at, request, kind)
        for at, request, kind in points(scenario)
        if request.is_write and key_part in request.key and kind is fault
    ]


def sweep(scenario: Callable, chosen: Sequence[Point]) -> None:
    assert chosen
    for position, request, fault in chosen:
        bucket = FailingBucket(position, fault)
        try:
            World(bucket, FIRST_SEED).run(scenario)
        except Exception as error:
            error.add_note(f"{fault.name} at request {position}: {request.method} {request.key}")
            raise
        assert len(bucket.requests) > position, "the fault was not reached"


@pytest.mark.parametrize("stride", [STRIDE, pytest.param(1, marks=pytest.mark.soak)])
@pytest.mark.parametrize("scenario", scenarios.SCENARIOS)
def test_cluster_and_bucket_match_the_model(scenario, stride):
    sweep(scenario, points(scenario)[scenarios.SCENARIOS.index(scenario) % stride :: stride])


@pytest.mark.parametrize(
    ("scenario", "key_part", "fault"),
    [
        pytest.param(scenarios.topic_changes, "topic_manifest", Fault.LATE, id="outdated topic manifest"),
        pytest.param(scenarios.trim, "/manifest.json", Fault.NO_RESPONSE, id="unlisted manifest"),
        pytest.param(scenarios.backup, "controller.snapshot", Fault.NO_RESPONSE, id="incomplete backup"),
        pytest.param(scenarios.topic_recovery, "owner.1", Fault.CRASH, id="abandoned takeover"),
        pytest.param(scenarios.mount, "migration/", Fault.LATE, id="outdated mount marker"),
    ],
)
def test_object_left_by_a_failed_write_is_harmless(scenario, key_part, fault):
    sweep(scenario, matching(scenario, key_part, fault))


@pytest.mark.parametrize(
    ("method", "scenario", "symptom"),
    [("put_parts", scenarios.upload, "timed out"), ("delete", scenarios.deletion, "deleted topic")],
)
def test_sweep_detects_an_ignored_error(monkeypatch, method, scenario, symptom):
    real, chosen = getattr(ObjectStore, method), matching(scenario, ".log", Fault.ONCE)

    async def ignore_error(*arguments, **options):
        with suppress(StoreError):
            await real(*arguments, **options)

    monkeypatch.setattr(ObjectStore, method, ignore_error)
    with pytest.raises(Violation, match=symptom):
        sweep(scenario, chosen)
