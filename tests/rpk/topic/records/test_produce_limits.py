"""`rpk topic produce` names the rejected record and the limit, and a dry run rejects the same input."""

import json
import random
import time

import pytest
import requests

from tests.support.brokers.broker import BrokerProcess
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

NOISE = random.Random(1).randbytes(20_000).hex().encode()
SMALL = ["max.message.bytes=5000"]
LINES = b"\n".join(NOISE[at : at + 400] for at in range(0, len(NOISE), 400))


@pytest.mark.parametrize(
    ("configs", "arguments", "data", "number", "reason"),
    [
        ([], ["--max-message-bytes", "1000"], b"x" * 964 + b"\n" + b"x" * 965, 2, "limit of 1000 bytes"),
        ([], ["--max-message-bytes", "1000", "-H", "abc:de"], b"x" * 957 + b"\n" + b"x" * 958, 2, "takes 1001"),
        (SMALL, [], b"a\n" + NOISE + b"\nc\n", 2, "max.message.bytes is 5000"),
        (SMALL, [], LINES, 1, "--max-message-bytes 5000"),
        (["cleanup.policy=compact"], ["-f", "json"], b'{"key":"k"}{"value":"v"}', 2, "has no key"),
        (["message.timestamp.after.max.ms=60000", "retention.ms=-1"], ["-f", r"%d %v\n"], b"1 a\n9000000000000 b\n", 2, "is 60000"),
        ([], ["-f", r"%p %v\n"], b"0 a\n7 b\n", 2, "partition"),
        ([], ["-f", "json"], b'{}{"headers":[{"key":"a\\u0000"}]}', 2, "null character"),
    ],
    ids=["client", "headers", "topic", "batch", "key", "timestamp", "partition", "header name"],
)  # fmt: skip
def test_dry_run_and_real_run_reject_the_same_record(rpk, configs, arguments, data, number, reason):
    topic = f"limits-{random.SystemRandom().getrandbits(48):x}"
    rpk("create", topic, "-p", "1", *(word for config in configs for word in ("-c", config)))
    for mode in (["--dry-run"], ["-o", ""]):
        process = rpk.start("produce", topic, *arguments, *mode)
        stderr = process.communicate(data, timeout=60)[1].decode()
        assert process.returncode != 0
        assert f"record {number} " in stderr
        assert reason in stderr
        assert "cause: records read" not in stderr


def test_dry_run_accepts_a_record_that_fits_once_compressed(rpk):
    rpk("create", "limits-compressed", "-c", SMALL[0])
    for mode in (["--dry-run"], []):
        rpk.produce("limits-compressed", b"x" * 20_000, *mode)


def test_records_after_an_unsendable_one_are_not_counted_as_acknowledged(rpk, new_topic):
    data = json.dumps({"topic": new_topic()}) + "{}{}"
    _, stderr = rpk("produce", "-f", "json", "-o", "", stdin=data.encode(), status=1)
    assert "records read 1, acked 1, failed 0" in stderr


def test_timeout_bounds_delivery_and_the_error_names_the_dead_broker(rpk, tmp_path):
    broker = BrokerProcess(tmp_path).start()
    try:
        own = type(rpk)(broker.bootstrap, tmp_path, rpk.forked_program)
        own("create", "orders")
        process = own.start("produce", "orders", "--timeout", "4s")
        process.stdin.write(b"a\n")
        process.stdin.flush()
        assert process.stdout.readline().startswith(b"Produced")
    finally:
        broker.kill()
    stderr = process.communicate(b"b\n", timeout=60)[1].decode()
    assert process.returncode == 1
    assert "record 2 was not produced to orders: MSG_TIMED_OUT: no acknowledgement within 4s" in stderr
    assert broker.bootstrap in stderr


def test_rejection_in_a_bulk_load_names_the_range_of_records(rpk):
    rpk("create", "limits-bulk", "-c", "cleanup.policy=compact")
    _, stderr = rpk.produce("limits-bulk", b"v\n" * 2000, "-o", "", status=1)
    assert "at least one of records 1 to 2000 was not produced" in stderr
    assert "records read 2000, acked 0, failed 2000" in stderr


@pytest.mark.parametrize(
    ("config", "status"),
    [
        ("retention.ms=3600000", 1),
        ("retention.ms=86400000", 0),
        ("retention.ms=-1", 0),
        ("cleanup.policy=compact", 0),
        ("message.timestamp.type=LogAppendTime", 0),
    ],
)
def test_records_that_retention_would_delete_are_refused(rpk, new_topic, config, status):
    topic, now_ms = new_topic(), int(time.time() * 1000)
    rpk("alter-config", topic, "--set", "retention.ms=3600000")
    rpk("alter-config", topic, "--set", config)
    data = "".join(f"{now_ms - minutes * 60_000} k v\n" for minutes in (0, 10, 120, 180)).encode()
    for mode in (["--dry-run"], []):
        _, stderr = rpk.produce(topic, data, "-f", r"%d %k %v\n", *mode, status=status)
        assert ("would delete record 3 " in stderr, "warning" in stderr) == (bool(status), False)
    assert len(rpk.items(topic)) == (0 if status else 4)


@pytest.mark.parametrize(
    ("format", "line", "encoding"),
    [
        ("json", '{"value": "v", "timestamp": %d}\n', "utf-8"),
        ("json", '{"value": "v", "timestamp": %d}\n', "utf-16"),
        ("kcat", '{"payload":"v","ts":%d}\n', "utf-8"),
        (r"%d %v\n", "%d v\n", "utf-8"),
    ],
)
def test_a_file_with_an_expired_record_at_its_end_is_refused_whole(
    rpk, new_topic, tmp_path, format, line, encoding
):
    topic, now_ms, path = new_topic(), int(time.time() * 1000), tmp_path / "backup"
    path.write_text(line % now_ms * 10_000 + line % (now_ms - 7_200_000), encoding=encoding)
    for retention, status, count in (("1h", 1, 0), ("3h", 0, 10_001)):
        rpk("alter-config", topic, "--set", f"retention.ms={retention}")
        with (
            path.open() as stdin,
            rpk.start("produce", topic, "-f", format, "-o", "", stdin=stdin) as process,
        ):
            stderr = process.communicate(timeout=60)[1]
        assert (process.returncode, b"would delete record 10001 " in stderr) == (status, bool(status))
        assert len(rpk.consume(topic, "-f", r"\n")) == count


def test_largest_record_of_a_default_topic_is_accepted_among_others(rpk, new_topic):
    framing_bytes = 72
    topic, data = new_topic(), b"\n".join([LINES, b"x" * ((1 << 20) - framing_bytes), LINES, b""])
    for mode in (["--dry-run"], ["-o", ""]):
        rpk.produce(topic, data, "-z", "none", *mode)
    assert rpk.consume(topic, "-f", "value") == data


def test_timeout_names_a_full_disk(rpk, tmp_path):
    with BrokerProcess(tmp_path) as broker:
        own = type(rpk)(broker.bootstrap, tmp_path, rpk.forked_program)
        own.environment["RPK_ADMIN_HOSTS"] = broker.admin_url
        own("create", "orders")
        change = {"upsert": {"storage_min_free_bytes": 1 << 50}, "remove": []}
        requests.put(f"{broker.admin_url}/v1/cluster_config", json=change, timeout=30).raise_for_status()
        health = f"{broker.admin_url}/v1/cluster/health_overview"
        wait_until(lambda: requests.get(health, timeout=30).json()["high_disk_usage_nodes"], "a full disk")
        _, stderr = own.produce("orders", b"v\n", "--delivery-timeout", "2s", status=1)
    assert "within 2s; the disk of broker" in stderr
