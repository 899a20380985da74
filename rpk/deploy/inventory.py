"""Records how `rpk cluster bootstrap` reached each host, so that later commands can do the same.

The file is `deployments/CLUSTER-UUID.json` next to rpk.yaml:

    {"version": 1, "ssh_config": "/path or null", "hosts": {"10.0.0.1": "root@a", "10.0.0.2": null}}

`hosts` maps a broker address to the host's SSH name, or to null for the local host. The file only supplies
names: the cluster itself lists its hosts. `remove-host --all` stops the cluster, so it first records all hosts and their
`client_addresses`, and sets `removing`. `cleaned` has the addresses of the hosts on which nothing of the cluster is left,
and `removed` is set once that holds for all.
"""

import json
import os
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from engine.base.nesting import parse_json
from rpk.config.run import Run
from rpk.out.errors import ConfigError
from rpk.system import files, paths
from rpk.system.remote import Local, Remote, remotes

FORMAT_VERSION = 1


class Inventory(NamedTuple):
    """The hosts of one cluster."""

    hosts: dict[str, str | None]
    ssh_config: str | None
    client_addresses: Sequence[str] = ()
    is_removed: bool = False
    is_removing: bool = False
    cleaned: Sequence[str] = ()

    @property
    def pending(self) -> dict[str, str | None]:
        """The hosts that a removal has yet to clean. The others may belong to a new cluster."""
        return {address: name for address, name in self.hosts.items() if address not in self.cleaned}

    def connect(self, addresses: Mapping[str, str], ssh_config: str | None) -> list[Remote]:
        """Return the host at each broker address. One that was not recorded is reached at the mapped address."""
        names = {address: self.hosts.get(address, default) for address, default in addresses.items()}
        words = [f"{name}={address}" for address, name in names.items() if name is not None]
        local = [Local(address) for address, name in names.items() if name is None]
        return [*local, *remotes(words, ssh_config or self.ssh_config)]


def load(run: Run, cluster: str) -> Inventory:
    """Return a cluster's inventory, which is empty if it was not deployed from here. Raises ConfigError."""
    path = _path(run, cluster)
    text = files.read_text(path)
    if text is None:
        return Inventory({}, None)
    try:
        data = parse_json(text)
        return Inventory(
            dict(data["hosts"]),
            data["ssh_config"],
            data.get("client_addresses", ()),
            bool(data.get("removed")),
            # Earlier releases marked a removal only by the addresses that it saved.
            bool(data.get("removing") or data.get("client_addresses")),
            list(data.get("cleaned", ())),
        )
    except (ValueError, KeyError, TypeError) as error:
        raise ConfigError(
            f"{path} is corrupt",
            hint="delete it, and run rpk cluster bootstrap with all hosts to write it again",
        ) from error


def record(run: Run, cluster: str, hosts: Iterable[Remote], ssh_config: str | None) -> None:
    """Add hosts to a cluster's inventory, or update their addresses."""
    known = load(run, cluster)
    names = _names(hosts)
    kept = {address: name for address, name in known.hosts.items() if name not in names.values()}
    _save(run, cluster, Inventory(kept | names, _absolute(ssh_config) or known.ssh_config))


def record_all(
    run: Run, cluster: str, hosts: Iterable[Remote], ssh_config: str | None, client_addresses: Iterable[str]
) -> None:
    """Begin a removal: replace the pending hosts, and add addresses at which clients reach them."""
    known = load(run, cluster)
    clients = sorted({*known.client_addresses, *client_addresses})
    names = _names(hosts)
    done = {address: name for address, name in known.hosts.items() if address in known.cleaned}
    cleaned = [address for address in known.cleaned if address not in names]
    config = _absolute(ssh_config) or known.ssh_config
    _save(run, cluster, Inventory(done | names, config, clients, is_removing=True, cleaned=cleaned))


def record_progress(run: Run, cluster: str, cleaned: Iterable[str]) -> Inventory:
    """Record that a removal has begun, add the addresses of hosts that it has finished, and return the result."""
    known = load(run, cluster)
    known = known._replace(is_removing=True, cleaned=sorted({*known.cleaned, *cleaned}))
    if known.hosts:
        _save(run, cluster, known)
    return known


def mark_removed(run: Run, cluster: str) -> None:
    """Record that nothing is left of a cluster, so that a repeated removal leaves its former hosts alone."""
    _save(run, cluster, load(run, cluster)._replace(is_removed=True))


def clusters(run: Run) -> list[str]:
    """Return the UUIDs of the clusters that have an inventory."""
    return sorted(path.stem for path in Path(_path(run, "")).parent.glob("*.json"))


def _names(hosts: Iterable[Remote]) -> dict[str, str | None]:
    return {host.address: None if isinstance(host, Local) else host.name for host in hosts}


def _absolute(path: str | None) -> str | None:
    return os.path.abspath(path) if path else None


def _save(run: Run, cluster: str, known: Inventory) -> None:
    data = {"version": FORMAT_VERSION, "ssh_config": known.ssh_config, "hosts": known.hosts}
    optional = {
        "client_addresses": known.client_addresses,
        "removing": known.is_removing,
        "cleaned": known.cleaned,
        "removed": known.is_removed,
    }
    text = json.dumps(data | {key: value for key, value in optional.items() if value}, indent=2)
    files.write_text(_path(run, cluster), text + "\n")


def _path(run: Run, cluster: str) -> str:
    profiles = os.path.abspath(run.options.config or paths.rpk_yaml(run.environment))
    return os.path.join(os.path.dirname(profiles), "deployments", f"{os.path.basename(cluster)}.json")
