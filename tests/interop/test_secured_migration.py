"""The commands and permissions of docs/migration.md move a secured Apache Kafka to a secured cluster."""

import json
import os
import re
import subprocess
from pathlib import Path

import pytest
import requests
from confluent_kafka.admin import AclBinding, AdminClient

from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.cluster import ClusterProcesses
from tests.support.data.authority import write_server_files
from tests.support.data.topic_contents import commit, fill
from tests.support.external.apache_kafka import (
    ADD_SCRAM_USER,
    PASSWORD,
    SCRAM,
    USER,
    ApacheKafka,
    secured_listener,
)
from tests.support.external.java_process import running
from tests.support.ports import free_port

pytestmark = [pytest.mark.interop, pytest.mark.soak, pytest.mark.timeout(900)]

PAGE = (Path(__file__).parents[2] / "docs" / "migration.md").read_text()
AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}
RESOURCES = {"all topics": "--topic '*'", "all groups": "--group '*'", "the cluster": "--cluster"}


def commands(heading):
    return re.search(rf"^## {heading}\n.*?^```sh\n(.*?)^```", PAGE, re.M | re.S)[1].replace(
        "cluster apply", "cluster apply --yes"
    )


def shell(script):
    result = subprocess.run(["bash", "-ec", script], capture_output=True, text=True, timeout=300, check=False)
    assert result.returncode == 0, (script, result.stdout, result.stderr)
    return result


def grant(column, profile):
    """Give the user the permissions in a column of the page's table."""
    for resource, flag in RESOURCES.items():
        cell = re.search(rf"^\| {resource} \|(.*)\|$", PAGE, re.M)[1].split("|")[column]
        operations = ",".join(re.findall(r"`(\w+)`", cell))
        shell(
            f"rpk security acl create --allow-principal {USER} --operation {operations} {flag} --profile {profile}"
        )


def prepare_source(kafka, registry):
    shell(f"rpk profile create source-admin -s brokers={kafka.bootstrap}")
    shell("rpk topic create orders -p 3 -c min.cleanable.dirty.ratio=0.10 -c compression.type=uncompressed")
    fill(kafka.bootstrap, "orders")
    commit(kafka.bootstrap, "billing", "orders", {0: 7})
    admin = AdminClient({"bootstrap.servers": kafka.bootstrap})
    acls = [
        AclBinding("TOPIC", "orders", "LITERAL", "User:CN=audit,O=shop", host, "READ", "ALLOW")
        for host in ("0:0:0:0:0:0:0:1", "audit.example.com")
    ]
    for created in admin.create_acls(acls).values():
        created.result(60)
    shell("rpk cluster quotas alter --name ip=0:0:0:0:0:0:0:1 --add connection_creation_rate=10")
    shell("rpk cluster quotas alter --default client-id --add producer_byte_rate=1")
    url = f"{registry.registry_url}/subjects/orders-value/versions"
    requests.post(url, json={"schema": '"string"'}, timeout=60).raise_for_status()
    grant(0, "source-admin")


def secure(cluster):
    """Secure the destination, and return the path of its CA certificate."""
    admin = ",".join(f"127.0.0.1:{each.admin_port}" for each in cluster.brokers)
    shell(f"rpk profile create admin -s brokers={cluster.bootstrap} -s admin.hosts={admin}")
    shell(f"rpk security enable --yes --force; rpk security user create {USER} -p {PASSWORD}")
    grant(1, shell("rpk profile current").stdout.strip())
    (authority,) = Path("rpk/security").glob("*/ca.pem")
    return authority.resolve()


def test_the_page_works_with_the_permissions_that_it_lists(java_installed, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CONFIG_HOME", os.fspath(tmp_path))
    monkeypatch.chdir(tmp_path)
    write_server_files(tmp_path)
    settings, port = AUTHORIZER | secured_listener(tmp_path, SCRAM), free_port()
    kafka = ApacheKafka(tmp_path / "kafka", settings, heap="384m", format_arguments=ADD_SCRAM_USER)
    kafka.add_listener("TLS", port, "SASL_SSL")
    with (
        kafka,
        BrokerProcess(tmp_path / "registry", registry={}) as registry,  # Apache Kafka has none
        ClusterProcesses(tmp_path, registry={}) as cluster,
    ):
        prepare_source(kafka, registry)
        authority = secure(cluster)
        login = re.search(r"add `(-s tls.*?)`", PAGE)[1].replace("NAME", USER) + f" <<< {PASSWORD}"
        old, new = commands("Connect to both clusters").splitlines()
        old = old.replace("old.example.com:9092", f"127.0.0.1:{port}")
        old = old.replace("old.example.com:8081", registry.registry_url)
        shell(f"{old} {login.replace('-s registry.tls.ca=FILE', '').replace('FILE', f'{tmp_path}/ca.crt')}")
        new = new.replace("new.example.com:9092", cluster.bootstrap)
        new = new.replace("new.example.com:8081", cluster.brokers[0].registry_url.removeprefix("http://"))
        shell(f"{new} {login.replace('FILE', str(authority))}")

        # With `exec`, killing the shell kills the copy.
        script = commands("Copy").replace("rpk topic copy", "exec rpk topic copy")
        with running(["bash", "-c", script], tmp_path / "copy.log") as copy:
            copy.wait_until(lambda: "following 1" in copy.log(), "the copy follows")
            cutover = shell(f"{commands('Cut over').strip()} --format json")
            assert copy.process.wait(60) == 0, copy.log()
        assert "audit.example.com: its host is not an IP address" in copy.log()
        assert "throttles" not in copy.log()
        assert "changed" not in cutover.stderr
        (warning,) = json.loads(cutover.stdout)["warnings"]
        assert "lacks 2 client quota(s)" in warning

        shell(commands("Move the quotas and the clients"))
        assert "::1" in shell("rpk cluster quotas describe --profile new").stdout
        assert " ::1 " in shell("rpk security acl list --profile new").stdout
        assert "orders-value" in shell("rpk registry subject list --profile new").stdout
        assert re.search(r"orders +0 +7 ", shell("rpk group describe billing --profile new").stdout)
