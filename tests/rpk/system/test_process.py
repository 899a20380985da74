"""Process identities, which `cluster.json` keeps across releases."""

import os
import signal
import subprocess
from pathlib import Path

import psutil
import pytest

from rpk.system import process

pytestmark = pytest.mark.integration


@pytest.fixture
def child():
    with subprocess.Popen(["sleep", "600"]) as sleeper:
        yield sleeper
        sleeper.kill()


def recorded(pid):
    """Return the identity as earlier releases stored it, from field 22 of /proc/PID/stat."""
    return process.Identity(pid, int(Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[19]))


def test_an_identity_recorded_by_an_earlier_release_is_recognised(child):
    identity = recorded(child.pid)
    assert process.is_running(identity)
    assert not process.is_running(process.Identity(child.pid, identity.start_ticks - 1))
    assert process.identify(0) is None


def test_setting_the_clock_does_not_change_an_identity(child, tmp_path, monkeypatch):
    before = process.identify(child.pid)
    (tmp_path / "stat").write_text(f"btime {psutil.boot_time() + 3600:.0f}\n")
    (tmp_path / str(child.pid)).symlink_to(f"/proc/{child.pid}")
    with monkeypatch.context() as patch:
        patch.setattr(psutil, "PROCFS_PATH", str(tmp_path))
        after = process.identify(child.pid)
    psutil.boot_time()  # reset the boot time that older psutil versions cache
    assert after == before == recorded(child.pid)


def test_a_suspended_process_runs_and_a_zombie_does_not(child):
    identity = process.identify(child.pid)
    assert not process.is_stopped(identity)
    child.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, child.pid, os.WSTOPPED | os.WNOWAIT)
    assert (process.is_stopped(identity), process.is_running(identity)) == (True, True)
    child.kill()
    os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOWAIT)
    assert process.identify(child.pid) is None
