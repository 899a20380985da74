"""Creates keys and certificate signing requests, and inspects certificates, all in PEM.

The first call imports `cryptography`, which takes 0.2 s, so call these functions in a thread. Sources: RFC
2986 (requests), RFC 5280 (certificates), RFC 4514 (distinguished names).
"""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from ipaddress import ip_address
from typing import TYPE_CHECKING

from engine.base.errors import OperatingError

if TYPE_CHECKING:
    from cryptography import x509

COMMON_NAME_CHARS_MAX = 64


class InvalidCertificate(OperatingError):
    """A certificate or key is malformed or unsuitable."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CertificateInfo:
    """The fields of a certificate."""

    subject: str
    """The distinguished name, most specific part first (RFC 4514)."""
    issuer: str
    names: tuple[str, ...]
    """The subject alternative names: host names, IP addresses and URIs."""
    sha256: str
    """The hexadecimal fingerprint of the DER encoding."""
    serial: int
    not_before: int
    """In Unix seconds."""
    not_after: int

    def matches_host(self, host: str) -> bool:
        """Return whether the certificate is valid for this host name or IP address (RFC 9525, section 6)."""
        normalized = normalize_host_name(host).lower()
        with suppress(ValueError):
            normalized = str(ip_address(normalized))  # normalized
        names = {name.lower() for name in self.names}
        return normalized in names or f"*.{normalized.partition('.')[2]}" in names


def normalize_host_name(host: str) -> str:
    """Strip IPv6 brackets and a trailing dot, which certificates and TLS handshakes omit."""
    return host.strip("[]").removesuffix(".")


def new_key() -> str:
    """Generate a P-256 key."""
    from cryptography.hazmat.primitives import serialization
    from cryptography.hazmat.primitives.asymmetric import ec

    key = ec.generate_private_key(ec.SECP256R1())
    text: bytes = key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    return text.decode()


def new_request(key: str, names: Iterable[str], uri: str) -> str:
    """Create a certificate signing request for `key`, with these host names and IP addresses, and `uri`.

    It requests both server and client usage, because brokers connect to each other. Invalid names are
    skipped.
    """
    from cryptography import x509
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

    alt_names: list[x509.GeneralName] = []
    common = ""
    for name in dict.fromkeys(map(normalize_host_name, names)):
        try:
            alt_names.append(x509.IPAddress(ip_address(name)))
        except ValueError:
            if name.isascii() and 0 < len(name) <= 253:
                alt_names.append(x509.DNSName(name))
                common = common or name
    alt_names.append(x509.UniformResourceIdentifier(uri))
    subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, common[:COMMON_NAME_CHARS_MAX] or "broker")])
    usages = [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]
    request = (
        x509.CertificateSigningRequestBuilder()
        .subject_name(subject)
        .add_extension(x509.SubjectAlternativeName(alt_names), critical=False)
        .add_extension(x509.ExtendedKeyUsage(usages), critical=False)
        .sign(serialization.load_pem_private_key(key.encode(), None), hashes.SHA256())  # type: ignore[arg-type]
    )
    text: bytes = request.public_bytes(serialization.Encoding.PEM)
    return text.decode()


def describe(text: str) -> tuple[CertificateInfo, ...]:
    """Describe all certificates in a PEM text, in order. Raises `InvalidCertificate` if there are none."""
    return tuple(_info(cert) for cert in _load(text))


def key_matches_certificate(key: str, chain: str) -> bool:
    """Return whether `key` matches the first certificate of `chain`. Raises `InvalidCertificate`."""
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import serialization

    form = (serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
    try:
        public = serialization.load_pem_private_key(key.encode(), None).public_key()
    except (ValueError, TypeError, UnsupportedAlgorithm) as error:
        raise InvalidCertificate(f"no PEM private key found: {error}") from None
    return bool(public.public_bytes(*form) == _load(chain)[0].public_key().public_bytes(*form))


def _load(text: str) -> Sequence[x509.Certificate]:
    from cryptography import x509

    try:
        certificates: Sequence[x509.Certificate] = x509.load_pem_x509_certificates(text.encode())
    except ValueError as error:
        raise InvalidCertificate(f"no PEM certificate found: {error}") from None
    return certificates


def _info(cert: x509.Certificate) -> CertificateInfo:
    from cryptography import x509
    from cryptography.hazmat.primitives import hashes

    try:
        names = cert.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except x509.ExtensionNotFound, ValueError:
        names = ()  # type: ignore[assignment]
    return CertificateInfo(
        subject=cert.subject.rfc4514_string(),
        issuer=cert.issuer.rfc4514_string(),
        names=tuple(str(name.value) for name in names),
        sha256=cert.fingerprint(hashes.SHA256()).hex(),
        serial=cert.serial_number,
        not_before=int(cert.not_valid_before_utc.timestamp()),
        not_after=int(cert.not_valid_after_utc.timestamp()),
    )


def subject_of(certificate: bytes) -> str:
    """Return the subject of a DER certificate as an RFC 4514 string."""
    from cryptography import x509

    return str(x509.load_der_x509_certificate(certificate).subject.rfc4514_string())
