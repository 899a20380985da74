"""TLS contexts from settings; `ssl` is imported only here, by commands that need it."""

import ssl

from rpk.config.settings import Tls, split_address
from rpk.out.errors import ConfigError
from rpk.out.fix import Fix, setting_fix

NO_CHECK_TIME = 0x200000
"""X509_V_FLAG_NO_CHECK_TIME of OpenSSL, which `ssl` has no name for."""
_NOT_YET_VALID, _EXPIRED = 9, 10
"""X509_V_ERR_CERT_NOT_YET_VALID and X509_V_ERR_CERT_HAS_EXPIRED."""
_ISSUER_UNKNOWN = 20
"""X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY."""


def context(tls: Tls) -> ssl.SSLContext:
    """Create the client's TLS context. Raises ConfigError for an unusable file.

    A CA file replaces the system's CAs, so that only it is trusted (and loading those takes 40 ms).
    """
    try:
        ssl_context = ssl.create_default_context(cafile=tls.ca_file or None)
    except (OSError, ssl.SSLError) as error:
        raise ConfigError(f"cannot use the CA file {tls.ca_file}", cause=str(error)) from error
    # The default rejects some CAs, such as Strimzi's.
    ssl_context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    if tls.insecure_skip_verify:
        ssl_context.check_hostname = False
        ssl_context.verify_mode = ssl.CERT_NONE
    if tls.allow_expired:
        ssl_context.verify_flags |= NO_CHECK_TIME
    try:
        if tls.cert_file:
            ssl_context.load_cert_chain(tls.cert_file, tls.key_file, _no_password)
    except (OSError, ssl.SSLError) as error:
        raise ConfigError(
            f"cannot use the client certificate {tls.cert_file} with key {tls.key_file}", cause=str(error)
        ) from error
    return ssl_context


def _no_password() -> str:
    """Fail instead of prompting for the key's password, which would block scripts."""
    raise OSError("the key is encrypted; decrypt it with: openssl pkey -in KEY -out NEW-KEY")


def server_name(address: str) -> str:
    """Return the TLS server name for HOST:PORT, without a trailing dot (RFC 6066, section 3)."""
    return split_address(address)[0].removesuffix(".")


def not_trusted(address: str, error: ssl.SSLCertVerificationError, setting: str) -> ConfigError:
    """Return the error for an untrusted broker certificate. `setting` is the name of the CA setting."""
    hints: dict[int, str | Fix] = {
        _EXPIRED: "run rpk security rotate certificates on the host that ran rpk security enable; otherwise replace the broker's certificate file",
        _NOT_YET_VALID: "this host's clock is behind, or the issuing host's clock is ahead: synchronize both with NTP",
        _ISSUER_UNKNOWN: setting_fix(
            "set the CA that signed it with {}; if that CA is already set, the server "
            "does not send its intermediate certificates: append them to its cert_file",
            f"{setting}=FILE",
        ),
    }
    return ConfigError(
        f"the certificate of {address} is not trusted",
        cause=error.verify_message or str(error),
        hint=hints.get(
            error.verify_code, setting_fix("set the CA that signed it with {}", f"{setting}=FILE")
        ),
        name="CERTIFICATE_NOT_TRUSTED",
    )
