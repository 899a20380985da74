"""The commands of the migration reference move schemas, records, groups and ACLs to Apache Kafka and back."""

import json
import os
import re
import shlex
import subprocess
from pathlib import Path

import pytest
import requests
from confluent_kafka import Producer, TopicPartition
from confluent_kafka.admin import (
    AclBinding,
    AclBindingFilter,
    AdminClient,
    ConfigResource,
    NewTopic,
    OffsetSpec,
)

from tests.support.brokers.broker import BrokerProcess
from tests.support.data.topic_contents import (
    PARTITIONS,
    commit,
    committed_offsets,
    contents,
    fill,
    topic_names,
)
from tests.support.external.apache_kafka import ApacheKafka
from tests.support.external.java_process import running
from tests.support.external.kafka_connect import mirror_maker

pytestmark = [pytest.mark.interop, pytest.mark.soak, pytest.mark.timeout(1800)]

PAGE = Path(__file__).resolve().parents[2] / "docs" / "reference" / "migration-with-new-offsets.md"
AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}
ACLS = [
    ("TOPIC", "orders", "LITERAL", "User:app", "*", "WRITE", "ALLOW"),
    ("TOPIC", "*", "LITERAL", "User:CN=audit,O=It's a shop", "10.0.0.1", "DESCRIBE_CONFIGS", "DENY"),
    ("GROUP", "bill", "PREFIXED", "User:app", "*", "READ", "ALLOW"),
    ("TRANSACTIONAL_ID", "app-", "PREFIXED", "User:*", "*", "ALL", "ALLOW"),
    ("BROKER", "kafka-cluster", "LITERAL", "User:app", "*", "IDEMPOTENT_WRITE", "ALLOW"),
]
SCHEMAS = ['"string"', '["string","int"]']
RETENTION_MS = "864000000"


def commands(heading):
    """Return the shell block under `heading` in the migration reference."""
    section = re.search(rf"^#+ {heading}\n(.*?)^##", PAGE.read_text(), re.M | re.S)[1]
    (block,) = re.findall(r"^```sh\n(.*?)^```", section, re.M | re.S)
    return block


class Migration:
    """One migration, run in a shell with its own rpk profiles. `old` and `new` are (brokers, registry URL) pairs."""

    def __init__(self, directory, old, new):
        directory.mkdir()
        self.directory, self.old, self.new = directory, old[0], new[0]
        launcher = directory / "connect-mirror-maker.sh"
        launcher.write_text(f"#!/bin/sh\nexec {shlex.join(mirror_maker(Path('mm2.properties')))}\n")
        launcher.chmod(0o755)
        variables = {
            "OLD_BROKERS": old[0],
            "OLD_REGISTRY": old[1],
            "NEW_BROKERS": new[0],
            "NEW_REGISTRY": new[1],
        }
        self._preamble = commands("Name the clusters") + "".join(f"{k}={v}\n" for k, v in variables.items())
        self._environment = [f"XDG_CONFIG_HOME={directory}", f"PATH={directory}:{os.environ['PATH']}"]

    def command(self, heading):
        # `exec`, so that killing the shell kills MirrorMaker.
        script = self._preamble + commands(heading).replace("\nconnect-mirror", "\nexec connect-mirror")
        return ["env", *self._environment, "bash", "-euo", "pipefail", "-c", script]

    def run(self, heading):
        return subprocess.run(
            self.command(heading),
            cwd=self.directory,
            stdout=subprocess.PIPE,
            text=True,
            check=True,
            timeout=300,
        ).stdout

    def write_more(self):
        producer = Producer({"bootstrap.servers": self.old})
        for index in range(PARTITIONS):
            producer.produce("orders", b"\0\0\0\0\1\6tea", partition=index)  # Avro, with schema id 1
        assert producer.flush(60) == 0

    def with_rpk(self):
        self.run("Records with rpk")
        self.write_more()
        self.run("Records with rpk")

    def with_mirror_maker(self):
        with running(self.command("Records with MirrorMaker 2"), self.directory / "mm2.log") as mirror:
            mirror.wait_until(lambda: "orders" in topic_names(self.new), "the creation of the topic")
            self.write_more()
            mirror.wait_until(
                lambda: self.run("Check that it has caught up") == "orders 0\n", "the last record"
            )
            mirror.wait_until(lambda: committed_offsets(self.new, "billing", "orders"), "the group's offsets")

    def all_steps(self, copy_records):
        """Run and verify the migration, with the group at the start of partition 0, the end of 1, and offset 7 of 2."""
        fill(self.old, "orders")
        ends = {index: len(records) for index, records in contents(self.old, "orders").items()}
        admin = AdminClient({"bootstrap.servers": self.old})
        commit(self.old, "billing", "orders", {0: 0, 1: end_offset(admin, 1), 2: 7})

        self.run("Create profiles")
        self.run("Schemas")
        copy_records(self)
        self.run("Consumer groups")
        self.run("ACLs")

        assert contents(self.new, "orders") == contents(self.old, "orders")
        assert committed_offsets(self.new, "billing", "orders") == {0: 0, 1: ends[1], 2: 7}
        admin = AdminClient({"bootstrap.servers": self.new})
        resource = ConfigResource("topic", "orders")
        assert admin.describe_configs([resource])[resource].result(60)["retention.ms"].value == RETENTION_MS
        everything = AclBindingFilter("ANY", None, "ANY", None, None, "ANY", "ANY")
        assert set(admin.describe_acls(everything).result(60)) == {AclBinding(*acl) for acl in ACLS}


def end_offset(admin, index):
    (future,) = admin.list_offsets({TopicPartition("orders", index): OffsetSpec.latest()}).values()
    return future.result(60).offset


def prepare(broker):
    admin = AdminClient({"bootstrap.servers": broker.bootstrap})
    # Apache Kafka does not know write.caching.
    topic = NewTopic("orders", PARTITIONS, config={"retention.ms": RETENTION_MS, "write.caching": "true"})
    admin.create_topics([topic])["orders"].result(60)
    for created in admin.create_acls([AclBinding(*acl) for acl in ACLS]).values():
        created.result(60)
    for schema in SCHEMAS:
        url = f"{broker.registry_url}/subjects/orders-value/versions"
        requests.post(url, json={"schema": schema}, timeout=60).raise_for_status()


@pytest.mark.parametrize(
    "copy_records", [Migration.with_rpk, Migration.with_mirror_maker], ids=["rpk", "mirror-maker"]
)
def test_documented_migration_to_apache_kafka_and_back_preserves_data(java_installed, tmp_path, copy_records):
    with (
        BrokerProcess(tmp_path / "first", registry={}) as first,
        ApacheKafka(tmp_path / "kafka", AUTHORIZER, heap="384m") as kafka,
        BrokerProcess(tmp_path / "second", registry={}) as second,
    ):
        prepare(first)
        # Apache Kafka has no registry, so the first broker's registry stands in for it.
        at_kafka = (kafka.bootstrap, first.registry_url)
        Migration(tmp_path / "out", (first.bootstrap, first.registry_url), at_kafka).all_steps(copy_records)
        Migration(tmp_path / "in", at_kafka, (second.bootstrap, second.registry_url)).all_steps(copy_records)

        schemas = requests.get(f"{second.registry_url}/schemas", timeout=60).json()
        assert [(each["id"], each["version"], json.loads(each["schema"])) for each in schemas] == [
            (number, number, json.loads(schema)) for number, schema in enumerate(SCHEMAS, 1)
        ]
