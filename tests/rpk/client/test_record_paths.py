"""Producing and consuming trust the certificates that admin commands trust, and load only librdkafka."""

import shutil
import subprocess
import sys
from types import SimpleNamespace

import pytest
import yaml

from tests.support.brokers.broker import BrokerProcess
from tests.support.data.authority import SERVER, Authority

pytestmark = pytest.mark.integration

PRINT_LIBRARIES = """
import sys
from rpk.cli.main import main
status = main(sys.argv[1:])
print("loaded:", *sorted({"confluent_kafka", "kafka", "requests"} & set(sys.modules)), file=sys.stderr)
sys.exit(status)
"""


@pytest.fixture(scope="module")
def secured(tmp_path_factory):
    """A broker whose certificate an intermediate CA signed, and the certificates as files."""
    directory = tmp_path_factory.mktemp("trust")
    root = Authority("root")
    intermediate = Authority("intermediate", parent=root)
    certificate, key = intermediate.issue(directory, "CN=broker", "localhost", usages=(SERVER,))
    texts = {
        "root": root.certificate,
        "intermediate": intermediate.certificate,
        "leaf": certificate.read_text(),
    }
    texts["other"] = Authority("intermediate", parent=root).certificate
    for name, text in texts.items():
        (directory / f"{name}.pem").write_text(text)
    certificate.write_text(texts["leaf"] + texts["intermediate"])
    broker = BrokerProcess(
        directory / "broker",
        node={"kafka_api_tls": [{"enabled": True, "cert_file": str(certificate), "key_file": str(key)}]},
    )
    document = yaml.safe_load(broker.config_path.read_text())
    document["redpanda"]["advertised_kafka_api"] = [{"address": "localhost", "port": broker.kafka_port}]
    broker.config_path.write_text(yaml.safe_dump(document))
    with broker:
        yield SimpleNamespace(address=f"localhost:{broker.kafka_port}", directory=directory)


@pytest.fixture
def trusting(secured, invoke, monkeypatch, tmp_path):
    """`trusting(variable, name)` trusts that certificate alone, and returns `invoke`."""
    monkeypatch.setenv("RPK_BROKERS", secured.address)
    monkeypatch.setenv("RPK_TLS_ENABLED", "true")
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "none"))
    monkeypatch.setenv("SSL_CERT_DIR", str(tmp_path / "none"))

    def trust(variable, name):
        path = secured.directory / f"{name}.pem"
        if variable == "SSL_CERT_DIR":
            shutil.copy(path, tmp_path)
            subprocess.run(["openssl", "rehash", tmp_path], check=True, timeout=60)
            path = tmp_path
        monkeypatch.setenv(variable, str(path))
        return invoke

    return trust


@pytest.mark.parametrize("name", ["root", "intermediate"])
@pytest.mark.parametrize("variable", ["RPK_TLS_CA", "SSL_CERT_FILE", "SSL_CERT_DIR"])
def test_a_ca_that_admin_commands_trust_is_trusted_for_records(trusting, variable, name):
    rpk, topic = trusting(variable, name), f"{variable}-{name}"
    assert rpk("topic", "create", topic).status == 0
    produced = rpk("topic", "produce", topic, stdin="a\n")
    assert produced.status == 0, produced
    assert rpk("topic", "consume", topic, "-n", 1, "-f", "%v").stdout == "a"


@pytest.mark.parametrize("variable", ["RPK_TLS_CA", "SSL_CERT_FILE"])
@pytest.mark.parametrize("command", ["describe", "produce", "consume"])
def test_another_ca_of_the_same_name_and_root_is_not_trusted(trusting, variable, command):
    result = trusting(variable, "other")("topic", command, "any", stdin="a\n")
    assert result.status != 0
    assert "is not trusted" in result.stderr


@pytest.mark.parametrize("command", ["produce", "consume"])
def test_a_certificate_that_only_librdkafka_refuses_is_an_error_at_once(trusting, command):
    rpk = trusting("RPK_TLS_CA", "leaf")
    assert rpk("topic", "create", f"pinned-{command}").status == 0
    result = rpk("topic", command, f"pinned-{command}", "--timeout", "60s", stdin="a\n")
    assert "is not trusted for producing and consuming" in result.stderr


def test_produce_and_consume_load_neither_kafka_python_nor_requests(trusting):
    assert trusting("RPK_TLS_CA", "root")("topic", "create", "light").status == 0
    for argv in (["produce", "light"], ["consume", "light", "-n", "1"]):
        done = subprocess.run(
            [sys.executable, "-c", PRINT_LIBRARIES, "topic", *argv],
            input="a\n",
            capture_output=True,
            text=True,
            timeout=100,
            check=False,
        )
        assert (done.returncode, done.stderr.splitlines()[-1]) == (0, "loaded: confluent_kafka"), done
