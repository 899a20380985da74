"""Tests that the ACL hints in authorization errors are enough to make each command succeed."""

import shlex

import pytest

from tests.rpk.security.sasl_broker import broker

pytestmark = pytest.mark.integration

__all__ = ["broker"]

ROUNDS_MAX = 8
COMMANDS = (
    "topic create fresh -p 1",
    "topic list orders",
    "topic describe orders -a",
    "topic describe-storage orders",
    "topic alter-config orders --set retention.ms=7200000",
    "topic add-partitions orders -n 1",
    "topic produce orders",
    "topic produce orders -k key --compression gzip",
    "topic consume orders -n 1",
    "topic consume orders -o :end",
    "topic consume orders -g readers -n 1",
    "topic trim-prefix orders -o 1 -p 0 --no-confirm",
    "group list",
    "group describe billing",
    "group describe billing -s",
    "group seek billing --to start --topics orders",
    "group offset-delete billing -t orders:0",
    "group delete billing",
    "cluster info orders",
    "cluster logdirs describe",
    "security acl list",
    "security acl explain app read topic:orders",
    "security acl create --allow-principal bob --operation read --topic orders",
    "security acl delete --allow-principal bob --no-confirm",
    "topic delete orders --no-confirm",
)


@pytest.fixture
def cluster(invoke, broker, monkeypatch):
    """A `run(user, line)` function for a cluster with the user app, the topic orders and the group billing."""

    def run(user, line, stdin=""):
        monkeypatch.setenv("RPK_USER", user)
        return invoke(*shlex.split(line), "--timeout", "10s", stdin=stdin)

    for line in (
        "security user create app --password secret",
        "topic create orders -p 2",
        "topic produce orders -p 0",  # the commands below need records there
        "topic consume orders -g billing -n 3",
    ):
        done = run("admin", line, "one\ntwo\nthree\n")
        assert done.status == 0, done
    return run


def test_every_command_succeeds_after_applying_its_acl_hints(cluster):
    failures = []
    for line in COMMANDS:
        assert cluster("admin", "security acl delete --no-confirm").status == 0
        applied_hints = []
        for _ in range(ROUNDS_MAX):
            done = cluster("app", line, "four\n")
            if done.status in {0, 10}:
                break
            hints = [text[6:].strip() for text in done.stderr.splitlines() if text.startswith("hint: ")]
            output = done.stdout + done.stderr
            if (
                len(hints) != 1
                or not hints[0].startswith("rpk security acl create --allow-principal User:app ")
                or hints[0] in applied_hints
                or "User:app may not" not in output
                or "from 127.0.0.1" not in output
            ):
                failures.append(f"$ rpk {line}\n{output}(after {applied_hints})")
                break
            applied_hints.append(hints[0])
            granted = cluster("admin", hints[0].removeprefix("rpk "))
            if granted.status:
                failures.append(f"$ rpk {line}\n{output}$ {hints[0]}\n{granted.stderr}")
                break
        else:
            failures.append(f"$ rpk {line}: no end after {applied_hints}")
    assert not failures, "\n".join(failures)
