"""The data directory, not the operating system, decides whether topic names may differ only in case."""

import os
from pathlib import Path

from engine.node.case_folding import ignores_case
from engine.storage import layout
from engine.storage.disk import HostDisk
from engine.storage.own_name import restore_misplaced


def folded(path):
    found = Path("/")
    for part in Path(path).parts[1:]:
        names = os.listdir(found) if found.is_dir() else ()
        found /= next((name for name in names if name.lower() == part.lower()), part)
    return str(found)


class FoldingDisk(HostDisk):
    """Names keep their case, and match in any case."""

    def status(self, file):
        return super().status(folded(file))

    def list_directory(self, path):
        return super().list_directory(folded(path))

    def make_directory(self, path):
        super().make_directory(folded(path))

    def sync_directory(self, path):
        super().sync_directory(folded(path))

    def rename(self, old, new):
        super().rename(folded(old), folded(new))

    def unlink(self, path):
        super().unlink(folded(path))


def test_case_folding_is_found_by_trying_it(tmp_path):
    (tmp_path / layout.LOCK).touch()
    assert ignores_case(FoldingDisk(), tmp_path)
    assert not ignores_case(HostDisk(), tmp_path)


def test_a_log_leaves_the_directory_of_a_deleted_namesake(tmp_path):
    log = tmp_path / "kafka/Orders/0_7"
    log.mkdir(parents=True)
    (log.parent / ".DS_Store").touch()
    (log / layout.PARTITION_FILE).write_text("kafka/orders/0_7\n")
    restore_misplaced(FoldingDisk(), str(tmp_path), 0)
    assert os.listdir(tmp_path / "kafka") == ["orders"]
    assert os.listdir(tmp_path / "kafka/orders") == ["0_7"]
