"""Clients of a cluster that an `Administrator` has deployed."""

import json
import subprocess
import sys
from contextlib import contextmanager

import yaml

PRODUCER = """
import json, sys, threading
from confluent_kafka import Producer
producer = Producer({"bootstrap.servers": sys.argv[1], "security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-256",
                     "log_level": 2, "enable.idempotence": True, "sasl.username": sys.argv[2], "sasl.password": sys.argv[3], "ssl.ca.location": sys.argv[4]})
end, acked, failed, sent = threading.Event(), [], [], 0
threading.Thread(target=lambda: (sys.stdin.read(), end.set()), daemon=True).start()
def done(error, message):
    (failed if error else acked).append(str(error) if error else int(message.value()))
while not end.wait(0.01):
    producer.produce("load", str(sent), on_delivery=done)
    sent += 1
    producer.poll(0)
producer.flush(60)
print(json.dumps({"sent": sent, "acked": len(set(acked)), "failed": failed}))
"""


def credentials(admin):
    """Return the brokers, user, password and CA file of the administrator's profile."""
    (profile,) = yaml.safe_load((admin.home / ".config/rpk/rpk.yaml").read_text())["profiles"]
    access = profile["kafka_api"]
    return [",".join(access["brokers"]), access["sasl"]["user"], access["sasl"]["password"], access["tls"]["ca_file"]]  # fmt: skip


def wait_healthy(admin, brokers):
    """Check the overview that ended the wait: by a second request, the balancer may have begun to move replicas."""
    wait = ("--exit-when-healthy", "--expect-brokers", str(brokers), "--timeout", "2m")
    overview = json.loads(admin.rpk("cluster", "health", *wait, "--format", "json").stdout.splitlines()[-1])
    assert (overview["is_healthy"], len(overview["all_nodes"])) == (True, brokers)


@contextmanager
def producing(lan, admin):
    """Produce with librdkafka meanwhile, and check that every record was acknowledged and stored once."""
    admin.rpk("topic", "create", "load", "-p", "6", "-r", "3")
    line = [*lan.prefix, sys.executable, "-c", PRODUCER, *credentials(admin)]
    load = subprocess.Popen(line, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    try:
        yield
    finally:
        output = load.communicate(timeout=120)[0]
    counts = json.loads(output)
    assert counts["failed"] == []
    assert counts["acked"] == counts["sent"] > 1000
    read = admin.rpk("topic", "consume", "load", "-o", ":end", "-f", "%v\n").stdout.split()
    assert sorted(map(int, read)) == list(range(counts["sent"]))
