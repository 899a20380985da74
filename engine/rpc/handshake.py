"""State machines for both sides of the RPC handshake. They consume and produce payloads, without I/O.

    caller                                    listener
    HELLO  versions, identity, nonce   ──►
                                       ◄──    CHALLENGE  nonce
    PROOF  proofs of its secrets       ──►
                                       ◄──    WELCOME    identity, proof, access (or REFUSED, then close)

The listener reveals its identity only after the proof. It grants access as follows:

| caller | access |
|---|---|
| proves the cluster secret | member |
| has no node id, and proves the join secret or, if none is set, has a private address | guest: may only bootstrap or join the cluster |
| proves nothing, while the cluster secret is not yet required (`Secrets.required`) | member, until a cluster that was stored without a secret has one |
| any other | rejected |

A cluster that requires logins also checks the address of a guest that proves nothing (`Handlers.check_guest`).
"""

from dataclasses import dataclass, replace
from enum import IntEnum

from engine.rpc.errors import HelloRefused, ProtocolError, Refusal
from engine.rpc.frame import Kind
from engine.rpc.hello import (
    NO_NODE,
    NO_UUID,
    VERSION_MAX,
    Field,
    Hello,
    Identity,
    decode_fields,
    decode_hello,
    decode_welcome,
    encode_fields,
    encode_hello,
    encode_welcome,
    negotiate,
)
from engine.rpc.secret import NONCE_BYTES, Role, Secrets, prove, transcript, verify_proof


class Access(IntEnum):
    """The access level granted to a caller."""

    GUEST = 1
    """May only call the methods needed to bootstrap or join the cluster."""
    MEMBER = 2


@dataclass(frozen=True, slots=True, kw_only=True)
class HandshakeResult:
    """The result of a successful handshake."""

    version: int
    """The negotiated protocol version."""
    access: Access
    """The access that the listener granted to the caller."""
    peer: Identity
    """The peer's identity. Empty if the peer is a listener that granted only guest access."""


class CallerHandshake:
    """The caller's side: send `hello`, then call `on_challenge` and `on_welcome`."""

    def __init__(self, hello: Hello, secrets: Secrets, nonce: bytes) -> None:
        """`nonce`: 32 fresh random bytes."""
        self._is_member = hello.identity.node_id != NO_NODE
        self._secrets = secrets
        fields = {**hello.identity.fields, Field.NONCE: nonce}
        self.hello = encode_hello(replace(hello, identity=replace(hello.identity, fields=fields)))
        """The payload of the HELLO."""
        self._transcript: bytes | None = None

    def on_challenge(self, payload: memoryview) -> bytes:
        """Process a CHALLENGE and return the PROOF payload. Raises `ProtocolError`."""
        if self._transcript is not None or len(decode_fields(payload).get(Field.NONCE, b"")) != NONCE_BYTES:
            raise ProtocolError("invalid challenge")
        transcript_hash = self._transcript = transcript((self.hello, payload))
        secrets = self._secrets
        proofs: dict[int, bytes] = {}
        if secrets.cluster and self._is_member:
            proofs[Field.PROOF] = prove(secrets.cluster, Role.CALLER, transcript_hash)
        if secrets.join and not self._is_member:
            proofs[Field.JOIN_PROOF] = prove(secrets.join, Role.JOINING_CALLER, transcript_hash)
        return encode_fields(proofs)

    def on_welcome(self, payload: memoryview) -> HandshakeResult:
        """Process a WELCOME. Raises `HelloRefused` if the listener lacks a required proof, or `ProtocolError`."""
        version, peer = decode_welcome(payload)
        secrets, transcript_hash = self._secrets, self._transcript
        if transcript_hash is None:
            raise ProtocolError("welcome without a challenge")
        proof, join_proof = peer.fields.get(Field.PROOF), peer.fields.get(Field.JOIN_PROOF)
        if self._is_member and secrets.required:
            if not verify_proof(proof, secrets.cluster, Role.LISTENER, transcript_hash):
                raise HelloRefused(Refusal.SECRET, "it does not have this cluster's secret")
        elif (
            not self._is_member
            and secrets.join
            and not verify_proof(join_proof, secrets.join, Role.JOINING_LISTENER, transcript_hash)
        ):
            raise HelloRefused(
                Refusal.SECRET,
                "it does not have the join secret: configure the same redpanda.join_secret_file on all brokers",
            )
        access = peer.fields.get(Field.ACCESS, bytes([Access.MEMBER]))
        return HandshakeResult(
            version=version,
            access=Access.GUEST if access == bytes([Access.GUEST]) else Access.MEMBER,
            peer=peer,
        )


class ListenerHandshake:
    """The listener's side: call `on_hello`, then `on_proof`. Both raise `HelloRefused` or `ProtocolError`."""

    def __init__(
        self, own: Identity, secrets: Secrets, nonce: bytes, *, private: bool, version_max: int = VERSION_MAX
    ) -> None:
        """`nonce` is 32 fresh random bytes. `private` is true if the caller's address is not public."""
        self._own = own
        self._secrets = secrets
        self._nonce = nonce
        self._private = private
        self._version_max = version_max
        self._transcript: bytes | None = None
        self._payload = b""
        self.hello: Hello | None = None
        """The caller's HELLO once received; not yet authenticated."""
        self.result: HandshakeResult | None = None
        """Set once the caller has been accepted."""

    def on_hello(self, payload: memoryview) -> tuple[Kind, bytes]:
        """Process a HELLO and return the response as (kind, payload)."""
        hello = self.hello = decode_hello(payload)
        negotiate(hello, None, self._version_max)
        if len(hello.identity.fields.get(Field.NONCE, b"")) != NONCE_BYTES:
            raise ProtocolError("hello without a nonce")
        challenge = encode_fields({Field.NONCE: self._nonce})
        self._transcript = transcript((bytes(payload), challenge))
        return Kind.CHALLENGE, challenge

    def on_proof(self, payload: memoryview) -> tuple[Kind, bytes]:
        """Process a PROOF and return the response as (kind, payload)."""
        if self.hello is None or self._transcript is None or self.result is not None:
            raise ProtocolError("unexpected proof")
        hello, transcript_hash, secrets = self.hello, self._transcript, self._secrets
        proofs = decode_fields(payload)
        access = self._access(hello.identity, proofs, transcript_hash)
        is_member = access is Access.MEMBER
        version = negotiate(hello, self._own if is_member else None, self._version_max)
        own = self._own if is_member else Identity()
        fields = {**own.fields, Field.ACCESS: bytes([access])}
        if Field.PROOF in proofs and secrets.cluster and is_member:
            fields[Field.PROOF] = prove(secrets.cluster, Role.LISTENER, transcript_hash)
        if secrets.join and verify_proof(
            proofs.get(Field.JOIN_PROOF), secrets.join, Role.JOINING_CALLER, transcript_hash
        ):
            fields[Field.JOIN_PROOF] = prove(secrets.join, Role.JOINING_LISTENER, transcript_hash)
        self.result = HandshakeResult(version=version, access=access, peer=hello.identity)
        return Kind.WELCOME, encode_welcome(version, replace(own, fields=fields))

    def _access(self, caller: Identity, proofs: dict[int, bytes], transcript_hash: bytes) -> Access:
        secrets = self._secrets
        if (
            verify_proof(proofs.get(Field.PROOF), secrets.cluster, Role.CALLER, transcript_hash)
            or not secrets.required
        ):
            return Access.MEMBER
        if caller.node_id == NO_NODE:
            return self._guest(proofs, transcript_hash)
        if not secrets.cluster:
            raise HelloRefused(Refusal.NOT_READY, "it has not joined a cluster yet")
        if NO_UUID not in {caller.cluster_uuid, self._own.cluster_uuid} and (
            caller.cluster_uuid != self._own.cluster_uuid
        ):
            raise HelloRefused(Refusal.CLUSTER, f"it belongs to another cluster, {caller.cluster_uuid}")
        raise HelloRefused(Refusal.SECRET, "it does not have this cluster's secret")

    def _guest(self, proofs: dict[int, bytes], transcript_hash: bytes) -> Access:
        join = self._secrets.join
        if join and not verify_proof(
            proofs.get(Field.JOIN_PROOF), join, Role.JOINING_CALLER, transcript_hash
        ):
            raise HelloRefused(
                Refusal.SECRET,
                "it does not have the join secret: set redpanda.join_secret_file to the file that the cluster's brokers use",
            )
        if not join and not self._private:
            raise HelloRefused(
                Refusal.SECRET,
                "it connects from a public address, and no join secret is set: give all brokers the same "
                "redpanda.join_secret_file",
            )
        return Access.GUEST
