"""Enrolls a new broker in a secured cluster with a join token, before anything else starts.

    token ─► identity (`node_uuid`) ─► key and signing request ─► a broker's Admin API, over TLS ─► `joining`, `tls/` ─► normal startup

The file `joining` lists the seed brokers. It exists from before TLS is enabled until the broker is a member, so that an interrupted
broker never creates a cluster of its own. The server side is `engine.tls.joins`.
"""

import json
import logging
import os
import ssl
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from uuid import UUID

from engine.base.errors import OperatingError
from engine.base.exit_codes import ExitCode
from engine.base.startup import StartFailed, config_failure
from engine.config.node_config import NodeConfig
from engine.config.text_file import decode_text
from engine.controller.members.formation import is_loopback
from engine.controller.members.identity import adopt_uuid, host_uuid
from engine.controller.members.membership import HostPort, MembershipFile
from engine.controller.tables.state_copy import read_copy
from engine.net.acceptor import TlsMode
from engine.security.authority import CertifiedKey, sign
from engine.security.certificates import InvalidCertificate
from engine.security.founding import chosen_uuid, take_authority
from engine.security.join_token import CHARS_MAX, InvalidJoinToken, JoinToken, decode
from engine.security.node_uri import identifies_node, node_uri
from engine.storage.checked_file import (
    FileFormat,
    read_whole,
    replace_file,
    seal,
    unseal,
    unsupported_payload_error,
)
from engine.storage.disk import Disk
from engine.tls.managed import CertificateManager
from engine.tls.store import APIS, Modes, TlsState, TlsStore

logger = logging.getLogger(__name__)

TOKEN_VARIABLE = "RPK_JOIN_TOKEN"
REQUEST_SECONDS_MAX = 10.0
"""Timeout for each broker."""
RESPONSE_BYTES_MAX = 1 << 20
NEW_TOKEN_HINT = "run rpk security join-token, where the cluster was secured, to get a new token"
_FILE = "joining"
_MAGIC = b"JOIN"
_VERSION = 1
FORMAT = FileFormat(_FILE, _MAGIC, _VERSION)
_MIN_TLS_VERSION = "v1.2"


@dataclass(frozen=True, slots=True, kw_only=True)
class PendingJoin:
    """The content of the file `joining`."""

    cluster: UUID
    node: UUID
    """The node UUID assigned by the token."""
    seeds: tuple[HostPort, ...]
    """Brokers of the cluster."""


def read_joining(disk: Disk, directory: Path) -> PendingJoin | None:
    """Return the join in progress, or None. Raises `StorageError`, OSError."""
    path = str(directory / _FILE)
    data = read_whole(disk, path)
    if data is None:
        return None
    try:
        body = json.loads(bytes(unseal(_MAGIC, _VERSION, data, path)))
        return PendingJoin(
            cluster=UUID(hex=body["cluster"]),
            node=UUID(hex=body["node"]),
            seeds=tuple((str(host), int(port)) for host, port in body["seeds"]),
        )
    except (ValueError, KeyError, TypeError) as error:
        raise unsupported_payload_error(path, error) from error


def forget_joining(disk: Disk, directory: Path) -> None:
    """Record that the join is complete. Raises OSError."""
    disk.unlink(str(directory / _FILE))


def enroll(config: NodeConfig, disk: Disk, token_file: str | None) -> None:
    """Obtain a certificate with a join token or a new cluster's CA, unless the broker is a member. Blocks.

    The token comes from `token_file`, or else from the environment. Raises `StartFailed`.
    """
    text = os.environ.pop(TOKEN_VARIABLE, "") or None
    directory = config.data_directory
    try:
        if founding := take_authority():
            cluster, signer = founding
            _certify(config, disk, cluster, signer, signer.certificate, dict.fromkeys(APIS, TlsMode.TLS_ONLY))
        joining = read_joining(disk, directory)
        if text is None and token_file is None and joining is None:
            return
        membership = MembershipFile(disk, directory)
        if membership.exists():
            known = membership.load()
            _check_same_cluster(
                directory, None if known is None else known.cluster_uuid, _optional_token(text, token_file)
            )
            return
        is_certified = TlsStore(disk, directory).read().certificate is not None
        if text is None and token_file is None and joining is not None:
            if not is_certified:
                raise StartFailed(
                    f"{directory}: the broker was stopped while it joined cluster {joining.cluster}: start it with its join token "
                    "again, or with an empty data_directory"
                )
            return
        token = _decode_token(_read(token_file) if token_file is not None else text or "")
        if joining is None or joining.node != token.node or not is_certified:
            _enroll(config, disk, token)
    except InvalidCertificate as fault:
        raise StartFailed(f"the certificate that this broker was given cannot be used: {fault}") from fault
    except OSError as error:
        raise StartFailed(f"{error.filename or directory}: {error.strerror}") from error
    except StartFailed:
        raise
    except OperatingError as error:
        raise StartFailed(str(error)) from error


def certify_shards(first: NodeConfig, others: Sequence[NodeConfig], disk: Disk) -> None:
    """Issue certificates to a host's new shards, if its first shard can sign. Blocks. Raises `StartFailed`."""
    store = TlsStore(disk, first.data_directory)
    try:
        signer, state = store.signer(), store.read()
        if signer is None or state.certificate is None:
            return
        known = MembershipFile(disk, first.data_directory).load()
        joining = read_joining(disk, first.data_directory)
        cluster = (known and known.cluster_uuid) or (joining and joining.cluster) or chosen_uuid()
        if cluster is None:
            return
        trusted = store.files(state.certificate)[1].read_text()
        for config in others:
            _certify(config, disk, cluster, signer, trusted, state.modes)
    except OSError as error:
        raise StartFailed(f"{error.filename or first.data_directory}: {error.strerror}") from error
    except StartFailed:
        raise
    except OperatingError as error:
        raise StartFailed(f"a new shard cannot be given a certificate: {error}") from error


def _certify(
    config: NodeConfig, disk: Disk, cluster: UUID, signer: CertifiedKey, trusted: str, modes: Modes
) -> None:
    """Sign the first certificate of a shard, unless it has one or is already a member."""
    directory = config.data_directory
    store = TlsStore(disk, directory)
    if store.read().certificate is not None or MembershipFile(disk, directory).exists():
        return
    disk.make_directory(str(directory))
    uri = node_uri(cluster, host_uuid(disk, directory))
    certificates = CertificateManager(store, config, lambda: _MIN_TLS_VERSION)
    chain = sign(signer, certificates.request(uri), uri=uri)
    store.write_signer(signer)
    certificates.install(TlsState(modes=modes), chain, trusted, uri)


# ---- the token


def _read(path: str) -> str:
    try:
        with open(path, "rb") as file:
            return decode_text(file.read(4 * (CHARS_MAX + 2)), "replace")
    except OSError as error:
        raise config_failure(error, f"--join-token-file {path} cannot be read: {error.strerror}") from error


def _decode_token(text: str) -> JoinToken:
    try:
        return decode(text)
    except InvalidJoinToken as fault:
        raise StartFailed(
            f"the join token cannot be used: {fault}; copy the whole line, or {NEW_TOKEN_HINT}",
            ExitCode.USAGE,
        ) from fault


def _optional_token(text: str | None, path: str | None) -> JoinToken | None:
    """Return the token given to a broker that is already a member; None if it is missing or invalid."""
    try:
        return decode(_read(path) if path is not None else text or "")
    except StartFailed, InvalidJoinToken:
        return None


def _check_same_cluster(directory: Path, own: UUID | None, token: JoinToken | None) -> None:
    if token is not None and own != token.cluster:
        raise StartFailed(
            f"{directory} belongs to {'a cluster that this broker created' if own is None else f'cluster {own}'}, and the join token "
            f"to cluster {token.cluster}: to join that one, start with an empty data_directory"
        )


# ---- the certificate request


def _enroll(config: NodeConfig, disk: Disk, token: JoinToken) -> None:
    directory = config.data_directory
    if read_copy(disk, directory) is not None:
        raise StartFailed(f"{directory} has data of a cluster: join another one with an empty data_directory")
    disk.make_directory(str(directory))
    adopt_uuid(disk, directory, token.node)
    store = TlsStore(disk, directory)
    certificates = CertificateManager(store, config, lambda: _MIN_TLS_VERSION)
    uri = node_uri(token.cluster, token.node)
    address, body_json = _request_certificate(token, certificates.request(uri))
    try:
        signer = CertifiedKey(str(body_json["signer"]["certificate"]), str(body_json["signer"]["key"]))
        modes = {api: TlsMode(body_json["doors"][api]) for api in APIS}
        seeds = [(str(host), int(port)) for host, port in body_json["seeds"]]
        certificate, authorities = str(body_json["certificate"]), str(body_json["authorities"])
    except (KeyError, TypeError, ValueError) as error:
        raise StartFailed(f"{address} sent an invalid response: {error!r}") from error
    joining = {
        "cluster": token.cluster.hex,
        "node": token.node.hex,
        "seeds": seeds_for(config, address, seeds),
    }
    replace_file(disk, str(directory / _FILE), seal(_MAGIC, _VERSION, json.dumps(joining).encode()))
    store.write_signer(signer)
    certificates.install(TlsState(modes=modes), certificate, authorities, uri)
    logger.info("joining cluster %s: %s signed this broker's certificate", token.cluster, address)


def seeds_for(config: NodeConfig, address: str, seeds: Sequence[HostPort]) -> list[HostPort]:
    """Return the seeds that can be reached from this host, given the `address` that responded. Raises `StartFailed` if none can."""
    own = config.advertised_rpc_api.host, config.advertised_rpc_api.port
    is_here = is_loopback(_host_port(address)[0])
    usable = [seed for seed in seeds if seed != own and (is_here or not is_loopback(seed[0]))]
    if not usable:
        advertised = ", ".join(f"{host}:{port}" for host, port in seeds)
        raise StartFailed(
            f"the cluster's brokers advertise {advertised}, which points to this host: set advertised_rpc_api "
            "in their redpanda.yaml to addresses that this host can reach, and restart them"
        )
    return usable


def _request_certificate(token: JoinToken, request: str) -> tuple[str, Mapping[str, Any]]:
    """Try the token's brokers in turn and return (address, response). Raises `StartFailed`."""
    from http.client import HTTPException  # 10 ms that other starts need not pay

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False  # `_post` checks the broker URI instead
    try:
        context.load_verify_locations(cadata=token.authority)
    except (ssl.SSLError, ValueError) as error:
        raise StartFailed(f"the join token has no valid authority: {NEW_TOKEN_HINT}") from error
    body = {
        "cluster": token.cluster.hex,
        "node": token.node.hex,
        "ends": token.ends,
        "proof": token.proof.hex(),
        "request": request,
    }
    faults = []
    for address in token.addresses:
        try:
            status, body_json = _post(address, context, token.cluster, json.dumps(body))
        except ssl.SSLCertVerificationError:
            faults.append(f"{address} does not have a certificate of the token's cluster")
        except (OSError, HTTPException, ValueError) as error:
            faults.append(f"{address}: {error}")
        else:
            if status == 200:
                return address, body_json
            message = body_json.get("message", f"status {status}")
            if status == 403:
                raise StartFailed(f"{address} does not let this broker join: {message}")
            faults.append(f"{address}: {message}")
    raise StartFailed(
        f"no broker of the cluster lets this one join: {'; '.join(faults)}; fix this and restart the "
        f"broker. If the cluster was secured again or has moved, {NEW_TOKEN_HINT}"
    )


def _post(address: str, context: ssl.SSLContext, cluster: UUID, body: str) -> tuple[int, Mapping[str, Any]]:
    """Send the join request and return (status, response). Raises OSError, ValueError, `HTTPException`."""
    from http.client import HTTPSConnection

    host, port = _host_port(address)
    connection = HTTPSConnection(host, port, timeout=REQUEST_SECONDS_MAX, context=context)
    try:
        connection.connect()
        if not identifies_node(connection.sock.getpeercert() or {}, cluster, None):
            raise ValueError("its certificate is not that of a broker of the token's cluster")
        connection.request("POST", "/v1/security/join", body, {"Content-Type": "application/json"})
        response = connection.getresponse()
        document = json.loads(response.read(RESPONSE_BYTES_MAX))
        if not isinstance(document, dict):
            raise ValueError("the response is not a JSON object")
        return response.status, document
    finally:
        connection.close()


def _host_port(address: str) -> HostPort:
    """Split HOST:PORT. Raises ValueError."""
    host, _, port = address.rpartition(":")
    return host.strip("[]"), int(port)
