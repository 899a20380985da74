"""``python -m engine.node.start_check FLAGS``: the steps of a start that can refuse it, without their effects.

It runs beside the broker that it would replace, so it locks and writes nothing, and reports only certain failures.
The exit code is `ExitCode.USAGE` for all of them, with the reason on stdout. After a success, stdout has the warnings.
Stdin may describe the running broker; see `RunningBroker`.

The start's own `validate_shard` decides first. The other steps stand in for those that a start does for real: taking
the lock, loading certificates, binding, and registering with the controller.
"""

import errno
import os
import sys
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from engine.base.exit_codes import ExitCode
from engine.base.startup import StartFailed
from engine.config.address import TlsConfig
from engine.config.cluster_config import ClusterConfig
from engine.config.errors import ConfigError
from engine.config.node_config import NodeConfig
from engine.controller.members.membership import MembershipFile
from engine.node import file_owners, running_broker
from engine.node.arguments import Arguments, cpu_list, parse_arguments
from engine.node.config_cache import read_cache
from engine.node.first_properties import read_first_properties
from engine.node.join_secret import read_join_secret
from engine.node.listener_sockets import RPC, listener_sockets
from engine.node.node_file import load_node_file
from engine.node.running_broker import RunningBroker
from engine.node.shards.directories import check_no_shard_omitted
from engine.node.shards.placement import apply_placement
from engine.node.shards.plan import plan_shards
from engine.node.validation import needs_rpc_listener, validate_shard
from engine.storage.disk import HostDisk
from engine.storage.errors import CorruptFile
from engine.tls.files import CertificateFiles
from engine.tls.managed import CertificateManager
from engine.tls.store import TlsStore

ONLINE_CPUS = Path("/sys/devices/system/cpu/online")


def check_start(argv: Sequence[str], running: RunningBroker | None = None) -> list[str]:
    """Raise `StartFailed` or `ConfigError` if this user cannot start a broker with this command line.

    Returns warnings about what may prevent the start.
    """
    running = running or RunningBroker()
    arguments = parse_arguments(argv)
    config = load_node_file(arguments)
    with file_owners.explained(config.data_directory):
        _check_directory(config)
        check_no_shard_omitted(config.data_directory, arguments.smp)
        read_join_secret(config)
        warnings = [_check_shard(shard, arguments, running) for shard in _shards(config, arguments)]
        if running_broker.is_empty(config.data_directory):
            running_broker.check_empty_directory(config, arguments, running)
    _check_placement(arguments, running)
    return [each for each in warnings if each][:1]


def _check_shard(config: NodeConfig, arguments: Arguments, running: RunningBroker) -> str | None:
    validate_shard(config, arguments, HostDisk())
    _check_certificates(config)
    try:
        known = MembershipFile(HostDisk(), config.data_directory).load()
    except CorruptFile as error:
        raise StartFailed(f"{error}; restore the file from a backup of this directory") from error
    has_peers = arguments.smp > 1 or bool(known and known.peers)
    _check_sockets(config, running, needs_rpc=has_peers or needs_rpc_listener(config, is_sharded=False))
    running_broker.check_registration(config, arguments)
    return running_broker.check_reachable(config, running) if has_peers else None


def _check_placement(arguments: Arguments, running: RunningBroker) -> None:
    """Apply to this process what does not depend on limits that only the unit has."""
    is_offline = arguments.cpus is not None and arguments.cpus.isdisjoint(_online_cpus())
    cpus = arguments.cpus if is_offline and arguments.smp == 1 else None
    apply_placement(replace(arguments, cpus=cpus, lock_memory=arguments.lock_memory and running.is_confined))


def _online_cpus() -> frozenset[int]:
    return cpu_list("cpuset", ONLINE_CPUS.read_text().strip())


def _shards(config: NodeConfig, arguments: Arguments) -> list[NodeConfig]:
    if arguments.smp == 1:
        return [config]
    # The limits of this process are not those of the service, so the plan may use the whole machine.
    online = _online_cpus()
    memory_bytes = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES")
    cpus = sorted(online & (arguments.cpus or online))
    return [plan.config for plan in plan_shards(config, arguments, cpus=cpus, available_bytes=memory_bytes)]


def _check_directory(config: NodeConfig) -> None:
    directory = config.data_directory.absolute()
    existing = next(each for each in (directory, *directory.parents) if os.path.exists(each))
    if not (existing.is_dir() and os.access(existing, os.W_OK | os.X_OK)):
        is_read_only = os.statvfs(existing).f_flag & os.ST_RDONLY
        raise ConfigError(
            config.file,
            "redpanda.data_directory",
            f"the broker's user cannot create files in {existing}",
            "it is read-only for the service: mount it for writing, or add it to the unit's ReadWritePaths"
            if is_read_only
            else "correct the path, or the directory's owner",
        )


def _check_certificates(config: NodeConfig) -> None:
    properties = ClusterConfig()
    properties.replace(read_cache(config.data_directory) or read_first_properties(config, None, {}), 0)
    minimum = str(properties.get("tls_min_version"))
    for api, tls in _tls_in_use(config):
        CertificateFiles(api, tls, file=config.file, minimum=minimum)
    store = TlsStore(HostDisk(), config.data_directory)
    state, certificates = store.read(), CertificateManager(store, config, lambda: minimum)
    if state.certificate is None:
        return
    try:
        if not certificates.is_renewal_due(state):  # otherwise the start may replace it
            certificates.load(state.certificate)
    except OSError as error:
        path = store.files(state.certificate)[0]
        raise StartFailed(
            f"{path}: the broker's certificate cannot be loaded: {error}; restore the directory {path.parent}"
        ) from error


def _tls_in_use(config: NodeConfig) -> Iterator[tuple[str, TlsConfig]]:
    apis = [("kafka", config.kafka_api, config.kafka_api_tls), ("admin", config.admin, config.admin_api_tls)]
    if registry := config.schema_registry:
        apis.append(("schema_registry", registry.api, registry.api_tls))
    if proxy := config.pandaproxy:
        apis.append(("pandaproxy", proxy.api, proxy.api_tls))
    for api, listeners, settings in apis:
        for listener in listeners:
            if tls := next((each for each in settings if each.name == listener.name and each.enabled), None):
                yield api, tls
    if config.rpc_server_tls is not None and config.rpc_server_tls.enabled:
        yield "rpc", config.rpc_server_tls


def _check_sockets(config: NodeConfig, running: RunningBroker, *, needs_rpc: bool) -> None:
    """Refuse an address that the host lacks, a privileged port, and a port that outlasts the running broker."""
    for listener in listener_sockets(config):
        if listener.endpoints is None or (listener.name == RPC and not needs_rpc):
            continue
        errors = [each.bind_error() for each in listener.endpoints]
        if all(errors):
            reason = next((str(each.strerror) for each in errors if each), "the name is unknown")
            raise listener.failure(config, reason)
        if listener.overlaps(running.foreign):
            reason = (
                f"{os.strerror(errno.EADDRINUSE)}; stop the process that uses the port, or change the port"
            )
            raise listener.failure(config, reason)


def main(argv: Sequence[str], observations: str = "") -> int:
    """Run the check and return the exit code."""
    try:
        warnings = check_start(argv, RunningBroker.parse(observations))
    except (StartFailed, ConfigError) as error:
        sys.stdout.write(f"{error}\n")
        return ExitCode.USAGE
    sys.stdout.writelines(f"{each}\n" for each in warnings)
    return ExitCode.OK


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:], "" if sys.stdin.isatty() else sys.stdin.read()))
