"""The `tls` directory in the data directory: the managed certificate and the TLS mode of each API.

    state                the modes and the active certificate's number N, in a `checked_file` envelope
    node-N.pem           the key and the certificate chain (owner only)
    authorities-N.pem    the trusted CAs
    ca.pem               a copy of the trusted CAs for rpk on this host, while clients may use TLS
    pending.key          the key of the last signing request (owner only)
    signer.pem           the cluster CA's key and certificate (owner only), for renewals and for brokers that join

A new certificate is a new pair of files that takes effect once `state` names it, so a crash leaves either the old or the new one.
"""

import json
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from engine.base.startup import StartFailed
from engine.net.acceptor import TlsMode
from engine.security.authority import CertifiedKey
from engine.storage.checked_file import (
    FileFormat,
    copy_of,
    read_whole,
    read_with_fallback,
    replace_file,
    replace_with_copy,
    seal,
    unsupported_payload_error,
)
from engine.storage.disk import Disk
from engine.storage.errors import StorageError

DIRECTORY = "tls"
APIS = ("kafka", "admin", "rpc")
_STATE = f"{DIRECTORY}/state"
_SIGNER = "signer.pem"
_CERTIFICATE = "-----BEGIN CERTIFICATE-----"
_MAGIC = b"TLSS"
_VERSION = 1
FORMATS = (FileFormat(_STATE, _MAGIC, _VERSION), FileFormat(copy_of(_STATE), _MAGIC, _VERSION))

Modes = Mapping[str, TlsMode]
"""The TLS mode of each API in `APIS`."""
ALL_PLAINTEXT: Modes = dict.fromkeys(APIS, TlsMode.PLAINTEXT_ONLY)


@dataclass(frozen=True, slots=True, kw_only=True)
class TlsState:
    """The content of the file `state`."""

    modes: Modes = field(default_factory=lambda: ALL_PLAINTEXT)
    certificate: int | None = None
    """The number in the active certificate's file names."""
    before: Modes | None = None
    """The modes that are restored at `reopens_at`."""
    reopens_at: int | None = None
    """The Unix time at which an unconfirmed change of modes is rolled back."""


class TlsStore:
    """Reads and writes the directory. Calls block, so they run in a thread once the broker is serving."""

    def __init__(self, disk: Disk, data_directory: Path) -> None:
        self._disk = disk
        self._directory = data_directory / DIRECTORY
        self._path = str(data_directory / _STATE)

    def read(self) -> TlsState:
        """Return the stored state, or the default if there is none. Raises `StartFailed`."""
        try:
            payload = read_with_fallback(self._disk, self._path, _MAGIC, _VERSION)
        except (StorageError, OSError) as error:
            raise StartFailed(
                f"{error}; restore the directory {self._directory} from a backup, or delete it to start without TLS"
            ) from error
        if payload is None:
            return TlsState()
        try:
            body = json.loads(payload)
            before = body["before"]
            return TlsState(
                modes=_modes(body["modes"]),
                certificate=body["certificate"],
                before=None if before is None else _modes(before),
                reopens_at=body["reopens_at"],
            )
        except (ValueError, KeyError, TypeError) as error:
            raise StartFailed(str(unsupported_payload_error(self._path, error))) from error

    def write(self, state: TlsState) -> None:
        """Store `state` and delete the certificates that it does not reference. Raises OSError."""
        self._disk.make_directory(str(self._directory))
        body = {
            "modes": state.modes,
            "certificate": state.certificate,
            "before": state.before,
            "reopens_at": state.reopens_at,
        }
        replace_with_copy(self._disk, self._path, seal(_MAGIC, _VERSION, json.dumps(body).encode()))
        kept = () if state.certificate is None else self.files(state.certificate)
        for name, _, _ in self._disk.list_directory(str(self._directory)):
            if name.startswith(("node-", "authorities-")) and self._directory / name not in kept:
                self._disk.unlink(str(self._directory / name))
        # The state is stored, so a failure must not make the caller discard its certificate. The next start retries.
        with suppress(OSError):
            self.publish_authorities(state)

    def publish_authorities(self, state: TlsState) -> None:
        """Bring `ca.pem` up to date with `state`. Raises OSError."""
        path, trusted = str(self._directory / "ca.pem"), None
        client_modes = (state.modes["kafka"], state.modes["admin"])
        if state.certificate is not None and TlsMode.PLAINTEXT_ONLY not in client_modes:
            trusted = read_whole(self._disk, str(self.files(state.certificate)[1]))
        if trusted == read_whole(self._disk, path):
            return
        if trusted is None:
            self._disk.unlink(path)
        else:
            replace_file(self._disk, path, trusted)

    def files(self, number: int) -> tuple[Path, Path]:
        """Return the paths of the key and certificate file and of the CA file."""
        return self._directory / f"node-{number}.pem", self._directory / f"authorities-{number}.pem"

    def add(self, number: int, key: str, chain: str, authorities: str) -> None:
        """Write the files of a certificate that `state` does not name yet. Raises OSError."""
        node, trusted = self.files(number)
        self._disk.make_directory(str(self._directory))
        replace_file(self._disk, str(node), f"{key.strip()}\n{chain.strip()}\n".encode(), private=True)
        replace_file(self._disk, str(trusted), f"{authorities.strip()}\n".encode())

    def discard(self, number: int) -> None:
        """Delete the files of a certificate. Raises OSError."""
        for path in self.files(number):
            self._disk.unlink(str(path))

    def keys(self, state: TlsState) -> list[str]:
        """Return the keys that a new certificate may match: the pending one and the current one. Raises OSError."""
        keys = []
        pending = read_whole(self._disk, str(self._directory / "pending.key"))
        if pending is not None:
            keys.append(pending.decode())
        if state.certificate is not None:
            node = read_whole(self._disk, str(self.files(state.certificate)[0])) or b""
            keys.append(node.decode().partition(_CERTIFICATE)[0])
        return keys

    def write_pending_key(self, key: str) -> None:
        """Store the key of a signing request. Raises OSError."""
        self._disk.make_directory(str(self._directory))
        replace_file(self._disk, str(self._directory / "pending.key"), key.encode(), private=True)

    def forget_pending_key(self) -> None:
        """Delete the key of a completed signing request. Raises OSError."""
        self._disk.unlink(str(self._directory / "pending.key"))

    def signer(self) -> CertifiedKey | None:
        """Return the CA certificate and key, or None if this broker does not have them. Raises OSError."""
        data = read_whole(self._disk, str(self._directory / _SIGNER))
        if data is None:
            return None
        key, mark, certificate = data.decode(errors="replace").partition(_CERTIFICATE)
        return CertifiedKey(mark + certificate, key)

    def write_signer(self, signer: CertifiedKey | None) -> None:
        """Store the CA certificate and key, or delete them if `signer` is None. Raises OSError."""
        path = str(self._directory / _SIGNER)
        if signer is None:
            self._disk.unlink(path)
            return
        self._disk.make_directory(str(self._directory))
        text = f"{signer.key.strip()}\n{signer.certificate.strip()}\n"
        replace_file(self._disk, path, text.encode(), private=True)

    def delete(self) -> None:
        """Delete the directory. Raises OSError."""
        self._disk.remove_tree(str(self._directory))


def _modes(raw: Mapping[str, str]) -> Modes:
    return {name: TlsMode(raw[name]) for name in APIS}
