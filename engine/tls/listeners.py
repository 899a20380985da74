"""TLS for all listeners of a broker, reconfigurable at runtime.

A listener with TLS in redpanda.yaml requires TLS and uses the files named there. The others use the managed certificate (`request`,
`install`) and their API's mode (`set_modes`): plaintext, TLS or both. Without a managed certificate they accept plaintext only. A broker
that holds the CA key renews the managed certificate after two thirds of its lifetime.

Changes apply to new connections immediately. When an API starts to require TLS, its plaintext connections close shortly afterwards, once
their requests are answered. All calls except the constructor run on the loop thread.
"""

import asyncio
import logging
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from uuid import UUID

from engine.base.conditions import Kind
from engine.base.errors import ChangeRefused
from engine.base.startup import StartFailed
from engine.base.tasks import TaskSet
from engine.config.address import UNSPECIFIED, TlsConfig
from engine.config.node_config import NodeConfig
from engine.metrics.sources import CertificateSample
from engine.net.acceptor import ListenerTls, TlsMode
from engine.rpc.tls import RpcTls
from engine.security.authority import CertifiedKey
from engine.security.certificates import CertificateInfo, InvalidCertificate
from engine.security.node_uri import node_uri
from engine.storage.disk import Disk
from engine.tls.files import WRONG_NAME, CertificateFiles
from engine.tls.managed import CertificateDetails, CertificateManager, ManagedCertificate
from engine.tls.store import ALL_PLAINTEXT, APIS, TlsState, TlsStore

logger = logging.getLogger(__name__)

RENEWAL_FAILED = Kind(
    name="certificate_renewal_failed",
    area="tls",
    summary="a broker's certificate is due and cannot be renewed",
    fix="rpk security rotate certificates",
    logger=logger,
)
_MANAGED = "managed TLS"
"""The subject of conditions of the managed certificate."""

POLL_S = 5.0
"""Interval between checks of the certificate files."""
EXPIRY_WARNING_S = 30 * 86_400
RENEW_RETRY_S = 3_600.0
"""Delay after a failed renewal."""
GRACE_S = 1.0
"""Delay before plaintext connections close: the request that required TLS may have arrived on one."""


class BrokerTls:
    """The certificates and TLS modes of one broker's listeners."""

    def __init__(self, config: NodeConfig, disk: Disk, minimum: Callable[[], str]) -> None:
        """`minimum` returns the value of `tls_min_version`. Raises `StartFailed`, `ConfigError`."""
        self.identity: Callable[[], tuple[UUID, UUID] | None] = lambda: None
        """Returns (cluster UUID, data directory UUID); set once the cluster exists."""
        self.end_plain: dict[str, Callable[[], int]] = {}
        """Per API, closes its plaintext connections gracefully and returns their number; set by the shard."""
        self.reconnect_rpc: Callable[[], None] = lambda: None
        """Reconnects to the other brokers; set by the shard."""
        self._config = config
        self._minimum = minimum
        self._store = TlsStore(disk, config.data_directory)
        self._certificates = CertificateManager(self._store, config, minimum)
        self._state = self._store.read()
        self._managed = self._load_managed()
        self._managed_details: CertificateDetails | None = None
        self._listeners: dict[str, list[ListenerTls]] = {api: [] for api in APIS}
        """Listeners that use the managed certificate."""
        self._by_name: dict[tuple[str, str], ListenerTls] = {}
        """All listeners by (API, listener name)."""
        self._files: list[CertificateFiles] = []
        """Certificate files of listeners with TLS in redpanda.yaml."""
        self.rpc = self._rpc()
        """TLS between brokers."""
        self._next_renewal = 0.0
        """Loop time before which no renewal is tried."""
        self._lock = asyncio.Lock()
        self._rollback: asyncio.TimerHandle | None = None
        self._rollback_at: float | None = None
        """The rollback deadline in loop time, which is immune to wall clock changes."""
        self._tasks = TaskSet()

    def _load_managed(self) -> ManagedCertificate | None:
        number = self._state.certificate
        if number is None:
            return None
        try:
            return self._renewed_at_start() or self._certificates.load(number)
        except OSError as error:
            path = self._store.files(number)[0]
            raise StartFailed(
                f"{path}: the broker's certificate cannot be loaded: {error}; restore the directory {path.parent} "
                "from a backup, or delete it to start without TLS"
            ) from error

    def _renewed_at_start(self) -> ManagedCertificate | None:
        """Renew a certificate that became due while the broker was down: with an expired one it could not rejoin."""
        try:
            if not self._certificates.is_renewal_due(self._state):
                return None
            managed = self._certificates.renew(self._state)
        except InvalidCertificate as fault:
            logger.warning("this broker's certificate cannot be renewed: %s", fault)
            return None
        if managed is not None:
            self._state = replace(self._state, certificate=managed.number)
            logger.info("renewed this broker's certificate")
        return managed

    def _rpc(self) -> RpcTls:
        configured = self._config.rpc_server_tls
        if configured is not None and configured.enabled:
            rpc = self._from_files("rpc", configured).rpc
            self._by_name["rpc", ""] = rpc.listener
            return rpc
        rpc = RpcTls(client=None if self._managed is None else self._managed.peer_client)
        self._by_name["rpc", ""] = rpc.listener
        self._listeners["rpc"].append(rpc.listener)
        self._apply()
        return rpc

    def listener(
        self, api: str, settings: Sequence[TlsConfig], name: str, *, mode_of: str | None = None
    ) -> ListenerTls:
        """Register a listener and return its TLS settings, which are updated in place. Raises `ConfigError`.

        `mode_of` names the API whose mode applies, for an API without a mode of its own.
        """
        configured = next((setting for setting in settings if setting.name == name and setting.enabled), None)
        if configured is not None:
            listener = self._from_files(api, configured).listener
        else:
            listener = ListenerTls()
            self._listeners[mode_of or api].append(listener)
            self._apply()
        self._by_name[api, name] = listener
        return listener

    def listener_tls(self, api: str, name: str) -> ListenerTls:
        """Return the current TLS settings of a listener. The RPC listener's name is empty."""
        return self._by_name[api, name]

    def _from_files(self, api: str, settings: TlsConfig) -> CertificateFiles:
        config = self._config
        hosts = {each.name: each.address.host for each in config.advertised_kafka_api if api == "kafka"}
        files = CertificateFiles(
            api, settings, file=config.file, minimum=self._minimum(), advertised=hosts.get(settings.name)
        )
        self._files.append(files)
        return files

    def start(self) -> None:
        """Start watching the certificates, and schedule the rollback of an unconfirmed change."""
        self._schedule_rollback()
        self._tasks.spawn(self._watch())

    async def close(self) -> None:
        """Cancel the background tasks."""
        if self._rollback is not None:
            self._rollback.cancel()
        self._tasks.cancel()

    def samples(self) -> Iterator[CertificateSample]:
        """Yield the certificates in use that have been parsed so far."""
        if self._managed_details is not None:
            for api in APIS:
                if self._listeners[api] and self._state.modes[api] is not TlsMode.PLAINTEXT_ONLY:
                    yield _sample(api, "", self._managed_details)
        for files in self._files:
            if files.details is not None:
                yield _sample(files.api, files.name, files.details)

    def expiry_warnings(self) -> list[str]:
        """Describe the certificates in use that have expired or expire within `EXPIRY_WARNING_S`."""
        now, warnings = time.time(), []
        for each in self.samples():
            name = f"{each.api} {each.listener}".strip()
            for subject, expires in (
                ("the certificate", each.not_after),
                ("a trusted CA certificate", each.ca_not_after),
            ):
                if expires is not None and expires - now < EXPIRY_WARNING_S:
                    day = datetime.fromtimestamp(expires, UTC).date()
                    warnings.append(f"{name}: {subject} {'expired' if expires < now else 'expires'} on {day}")
        return warnings

    async def _watch(self) -> None:
        try:
            async with self._lock:  # earlier releases did not write the file
                await self._in_thread(lambda: self._store.publish_authorities(self._state))
        except ChangeRefused as refusal:
            logger.warning("rpk on this host may not find the cluster's CA: %s", refusal.message)
        while True:
            with suppress(ChangeRefused):  # status requests report it
                details = await self._describe_managed()
                if details is not None:
                    missing = self._uncovered_hosts(details.certificate)
                    if not missing:
                        WRONG_NAME.clear(_MANAGED)
                    if (
                        missing
                        or self._has_moved(details.certificate)
                        or renewal_time(details.certificate) <= time.time()
                    ):
                        await self._renew(missing)
                    else:
                        RENEWAL_FAILED.clear()
            for files in self._files:
                contexts = await asyncio.to_thread(files.poll)
                if contexts is not None:
                    files.use(contexts)
                    if files.api == "rpc":
                        self.reconnect_rpc()
            await asyncio.sleep(POLL_S)

    def _has_moved(self, certificate: CertificateInfo) -> bool:
        """Return whether the certificate lacks the RPC host, at which tools also reach the Admin API."""
        host = self._config.advertised_rpc_api.host
        return host.isascii() and host not in UNSPECIFIED and not certificate.matches_host(host)

    def _uncovered_hosts(self, certificate: CertificateInfo) -> list[str]:
        """Return the advertised hosts that the certificate does not cover, after a change of redpanda.yaml."""
        if self._state.modes["kafka"] is TlsMode.PLAINTEXT_ONLY:
            return []
        with_files = {each.name for each in self._config.kafka_api_tls if each.enabled}
        hosts = {
            each.address.host for each in self._config.advertised_kafka_api if each.name not in with_files
        }
        return sorted(host for host in hosts if host.isascii() and not certificate.matches_host(host))

    async def _renew(self, missing: Sequence[str] = ()) -> None:
        """Renew the certificate if this broker can sign. `missing` lists the hosts that the current one does not cover."""
        now = asyncio.get_running_loop().time()
        if now < self._next_renewal:
            return
        self._next_renewal = now + RENEW_RETRY_S
        try:
            async with self._lock:
                state = self._state
                managed = await self._in_thread(lambda: self._certificates.renew(state))
                if managed is not None:
                    await self._installed(managed)
                elif missing:
                    WRONG_NAME.report(
                        _MANAGED,
                        f"advertised_kafka_api sends them to {', '.join(missing)}, for which it is not valid",
                        fix="request a new one with rpk security rotate certificates",
                    )
        except ChangeRefused as refusal:
            RENEWAL_FAILED.report("", refusal.message)
            raise

    async def _describe_managed(self) -> CertificateDetails | None:
        managed = self._managed
        if managed is not None and self._managed_details is None:
            self._managed_details = await self._in_thread(lambda: self._certificates.describe(managed.number))
        return self._managed_details

    # ---- operations of the Admin API

    async def status(self) -> Mapping[str, object]:
        """Return the certificate, the trusted CAs and each API's mode, as JSON."""
        async with self._lock:
            details = await self._describe_managed()
            signer = await self.signer()
        from_files = next((files.details for files in self._files if files.details is not None), None)
        return {
            "certificate": _certificate(details or from_files, managed=details is not None),
            "authorities": [
                {"subject": each.subject, "sha256": each.sha256, "not_after": each.not_after}
                for each in (() if details is None else details.authorities)
            ],
            "doors": {
                # An API whose listeners all have TLS in redpanda.yaml requires TLS.
                api: str(self._state.modes[api] if self._listeners[api] else TlsMode.TLS_ONLY)
                for api in APIS
            },
            "reopens_at": self._state.reopens_at,
            "signs": signer is not None,
        }

    async def request(self) -> str:
        """Create a key and return its certificate signing request (PEM). Raises `ChangeRefused`."""
        uri = self._own_uri()
        async with self._lock:
            return await self._in_thread(lambda: self._certificates.request(uri))

    async def install(self, certificate: str, authorities: str) -> None:
        """Validate and activate a certificate chain and the CAs to trust (PEM). Raises `ChangeRefused`."""
        uri = self._own_uri()
        async with self._lock:
            state = self._state
            managed = await self._in_thread(
                lambda: self._certificates.install(state, certificate, authorities, uri)
            )
            await self._installed(managed)

    async def renew(self, names: Sequence[str]) -> None:
        """Sign and activate a new key and certificate, also valid for `names`. Raises `ChangeRefused`."""
        async with self._lock:
            state = self._state
            managed = await self._in_thread(lambda: self._certificates.renew(state, names))
            if managed is None:
                raise ChangeRefused(
                    400,
                    "this broker does not have the key of its certificate's CA: run rpk security enable on the "
                    "machine that has the key, or PUT /v1/security/tls/signer",
                )
            await self._installed(managed)

    async def _installed(self, managed: ManagedCertificate) -> None:
        self._state = replace(self._state, certificate=managed.number)
        self._use(managed)
        details = await self._describe_managed()
        if details is not None:
            logger.info("new certificate of this broker, issued by %s", details.certificate.issuer)

    async def set_signer(self, certificate: str, key: str) -> None:
        """Store the CA certificate and key, or delete them if `key` is empty. Raises `ChangeRefused`."""
        signer = CertifiedKey(certificate, key) if key else None
        async with self._lock:
            await self._in_thread(lambda: self._certificates.set_signer(signer))
        self._next_renewal = 0.0

    async def signer(self) -> CertifiedKey | None:
        """Return the CA certificate and key, if this broker has them and a managed certificate. Raises `ChangeRefused`."""
        return None if self._managed is None else await self._in_thread(self._certificates.signer)

    async def certify(self, uri: str, request: str) -> Mapping[str, object]:
        """Sign the request of the new broker `uri` and return its TLS configuration, as JSON. Raises `ChangeRefused`."""
        async with self._lock:
            state = self._state
            issued = await self._in_thread(lambda: self._certificates.certify(state, uri, request))
        if issued is None:
            raise ChangeRefused(409, "this broker cannot sign certificates: run rpk security enable")
        certificate, authorities, signer = issued
        return {
            "certificate": certificate,
            "authorities": authorities,
            "signer": signer._asdict(),
            "doors": {api: str(mode) for api, mode in state.modes.items()},
        }

    @property
    def modes(self) -> Mapping[str, TlsMode]:
        """The mode of each API; listeners with TLS in redpanda.yaml ignore it."""
        return self._state.modes

    @property
    def all_managed(self) -> bool:
        """Whether no listener has its own certificate files."""
        return not self._files

    async def set_modes(self, modes: Mapping[str, str], reopen_after_s: float | None) -> None:
        """Set API modes, and roll back after `reopen_after_s` unless another call confirms them. Raises `ChangeRefused`."""
        async with self._lock:
            state = self._state
            requested = {api: TlsMode(modes.get(api, state.modes[api])) for api in APIS}
            if self._managed is None and requested != ALL_PLAINTEXT:
                raise ChangeRefused(
                    400,
                    "this broker has no certificate: POST /v1/security/tls/request, then PUT /v1/security/tls/certificate",
                )
            before, reopens_at = None, None
            if reopen_after_s is not None:
                before = state.before or state.modes
                reopens_at = int(time.time() + reopen_after_s)
            await self._change(replace(state, modes=requested, before=before, reopens_at=reopens_at))

    async def delete(self) -> None:
        """Return to plaintext and delete the managed certificate. Raises `ChangeRefused`."""
        async with self._lock:
            await self._change(TlsState())
            self._use(None)
            await self._in_thread(self._store.delete)

    # ---- changes

    async def _change(self, state: TlsState) -> None:
        await self._in_thread(lambda: self._store.write(state))
        self._apply_state(state)

    def _apply_state(self, state: TlsState) -> None:
        """Apply `state` to the listeners."""
        before, self._state = self._state.modes, state
        self._apply()
        changed = [api for api in APIS if state.modes[api] is not before[api]]
        for api in changed:
            logger.info("%s: now accepting %s", api, _MODE_DESCRIPTIONS[state.modes[api]])
            if state.modes[api] is TlsMode.TLS_ONLY:
                asyncio.get_running_loop().call_later(GRACE_S, self._close_plaintext, api)
        if "rpc" in changed:
            self.reconnect_rpc()
        self._schedule_rollback()

    def _use(self, managed: ManagedCertificate | None) -> None:
        """Switch to another managed certificate, or to none."""
        self._managed, self._managed_details = managed, None
        self._apply()
        if self._listeners["rpc"]:
            self.rpc.client = None if managed is None else managed.peer_client
            if self._state.modes["rpc"] is not TlsMode.PLAINTEXT_ONLY:
                self.reconnect_rpc()

    def _apply(self) -> None:
        managed = self._managed
        for api, listeners in self._listeners.items():
            for listener in listeners:
                if managed is None:
                    listener.context = None
                else:
                    listener.context = managed.peer_server if api == "rpc" else managed.server
                listener.mode = self._state.modes[api]

    def _close_plaintext(self, api: str) -> None:
        end = self.end_plain.get(api)
        if end is None or self._state.modes[api] is not TlsMode.TLS_ONLY:
            return
        ended = end()
        if ended:
            logger.info("%s: closed %d plaintext connections because TLS is now required", api, ended)

    def _schedule_rollback(self) -> None:
        if self._rollback is not None:
            self._rollback.cancel()
            self._rollback = self._rollback_at = None
        if self._state.reopens_at is not None:
            loop = asyncio.get_running_loop()
            self._rollback_at = loop.time() + max(self._state.reopens_at - time.time(), 0.0)
            self._rollback = loop.call_at(self._rollback_at, lambda: self._tasks.spawn(self._roll_back()))

    async def _roll_back(self) -> None:
        async with self._lock:
            state, rollback_at = self._state, self._rollback_at
            if (
                state.before is None
                or rollback_at is None
                or rollback_at > asyncio.get_running_loop().time() + 1
            ):
                return  # confirmed or extended while waiting for the lock
            previous = replace(state, modes=state.before, before=None, reopens_at=None)
            logger.warning("the TLS mode change was not confirmed in time and is rolled back")
            try:
                await self._change(previous)
            except ChangeRefused as refusal:
                logger.error("%s; the previous state applies until the next start", refusal.message)
                self._apply_state(previous)

    # ---- helpers

    def _own_uri(self) -> str:
        identity = self.identity()
        if identity is None:
            raise ChangeRefused(503, "the broker is starting")
        return node_uri(*identity)

    @staticmethod
    async def _in_thread[Result](work: Callable[[], Result]) -> Result:
        try:
            return await asyncio.to_thread(work)
        except InvalidCertificate as fault:
            raise ChangeRefused(400, f"the certificate cannot be used: {fault}") from fault
        except OSError as error:
            raise ChangeRefused(500, f"cannot access tls/ in the data directory: {error}") from error


_MODE_DESCRIPTIONS = {
    TlsMode.PLAINTEXT_ONLY: "plaintext only",
    TlsMode.BOTH: "plaintext and TLS",
    TlsMode.TLS_ONLY: "TLS only",
}


def renewal_time(certificate: CertificateInfo) -> float:
    """Return the Unix time at which two thirds of the certificate's lifetime have passed."""
    return certificate.not_before + (certificate.not_after - certificate.not_before) * 2 / 3


def _certificate(details: CertificateDetails | None, *, managed: bool) -> dict[str, object] | None:
    if details is None:
        return None
    certificate = details.certificate
    return {
        "subject": certificate.subject,
        "names": list(certificate.names),
        "issuer": certificate.issuer,
        "sha256": certificate.sha256,
        "not_before": certificate.not_before,
        "not_after": certificate.not_after,
        "managed": managed,
    }


def _sample(api: str, listener: str, details: CertificateDetails) -> CertificateSample:
    return CertificateSample(
        api=api,
        listener=listener,
        serial=details.certificate.serial,
        not_before=details.certificate.not_before,
        not_after=details.certificate.not_after,
        ca_not_after=min((authority.not_after for authority in details.authorities), default=None),
        loaded_at=details.loaded_at,
    )
