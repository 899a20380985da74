"""Compares the balance and stickiness of the server-side assignors with Apache Kafka's."""

import json
import subprocess

import pytest

from tests.interop.scenario import PROGRAMS
from tests.support.assignor_quality import KINDS, assign, measure
from tests.support.external import apache_kafka

pytestmark = [pytest.mark.interop, pytest.mark.soak, pytest.mark.timeout(900)]

PROGRAM = PROGRAMS / "Assignors.java"
PROMISED = {"range": ("split_pairs",), "streams": ("restart_moves",)}
"""The figures that only one assignor optimizes."""


@pytest.fixture(scope="module")
def kafka_assign(tmp_path_factory):
    if reason := apache_kafka.missing():
        pytest.skip(reason)
    class_path = apache_kafka.compiled(
        PROGRAM, f"{apache_kafka.libraries()}/*", tmp_path_factory.mktemp("classes")
    )
    command = [*apache_kafka.QUICK_JAVA, "-cp", class_path, PROGRAM.stem]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as java:

        def call(request):
            print(json.dumps(request), file=java.stdin, flush=True)
            return json.loads(java.stdout.readline())

        yield call
        java.kill()


@pytest.mark.parametrize("kind", KINDS)
def test_figures_are_at_most_a_fifth_above_kafkas(kafka_assign, kind):
    ours, kafkas = (measure(kind, assignor, range(40)) for assignor in (assign, kafka_assign))
    print(f"\n{kind}\n  rpk:   {ours}\n  Kafka: {kafkas}")
    for figure in ("skew", "topic_skew", "moves", *PROMISED.get(kind, ())):
        assert ours[figure] <= 1.2 * kafkas[figure], figure
