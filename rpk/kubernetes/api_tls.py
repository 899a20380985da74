"""TLS verification of the Kubernetes API server, for processes that use lightkube or kopf."""

import ssl
from typing import Any

_create_default_context = ssl.create_default_context


def verify_like_kubectl() -> None:
    """Make this process accept certificates without key identifiers or key usage, as older clusters have.

    Python 3.13 rejects them by default. The chain and the host name are still verified. Both libraries create
    their own contexts, and have no option for this.
    """
    ssl.create_default_context = _create_context


def _create_context(*arguments: Any, **options: Any) -> ssl.SSLContext:  # noqa: ANN401
    context = _create_default_context(*arguments, **options)
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    return context
