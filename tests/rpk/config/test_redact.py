"""Redaction of secrets in arguments, text and documents."""

import pytest

from engine.config.cluster_config import CLUSTER_PROPERTIES
from rpk.config.redact import redact_arguments, redact_text, without_secrets
from rpk.config.settings import SECRET_SHOWN


@pytest.mark.parametrize(
    "argv",
    [
        ["--password", "hunter2"],
        ["--password=hunter2"],
        ["-X", "pass=hunter2"],
        ["-Xpass=hunter2"],
        ["-X", "cloud.client_secret=hunter2"],
        ["-s", "kafka_api.sasl.password=hunter2"],
        ["http://admin:hunter2@host/"],
        ["-X", "pass=a,b hunter2"],
        ["--new-sasl-credentials", "app:hunter2"],
        ["user", "create", "-p", "hunter2"],
        ["user", "create", "-phunter2"],
    ],
)
def test_secrets_in_arguments_are_redacted(argv):
    assert "hunter2" not in " ".join(redact_arguments(["topic", *argv, "list"]))
    assert redact_arguments(["topic", *argv, "list"])[-1] == "list"


@pytest.mark.parametrize(
    "text",
    [
        r'password="a\"hunter2"',
        "password: 'it''s hunter2'",
        r"password='it\'s hunter2'",
        r'"{\"password\": \"a hunter2\"}"',
    ],
)
def test_quoted_secrets_are_redacted(text):
    assert "hunter2" not in redact_text(text)
    assert redact_text(f"{text}, next") == f"{redact_text(text)}, next"


def test_secrets_in_text_are_redacted():
    text = "password: 'hunter2' and sasl.password=hunter2, auth_token: hunter2\n"
    assert "hunter2" not in redact_text(text)
    assert redact_text("compass=north bypass it") == "compass=north bypass it"


def test_secrets_are_redacted_in_a_copy_of_a_document():
    document = {
        "a": [{"sasl.password": "hunter2", "password": ""}],
        "scram_password": "hunter2",
        "compass": "north",
    }
    assert without_secrets(document) == {
        "a": [{"sasl.password": SECRET_SHOWN, "password": ""}],
        "scram_password": SECRET_SHOWN,
        "compass": "north",
    }
    assert document["scram_password"] == "hunter2"


def test_values_of_transform_variables_are_hidden():
    line = ["transform", "deploy", "--var", "DB=a=b", "--var=KEY=c", "-i", "in"]
    shown = ["transform", "deploy", "--var", "DB=[REDACTED]", "--var=KEY=[REDACTED]", "-i", "in"]
    assert redact_arguments(line) == shown


@pytest.mark.parametrize("name", [name for name, entry in CLUSTER_PROPERTIES.items() if entry.is_secret])
def test_every_secret_property_is_redacted(name):
    for line in (
        f"cluster config set {name} hunter2",
        f"redpanda config set redpanda.{name}=hunter2",
        f"redpanda start --set {name}=a,hunter2",
        f"redpanda start --set=redpanda.{name}=a,hunter2",
    ):
        assert "hunter2" not in " ".join(redact_arguments(line.split()))
    assert "hunter2" not in redact_text(f'{{"{name}": "hunter2"}}')
    assert without_secrets({"redpanda": {name: "hunter2"}}) == {"redpanda": {name: SECRET_SHOWN}}


def test_a_login_or_a_profile_does_not_load_the_property_table(monkeypatch):
    monkeypatch.delattr("rpk.config.redact._secret_properties")
    redact_arguments(["security", "user", "create", "my_app", "-X", "pass=a_b", "--password", "c_d"])
    without_secrets({"name": "a", "kafka_api": {"tls": {"ca_file": "/ca"}, "sasl": {"password": "a_b"}}})
