from types import SimpleNamespace

from engine.base.clock import ManualClock
from engine.base.conditions import TABLE
from engine.controller.standing import Standing
from engine.kafka.conditions import topics
from engine.wire.error_codes import ErrorCode
from tests.support.active_conditions import active_conditions


def test_missing_topic_is_reported_only_while_clients_keep_requesting_it(monkeypatch):
    clock = ManualClock()
    monkeypatch.setattr(TABLE, "_monotonic", clock.monotonic)
    services = SimpleNamespace(
        clock=clock, controller=SimpleNamespace(standing=Standing.CURRENT), cluster_config={}
    )

    def request(times, interval_s):
        for _ in range(times):
            clock.advance(interval_s)
            topics.topic_unknown(services, "misspelled", "a client")

    request(5, 20)
    assert not active_conditions()
    request(8, 1)
    assert active_conditions()["unknown_topic"].fix.endswith("rpk topic create misspelled")
    topics.topic_exists("misspelled")
    assert not active_conditions()


def test_rejected_topics_of_one_request_count_once(monkeypatch):
    monkeypatch.setattr(topics._creations, "_seen", {})
    services = SimpleNamespace(clock=ManualClock())
    for _ in range(3):
        assert not active_conditions()
        services.clock.advance(1)
        for name in "abcde":
            topics.creation_rejected(services, name, ErrorCode.INVALID_CONFIG, "unknown config")
    assert "topic_creation_rejected" in active_conditions()
