"""Issues join tokens, and signs the certificates of new brokers that present one.

The client side is `engine.tls.enrollment`.
"""

import hmac
import logging
import os
import time
from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, datetime
from typing import TYPE_CHECKING, NamedTuple
from uuid import UUID, uuid4

from engine.base.errors import ChangeRefused
from engine.net.acceptor import TlsMode
from engine.security.join_token import JoinToken, compute_proof, encode
from engine.security.node_uri import node_uri

if TYPE_CHECKING:
    from engine.controller.runtime import Controller
    from engine.tls.listeners import BrokerTls

logger = logging.getLogger(__name__)

NEW_TOKEN_HINT = "run rpk security join-token to get a new one"


class JoinRequest(NamedTuple):
    """The join token's claims and proof, and a certificate signing request (PEM)."""

    cluster: UUID
    node: UUID
    ends: int
    proof: bytes
    request: str


class BrokerJoins:
    """The Admin API's join operations. Loop thread only."""

    def __init__(self, controller: Controller, tls: BrokerTls, secret: Callable[[], bytes]) -> None:
        """`secret` returns the cluster secret, which is empty until one exists."""
        self._controller = controller
        self._tls = tls
        self._secret = secret

    async def token(self, valid_s: int, addresses: Sequence[str]) -> tuple[str, int]:
        """Return a single-use join token and its expiry as Unix time. Raises `ChangeRefused`."""
        tls, secret = self._tls, self._secret()
        if not tls.all_managed:
            raise ChangeRefused(
                409,
                "this broker has certificates from files: configure the new broker's certificates in its redpanda.yaml",
            )
        signer = await tls.signer()
        if signer is None or not secret or TlsMode.PLAINTEXT_ONLY in {tls.modes["admin"], tls.modes["rpc"]}:
            raise ChangeRefused(
                409,
                "this broker cannot sign certificates of new brokers: run rpk security enable, even if the "
                "cluster is already secured",
            )
        cluster, node, ends = self._controller.cluster_uuid, uuid4(), int(time.time()) + valid_s
        token = JoinToken(
            cluster=cluster,
            node=node,
            ends=ends,
            proof=compute_proof(secret, cluster, node, ends),
            addresses=tuple(addresses),
            authority=der_of(signer.certificate),
        )
        logger.info("issued a join token for a new broker, valid until %s", _format_time(ends))
        return encode(token), ends

    async def join(self, request: JoinRequest, host: str) -> Mapping[str, object]:
        """Verify the token and return the new broker's TLS configuration and seeds. Raises `ChangeRefused`."""
        try:
            self._check(request)
            issued = await self._tls.certify(node_uri(request.cluster, request.node), request.request)
        except ChangeRefused as refusal:
            logger.warning("a new broker on %s may not join: %s", host, refusal.message)
            raise
        logger.info("signed the certificate of a new broker on %s, which has a join token", host)
        brokers = self._controller.brokers.values()
        seeds = [[broker.rpc.host, broker.rpc.port] for broker in brokers if broker.rpc is not None]
        return {**issued, "seeds": seeds}

    def _check(self, request: JoinRequest) -> None:
        """Raise `ChangeRefused` unless the token is authentic, unexpired and unused."""
        if request.cluster != self._controller.cluster_uuid:
            raise ChangeRefused(
                403, f"the join token belongs to another cluster, {request.cluster}; {NEW_TOKEN_HINT}"
            )
        secret = self._secret() or os.urandom(32)
        if not hmac.compare_digest(
            request.proof, compute_proof(secret, request.cluster, request.node, request.ends)
        ):
            raise ChangeRefused(403, f"the join token was not issued by this cluster; {NEW_TOKEN_HINT}")
        if request.ends <= time.time():
            raise ChangeRefused(
                403, f"the join token expired at {_format_time(request.ends)}; {NEW_TOKEN_HINT}"
            )
        joined = self._broker_with(request.node)
        if joined is not None:
            raise ChangeRefused(
                403, f"the join token has been used: broker {joined} joined with it; {NEW_TOKEN_HINT}"
            )

    def _broker_with(self, node: UUID) -> int | None:
        brokers = self._controller.brokers.items()
        return next((int(node_id) for node_id, broker in brokers if broker.host_uuid == node), None)


def _format_time(seconds: int) -> str:
    return f"{datetime.fromtimestamp(seconds, UTC):%Y-%m-%d %H:%M} UTC"


def der_of(certificate: str) -> bytes:
    """Convert a certificate from PEM to DER."""
    import ssl

    return ssl.PEM_cert_to_DER_cert(certificate.strip())
