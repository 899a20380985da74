"""The operator and the init container verify the API server's certificate as kubectl does."""

import json
import os
import socket
import ssl
import subprocess
import sys

import pytest

from tests.support.fakes.web_server import WebServer
from tests.support.waiting import WAIT_SECONDS_MAX, wait_until

pytestmark = pytest.mark.integration
NODE = {"metadata": {"name": "n", "labels": {"zone": "a"}}}
EMPTY_LISTS = {name: [] for name in ("items", "versions", "groups", "resources")}


@pytest.fixture
def api(tmp_path):
    """An API server whose certificate and CA lack the extensions that strict verification requires."""
    new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
    for arguments in (
        "-subj /CN=ca -keyout ca.key -out ca.crt",
        "-subj /CN=other -keyout other.key -out other.crt",
        "-subj /CN=api -keyout api.key -out api.crt -CA ca.crt -CAkey ca.key -addext subjectAltName=IP:127.0.0.1",
    ):
        subprocess.run(f"{new} {arguments}".split(), cwd=tmp_path, check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "api.crt", tmp_path / "api.key")
    agents = set()

    def serve(request):
        agents.add(request.headers["User-Agent"].partition("/")[0])
        request.reply(200, NODE | EMPTY_LISTS, Content_Type="application/json")

    with WebServer(serve, tls=tls) as server:
        server.agents = agents
        yield server


def environment(api, ca_file):
    cluster = {"server": f"https://{api.address}", "certificate-authority": str(ca_file)}
    config = {
        "current-context": "c",
        "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
        "clusters": [{"name": "c", "cluster": cluster}],
        "users": [{"name": "u", "user": {"token": "t"}}],
    }
    path = ca_file.with_name("kubeconfig")
    path.write_text(json.dumps(config))
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("KUBERNETES_")}
    return inherited | {"KUBECONFIG": str(path)}


def test_the_init_container_accepts_such_a_certificate_only_from_its_ca(api, tmp_path):
    def read_rack(ca):
        command = [sys.executable, "-m", "rpk.kubernetes.rack", "n", "zone", str(tmp_path / "rack")]
        variables = environment(api, tmp_path / ca)
        return subprocess.run(
            command, env=variables, capture_output=True, text=True, timeout=WAIT_SECONDS_MAX
        )

    assert "CERTIFICATE_VERIFY_FAILED" in read_rack("other.crt").stderr
    assert read_rack("ca.crt").stderr == ""
    assert (tmp_path / "rack").read_text() == "a"


def test_both_clients_of_the_operator_accept_such_a_certificate(api, tmp_path):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{closed.getsockname()[1]}"
        command = [sys.executable, "-m", "rpk", "cluster", "operator", "--release=k", "--namespace=n"]
        command += [f"-X{name}={address}" for name in ("brokers", "admin.hosts", "registry.hosts")]
        with subprocess.Popen(command, env=environment(api, tmp_path / "ca.crt")) as operator:
            try:
                wait_until(lambda: "kopf" in api.agents and len(api.agents) > 1)
            finally:
                operator.kill()
