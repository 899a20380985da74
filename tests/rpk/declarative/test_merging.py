"""`plan` and `apply` with several cluster files."""

from pathlib import Path

import pytest

pytestmark = pytest.mark.integration


def write(files):
    for name, text in files.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(text)


@pytest.mark.parametrize("flags", [("-f", "all/team/a.yml", "-f", "all/b.yaml"), ("-f", "all")])
def test_prune_keeps_the_topics_of_every_file(rpk, home, flags):
    rpk("topic", "create", "merged.a", "merged.stray", "--if-not-exists")
    write(
        {
            "all/team/a.yml": "topics: [merged.a, merged.b]\nschemas: [{name: merged, file: id.avsc}]\n...\n",
            "all/team/id.avsc": '"long"',
            "all/b.yaml": "topics: [merged.b]\nprune: {topics: [merged.]}\n...\n",
            "all/.hidden.yaml": "not a cluster file",
        }
    )
    rpk("cluster", "apply", *flags, "--prune", "--yes")
    names = rpk("topic", "list").stdout.split()
    assert [name for name in names if name.startswith("merged.")] == ["merged.a", "merged.b"]
    rpk("cluster", "plan", *flags, "--prune", "--exit-code")


@pytest.mark.parametrize(
    ("first", "second", "expected"),
    [
        ("topics: [x:1]", "topics: [x:2]", ("b.yaml:2: topics[0]", "differently at a.yaml:1")),
        ("absent: {topics: [x]}", "topics: [x]", ("a.yaml:1: absent.topics[0]", "declared at b.yaml:2")),
        ("cluster_id: a", "cluster_id: b", ("b.yaml:2: cluster_id", "a.yaml:1")),
        ("topics: [x]", "cluster_id: other", ("b.yaml:2: cluster_id", "is for cluster other")),
        ("prune: {topics: [x]}\n...", "topics: [x]", ("b.yaml:", "three dots")),
        ("topics: [x]", "properties: {nonsense: 1}", ("b.yaml:2: properties.nonsense",)),
        ("topics: [x]", "topics: [y:1:9]", ("b.yaml:2: topics[0]",)),
    ],
)
def test_errors_name_the_files_and_lines_at_fault(rpk, home, first, second, expected):
    write({"a.yaml": first, "b.yaml": f"\n{second}", "c.yaml": "prune: {}\n...\n"})
    error = rpk("cluster", "plan", "-f", "a.yaml", "-f", "b.yaml", "-f", "c.yaml", "--prune", status=2).stderr
    assert all(text in error for text in expected), error


def test_properties_of_several_files_are_typed(rpk, home):
    write({"a.yaml": "properties: {log_retention_ms: 3d}", "b.yaml": "topics: [typed]"})
    assert "log_retention_ms" in rpk("cluster", "apply", "-f", "a.yaml", "-f", "b.yaml", "--yes").stdout
    rpk("cluster", "plan", "-f", "a.yaml", "-f", "b.yaml", "--exit-code")


def test_a_directory_needs_a_cluster_file_and_cannot_hold_the_revert_file(rpk, home):
    write({"all/notes.txt": ""})
    assert "no .yaml or .yml file" in rpk("cluster", "plan", "-f", "all", status=2).stderr
    write({"all/a.yaml": "topics: [x]"})
    for name, expected in (("all/a.yaml", "would overwrite"), ("all/undo.yaml", "next apply would read")):
        assert expected in rpk("cluster", "apply", "-f", "all", "--revert-file", name, status=2).stderr
