"""Disk self-test: its measurements are consistent and it leaves no files behind."""

import asyncio

import pytest

from engine.admin.services.disk_test import DiskTest, measure
from engine.base.worker import Worker, WorkerFailed

SHORT_TEST = {"duration_ms": 50, "parallelism": 2, "data_size": 1 << 20}


@pytest.mark.parametrize("size", [4096, 1000])
def test_writes_and_reads_are_measured(tmp_path, size):
    write, read = measure(str(tmp_path), DiskTest(**SHORT_TEST, request_size=size))
    assert (write["info"], read["info"]) == ("write run", "read run")
    for each in (write, read):
        assert each["rps"] > 0
        assert each["bps"] > 0
        assert each["p50"] <= each["p90"] <= each["p99"] <= each["p999"] <= each["max_latency"]
        assert ("warning" in each) or size == 4096
    assert list(tmp_path.iterdir()) == []


def test_insufficient_disk_space_is_reported(tmp_path):
    (result,) = measure(str(tmp_path), DiskTest(**SHORT_TEST, request_size=2 << 20))
    assert "not enough free disk space" in result["error"]


def run_in_worker(directory, test, timeout_s):
    async def scenario():
        worker = Worker("engine.admin.services.disk_test")
        try:
            return await worker.send_request(
                {"directory": str(directory), "test": {"type": "disk", **test}}, timeout_s=timeout_s
            )
        finally:
            await worker.close()

    return asyncio.run(scenario()).head["results"]


@pytest.mark.integration
def test_a_killed_test_leaves_no_file(tmp_path):
    with pytest.raises(WorkerFailed, match="did not respond"):
        run_in_worker(tmp_path, SHORT_TEST | {"duration_ms": 300_000}, 0.2)
    assert list(tmp_path.iterdir()) == []


@pytest.mark.integration
def test_os_error_is_returned_as_a_result(tmp_path):
    assert run_in_worker(tmp_path / "missing", SHORT_TEST, 60) == [
        {"info": "", "error": "No such file or directory"}
    ]
