"""Three secured hosts with two shards each, on which the commands of docs/disaster-recovery.md run as printed."""

import json
import os
import re
import shutil
import signal
import subprocess
import textwrap
from contextlib import contextmanager
from pathlib import Path

import psutil

from tests.support.data.snapshots import snapshot
from tests.support.machines.hosts import RPK, Lan

MANUAL = Path(__file__).parents[3] / "docs" / "disaster-recovery.md"
TOPICS = {"single": 1, "pair": 2, "orders": 3}
"""The replication factor of each topic."""
PARTITIONS, RECORDS = 6, 300
COMMAND_TIMEOUT_S = 180


class Procedure:
    """The numbered steps of one section. Leaving the `with` block fails unless all commands have run."""

    def __init__(self, site, heading):
        section = MANUAL.read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
        self._site = site
        self._steps = {
            int(number): textwrap.dedent("".join(re.findall(r"```sh\n(.*?) *```", text, re.S))).splitlines()
            for number, text in re.findall(r"^(\d+)\. (.*?)(?=^\S|\Z)", section, re.S | re.M)
        }
        self._pending = {line for lines in self._steps.values() for line in lines}

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        assert kind or not self._pending, f"not run: {self._pending}"

    def step(self, number, host, *, statuses=(0,), replace=()):
        """Run a step's commands on `host`, with the pairs of `replace` applied, and return their output."""
        output = ""
        for line in self._steps[number]:
            self._pending.discard(line)
            for old, new in (*self._site.examples(host), *replace):
                line = line.replace(old, new)
            if line.startswith("rpk redpanda start"):
                self._site.spawn(host, line)
            else:
                output += self._site.run(host, line, statuses=statuses)
        return output


class Site:
    """A cluster on the first three hosts of a network; the other two are spares. All share the operator's profile."""

    def __init__(self, directory):
        self.lan = Lan(directory, 5)
        self.hosts, self.spares = self.lan.hosts[:3], self.lan.hosts[3:]
        self._directory = directory
        self._home = directory / "home"
        self._home.mkdir()
        self._processes = {}
        self.nodes = {}
        """The node ids of each original host."""

    def build(self):
        """Form and secure the cluster, write the topics, and save all disks for `reset`."""
        for host in self.lan.hosts:
            host.configure(self.hosts if host in self.hosts else ())
            for key, value in (
                ("rpk.smp", "2"),
                ("rpk.overprovisioned", "true"),
                ("redpanda.developer_mode", "true"),
            ):
                host.set(key, value)
        self.start(*self.hosts)
        first, addresses = self.hosts[0], [host.address for host in self.hosts]
        self.run(
            first,
            f"rpk profile create open -s brokers={','.join(addresses)} -s admin.hosts={','.join(addresses)}",
        )
        self.wait_healthy()
        self.run(first, "rpk security enable --force")
        self.run(first, "rpk profile rename-to production")
        for topic, replicas in TOPICS.items():
            self.create(topic, replicas)
        nodes = {each["address"]: each["nodes"] for each in self.json("cluster health", (0, 10))["hosts"]}
        self.nodes = {host: nodes[host.address] for host in self.hosts}
        self.wait_healthy()
        self.stop(*self.hosts)
        for source in (self._home, *(host.broker.data_directory for host in self.hosts)):
            shutil.copytree(source, f"{source}.saved")

    def reset(self):
        """Start the cluster as `build` left it."""
        self.kill(*self.lan.hosts)
        shutil.rmtree(self._directory / "newer-data", ignore_errors=True)
        for directory in (self._home, *(host.broker.data_directory for host in self.lan.hosts)):
            shutil.rmtree(directory, ignore_errors=True)
            if os.path.exists(f"{directory}.saved"):
                snapshot(f"{directory}.saved", directory)
        self.start(*self.hosts)
        self.wait_healthy()

    def close(self):
        self.kill(*self.lan.hosts)
        self.lan.close()

    # --- commands

    def examples(self, host):
        """Return the manual's example values, each with the real one."""
        named = {"2,5": self.hosts[2:], "1,2,4,5": self.hosts[1:]}
        return [
            ("/var/lib/redpanda/data", str(host.broker.data_directory)),
            ("/var/tmp/", f"{self._directory}/"),
            ("10.0.0.", "10.77.0."),
            *((f"--from-nodes {ids}", f"--from-nodes {self.ids(*hosts)}") for ids, hosts in named.items()),
        ]

    def ids(self, *hosts):
        return ",".join(str(node) for host in hosts for node in self.nodes[host])

    def _popen(self, host, line, **streams):
        inherited = {key: value for key, value in os.environ.items() if not key.startswith(("RPK_", "XDG_"))}
        environment = inherited | {
            "HOME": str(self._home),
            "PATH": f"{Path(RPK).parent}:{os.environ['PATH']}",
        }
        command = [*host.broker.prefix, "bash", "-e", "-o", "pipefail", "-c", line]
        return subprocess.Popen(
            command, cwd=host.directory, env=environment, start_new_session=True, **streams
        )

    def run(self, host, line, *, statuses=(0,)):
        """Run a command line on a host, confirming its prompt, and return its standard output."""
        if "unsafe-recover" in line or "redpanda recover" in line:
            line += "" if "--dry-run" in line else " --yes"
        process = self._popen(
            host, line, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE
        )
        try:
            output, errors = (each.decode() for each in process.communicate(timeout=COMMAND_TIMEOUT_S))
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            output, errors = (each.decode() for each in process.communicate())
        print(f"{host.address}$ {line}\n{output[-3000:]}{errors[-3000:]}")
        assert process.returncode in statuses, f"{line}: {output[-1500:]}{errors[-1500:]}"
        return output

    def json(self, arguments, statuses=(0,)):
        return json.loads(self.run(self.spares[1], f"rpk {arguments} --format json", statuses=statuses))

    # --- brokers

    def spawn(self, host, line="rpk redpanda start"):
        line += " --shard-port-stride 10"  # in a container, the default is one shard
        if host in self._processes:
            self.exit_status(host)
        with host.broker.log_path.open("ab") as log:
            offset = log.tell()
            self._processes[host] = (
                self._popen(host, f"exec {line}", stdin=subprocess.DEVNULL, stdout=log, stderr=log),
                offset,
            )

    def log(self, host):
        """Return the host's output since its last start."""
        return host.broker.log_path.read_bytes()[self._processes[host][1] :].decode(errors="replace")

    def wait_logged(self, host, text):
        self.lan.wait(lambda: text in self.log(host), f"{text!r} in {host.broker.log_path}")

    def wait_ready(self, *hosts):
        for host in hosts:
            self.wait_logged(host, "redpanda ready")

    def start(self, *hosts):
        for host in hosts:
            self.spawn(host)
        self.wait_ready(*hosts)

    def exit_status(self, host):
        return self._processes[host][0].wait(COMMAND_TIMEOUT_S)

    def stop(self, *hosts):
        for host in hosts:
            self._processes[host][0].terminate()
        assert [self.exit_status(host) for host in hosts] == [0] * len(hosts)

    def kill(self, *hosts):
        running = [self._processes[host][0] for host in hosts if host in self._processes]
        for process in running:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)
        for process in running:
            process.wait()

    @contextmanager
    def paused(self, host):
        """Suspend the host's processes, so that a copy of its disk is from one moment."""
        supervisor = psutil.Process(self._processes[host][0].pid)
        processes = [supervisor, *supervisor.children(recursive=True)]
        for process in processes:
            process.suspend()
        try:
            yield
        finally:
            for process in processes:
                process.resume()

    def remove(self, host, name):
        """Remove a file or directory of both shards."""
        self.run(host, f"cd {host.broker.data_directory} && rm -r {name} shards/1/{name}")

    def wait_healthy(self):
        self.run(self.spares[1], "rpk cluster health --exit-when-healthy --timeout 150s")

    def wait_for_health(self, condition):
        self.lan.wait(lambda: condition(self.json("cluster health", statuses=(0, 10))), "the expected health")

    # --- records

    def create(self, topic, replicas, configs=""):
        self.run(self.spares[1], f"rpk topic create {topic} -p {PARTITIONS} -r {replicas} {configs}")
        self.run(self.spares[1], f"seq {RECORDS} | rpk topic produce {topic} -f '%k\\n' -o ''")

    @contextmanager
    def load(self, *topics):
        """Produce continuously, and yield a function that returns each topic's acknowledged (partition, offset) pairs."""
        paths = {topic: self._directory / f"{topic}.acknowledged" for topic in topics}
        producers = []

        def acknowledged():
            return {topic: set(path.read_text().split("\n")[:-1]) for topic, path in paths.items()}

        try:
            for topic, path in paths.items():
                keys = f"for ((key = {RECORDS} + 1; ; key++)); do echo $key; sleep 0.02; done"
                line = f"{keys} | rpk topic produce {topic} -f '%k\\n' -o '%p %o\\n'"
                with path.open("wb") as output:
                    producers.append(self._popen(self.spares[1], line, stdout=output))
            self.lan.wait(
                lambda: all(len(each) > 100 for each in acknowledged().values()), "acknowledgements"
            )
            yield acknowledged
        finally:
            for producer in producers:
                os.killpg(producer.pid, signal.SIGKILL)
                producer.wait()

    def offsets(self, topic):
        """Return the (partition, offset) pairs of the records, in the form of `load`."""
        line = f"rpk topic consume {topic} -o :end -f '%p %o\\n' --timeout 60s"
        return set(self.run(self.spares[1], line).splitlines())

    def records(self, topic):
        """Return the (partition, key) of each record."""
        output = self.run(self.spares[1], f"rpk topic consume {topic} -o :end -f '%p %k,' --timeout 60s")
        return sorted(tuple(map(int, each.split())) for each in output.split(",") if each)

    def survivors(self, topic, *lost):
        """Return the records that have a replica outside the `lost` hosts."""
        gone = {node for host in lost for node in self.nodes[host]}
        (described,) = self.json(f"topic describe {topic} -p")
        kept = {each["partition"] for each in described["partitions"] if set(each["replicas"]) - gone}
        return [record for record in self.records(topic) if record[0] in kept]
