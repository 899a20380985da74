"""The texts of earlier releases give the same entries as the fields of this one."""

import pytest

from engine.model.health_entries import DAMAGED, DISK_FAILURE, REFUSED, Entry, parse_entry


@pytest.mark.parametrize(
    "entry",
    [
        Entry(DAMAGED, 12, "kafka/a.b/3"),
        Entry(REFUSED, 2, detail="node 3: its certificate is missing"),
        Entry(DISK_FAILURE, 1, "kafka/t/0", "EMFILE", "t/0: [Errno 24] Too many open files: '/data'"),
        Entry(DISK_FAILURE, 1, "kafka/t/0", "ENFILE", "t/0: [Errno 23] Too many open files in system"),
        Entry(DISK_FAILURE, 1, "kafka/t/0", "ENOENT", "t/0: its active segment /data/0.log was replaced"),
        Entry(DISK_FAILURE, 1, None, "EROFS", "/data/0: the file system is read-only"),
        Entry(DISK_FAILURE, 1, "kafka/t/0", None, "t/0: the flusher stopped:\nKeyError()"),
    ],
)
def test_text_is_parsed_back(entry):
    assert parse_entry(entry.kind, entry.text) == entry


def test_a_gossiped_failure_names_no_broker():
    assert parse_entry(DISK_FAILURE, "t/0: Input/output error", 4)[1:4] == (4, "kafka/t/0", "EIO")
