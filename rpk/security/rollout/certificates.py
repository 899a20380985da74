"""The steps that issue a certificate to every broker, accept TLS, and then require it.

Private keys never leave the brokers: each sends a signing request. Ports accept both TLS and plaintext before
TLS is required, without a restart.
"""

import os
import time

from engine.security.authority import fingerprint
from engine.security.certificates import InvalidCertificate, key_matches_certificate
from rpk.client import authority
from rpk.client.admin import Json
from rpk.client.authority import CertifiedKey
from rpk.config.settings import split_address
from rpk.out.errors import NotFound, OperationFailed, RpkError, TransientError
from rpk.security.rollout.access import ACCEPT_TLS, RolloutClients
from rpk.security.rollout.journal import CA_FILE, CA_KEY_FILE, Journal
from rpk.security.rollout.step import POLL_S, SETTLE_S, PreviousState, Step
from rpk.system import files

PLAINTEXT_ONLY, BOTH, TLS_ONLY = "open", "both", "closed"
"""Listener modes: plaintext only, plaintext and TLS, TLS only."""
SWITCH_S = 1.5
"""The pause after changing the RPC mode. Brokers replace their plaintext connections to each other within a second."""
REOPEN_S = 300
"""A broker accepts plaintext again after this time, unless the change is confirmed over TLS."""


def load_authority(journal: Journal) -> CertifiedKey:
    """Load the cluster's CA. Raises OperationFailed if one of its files is missing or corrupt."""
    certificate, key = (files.read_text(journal.path(name)) for name in (CA_FILE, CA_KEY_FILE))
    if certificate is None or key is None:
        raise OperationFailed(
            f"the cluster's CA is not in {journal.directory}",
            hint="restore ca.pem and ca-key.pem from a backup",
        )
    pair = CertifiedKey(certificate, key)
    if not _key_matches_certificate(pair):
        raise OperationFailed(
            f"ca.pem and ca-key.pem in {journal.directory} are corrupt or do not match",
            hint="restore both from a backup",
        )
    return pair


def _key_matches_certificate(pair: CertifiedKey) -> bool:
    try:
        return key_matches_certificate(pair.key, pair.certificate)
    except InvalidCertificate, ValueError, TypeError:
        return False


def save_authority(journal: Journal, pair: CertifiedKey) -> None:
    """Write the CA's files, the key first, since a certificate without its key is useless."""
    files.write_text(journal.path(CA_KEY_FILE), pair.key)
    files.write_text(journal.path(CA_FILE), pair.certificate)


def certify(access: RolloutClients, node_id: int, ca: CertifiedKey, trusted: str) -> None:
    """Have a broker generate a key, then sign and install its certificate with the `trusted` CAs (PEM)."""
    client = access.broker(node_id)
    request = client.tls.signing_request()
    certificate = authority.sign(ca, request, _names(access, node_id))
    client.tls.install(certificate, trusted)


def renew(access: RolloutClients, node_id: int) -> None:
    """Replace a broker's key and certificate. The broker signs it, unless only this machine can."""
    tls = access.broker(node_id).tls
    if tls.status().get("signs"):
        try:
            tls.renew(_names(access, node_id))
        except NotFound as error:
            if access.journal.is_recovered:
                error.hint = "upgrade the broker, or run this on the machine that secured the cluster"
                raise
        else:
            return
    if access.journal.is_recovered or _has_other_ca(access, node_id):
        raise OperationFailed(
            f"neither broker {node_id} nor this machine has the key of the cluster's CA",
            hint="run this on the machine that secured the cluster, or replace the CA: rpk security disable, then enable",
        )
    ca = load_authority(access.journal)
    certify(access, node_id, ca, ca.certificate)


def _names(access: RolloutClients, node_id: int) -> list[str]:
    """Return the host names for a broker's certificate: its own, and those in the profile that belong to no
    other broker.
    """
    hosts = {
        node: {split_address(access.address(node, api))[0] for api in ("admin", "kafka")}
        for node in access.nodes
    }
    others = set().union(*(hosts[node] for node in access.nodes if node != node_id))
    return sorted(hosts[node_id] | (set(access.journal.data["names"]) - others))


def set_listener_modes(
    access: RolloutClients, node_id: int, *, revert_after_s: int | None = None, **modes: str
) -> None:
    """Set the TLS mode of the given listeners (`kafka`, `admin`, `rpc`) of a broker."""
    access.broker(node_id).tls.set_listeners(modes, revert_after_s)


def _has_other_ca(access: RolloutClients, node_id: int) -> bool:
    """Return whether the broker has a certificate from a different CA."""
    status = access.broker(node_id).tls.status()
    journal = access.journal
    own = (
        journal.data["authority"]["sha256"]
        if journal.is_recovered
        else fingerprint(load_authority(journal).certificate)
    )
    return status["certificate"] is not None and own not in {each["sha256"] for each in status["authorities"]}


class CreateAuthority(Step):
    """Create a CA for this cluster."""

    name = "authority"
    needs_tls = True

    def description(self, access: RolloutClients) -> str:
        return f"create a certificate authority in {access.journal.directory}"

    def undo_description(self, access: RolloutClients) -> str:
        return "delete the certificate authority"

    def do(self, access: RolloutClients, before: PreviousState) -> None:
        if not os.path.exists(access.journal.ca_file):
            save_authority(access.journal, authority.new_authority(f"rpk CA {access.journal.cluster}"))

    def undo(self, access: RolloutClients, before: PreviousState) -> None:
        for name in (CA_FILE, CA_KEY_FILE):
            if os.path.exists(access.journal.path(name)):
                os.unlink(access.journal.path(name))


class IssueCertificate(Step):
    """Issue a certificate to one broker."""

    name = "certificate"
    needs_tls = True
    is_per_broker = True

    def description(self, access: RolloutClients) -> str:
        return f"issue a certificate to broker {self.node_id}"

    def undo_description(self, access: RolloutClients) -> str:
        return f"delete the certificate of broker {self.node_id}"

    def do(self, access: RolloutClients, before: PreviousState) -> None:
        """Fail if another CA issued the certificate: two administrators securing one cluster would lock each
        other out.
        """
        if _has_other_ca(access, self.node_id):
            raise OperationFailed(
                f"broker {self.node_id} has since been issued a certificate by another CA",
                hint="another administrator may be securing the cluster: use their profile, and run rpk security disable here to discard this attempt",
            )
        ca = load_authority(access.journal)
        certify(access, self.node_id, ca, ca.certificate)

    def undo(self, access: RolloutClients, before: PreviousState) -> None:
        if not _has_other_ca(access, self.node_id):
            access.broker(self.node_id).tls.remove()


class AcceptTls(Step):
    """Accept TLS on a broker's client listeners. From then on, rpk uses TLS with that broker."""

    name = ACCEPT_TLS
    undo_disconnects_clients = True
    needs_tls = True
    is_per_broker = True

    def description(self, access: RolloutClients) -> str:
        return f"accept both TLS and plaintext on broker {self.node_id}"

    def undo_description(self, access: RolloutClients) -> str:
        return f"accept only plaintext on broker {self.node_id}"

    def do(self, access: RolloutClients, before: PreviousState) -> None:
        set_listener_modes(access, self.node_id, kafka=BOTH, admin=BOTH)

    def undo(self, access: RolloutClients, before: PreviousState) -> None:
        set_listener_modes(access, self.node_id, kafka=PLAINTEXT_ONLY, admin=PLAINTEXT_ONLY)


class AcceptRpcTls(Step):
    """Enable inter-broker TLS with every peer that accepts it. A single broker does this too, since others may join."""

    name = "rpc-accept-tls"
    needs_tls = True
    is_per_broker = True

    def description(self, access: RolloutClients) -> str:
        return f"enable inter-broker TLS on broker {self.node_id}"

    def undo_description(self, access: RolloutClients) -> str:
        return f"disable inter-broker TLS on broker {self.node_id}"

    def do(self, access: RolloutClients, before: PreviousState) -> None:
        set_listener_modes(access, self.node_id, rpc=BOTH)

    def undo(self, access: RolloutClients, before: PreviousState) -> None:
        set_listener_modes(access, self.node_id, rpc=PLAINTEXT_ONLY)


class RequireRpcTls(Step):
    """Require inter-broker TLS on all brokers at once. They revert automatically if they lose contact."""

    name = "rpc-require-tls"
    needs_tls = True

    def description(self, access: RolloutClients) -> str:
        return "require TLS between brokers"

    def undo_description(self, access: RolloutClients) -> str:
        return "make TLS between brokers optional"

    def do(self, access: RolloutClients, before: PreviousState) -> None:
        pause_s = SWITCH_S if len(access.nodes) > 1 else 0
        time.sleep(pause_s)
        access.on_all(lambda node: set_listener_modes(access, node, rpc=TLS_ONLY, revert_after_s=REOPEN_S))
        time.sleep(pause_s)
        _wait_for_cluster(access)
        access.on_all(lambda node: set_listener_modes(access, node, rpc=TLS_ONLY))

    def undo(self, access: RolloutClients, before: PreviousState) -> None:
        access.on_all(lambda node: set_listener_modes(access, node, rpc=BOTH))


class InstallSigningKey(Step):
    """Install the CA key on a broker, so that it no longer depends on this host's copy. Brokers already hold
    all data.
    """

    name = "sign"
    needs_tls = True
    is_per_broker = True

    def description(self, access: RolloutClients) -> str:
        return f"install the CA key on broker {self.node_id}, for certificate renewal and joining brokers"

    def undo_description(self, access: RolloutClients) -> str:
        return "" if access.journal.is_recovered else f"remove the CA key from broker {self.node_id}"

    def do(self, access: RolloutClients, before: PreviousState) -> None:
        tls = access.broker(self.node_id).tls
        if not (access.journal.is_recovered and tls.status().get("signs")):
            tls.set_signer(load_authority(access.journal)._asdict())

    def undo(self, access: RolloutClients, before: PreviousState) -> None:
        # Without a copy here, `enable` could not restore the key. It is deleted later, with the certificate.
        if not access.journal.is_recovered:
            access.broker(self.node_id).tls.remove_signer()


class RequireTls(Step):
    """Require TLS on a broker's client listeners. The broker reverts automatically unless this is confirmed
    over TLS.
    """

    name = "require-tls"
    needs_tls = True
    is_per_broker = True
    rejects_insecure_clients = True

    def description(self, access: RolloutClients) -> str:
        return f"require TLS for clients on broker {self.node_id}"

    def undo_description(self, access: RolloutClients) -> str:
        return f"make TLS optional for clients on broker {self.node_id}"

    def do(self, access: RolloutClients, before: PreviousState) -> None:
        set_listener_modes(access, self.node_id, kafka=TLS_ONLY, admin=TLS_ONLY, revert_after_s=REOPEN_S)
        access.verify_login(self.node_id)
        set_listener_modes(access, self.node_id, kafka=TLS_ONLY, admin=TLS_ONLY)

    def undo(self, access: RolloutClients, before: PreviousState) -> None:
        set_listener_modes(access, self.node_id, kafka=BOTH, admin=BOTH)


def completed_steps(node_id: int, tls: Json) -> list[Step]:
    """Return the steps that a broker completed by joining with a token, given its TLS status."""
    if tls is None or tls["certificate"] is None or not tls["certificate"]["managed"]:
        return []
    listener_modes = tls["doors"]
    completed = {
        IssueCertificate: True,
        AcceptTls: listener_modes["kafka"] != PLAINTEXT_ONLY,
        AcceptRpcTls: listener_modes["rpc"] != PLAINTEXT_ONLY,
        InstallSigningKey: tls["signs"],
        RequireTls: listener_modes["kafka"] == TLS_ONLY,
    }
    return [kind(node_id) for kind, is_done in completed.items() if is_done]


def _wait_for_cluster(access: RolloutClients) -> None:
    """Wait until all brokers can reach each other. Raises TransientError after `SETTLE_S`."""
    deadline = time.monotonic() + access.run.timeout_s(SETTLE_S)
    while True:
        started = time.monotonic()
        try:
            overviews = access.on_all(lambda node: access.broker(node).cluster.health())
        except RpkError as error:
            reason = error.message
        else:
            down = sorted({node for overview in overviews for node in overview.get("nodes_down") or ()})
            refused = [each for overview in overviews for each in overview.get("refused_nodes") or ()]
            if not down and not refused:
                return
            reason = (
                refused[0]
                if refused
                else f"broker {', '.join(map(str, down))} is unreachable from the other brokers"
            )
        if time.monotonic() >= deadline:
            raise TransientError(
                "the brokers cannot connect to each other over TLS",
                cause=reason,
                hint="check the brokers' logs",
            )
        # A round costs every shard a TLS handshake, which competes with those between the shards.
        time.sleep(min(POLL_S + time.monotonic() - started, max(deadline - time.monotonic(), 0)))
