"""A Keycloak server on loopback, with one realm and one OAuth client."""

import json
import subprocess
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

from tests.support.external.java_process import running
from tests.support.external.maven import archive
from tests.support.ports import free_ports
from tests.support.waiting import WAIT_SECONDS_MAX

DISTRIBUTION = "org.keycloak:keycloak-quarkus-dist:26.4.7"
REALM, AUDIENCE = "main", "my-cluster"
CLIENT_ID, CLIENT_SECRET = "billing", "billing-secret"
USER = f"service-account-{CLIENT_ID}"
"""The `preferred_username` claim of the client's tokens."""
_ADMIN, _ADMIN_PASSWORD = "admin", "admin-secret"
_CLIENT = {
    "clientId": CLIENT_ID,
    "secret": CLIENT_SECRET,
    "serviceAccountsEnabled": True,
    "protocolMappers": [
        {
            "name": "audience",
            "protocol": "openid-connect",
            "protocolMapper": "oidc-audience-mapper",
            "config": {"included.custom.audience": AUDIENCE, "access.token.claim": "true"},
        }
    ],
}


class Keycloak:
    """A client of a server that `running_keycloak` started."""

    def __init__(self, url: str) -> None:
        self._url = url
        self.discovery_url = f"{url}/realms/{REALM}/.well-known/openid-configuration"

    def token(self) -> str:
        """Return a new access token from the client credentials grant."""
        return self._token(
            REALM, grant_type="client_credentials", client_id=CLIENT_ID, client_secret=CLIENT_SECRET
        )

    def create_realm(self) -> None:
        """Create the realm and its client. Its tokens outlive any test."""
        self._admin(
            "POST", "", {"realm": REALM, "enabled": True, "accessTokenLifespan": 3600, "clients": [_CLIENT]}
        )

    def rotate_key(self) -> None:
        """Sign new tokens with a new key. The old key stays published."""
        component = {
            "name": "rotated",
            "providerId": "rsa-generated",
            "providerType": "org.keycloak.keys.KeyProvider",
            "config": {"priority": ["200"]},
        }
        self._admin("POST", f"/{REALM}/components", component)

    def delete_key(self, key_id: str) -> None:
        """Stop publishing a signing key."""
        (key,) = [key for key in self._admin("GET", f"/{REALM}/keys")["keys"] if key["kid"] == key_id]
        self._admin("DELETE", f"/{REALM}/components/{key['providerId']}")

    def _token(self, realm: str, **form: str) -> str:
        path = f"/realms/{realm}/protocol/openid-connect/token"
        return self._request("POST", path, urlencode(form).encode(), {})["access_token"]

    def _admin(self, method: str, path: str, body: object = None) -> Any:
        token = self._token(
            "master", grant_type="password", client_id="admin-cli", username=_ADMIN, password=_ADMIN_PASSWORD
        )
        headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        data = None if body is None else json.dumps(body).encode()
        return self._request(method, f"/admin/realms{path}", data, headers)

    def _request(self, method: str, path: str, data: bytes | None, headers: dict[str, str]) -> Any:
        request = urllib.request.Request(self._url + path, data, headers, method=method)
        with urllib.request.urlopen(request, timeout=WAIT_SECONDS_MAX) as response:
            return json.loads(response.read() or "null")


@contextmanager
def running_keycloak(directory: Path) -> Iterator[Keycloak]:
    """Unpack Keycloak into the empty `directory`, since it writes to its installation, and run it."""
    unpack = ["tar", "-xf", archive(DISTRIBUTION), "--strip-components=1", "-C", directory]
    subprocess.run(unpack, check=True, timeout=WAIT_SECONDS_MAX)
    (port,) = free_ports(1)
    command = [
        "env",
        "JAVA_OPTS_APPEND=-XX:TieredStopAtLevel=1",
        f"KC_BOOTSTRAP_ADMIN_USERNAME={_ADMIN}",
        f"KC_BOOTSTRAP_ADMIN_PASSWORD={_ADMIN_PASSWORD}",
        *(f"{directory}/bin/kc.sh", "start-dev", "--http-host=127.0.0.1", f"--http-port={port}"),
    ]
    with running(command, directory / "keycloak.log") as server:
        try:
            server.wait_until(lambda: "Listening on" in server.log(), "Keycloak listens")
            keycloak = Keycloak(f"http://127.0.0.1:{port}")
            keycloak.create_realm()
            yield keycloak
        finally:
            server.process.terminate()  # SIGKILL would orphan the JVM of kc.sh's build step
            server.process.wait(WAIT_SECONDS_MAX)
