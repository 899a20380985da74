import pytest

from rpk.declarative.merging import cluster_files
from rpk.out.errors import RpkError


def test_a_directory_is_read_whole_or_not_at_all(tmp_path):
    (tmp_path / "a.yaml").write_text("topics: [a]")
    (tmp_path / "b.json").write_text('{"topics": ["b"]}')
    (tmp_path / "schema.json").write_text('{"type": "object", "properties": {}}')
    assert cluster_files([str(tmp_path)]) == [str(tmp_path / name) for name in ("a.yaml", "b.json")]
    (tmp_path / "team").symlink_to("../absent")
    with pytest.raises(RpkError, match="team"):
        cluster_files([str(tmp_path)])
