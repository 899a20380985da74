"""Checks that brokers with different TLS Secrets can connect to each other during a rolling restart. Pure."""

from collections.abc import Mapping
from itertools import permutations

from cryptography import x509
from cryptography.exceptions import InvalidSignature


def trust_problem(secrets: Mapping[str, Mapping[str, bytes]]) -> str | None:
    """Return why one of these Secrets, given by name, does not trust the certificate of another; otherwise None."""
    certificates = {}
    for name, data in secrets.items():
        for key in ("ca.crt", "tls.crt"):
            try:
                certificates[name, key] = x509.load_pem_x509_certificates(data.get(key, b""))
            except ValueError:
                return f"the Secret {name} has no certificate in {key}"
    for verifier, peer in permutations(secrets, 2):
        chain, authorities = certificates[peer, "tls.crt"], certificates[verifier, "ca.crt"]
        if not any(_is_issued_by(each, authority) for each in chain for authority in authorities):
            return (
                f"ca.crt of the Secret {verifier} does not trust the certificate of {peer}; "
                "restore tls.secretName, and change the CA in steps"
            )
    return None


def _is_issued_by(certificate: x509.Certificate, authority: x509.Certificate) -> bool:
    try:
        certificate.verify_directly_issued_by(authority)
    except ValueError, TypeError, InvalidSignature:
        return certificate == authority
    return True
