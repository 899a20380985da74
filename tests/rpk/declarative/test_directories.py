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


@pytest.mark.parametrize("depth", [200, 200_000])
def test_deep_json_is_classified_by_its_top_level_keys(tmp_path, depth):
    nested = "[" * depth + "]" * depth
    (tmp_path / "cluster.json").write_text(f'{{"topics": {nested}}}')
    (tmp_path / "schema.json").write_text(f'{{"type": {nested}}}')
    assert cluster_files([str(tmp_path)]) == [str(tmp_path / "cluster.json")]
