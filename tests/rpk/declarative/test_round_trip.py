"""An export of a random cluster with history, applied to an empty cluster, reproduces it."""

import json
import random
import struct
from pathlib import Path
from urllib.parse import quote

import pytest
import requests
import yaml
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer
from confluent_kafka.serialization import MessageField, SerializationContext

from tests.support.brokers.broker import BrokerProcess

pytestmark = pytest.mark.integration

TOPICS = ["007", "yes", "1e3", "_drafts", "a.b-c_d", "price-changelog", "null", "device.heartbeats"]
KINDS = ["AVRO", "JSON", "PROTOBUF"]


class Cluster:
    """A broker, with access through rpk and through the registry's API."""

    def __init__(self, broker, invoke):
        self.broker, self._invoke = broker, invoke

    def rpk(self, *argv):
        broker = self.broker
        hosts = {
            "brokers": broker.bootstrap,
            "admin.hosts": broker.admin_url,
            "registry.hosts": broker.registry_url,
        }
        result = self._invoke(*argv, *(f"-X{key}={value}" for key, value in hosts.items()))
        assert result.status == 0, (argv, result)
        return result.stdout

    def send(self, method, path, body=None, *, allow=()):
        response = requests.request(method, self.broker.registry_url + path, json=body, timeout=60)
        assert response.ok or response.json()["error_code"] in allow, response.text
        return response.json()

    def snapshot(self):
        subjects = self.send("GET", "/subjects?deleted=true")
        paths = ["/schemas", "/schemas?deleted=true", "/config", "/mode"]
        paths += [f"/{kind}/{quote(name, safe='')}" for name in subjects for kind in ("config", "mode")]
        commands = [("topic", "list"), ("security", "acl", "list"), ("cluster", "quotas", "describe")]
        export = yaml.safe_load(self.rpk("cluster", "export"))
        del export["cluster_id"]
        return (
            {path: self.send("GET", path, allow=(40408, 40409)) for path in paths},
            [sorted(self.rpk(*argv).splitlines()) for argv in commands],
            export,
        )


def schema_and_record(kind, serial, target):
    """Return a schema that refers to `target`, a (serial, subject, version) or None, and a value encoded with it."""
    field, used = f"f{serial}", target and f"T{target[0]}"
    if kind == "AVRO":
        fields = [
            {"name": field, "type": "int"},
            *([{"name": "link", "type": ["null", used]}] if used else []),
        ]
        text = json.dumps({"type": "record", "name": f"T{serial}", "fields": fields})
        payload, value = (b"\x0e\x00", {field: 7, "link": None}) if used else (b"\x0e", {field: 7})
    elif kind == "JSON":
        used = used and f"{used}.json"
        properties = {field: {"type": "integer"}, **({"link": {"$ref": used}} if used else {})}
        text = json.dumps({"type": "object", "properties": properties, "required": [field]})
        payload, value = json.dumps({field: 7}).encode(), {field: 7}
    else:
        imports, link = (f'import "{used}.proto";', f"{used} link = 2;") if used else ("", "")
        text = f'syntax = "proto3"; {imports} message T{serial} {{ int32 {field} = 1; {link} }}'
        used, payload, value = used and f"{used}.proto", None, None
    references = [{"name": used, "subject": target[1], "version": target[2]}] if used else []
    return {"schema": text, "schemaType": kind, "references": references}, payload, value


def fill_registry(cluster, rng):
    """Register and delete random versions. Return the records written with them, as (kind, bytes, value)."""
    subjects = {f"{name}-{kind}": kind for kind in KINDS for name in ("é #", "a/b")}
    versions, records = [], []
    cluster.send("PUT", "/config", {"compatibility": "NONE"})
    for serial in range(18):
        name = rng.choice(list(subjects))
        kind, path = subjects[name], f"/subjects/{quote(name, safe='')}"
        targets = [each for each in versions if subjects[each[1]] == kind and each[1] != name]
        body, payload, value = schema_and_record(kind, serial, rng.choice([None, *targets]))
        if rng.random() < 0.2:
            body["metadata"] = {"properties": {"owner": f"team {serial}"}}
        schema_id = cluster.send("POST", f"{path}/versions", body)["id"]
        versions.append((serial, name, cluster.send("GET", f"{path}/versions/latest")["version"]))
        if payload:
            records.append((kind, struct.pack(">bI", 0, schema_id) + payload, value))
        if rng.random() < 0.2:
            cluster.send("POST", f"/subjects/{rng.choice(['shared', 'twin'])}{kind}/versions", body)
    for _, name, number in rng.sample(versions, 8):
        cluster.send("DELETE", f"/subjects/{quote(name, safe='')}/versions/{number}", allow=(42206,))
    for size in (1, 2):
        body = {"schema": json.dumps({"type": "fixed", "name": "F", "size": size})}
        cluster.send("POST", "/subjects/:.staging:gap/versions", body)
    for query in ("", "?permanent=true"):
        cluster.send("DELETE", f"/subjects/:.staging:gap/versions/1{query}")
    for name in [*rng.sample(cluster.send("GET", "/subjects"), 3), ":.staging:"]:
        config = rng.choice([{"compatibility": "FULL"}, {"normalize": True}])
        cluster.send("PUT", f"/config/{quote(name, safe='')}", config)
        cluster.send("PUT", f"/mode/{quote(name, safe='')}", {"mode": rng.choice(["READONLY", "READWRITE"])})
    cluster.send("PUT", "/config", {"compatibility": "FULL_TRANSITIVE", "normalize": True})
    cluster.send("PUT", "/mode", {"mode": rng.choice(["READONLY", "READWRITE"])})
    return records


def fill_cluster(cluster, rng):
    for name in rng.sample(TOPICS, 4):
        retention = f"retention.ms={rng.randrange(10**6, 10**9)}"
        cluster.rpk("topic", "create", name, "-p", str(rng.randint(1, 3)), "-c", retention)
        principal, pattern = (
            rng.choice(["--allow-principal", "--deny-principal"]),
            rng.choice(["literal", "prefixed"]),
        )
        cluster.rpk(
            "security", "acl", "create", principal, f"User:{name}", "--topic", name,
            "--operation", rng.choice(["read", "write"]), "--resource-pattern-type", pattern,
        )  # fmt: skip
    rate = f"producer_byte_rate={rng.randrange(10**6, 10**9)}"
    cluster.rpk("cluster", "quotas", "alter", "--name", f"client-id={rng.choice(TOPICS)}", "--add", rate)
    timeout = f"consumer.session.timeout.ms={rng.randrange(46000, 59000)}"
    cluster.rpk("group", "alter-config", rng.choice(TOPICS), "--set", timeout)


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.soak) for seed in range(1, 9))])
def test_a_copy_matches_its_source_and_decodes_its_records(invoke, tmp_path_factory, seed):
    rng = random.Random(seed)
    with (
        BrokerProcess(tmp_path_factory.mktemp("source"), registry={}) as first,
        BrokerProcess(tmp_path_factory.mktemp("copy"), registry={}) as second,
    ):
        source, copy = Cluster(first, invoke), Cluster(second, invoke)
        fill_cluster(source, rng)
        records = fill_registry(source, rng)
        lines = source.rpk("cluster", "export").splitlines(keepends=True)
        Path("copy.yaml").write_text("".join(line for line in lines if not line.startswith("cluster_id:")))
        copy.rpk("cluster", "apply", "-f", "copy.yaml", "--yes")

        assert copy.snapshot() == source.snapshot()
        for cluster in (source, copy):
            cluster.rpk("cluster", "plan", "-f", "copy.yaml", "--prune", "--exit-code")
        assert records
        with SchemaRegistryClient({"url": second.registry_url}) as client:
            decoders = {
                "AVRO": AvroDeserializer(client),
                "JSON": JSONDeserializer(None, schema_registry_client=client),
            }
            for kind, data, value in records:
                assert decoders[kind](data, SerializationContext("topic", MessageField.VALUE)) == value
