"""Which of this machine's recorded clusters the settings name, and the commands that finish a removal."""

import shlex
from collections.abc import Collection, Iterable
from contextlib import suppress

from rpk.client.same_cluster import OtherCluster
from rpk.config.address_sources import ADMIN, KAFKA, addresses_of, overriding
from rpk.config.run import Run
from rpk.config.settings import split_address
from rpk.deploy import inventory, saved_addresses
from rpk.deploy.inventory import Inventory
from rpk.out.errors import AuthError, ConfigError, RpkError, TransientError
from rpk.security.rollout import begin, journal
from rpk.system.remote import LOCAL


def of_profile(run: Run) -> str:
    """Return the UUID of the cluster that wrote the selected profile; empty if there is none."""
    tls = run.settings.admin_tls
    owners = [
        each.cluster
        for each in journal.load_all(begin.directory_of(run))
        if tls and each.data.get("profile") == run.settings.profile and each.ca_file == tls.ca_file
    ]
    return owners[0] if len(owners) == 1 else ""


def selected(run: Run) -> str:
    """Return the cluster of the profile, unless other addresses replace the profile's; otherwise nothing."""
    cluster = of_profile(run)
    return cluster if cluster and _is_named(run, cluster, inventory.load(run, cluster)) else ""


def instead_of(run: Run, error: RpkError, reported: str) -> str:
    """Return the recorded cluster that the settings name, after its Admin API failed with `error`.

    Only an outage excuses the failure; for the cluster's own profile, so do an unfinished removal and refused
    credentials. Otherwise raises `error`, with a hint.
    Never guesses: the caller may delete the cluster's data. `reported` is the UUID, if the API still gave it.
    """
    if isinstance(error, OtherCluster):
        raise error
    settings, own = run.settings, selected(run)
    known = _load_all(run)
    matching = [own] if own in known else [each for each in known if _is_named(run, each, known[each])]
    if reported:
        matching = [reported] if reported in known else []
    remaining = [each for each in matching if not known[each].is_removed]
    if own in remaining and known[own].is_removing:
        return own
    if own in remaining and (isinstance(error, AuthError) or error.name == "CERTIFICATE_NOT_TRUSTED"):
        # The profile names its cluster by UUID, which each host must confirm over SSH.
        run.out.warning(
            f"{error.message}; only hosts that have the cluster of profile {settings.profile} are removed"
        )
        return own
    if _is_outage(error):
        # Removing a cluster deletes its profile, so a repeated command has no addresses.
        if not (matching or reported) and settings.is_default(ADMIN.key) and settings.is_default(KAFKA.key):
            matching = list(known) if all(each.is_removed for each in known.values()) else []
        if matching and len(remaining) <= 1:
            return (remaining or matching)[0]
    raise with_hosts_hint(run, error, remaining)


def with_hosts_hint(run: Run, error: RpkError, clusters: Collection[str]) -> RpkError:
    """Advise --hosts, which needs no Admin API. Without `clusters`, the examples are all recorded ones."""
    known = [each for uuid, each in _load_all(run).items() if uuid in clusters or not clusters]
    lists = dict.fromkeys(_hosts_flags(each) for each in known if not each.is_removed and each.pending)
    advice = f"name all hosts of the cluster, as in {' or '.join(lists) or '--hosts a,b,c'}"
    error.hint = f"{error.hint}; or {advice}" if error.hint and not _is_outage(error) else advice
    return error


def unfinished(run: Run) -> dict[str, Inventory]:
    """Return the clusters whose removal has begun, and has not deleted the data of every host."""
    found = {}
    for cluster in inventory.clusters(run):
        with suppress(ConfigError):  # a corrupt record is reported when its own cluster is selected
            known = inventory.load(run, cluster)
            if known.is_removing and known.pending and not known.is_removed:
                found[cluster] = known
    return found


def removal_command(run: Run, names: Iterable[str], ssh_config: str | None, *, delete_data: bool) -> str:
    """Return the command that removes these hosts, whichever profile is selected by then."""
    words = ["rpk", "cluster", "remove-host", "--all", "--hosts", ",".join(sorted(names))]
    words += ["--delete-data"] * delete_data
    words += ["--ssh-config", ssh_config] if ssh_config else []
    words += ["--config", run.options.config] if run.options.config else []
    return shlex.join(words)


def hosts_of(addresses: Iterable[str]) -> set[str]:
    """Return the hosts of HOST:PORT addresses."""
    return {split_address(each)[0].strip("[]") for each in addresses}


def _is_outage(error: RpkError) -> bool:
    """Return whether nothing responded that could serve the request. A failed handshake is a response."""
    return isinstance(error, TransientError) and error.name != "TLS_FAILED"


def _load_all(run: Run) -> dict[str, Inventory]:
    return {cluster: inventory.load(run, cluster) for cluster in inventory.clusters(run)}


def _hosts_flags(known: Inventory) -> str:
    names = ",".join(sorted(name or LOCAL for name in known.pending.values()))
    return shlex.join(["--hosts", names, *(("--ssh-config", known.ssh_config) if known.ssh_config else ())])


def _is_named(run: Run, cluster: str, known: Inventory) -> bool:
    """Return whether the addresses are the cluster's. One that is down cannot compare its ID with an override's."""
    journals = saved_addresses.journals(begin.directory_of(run), cluster)
    saved = (
        address
        for each in journals
        for apis in each.data.get("brokers", {}).values()
        for address in apis.values()
    )
    own = {*known.hosts, *known.client_addresses, *hosts_of(saved)}
    admin = hosts_of(run.settings.admin_addresses)
    if KAFKA in overriding(run.settings, ADMIN):
        return bool(admin & own) and hosts_of(addresses_of(run.settings, KAFKA)) <= own | admin
    return bool(admin & own)
