"""Changes through the controller while brokers stall: a command that fails says so if its change can still apply."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.support.brokers.local_cluster import LocalCluster

pytestmark = [pytest.mark.integration, pytest.mark.timeout(400), pytest.mark.usefixtures("forked_commands")]

PREPARATION = (
    "topic create doomed grown altered moved disabled -r 1",
    "security user create leaver -p sesame-sesame",
    "security role create obsolete",
    "security role create staff",
    "security acl create --allow-principal leaver --topic old --operation read",
)
CHANGES = {
    "topic create fresh": ("topic list", "fresh"),
    "topic delete doomed --yes": ("topic list", "doomed"),
    "topic add-partitions grown -n 76": ("topic list grown", "77"),
    "topic alter-config altered --set retention.ms=987654321": ("topic describe altered -c", "987654321"),
    "group alter-config readers --set consumer.session.timeout.ms=54321": ("group describe-config readers", "54321"),
    "cluster config set log_retention_ms 876543210": ("cluster config get log_retention_ms", "876543210"),
    "cluster quotas alter --name client-id=app --add producer_byte_rate=765432": ("cluster quotas describe", "765432"),
    "cluster partitions disable disabled --all": ("cluster partitions list --all --disabled-only", "disabled"),
    "cluster maintenance enable 2": ("cluster maintenance status --format json", '"enabled":true'),
    "security user create joiner -p sesame-sesame": ("security user list", "joiner"),
    "security user delete leaver --yes": ("security user list", "leaver"),
    "security role create auditors": ("security role list", "auditors"),
    "security role delete obsolete --no-confirm": ("security role list", "obsolete"),
    "security role assign staff --principal ann": ("security role describe staff", "ann"),
    "security acl create --allow-principal bob --topic new --operation read": ("security acl list", "bob"),
    "security acl delete --allow-principal leaver --no-confirm": ("security acl list", "leaver"),
}  # fmt: skip
"""Each change, a command that shows its effect, and the text that appears or disappears there."""


@pytest.fixture
def cluster(tmp_path):
    local = LocalCluster(tmp_path).start(3)
    yield local
    local.purge()


@pytest.mark.parametrize(
    "step",
    [
        "followers stall while the leader appends",
        pytest.param("followers stall until the leader has resigned", marks=pytest.mark.soak),
        pytest.param("the others stall while a follower forwards", marks=pytest.mark.soak),
    ],
)
def test_no_change_applies_after_it_was_reported_as_refused(cluster, step):
    def shown():
        return {line: text in cluster.rpk(*check.split()).stdout for line, (check, text) in CHANGES.items()}

    def controller(*flags):
        return cluster.json("cluster", "info", "-b", *flags)["controller_id"]

    for line in PREPARATION:
        cluster.rpk(*line.split())
    cluster.wait_until_healthy("the cluster is not healthy")
    before, leader = shown(), controller()
    entry = (leader + 1) % 3 if "forwards" in step else leader
    only = ("-X", f"admin.hosts={cluster.admin(entry)}", "-X", f"brokers={cluster.addresses(entry)}")
    cluster.rpk("container", "pause", *(str(node) for node in range(3) if node != entry))
    if "resigned" in step:
        cluster.wait(lambda: '"controller_id":-1' in health(cluster, only), "the leader does not resign")
    with ThreadPoolExecutor(len(CHANGES)) as pool:
        results = pool.map(
            lambda line: cluster.rpk(*line.split(), *only, "--timeout=12s", expected=None), CHANGES
        )
        results = dict(zip(CHANGES, results, strict=True))
    cluster.rpk("container", "heal")
    cluster.wait_until_healthy("the cluster does not recover")
    cluster.rpk("topic", "create", "barrier", "-r", "1")
    after = shown()
    assert {done.returncode for done in results.values()} <= {1, 3}
    applied = {
        line: done.stdout + done.stderr for line, done in results.items() if after[line] != before[line]
    }
    assert {line: text for line, text in applied.items() if "may still" not in text} == {}


def health(cluster, flags):
    return cluster.rpk("cluster", "health", "--format", "json", *flags, expected=None).stdout
