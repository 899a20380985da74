"""TLS Secrets for the steps of a change of CA."""

import base64

from engine.security.authority import new_authority, new_node
from tests.support.kubernetes.control_plane import NAMESPACE, ControlPlane


def create_rotation_secrets(plane: ControlPlane, release: str) -> list[str]:
    """Create the Secrets that lead from the release's generated CA to a new one, and return their names in order."""
    data = plane.call("GET", f"secrets/{release}-tls")["data"]
    old = {key: base64.b64decode(data[key]).decode() for key in ("ca.crt", "tls.crt", "tls.key")}
    domain = f"{release}.{NAMESPACE}.svc.cluster.local"
    authority = new_authority("second CA")
    node = new_node(authority, release, [domain, *(f"{release}-{ordinal}.{domain}" for ordinal in range(4))])
    new = {"ca.crt": authority.certificate, "tls.crt": node.certificate, "tls.key": node.key}
    both = {"ca.crt": old["ca.crt"] + new["ca.crt"]}
    steps = {f"{release}-trust": old | both, f"{release}-switch": new | both, f"{release}-new": new}
    for name, entries in steps.items():
        plane.call("POST", "secrets", {"metadata": {"name": name}, "stringData": entries})
    return list(steps)
