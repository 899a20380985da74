"""Validation of the deployment section. tests/servers applies it to hosts."""

import hashlib

import pytest

from rpk.config.cluster_file import Release
from rpk.config.run import Run
from rpk.declarative import releases
from rpk.declarative.agent.hosts import check_allowed
from rpk.declarative.agent.settings import AgentSettings
from rpk.declarative.source import Source
from rpk.out.errors import ConfigError, OperationFailed

ALLOW = "{hosts: [a], release_sources: ['https://files.test/rpk', releases/]}"


def check(home, release, hosts="a", allow=ALLOW):
    (home / "agent.yaml").write_text(f"source: {{git: repository}}\nallow: {allow}\n")
    (home / "c.yaml").write_text(
        f"deployment:\n  hosts: [{hosts}]\n  release: {{{release}, sha256: {'1' * 64}}}\n"
    )
    source = Source.from_path(str(home / "c.yaml"), {})
    check_allowed(AgentSettings(str(home / "agent.yaml"), {}), source)
    return source.deployment


@pytest.mark.parametrize("release", ["url: 'https://files.test/rpk/1.2/rpk'", "file: releases/rpk_1.deb"])
def test_allowed_hosts_and_sources_pass(home, release):
    assert [host.name for host in check(home, release).hosts] == ["a"]


@pytest.mark.parametrize(
    "release",
    [
        "url: 'https://files.test/rpk-other/rpk'", "url: 'https://files.test/rpk/../x'", "url: 'https://files.test/rpk/%2e%2e/x'",
        "url: 'https://files.test/rpk/x?to=y'", "file: releases/../rpk", "file: /tmp/rpk",
    ],
)  # fmt: skip
def test_a_release_outside_the_allowed_sources_is_refused(home, release):
    with pytest.raises(ConfigError, match=r"c\.yaml:3.*may not install"):
        check(home, release)


@pytest.mark.parametrize(
    ("hosts", "allow"),
    [
        ("a", "{kinds: [topics]}"),
        ("root@a", ALLOW),
        ("{name: a, address: '10.0.0.1,b'}", ALLOW),
        ("a, a", ALLOW),
    ],
)
def test_only_listed_hosts_are_accepted(home, hosts, allow):
    with pytest.raises(ConfigError, match=r"c\.yaml:2"):
        check(home, "file: releases/rpk", hosts, allow)


def test_only_a_release_with_the_checksum_is_kept(home):
    run, file = Run(environment={"HOME": str(home)}), home / "rpk"
    release = Release(hashlib.sha256(b"good").hexdigest().upper(), file=str(file))
    file.write_bytes(b"bad")
    with pytest.raises(OperationFailed, match="has the checksum"):
        releases.fetch(run, release)
    file.write_bytes(b"good")
    releases.fetch(run, release)
    file.write_bytes(b"bad")
    assert (home / releases.fetch(run, release)).read_bytes() == b"good"
