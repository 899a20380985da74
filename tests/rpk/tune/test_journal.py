"""Tests that the tuning journal survives a kill at any point and that revert restores the host exactly."""

import contextlib
import json
import os
import signal
import zlib
from pathlib import Path

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from rpk.out.errors import OperationFailed
from rpk.tune.executors import revert as undo
from rpk.tune.executors.apply import apply_plan
from rpk.tune.journal import FILE, Journal, read_entries
from rpk.tune.plan import Step
from rpk.tune.records import RecordError, from_record, to_record
from tests.rpk.tune.conftest import everything, plan_of
from tests.support.fakes.kernel import snapshot_tree
from tests.support.fakes.machines import BOOT_ID, ec2_ena, gcp_virtio
from tests.support.properties import examples

NAMES = ["swappiness", "disk_scheduler", "coredump", "ballast_file", "disk_irq", "cpu_latency"]


def apply_or_revert(kernel, *, is_revert=False):
    with Journal(kernel) as journal:
        if is_revert:
            undo.revert(kernel, journal, BOOT_ID, names=None, forced=False, timeout_s=1)
        else:
            apply_plan(kernel, plan_of(kernel, NAMES), journal, timeout_s=1)


def in_child(action):
    """Run `action` in a forked child and return whether SIGKILL ended it."""
    child = os.fork()
    if not child:
        try:
            action()
        finally:
            os._exit(0)
    _, status = os.waitpid(child, 0)
    return os.WIFSIGNALED(status) and os.WTERMSIG(status) == signal.SIGKILL


def kill_everywhere(fake_host, before, *, is_revert):
    """Kill a run at each side effect in turn and assert that revert restores `before`. Return the kill count."""
    at = 0
    while True:
        if is_revert:
            apply_or_revert(fake_host.kernel())
        killed = in_child(lambda at=at: apply_or_revert(fake_host.kernel(kill_at=at), is_revert=is_revert))
        for each in read_entries(fake_host.kernel()):
            assert each.boot_id == BOOT_ID
        apply_or_revert(fake_host.kernel(), is_revert=True)
        left = read_entries(fake_host.kernel())
        assert not left
        assert dict(snapshot_tree(fake_host.root).items()) == before, f"killed at effect {at}"
        if not killed:
            return at
        at += 1


@pytest.mark.integration
def test_killed_at_every_step_of_apply(tmp_path):
    fake_host = gcp_virtio(tmp_path)
    assert kill_everywhere(fake_host, snapshot_tree(fake_host.root), is_revert=False) > 15


@pytest.mark.integration
def test_killed_at_every_step_of_revert(tmp_path):
    fake_host = gcp_virtio(tmp_path)
    assert kill_everywhere(fake_host, snapshot_tree(fake_host.root), is_revert=True) > 15


@pytest.mark.integration
def test_revert_restores_host_after_several_killed_runs(tmp_path):
    fake_host = gcp_virtio(tmp_path)
    before = snapshot_tree(fake_host.root)
    for at in (3, 9, 17, 12, 1):
        in_child(lambda at=at: apply_or_revert(fake_host.kernel(kill_at=at)))
    apply_or_revert(fake_host.kernel(), is_revert=True)
    assert snapshot_tree(fake_host.root) == before


def test_interrupted_reload_is_repeated_by_the_next_run(tmp_path):
    from tests.support.fakes.machines import nvme_server

    fake_host = nvme_server(tmp_path)
    kernel = fake_host.kernel()
    plan = plan_of(kernel, ["net"])
    first = plan.steps[0]
    with Journal(kernel) as journal:
        journal.intend(BOOT_ID, [first])
        kernel.replace_file(first.action.path, first.action.new.text, first.action.new.mode)
    reloaded = []
    with Journal(kernel) as journal:
        from rpk.tune.executors import apply

        original = apply.reload
        apply.reload = lambda host, action, timeout_s: reloaded.append(action.reload)
        try:
            apply_plan(kernel, plan_of(kernel, ["net"]), journal, timeout_s=1)
        finally:
            apply.reload = original
    assert reloaded == [("systemctl", "try-restart", "irqbalance")]


@pytest.fixture
def tuned_host(tmp_path):
    """The fake kernel, journal bytes and journal entry count of a tuned host."""
    kernel = ec2_ena(tmp_path).kernel()
    apply_or_revert(kernel)
    return kernel, Path(kernel.at(FILE)).read_bytes(), len(read_entries(kernel))


@settings(max_examples=examples(60), suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(
    share=st.floats(min_value=0, max_value=1),
    zeros=st.integers(min_value=0, max_value=30),
    bits=st.integers(min_value=1, max_value=255),
)
def test_torn_tail_is_dropped_and_corruption_is_reported(tuned_host, share, zeros, bits):
    kernel, whole, count = tuned_host
    path = kernel.at(FILE)
    os.makedirs(os.path.dirname(path), exist_ok=True)
    Path(path).write_bytes(whole[: int(share * len(whole))] + b"\0" * zeros)
    assert len(read_entries(kernel)) <= count
    with Journal(kernel) as journal:
        assert len(journal.entries()) <= count
    # An empty journal deletes itself, so recreate its directory.
    os.makedirs(os.path.dirname(path), exist_ok=True)
    at = int(share * (whole.rfind(b"\n", 0, len(whole) - 1) - 1))
    Path(path).write_bytes(whole[:at] + bytes([whole[at] ^ bits]) + whole[at + 1 :])
    with pytest.raises(OperationFailed, match="corrupt"), Journal(kernel):
        pass
    assert os.path.getsize(path) == len(whole), "a damaged journal is not touched"


def test_a_journal_of_a_newer_rpk_is_refused_and_not_touched(tuned_host):
    kernel, whole, _ = tuned_host
    path = Path(kernel.at(FILE))
    first, _, rest = whole.partition(b"\n")
    line = json.dumps({**json.loads(first[9:]), "version": 99}).encode()
    newer = b"%08x %s\n" % (zlib.crc32(line), line) + rest + b"torn"
    path.write_bytes(newer)
    with pytest.raises(OperationFailed, match="newer version of rpk"), Journal(kernel):
        pass
    with pytest.raises(OperationFailed, match="newer version of rpk"):
        read_entries(kernel)
    assert path.read_bytes() == newer


@pytest.mark.integration
def test_intent_is_journaled_before_the_first_write(tmp_path):
    fake_host = ec2_ena(tmp_path)
    assert in_child(lambda: apply_or_revert(fake_host.kernel(kill_at=0)))
    plan = plan_of(fake_host.kernel(), NAMES)
    assert [each.action.target for each in read_entries(fake_host.kernel())] == [
        step.action.target for step in plan.steps
    ]


def test_intent_is_synced_before_the_first_write(tmp_path, monkeypatch):
    kernel = ec2_ena(tmp_path).kernel()
    plan = plan_of(kernel, NAMES)
    events = []

    def fsync(descriptor):
        name = os.readlink(f"/proc/self/fd/{descriptor}")
        events.append(
            (
                name.removeprefix(kernel.root),
                b"cpu_latency" in Path(name).read_bytes() if os.path.isfile(name) else None,
            )
        )

    monkeypatch.setattr(os, "fsync", fsync)
    monkeypatch.setattr(kernel, "_crash_point", lambda: events.append("effect"))
    with Journal(kernel) as journal:
        apply_plan(kernel, plan, journal, timeout_s=1)
    before = events[: events.index("effect")]
    # The new directories and the journal's directory entry are synced, then its content through the last step.
    assert ("/var/lib/rpk", None) in before
    assert ("/var/lib/rpk/tune", None) in before
    assert before[-1] == (FILE, True)


def test_journal_is_compacted(tmp_path, monkeypatch):
    from rpk.tune import journal as module

    monkeypatch.setattr(module, "DEAD_LINES_MAX", 10)
    kernel = ec2_ena(tmp_path).kernel()
    sizes = []
    with Journal(kernel) as keeper:
        keeper.intend(
            BOOT_ID, [Step(tuner="x", action=plan_of(kernel, ["aio_events"]).steps[0].action, owners=("x",))]
        )
    for _ in range(20):
        with Journal(kernel) as journal:
            apply_plan(kernel, plan_of(kernel, ["swappiness"]), journal, timeout_s=1)
            undo.revert(kernel, journal, BOOT_ID, names={"swappiness"}, forced=False, timeout_s=1)
        sizes.append(os.path.getsize(kernel.at(FILE)))
    assert max(sizes) < 8000
    assert len(read_entries(kernel)) == 1


def test_unwritable_journal_prevents_tuning(tmp_path):
    fake_host = ec2_ena(tmp_path)
    fake_host.file("/var/lib/rpk", "a file")
    before = snapshot_tree(fake_host.root)
    with pytest.raises(OperationFailed, match="nothing was changed"):
        apply_or_revert(fake_host.kernel())
    assert snapshot_tree(fake_host.root) == before


@pytest.mark.parametrize("machine_name", ["nvme_server", "azure", "gcp_virtio"])
def test_actions_round_trip_through_json(machine, machine_name):
    import json

    kernel = machine(machine_name).kernel()
    for parameters in (everything(), everything(mode="dedicated", dedicated_ratio=2)):
        for step in plan_of(kernel, None, parameters).steps:
            data = json.loads(json.dumps(to_record(step.action)))
            assert from_record(data) == step.action
            assert from_record(to_record(step.action.inverse())).inverse() == step.action


JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | st.text(max_size=5),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=5), inner, max_size=3),
    max_leaves=8,
)


@given(JSON, st.sampled_from(["value", "file", "channels", "directory", "no"]))
def test_any_data_is_an_action_or_an_error(data, kind):
    for each in (data, {**data, "kind": kind} if isinstance(data, dict) else None):
        with contextlib.suppress(RecordError):
            from_record(each)
