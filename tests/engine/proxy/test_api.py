"""The HTTP Proxy of a real broker: every endpoint and its errors."""

import http.client
import json
import re
import socket
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests
from kafka import KafkaAdminClient, KafkaConsumer, TopicPartition
from kafka.admin import NewTopic
from kafka.coordinator.assignors.roundrobin import RoundRobinPartitionAssignor

from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.http_proxy import BINARY, CONTROL, JSON, EventStream, Proxy
from tests.support.brokers.registry import ask
from tests.support.clients.kafka_python import group_consumer
from tests.support.waiting import WAIT_SECONDS_MAX, wait_until

pytestmark = pytest.mark.smoke


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    process = BrokerProcess(
        tmp_path_factory.mktemp("proxy"),
        proxy={"consumer_instance_timeout_ms": 600_000},
        proxy_client={"consumer_heartbeat_interval_ms": 100, "client_identifier": "by-http"},
        cluster={"http_allowed_hosts": ["shop.example.com"]},
        forkable=False,
    ).start()
    yield process
    process.kill()


@pytest.fixture(scope="module")
def proxy(broker):
    return Proxy(broker.proxy_url)


@pytest.fixture(scope="module")
def admin(broker):
    client = KafkaAdminClient(bootstrap_servers=broker.bootstrap)
    yield client
    client.close()


@pytest.fixture
def topic(admin):
    """Create a topic with two partitions and a unique name."""
    name = f"t{time.time_ns()}"
    admin.create_topics([NewTopic(name, 2, 1)])
    return name


def code(reply):
    """Return (status, error_code) of an error response."""
    status, body = reply
    assert set(body) == {"error_code", "message"}, body
    return status, body["error_code"]


def values(records):
    return [record["value"] for record in records]


def test_produce_and_read(proxy, topic, broker):
    assert proxy.produce(topic, {"key": "k", "value": {"a": [1.50]}, "partition": 1}) == [
        {"partition": 1, "offset": 0}
    ]
    assert proxy.produce(topic, {"value": "aGk=", "partition": 1}, {"partition": 1}, kind=BINARY) == [
        {"partition": 1, "offset": 1}
    ]
    path = f"/topics/{topic}/partitions/1/records?timeout=100&max_bytes=10000&offset="
    status, result = proxy.ask("GET", f"{path}0", accept=BINARY)
    assert (status, values(result)) == (
        200,
        ["eyJhIjogWzEuNV19", "aGk=", None],
    )
    assert code(proxy.ask("GET", f"{path}0", accept=JSON)) == (408, 40801)
    assert proxy.ask("GET", f"{path}3", accept=JSON) == (200, [])
    assert code(proxy.ask("GET", f"{path}9", accept=JSON)) == (400, 40002)
    assert code(proxy.ask("GET", f"{path}0")) == (406, 406)
    consumer = KafkaConsumer(bootstrap_servers=broker.bootstrap, auto_offset_reset="earliest")
    consumer.assign([TopicPartition(topic, 1)])
    (records,) = consumer.poll(10_000).values()
    assert (records[0].key, records[0].value) == (b'"k"', b'{"a": [1.5]}')
    consumer.close()
    # Unkeyed records of one request share a partition, which rotates between requests.
    result = [proxy.produce(topic, {"value": 1}, {"value": 2}) for _ in range(2)]
    assert sorted(entry["partition"] for (entry,) in result) == [0, 1]


def test_read_waits_for_new_records(proxy, topic):
    with ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(
            proxy.ask,
            "GET",
            f"/topics/{topic}/partitions/0/records?timeout=30000&max_bytes=100&offset=0",
            accept=JSON,
        )
        proxy.produce(topic, {"value": 5, "partition": 0})
        assert values(waiting.result()[1]) == [5]


def test_metadata_endpoints_list_and_describe_the_cluster(proxy, topic):
    assert proxy.ask("GET", "/brokers") == (200, {"brokers": [0]})
    status, topics = proxy.ask("GET", "/topics", accept=CONTROL)
    assert status == 200
    assert topic in topics
    assert not any(each.startswith("__") for each in topics)
    status, result = proxy.ask("GET", f"/topics/{topic}")
    assert (result["name"], len(result["partitions"])) == (topic, 2)
    first = {"partition": 0, "leader": 0, "replicas": [{"broker": 0, "leader": True, "in_sync": True}]}
    assert proxy.ask("GET", f"/topics/{topic}/partitions")[1][0] == first
    assert proxy.ask("GET", f"/topics/{topic}/partitions/0") == (200, first)
    proxy.produce(topic, {"partition": 0, "value": 1})
    ends = {"beginning_offset": 0, "end_offset": 1}
    assert proxy.ask("GET", f"/topics/{topic}/partitions/0/offsets") == (200, ends)
    assert proxy.ask("GET", "/status/ready")[0] == 200


def test_group_members_split_a_topics_partitions(proxy, topic, broker):
    for partition in (0, 1):
        proxy.produce(topic, *({"value": [partition, at], "partition": partition} for at in range(3)))
    first = proxy.consumer(f"g-{topic}", topic, name="a/b c", format="json")
    assert first == f"{broker.proxy_url}/consumers/g-{topic}/instances/a%2Fb%20c"
    again = proxy.ask("POST", f"/consumers/g-{topic}", {"name": "a/b c"})
    assert code(again) == (409, 40902)
    assert proxy.ask("GET", f"{first}/subscription") == (200, {"topics": [topic]})
    got = proxy.records(first, accept="*/*")
    assert sorted(values(got)) == [[0, 0], [0, 1], [0, 2], [1, 0], [1, 1], [1, 2]]
    assert proxy.records(first, 50) == []

    both_partitions = {"partitions": [{"topic": topic, "partition": each} for each in (0, 1)]}
    offsets = f"{first}/offsets"
    assert {each["offset"] for each in proxy.ask("GET", offsets, both_partitions)[1]["offsets"]} == {-1}
    assert proxy.ask("POST", offsets)[0] == 204
    assert {each["offset"] for each in proxy.ask("GET", offsets, both_partitions)[1]["offsets"]} == {3}
    single_offset = {"partitions": [{"topic": topic, "partition": 1, "offset": 2}]}
    assert proxy.ask("POST", offsets, single_offset)[0] == 204

    # A Kafka client joins: each member gets one partition, and the client resumes at the committed offset.
    consumer = group_consumer(
        topic,
        bootstrap_servers=broker.bootstrap,
        group_id=f"g-{topic}",
        auto_offset_reset="earliest",
        enable_auto_commit=False,
    )

    def shared():
        consumer.poll(100)
        proxy.records(first, 50)
        return len(consumer.assignment()) == 1

    wait_until(shared)
    ((_, partition),) = consumer.assignment()
    for at in (0, 1):
        proxy.produce(topic, {"value": f"for {at}", "partition": at})
    assert f"for {1 - partition}" in values(proxy.records(first, 10_000))
    consumer.close()
    assert proxy.ask("DELETE", first) == (204, "")
    assert code(proxy.ask("GET", f"{first}/records", accept=JSON)) == (404, 40403)
    # A later member starts at the group's committed offsets.
    later = proxy.consumer(f"g-{topic}", topic)
    got = proxy.records(later, 10_000)
    assert [1, 2] in values(got)
    assert [1, 1] not in values(got)
    proxy.ask("DELETE", later)


def test_joining_a_group_with_another_assignor_fails(proxy, topic, broker):
    consumer = group_consumer(
        topic,
        bootstrap_servers=broker.bootstrap,
        group_id=f"g-{topic}",
        partition_assignment_strategy=[RoundRobinPartitionAssignor],
    )
    wait_until(lambda: consumer.poll(100) or consumer.assignment())
    created = proxy.consumer(f"g-{topic}")
    for _ in range(2):
        status, response = proxy.ask("POST", f"{created}/subscription", {"topics": [topic]})
        assert (status, response["error_code"]) == (500, 50002)
        assert "INCONSISTENT_GROUP_PROTOCOL" in response["message"]
    assert code(proxy.ask("GET", f"{created}/records", accept=JSON)) == (500, 50002)
    consumer.close()
    assert proxy.ask("POST", f"{created}/subscription", {"topics": [topic]})[0] == 204
    proxy.ask("DELETE", created)


@pytest.mark.parametrize(("key", "stored"), [("partitions", 2), ("offsets", 3)])
def test_commit_offset_semantics_depend_on_the_body_form(proxy, topic, key, stored):
    consumer, topic_partition = proxy.consumer(f"g-{topic}"), {"topic": topic, "partition": 0}
    assert (
        proxy.ask("POST", f"{consumer}/offsets", {key: [{**topic_partition, "offset": 2, "metadata": "m"}]})[
            0
        ]
        == 204
    )
    result = proxy.ask("GET", f"{consumer}/offsets", {"partitions": [topic_partition]})[1]["offsets"]
    assert result == [{**topic_partition, "offset": stored, "metadata": "m"}]
    proxy.ask("DELETE", consumer)


def test_a_pattern_matches_whole_names_and_later_topics(admin, proxy, topic):
    proxy.produce(topic, {"value": "not a whole match"})
    consumer = proxy.consumer(f"g-{topic}")
    subscription = f"{consumer}/subscription"
    for bad in ("(", "(?!a)", 7, "\ud800"):
        assert code(proxy.ask("POST", subscription, {"topic_pattern": bad})) == (422, 422)
    assert code(proxy.ask("POST", subscription, {"topic_pattern": "a", "topics": ["a"]})) == (422, 422)
    assert proxy.ask("POST", subscription, {"topic_pattern": f"{topic[1:]}|{topic}-[0-9]|__.*"})[0] == 204
    assert proxy.records(consumer, 50) == []
    admin.create_topics([NewTopic(f"{topic}-1", 1, 1)])
    proxy.produce(f"{topic}-1", {"value": "later"})
    assert values(proxy.records(consumer, 30_000)) == ["later"]
    assert proxy.ask("GET", subscription) == (200, {"topics": [f"{topic}-1"]})
    proxy.ask("DELETE", subscription)
    assert code(proxy.ask("GET", f"{consumer}/records", accept=JSON)) == (400, 40002)
    proxy.ask("DELETE", consumer)


def test_seek_changes_consumer_positions(proxy, topic):
    proxy.produce(topic, *({"value": at, "partition": 0} for at in range(5)))
    consumer = proxy.consumer(f"g-{topic}", **{"auto.offset.reset": "latest", "auto.commit.enable": "true"})
    topic_partition = {"topic": topic, "partition": 0}
    assert code(proxy.ask("GET", f"{consumer}/records", accept=JSON)) == (400, 40002)
    assert proxy.ask("POST", f"{consumer}/assignments", {"partitions": [topic_partition]})[0] == 204
    assert proxy.ask("GET", f"{consumer}/assignments") == (200, {"partitions": [topic_partition]})
    assert proxy.records(consumer, 50) == []
    assert (
        proxy.ask("POST", f"{consumer}/positions", {"offsets": [{**topic_partition, "offset": 3}]})[0] == 204
    )
    assert values(proxy.records(consumer)) == [3, 4]
    assert proxy.records(consumer, 50) == []  # this poll commits the earlier records
    result = proxy.ask("GET", f"{consumer}/offsets", {"partitions": [topic_partition]})[1]["offsets"]
    assert result == [{**topic_partition, "offset": 5, "metadata": ""}]
    assert proxy.ask("POST", f"{consumer}/positions/beginning", {"partitions": [topic_partition]})[0] == 204
    assert values(proxy.records(consumer)) == [0, 1, 2, 3, 4]
    assert proxy.ask("POST", f"{consumer}/positions/end", {"partitions": [topic_partition]})[0] == 204
    assert proxy.records(consumer, 50) == []
    assert proxy.ask("DELETE", f"{consumer}/subscription")[0] == 204
    proxy.ask("DELETE", consumer)


@pytest.mark.parametrize(
    ("method", "path", "body", "kind", "status", "number"),
    [
        ("POST", "/topics/T", {"records": []}, JSON, 422, 422),
        ("POST", "/topics/T", {"records": [{"value": 1}], "value_schema_id": 1}, JSON, 422, 422),
        ("POST", "/topics/T", {"records": []}, "application/vnd.kafka.avro.v2+json", 415, 415),
        ("POST", "/topics/T", {"records": []}, "application/json", 415, 415),
        ("POST", "/topics/__consumer_offsets", {"records": [{"value": 1}]}, JSON, 403, 40301),
        ("GET", "/topics/none", None, CONTROL, 404, 40402),
        ("GET", "/topics/T/partitions/0/records?timeout=1&max_bytes=1", None, CONTROL, 406, 406),
        ("GET", "/topics/T/partitions/2", None, CONTROL, 404, 40402),
        ("GET", "/topics/T/partitions/x", None, CONTROL, 400, 40002),
        ("POST", "/consumers/g", {"name": "a", "x": "1"}, CONTROL, 422, 422),
        ("POST", "/consumers/g", {"format": "avro"}, CONTROL, 422, 422),
        ("POST", "/consumers/g", {"auto.offset.reset": "none"}, CONTROL, 422, 422),
        ("POST", "/consumers/g", {"name": "a"}, "application/json", 415, 415),
        ("POST", "/consumers/g/instances/I/subscription", {"topics": ["\ud800"]}, CONTROL, 422, 422),
        ("POST", "/consumers/g/instances/I/subscription", {"topics": []}, CONTROL, 422, 422),
        ("POST", "/consumers/g/instances/I/offsets", {"partitions": [{"partition": 1}]}, CONTROL, 422, 422),
        ("GET", "/consumers/g/instances/I/offsets", {"partitions": [{"topic": "a b", "partition": 1}]}, CONTROL, 422, 422),
        ("POST", "/consumers/g/instances/I/positions", {"partitions": [{"topic": "a", "partition": 1, "offset": -1}]}, CONTROL, 400, 40002),
        ("DELETE", "/consumers/g/instances/none", None, CONTROL, 404, 40403),
        ("GET", "/consumers/g/instances/none/records", None, CONTROL, 404, 40403),
        ("GET", "/topics/%FF", None, CONTROL, 400, 40002),
        ("GET", "/topics/a%00b", None, CONTROL, 400, 40002),
        ("GET", "/nothing", None, CONTROL, 404, 404),
        ("PUT", "/topics", None, CONTROL, 405, 405),
    ],
)  # fmt: skip
def test_invalid_requests_get_their_error_codes(proxy, topic, method, path, body, kind, status, number):
    if "/I" in path:
        proxy.ask("POST", f"/consumers/{topic}", {"name": "one"})
        path = path.replace("/g/instances/I", f"/{topic}/instances/one")
    response = proxy.ask(method, path.replace("/T", f"/{topic}"), body, kind=kind)
    assert code(response) == (status, number)


def test_record_media_type_is_accepted_for_control_requests(proxy, topic):
    """Examples send a record media type for bodies that contain no records."""
    status, created = proxy.ask("POST", f"/consumers/g-{topic}", {"format": "json"}, kind=JSON)
    assert status == 200
    base = created["base_uri"]
    assert proxy.ask("POST", f"{base}/subscription", {"topics": [topic]}, kind=JSON)[0] == 204
    assert proxy.ask("DELETE", base, kind=JSON)[0] == 204


def test_subscription_with_too_many_topics_is_rejected(proxy, topic):
    base = proxy.consumer(f"g-{topic}")
    response = proxy.ask("POST", f"{base}/subscription", {"topics": [f"t{at}" for at in range(1001)]})
    assert code(response) == (422, 422)
    proxy.ask("DELETE", base)


def test_oversized_body_is_rejected(proxy, topic):
    assert code(proxy.ask("POST", f"/topics/{topic}", bytes((8 << 20) + 1), kind=JSON)) == (413, 413)


def test_missing_topic_is_auto_created_unless_its_name_is_invalid(proxy):
    (refused,) = proxy.produce("no:topic", {"value": 1})
    assert refused == {
        "partition": 0,
        "error_code": 3,
        "error": "UNKNOWN_TOPIC_OR_PARTITION: topic no:topic does not exist",
        "offset": -1,
    }
    name = f"new{time.time_ns()}"  # the cluster creates topics by itself
    assert proxy.produce(name, {"value": 1}) == [{"partition": 0, "offset": 0}]
    consumer = proxy.consumer("g-none", "none")
    assert proxy.records(consumer, 50) == []
    proxy.ask("DELETE", consumer)


def test_consumer_reads_topics_created_after_it_subscribed(proxy, admin):
    name = f"later{time.time_ns()}"
    consumer = proxy.consumer(f"g-{name}", name)
    admin.create_topics([NewTopic(name, 1, 1)])
    proxy.produce(name, {"value": 1})
    result = []
    wait_until(lambda: result.extend(proxy.records(consumer, 500)) or result)
    assert values(result) == [1]
    proxy.ask("DELETE", consumer)


def test_errors_name_the_invalid_parameter(proxy, topic):
    path = f"/topics/{topic}/partitions/0/records"
    for query, missing in (("timeout=1&max_bytes=1", "offset"), ("offset=0&max_bytes=1", "timeout")):
        status, response = proxy.ask("GET", f"{path}?{query}", accept=JSON)
        assert (status, response["error_code"]) == (400, 40002)
        assert missing in response["message"]


# ---- streams


def test_stream_resumes_from_the_last_event_id(broker, proxy, topic):
    for partition in (0, 1):
        proxy.produce(topic, *({"value": [partition, at], "partition": partition} for at in range(3)))
    path = f"/topics/{topic}/stream?offset=beginning"
    first = EventStream(broker.proxy_url, path)
    assert first.answer.headers["content-type"] == "text/event-stream"
    events = iter(first)
    got = [next(events) for _ in range(2)]
    first.close()
    second = EventStream(broker.proxy_url, path, **{"Last-Event-ID": got[-1][0]})
    events = iter(second)
    got += [next(events) for _ in range(4)]
    assert sorted((data["partition"], data["offset"]) for _, data in got) == [
        (partition, offset) for partition in (0, 1) for offset in range(3)
    ]
    proxy.produce(topic, {"key": "k", "value": "now", "partition": 0})
    data = next(events)[1]
    assert data.pop("timestamp") > 1_600_000_000_000
    expected = {"topic": topic, "partition": 0, "offset": 3, "key": '"k"', "value": '"now"', "headers": []}
    assert data == expected
    second.close()


def test_stream_starts_at_the_requested_position(broker, proxy, topic):
    proxy.produce(topic, {"value": 0, "partition": 0})
    now_ms = time.time_ns() // 1_000_000 + 1
    wait_until(lambda: time.time_ns() // 1_000_000 >= now_ms)
    proxy.produce(topic, {"value": 1, "partition": 0})
    proxy.produce(topic, {"value": 2, "partition": 1})
    for query, expected in (
        ("partition=0&offset=1", "1"),
        (f"partition=0&timestamp={now_ms}", "1"),
        ("partition=1&offset=beginning", "2"),
    ):
        stream = EventStream(broker.proxy_url, f"/topics/{topic}/stream?{query}")
        assert next(iter(stream))[1]["value"] == expected
        stream.close()
    for query in ("offset=1", "offset=x", "partition=2", "format=avro", "from=0", "last_event_id=x"):
        assert code(proxy.ask("GET", f"/topics/{topic}/stream?{query}")) == (400, 40002)
    assert code(proxy.ask("GET", "/topics/none/stream")) == (404, 40402)


def test_new_partitions_end_a_whole_topic_stream(broker, proxy, admin, topic):
    stream = EventStream(broker.proxy_url, f"/topics/{topic}/stream")
    admin.create_partitions({topic: 3})
    assert list(stream) == []
    stream.close()


def test_stream_count_is_limited_and_closed_streams_free_their_slots(broker, topic):
    from engine.proxy.streams import STREAMS_MAX

    def open_one():
        return EventStream(broker.proxy_url, f"/topics/{topic}/stream")

    streams = [open_one() for _ in range(STREAMS_MAX * 3 // 4)]  # the rest is for other clients
    assert {stream.answer.status for stream in streams} == {200}
    refused = open_one()
    assert refused.answer.status == 429
    for stream in (refused, *streams):
        stream.close()

    def has_capacity():
        stream = open_one()
        stream.close()
        return stream.answer.status == 200

    wait_until(has_capacity)


def test_cross_origin_requests_require_an_allowed_host(broker, topic):
    def reply(origin, method="GET", **headers):
        request = urllib.request.Request(
            f"{broker.proxy_url}/topics", method=method, headers={"Origin": origin, **headers}
        )
        try:
            with urllib.request.urlopen(request, timeout=WAIT_SECONDS_MAX) as result:
                return result.status, result.headers
        except urllib.error.HTTPError as error:
            with error:
                return error.code, error.headers

    status, headers = reply("https://shop.example.com")
    assert (status, headers["access-control-allow-origin"]) == (200, "https://shop.example.com")
    status, headers = reply(
        "https://shop.example.com", "OPTIONS", **{"Access-Control-Request-Method": "POST"}
    )
    assert status == 204
    assert "Last-Event-ID" in headers["access-control-allow-headers"]
    for origin in ("https://other.example.com", "null"):
        status, headers = reply(origin)
        assert status == 403
        assert "access-control-allow-origin" not in headers


# ---- client disconnects and metrics


def test_client_disconnect_releases_the_consumer(broker, proxy, topic):
    consumer = proxy.consumer(f"g-{topic}", topic)
    with pytest.raises(requests.ReadTimeout):
        requests.get(f"{consumer}/records?timeout=30000", headers={"Accept": JSON}, timeout=(60, 0.3))
    proxy.produce(topic, {"value": 1, "partition": 0})
    assert values(proxy.records(consumer, 5_000)) == [1]
    proxy.ask("DELETE", consumer)


def test_records_of_an_undelivered_response_are_returned_again(broker, proxy, topic):
    """This also holds with auto.commit.enable, where the next poll commits the delivered records."""
    for _ in range(8):  # more than the socket buffers hold for a client that does not read
        proxy.produce(topic, {"value": "A" * 1_000_000, "partition": 0}, kind=BINARY)
    consumer = proxy.consumer(f"g-{topic}", topic, **{"auto.commit.enable": "true"})
    path = f"{consumer.removeprefix(broker.proxy_url)}/records?max_bytes=8000000&timeout=60000"
    client = socket.create_connection((broker.address, broker.proxy_port))
    client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    client.sendall(f"GET {path} HTTP/1.1\r\nHost: localhost\r\nAccept: {BINARY}\r\n\r\n".encode())
    head = b""
    while b"\r\n\r\n" not in head:
        head += client.recv(100)
    assert b"content-length: 8" in head, head  # all records, which exceed the socket buffers
    client.close()
    result = []
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    while len(result) < 8 and time.monotonic() < deadline:
        result += [each["offset"] for each in proxy.records(consumer, accept=BINARY)]
    assert result == list(range(8))
    proxy.ask("DELETE", consumer)


def in_flight(broker, pool, *call, **options):
    """Submit a call to the proxy, and return its future once the proxy is serving it."""

    def is_idle():
        metrics = requests.get(f"{broker.admin_url}/public_metrics", timeout=WAIT_SECONDS_MAX).text
        return not float(
            re.search(r"(?m)^redpanda_rest_proxy_inflight_requests_usage_ratio.* (.+)", metrics)[1]
        )

    wait_until(is_idle)
    future = pool.submit(*call, **options)
    wait_until(lambda: not is_idle())
    return future


def test_concurrent_polls_of_one_consumer_respect_their_timeouts(broker, proxy, topic):
    consumer = proxy.consumer(f"g-{topic}", topic)
    with ThreadPoolExecutor(1) as pool:
        first = in_flight(broker, pool, proxy.records, consumer, 30_000)
        assert proxy.records(consumer, 1) == []
        assert not first.done()
        proxy.produce(topic, {"value": 1})
        assert values(first.result()) == [1]
    proxy.ask("DELETE", consumer)


def test_deleting_a_consumer_ends_its_poll_in_flight(broker, proxy, topic):
    consumer = proxy.consumer(f"g-{topic}", topic)
    with ThreadPoolExecutor(1) as pool:
        reading = in_flight(broker, pool, proxy.ask, "GET", f"{consumer}/records?timeout=30000", accept=JSON)
        assert proxy.ask("DELETE", consumer)[0] == 204
        assert code(reading.result()) == (404, 40403)


def test_body_larger_than_the_batch_limit_is_split(proxy, topic):
    records = [{"value": "x" * 1000, "partition": 0}] * 3000
    assert proxy.produce(topic, *records) == [{"partition": 0, "offset": 0}]
    assert proxy.ask("GET", f"/topics/{topic}/partitions/0/offsets")[1]["end_offset"] == 3000
    (refused,) = proxy.produce(topic, *records[:2], {"value": "x" * 2_000_000, "partition": 0})
    assert refused["error_code"] == 10
    assert "the first 2 of 3 records were written, starting at offset 3000" in refused["error"]


def test_declared_but_unsent_body_bytes_are_not_charged(broker, proxy, topic):
    head = f"POST /topics/{topic} HTTP/1.1\r\nHost: localhost\r\nContent-Type: {JSON}\r\nContent-Length: 8000000\r\n\r\n{{"
    clients = [socket.create_connection((broker.address, broker.proxy_port)) for _ in range(12)]
    for client in clients:
        client.sendall(head.encode())
    proxy.produce(topic, {"value": 1})
    for client in clients:
        client.close()


def test_too_many_headers_are_refused(broker):
    with socket.create_connection((broker.address, broker.proxy_port), timeout=60) as client:
        client.sendall(b"GET /topics HTTP/1.1\r\nHost: localhost\r\nCookie: " + b"a" * 66_000)
        assert client.recv(100).startswith(b"HTTP/1.1 431 ")


def test_base_uri_follows_a_tls_terminating_load_balancer(broker, topic):
    headers = {"Content-Type": CONTROL, "X-Forwarded-Proto": "https"}
    created = ask(broker.proxy_url, "POST", f"/consumers/g-{topic}", {}, headers=headers)[1]
    assert created["base_uri"].startswith("https://127.0.0.1:")


def test_requests_appear_in_the_public_metrics(broker, proxy):
    proxy.ask("GET", "/nothing")
    with urllib.request.urlopen(f"{broker.admin_url}/public_metrics", timeout=WAIT_SECONDS_MAX) as response:
        text = response.read().decode()
    assert "redpanda_rest_proxy_request_latency_seconds_count " in text
    assert 'redpanda_rest_proxy_request_errors_total{redpanda_status="4xx"}' in text


def test_proxy_group_is_an_ordinary_consumer_group(admin, proxy, topic):
    consumer = proxy.consumer(f"g-{topic}", topic)
    described = json.dumps(admin.describe_groups([f"g-{topic}"]), default=str)
    assert "by-http" in described
    assert "range" in described
    proxy.ask("DELETE", consumer)


def memory_ratio(broker):
    with urllib.request.urlopen(f"{broker.admin_url}/public_metrics", timeout=60) as response:
        for line in response.read().decode().splitlines():
            if line.startswith("redpanda_rest_proxy_inflight_requests_memory_usage_ratio"):
                return float(line.rpartition(" ")[2])
    raise AssertionError("the metric is not there")


def test_clients_that_do_not_read_cannot_exhaust_the_budget(broker, proxy, topic):
    """Clients request large responses and do not read them. Others are still served, and the memory is freed
    afterwards.
    """
    for _ in range(8):
        proxy.produce(topic, {"value": "A" * 1_000_000, "partition": 0}, kind=BINARY)
    path = f"/topics/{topic}/partitions/0/records?offset=0&timeout=1000&max_bytes=8000000"
    before = broker.rss_bytes()
    clients = []

    def one_more():
        client = socket.create_connection((broker.address, broker.proxy_port))
        client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        client.sendall(f"GET {path} HTTP/1.1\r\nHost: localhost\r\nAccept: {BINARY}\r\n\r\n".encode())
        clients.append(client)

    for _ in range(40):
        one_more()
    # At first they get small responses that fit in the socket buffers, so their address's share may not be full yet.
    wait_until(lambda: one_more() or proxy.ask("GET", path, accept=BINARY)[0] == 429)
    assert broker.rss_bytes() - before < 400 << 20
    other = http.client.HTTPConnection(
        broker.address, broker.proxy_port, timeout=60, source_address=("127.0.0.2", 0)
    )
    other.request("GET", path, headers={"Accept": BINARY})
    # A client without a share gets at most one record. A read of evicted pages returns three, not all eight.
    assert [each["offset"] for each in json.load(other.getresponse())][:3] == [0, 1, 2]
    other.close()
    for client in clients:
        client.close()
    wait_until(lambda: memory_ratio(broker) == 0)
    status, records = proxy.ask("GET", path, accept=BINARY)
    assert status == 200
    assert [each["offset"] for each in records][:3] == [0, 1, 2]


@pytest.mark.parametrize("is_subscribed", [True, False])
def test_a_consumer_reads_a_recreated_topic_from_its_start(proxy, admin, topic, is_subscribed):
    consumer = proxy.consumer(f"readers-{topic}", *([topic] if is_subscribed else []))
    if not is_subscribed:
        partitions = {"partitions": [{"topic": topic, "partition": 0}]}
        assert proxy.ask("POST", f"{consumer}/assignments", partitions)[0] == 204
    proxy.produce(topic, {"value": "old", "partition": 0})
    assert values(proxy.records(consumer, 30_000)) == ["old"]
    admin.delete_topics([topic])
    admin.create_topics([NewTopic(topic, 2, 1)])
    proxy.produce(topic, {"value": "first", "partition": 0}, {"value": "second", "partition": 0})
    assert values(proxy.records(consumer, 30_000)) == ["first", "second"]
