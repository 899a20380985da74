"""Deeply nested YAML crashes neither the editor of redpanda.yaml nor the reader of the tuner state."""

import pytest

from engine.base.nesting import DEPTH_MAX
from rpk.tune.facts.state_file import parse_state

DEEP = "a: " + "[" * 100_000 + "]" * 100_000


@pytest.mark.parametrize(
    "text",
    [DEEP, f"b: !tag c\n{DEEP}", "b: &b [*b]\na:\n" + "- " * 100_000],
    ids=["flow", "after a tag", "after a recursive alias"],
)
def test_a_deep_node_file_is_refused_and_kept(invoke, tmp_path, text):
    path = tmp_path / "redpanda.yaml"
    path.write_text(text)
    done = invoke("redpanda", "mode", "dev", "--config", str(path))
    assert done.status and "nested too deeply" in done.stderr
    assert DEEP not in text or "128 levels" in done.stderr, "the slow round-trip parser ran"
    assert path.read_text() == text


def test_a_deep_state_file_is_ignored():
    assert parse_state(DEEP) == {}


def test_a_node_file_is_edited_up_to_the_limit_and_no_further(invoke, tmp_path):
    path = tmp_path / "redpanda.yaml"
    path.write_text("redpanda: {data_directory: /d}\n")

    def set_depth(depth):
        value = '{"a":' * (depth - 2) + "1" + "}" * (depth - 2)
        return invoke("redpanda", "config", "set", "extra.a", value, "--config", str(path))

    assert set_depth(DEPTH_MAX).status == 0
    text = path.read_text()
    done = set_depth(DEPTH_MAX + 1)
    assert (done.status, path.read_text()) == (2, text)
    assert "128 levels" in done.stderr
