"""Applies the brokers' restart probes to the hosts of a deployment."""

from rpk.client import admin
from rpk.client.members import Member, call_members, members
from rpk.client.restart_probes import sync_delay
from rpk.config.run import Run
from rpk.out.errors import RpkError, Unhealthy
from rpk.out.wording import listed
from rpk.system.polling import Polling

IN_SYNC_S = 300.0
POLL_S = 0.5
TOPICS_NAMED_MAX = 5
PARTITIONS_MAX = 100_000
"""The partitions requested for each host and risk: enough that one large topic does not hide the others."""
_ADD_REPLICAS = "with three hosts, rpk topic alter-config TOPIC --set replication.factor=3 prevents that"
# The worst comes first. `acks1_data_loss` needs a replica that is out of sync, which delays the restart.
_EFFECTS = {
    "rf1_offline": ("partitions with only one replica are unavailable", _ADD_REPLICAS),
    "unavailable": ("partitions that lose their majority are unavailable", _ADD_REPLICAS),
    "full_acks_produce_unavailable": (
        "partitions reject writes with acks=all",
        "a min.insync.replicas below the replication factor prevents that",
    ),
}


def wait_in_sync(run: Run, limit_s: float = IN_SYNC_S) -> None:
    """Wait until every reachable host reports its replicas in sync; raise Unhealthy on timeout."""
    for _ in Polling(limit_s, POLL_S, run.is_out_of_time):
        try:
            with admin.connect(run) as client:
                addresses = {
                    name: each.address for name, each in host_members(client).items() if each.address
                }
                delay = sync_delay(client, addresses)
        except RpkError as error:
            delay = error.message
        if delay is None:
            return
    raise Unhealthy("the brokers are not in sync", cause=delay, hint="find the cause with rpk doctor")


def warn_about_risks(run: Run) -> None:
    """Warn about the partitions that a rolling restart interrupts, and about hosts that cannot report them."""
    with admin.connect(run) as client:
        hosts = host_members(client)
        risks, errors = call_members(
            hosts.values(), lambda each: client.brokers.restart_risks(PARTITIONS_MAX, each.address)
        )
    for name, member in hosts.items():
        if error := errors.get(member.node_id):
            run.out.warning(
                f"cannot check which partitions the restart of {name} interrupts: {error.message}"
            )
    named: set[str] = set()
    for risk, (effect, advice) in _EFFECTS.items():
        partitions = {name for found in risks.values() for name in found.get(risk, ())} - named
        named |= partitions
        if partitions:
            run.out.warning(f"while a host restarts, {effect}: {_topics(partitions)}; {advice}")


def _topics(partitions: set[str]) -> str:
    """List the topics of partitions that are named NAMESPACE/TOPIC/INDEX."""
    return listed(sorted({name.split("/")[1] for name in partitions}), TOPICS_NAMED_MAX)


def host_members(client: admin.AdminClient) -> dict[str, Member]:
    """Map each host's RPC address to one of its shards, preferring one whose Admin API responds."""
    names = {each["node_id"]: each["internal_rpc_address"] for each in client.brokers.all()}
    found = sorted(members(client, probe_down_brokers=False), key=lambda each: bool(each.address))
    return {names[each.node_id]: each for each in found if each.node_id in names}
