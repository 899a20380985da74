"""The stored state of a local cluster: a directory with `cluster.json` and one subdirectory per broker.

  <state>/container/cluster.json      settings, ports and process IDs
  <state>/container/node-0/           redpanda.yaml, .bootstrap.yaml, data/, broker.log, broker.log.earlier
  <state>/containers/NAME/            the same for a cluster started with --name NAME

The file is replaced atomically as each process starts, so that the next start can recover from an interrupted
one.
"""

import json
import os
import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field, fields, replace
from itertools import count
from typing import Any

from rpk.container import deletion
from rpk.out.errors import OperationFailed, TransientError, UsageError
from rpk.system import files, paths
from rpk.system.process import Identity

FORMAT_VERSION = 1
"""Increase this when an older rpk would misread the file. New keys alone need no increase: older releases
preserve them.
"""
SUBNET = "172.24.1.0/24"
DEFAULT_NAME = "default"
BASE_NAME = "rpk-container"
"""The default cluster's preferred profile and network name."""
NAMED_DIRECTORY = paths.NAMED_CLUSTERS
NAME_PATTERN = re.compile(r"[A-Za-z0-9][A-Za-z0-9_-]{0,39}")
LOG_TAIL_LINES = 20
LOG_TAIL_BYTES = 64 << 10


@dataclass(frozen=True, slots=True, kw_only=True)
class Ports:
    """The loopback ports of one broker."""

    kafka: int
    admin: int
    proxy: int
    schema_registry: int
    rpc: int
    others: dict[str, object] = field(default_factory=dict)
    """Unknown keys written by a newer rpk, preserved on save."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Node:
    """One broker: its ID, ports and process. A `pid` of 0 means that none was started."""

    node_id: int
    ports: Ports
    pid: int = 0
    started: int = 0
    """The process's start time in clock ticks, used to detect PID reuse."""
    pid_namespace: int | None = None
    """The namespace in which `pid` is valid; None if an earlier release started the process."""
    release: str = ""
    """The version of rpk that started the process; empty for an earlier one."""
    wanted: bool = False
    """Whether the broker should be running. If so, a missing process means that it failed."""
    requested_ports: dict[str, int] = field(default_factory=dict)
    """The ports, by kind, that were in use and have a substitute in `ports`."""
    others: dict[str, object] = field(default_factory=dict)
    """Unknown keys written by a newer rpk, preserved on save."""

    @property
    def identity(self) -> Identity:
        """The broker's process identity, which is safe against PID reuse."""
        return Identity(self.pid, self.started)


@dataclass(frozen=True, slots=True, kw_only=True)
class Cluster:
    """An immutable description of a local cluster and its brokers."""

    directory: str
    runtime: str = "process"
    nodes: tuple[Node, ...] = ()
    settings: tuple[str, ...] = field(default=())
    """The `--set` values that the cluster was created with."""
    subnet: str = SUBNET
    """The subnet of the Docker or Podman network, if there is one."""
    password: str = field(default="", repr=False)
    """The admin user's password; empty if the cluster requires neither authentication nor TLS."""
    mechanism: str = "SCRAM-SHA-256"
    """The admin user's SASL mechanism."""
    defers_auto_creation: bool = False
    """Whether topics are not yet created automatically, because seeding must first deploy on-write transforms."""
    cluster_id: str = ""
    """The ID that the brokers reported at the last start, which identifies them where their PIDs are not visible."""
    # The next three defaults describe a cluster created by a release that did not store these fields.
    instance_id: str = ""
    """A random ID that distinguishes the cluster from an earlier one in the same directory."""
    profile: str = BASE_NAME
    """The name of the cluster's profile; empty until one is created."""
    network: str = BASE_NAME
    """The name of the cluster's Docker or Podman network; empty until one is created."""
    others: dict[str, object] = field(default_factory=dict)
    """Unknown keys written by a newer rpk, preserved on save."""

    @property
    def name(self) -> str:
        """The value of `--name` that selects the cluster."""
        return paths.local_cluster_name(self.directory) or DEFAULT_NAME

    def command(self, arguments: str) -> str:
        """Return the `rpk container` command line that applies `arguments` to this cluster."""
        return command_line(self.name, arguments)

    def resource_names(self) -> Iterator[str]:
        """Yield candidate names for the cluster's profile or network, in order of preference."""
        base = BASE_NAME if self.name == DEFAULT_NAME else f"{BASE_NAME}-{self.name}"
        yield base
        yield from (f"{base}-{number}" for number in count(2))

    def node_directory(self, node: Node) -> str:
        return os.path.join(self.directory, f"node-{node.node_id}")

    def data_directory(self, node: Node) -> str:
        settings = {key: value for key, _, value in (each.partition("=") for each in self.settings)}
        return os.path.join(self.node_directory(node), settings.get("redpanda.data_directory", "data"))

    def log_path(self, node: Node) -> str:
        return os.path.join(self.node_directory(node), "broker.log")

    def with_node(self, node: Node) -> Cluster:
        """Return a copy of the cluster with `node` replacing the broker of the same ID."""
        return replace(
            self, nodes=tuple(node if each.node_id == node.node_id else each for each in self.nodes)
        )

    def save(self) -> None:
        """Write `cluster.json` atomically."""
        nodes = [{**_document(node), "ports": _document(node.ports)} for node in self.nodes]
        document = {"version": FORMAT_VERSION, **_document(self), "nodes": nodes}
        del document["directory"]
        files.write_text(os.path.join(self.directory, "cluster.json"), json.dumps(document, indent=2) + "\n")

    def forget(self) -> None:
        """Delete the cluster's directory and all its data."""
        if not deletion.delete(self.directory):
            raise OperationFailed(f"cannot delete all of {self.directory}", hint="check its permissions")

    def log_bytes(self, node: Node) -> int:
        """Return the size of the broker's log file."""
        try:
            return os.path.getsize(self.log_path(node))
        except FileNotFoundError:
            return 0

    def log_tail(self, node: Node, *, since: int = 0) -> list[str]:
        """Return the broker's last log lines, starting no earlier than byte offset `since` unless it was rotated."""
        try:
            with open(self.log_path(node), "rb") as file:
                size = file.seek(0, os.SEEK_END)
                file.seek(max(since if since <= size else 0, size - LOG_TAIL_BYTES))
                return file.read().decode(errors="replace").splitlines()[-LOG_TAIL_LINES:]
        except FileNotFoundError:
            return []


def home(environment: Mapping[str, str], name: str = DEFAULT_NAME) -> str:
    """Return the directory of the cluster with this name. Raises UsageError for an invalid name."""
    if name == DEFAULT_NAME:
        return paths.default_local_cluster(environment)
    if not NAME_PATTERN.fullmatch(name):
        raise UsageError(
            f"invalid --name {name!r}",
            hint="use up to 40 letters, digits, hyphens and underscores, starting with a letter or digit",
        )
    return os.path.join(paths.state_directory(environment), NAMED_DIRECTORY, name)


def names(environment: Mapping[str, str]) -> list[str]:
    """Return the names of the clusters in the state directory, the default one first."""
    parent = os.path.join(paths.state_directory(environment), NAMED_DIRECTORY)
    try:
        entries = set(os.listdir(parent)) - {DEFAULT_NAME}
    except FileNotFoundError, NotADirectoryError:
        entries = set()
    except OSError as error:
        raise OperationFailed(f"cannot list {parent}", cause=error.strerror) from error
    candidates = [DEFAULT_NAME, *sorted(filter(NAME_PATTERN.fullmatch, entries))]
    return [name for name in candidates if exists(home(environment, name))]


def exists(directory: str) -> bool:
    """Return whether the directory holds a cluster. An unreadable directory is assumed to hold one."""
    try:
        os.stat(os.path.join(directory, "cluster.json"))
    except OSError as error:
        return not isinstance(error, FileNotFoundError | NotADirectoryError)
    return True


def command_line(name: str, arguments: str) -> str:
    """Return the `rpk container` command line that applies `arguments` to the named cluster."""
    return f"rpk container {arguments}" + ("" if name == DEFAULT_NAME else f" --name {name}")


def load(directory: str) -> Cluster | None:
    """Load the cluster in `directory`, or return None. Raises OperationFailed if its file is corrupt or too new."""
    path = os.path.join(directory, "cluster.json")
    text = files.read_text(path)
    if text is None:
        return None
    hint = f"{Cluster(directory=directory).command('purge')} deletes the cluster and its data"
    try:
        document = json.loads(text)
        if document.pop("version") > FORMAT_VERSION:
            raise OperationFailed(
                f"{path} was written by a newer version of rpk; nothing was changed",
                hint="use that version of rpk for this cluster",
            )
        nodes = tuple(
            Node(
                **_constructor_arguments(
                    Node, {**node, "ports": Ports(**_constructor_arguments(Ports, node["ports"]))}
                )
            )
            for node in document.pop("nodes")
        )
        settings = tuple(document.pop("settings"))
        return Cluster(
            **_constructor_arguments(
                Cluster, {**document, "directory": directory, "nodes": nodes, "settings": settings}
            )
        )
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise OperationFailed(f"{path} is corrupt", cause=str(error), hint=hint) from error


def _document(record: Ports | Node | Cluster) -> dict[str, object]:
    """Return the object's fields, merged with the unknown keys in `others`."""
    values = {each.name: getattr(record, each.name) for each in fields(record) if each.name != "others"}
    return {**record.others, **values}


def _constructor_arguments(kind: type[Ports | Node | Cluster], document: dict[str, Any]) -> dict[str, Any]:
    """Return the constructor arguments of `kind` for a document, collecting unknown keys in `others`."""
    names = {each.name for each in fields(kind)} - {"others"}
    others = {key: value for key, value in document.items() if key not in names}
    return {**{key: value for key, value in document.items() if key in names}, "others": others}


@contextmanager
def locked(directory: str) -> Iterator[None]:
    """Hold the cluster's lock file. Raises TransientError if another rpk process holds it."""
    import fcntl  # unavailable on Windows, where this module must still load

    try:
        os.makedirs(directory, mode=0o700, exist_ok=True)
        lock = open(f"{directory}.lock", "a", encoding="ascii")  # noqa: SIM115 - closed below
    except OSError as error:
        raise OperationFailed(
            f"cannot store a local cluster in {directory}",
            cause=error.strerror,
            hint="set XDG_STATE_HOME to use another directory",
        ) from error
    with lock as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise TransientError(
                "another rpk process is starting or stopping the local cluster",
                hint="wait for it to finish, then retry",
            ) from None
        yield
