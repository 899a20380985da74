"""Wrappers around `engine.security.authority`, the cluster's certificate authority (CA), that raise rpk's errors."""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager

from engine.security import authority
from engine.security.authority import CertifiedKey, new_authority
from engine.security.certificates import InvalidCertificate
from rpk.out.errors import OperationFailed

__all__ = ["CertifiedKey", "new_authority", "new_node", "sign"]


def sign(ca: CertifiedKey, request: str, names: Iterable[str] = ()) -> str:
    """Sign a broker's certificate request (PEM). Raises OperationFailed if the request or the CA is invalid."""
    with _as_rpk_errors():
        return authority.sign(ca, request, names)


def new_node(ca: CertifiedKey, name: str, names: Iterable[str]) -> CertifiedKey:
    """Create a broker's key and certificate. Raises OperationFailed if the CA is invalid."""
    with _as_rpk_errors():
        return authority.new_node(ca, name, names)


@contextmanager
def _as_rpk_errors() -> Iterator[None]:
    try:
        yield
    except InvalidCertificate as error:
        raise OperationFailed(str(error)) from error
