"""Command output in every format, compared with the golden files in tests/golden/output."""

import json
import re
import subprocess
import time
from pathlib import Path

import pytest

from tests.rpk.end_to_end.conftest import RPK
from tests.support.brokers.broker import BrokerProcess

pytestmark = [pytest.mark.integration, pytest.mark.timeout(120)]

FORMATS = ("text", "wide", "json", "yaml")
"""Records with current timestamps, because the topic's retention is one hour."""

# Golden file → command lines, run in this order. `*` stands for the four formats, one after the other.
SCRIPT = {
    "topic_create": (
        "topic create orders -p 3 -c retention.ms=3600000 --dry-run *",
        "topic create orders -p 3 -c retention.ms=3600000",
        "topic create orders clicks bad/name -p 2",
        "topic create orders -p 4 -c retention.ms=7 --if-not-exists *",
        "topic create audit -p 0 *",
        "topic create audit -c retention.ms=-1 --format json",
        "topic create audit -c retention.ms",
        "topic create forever -c cleanup.policy= --dry-run",
        "topic create",
        "topic create --format help",
    ),
    "topic_list": (
        "topic list *",
        "topic list --no-headers",
        "topic list orders -d *",
        "topic list -r none *",
        "topic list ordres *",
        "topic list -r",
        "topic list --format help",
    ),
    "topic_describe": (
        "topic describe orders *",
        "topic describe orders -p --stable",
        "topic describe orders nosuch -s",
        "topic describe nosuch *",
        "topic describe --format help",
    ),
    "topic_alter_config": (
        "topic alter-config orders --set retention.ms=7200000 -d segment.ms --dry-run *",
        "topic alter-config orders --set retention.ms=7200000 *",
        "topic alter-config orders nosuch --append cleanup.policy=compact *",
        "topic alter-config orders --set retention.ms=soon",
        "topic alter-config orders --set retention.ms=1 --delete retention.ms",
        "topic alter-config orders",
        "topic alter-config --format help",
    ),
    "topic_add_partitions": (
        "topic add-partitions clicks nosuch -n 2 --dry-run *",
        "topic add-partitions clicks nosuch -n 2",
        "topic set-partitions clicks -n 6 *",
        "topic set-partitions clicks -n 1 *",
        "topic add-partitions __consumer_offsets -n 1",
        "topic add-partitions clicks -n 0",
        "topic add-partitions --format help",
        "topic set-partitions --format help",
    ),
    "topic_describe_storage": (
        "topic describe-storage orders *",
        "topic describe-storage orders -a -H",
        "topic describe-storage nosuch *",
        "topic describe-storage --format help",
    ),
    "topic_trim_prefix": (
        "topic trim-prefix orders -o 4 -p 0 --dry-run *",
        "topic trim-prefix orders -o 4 -p 0",
        "topic trim-prefix orders -o 4 -p 0 --no-confirm",
        "topic trim-prefix orders -o 5 -p 0,1 -y *",
        "topic trim-prefix orders -o 4 -p 9",
        "topic trim-prefix orders",
        "topic trim-prefix --format help",
    ),
    "group_list": ("group list *", "group list -s stable *", "group list -s merry", "group list --topic orders *", "group list --format help"),
    "group_describe": (
        "group describe billing *",
        "group describe billing -t",
        "group describe billing -s",
        "group describe bilin *",
        "group describe -r none *",
        "group describe --format help",
    ),
    "group_seek": (
        "group seek billing --to start --topics orders --dry-run *",
        "group seek billing --to start *",
        "group seek audit --to-group billing",
        "group seek audit --to-group billing --allow-new-topics",
        "group seek nobody --to start *",
        "group seek billing --to 12",
        "group seek billing",
        "group seek --format help",
    ),
    "group_config": (
        "group alter-config billing --set consumer.session.timeout.ms=10000 --dry-run *",
        "group alter-config billing --set consumer.session.timeout.ms=10000 *",
        "group alter-config billing --set consumer.sesion.timeout.ms=10000",
        "group alter-config billing --set consumer.session.timeout.ms=soon --format json",
        "group describe-config billing *",
        "group alter-config billing --delete consumer.session.timeout.ms",
        "group alter-config --format help",
        "group describe-config --format help",
    ),
    "group_why": (
        "group why billing --for 1ms *",
        "group why nobody",
        "group why --format help",
    ),
    "group_offset_delete": (
        "group offset-delete audit -t orders:0,19 --dry-run *",
        "group offset-delete audit -t orders:0,19 *",
        "group offset-delete nobody -t orders *",
        "group offset-delete audit",
        "group offset-delete --format help",
    ),
    "group_delete": (
        "group delete audit nobody --dry-run *",
        "group delete audit nobody",
        "group delete nobody --format json",
        "group delete --format help",
    ),
    "topic_copy": (
        "topic create no-records -p 2",
        "topic copy no-records copied --dry-run *",
        "topic copy no-records copied",
        "topic copy no-records copied *",
        "topic copy no-records orders *",
        "topic copy nosuch copied",
        "topic delete no-records copied --yes",
        "topic copy --format help",
    ),
    "benchmark": (
        "benchmark produce --topic load --rate 50000 --record-size 1KiB --dry-run *",
        "benchmark end-to-end --topic orders --use-existing-topic --max-p99 50ms --dry-run",
        "benchmark produce --topic orders *",
        "benchmark produce --format help",
    ),
    "cluster_info": (
        "cluster info *",
        "cluster info -b",
        "cluster info -c",
        "cluster info orders -d",
        "cluster info nosuch *",
        "cluster info --format help",
    ),
    "cluster_health": (
        "cluster health *",
        "cluster health --expect-brokers 2 *",
        "cluster health --format help",
    ),
    "cluster_logdirs_describe": (
        "cluster logdirs describe --topics orders,clicks *",
        "cluster logdirs describe --aggregate-into topic --topics orders,clicks --sort-by-size -H",
        "cluster logdirs describe --aggregate-into broker --topics orders",
        "cluster logdirs describe -b 77 *",
        "cluster logdirs describe --format help",
    ),
    "cluster_quotas": (
        "cluster quotas describe *",
        "cluster quotas alter --name client-id=app --add producer_byte_rate=1048576,request_percentage=12.5 --dry-run *",
        "cluster quotas alter --name client-id=app --add producer_byte_rate=1048576,request_percentage=12.5 *",
        "cluster quotas alter --default user --add consumer_byte_rate=1e9",
        "cluster quotas alter --name user=alice --add consumer_byte_rate=0.5 *",
        "cluster quotas alter --name alice --add consumer_byte_rate=1",
        "cluster quotas alter",
        "cluster quotas describe *",
        "cluster quotas describe --any client-id --strict",
        "cluster quotas import --from '{\"quotas\": []}' --dry-run *",
        "cluster quotas import --from '{\"quotas\": []}'",
        "cluster quotas import --from '{\"quotas\": []}' --no-confirm",
        "cluster quotas import --from '{\"quotas\": []}' --no-confirm *",
        "cluster quotas import --from '{}'",
        "cluster quotas import --from nosuch",
        "cluster quotas alter --format help",
        "cluster quotas describe --format help",
        "cluster quotas import --format help",
    ),
    "security_user": (
        "security user create alice --password secret --dry-run *",
        "security user create alice --password secret *",
        "security user create alice --password other",
        "security user create a,b --password secret",
        "security user create bob --password secret --mechanism md5",
        "security user create",
        "security user list *",
        "security user update alice --new-password fresh --mechanism scram-sha-512 *",
        "security user update nobody --new-password fresh --mechanism scram-sha-512",
        "security user update alice --mechanism scram-sha-512",
        "security user delete alice --dry-run *",
        "security user delete alice *",
        "security user list",
        "security user create --format help",
        "security user list --format help",
    ),
    "topic_delete": (
        "topic delete orders nosuch --dry-run *",
        "topic delete -r 'c.*|o.*'",
        "topic delete __consumer_offsets *",
        "topic delete orders nosuch",
        "topic delete audit --format json",
        "topic delete -r 'c.*' --yes --format yaml",
        "topic delete --format help",
    ),
    "registry_schema": (
        "registry schema create orders-value --schema order.avsc --dry-run *",
        "registry schema create orders-value --schema order.avsc *",
        "registry schema create orders-value --schema broken.avsc",
        "registry schema create orders-value --schema narrow.avsc --dry-run",
        "registry schema create orders-value --schema nosuch.avsc",
        "registry schema check order.avsc broken.avsc *",
        "registry schema check narrow.avsc --subject orders-value *",
        "registry schema check-compatibility orders-value --schema narrow.avsc --schema-version latest *",
        "registry schema get orders-value --schema-version 1 *",
        "registry schema get --id 1 --print-schema",
        "registry schema create owned-value --schema order.avsc -p owner=billing --format json",
        "registry schema get owned-value --schema-version latest --print-metadata",
        "registry schema create owned-value --schema order.avsc -p owner",
        "registry schema get --id 9 --format json",
        "registry schema get orders-value",
        "registry schema list orders-value nosuch *",
        "registry schema references orders-value --schema-version 1 *",
        "registry schema delete orders-value --schema-version 1 *",
        "registry schema delete orders-value --schema-version 1 --permanent",
        "registry schema create --format help",
    ),
    "registry_settings": (
        "registry compatibility-level get *",
        "registry compatibility-level set orders-value --level full --dry-run *",
        "registry compatibility-level set orders-value --level full *",
        "registry compatibility-level set orders-value --level some",
        "registry mode set orders-value --mode readonly *",
        "registry mode get orders-value --global *",
        "registry schema create orders-value --schema order.avsc",
        "registry mode reset orders-value *",
        "registry mode get --format help",
    ),
    "registry_subject": (
        "registry schema create orders-value --schema order.avsc",
        "registry subject list *",
        "registry subject delete orders-value nosuch --dry-run *",
        "registry subject delete orders-value nosuch *",
        "registry subject list --deleted",
        "registry subject delete orders-value --permanent *",
        "registry subject delete --format help",
    ),
    "registry_context": (
        "registry schema create staged-value --schema order.avsc --schema-context .staging",
        "registry --schema-context staging schema create staged-value --schema order.avsc --format json",
        "registry subject list --schema-context staging",
        "registry schema get staged-value --id 1 --schema-context .staging",
        "registry schema list staged-value",
        "registry compatibility-level set --global --level none --schema-context .staging *",
        "registry compatibility-level get staged-value --schema-context .staging",
        "registry context list *",
        "registry context list --schema-context a:b",
        "registry context delete staging --no-confirm",
        "registry subject delete staged-value --permanent --schema-context staging",
        "registry context delete .staging --no-confirm *",
        "registry context delete .unknown --no-confirm",
    ),
}  # fmt: skip
SCHEMAS = {
    "order.avsc": '{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]}',
    "narrow.avsc": '{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "string"}]}',
    "broken.avsc": '{"type": "recrd"}',
}


@pytest.fixture
def broker(home, monkeypatch, tmp_path):
    """A bundled broker, with the environment pointing rpk at it."""
    cluster = {"auto_create_topics_enabled": False}
    for name, text in SCHEMAS.items():
        Path(name).write_text(text)
    with BrokerProcess(tmp_path / "broker", cluster=cluster, registry={}) as process:
        monkeypatch.setenv("RPK_REGISTRY_HOSTS", process.registry_url.removeprefix("http://"))
        monkeypatch.setenv("RPK_BROKERS", process.bootstrap)
        monkeypatch.setenv("RPK_ADMIN_HOSTS", process.admin_url.removeprefix("http://"))
        yield process


def normalize(text: str, broker: BrokerProcess, cluster_id: str) -> str:
    """Replace the values that vary between runs with fixed ones."""
    text = text.replace(str(broker.data_directory), "/var/lib/redpanda/data").replace(
        cluster_id, "CLUSTER-ID"
    )
    text = re.sub(
        r"(?m)^(BROKER  DIR) +", r"\1                     ", text
    )  # its width was that of the real path
    text = re.sub(rf"\b{broker.kafka_port}\b", "9092", text)
    text = re.sub(rf"\b{broker.admin_port}\b", "9644", text)
    text = re.sub(r"no offset advanced in \d+ s", "no offset advanced in 0 s", text)
    text = re.sub(r'(?m)("seconds":|^seconds: )[0-9.]+(?=,"causes"|\ncauses:)', r"\g<1>0.0", text)
    return re.sub(r"\b[0-9a-f]{32}\b", "TOPIC-ID", text)


def records_and_a_group() -> None:
    """Produce ten records to orders/0 and consume three in a group. Uses subprocesses to keep librdkafka out
    of the test process.
    """
    produce = [RPK, "topic", "produce", "orders", "-p", "0", "-f", "%d %k %v\n", "-o", "", "-z", "none"]
    records = "".join(
        f"{int(time.time() * 1000) + number} k{number} value-{number}\n" for number in range(10)
    )
    subprocess.run(produce, input=records.encode(), check=True, timeout=30)
    consume = [RPK, "topic", "consume", "orders", "-g", "billing", "-n", "3", "-f", ""]
    subprocess.run(consume, check=True, timeout=30)


@pytest.mark.parametrize("part", ["cluster", "registry"])
def test_output_matches_golden_files(invoke, broker, golden, part, monkeypatch):
    import shlex

    # The conditions that this script causes depend on its speed.
    monkeypatch.setattr("rpk.cluster.health.command.query_conditions", lambda *_: ([], []))
    cluster_id = ""
    for name, lines in SCRIPT.items():
        if name.startswith("registry") is not (part == "registry"):
            continue
        if name == "topic_describe_storage":
            records_and_a_group()
        screen = []
        for line in lines:
            variants = [line[:-1] + f"--format {kind}" for kind in FORMATS] if line.endswith("*") else [line]
            for variant in variants:
                result = invoke(*shlex.split(variant))
                if not cluster_id:
                    cluster_id = json.loads(invoke("cluster", "info", "-c", "--format", "json").stdout)[
                        "cluster_name"
                    ]
                assert "Traceback" not in result.stderr
                assert result.status in (0, 1, 2, 5, 10, 11), (variant, result)
                if "--format json" in variant and result.stdout:
                    json.loads(result.stdout)  # a failure leaves valid JSON, or nothing
                stderr = "".join(f"! {each}\n" for each in result.stderr.splitlines())
                end = f"-> {result.status}\n" if result.status else ""
                screen.append(f"$ rpk {variant}\n{result.stdout}{stderr}{end}")
        golden(f"output/{name}.txt", normalize("\n".join(screen), broker, cluster_id))
