"""Registry security: its ports follow the Kafka API's TLS mode without a restart, and ACLs apply."""

import json
import urllib.error
import urllib.request

import pytest
from confluent_kafka.admin import (
    AclBinding,
    AclOperation,
    AclPermissionType,
    AdminClient,
    ResourcePatternType,
    ResourceType,
)

from tests.engine.node.tls_client import TlsAdminClient
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.registry import ask, record

pytestmark = pytest.mark.integration


def test_registry_ports_require_tls_when_the_kafka_api_does(tmp_path):
    with BrokerProcess(tmp_path / "broker", registry={}) as broker:
        secured = TlsAdminClient(broker, tmp_path)
        assert ask(broker.registry_url, "GET", "/subjects") == (200, [])
        secured.call("PUT", "/certificate", secured.certify())
        secured.call("PUT", "/mode", {"kafka": "required"})
        with pytest.raises(urllib.error.HTTPError) as rejection:
            urllib.request.urlopen(f"{broker.registry_url}/subjects", timeout=30)
        assert b"requires TLS" in rejection.value.read()
        url = broker.registry_url.replace("http:", "https:")
        with urllib.request.urlopen(f"{url}/subjects", timeout=30, context=secured.context) as response:
            assert json.loads(response.read()) == []


def test_referencing_a_schema_requires_permission_to_read_it(tmp_path):
    cluster = {"enable_sasl": True, "superusers": ["root"]}
    first = {"RP_BOOTSTRAP_USER": "root:secret"}
    with BrokerProcess(tmp_path / "broker", registry={}, cluster=cluster, environment=first) as broker:
        eve = {"username": "eve", "password": "secret", "algorithm": "SCRAM-SHA-256"}
        assert ask(broker.admin_url, "POST", "/v1/security/users", eve, login=("root", "secret"))[0] == 200
        login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-256"}
        admin = AdminClient(
            {
                "bootstrap.servers": broker.bootstrap,
                "sasl.username": "root",
                "sasl.password": "secret",
                **login,
            }
        )
        acl_fields = ("mine", ResourcePatternType.LITERAL, "User:eve", "*", AclOperation.ALL)
        futures = admin.create_acls([AclBinding(ResourceType.TOPIC, *acl_fields, AclPermissionType.ALLOW)])
        for done in futures.values():
            done.result(60)

        def call(user, *request):
            return ask(broker.registry_url, *request, login=(user, "secret"))

        status, pay = call("root", "POST", "/subjects/pay-value/versions", record("salary", name="Pay"))
        assert status == 200
        by_id = f"/schemas/ids/{pay['id']}"
        for path in (by_id, f"{by_id}/versions", f"{by_id}/subjects", f"/schemas/guids/{pay['guid']}"):
            status, rejection = call("eve", "GET", path)
            assert status == 403
            assert "pay" not in rejection["message"]  # the list of subjects hides it too
        using = {
            "schema": json.dumps({"type": "array", "items": "Pay"}),
            "references": [{"name": "Pay", "subject": "pay-value", "version": 1}],
        }
        for path in (
            "/subjects/mine-value/versions",
            "/subjects/mine-value",
            "/compatibility/subjects/mine-value/versions",
        ):
            assert call("eve", "POST", path, using)[0] == 403
        assert call("eve", "POST", "/subjects/mine-value/versions", record("a"))[0] == 200
        assert call("root", "POST", "/subjects/mine-key/versions", using)[0] == 200
        # Read access to a schema extends to its references.
        assert call("eve", "GET", "/subjects/pay-value/versions/1")[0] == 200
