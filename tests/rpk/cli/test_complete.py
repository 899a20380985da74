"""Shell completion: static candidates, cached cluster names, and silence when the cluster is unreachable."""

import marshal
import os
import time

import pytest

from rpk.container import cluster as clusters
from tests.support.fakes.kafka import FakeBroker


@pytest.fixture
def complete(invoke):
    def run(*argv, options=()):
        result = invoke(*options, "__complete", "--", *argv)
        assert (result.status, result.stderr) == (0, "")
        return [line.split("\t")[0] for line in result.stdout.splitlines()]

    return run


def test_commands_flags_and_settings(complete):
    assert complete("prof") == ["profile"]
    assert "use" in complete("profile", "")
    assert complete("profile", "create", "--from-re") == ["--from-redpanda"]
    assert complete("-X", "tls.c") == ["tls.ca=", "tls.cert="]
    assert complete("profile", "list", "--format", "j") == ["json"]
    assert complete("-v", "profile", "--format", "json", "li") == ["list"]
    assert "--profile" in complete("--")


@pytest.mark.parametrize(
    ("argv", "expected"),
    [
        (("cluster", "config", "set", "log_retention_m"), "log_retention_ms"),
        (("cluster", "config", "get", "log_retention_m"), "log_retention_ms"),
        (("topic", "create", "t", "-c", "retention.m"), "retention.ms="),
        (("topic", "alter-config", "t", "--delete", "retention.m"), "retention.ms"),
        (("redpanda", "mode", "prod"), "production"),
        (("redpanda", "config", "set", "redpanda.rac"), "redpanda.rack"),
        (("redpanda", "config", "set", "rpk.tune_net"), "rpk.tune_network"),
        (("redpanda", "tune", "disk_i"), "disk_irq"),
        (("redpanda", "tune", "net", "disk_i"), "disk_irq"),
        (("redpanda", "tune", "sta"), "status"),
        (("redpanda", "tune", "all", "--mode", "ded"), "dedicated"),
        (("redpanda", "tune", "help", "disk_i"), "disk_irq"),
        (("redpanda", "tune", "revert", "disk_i"), "disk_irq"),
        (("cheat", "scr"), "scripts"),
    ],
)
def test_names_known_offline(complete, monkeypatch, argv, expected):
    monkeypatch.setenv("RPK_BROKERS", "127.0.0.1:1")
    assert complete(*argv) == [expected]


def test_profile_names_are_completed(complete, invoke):
    for name in ("staging", "dr"):
        invoke("profile", "create", name)
    assert complete("profile", "use", "") == ["dr", "staging"]
    assert complete("--profile", "s") == ["staging"]


@pytest.mark.parametrize(
    "argv", [("profile", "use", ""), ("nonsense", "x", ""), ("topic", "describe", ""), ("--", "a")]
)
def test_no_candidates_prints_nothing(complete, argv, monkeypatch):
    monkeypatch.setenv("RPK_BROKERS", "127.0.0.1:1")
    assert complete(*argv) == []


def test_topics_come_from_the_cluster_then_from_the_cache(complete, home):
    with FakeBroker(topics=("orders", "other")) as broker:
        options = ("-X", f"brokers={broker.address}")
        assert complete("topic", "describe", "or", options=options) == ["orders"]
        request_count = len(broker.requests)
        assert complete("topic", "describe", "", options=options) == ["orders", "other"]
        assert len(broker.requests) == request_count
    (cached,) = (home / ".cache" / "rpk").glob("names-*")
    old = time.time() - 120
    os.utime(cached, (old, old))
    assert complete("topic", "describe", "", options=options) == ["orders", "other"]


def test_names_that_cannot_be_quoted_safely_are_not_offered(complete):
    with FakeBroker(topics=("a b", "two\nlines", "a\ttab", "\x1b[31mred", "a\u2028b", "--yes")) as broker:
        options = ("-X", f"brokers={broker.address}")
        assert complete("topic", "describe", "", options=options) == ["a b"]
        assert complete("topic", "describe", "", options=options) == ["a b"], "from the cache"


@pytest.mark.parametrize("content", [b"", b"\xff\x00", marshal.dumps((("0.0.1",), ([], [])))])
def test_a_damaged_or_outdated_cache_of_flags_is_replaced(complete, home, content):
    assert complete("profile", "create", "--from-re") == ["--from-redpanda"]
    (cached,) = (home / ".cache" / "rpk" / "syntax").iterdir()
    cached.write_bytes(content)
    assert complete("profile", "create", "--from-re") == ["--from-redpanda"]
    assert cached.read_bytes() != content


def test_flags_are_completed_where_no_cache_can_be_written(complete, home):
    (home / ".cache").write_text("not a directory")
    assert complete("profile", "create", "--from-re") == ["--from-redpanda"]


def test_cached_names_are_not_offered_for_another_profile(complete, invoke):
    with FakeBroker(topics=("orders",)) as first, FakeBroker(topics=("payments",)) as second:
        for name, broker in (("one", first), ("other", second)):
            assert invoke("profile", "create", name, "--set", f"brokers={broker.address}").status == 0
        assert complete("topic", "describe", "") == ["payments"]
        invoke("profile", "use", "one")
        assert complete("topic", "describe", "") == ["orders"]
        assert complete("--profile", "other", "topic", "describe", "") == ["payments"]
    invoke("profile", "use", "other")
    assert complete("topic", "describe", "") == []


def test_completion_uses_brokers_from_the_line_being_completed(complete):
    with FakeBroker(topics=("orders",)) as broker:
        assert complete("topic", "-X", f"brokers={broker.address}", "describe", "") == ["orders"]


def test_completion_times_out_on_an_unresponsive_address(complete, black_hole):
    assert complete("topic", "describe", "") == []
    assert 0 < sum(black_hole) <= 2


def test_unknown_shell_is_a_usage_error(invoke):
    assert invoke("generate", "shell-completion", "tcsh").status == 2


def test_name_completes_local_clusters(complete):
    assert complete("container", "stop", "--name", "") == []
    for name in ("shop", "default"):
        clusters.Cluster(directory=clusters.home(os.environ, name)).save()
    assert complete("container", "stop", "--name", "") == ["default", "shop"]
    assert complete("container", "start", "--name=s") == ["--name=shop"]
    assert complete("transform", "deploy", "--name", "") == []
