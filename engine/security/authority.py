"""A cluster's own certificate authority (CA), which signs the brokers' certificates and which clients trust.

Keys are P-256 (ECDSA). The certificates pass strict validation, such as Python 3.13's: the CA has critical
basic constraints, key usage and a subject key id. A broker's certificate has an authority key id and both
server and client usage, because brokers connect to each other (RFC 5280, section 4.2).

rpk signs with the CA while it secures a cluster; afterwards the brokers do, which hold its key.
`cryptography` takes 170 ms to load, so it is imported inside the functions.
"""

from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, NamedTuple

from engine.security.certificates import InvalidCertificate, normalize_host_name

if TYPE_CHECKING:
    from collections.abc import Iterable

    from cryptography import x509
    from cryptography.hazmat.primitives.asymmetric.ec import EllipticCurvePrivateKey

AUTHORITY_DAYS = 3650
NODE_DAYS = 365
BACKDATE = timedelta(hours=1)
"""Certificates are backdated by this much, so that hosts with slow clocks accept them."""


class CertifiedKey(NamedTuple):
    """A certificate and its private key, as PEM."""

    certificate: str
    key: str

    def __repr__(self) -> str:
        return "Pair(…)"


def new_authority(name: str) -> CertifiedKey:
    """Create a CA with the common name `name`, truncated to 64 characters."""
    from cryptography import x509
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.hashes import SHA256

    key = ec.generate_private_key(ec.SECP256R1())
    subject = _subject(name)
    builder = _builder(subject, subject, key.public_key(), AUTHORITY_DAYS)
    builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
    builder = builder.add_extension(_usage(signs_certificates=True), critical=True)
    return _pair(builder.sign(key, SHA256()), key)


def sign(authority: CertifiedKey, request: str, names: Iterable[str] = (), *, uri: str | None = None) -> str:
    """Sign a broker's certificate signing request (PEM); the certificate is valid for `NODE_DAYS`.

    It has the request's host names, addresses and URIs, plus `names`. Raises `InvalidCertificate` if the
    request is malformed, is not signed with its own key, or does not identify exactly the broker `uri`, if
    given.
    """
    from cryptography import x509

    try:
        csr = x509.load_pem_x509_csr(request.encode())
        is_signed = csr.is_signature_valid
    except ValueError as error:
        raise InvalidCertificate(f"the broker's certificate request cannot be read: {error}") from error
    if not is_signed:
        raise InvalidCertificate("the broker's certificate request is not signed with its own key")
    try:
        requested_names = list(csr.extensions.get_extension_for_class(x509.SubjectAlternativeName).value)
    except x509.ExtensionNotFound:
        requested_names = []
    except ValueError as error:
        raise InvalidCertificate(f"the broker's certificate request cannot be read: {error}") from error
    if uri is not None:
        identities = [
            name.value for name in requested_names if not isinstance(name, x509.DNSName | x509.IPAddress)
        ]
        if identities != [uri]:
            raise InvalidCertificate(f"the broker's certificate request must name {uri} and no other broker")
    return _issue(authority, csr.subject, csr.public_key(), [*requested_names, *_general_names(names)])


def new_node(authority: CertifiedKey, name: str, names: Iterable[str]) -> CertifiedKey:
    """Create a broker's key and certificate for the host names and IP addresses in `names`."""
    from cryptography.hazmat.primitives.asymmetric import ec

    key = ec.generate_private_key(ec.SECP256R1())
    certificate = _issue(authority, _subject(name), key.public_key(), _general_names(names))
    return CertifiedKey(certificate, _key_text(key))


def expiry(certificate: str) -> datetime:
    """Return the expiry time of the first certificate in a PEM text."""
    from cryptography import x509

    end: datetime = x509.load_pem_x509_certificate(certificate.encode()).not_valid_after_utc
    return end


def fingerprint(certificate: str) -> str:
    """Return the SHA-256 of the first certificate in a PEM text, in lowercase hexadecimal."""
    from cryptography import x509
    from cryptography.hazmat.primitives.hashes import SHA256

    digest: bytes = x509.load_pem_x509_certificate(certificate.encode()).fingerprint(SHA256())
    return digest.hex()


def _issue(authority: CertifiedKey, subject: x509.Name, key: object, names: list[x509.GeneralName]) -> str:
    from cryptography import x509
    from cryptography.hazmat.primitives.asymmetric.ec import EllipticCurvePrivateKey
    from cryptography.hazmat.primitives.hashes import SHA256
    from cryptography.hazmat.primitives.serialization import load_pem_private_key
    from cryptography.x509.oid import ExtendedKeyUsageOID

    try:
        issuer = x509.load_pem_x509_certificate(authority.certificate.encode())
        signer = load_pem_private_key(authority.key.encode(), None)
        issuer_id = issuer.extensions.get_extension_for_class(x509.SubjectKeyIdentifier).value
    except (ValueError, x509.ExtensionNotFound) as error:
        raise InvalidCertificate(f"the CA cannot be read: {error}") from error
    if not isinstance(signer, EllipticCurvePrivateKey):
        raise InvalidCertificate("the CA key was not generated by rpk")
    builder = _builder(subject, issuer.subject, key, NODE_DAYS)
    builder = builder.add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
    builder = builder.add_extension(_usage(signs_certificates=False), critical=True)
    purposes = [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]
    builder = builder.add_extension(x509.ExtendedKeyUsage(purposes), critical=False)
    builder = builder.add_extension(
        x509.AuthorityKeyIdentifier.from_issuer_subject_key_identifier(issuer_id), critical=False
    )
    unique = list(dict.fromkeys(names))
    if unique:  # the extension is critical if the subject is empty (RFC 5280, 4.2.1.6)
        is_critical = not list(subject)
        builder = builder.add_extension(x509.SubjectAlternativeName(unique), critical=is_critical)
    return _text(builder.sign(signer, SHA256()))


def _builder(subject: x509.Name, issuer: x509.Name, key: object, days: int) -> x509.CertificateBuilder:
    from cryptography import x509

    now = datetime.now(UTC).replace(microsecond=0)
    builder = x509.CertificateBuilder().subject_name(subject).issuer_name(issuer)
    builder = builder.public_key(key).serial_number(x509.random_serial_number())  # type: ignore[arg-type, unused-ignore]
    builder = builder.not_valid_before(now - BACKDATE).not_valid_after(now + timedelta(days=days))
    identifier = x509.SubjectKeyIdentifier.from_public_key(key)  # type: ignore[arg-type, unused-ignore]
    return builder.add_extension(identifier, critical=False)


def _usage(*, signs_certificates: bool) -> x509.KeyUsage:
    from cryptography import x509

    return x509.KeyUsage(
        digital_signature=not signs_certificates,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=signs_certificates,
        crl_sign=signs_certificates,
        encipher_only=False,
        decipher_only=False,
    )


def _subject(name: str) -> x509.Name:
    from cryptography import x509
    from cryptography.x509.oid import NameOID

    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name[:64])])


def _general_names(names: Iterable[str]) -> list[x509.GeneralName]:
    """Convert IP addresses and host names to subject alternative names, skipping invalid ones."""
    from ipaddress import ip_address

    from cryptography import x509

    general_names: list[x509.GeneralName] = []
    for name in map(normalize_host_name, names):
        try:
            general_names.append(x509.IPAddress(ip_address(name)))
        except ValueError:
            if name.isascii() and name:
                general_names.append(x509.DNSName(name))
    return general_names


def _pair(certificate: x509.Certificate, key: EllipticCurvePrivateKey) -> CertifiedKey:
    return CertifiedKey(_text(certificate), _key_text(key))


def _text(certificate: x509.Certificate) -> str:
    from cryptography.hazmat.primitives.serialization import Encoding

    data: bytes = certificate.public_bytes(Encoding.PEM)
    return data.decode()


def _key_text(key: EllipticCurvePrivateKey) -> str:
    from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

    data: bytes = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    return data.decode()
