"""Cluster files that are too large or malformed are refused before a cluster is contacted."""

from pathlib import Path

import pytest

from rpk.config.typed_yaml import Document
from rpk.declarative import limits
from rpk.declarative.agent.settings import AgentSettings
from rpk.declarative.schema_source import check_versions
from rpk.declarative.source import Source
from rpk.declarative.state import Schema
from rpk.out.errors import ConfigError, UsageError

NESTED_ALIASES = "properties:\n  superusers:\n  - &l0 [x, x]\n" + "".join(
    f"  - &l{level + 1} [*l{level}, *l{level}]\n" for level in range(22)
)
REFUSED = {
    "2,000,000 values": NESTED_ALIASES,
    "32 MiB with its aliases": f"topics: [&a {'x' * 100_000}{', *a' * 400}]",
    "nested too deeply": "topics: " + "[" * 128 + "]" * 128,
    "200,000 objects": f"acls: [{{principal: a, topics: [{'t,' * 500}], operations: [{'read,' * 500}]}}]",
    "a second YAML document": "topics: [a]\n---\ntopics: [b]\n",
    "not valid YAML": "topics: [a",
}


def read(text):
    Path("cluster.yaml").write_text(text)
    return Source.from_path("cluster.yaml", {})


@pytest.mark.parametrize("expected", REFUSED)
def test_file_is_refused_with_its_line(home, expected):
    with pytest.raises(ConfigError, match=r"cluster.yaml:\d") as raised:
        read(REFUSED[expected])
    assert expected in f"{raised.value.message} {raised.value.cause}"


def test_oversized_file_is_refused(home, monkeypatch):
    monkeypatch.setattr(limits, "BYTES_MAX", 1 << 20)
    with pytest.raises(ConfigError, match="exceeds 1 MiB"):
        read("#" * (2 << 20))


def test_ordinary_aliases_are_expanded(home):
    source = read("topics: [&a {name: a, partitions: 3}, {<<: *a, name: b}]")
    assert source.desired.topics["b"].partitions == 3


@pytest.mark.parametrize(
    ("end", "expected"),
    [("... # end", True), ("...\n\n# end\n", True), ("...\nb: 1", False), ("....", False), ("# ...", False)],
)
def test_only_comments_may_follow_the_end_marker(end, expected):
    assert Document("file", f"a: 1\n{end}").has_end_marker == expected


def test_error_shortens_a_huge_value():
    message = Document("file", "a: 1").error(("a",), f"{'x' * 100_000} is wrong").message
    assert len(message) < 5000
    assert message.endswith("is wrong")


def test_login_in_the_agents_url_is_refused(home):
    Path("agent.yaml").write_text("source: {url: 'https://a:b@127.0.0.1/c'}\nallow: {kinds: [topics]}")
    with pytest.raises(ConfigError, match="has a login"):
        AgentSettings("agent.yaml", {})


def test_metadata_beyond_the_depth_limit_is_refused():
    def versions(depth):
        return [Schema('"int"', "AVRO", (), '{"a":' * depth + "1" + "}" * depth)]

    check_versions(versions(127))
    with pytest.raises(UsageError, match="metadata is invalid: it is nested too deeply"):
        check_versions(versions(128))
