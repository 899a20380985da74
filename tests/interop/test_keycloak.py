"""OAUTHBEARER authentication with a real Keycloak, across a rotation of its signing key."""

import jwt
import pytest

from tests.support.brokers.local_cluster import LocalCluster
from tests.support.external.keycloak import AUDIENCE, USER, running_keycloak

pytestmark = [pytest.mark.soak, pytest.mark.interop, pytest.mark.timeout(900)]


@pytest.fixture
def keycloak(java_installed, tmp_path_factory):
    with running_keycloak(tmp_path_factory.mktemp("keycloak")) as server:
        yield server


@pytest.fixture
def cluster(keycloak, tmp_path):
    """A broker with TLS and ACLs, on which Keycloak's client may write to `orders` but not to `audit`."""
    local = LocalCluster(tmp_path)
    try:
        local.rpk("container", "start", "--any-port", "--secure", "--topic=orders:1", "--topic=audit:1")
        local.rpk(
            *("cluster", "config", "set", "sasl_mechanisms=[SCRAM, OAUTHBEARER]"),
            f"oidc_discovery_url={keycloak.discovery_url}",
            f"oidc_token_audience={AUDIENCE}",
            "oidc_principal_mapping=$.preferred_username",
        )
        local.rpk(
            "security",
            "acl",
            "create",
            f"--allow-principal=User:{USER}",
            "--operation=write",
            "--topic=orders",
        )
        yield local
    finally:
        local.purge()


def key_id(token):
    return jwt.get_unverified_header(token)["kid"]


def test_broker_accepts_a_rotated_key_and_rejects_a_deleted_one(keycloak, cluster, tmp_path_factory):
    client = {
        "HOME": str(tmp_path_factory.mktemp("client")),  # without the superuser's profile
        "RPK_BROKERS": cluster.addresses(0),
        "RPK_TLS_ENABLED": "true",
        "RPK_TLS_CA": str(cluster.state / "ca.pem"),
        "RPK_SASL_MECHANISM": "OAUTHBEARER",
    }

    def produce(token, value, topic="orders", expected=0):
        return cluster.rpk(
            "topic", "produce", topic, stdin=f"{value}\n", expected=expected, RPK_PASS=token, **client
        )

    def list_topics(token):
        return cluster.rpk("topic", "list", expected=None, RPK_PASS=token, **client)

    old = keycloak.token()
    produce(old, "before")
    assert "AUTHORIZATION_FAILED" in produce(old, "denied", "audit", expected=None).stderr

    keycloak.rotate_key()
    new = keycloak.token()
    assert key_id(new) != key_id(old)
    # An unknown key triggers a fetch at most once every 10 seconds.
    cluster.wait(lambda: list_topics(new).returncode == 0, "the broker fetches the new key")
    produce(new, "new-key")
    produce(old, "old-key")

    keycloak.delete_key(key_id(old))
    cluster.rpk("cluster", "config", "set", "oidc_keys_refresh_interval=1")
    cluster.wait(lambda: list_topics(old).returncode != 0, "the broker drops the deleted key")
    assert "SASL_AUTHENTICATION_FAILED" in list_topics(old).stderr
    produce(new, "after")
    consumed = cluster.rpk("topic", "consume", "orders", "-o", ":end", "-f", "%v\n").stdout
    assert consumed.split() == ["before", "new-key", "old-key", "after"]
