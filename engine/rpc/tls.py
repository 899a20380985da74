"""TLS between brokers: the mode of inbound and outbound connections, and verification of peer certificates.

| accepted connections | outbound connections |
|---|---|
| plaintext | plaintext |
| both | TLS first, then plaintext, because the peer may not have TLS yet |
| TLS only | TLS only |

Both sides present certificates. A broker's certificate contains its identity (`engine.security.node_uri`),
which must match the one claimed in the handshake. A client certificate from the same CA therefore grants no
access.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any
from uuid import UUID

from engine.net.acceptor import ListenerTls
from engine.rpc.hello import NO_UUID
from engine.security.node_uri import identifies_node

if TYPE_CHECKING:
    import ssl


@dataclass(slots=True, kw_only=True)
class RpcTls:
    """A broker's RPC TLS settings. The owner modifies them in place and then calls `RpcNetwork.renew`."""

    listener: ListenerTls = field(default_factory=ListenerTls)
    client: ssl.SSLContext | None = None
    """The context for outbound connections."""
    named: bool = True
    """Whether certificates must contain the broker's identity. False for operator-provided `rpc_server_tls`
    certificates.
    """

    @property
    def connects_with_tls(self) -> bool:
        """Whether outbound connections try TLS first."""
        return self.client is not None and self.listener.accepts_tls

    @property
    def connects_in_plaintext(self) -> bool:
        """Whether outbound connections may use plaintext."""
        return self.listener.accepts_plaintext

    def fault(self, certificate: Mapping[str, Any] | None, cluster: UUID, node: UUID) -> str | None:
        """Return why the peer's certificate does not match its claimed identity, or None if it does.

        `certificate` is the result of `ssl.SSLSocket.getpeercert`. An all-zero uuid is unknown and matches
        any value.
        """
        if not self.named or identifies_node(
            certificate or {},
            None if cluster == NO_UUID else cluster,
            None if node == NO_UUID else node,
        ):
            return None
        return "its certificate does not match the broker identity that it claims"
