"""Keeps this machine's profile and security journal up to date when hosts join, move or leave."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any

from rpk.config import rpk_yaml
from rpk.config.endpoints import join_host_port, parse_endpoint
from rpk.config.run import Run
from rpk.config.settings import split_address
from rpk.redpanda.ports import ADMIN_PORT, KAFKA_PORT, REGISTRY_PORT
from rpk.security.rollout import begin, journal

_LISTS = (
    ("kafka_api", "brokers", KAFKA_PORT),
    ("admin_api", "addresses", ADMIN_PORT),
    ("schema_registry", "addresses", REGISTRY_PORT),
)


def journals(directory: str, cluster: str) -> list[journal.Journal]:
    """Return the cluster's security journal, if this machine has one."""
    return [
        each
        for each in journal.load_all(directory)
        if each.cluster.replace("-", "") == cluster.replace("-", "")
    ]


def names_any(run: Run, profile: str, hosts: Collection[str]) -> bool:
    """Return whether a profile has an address on one of the hosts."""
    lists = _lists(rpk_yaml.load(run.settings.path).profile(profile))
    return any(_host(address, port) in hosts for known, port in lists for address in known)


def add(run: Run, profile: str, hosts: Sequence[str]) -> None:
    """Add hosts to those address lists of a profile that lack them."""
    file = rpk_yaml.load(run.settings.path)
    is_changed = False
    for known, port in _lists(file.profile(profile)):
        named = {_host(each, port) for each in known}
        if port != REGISTRY_PORT and (missing := [host for host in hosts if host not in named]):
            known.extend(join_host_port(host, port) for host in missing)
            is_changed = True
    if is_changed:
        file.save()


def replace(run: Run, cluster: str, hosts: Mapping[str, str | None], selected: str) -> None:
    """Rename hosts, or remove those that map to None, in the journal, its profile and the profile `selected`."""

    def renamed(address: str, port: int) -> str | None:
        endpoint = parse_endpoint(address, port)
        host, port = split_address(endpoint.host_port)
        if host not in hosts:
            return address
        return (new := hosts[host]) and endpoint._replace(host_port=join_host_port(new, port)).address

    profiles = {selected}
    for each in journals(begin.directory_of(run), cluster):
        brokers = {
            node: {api: renamed(address, 0) for api, address in apis.items()}
            for node, apis in each.data["brokers"].items()
        }
        each.data["brokers"] = {
            node: apis for node, apis in brokers.items() if all(apis.values())
        } or each.data["brokers"]
        each.data["names"] = [name for name in each.data["names"] if name not in hosts]
        each.save()
        profiles.add(each.data["profile"])
    file = rpk_yaml.load(run.settings.path)
    lists = [each for name in profiles for each in _lists(file.profile(name))]
    for known, port in lists:
        known[:] = [new for address in known if (new := renamed(str(address), port))] or known
    if lists:
        file.save()


def forget(run: Run, cluster: str) -> list[str]:
    """Delete the journal and CA of a cluster that no longer exists, and the profile that it wrote. Return its name.

    A profile that trusts another CA by now is kept.
    """
    deleted = []
    for each in journals(begin.directory_of(run), cluster):
        file, name = rpk_yaml.load(run.settings.path), each.data.get("profile", "")
        profile = file.profile(name)
        if profile and ((profile.get("admin_api") or {}).get("tls") or {}).get("ca_file") == each.ca_file:
            file.profiles.remove(profile)
            file.data |= {
                key: "" for key in ("current_profile", "previous_profile") if file.data.get(key) == name
            }
            file.save()
            deleted.append(name)
        each.delete()
    return deleted


def _lists(profile: Mapping[str, Any] | None) -> Iterator[tuple[list[str], int]]:
    for section, key, port in _LISTS:
        if isinstance(known := ((profile or {}).get(section) or {}).get(key), list):
            yield known, port


def _host(address: str, port: int) -> str:
    return split_address(parse_endpoint(str(address), port).host_port)[0]
