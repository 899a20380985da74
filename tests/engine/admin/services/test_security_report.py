"""Security report of a real broker: each hardening step clears the corresponding alerts."""

import json
import urllib.request
from base64 import b64encode
from contextlib import closing

import pytest

from tests.engine.node.conftest import Broker
from tests.engine.node.tls_client import TlsAdminClient

pytestmark = pytest.mark.integration

LOGIN = {"Authorization": f"Basic {b64encode(b'admin:secret').decode()}"}


@pytest.fixture
def broker(tmp_path):
    with closing(Broker(tmp_path)) as started:
        yield started


class AuthenticatedAdmin(TlsAdminClient):
    """Admin API client that sends Basic credentials and can request any path."""

    def ask(self, method, path, body=None):
        request = urllib.request.Request(
            f"http{'s' * self.tls}://127.0.0.1:{self.broker.admin_port}/v1/{path}",
            method=method,
            data=None if body is None else json.dumps(body).encode(),
            headers=LOGIN,
        )
        context = self.context if self.tls else None
        with urllib.request.urlopen(request, timeout=30, context=context) as response:
            text = response.read()
        return json.loads(text) if text else None

    def set(self, **properties):
        self.ask("PUT", "cluster_config", {"upsert": properties, "remove": []})

    def alerts(self):
        report = self.ask("GET", "security/report")
        assert all(alert["description"] for alert in report["alerts"])
        return {(alert["affected_interface"], alert["issue"]) for alert in report["alerts"]}


def test_alerts_clear_as_authentication_and_tls_are_enabled(broker, tmp_path):
    admin = AuthenticatedAdmin(broker.start(), tmp_path)
    report = admin.ask("GET", "security/report")
    (kafka,) = report["interfaces"]["kafka"]
    address = (kafka["host"], kafka["port"], kafka["advertised_port"])
    assert address == ("127.0.0.1", broker.kafka_port, broker.kafka_port)
    assert (kafka["tls_enabled"], kafka["authentication_method"]) == (False, "None")
    everything = {(api, issue) for api in ("kafka", "admin") for issue in ("NO_TLS", "NO_AUTHN", "NO_AUTHZ")}
    assert admin.alerts() == everything | {("rpc", "NO_TLS")}

    admin.ask("POST", "security/users", {"username": "admin", "password": "secret"})
    admin.set(enable_sasl=True)
    assert admin.alerts() == everything - {("kafka", "NO_AUTHN"), ("admin", "NO_AUTHN")} | {("rpc", "NO_TLS")}
    admin.set(superusers=["admin"], admin_api_require_auth=True)
    assert admin.alerts() == {("kafka", "NO_TLS"), ("admin", "NO_TLS"), ("rpc", "NO_TLS")}

    authority = admin.authority
    certificate = authority.sign(admin.ask("POST", "security/tls/request")["request"])
    certified = {"certificate": certificate, "authorities": authority.certificate}
    admin.ask("PUT", "security/tls/certificate", certified)
    admin.ask("PUT", "security/tls/mode", {"kafka": "optional", "admin": "optional"})
    (kafka,) = admin.ask("GET", "security/report")["interfaces"]["kafka"]
    assert (kafka["tls_enabled"], kafka["plain_accepted"]) == (True, True)
    assert ("kafka", "NO_TLS") in admin.alerts()
    admin.tls = True
    admin.ask("PUT", "security/tls/mode", {"kafka": "required", "admin": "required"})
    assert admin.alerts() == {("rpc", "NO_TLS")}
