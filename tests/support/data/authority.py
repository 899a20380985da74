"""A certificate authority for tests, which signs CSRs and issues client certificates."""

import datetime
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from engine.security.certificates import new_key, new_request

DAY = datetime.timedelta(days=1)
SERVER, CLIENT = ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH


def pem(thing) -> str:
    return thing.public_bytes(serialization.Encoding.PEM).decode()


class Authority:
    """A test CA. `certificate` holds its own certificate in PEM form."""

    def __init__(self, name="test CA", parent=None):
        """Create a CA signed by `parent`, or a root CA if that is None."""
        self.key = ec.generate_private_key(ec.SECP256R1())
        self.name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])
        usage = x509.KeyUsage(
            *[False] * 5, True, True, *[False] * 2
        )  # signs certificates and revocation lists
        identifier = x509.SubjectKeyIdentifier.from_public_key(self.key.public_key())
        signer = parent or self
        built = signer._builder(self.name, self.key.public_key(), 3650 * DAY)
        built = built.add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
        built = built.add_extension(usage, critical=True).add_extension(identifier, critical=False)
        self.certificate = pem(built.sign(signer.key, hashes.SHA256()))

    @property
    def key_text(self) -> str:
        """The CA's private key in PEM form."""
        form = serialization.PrivateFormat.PKCS8
        return self.key.private_bytes(serialization.Encoding.PEM, form, serialization.NoEncryption()).decode()

    def _builder(self, subject, public_key, valid_for, backdated=DAY):
        now = datetime.datetime.now(datetime.UTC)
        return (
            x509.CertificateBuilder()
            .subject_name(subject)
            .issuer_name(self.name)
            .public_key(public_key)
            .serial_number(x509.random_serial_number())
            .not_valid_before(now - backdated)
            .not_valid_after(now + valid_for)
        )

    def sign(self, request: str, *, usages=(SERVER, CLIENT), valid_for=365 * DAY, names=True) -> str:
        """Sign a CSR and return the PEM certificate. `names=False` omits the subject alternative names."""
        csr = x509.load_pem_x509_csr(request.encode())
        assert csr.is_signature_valid
        built = self._builder(csr.subject, csr.public_key(), valid_for, backdated=30 * DAY)
        alternative_names = csr.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        return self._finish(built, alternative_names if names else None, usages)

    def issue(
        self, directory: Path, subject: str, *names: str, usages=(CLIENT,), valid_for=365 * DAY
    ) -> tuple[Path, Path]:
        """Write a new certificate and key and return their paths. `subject` is an RFC 4514 name, and `names`
        are host names.
        """
        key = ec.generate_private_key(ec.SECP256R1())
        built = self._builder(x509.Name.from_rfc4514_string(subject), key.public_key(), valid_for, 30 * DAY)
        alternative_names = (
            x509.SubjectAlternativeName([x509.DNSName(name) for name in names]) if names else None
        )
        stem = "".join(letter for letter in subject if letter.isalnum())
        certificate, private = directory / f"{stem}.crt", directory / f"{stem}.key"
        certificate.write_text(self._finish(built, alternative_names, usages))
        private.write_bytes(
            key.private_bytes(
                serialization.Encoding.PEM,
                serialization.PrivateFormat.PKCS8,
                serialization.NoEncryption(),
            )
        )
        return certificate, private

    def _finish(self, built, names, usages) -> str:
        if names is not None:
            built = built.add_extension(names, critical=False)
        signer = x509.AuthorityKeyIdentifier.from_issuer_public_key(self.key.public_key())
        built = built.add_extension(x509.ExtendedKeyUsage(usages), critical=False)
        return pem(built.add_extension(signer, critical=False).sign(self.key, hashes.SHA256()))


def write_server_files(directory: Path) -> None:
    """Write ca.crt, and a key and certificate for 127.0.0.1 as node.key and node.crt, and together as node.pem."""
    authority, key = Authority(), new_key()
    certificate = authority.sign(new_request(key, ["127.0.0.1"], "urn:test"))
    files = {
        "ca.crt": authority.certificate,
        "node.key": key,
        "node.crt": certificate,
        "node.pem": key + certificate,
    }
    for name, text in files.items():
        (directory / name).write_text(text)
