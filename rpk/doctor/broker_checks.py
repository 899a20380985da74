"""Findings about brokers that are down or do not respond: one for each cause, whichever addresses show it."""

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, NamedTuple

from rpk.client.admin_errors import is_withheld
from rpk.client.hosts import Hosts
from rpk.cluster.health.causes import FAILED_SEED, UNRESPONSIVE
from rpk.cluster.health.finding import FATAL, WARNING, Finding, finding_of
from rpk.cluster.health.outages import down_finding, down_state, permanent_loss_hint
from rpk.config.settings import is_on_this_host, split_address
from rpk.doctor.probes import REFUSED, RESPONSE_TIMEOUTS, TIMEOUTS, Probes, has_timed_out
from rpk.out.fix import Fix, setting_fix

if TYPE_CHECKING:
    from rpk.client.admin import Json
    from rpk.doctor.local_cluster import LocalCluster, Process
    from rpk.out.errors import RpkError

_NO_RESPONSE = (REFUSED, *TIMEOUTS, "CONNECTION_FAILED", "CONNECTION_CLOSED", "DNS_FAILED")
_SLOW_PROCESS_FIX = (
    "its port accepts connections, so the process is probably stalled: check its host for a CPU limit, other load "
    "and swapping (top); its log names the cause of each stall"
)
_RESTART = "sudo systemctl reset-failed redpanda; sudo systemctl restart redpanda"


class _Failure(NamedTuple):
    address: str
    error: RpkError
    is_seed: bool
    node: int | None
    """The broker that has this address, if it is known."""


class BrokerChecks:
    """Attributes failed probes to brokers, and reports why each of those brokers is unavailable."""

    def __init__(
        self, probes: Probes, overview: Json, local: LocalCluster | None, *, uses_admin: bool
    ) -> None:
        """overview: None without an Admin API of this cluster. uses_admin: whether admin.hosts is set."""
        self._probes = probes
        self._overview = overview or {}
        self._brokers = {each["node_id"]: each for each in probes.brokers} if overview else {}
        self._hosts = Hosts.from_overview(self._overview)
        self._local = local
        self._processes = self._local_processes()
        failures = [(address, each.error, True) for address, each in probes.seeds.items()]
        failures += [(address, each.error, False) for address, each in probes.admins.items() if uses_admin]
        self._failures = [
            _Failure(address, error, is_seed, self._node_at(address))
            for address, error, is_seed in failures
            if error is not None and not is_withheld(error)
        ]
        self._down = sorted({*self._overview.get("nodes_down", ()), *self._halted()})

    @property
    def unavailable(self) -> set[int]:
        """The brokers that further checks need not wait for."""
        silent = (each.node for each in self._failures if each.is_seed and each.error.name in _NO_RESPONSE)
        return {*self._down, *(node for node in silent if node is not None)}

    def findings(self) -> Iterator[Finding]:
        """Report the brokers that are down, then the other addresses that failed."""
        explained = self._failures_of_down_brokers()
        by_state: dict[str, list[int]] = {}
        for node in self._down:
            by_state.setdefault(self._state(node, explained), []).append(node)
        for state, nodes in by_state.items():
            yield self._down_finding(
                state, nodes, [each for each in explained if each.node in (None, *nodes)]
            )
        yield from self._other_failures([each for each in self._failures if each not in explained])

    def _local_processes(self) -> dict[int, Process]:
        errors = [each.error for each in self._probes.seeds.values()]
        errors += [each.error for each in self._probes.admins.values()]
        if self._local is None or not (any(errors) or self._overview.get("nodes_down")):
            return {}
        processes = self._local.processes()
        has_responded = any(each.metadata for each in self._probes.seeds.values()) or self._overview
        if has_responded and not any(each.is_running for each in processes.values()):
            return {}  # another cluster uses the ports of the stopped local one
        return processes

    def _halted(self) -> Iterator[int]:
        """Yield the local brokers that are stopped or paused, even if the cluster has not noticed it yet."""
        members = self._overview.get("all_nodes", self._processes)
        for failure in self._failures:
            if failure.node in members and failure.node is not None and failure.error.name in _NO_RESPONSE:
                process = self._processes.get(failure.node)
                if process is not None and (process.is_paused or not process.is_running):
                    yield failure.node

    def _node_at(self, address: str) -> int | None:
        if self._local is not None and self._processes and (node := self._local.node_at(address)) is not None:
            return node
        for seed in self._probes.seeds.values():
            for broker in seed.metadata.brokers if seed.metadata else ():
                if broker.address == address:
                    return broker.node_id
        for host, each in self._probes.admins.items() if self._overview else ():
            if each.node_config and _kafka_address(each.node_config, host) == address:
                return int(each.node_config["node_id"])
        return None

    def _nodes_on_host(self, address: str) -> set[int]:
        host = split_address(address)[0]
        return {
            node
            for node, each in self._brokers.items()
            if host in (each["internal_rpc_address"], each.get("public_address"))
        }

    def _failures_of_down_brokers(self) -> list[_Failure]:
        """Return the failures that the brokers that are down account for."""
        down = set(self._down)
        failures = [each for each in self._failures if each.error.name in _NO_RESPONSE]
        explained = [each for each in failures if each.node in down]
        # The cluster does not list the addresses of a broker that is down, so match them by host or by number.
        for is_seed in (True, False):
            unknown = [each for each in failures if each.node is None and each.is_seed == is_seed]
            unmatched = down - {each.node for each in explained if each.is_seed == is_seed}
            for failure in unknown:
                on_host = self._nodes_on_host(failure.address)
                if (on_host and on_host <= down) or (
                    len(unknown) <= len(unmatched) and (on_host & down or not on_host)
                ):
                    explained.append(failure)
        return explained

    def _state(self, node: int, failures: Sequence[_Failure]) -> str:
        process = self._processes.get(node)
        errors = [each.error for each in failures if each.node in (None, node)]
        if process is not None and process.is_paused:
            return "paused"
        if process is not None and not process.is_running:
            return "restarting" if process.is_restarting else "stopped"
        if (state := down_state(self._overview, node)) not in (None, "unseen"):
            return str(state)
        if process is not None and process.is_restarting and errors and not any(map(has_timed_out, errors)):
            return "restarting"
        if state is not None:
            return state
        if errors and all(map(has_timed_out, errors)):
            return "silent"
        return "stopped" if errors and process is None else "unreachable"

    def _down_finding(self, state: str, nodes: list[int], failures: Sequence[_Failure]) -> Finding:
        evidence = self._messages([each for each in failures if each.is_seed] or failures)
        evidence += [
            f"broker {node}: {reason}"
            for node in nodes
            if node in self._processes and (reason := self._processes[node].exit_reason)
        ]
        if self._processes and not any(each.is_running for each in self._processes.values()):
            evidence.append("the local cluster is stopped")
        finding = down_finding(self._overview, state, nodes, "; ".join(evidence))
        if state in ("refused", "isolated", "unseen"):
            return finding
        return self._with_restart(finding, state, self._hosts.subject(nodes))

    def _messages(self, failures: Sequence[_Failure]) -> list[str]:
        """Return the error messages, or only the first of each host if hosts have several shards."""
        first: dict[object, str] = {}
        for each in failures:
            first.setdefault(split_address(each.address)[0] if self._hosts else each, each.error.message)
        return list(first.values())

    def _with_restart(self, finding: Finding, state: str, subject: str) -> Finding:
        """Complete the finding of brokers that need to be started or resumed."""
        nodes = finding.nodes
        local = self._local if self._processes else None
        command: tuple[str, ...] = ()
        if local is not None and state in ("paused", "stopped", "restarting"):
            command = (
                local.arguments("resume", *map(str, nodes)) if state == "paused" else local.arguments("start")
            )
            fix = f"rpk {' '.join(command)}"
        elif local is not None:
            logs, heal = local.arguments("logs", *map(str, nodes)), local.arguments("heal")
            fix = f"rpk {' '.join(logs)} shows the state of the running process; rpk {' '.join(heal)} clears simulated faults"
        else:
            hosts = [self._brokers[node]["internal_rpc_address"] for node in nodes if node in self._brokers]
            fix = _restart_fix(hosts)
            if state != "stopped":
                fix = f"check that the host is up and reachable; if the broker is stopped or frozen, {fix}"
        reasons = {each["reason"] for each in self._overview.get("unusable_partitions") or ()}
        is_expected = state == "restarting" or all(map(self._is_in_maintenance, nodes))
        may_be_lost = local is None and ("lost_majority" in reasons or not is_expected)
        if self._overview.get("nodes_down") and ("unverified" in reasons or may_be_lost):
            fix += f". {permanent_loss_hint(self._overview, nodes)}"
        finding = finding._replace(fix=Fix(fix, command))
        if state in ("paused", "silent"):
            return finding._replace(
                finding=f"{subject} {'paused' if state == 'paused' else 'down: frozen or cut off'}"
            )
        # Folding makes these fatal again if a partition is unavailable.
        if self._overview and all(self._is_in_maintenance(node) for node in nodes):
            return finding._replace(severity=WARNING, finding=f"{subject} down in maintenance mode")
        if self._overview and state == "restarting":
            return finding._replace(
                severity=WARNING, finding=f"{subject} down after a clean shutdown, or still starting"
            )
        return finding

    def _is_in_maintenance(self, node: int) -> bool:
        return bool((self._brokers.get(node, {}).get("maintenance_status") or {}).get("draining"))

    def _other_failures(self, failures: Sequence[_Failure]) -> Iterator[Finding]:
        """Report failed addresses whose brokers are up, or whose state is unknown."""
        everything = len(self._probes.seeds) + len(self._probes.admins)
        if 1 < everything == len(failures) and all(each.error.name == REFUSED for each in failures):
            seeds = [each.address for each in failures if each.is_seed]
            fix = _restart_fix([split_address(each)[0] for each in seeds])
            if all(map(is_on_this_host, seeds)):
                fix = f"start a local cluster with rpk container start, or {fix}"
            yield Finding(
                "broker",
                FATAL,
                f"nothing is listening on {', '.join(seeds)}",
                "the Kafka API and the Admin API refuse connections: the brokers are stopped, or the addresses are wrong",
                f"{fix}; rpk profile current --explain shows where the addresses are set",
            )
            return
        groups: dict[object, list[_Failure]] = {}
        for each in failures:
            is_silent = self._overview and each.error.name in _NO_RESPONSE and each.node is not None
            # Rejected credentials, for example, are one problem at every address.
            same_error = (each.is_seed, each.error.name, each.error.hint)
            groups.setdefault(each.node if is_silent else same_error, []).append(each)
        for first, *others in groups.values():
            if first.is_seed and (cause := self._explain(first)):
                yield cause
                yield from self._other_failures(others)
            else:
                yield self._address_finding(first)._replace(effects=tuple(self._messages(others)))

    def _is_outdated(self, failure: _Failure) -> bool:
        """Return whether the address is left over from a host that was removed or has moved."""
        is_served = any(each.metadata for each in self._probes.seeds.values())
        return bool(
            is_served and self._brokers and not self._down and not self._nodes_on_host(failure.address)
        )

    def _address_finding(self, failure: _Failure) -> Finding:
        finding = finding_of(failure.error, "broker" if failure.is_seed else "admin api")
        if failure.error.name not in _NO_RESPONSE:
            return finding
        if failure.node is None:
            if self._is_outdated(failure):
                key = "brokers" if failure.is_seed else "admin.hosts"
                fix = f"all brokers are up, and none has this address: remove it with rpk profile set {key}=…"
                return finding._replace(severity=WARNING, fix=fix)
            if failure.is_seed and any(each.metadata for each in self._probes.seeds.values()):
                fix = "other seed brokers respond: start the broker at this address, or correct it with rpk profile set brokers=…"
                return finding._replace(fix=fix, kinds=(FAILED_SEED,))
            return finding
        finding = finding._replace(
            kinds=(UNRESPONSIVE,), nodes=(failure.node,), shard_check=(failure.error.name, failure.node)
        )
        if not self._overview or failure.error.name not in (REFUSED, *TIMEOUTS):
            return finding
        listener = "kafka_api and advertised_kafka_api" if failure.is_seed else "admin"
        heal = (
            f"; rpk {' '.join(self._local.arguments('heal'))} clears simulated faults"
            if self._local and self._processes
            else ""
        )
        fix = f"check the firewall between the hosts, the broker's {listener} settings, and its log"
        if failure.error.name in RESPONSE_TIMEOUTS:
            fix = _SLOW_PROCESS_FIX
        return finding._replace(
            finding=f"broker {failure.node} is up, but does not respond to this host at {failure.address}",
            evidence=f"{failure.error.message}, while the other brokers reach it",
            fix=fix + heal,
        )

    def _explain(self, failure: _Failure) -> Finding | None:
        """Return the cause of a failed Kafka connection, if the Admin API reveals it."""
        seed, error = failure.address, failure.error
        name, port = split_address(seed)
        configs = {host: each.node_config for host, each in self._probes.admins.items() if each.node_config}
        if error.name == "DIAL_TIMED_OUT" and name in [split_address(host)[0] for host in configs]:
            return Finding(
                "network",
                FATAL,
                f"a firewall drops connections to {seed}",
                f"{error.cause}, while the Admin API of the same host responds",
                f"on {name}: ufw allow {port}/tcp, or firewall-cmd --permanent --add-port={port}/tcp and firewall-cmd --reload",
                # A full accept queue drops connections too.
                kinds=(UNRESPONSIVE,),
                nodes=() if failure.node is None else (failure.node,),
                shard_check=None if failure.node is None else ("firewall", failure.node),
            )
        addresses = {int(each["node_id"]): _kafka_address(each, host) for host, each in configs.items()}
        for broker in self._probes.brokers:
            same_host = broker["internal_rpc_address"] == name or is_on_this_host(seed)
            if broker["internal_rpc_port"] == port and same_host:
                kafka = addresses.get(int(broker["node_id"]), f"{name}:9092")
                return Finding(
                    "listeners",
                    FATAL,
                    f"{seed} is the internal RPC listener, not the Kafka API",
                    f"broker {broker['node_id']} uses this address for rpc_server",
                    setting_fix(f"rpk profile set brokers={kafka}, or {{}}", f"brokers={kafka}"),
                )
        return None


def _restart_fix(hosts: Sequence[str]) -> str:
    """Return how to restart the brokers on these hosts, which are not part of a local cluster."""
    hosts = list(dict.fromkeys(hosts))
    labels = [host.split(".") for host in hosts]
    if labels and all(each[3:4] == ["svc"] for each in labels):  # POD.SERVICE.NAMESPACE.svc
        pods = f"-n {labels[0][2]} {' '.join(each[0] for each in labels)}"
        return f"kubectl describe pod {pods} shows why it is not running, and kubectl delete pod {pods} restarts it"
    return f"on {', '.join(hosts) or 'its host'}: {_RESTART} (journalctl -u redpanda shows why it stopped)"


def _kafka_address(node: Json, host: str) -> str:
    """Return the Kafka address in a broker's node configuration."""
    for key in ("advertised_kafka_api", "kafka_api"):
        for each in node.get(key) or ():
            if each["address"] not in ("0.0.0.0", "::"):
                return f"{each['address']}:{each['port']}"
    return f"{split_address(host)[0]}:9092"
