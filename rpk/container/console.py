"""The `rpk console` process that runs with the local cluster.

<state>/container/console.json   the process and its link
<state>/container/console.log    its output, which starts with that link
"""

import hashlib
import json
import os
from collections.abc import Mapping
from contextlib import suppress
from typing import NamedTuple
from urllib.parse import urlsplit

from rpk.config.keys import KEYS
from rpk.config.settings import Settings
from rpk.container import secure
from rpk.container.addresses import HOST
from rpk.container.brokers import brokers, with_bytecode_cache
from rpk.container.cluster import Cluster
from rpk.out.errors import OperationFailed, UsageError
from rpk.system import files, process
from rpk.system.polling import Polling
from rpk.system.python import module_command

START_S = 60.0
STOP_S = 5.0
POLL_S = 0.02


class Console(NamedTuple):
    """A running console."""

    identity: process.Identity
    url: str
    target: str = ""
    """A digest of the profile or settings with which it started."""


def listen_flags(port: str) -> list[str]:
    """Translate `--console-port`; for its default the console takes that port or the next free one. Raises UsageError."""
    if port == "8080":
        return []
    if port != "any" and not (port.isascii() and port.isdecimal() and int(port[:6]) < 1 << 16):
        raise UsageError(f"--console-port {port} is not a port", hint="use a number up to 65535, or any")
    return ["--listen", f"{HOST}:{0 if port == 'any' else int(port)}"]


def running(directory: str) -> Console | None:
    """Return the console of the cluster in this directory, if it runs."""
    try:
        state = json.loads(files.read_text(_state_path(directory)) or "")
        console = Console(process.Identity(state["pid"], state["started"]), state["url"], state["target"])
        return console if process.is_running(console.identity) else None
    except ValueError, KeyError, TypeError:
        return None


def start(
    cluster: Cluster, environment: Mapping[str, str], flags: list[str], login: Settings, profile: str
) -> str:
    """Start the console and return its link. Raises OperationFailed.

    It opens `profile` first, or without one only this cluster, with the TLS settings and credentials of `login`.
    A running console is kept, unless those have changed, as after `rpk security enable`, or `flags` name another port.
    """
    variables = {} if profile else _variables(cluster, login)
    target = hashlib.sha256(json.dumps([profile, variables]).encode()).hexdigest()
    console = running(cluster.directory)
    if console is not None and console.url and console.target == target and _satisfies(console, flags):
        return console.url
    stop(cluster.directory)
    overrides = {"RPK_PROFILE", *(variable for key in KEYS for variable in (key.variable, *key.legacy))}
    own = {name: value for name, value in with_bytecode_cache(environment).items() if name not in overrides}
    selection = ["--profile", profile] if profile else ["--ignore-profile"]
    log = os.path.join(cluster.directory, "console.log")
    files.write_text(log, "")
    identity = process.spawn(
        module_command("rpk.cli.main", "console", "--format", "json", *selection, *flags),
        log_path=log,
        directory="/",  # a project file of the working directory must not redirect it
        environment=own | variables,
    )
    try:
        _save(cluster.directory, Console(identity, ""))
        console = Console(identity, _await_link(identity, log), target)
        _save(cluster.directory, console)
    except BaseException:
        process.terminate(identity, grace_s=STOP_S)
        raise
    return console.url


def stop(directory: str) -> None:
    """Stop the console of the cluster in this directory, if it runs."""
    if (console := running(directory)) is not None:
        process.terminate(console.identity, grace_s=STOP_S)
    with suppress(FileNotFoundError):
        os.remove(_state_path(directory))


def _satisfies(console: Console, flags: list[str]) -> bool:
    """Return whether the console's address matches the result of `listen_flags`."""
    return not flags or flags[-1] in (f"{HOST}:0", urlsplit(console.url).netloc)


def _state_path(directory: str) -> str:
    return os.path.join(directory, "console.json")


def _save(directory: str, console: Console) -> None:
    state = {"pid": console.identity.pid, "started": console.identity.start_ticks, "url": console.url}
    files.write_text(_state_path(directory), json.dumps({**state, "target": console.target}) + "\n")


def _variables(cluster: Cluster, login: Settings) -> dict[str, str]:
    """Return the settings as variables, which unlike flags are not visible in the process list."""
    kept = ("user", "pass", "sasl.", "tls.", "admin.tls.")
    values = {
        name: login.text(name)
        for name in login.values
        if name.startswith(kept) and not login.is_default(name)
    }
    values |= {
        "brokers": brokers(cluster),
        "admin.hosts": ",".join(f"{HOST}:{node.ports.admin}" for node in cluster.nodes),
        "registry.hosts": ",".join(f"{HOST}:{node.ports.schema_registry}" for node in cluster.nodes),
    }
    if cluster.password:
        values["registry.tls.ca"] = secure.ca_file(cluster)
    return {key.variable: values[key.name] for key in KEYS if key.name in values}


def _await_link(identity: process.Identity, log: str) -> str:
    for _ in Polling(START_S, POLL_S):
        is_running = process.is_running(identity)
        lines = (files.read_text(log) or "").split("\n")[:-1]
        printed: dict[str, str] = next((json.loads(line) for line in lines if line.startswith("{")), {})
        if "url" in printed:
            return str(printed["url"])
        if not is_running:
            break
    raise OperationFailed(
        "the cluster is running, but the console did not start",
        cause=printed.get("message"),
        hint=f"see {log}; --console-port selects another port",
    )
