"""CertificateFiles logs a warning for a certificate that clients will reject."""

import errno
import os
import ssl
from unittest.mock import patch

import pytest

from engine.base.conditions import TABLE
from engine.config.address import TlsConfig
from engine.config.node_config import node_config
from engine.tls.files import CertificateFiles
from tests.support.data.authority import SERVER, Authority


def test_certificate_that_omits_the_advertised_host_is_logged(tmp_path, caplog):
    certificate, key = Authority().issue(tmp_path, "CN=b", "b1.example", usages=(SERVER,))
    settings = TlsConfig(
        name="outside",
        enabled=True,
        cert_file=str(certificate),
        key_file=str(key),
        truststore_file=None,
        crl_file=None,
        require_client_auth=False,
    )
    for host in ("b1.example", "10.0.0.7"):
        CertificateFiles("kafka", settings, file="redpanda.yaml", minimum="v1.2", advertised=host).poll()
    (message,) = caplog.messages
    assert message.startswith("listener outside: clients will refuse the certificate")
    assert "advertised_kafka_api sends them to 10.0.0.7, and it is valid for b1.example" in message

    files = CertificateFiles("kafka", settings, file="redpanda.yaml", minimum="v1.2", advertised="10.0.0.7")
    certificate.write_text("truncated")
    for _ in range(2):
        files.poll()
    assert {each.kind.name for each in TABLE.active()} == {
        "certificate_name_mismatch",
        "certificate_reload_failed",
    }
    (tmp_path / "new").mkdir()
    renewed = Authority().issue(tmp_path / "new", "CN=b", "10.0.0.7", usages=(SERVER,))
    for source, target in zip(renewed, (certificate, key), strict=True):
        source.replace(target)
    files.poll()
    assert TABLE.active() == []


def test_changed_files_are_loaded_once_read_errors_end(tmp_path):
    certificate, key = Authority().issue(tmp_path, "CN=b", "b1.example", usages=(SERVER,))
    settings = TlsConfig(
        name="",
        enabled=True,
        cert_file=str(certificate),
        key_file=str(key),
        truststore_file=None,
        crl_file=None,
        require_client_auth=False,
    )
    files = CertificateFiles("kafka", settings, file="redpanda.yaml", minimum="v1.2")
    os.utime(certificate, (0, 0))
    with patch("ssl.SSLContext.load_cert_chain", side_effect=OSError(errno.EIO, "Input/output error")):
        assert [files.poll() for _ in range(3)] == [None] * 3
    assert files.poll() is not None
    assert TABLE.active() == []


@pytest.mark.parametrize(("own", "cluster"), [("v1.3", "v1.2"), ("v1.2", "v1.3")])
def test_the_higher_minimum_version_applies(tmp_path, own, cluster):
    certificate, key = Authority().issue(tmp_path, "CN=b", "b1.example", usages=(SERVER,))
    entry = {"enabled": True, "cert_file": str(certificate), "key_file": str(key), "min_tls_version": own}
    (tls,) = node_config(
        {"redpanda": {"data_directory": "/d", "kafka_api_tls": entry}}, file="f"
    ).kafka_api_tls
    files = CertificateFiles("kafka", tls, file="f", minimum=cluster)
    assert files.listener.context.minimum_version == ssl.TLSVersion.TLSv1_3
