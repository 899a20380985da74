"""The profiles of a local cluster: created and selected by `start`, removed by `purge`.

Clusters under several state directories share one rpk.yaml, so a profile's name does not identify its cluster. Each profile
records its owner under `container_cluster`, and `rpk security enable` copies that key into the `-secure` profile that it derives.
"""

import os
import re
import shutil
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from typing import Any

from rpk.config import rpk_yaml
from rpk.config.rpk_yaml import OWNER, RpkYaml
from rpk.container import cluster as clusters
from rpk.container.addresses import HOST
from rpk.container.cluster import DEFAULT_NAME, Cluster
from rpk.out.errors import TransientError
from rpk.system import files, paths
from rpk.system.polling import Polling

LOCK_TIMEOUT_S = 30.0

Profile = dict[str, Any]


def load(environment: Mapping[str, str]) -> RpkYaml:
    """Read the user's rpk.yaml. Raises RpkError."""
    return rpk_yaml.load(paths.rpk_yaml(environment))


def owned(cluster: Cluster, file: RpkYaml) -> list[Profile]:
    """Return the cluster's profile and those that `rpk security enable` derived from it, in file order."""
    return [profile for profile in file.profiles if _is_owned(cluster, profile, file.path)]


def secured(cluster: Cluster, file: RpkYaml) -> str:
    """Return the name of the latest profile that `rpk security enable` wrote for the cluster, or an empty string."""
    names = [str(profile["name"]) for profile in owned(cluster, file) if profile["name"] != cluster.profile]
    return names[-1] if names else ""


def owner_directories(file: RpkYaml) -> set[str]:
    """Return the directories of all clusters that have a profile, under any state directory."""
    return {owner[0] for profile in file.profiles if (owner := _owner(profile))}


def select(
    cluster: Cluster, environment: Mapping[str, str], access: Mapping[str, Profile]
) -> tuple[Cluster, str, bool]:
    """Write the cluster's profile with the TLS and SASL sections in `access`, and select it or its `-secure` successor.

    Returns the saved cluster, the selected profile's name, and whether the selection changed.
    """
    with _editing(environment) as file:
        if not any(profile["name"] == cluster.profile for profile in owned(cluster, file)):
            name = next(name for name in cluster.resource_names() if _is_available(cluster, file, name))
            cluster = replace(cluster, profile=name)
            cluster.save()
        suffix = "" if cluster.name == DEFAULT_NAME else f" --name {cluster.name}"
        profile: Profile = {
            "name": cluster.profile,
            "description": f"The local cluster of rpk container{suffix}",
            **access,
        }
        _point_at(cluster, profile)
        if cluster.profile in file.names():
            file.profiles[file.names().index(cluster.profile)] = profile
        else:
            file.profiles.append(profile)
        selected = secured(cluster, file) or cluster.profile
        switched = file.current_profile != selected
        if switched:
            file.data["previous_profile"] = file.current_profile
            file.data["current_profile"] = selected
        file.save()
    return cluster, selected, switched


def follow_ports(before: Cluster, after: Cluster, environment: Mapping[str, str]) -> None:
    """Update the addresses in the profiles of a cluster that restarted on other ports."""
    if _addresses(before) == _addresses(after) or not owned(before, load(environment)):
        return
    with _editing(environment) as file:
        for profile in owned(before, file):
            _point_at(after, profile)
        file.save()


def remove(directory: str, cluster: Cluster | None, environment: Mapping[str, str]) -> str:
    """Delete a purged cluster's profiles and the certificate authority that `rpk security enable` created for it.

    If one of them was selected, none is selected afterwards, so that a later command for this cluster cannot change
    another. Returns the profile that was selected before it, if any.
    `cluster` is None if its file was missing or corrupt.
    """
    if not _removable(directory, cluster, load(environment)):
        return ""
    with _editing(environment) as file:
        previous = ""
        removed = _removable(directory, cluster, file)
        file.data["profiles"] = [profile for profile in file.profiles if profile not in removed]
        if file.current_profile in [profile["name"] for profile in removed]:
            previous = str(file.data.get("previous_profile") or "")
            file.data["current_profile"] = ""
        file.save()
    owners = [_owner(profile) for profile in removed]
    others = [
        profile for profile in file.profiles if _owner(profile) is None or _owner(profile) not in owners
    ]
    journals = os.path.join(os.path.dirname(file.path), "security")
    for path in _ca_directories(removed, file.path) - _ca_directories(others, file.path):
        if os.path.dirname(path) == journals:
            shutil.rmtree(path, ignore_errors=True)
    return previous if file.profile(previous) is not None else ""


def _removable(directory: str, cluster: Cluster | None, file: RpkYaml) -> list[Profile]:
    if cluster is not None:
        return owned(cluster, file)
    # Without the cluster's ports, a derived profile cannot be verified, so only the generated one is removed.
    pattern = re.escape(next(Cluster(directory=directory).resource_names())) + r"(-\d+)?"
    return [
        profile
        for profile in file.profiles
        if re.fullmatch(pattern, str(profile.get("name")))
        and (owner := _owner(profile))
        and _is_same_directory(owner[0], directory)
    ]


def _is_owned(cluster: Cluster, profile: Profile, path: str) -> bool:
    name = str(profile.get("name"))
    if not cluster.profile or not re.fullmatch(re.escape(cluster.profile) + r"(-secure(-\d+)?)*", name):
        return False
    if owner := _owner(profile):
        directory, instance_id = owner
        is_moved = bool(instance_id) and not clusters.exists(directory)
        if instance_id != cluster.instance_id or not (
            is_moved or _is_same_directory(directory, cluster.directory)
        ):
            return False
        if name == cluster.profile:
            return True
    # Earlier releases recorded no owner, and a derived profile inherits one even if -X pointed it at another cluster.
    settings, addresses = rpk_yaml.settings_of(profile, path), _addresses(cluster)
    return any(
        set(settings.get(key, "").replace("localhost:", f"{HOST}:").split(",")) <= set(addresses[section][1])
        for key, section in (("brokers", "kafka_api"), ("admin.hosts", "admin_api"))
    )


def _is_available(cluster: Cluster, file: RpkYaml, name: str) -> bool:
    """Return whether no profile has this name, or only one whose cluster no longer exists."""
    profile = file.profile(name)
    if profile is None:
        return True
    owner = _owner(profile)
    return owner is not None and (
        not clusters.exists(owner[0]) or _is_same_directory(owner[0], cluster.directory)
    )


def _owner(profile: Profile) -> tuple[str, str] | None:
    """Return the directory and instance ID of the cluster that the profile records, if any."""
    owner = profile.get(OWNER)
    if not isinstance(owner, dict) or not isinstance(owner.get("directory"), str):
        return None
    return owner["directory"], str(owner.get("instance_id") or "")


def _is_same_directory(first: str, second: str) -> bool:
    return os.path.realpath(first) == os.path.realpath(second)


def _addresses(cluster: Cluster) -> dict[str, tuple[str, list[str]]]:
    """Return the key and value of the address list in each section of a profile."""
    ports = [node.ports for node in cluster.nodes]
    return {
        "kafka_api": ("brokers", [f"{HOST}:{each.kafka}" for each in ports]),
        "admin_api": ("addresses", [f"{HOST}:{each.admin}" for each in ports]),
        "schema_registry": ("addresses", [f"{HOST}:{each.schema_registry}" for each in ports]),
    }


def _point_at(cluster: Cluster, profile: Profile) -> None:
    for section, (key, addresses) in _addresses(cluster).items():
        profile[section] = {key: addresses} | (profile.get(section) or {}) | {key: addresses}
    profile[OWNER] = {"directory": cluster.directory, "instance_id": cluster.instance_id}


def _ca_directories(profiles: list[Profile], path: str) -> set[str]:
    return {os.path.dirname(rpk_yaml.settings_of(profile, path).get("tls.ca", "")) for profile in profiles}


@contextmanager
def _editing(environment: Mapping[str, str]) -> Iterator[RpkYaml]:
    """Load rpk.yaml under a lock, so that clusters that start or are purged concurrently keep each other's changes."""
    import fcntl  # unavailable on Windows, where this module must still load

    directory = paths.config_directory(environment)
    try:
        os.makedirs(directory, mode=0o700, exist_ok=True)
        descriptor = os.open(directory, os.O_RDONLY)
    except OSError as error:
        raise files.refused("write", directory, error) from error
    try:
        for _ in Polling(LOCK_TIMEOUT_S, 0.02):
            try:
                fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                continue
            except OSError:
                """NFS cannot lock a directory; the file is still replaced atomically."""
            break
        else:
            raise TransientError(
                f"another rpk process is changing the profiles in {directory}",
                hint="wait for it to finish, then retry",
            )
        yield load(environment)
    finally:
        os.close(descriptor)
