"""The managed certificate: signing requests, validation, renewal and SSL contexts.

All calls block, so they run in a thread once the broker is serving.
"""

import logging
import socket
import ssl
import time
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace

from engine.config.address import UNSPECIFIED
from engine.config.node_config import NodeConfig
from engine.security.authority import NODE_DAYS, CertifiedKey, sign
from engine.security.certificates import (
    CertificateInfo,
    InvalidCertificate,
    describe,
    key_matches_certificate,
    new_key,
    new_request,
)
from engine.security.contexts import accept_expired, peer_contexts, server_context, try_handshake
from engine.tls.store import TlsState, TlsStore

logger = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True, kw_only=True)
class CertificateDetails:
    """A certificate in use, for status and metrics."""

    certificate: CertificateInfo
    authorities: tuple[CertificateInfo, ...]
    """The trusted CAs."""
    loaded_at: int
    """Unix time."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ManagedCertificate:
    """The SSL contexts of one certificate."""

    number: int
    """The number in the certificate's file names."""
    server: ssl.SSLContext
    """The context for connections from clients."""
    peer_server: ssl.SSLContext
    """The context for connections from other brokers."""
    peer_client: ssl.SSLContext
    """The context for connections to other brokers."""


class CertificateManager:
    """Requests, checks and loads the managed certificate."""

    def __init__(self, store: TlsStore, config: NodeConfig, minimum: Callable[[], str]) -> None:
        """`minimum` returns the value of `tls_min_version`."""
        self._store = store
        self._config = config
        self._minimum = minimum

    def load(self, number: int) -> ManagedCertificate:
        """Create the contexts of a stored certificate. Raises OSError.

        Brokers accept each other's expired certificates: the cluster secret proves membership, and without a quorum
        nobody could authenticate to replace the certificates.
        """
        node, authorities = self._store.files(number)
        minimum = self._minimum()
        peer_server, peer_client = peer_contexts(node, None, authorities, minimum=minimum)
        accept_expired(peer_server, peer_client)
        server = server_context(node, minimum=minimum)
        return ManagedCertificate(
            number=number, server=server, peer_server=peer_server, peer_client=peer_client
        )

    def describe(self, number: int) -> CertificateDetails:
        """Parse a stored certificate and its CAs. Raises OSError."""
        node, authorities = self._store.files(number)
        return CertificateDetails(
            certificate=describe(node.read_text())[0],
            authorities=describe(authorities.read_text()),
            loaded_at=int(time.time()),
        )

    def request(self, uri: str, extra_names: Iterable[str] = ()) -> str:
        """Create a key and return a signing request for this broker's names and `extra_names`. Raises OSError."""
        key = new_key()
        request = new_request(key, (*self._names(), *extra_names), uri)
        self._store.write_pending_key(key)
        return request

    def install(self, state: TlsState, chain: str, authorities: str, uri: str) -> ManagedCertificate:
        """Validate a new certificate and activate it in the current `state`.

        Raises `InvalidCertificate` or OSError, in which case nothing has changed.
        """
        if uri not in describe(chain)[0].names:
            raise InvalidCertificate(
                f"its alternative names lack {uri}, by which other brokers recognize this one: include all "
                "names from the signing request"
            )
        try:
            describe(authorities)
        except InvalidCertificate as error:
            raise InvalidCertificate(f"authorities: {error}") from None
        key = next((each for each in self._store.keys(state) if key_matches_certificate(each, chain)), None)
        if key is None:
            raise InvalidCertificate("it does not match the key of the last signing request")
        number = (state.certificate or 0) + 1
        try:
            self._store.add(number, key, chain, authorities)
            node, trusted = self._store.files(number)
            _verify_handshake(*peer_contexts(node, None, trusted, minimum=self._minimum()))
            managed = self.load(number)
            self._store.write(replace(state, certificate=number))
        except OSError, InvalidCertificate:
            self._store.discard(number)
            raise
        self._store.forget_pending_key()
        return managed

    def signer(self) -> CertifiedKey | None:
        """Return the CA certificate and key, if this broker has them. Raises OSError."""
        return self._store.signer()

    def set_signer(self, signer: CertifiedKey | None) -> None:
        """Store or delete the CA key. Raises `InvalidCertificate` if it does not match the certificate, or OSError."""
        if signer is not None and not key_matches_certificate(signer.key, signer.certificate):
            raise InvalidCertificate("the key does not match the CA certificate")
        self._store.write_signer(signer)

    def certify(self, state: TlsState, uri: str, request: str) -> tuple[str, str, CertifiedKey] | None:
        """Return (certificate, trusted CAs, signing CA) for the new broker `uri`; None if this broker cannot sign.

        Raises `InvalidCertificate` for an invalid request, or OSError.
        """
        signer = self._store.signer()
        if signer is None or state.certificate is None:
            return None
        return sign(signer, request, uri=uri), self._store.files(state.certificate)[1].read_text(), signer

    def is_renewal_due(self, state: TlsState) -> bool:
        """Return whether renewal is due, judged by the file's mtime: parsing it would add 0.2 s to every start."""
        if state.certificate is None:
            return False
        return (
            time.time() - self._store.files(state.certificate)[0].stat().st_mtime > NODE_DAYS * 86_400 * 2 / 3
        )

    def renew(self, state: TlsState, extra_names: Iterable[str] = ()) -> ManagedCertificate | None:
        """Sign a new certificate with the current names and `extra_names`; None without the key of the current CA.

        Raises `InvalidCertificate` or OSError, in which case nothing has changed.
        """
        signer = self._store.signer()
        if signer is None or state.certificate is None:
            return None
        node, trusted = self._store.files(state.certificate)
        current = describe(node.read_text())[0]
        if current.issuer != describe(signer.certificate)[0].subject:
            return None
        uri = next(name for name in current.names if "://" in name)  # `install` requires one
        request = self.request(uri, (name for name in (*current.names, *extra_names) if "://" not in name))
        return self.install(state, sign(signer, request, uri=uri), trusted.read_text(), uri)

    def _names(self) -> Iterator[str]:
        """Yield every host name and IP address under which this broker may be reached."""
        config = self._config
        listeners = (*config.advertised_kafka_api, *config.kafka_api, *config.admin)
        hosts = [listener.address.host for listener in listeners]
        hosts += [config.advertised_rpc_api.host, config.rpc_server.host]
        yield from (host for host in hosts if host not in UNSPECIFIED)
        yield from (socket.gethostname(), "localhost", "127.0.0.1", "::1")
        if not UNSPECIFIED.isdisjoint(hosts):
            import psutil

            for addresses in psutil.net_if_addrs().values():
                yield from (
                    each.address
                    for each in addresses
                    if each.family in {socket.AF_INET, socket.AF_INET6} and "%" not in each.address
                )


def _verify_handshake(peer_server: ssl.SSLContext, peer_client: ssl.SSLContext) -> None:
    """Run a broker-to-broker handshake with a new certificate. Raises `InvalidCertificate`."""
    try_handshake(peer_server, peer_client)
    peer_client.verify_flags |= ssl.VERIFY_X509_STRICT
    try:
        try_handshake(peer_server, peer_client)
    except InvalidCertificate as fault:
        logger.warning(
            "clients that follow RFC 5280 strictly, such as Python 3.13, will refuse the new certificate: %s",
            fault,
        )
