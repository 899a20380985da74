"""``python -m engine.node.start_check FLAGS``: the steps of a start that can refuse it, without their effects.

It runs beside the broker that it would replace, so it locks and writes nothing, and reports only certain failures.
The exit code is `ExitCode.USAGE` for all of them, with the reason on stdout.
"""

import errno
import os
import socket
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

from engine.base.exit_codes import ExitCode
from engine.base.startup import StartFailed
from engine.config.address import Address, TlsConfig
from engine.config.cluster_config import ClusterConfig
from engine.config.errors import ConfigError
from engine.config.first_start import first_start_properties
from engine.config.node_config import NodeConfig
from engine.node.arguments import Arguments, cpu_list, parse_arguments
from engine.node.config_cache import read_cache
from engine.node.formats import refuse_newer
from engine.node.join_secret import read_join_secret
from engine.node.node_file import load_node_file
from engine.node.shards.directories import check_no_shard_omitted
from engine.node.shards.plan import listening, plan_shards
from engine.storage.disk import HostDisk
from engine.tls.files import CertificateFiles
from engine.tls.managed import CertificateManager
from engine.tls.store import TlsStore

ONLINE_CPUS = Path("/sys/devices/system/cpu/online")


def check_start(argv: Sequence[str]) -> None:
    """Raise `StartFailed` or `ConfigError` if this user cannot start a broker with this command line."""
    arguments = parse_arguments(argv)
    config = load_node_file(arguments)
    _check_directory(config)
    check_no_shard_omitted(config.data_directory, arguments.smp)
    read_join_secret(config)
    for shard in _shards(config, arguments):
        refuse_newer(HostDisk(), shard.data_directory, arguments.versions)
        _check_certificates(shard)
        for listener, address in listening(shard):
            _check_address(shard, listener, address)


def _shards(config: NodeConfig, arguments: Arguments) -> list[NodeConfig]:
    if arguments.smp == 1:
        return [config]
    # The limits of this process are not those of the service, so the plan may use the whole machine.
    online = cpu_list("cpuset", ONLINE_CPUS.read_text().strip())
    memory_bytes = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES")
    cpus = sorted(online & (arguments.cpus or online))
    return [plan.config for plan in plan_shards(config, arguments, cpus=cpus, available_bytes=memory_bytes)]


def _check_directory(config: NodeConfig) -> None:
    directory = config.data_directory.absolute()
    existing = next(each for each in (directory, *directory.parents) if os.path.exists(each))
    if not (existing.is_dir() and os.access(existing, os.W_OK | os.X_OK)):
        raise ConfigError(
            config.file,
            "redpanda.data_directory",
            f"the broker's user cannot create files in {existing}",
            "correct the path, or the directory's owner",
        )


def _check_certificates(config: NodeConfig) -> None:
    properties = ClusterConfig()
    properties.replace(read_cache(config.data_directory) or first_start_properties(config), 0)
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


def _check_address(config: NodeConfig, listener: str, address: Address) -> None:
    """Refuse an address that the host lacks, and a privileged port. A port in use may be the running broker's."""
    try:
        candidates = socket.getaddrinfo(address.host, address.port, type=socket.SOCK_STREAM)
    except socket.gaierror as error:
        if error.errno != socket.EAI_NONAME:
            return
        reason = "the name is unknown"
    else:
        for family, kind, _, _, endpoint in candidates:
            try:
                with socket.socket(family, kind) as probe:
                    probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                    probe.bind(endpoint)
            except OSError as error:
                if error.errno in (errno.EADDRNOTAVAIL, errno.EACCES):
                    reason = str(error.strerror)
                    continue
            return
    raise StartFailed(f"{config.file}: the {listener} listener cannot open {address}: {reason}")


def main(argv: Sequence[str]) -> int:
    """Run the check and return the exit code."""
    try:
        check_start(argv)
    except (StartFailed, ConfigError) as error:
        sys.stdout.write(f"{error}\n")
        return ExitCode.USAGE
    return ExitCode.OK


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
