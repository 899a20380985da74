"""How a broker lists its conditions."""

import logging

import pytest

from engine.admin.services.conditions import describe
from engine.base.conditions import Condition, Kind

FIX = "run rpk cluster config set kafka_connections_max N"


def listed(overrides=(), *, summary="kafka_connections_max is reached", expires_s=None):
    logger = logging.getLogger(__name__)
    kind = Kind(name="limit", area="limits", summary=summary, fix=FIX, logger=logger, expires_s=expires_s)
    return describe(Condition(kind, "", summary, "", FIX, 60, 5, 7), list(overrides))


@pytest.mark.parametrize(
    ("is_about_broker", "summary", "node"), [(True, "{subject} is slow", 2), (False, "broker {subject}", -1)]
)
def test_the_kind_declares_whether_its_subject_is_a_broker(is_about_broker, summary, node):
    logger = logging.getLogger(__name__)
    kind = Kind(name="k", area="a", summary=summary, fix="", logger=logger, is_about_broker=is_about_broker)
    assert describe(Condition(kind, "2", summary, "", "", 60, 5, 7), []).subject_node == node


def test_a_fix_names_the_overrides_that_shadow_it_and_keeps_the_others():
    other = "1:kafka_connections_max_per_ip=3"
    assert listed([other]).fix == FIX
    overrides = ["0:kafka_connections_max=7", other, "2:kafka_connections_max=8"]
    fix = listed(overrides).fix
    assert fix.startswith("broker_overrides sets kafka_connections_max to 7 on broker 0, 8 on broker 2,")
    assert fix.endswith(f"rpk cluster config set broker_overrides {other}; if the problem persists, {FIX}")
    fix = listed(overrides[:1], summary="too many files are open").fix
    assert fix.startswith(FIX)
    assert fix.endswith("rpk cluster config set broker_overrides ''")


@pytest.mark.parametrize(("expires_s", "count", "idle_s"), [(None, 1, 0), (10, 1, 5), (120, 7, 5)])
def test_only_events_are_counted(expires_s, count, idle_s):
    condition = listed(expires_s=expires_s)
    assert (condition.count, condition.idle_s) == (count, idle_s)
