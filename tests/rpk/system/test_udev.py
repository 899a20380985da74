"""Tests of reading udev properties of this host's block devices."""

import os

import pytest

from rpk.system.host import HostReader, device_property

DISKS = sorted(os.listdir("/sys/block")) if os.path.isdir("/sys/block") else []


@pytest.mark.skipif(not DISKS, reason="there is no block device here")
def test_device_property_reads_a_real_block_device():
    pytest.importorskip("pyudev")
    assert device_property("block", DISKS[0], "DEVTYPE") == "disk"
    assert device_property("block", DISKS[0], "NO_SUCH_KEY") == ""
    assert HostReader().device_property("block", DISKS[0], "DEVTYPE") == "disk"


def test_unknown_device_has_empty_properties(tmp_path):
    assert device_property("block", "no-such-disk", "ID_SERIAL") == ""
    assert device_property("no-such-subsystem", "x", "ID_SERIAL") == ""
    assert HostReader(str(tmp_path)).device_property("block", "sda", "ID_SERIAL") == ""


def test_properties_are_empty_without_libudev(monkeypatch):
    def context():
        raise ImportError("No library named udev")

    monkeypatch.setattr(pytest.importorskip("pyudev"), "Context", context)
    assert device_property("block", "sda", "ID_SERIAL") == ""
