"""`rpk cluster bootstrap`: deploy a cluster, add hosts to it, or replace brokers whose data was erased."""

import os
from collections.abc import Sequence
from contextlib import nullcontext
from typing import Annotated

from typer import Option

from rpk.config.lists import comma_separated
from rpk.config.parameters import NAMES
from rpk.config.run import current
from rpk.config.shared_flags import SshConfig
from rpk.deploy import privileges, release, report, servers
from rpk.deploy.addresses import is_loopback
from rpk.deploy.deployment import Deployment, checked_plan
from rpk.deploy.options import Options
from rpk.deploy.stages import Stages
from rpk.out.errors import UsageError
from rpk.out.output import DONE_FIELDS
from rpk.redpanda.config_bootstrap import check_address
from rpk.system.default_address import default_address
from rpk.system.platform import require_linux
from rpk.system.remote import Local, Remote, remotes

EXAMPLES = (
    ("rpk cluster bootstrap --local", "deploy a secured broker on this host"),
    ("rpk cluster bootstrap --hosts a,b,c", "deploy a secured cluster on new hosts"),
    ("rpk cluster bootstrap --hosts a,b,c --dry-run", "inspect the hosts and show the plan"),
    (
        "rpk cluster bootstrap --hosts root@a=10.0.0.1,root@b=10.0.0.2,root@c=10.0.0.3",
        "use broker addresses that differ from the SSH hosts",
    ),
)
OUTPUT = {
    **DONE_FIELDS,
    "changed": "boolean",
    "profile": "string, the profile with the credentials; null with --open",
    "stages": "list of {stage, seconds}",
    "added": "list of strings, the hosts that joined an existing cluster",
    "replaced": "list of integers, the brokers that were decommissioned because their hosts were emptied",
    "not_tuned": "list of strings, the hosts on which a tuner could not be applied",
    "services_off": "{schema_registry, pandaproxy}, each a list of the hosts whose file leaves that service off",
    "hosts": "list of {host, address, public_address, shards, kafka, admin, rpc}; with --dry-run only",
    "client": "object, the properties with which an application connects",
    "java_client": "object, the same for the Java client, with placeholders for its login",
    "plan": "list of {host, does}; with --dry-run only",
}
_NOUNS = {"--racks": ("RACK", "racks"), "--public-addresses": ("ADDRESS", "addresses")}


def command(
    hosts: Annotated[
        list[str] | None,
        Option("--hosts", metavar="LIST", help="SSH hosts: [user@]host[=address],…"),
        NAMES,
    ] = None,
    local: Annotated[bool, Option("--local", help="Deploy on this host, without SSH.")] = False,
    self_: Annotated[
        str | None,
        Option(
            "--self", metavar="ADDRESS", help="Address of this host (default: that of its default route)."
        ),
    ] = None,
    shards: Annotated[
        int | None,
        Option(
            "--shards", "--smp", metavar="N", min=1, help="Shards per host (default: one per available core)."
        ),
    ] = None,
    racks: Annotated[
        list[str] | None, Option("--racks", metavar="LIST", help="Rack of each host: host=rack,…")
    ] = None,
    data_dir: Annotated[
        str | None,
        Option("--data-dir", metavar="DIR", help="Data directory (default: /var/lib/redpanda/data)."),
    ] = None,
    lock_memory: Annotated[bool, Option("--lock-memory", help="Lock the brokers' memory in RAM.")] = False,
    file: Annotated[
        str | None,
        Option("--file", metavar="FILE", help="Executable built by make dist; defaults to the running rpk."),
    ] = None,
    ssh_config: SshConfig = None,
    is_open: Annotated[
        bool, Option("--open", help="Do not require TLS or authentication; for private networks.")
    ] = False,
    dry_run: Annotated[bool, Option("--dry-run", help="Inspect the hosts and show the plan.")] = False,
    public_addresses: Annotated[
        list[str] | None,
        Option("--public-addresses", metavar="LIST", help="Address of each host for clients: host=address,…"),
    ] = None,
    change_address: Annotated[
        list[str] | None,
        Option(
            "--change-address", metavar="LIST", help="Hosts of the cluster to move to the given addresses."
        ),
    ] = None,
) -> None:
    """Deploy a tuned, secured cluster, or add hosts to it.

    First checks the hosts' programs, disks, addresses, ports, clocks and firewalls. Then installs rpk on each host, writes
    redpanda.yaml, tunes the host, and starts the broker as a service, with the Schema Registry and the HTTP Proxy. A
    new cluster requires TLS and authentication from its first start; the credentials are saved in a new profile. The
    cluster is ready once it is healthy, every shard was reached, and a test record was written and read.

    A host that ssh reaches through NAT uses that address for clients, and its own for other brokers.

    To add a host, run the command again with the longer list. To replace a lost disk, run it again with the same list:
    a host with an empty data directory joins as a new broker, and its previous broker is decommissioned. Hosts that
    already belong to the cluster keep their settings.

    The hosts need systemd and either root access or sudo; a terminal is asked once for sudo's password. If the command fails or is interrupted, run it again to resume.
    """
    run = current()
    targets = choose_hosts(hosts or [], ssh_config, local=local, own_address=self_)
    if data_dir is not None and not os.path.isabs(data_dir):
        raise UsageError(
            f"--data-dir {data_dir} is not an absolute path", hint="for example --data-dir /mnt/data"
        )
    public = parse_pairs(public_addresses or [], targets, "--public-addresses", "a=203.0.113.1")
    options = Options(
        is_open=is_open,  # an open cluster requires neither TLS nor authentication
        shards=shards,
        data_directory=os.path.normpath(data_dir) if data_dir else None,
        lock_memory=lock_memory,
        racks=parse_pairs(racks or [], targets, "--racks", "a=r1,b=r2,c=r3"),
        public_addresses={
            name: check_address(text.strip("[]"), "--public-addresses") for name, text in public.items()
        },
        moving=[host_name(name, targets, "--change-address") for name in comma_separated(change_address)],
    )
    with release.open_release(run, file, "--file") as opened:
        chosen = release.for_preview(run, opened, targets) if dry_run else opened
        release.require_portable(chosen, targets, "--file")
        privileges.authenticate(run, targets)
        stages = Stages(run)
        with nullcontext() if dry_run else servers.locked(targets):
            plan = checked_plan(run, stages, targets, chosen, options)
            if dry_run:
                report.show_plan(run, plan, chosen, options)
                return
            deployment = Deployment(run, stages, plan, chosen, options, ssh_config)
            deployment.execute()
    report.show_result(run, deployment, stages)


def choose_hosts(
    hosts: Sequence[str], ssh_config: str | None, *, local: bool, own_address: str | None
) -> list[Remote]:
    """Return the hosts that the flags select. Raises UsageError."""
    if not hosts and not local:
        raise UsageError(
            "no hosts were given", hint="use --hosts a,b,c for SSH hosts, or --local for this host"
        )
    if own_address is not None and not local:
        raise UsageError("--self requires --local", hint="for an SSH host, use --hosts HOST=ADDRESS")
    targets = remotes(hosts, ssh_config)
    if local:
        require_linux("rpk cluster bootstrap --local")
        address = check_address(own_address or default_address())
        if any(host.address == address for host in targets):
            raise UsageError(f"--hosts lists this host, {address}, which --local already selects")
        targets.insert(0, Local(address, is_explicit=own_address is not None))
    for host in targets:
        if len(targets) > 1 and is_loopback(host.address):
            raise UsageError(
                f"the other hosts cannot reach {host.name} at {host.address}",
                hint="specify its address on their network: "
                + ("--self 10.0.0.1" if isinstance(host, Local) else f"--hosts {host.name}=10.0.0.1,…"),
            )
    return targets


def host_name(text: str, hosts: Sequence[Remote], flag: str) -> str:
    """Return the name of the host that a flag refers to by name or address. Raises UsageError."""
    for host in hosts:
        if text in (host.address, host.name.rpartition("@")[2], host.name):
            return host.name
    raise UsageError(
        f"{flag}: {text} is not one of the hosts", hint=f"use {', '.join(host.name for host in hosts)}"
    )


def parse_pairs(args: Sequence[str], hosts: Sequence[Remote], flag: str, example: str) -> dict[str, str]:
    """Return the values of a flag such as `--racks a=r1,b=r2`, by host name. Raises UsageError."""
    singular, plural = _NOUNS[flag]
    values: dict[str, str] = {}
    for word in comma_separated(args):
        name, _, value = word.partition("=")
        if not value:
            raise UsageError(f"{flag}: {word!r} is not HOST={singular}", hint=f"for example {flag} {example}")
        if values.setdefault(host_name(name, hosts, flag), value) != value:
            raise UsageError(f"{flag} assigns two {plural} to {name}")
    return values
