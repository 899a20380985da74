"""Listener certificates from the files named in redpanda.yaml, reloaded when the files change.

A new set of files is used only if all of them load; until then the previous set stays in use.
"""

import logging
import os
import ssl
import time
from pathlib import Path

from engine.base.conditions import Kind
from engine.config.address import TlsConfig
from engine.config.errors import ConfigError
from engine.net.acceptor import ListenerTls, TlsMode
from engine.rpc.tls import RpcTls
from engine.security.certificates import InvalidCertificate, describe
from engine.security.contexts import client_context, server_context
from engine.tls.managed import CertificateDetails

logger = logging.getLogger(__name__)

_Signature = tuple[tuple[int, int, int], ...]
"""(inode, mtime, size) of each file. Kubernetes replaces files whole, possibly with older timestamps."""

RELOAD_FAILED = Kind(
    name="certificate_reload_failed",
    area="tls",
    summary="{subject}: the changed certificate files cannot be loaded",
    fix="correct cert_file, key_file and truststore_file before the broker restarts: it would not start with them",
    logger=logger,
    log_level=logging.ERROR,
)
WRONG_NAME = Kind(
    name="certificate_name_mismatch",
    area="tls",
    summary="{subject}: clients will refuse the certificate, which is not valid for the advertised host",
    fix="replace the certificate with one that names the host, or correct redpanda.advertised_kafka_api",
    logger=logger,
)


class CertificateFiles:
    """The certificate files of one listener, which requires TLS."""

    def __init__(
        self, api: str, tls: TlsConfig, *, file: str, minimum: str, advertised: str | None = None
    ) -> None:
        """Load the files. Raises `ConfigError`, naming the configuration `file`.

        `minimum` is the lowest TLS version; `advertised` is the host that the listener's clients connect to.
        """
        self.api = api
        self.name = tls.name
        """The listener's name."""
        self._tls = tls
        self._minimum = max(minimum, tls.min_tls_version or minimum)
        self._advertised = advertised
        self._paths = [
            path for path in (tls.cert_file, tls.key_file, tls.truststore_file, tls.crl_file) if path
        ]
        key = "redpanda.rpc_server_tls" if api == "rpc" else f"redpanda.{api}_api_tls"
        if tls.require_client_auth and not tls.truststore_file:
            raise ConfigError(file, key, "require_client_auth needs a CA", "set truststore_file")
        try:
            self._loaded: _Signature | None = self._signature()
            context, client = self._load()
        except (OSError, ValueError) as error:
            raise ConfigError(
                file, key, f"cannot be loaded: {error}", "check cert_file, key_file and truststore_file"
            ) from error
        self.listener = ListenerTls(mode=TlsMode.TLS_ONLY, context=context)
        self.rpc = RpcTls(listener=self.listener, client=client, named=False)
        """The inter-broker TLS settings. Operator-issued certificates need not carry a broker URI."""
        self._failed_signature: _Signature | None = None
        """The files that last failed to load, perhaps because only some had been replaced."""
        self._loaded_at = time.time()
        self.details: CertificateDetails | None = None
        """The parsed certificate; None until `poll` has run."""

    def poll(self) -> tuple[ssl.SSLContext, ssl.SSLContext | None] | None:
        """Return new contexts if the files have changed, otherwise None. Blocks."""
        contexts = None
        try:
            now = self._signature()
        except OSError:
            now = ()  # one is missing
        if now != self._loaded:
            try:
                contexts = self._load()
            except (OSError, ValueError) as error:
                if now != self._failed_signature:
                    self._failed_signature = now
                    return None
                RELOAD_FAILED.report(
                    self._listener_name(),
                    f"the previous ones stay in use; {error} ({', '.join(self._paths)})",
                )
                self._loaded = None  # a read error may pass without a change of the files
            else:
                self._loaded, self._failed_signature = now, None
        if contexts is not None:
            self._loaded_at = time.time()
            RELOAD_FAILED.clear(self._listener_name())
            logger.info("%s: the certificate in %s was reloaded", self._listener_name(), self._tls.cert_file)
        if contexts is not None or self.details is None:
            self._describe()
        return contexts

    def use(self, contexts: tuple[ssl.SSLContext, ssl.SSLContext | None]) -> None:
        """Use the contexts from `poll` for new connections. Loop thread only."""
        self.listener.context, self.rpc.client = contexts

    def _listener_name(self) -> str:
        return f"listener {self.name or self.api}"

    def _signature(self) -> _Signature:
        stats = [os.stat(path) for path in self._paths]
        return tuple((stat.st_ino, stat.st_mtime_ns, stat.st_size) for stat in stats)

    def _load(self) -> tuple[ssl.SSLContext, ssl.SSLContext | None]:
        """Return the server context and, for RPC, the client context. Raises OSError, ValueError."""
        tls = self._tls
        certificate, key = tls.cert_file or "", tls.key_file
        server = server_context(certificate, key, minimum=self._minimum)
        if tls.truststore_file:
            server.load_verify_locations(tls.truststore_file)
        if tls.crl_file:
            server.load_verify_locations(tls.crl_file)
            server.verify_flags |= ssl.VERIFY_CRL_CHECK_LEAF
        if tls.require_client_auth:
            server.verify_mode = ssl.CERT_REQUIRED
        if self.api != "rpc":
            return server, None
        return server, client_context(certificate, key, tls.truststore_file, minimum=self._minimum)

    def _describe(self) -> None:
        tls = self._tls
        try:
            self.details = CertificateDetails(
                certificate=describe(Path(tls.cert_file or "").read_text())[0],
                authorities=describe(Path(tls.truststore_file).read_text()) if tls.truststore_file else (),
                loaded_at=int(self._loaded_at),
            )
        except (OSError, ValueError, InvalidCertificate) as error:
            logger.warning("%s: cannot read the certificate's expiry date: %s", self._listener_name(), error)
            return
        certificate = self.details.certificate
        if self._advertised is not None and not certificate.matches_host(self._advertised):
            WRONG_NAME.report(
                self._listener_name(),
                f"{tls.cert_file}: advertised_kafka_api sends them to {self._advertised}, "
                f"and it is valid for {', '.join(certificate.names) or 'no name'}",
            )
        elif self._advertised is not None:
            WRONG_NAME.clear(self._listener_name())
