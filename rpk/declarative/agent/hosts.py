"""The agent's limits on the `deployment` section, which grants root on the hosts."""

import hashlib
import os
import re
from typing import TYPE_CHECKING

from rpk.config.cluster_file import Deployment
from rpk.config.run import Run
from rpk.declarative.agent.settings import AgentSettings
from rpk.declarative.agent.status import Status
from rpk.declarative.source import Source
from rpk.declarative.steps import UPDATE
from rpk.out.errors import OperationFailed, RpkError
from rpk.system import files, paths

if TYPE_CHECKING:
    from rpk.declarative.deployment import HostPlan

_PLAIN_PATH = re.compile(r"(/\w[\w.+~-]*)*", re.ASCII)
"""Excludes `..`, escapes and queries, any of which could lead out of an allowed source."""


def check_allowed(settings: AgentSettings, source: Source) -> None:
    """Raise ConfigError unless the agent's own file lists the section's hosts and the source of its release."""
    section, allowed = source.deployment, settings.file.allow
    if section is None:
        return
    for at, host in enumerate(section.hosts):
        if host.name not in allowed.hosts:
            hint = "add it to allow.hosts on the agent's host"
            raise source.document.error(
                ("deployment", "hosts", at), f"the agent may not deploy to {host.name}", hint=hint
            )
    origin = section.release.url or section.release.file
    prefixes = (
        (each if each.startswith("https://") else settings.path(each)).rstrip("/")
        for each in allowed.release_sources
    )
    if not any(origin.startswith(each) and _PLAIN_PATH.fullmatch(origin[len(each) :]) for each in prefixes):
        hint = "add its directory or URL to allow.release_sources on the agent's host"
        raise source.document.error(
            ("deployment", "release"), "the agent may not install from there", hint=hint
        )


def reconcile_hosts(
    run: Run, settings: AgentSettings, section: Deployment, cluster_id: str, status: Status, *, apply: bool
) -> HostPlan:
    """Plan the section and optionally apply it. The result has the steps and the error that remain."""
    from rpk.declarative.deployment import HostPlan
    from rpk.deploy.rolling import cluster_uuid
    from rpk.deploy.upgrade import UpgradeFailed

    name = hashlib.sha256(os.fsencode(settings.own_path)).hexdigest()[:12]
    directory = os.path.join(paths.state_directory(run.environment), "agent", name)
    cluster_path, failed_path = os.path.join(directory, "cluster"), os.path.join(directory, "failed-release")
    file, checksum = settings.file, section.release.sha256.lower()
    # Without the remembered cluster, hosts that were all reinstalled would look like a new deployment.
    expected = cluster_id or files.read_text(cluster_path) or ""
    hosts = HostPlan(
        run, section, expected, settings.path(file.ssh_config) or None, settings.path(file.release_ca_file)
    )
    if any(step.action == UPDATE for step in hosts.steps) and files.read_text(failed_path) == checksum:
        hosts.error = OperationFailed(
            "an upgrade to this release failed, so the agent changes no host",
            hint=f"name another release in the cluster file, or delete {failed_path} to try again",
            name="UPGRADE_STOPPED",
        )
    elif apply and hosts.steps:
        try:
            hosts.apply()
        except RpkError as error:
            hosts.error = error
            if isinstance(error, UpgradeFailed):
                files.write_text(failed_path, checksum)
        else:
            status.applied += hosts.steps
            hosts.steps = []
    if apply and hosts.cluster:
        files.write_text(cluster_path, cluster_uuid(hosts.cluster))
    return hosts
