"""The Docker and Podman runtimes, which run brokers from the image that the Containerfile builds.

A broker's directory is mounted at its host path, so paths are the same inside and outside the container.
Brokers reach each other at fixed addresses in a per-cluster network, which needs no DNS; clients use the
published ports. Containers are recreated at every start, since all state is in the directory.
"""

import os
import shutil
import subprocess
from collections.abc import Callable, Mapping
from dataclasses import replace
from ipaddress import ip_network
from itertools import islice

from engine.config.open_start import DEVELOPMENT_CONTAINER
from engine.config.open_start import VARIABLE as OPEN_START_VARIABLE
from rpk.container import node_file
from rpk.container.brokers import FAILED, LOG_VARIABLE, RUNNING, STOP_S, STOPPED, State, exit_reason
from rpk.container.cluster import BASE_NAME, Cluster, Node
from rpk.out.errors import NotFound, OperationFailed

IMAGE = "localhost/rpk:latest"
NETWORKS_MAX = 100
COMMAND_TIMEOUT_S = 60.0
ALL_INTERFACES = "0.0.0.0"
_BROKER_COMMAND = 'exec python -P -m engine.node --redpanda-cfg "$0" >>"$1" 2>&1'


class OciRuntime:
    """Brokers as containers of `binary` (docker or podman). Every call has a deadline."""

    def __init__(self, binary: str, image: str = IMAGE) -> None:
        self.binary = binary
        self.image = image

    def start(
        self, cluster: Cluster, environment: Mapping[str, str], notice: Callable[[str], None]
    ) -> Cluster:
        """Start the containers that are not running. Raises OperationFailed, also if the daemon or the image
        is missing.
        """
        self._check()
        started: list[Node] = []
        try:
            if not cluster.network:
                cluster = replace(cluster, network=self._free_network(cluster))
            if not self._has_network(cluster.network):
                self._call("network", "create", "--subnet", cluster.subnet, cluster.network)
                cluster.save()  # so that purge removes the network even if no broker starts
            for node in cluster.nodes:
                if self.state(cluster, node).status == RUNNING:
                    continue
                self._run(cluster, node)
                started.append(node)
                cluster = cluster.with_node(replace(node, wanted=True))
                cluster.save()
        except OperationFailed:
            for node in started:
                for line in cluster.log_tail(node):
                    notice(f"  broker {node.node_id}: {line}")
                self._remove(cluster, node)
            raise
        return cluster

    def state(self, cluster: Cluster, node: Node) -> State:
        """Return the container's state, with the reason for a failure taken from the broker's log."""
        if not cluster.network:
            return State(status=STOPPED)
        status, text = self._call(
            "inspect", "--format", "{{.State.Status}}", name(cluster, node), check=False
        )
        word = text.strip()
        if status == 0 and word in ("running", "paused"):
            return State(status=RUNNING, paused=word == "paused")
        if not node.wanted:
            return State(status=STOPPED)
        return State(status=FAILED, reason=exit_reason(cluster, cluster.log_tail(node)))

    def stop(self, cluster: Cluster) -> tuple[Cluster, list[tuple[Node, bool]]]:
        """Stop every container; its data stays."""
        ended: list[tuple[Node, bool]] = []
        for node in cluster.nodes:
            if self.state(cluster, node).status == RUNNING:
                self.resume(cluster, node)  # a paused container cannot handle SIGTERM
                status, _ = self._call("stop", "--time", f"{STOP_S:.0f}", name(cluster, node), check=False)
                ended.append((node, status == 0))
            cluster = cluster.with_node(replace(node, wanted=False))
            cluster.save()
        return cluster, ended

    def remove(self, cluster: Cluster) -> None:
        """Delete the containers and their network."""
        for node in cluster.nodes:
            self._remove(cluster, node)
        self._call("network", "rm", cluster.network, check=False)

    def kill(self, cluster: Cluster, node: Node) -> bool:
        """Kill the container, and return whether it was running."""
        return self._call("kill", name(cluster, node), check=False)[0] == 0

    def pause(self, cluster: Cluster, node: Node) -> bool:
        """Pause the container, and return whether it was running."""
        return self._call("pause", name(cluster, node), check=False)[0] == 0

    def resume(self, cluster: Cluster, node: Node) -> bool:
        """Unpause the container, and return whether it is running."""
        self._call("unpause", name(cluster, node), check=False)
        return self._call("top", name(cluster, node), check=False)[0] == 0

    def _run(self, cluster: Cluster, node: Node) -> None:
        path = node_file.write(
            cluster, node, listen=ALL_INTERFACES, rpc_host=lambda each: address(cluster, each)
        )
        directory = cluster.node_directory(node)
        self._remove(cluster, node)
        arguments = ["run", "--detach", "--name", name(cluster, node)]
        arguments += ["--network", cluster.network, "--ip", address(cluster, node)]
        for port in (node.ports.kafka, node.ports.admin, node.ports.schema_registry, node.ports.proxy):
            arguments += ["--publish", f"127.0.0.1:{port}:{port}"]
        # SELinux labels would deny the container access to the directory.
        arguments += ["--volume", f"{directory}:{directory}", "--security-opt", "label=disable"]
        if self._writes_as_root():  # this user could not delete the files
            arguments += ["--user", f"{os.getuid()}:{os.getgid()}"]
        arguments += ["--env", f"{LOG_VARIABLE}={cluster.log_path(node)}"]
        arguments += ["--env", f"{OPEN_START_VARIABLE}={DEVELOPMENT_CONTAINER}"]
        arguments += ["--entrypoint", "sh", self.image, "-c", _BROKER_COMMAND, path, cluster.log_path(node)]
        self._call(*arguments)

    def _writes_as_root(self) -> bool:
        """Return whether a container's root is the host's. A rootless runtime maps it to this user instead."""
        if self.binary != "docker":
            return False
        status, options = self._call("info", "--format", "{{.SecurityOptions}}", check=False)
        return status != 0 or "name=rootless" not in options

    def _has_network(self, network: str) -> bool:
        return self._call("network", "inspect", network, check=False)[0] == 0

    def _free_network(self, cluster: Cluster) -> str:
        """Return an unused network name; clusters under other state directories share the daemon."""
        for network in islice(cluster.resource_names(), NETWORKS_MAX):
            if not self._has_network(network):
                return network
        raise OperationFailed(
            "no free name for the cluster's network",
            hint=f"remove unused ones with {self.binary} network prune",
        )

    def _remove(self, cluster: Cluster, node: Node) -> None:
        self._call("rm", "--force", "--volumes", name(cluster, node), check=False)

    def _check(self) -> None:
        if shutil.which(self.binary) is None:
            raise NotFound(
                f"{self.binary} is not installed", hint="omit --runtime to run brokers as local processes"
            )
        status, text = self._call("info", check=False)
        if status:
            raise OperationFailed(
                f"{self.binary} info failed",
                cause=(text.strip().splitlines() or ["no error output"])[-1],
                hint="omit --runtime to run brokers as local processes",
            )
        if self._call("image", "inspect", self.image, check=False)[0]:
            raise OperationFailed(
                f"image {self.image} not found",
                hint=f"build it in a checkout of the project: {self.binary} build --tag {self.image} --file Containerfile .",
            )

    def _call(self, *words: str, check: bool = True) -> tuple[int, str]:
        """Run the binary, and return its exit status with its standard output or, if it failed, its error message.

        With `check`, a failure raises OperationFailed.
        """
        try:
            run = subprocess.run(
                [self.binary, *words], capture_output=True, text=True, timeout=COMMAND_TIMEOUT_S, check=False
            )
        except FileNotFoundError:
            return 127, f"{self.binary} is not installed"
        except subprocess.TimeoutExpired as error:
            raise OperationFailed(
                f"{self.binary} {words[0]} timed out after {COMMAND_TIMEOUT_S:.0f} s"
            ) from error
        text = (run.stderr or run.stdout) if run.returncode else run.stdout
        if check and run.returncode:
            raise OperationFailed(f"{self.binary} {words[0]} failed", cause=text.strip()[-300:])
        return run.returncode, text


def name(cluster: Cluster, node: Node) -> str:
    """Return the container's name, which is unique because the network's name is."""
    return f"{'rpk' if cluster.network == BASE_NAME else cluster.network}-node-{node.node_id}"


def address(cluster: Cluster, node: Node) -> str:
    """Return the broker's IP address in the cluster's network. The subnet's first address is the gateway."""
    return str(ip_network(cluster.subnet)[node.node_id + 2])
