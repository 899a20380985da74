"""Cluster versions: which brokers may join, and when a version is activated."""

from dataclasses import replace
from uuid import UUID

import pytest
from hypothesis import given
from hypothesis import strategies as st

from engine.controller.decisions.commands import RegisterBroker, SetClusterConfig, SetClusterVersion
from engine.controller.decisions.decide import decide
from engine.controller.decisions.limits import Limits
from engine.controller.tables.brokers import ShardPlace
from engine.controller.tables.features import ClusterVersionSet
from engine.controller.tables.state import CODEC, ClusterState
from engine.controller.tables.versions import (
    BASELINE,
    BASELINE_ONLY,
    SUPPORTED,
    VersionRange,
    common_version,
    join_error,
    next_version,
)
from tests.compatibility.cluster_versions import FORMATS
from tests.engine.controller.helpers import execute

OLD, NEW = BASELINE_ONLY, VersionRange(earliest=BASELINE, latest=BASELINE + 1)


def registration(at, versions=NEW, founding_version=BASELINE, **fields):
    return RegisterBroker(
        host_uuid=UUID(int=at + 1), node_id=at, host=f"h{at}", rack=None, endpoints=(), cluster_uuid=UUID(int=99),
        versions=versions, founding_version=founding_version, **fields,
    )  # fmt: skip


def cluster_of(*versions, founding_version=BASELINE):
    state = ClusterState()
    for at, supported in enumerate(versions):
        assert execute(state, registration(at, supported, founding_version)).refusal is None
    return state


def test_this_release_runs_beside_the_previous_one():
    assert SUPPORTED.earliest <= max(FORMATS) <= SUPPORTED.latest


@pytest.mark.parametrize("stored", range(BASELINE, SUPPORTED.earliest))
def test_the_first_registration_activates_the_earliest_supported_version(stored):
    old = VersionRange(earliest=BASELINE, latest=stored)
    state = cluster_of(old, old, old, founding_version=stored)
    execute(state, SetClusterConfig(upserts={"features_auto_enable": False}))
    assert execute(state, registration(0, SUPPORTED, stored)).refusal is None
    assert (state.features.version, state.features.original_version) == (SUPPORTED.earliest, stored)
    assert "too old" in execute(state, registration(1, old)).refusal


def test_cluster_starts_at_the_common_version_of_its_bootstrap_brokers():
    state = cluster_of(NEW, NEW, founding_version=BASELINE + 1)
    assert (state.features.version, state.features.original_version) == (BASELINE + 1, BASELINE + 1)
    state = cluster_of(NEW, OLD, founding_version=BASELINE)
    assert state.features.version == BASELINE
    assert common_version([NEW, OLD]) == BASELINE
    assert common_version([VersionRange(earliest=15, latest=16), OLD]) is None


def test_next_version_is_activated_once_all_brokers_support_it():
    state = cluster_of(NEW, OLD, NEW)
    up = SetClusterVersion(version=BASELINE + 1)
    assert "not all brokers support it" in execute(state, up).refusal
    execute(state, registration(1, NEW))  # upgraded and restarted
    assert state.features.version == BASELINE
    assert execute(state, up).refusal is None
    assert (state.features.version, state.features.original_version) == (BASELINE + 1, BASELINE)
    again = execute(state, up)
    assert again.refusal is None
    assert not again.records
    assert "is not the next one after" in execute(state, SetClusterVersion(version=BASELINE + 3)).refusal


def test_a_broker_that_is_too_old_is_refused_with_one_line():
    state = cluster_of(NEW, founding_version=BASELINE + 1)
    for at in (0, 1):  # a downgraded member, and a new broker
        refusal = execute(state, registration(at, OLD)).refusal
        assert refusal.startswith("this broker's release is too old: it supports cluster version 14 only")
        assert "\n" not in refusal
    far = VersionRange(earliest=SUPPORTED.latest + 1, latest=SUPPORTED.latest + 2)
    assert "too new" in execute(state, registration(1, far)).refusal


def test_upgrade_can_be_rolled_back_before_the_last_broker():
    state = cluster_of(NEW, NEW, OLD)
    execute(state, registration(0, OLD))
    assert state.brokers.by_id[0].versions == OLD


def test_single_broker_upgrades_at_registration_unless_auto_enable_is_off():
    state = cluster_of(OLD)
    execute(state, SetClusterConfig(upserts={"features_auto_enable": False}))
    execute(state, registration(0, NEW, BASELINE + 1))
    assert state.features.version == BASELINE
    execute(state, SetClusterConfig(removes=("features_auto_enable",)))
    execute(state, registration(0, NEW, BASELINE + 1))
    assert (state.features.version, state.features.original_version) == (BASELINE + 1, BASELINE)


def test_bootstrap_broker_may_be_a_shard():
    state = ClusterState()
    place = ShardPlace(index=0, host_id=UUID(int=5))
    assert execute(state, registration(0, NEW, BASELINE + 1, place=place)).refusal is None
    assert state.brokers.by_id[0].place == place


def test_baseline_cluster_writes_only_baseline_fields():
    state = cluster_of(OLD)
    (record,) = decide(state, registration(1, OLD), Limits()).records
    assert set(record.to_json()) == {
        "node", "uuid", "host", "rack", "endpoints", "rpc", "draining", "maintenance",
    }  # fmt: skip
    assert not [record for record in state.snapshot() if isinstance(record, ClusterVersionSet)]


def test_a_snapshot_keeps_the_version():
    state = cluster_of(NEW, NEW)
    execute(state, SetClusterVersion(version=BASELINE + 1))
    copy = ClusterState()
    for record in state.snapshot():
        copy.replay(CODEC.decode(*CODEC.encode(record)))
    assert copy == state


ranges = st.tuples(st.integers(14, 20), st.integers(0, 4)).map(
    lambda pair: VersionRange(earliest=pair[0], latest=pair[0] + pair[1])
)


@given(st.integers(14, 20), st.lists(st.none() | ranges, min_size=1, max_size=6))
def test_next_version_never_excludes_a_member(active, members):
    version = next_version(active, members)
    if version is None:
        assert any(
            supported is None or not supported.earliest <= active + 1 <= supported.latest
            for supported in members
        )
    else:
        assert version == active + 1
        assert all(join_error(version, supported) is None for supported in members)


@pytest.mark.parametrize("versions", [OLD, NEW])
def test_broker_version_range_is_stored(versions):
    state = cluster_of(versions)
    assert state.brokers.by_id[0].versions == versions
    assert replace(state.brokers.by_id[0], versions=OLD).versions == OLD
