"""Builds a CA file with which librdkafka trusts the same certificates as `tls.context`.

librdkafka's bundled OpenSSL has its own search paths for the system's CAs, and ends a chain only at a
self-signed root. It has no setting for partial chains, but accepts any CA that is marked as trusted, as by
`openssl x509 -addtrust serverAuth`.
"""

import base64
import binascii
import os
import re
import ssl
from collections.abc import Iterator
from contextlib import suppress
from functools import cache
from pathlib import Path

from rpk.client.net.tls import context
from rpk.config.settings import Tls
from rpk.out.errors import ConfigError
from rpk.out.fix import setting_fix

_CERTIFICATE = re.compile(rb"-----BEGIN (TRUSTED |X509 )?CERTIFICATE-----([^-]*)-----END ")
_HASHED_NAME = re.compile(r"[0-9a-f]{8}\.\d+")
"""The files that OpenSSL reads in a directory of certificates."""
_TRUSTED_FOR_SERVERS = bytes.fromhex("300c300a06082b06010505070301")
"""OpenSSL's X509_CERT_AUX with the one purpose serverAuth, in DER."""


def anchors_file(tls: Tls) -> str:
    """Return a path for `ssl.ca.location`, valid until the process exits. Raises ConfigError if there is no
    CA certificate.
    """
    if tls.ca_file:
        context(tls)  # raises the error for a file that cannot be used
    blocks = []
    for path in [Path(tls.ca_file)] if tls.ca_file else _system_files():
        with suppress(OSError, binascii.Error):  # OpenSSL skips system files that it cannot read, too
            blocks += [_marked(*match) for match in _CERTIFICATE.findall(path.read_bytes())]
    if not blocks:
        raise ConfigError(
            "there is no CA certificate to verify the brokers with",
            cause=f"{tls.ca_file or 'the system store (SSL_CERT_FILE, SSL_CERT_DIR)'} has none",
            hint=setting_fix("set the CA that signed the brokers' certificates with {}", "tls.ca=FILE"),
            name="CERTIFICATE_NOT_TRUSTED",
        )
    return _temporary_file(b"".join(dict.fromkeys(blocks)))


def _system_files() -> Iterator[Path]:
    paths = ssl.get_default_verify_paths()
    if paths.cafile:
        yield Path(paths.cafile)
    for directory in os.environ.get(paths.openssl_capath_env, paths.openssl_capath).split(os.pathsep):
        if directory:
            yield from (path for path in Path(directory).glob("*.*") if _HASHED_NAME.fullmatch(path.name))


def _marked(kind: bytes, text: bytes) -> bytes:
    """Return the certificate marked as a trust anchor, in PEM. Existing trust settings are kept."""
    data = base64.b64decode(text) + (b"" if kind == b"TRUSTED " else _TRUSTED_FOR_SERVERS)
    encoded = base64.b64encode(data)
    lines = b"\n".join(encoded[at : at + 64] for at in range(0, len(encoded), 64))
    return b"-----BEGIN TRUSTED CERTIFICATE-----\n" + lines + b"\n-----END TRUSTED CERTIFICATE-----\n"


@cache
def _temporary_file(content: bytes) -> str:
    # Not `ssl.ca.pem`, which drops trust settings. In memory where possible: a container may have no writable directory.
    if hasattr(os, "memfd_create") and os.path.isdir("/proc/self/fd"):
        descriptor = os.memfd_create("trust-anchors")
        path = f"/proc/self/fd/{descriptor}"
    else:
        import atexit
        import tempfile

        descriptor, path = tempfile.mkstemp(prefix="rpk-trust-anchors-", suffix=".pem")
        atexit.register(os.unlink, path)
    with open(descriptor, "wb", closefd=False) as file:
        file.write(content)
    return path
