"""Authorization errors name the principal, operation and resource, and suggest the required ACL."""

import pytest
from confluent_kafka import KafkaError

from rpk.client.kafka.errors import RequiredAcls, broker_error
from rpk.client.records.librdkafka import library_error
from rpk.config.resolve import merge, parse_override
from rpk.config.settings import Settings
from rpk.out.errors import AuthError, NotFound

REQUIRED_ACLS = RequiredAcls(
    "User:alice", {"topic": ("write", "orders"), "group": ("read", "billing"), "cluster": ("create", "")}
)


@pytest.mark.parametrize(
    ("code", "refusal", "acl"),
    [
        (29, "User:alice may not write topic orders", "--operation write --topic orders"),
        (30, "User:alice may not read group billing", "--operation read --group billing"),
        (31, "User:alice may not create cluster", "--operation create --cluster"),
    ],
)
def test_authorization_error_names_the_missing_acl(code, refusal, acl):
    error = broker_error(code, "cannot do it", required_acls=REQUIRED_ACLS)
    assert isinstance(error, AuthError)
    assert error.exit_code == 4
    assert error.cause == f"{error.name}: {refusal}"
    assert error.hint == f"rpk security acl create --allow-principal User:alice {acl}"
    with_words = broker_error(code, "cannot do it", "no, no", required_acls=REQUIRED_ACLS)
    assert with_words.cause == f"{error.name}: no, no ({refusal})"


def test_no_acl_is_suggested_when_the_permission_is_unknown():
    assert broker_error(53, "x", required_acls=REQUIRED_ACLS).cause == "TRANSACTIONAL_ID_AUTHORIZATION_FAILED"
    assert broker_error(29, "x").hint == "rpk explain TOPIC_AUTHORIZATION_FAILED"
    unknown = broker_error(3, "x", required_acls=REQUIRED_ACLS)
    assert isinstance(unknown, NotFound)
    assert "alice" not in f"{unknown.cause}{unknown.hint}"


def test_librdkafka_authorization_error_names_the_missing_acl():
    error = library_error(KafkaError(29), "cannot produce to topic orders", REQUIRED_ACLS)
    assert isinstance(error, AuthError)
    assert "User:alice may not write topic orders" in error.cause
    assert error.hint.endswith("--operation write --topic orders")


@pytest.mark.parametrize(
    ("overrides", "principal"),
    [
        ((), "User:ANONYMOUS"),
        (("user=alice",), "User:alice"),
        (("sasl.mechanism=OAUTHBEARER", "pass=e30.eyJzdWIiOiJhIn0.x"), "User:OWNER-OF-THE-TOKEN"),
        (("sasl.mechanism=OAUTHBEARER", "pass=opaque", "user=a"), "User:OWNER-OF-THE-TOKEN"),
        (("sasl.mechanism=GSSAPI", "user=a"), "User:KERBEROS-USER"),
        (("tls.cert=/me.pem", "tls.key=/me.key"), "User:SUBJECT-OF-/me.pem"),
        (("user=alice", "tls.cert=/me.pem", "tls.key=/me.key"), "User:alice"),
    ],
)
def test_principal_is_derived_from_user_or_certificate(overrides, principal):
    layer = {}
    for text in overrides:
        key, value = parse_override(text)
        layer[key.name] = value
    assert Settings(merge([("-X", layer)])).principal == principal
