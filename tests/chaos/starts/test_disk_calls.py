"""A disk call that fails during a start costs no state, and at most one more start."""

import errno
import random
import re
import zlib

import pytest
from confluent_kafka import KafkaException

from engine.storage.scrubber import UNREADABLE_WAIT_S
from tests.chaos.starts.stored_broker import Fault, StoredBroker
from tests.support.seeds import FIRST_SEED
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.integration, pytest.mark.timeout(300)]
pytest.importorskip("obstore")

SAMPLE, SLICES = 3, 4
PARTS = [pytest.param(part, marks=pytest.mark.xdist_group(f"slice-{part}")) for part in range(SLICES)]


@pytest.fixture(scope="module")
def killed(tmp_path_factory):
    return StoredBroker(tmp_path_factory.mktemp("killed"), is_killed=True)


@pytest.fixture(scope="module")
def stopped(tmp_path_factory):
    return StoredBroker(tmp_path_factory.mktemp("stopped"), is_killed=False)


def faults_of(broker):
    """Return the faults of each call. Only reads tell topics apart, because each topic has its own loader."""
    points = sorted(
        {
            re.escape(each)
            if each.startswith("read ")
            else re.sub(r"kafka/\w+", "kafka/[^/]+", re.escape(each))
            for each in broker.points()
        }
    )

    def starting_with(*calls):
        return [each for each in points if each.startswith(calls)]

    return [
        *map(Fault, points),
        *(Fault(each, kind) for each in starting_with("read", "sync") for kind in ("once", "all")),
        *(
            Fault(each, errno=errno.ENOSPC)
            for each in starting_with("write", "sync", "make_directory", "rename")
        ),
    ]


def slice_of(faults, part):
    """Select by a checksum, because the calls differ a little between starts, which would shift positions."""
    return [each for each in faults if zlib.crc32(repr(each).encode()) % SLICES == part]


def failures(broker, faults):
    errors = {}
    for fault in faults:
        try:
            broker.start_with(fault)
        except Exception as error:
            errors[fault] = f"{error!r}\n{broker.process.log_tail(8)}"
    return errors


@pytest.mark.xdist_group("stopped")
@pytest.mark.parametrize("topic", ["__consumer_offsets", "__transaction_state", "_schemas", "decided"])
def test_state_is_loaded_once_read_errors_end(stopped, topic):
    assert stopped.start_with(Fault(rf"read data/.*/{topic}/.*\.log"))


@pytest.mark.xdist_group("stopped")
def test_a_read_error_in_the_config_file_is_no_configuration_error(stopped):
    assert stopped.start_with(Fault(r"python open redpanda\.yaml"))


@pytest.mark.xdist_group("killed")
@pytest.mark.parametrize("point", [r"sync data/kafka/.*\.log", "sync_directory data/kafka/.*/N_N"])
def test_old_write_back_errors_of_many_files_need_no_second_start(killed, point):
    assert killed.start_with(Fault(point, "once"))
    assert killed.process.log_path.read_text().count("a sync failed") == 1


@pytest.mark.xdist_group("stopped")
def test_a_late_bucket_is_used_once_it_appears(stopped):
    stopped.restore()
    hidden = stopped.bucket.rename(stopped.bucket.with_name("hidden"))
    stopped.bucket.touch()  # no directory can be created in its place
    try:
        stopped.start_and_use()
        stopped.bucket.unlink()
        hidden.rename(stopped.bucket)
        stopped.require_full_service()
    finally:
        stopped.process.kill()


@pytest.mark.xdist_group("killed")
def test_a_sample_of_the_calls_may_fail(killed):
    assert not failures(killed, random.Random(FIRST_SEED).sample(faults_of(killed), SAMPLE))


@pytest.mark.soak
def test_a_coordinator_waits_for_records_that_stay_unreadable(stopped):
    switch = stopped.inject(Fault(r"read data/.*/(__consumer_offsets|__transaction_state|decided)/.*\.log"))
    with stopped.process:
        with pytest.raises(KafkaException):
            stopped.committed(timeout_s=1.5 * UNREADABLE_WAIT_S)
        wait_until(lambda: "producers in a damaged part" in stopped.process.log())
        assert not stopped.health()["is_healthy"]
        switch.unlink()
        wait_until(lambda: stopped.health()["is_healthy"] and stopped.committed() >= 0)
        stopped.require_full_service()


@pytest.mark.soak
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("part", PARTS)
def test_each_call_may_fail_after_a_kill(killed, part):
    assert not failures(killed, slice_of(faults_of(killed), part))


@pytest.mark.soak
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("part", PARTS)
def test_each_read_may_fail_after_a_stop(stopped, part):
    """Such a start reads less, so it meets the errors later."""
    reads = [each for each in faults_of(stopped) if each.point.startswith("read")]
    assert not failures(stopped, slice_of(reads, part))
