"""Simulated hosts on one machine: network namespaces joined by a bridge, with brokers configured through rpk.

The namespace holders and the brokers exit with the test process, so nothing is left behind however the tests
end.
"""

import ctypes
import http.client
import json
import os
import re
import shutil
import subprocess
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from tests.support.brokers.broker import BrokerFailed, BrokerProcess
from tests.support.waiting import WAIT_SECONDS_MAX

RPK = str(Path(sys.executable).with_name("rpk"))
TOOLS = ("unshare", "nsenter", "setpriv", "ip")
KAFKA_PORT, ADMIN_PORT, RPC_PORT = 9092, 9644, 33145


def missing() -> str | None:
    """Return the reason why hosts cannot be simulated here, or None."""
    if os.geteuid() != 0:
        return "network namespaces need root"
    if absent := [tool for tool in TOOLS if shutil.which(tool) is None]:
        return f"{', '.join(absent)} is not installed"
    probe = subprocess.run(
        ["unshare", "--net", "ip", "link", "add", "br0", "type", "bridge"], capture_output=True, check=False
    )
    return None if probe.returncode == 0 else f"no bridge in a namespace: {probe.stderr.decode().strip()}"


class Namespace:
    """A network namespace that lives as long as this process, or until `close`."""

    def __init__(self) -> None:
        self._holder = subprocess.Popen(
            ["unshare", "--net", "sh", "-c", "ip link set lo up; echo; exec cat"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        assert self._holder.stdout is not None
        assert self._holder.stdout.read(1) == b"\n"
        self.pid = self._holder.pid
        self.path = f"/proc/{self.pid}/ns/net"
        self.prefix = ("nsenter", f"--net={self.path}", "setpriv", "--pdeathsig", "KILL")
        """A command prefix that runs a program in the namespace and kills it when this process exits."""

    def ip(self, *argv: str) -> None:
        """Run `ip` in the namespace."""
        subprocess.run([*self.prefix, "ip", *argv], check=True, capture_output=True)

    def close(self) -> None:
        """Release the namespace, which disappears when its last process exits."""
        self._holder.communicate()


class Host:
    """One host: an address, a data directory, a redpanda.yaml written by `rpk redpanda config bootstrap`."""

    def __init__(self, lan: Lan, number: int, directory: Path) -> None:
        self.lan = lan
        self.number = number
        self.address = f"10.77.0.{number}"
        self.directory = directory
        self._namespace = Namespace()
        self.namespace_path = self._namespace.path
        name = f"host{number}"
        lan.namespace.ip(
            "link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", str(self._namespace.pid)
        )
        lan.namespace.ip("link", "set", name, "master", "br0", "up")
        self._namespace.ip("address", "add", f"{self.address}/24", "dev", "eth0")
        self._namespace.ip("link", "set", "eth0", "up")
        self.broker = BrokerProcess(directory, prefix=self._namespace.prefix, address=self.address)
        self.config = self.broker.config_path

    def rpk(self, *argv: str, expected: int | None = 0, stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Run rpk on this host."""
        environment = {
            key: value
            for key, value in os.environ.items()
            if not key.startswith(("RPK_", "REDPANDA_", "XDG_"))
        }
        run = subprocess.run(
            [*self._namespace.prefix, RPK, *argv],
            env={**environment, "HOME": str(self.directory)},
            capture_output=True,
            text=True,
            input=stdin,
            timeout=WAIT_SECONDS_MAX,
            check=False,
            cwd=self.directory,
        )
        assert expected is None or run.returncode == expected, (argv, run.stdout, run.stderr)
        return run

    def configure(self, seed_hosts: Sequence[Host], *more: str) -> None:
        """Rewrite redpanda.yaml with `rpk redpanda config bootstrap`, passing `more` as extra flags."""
        self.config.unlink(missing_ok=True)
        seeds = ("--ips", ",".join(host.address for host in seed_hosts)) if seed_hosts else ()
        self.rpk(
            "redpanda",
            "config",
            "bootstrap",
            "--self",
            self.address,
            *seeds,
            "--open",
            *more,
            "--config",
            str(self.config),
        )
        self.set("redpanda.data_directory", str(self.broker.data_directory))

    def set(self, key: str, value: str) -> None:
        """`rpk redpanda config set`."""
        self.rpk("redpanda", "config", "set", key, value, "--config", str(self.config))

    def move(self, number: int) -> None:
        """Change the host's IP address and update its configuration."""
        before, self.address = self.address, f"10.77.0.{number}"
        self._namespace.ip("address", "flush", "dev", "eth0")
        self._namespace.ip("address", "add", f"{self.address}/24", "dev", "eth0")
        self.config.write_text(self.config.read_text().replace(f"{before}\n", f"{self.address}\n"))
        self.broker.address = self.address

    def block_traffic_to(self, other: Host) -> None:
        """Drop everything this host sends to `other`."""
        self._namespace.ip("route", "add", "blackhole", f"{other.address}/32")

    def unblock_traffic_to(self, other: Host) -> None:
        """Restore traffic to `other` after `block_traffic_to`."""
        self._namespace.ip("route", "delete", "blackhole", f"{other.address}/32")

    def wipe(self) -> None:
        """Simulate an empty replacement disk, keeping the old data directory for `restore`."""
        shutil.rmtree(self.directory / "old", ignore_errors=True)
        if self.broker.data_directory.exists():
            self.broker.data_directory.rename(self.directory / "old")

    def restore(self) -> None:
        """Restore the data directory that `wipe` moved aside."""
        shutil.rmtree(self.broker.data_directory, ignore_errors=True)
        (self.directory / "old").rename(self.broker.data_directory)

    def log(self) -> str:
        """Return the broker's log since its last start."""
        return self.broker.log()

    def wait_logged(self, pattern: str) -> str:
        """Wait for a log line that matches `pattern` since the last start, and return it."""
        return self.lan.wait(
            lambda: (match := re.search(f".*{pattern}.*", self.log())) and match[0],
            f"{pattern!r} in {self.log()}",
        )

    def wait_for_exit(self) -> str:
        """Wait for the broker to exit with status 1, and return its log."""
        assert self.broker.process is not None
        assert self.broker.process.wait(WAIT_SECONDS_MAX) == 1, self.log()
        return self.log()

    def admin(self, path: str) -> object:
        """Send an Admin API GET request from outside the host and return the JSON response."""
        return self.lan.get(f"http://{self.address}:{ADMIN_PORT}{path}")

    def close(self) -> None:
        """Kill the broker and release the namespace."""
        self.broker.kill()
        self._namespace.close()


class Lan:
    """A bridged network of hosts, with a client namespace from which `get` reaches all of them."""

    def __init__(self, directory: Path, count: int) -> None:
        self.namespace = Namespace()
        self.namespace.ip("link", "add", "br0", "type", "bridge")
        self.namespace.ip("address", "add", "10.77.0.254/24", "dev", "br0")
        self.namespace.ip("link", "set", "br0", "up")
        self.hosts = [Host(self, number, directory / f"host{number}") for number in range(1, count + 1)]
        # Network namespaces are per thread, so one thread can act as the client.
        self._outside = ThreadPoolExecutor(1, initializer=partial(_enter, self.namespace.path))

    def from_outside[T](self, function: Callable[[], T]) -> T:
        """Call `function` in the client namespace."""
        return self._outside.submit(function).result()

    def get(self, url: str) -> object:
        """Fetch JSON from the client namespace. Raises OSError."""
        return self._outside.submit(_get, url).result()

    def wait(self, condition: Callable[[], object], description: str) -> object:
        """Poll `condition` and return its first true result, retrying on OSError and BrokerFailed."""
        deadline = time.monotonic() + WAIT_SECONDS_MAX
        while True:
            result = None
            try:
                result = condition()
            except (OSError, BrokerFailed) as error:
                description = f"{description}: {error}"[:2000]
            if result:
                return result
            assert time.monotonic() < deadline, description
            time.sleep(0.1)

    def wait_healthy(self, hosts: Sequence[Host], brokers: int | None = None) -> None:
        """Wait until each host reports a healthy cluster of `brokers` brokers, by default one per host."""
        expected_count = len(hosts) if brokers is None else brokers
        seen: dict[str, object] = {}

        def healthy(host: Host) -> bool:
            health = seen[host.address] = host.admin("/v1/cluster/health_overview")
            assert isinstance(health, dict)
            return health["is_healthy"] and len(health["all_nodes"]) == expected_count

        for host in hosts:
            try:
                self.wait(partial(healthy, host), host.address)
            except AssertionError as error:
                logs = "\n".join(f"{each.address}\n{each.log()[-3000:]}" for each in self.hosts)
                raise AssertionError(
                    f"{host.address} does not call the cluster healthy: {seen}\n{logs}"
                ) from error

    def reset(self) -> None:
        """Kill all brokers, delete their data, and restore the original addresses and routes."""
        for host in self.hosts:
            host.broker.kill()
        for host in self.hosts:
            host.move(host.number)
            host._namespace.ip("route", "flush", "type", "blackhole")
            host.wipe()
            host.wipe()

    def close(self) -> None:
        """Close all hosts and the bridge's namespace."""
        for host in self.hosts:
            host.close()
        self._outside.shutdown()
        self.namespace.close()


def _enter(path: str) -> None:
    """Move the calling thread into a network namespace."""
    with open(path) as file:
        if ctypes.CDLL(None, use_errno=True).setns(file.fileno(), 0):
            raise OSError(ctypes.get_errno(), "setns")


def _get(url: str) -> object:
    try:
        with urllib.request.urlopen(url, timeout=5) as response:
            return json.load(response)
    except urllib.error.HTTPError as error:
        error.close()
        raise OSError(f"{url}: {error}") from None
    except http.client.IncompleteRead as error:
        raise ConnectionError(f"{url}: the response is truncated") from error
