"""The life cycle of three brokers on a real Docker or Podman. As a program, it takes a HOME and the runtime."""

import subprocess
import sys
from pathlib import Path

from tests.support.brokers.local_cluster import LocalCluster


def check_life_cycle(home: Path, binary: str) -> None:
    """Assert that records survive a killed broker and a restart, and that purge removes what start created."""

    def listed(*command: str) -> set[bytes]:
        return set(subprocess.check_output([binary, *command, "--quiet"], timeout=60).split())

    def consume() -> list[str]:
        return cluster.rpk("topic", "consume", "t", "-o", ":end", "-f", "%v ").stdout.split()

    cluster = LocalCluster(home)
    containers, networks = listed("ps", "--all"), listed("network", "ls")
    try:
        cluster.rpk("container", "start", "-n", "3", "--runtime", binary, "--any-port")
        assert len(listed("ps") - containers) == 3
        cluster.rpk("topic", "create", "t", "-r", "3")
        cluster.rpk("topic", "produce", "t", stdin="one\ntwo\n")
        cluster.rpk("container", "kill", "0")
        assert consume() == ["one", "two"]
        cluster.rpk("container", "start")
        assert [row["status"] for row in cluster.brokers()] == ["running"] * 3
        cluster.rpk("container", "stop")
        assert not listed("ps") - containers
        cluster.rpk("container", "start")
        assert consume() == ["one", "two"]
    finally:
        cluster.rpk("container", "purge")
    assert (listed("ps", "--all"), listed("network", "ls")) == (containers, networks)


if __name__ == "__main__":
    check_life_cycle(Path(sys.argv[1]), sys.argv[2])
