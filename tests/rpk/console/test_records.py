"""Reading, searching, exporting and resending records, on a real broker."""

import base64
import csv
import io
import json
from contextlib import closing

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient
from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

from rpk.client.kafka.client import KafkaClient
from rpk.client.records.consumer import library_starts
from rpk.config.run import Run
from rpk.console.api import records as records_api
from rpk.console.api.records import ExportParams, SearchParams, TailParams, export, search, tail
from rpk.console.call import Call
from rpk.console.records import search as search_module
from rpk.console.records.reader import Reader
from rpk.out.errors import RpkError
from tests.support.brokers.console import Refused, user_environment
from tests.support.brokers.delaying_relay import FETCH, DelayingRelay
from tests.support.data.sample_records import create_topic, produce

pytestmark = pytest.mark.integration

START_MS = 1_700_000_000_000


def values(page):
    return [record["value"]["text"] for record in page["records"]]


def consume(broker, topic, count):
    with closing(Consumer({"bootstrap.servers": broker.bootstrap, "group.id": "check"})) as consumer:
        consumer.assign([TopicPartition(topic, 0, 0)])
        return [(each.key(), each.value(), each.headers()) for each in consumer.consume(count, 60)]


@pytest.fixture(scope="module")
def numbers(broker):
    """A topic with the values 0 to 2999, a millisecond apart, in three of its four partitions."""
    topic = create_topic(broker.bootstrap, "numbers", 4, retention_ms="-1")
    produce(
        broker.bootstrap,
        topic,
        [{"value": str(at), "partition": at % 3, "timestamp": START_MS + at} for at in range(3000)],
    )
    return topic


@pytest.mark.parametrize(
    ("start", "expected"),
    [
        ({}, [2999, 2998, 2997, 2996]),
        ({"oldest": True}, [0, 1, 2, 3]),
        ({"offset": "10", "partition": 1}, [31, 34, 37, 40]),
        ({"time": str(START_MS + 2998)}, [2998, 2999]),
        ({"time": "0"}, [0, 1, 2, 3]),
        ({"time": "946684800000"}, [0, 1, 2, 3]),
        ({"time": "5097600000"}, [0, 1, 2, 3]),
        ({"until": str(START_MS + 100)}, [99, 98, 97, 96]),
        ({"until": str(START_MS + 2999)}, [2998, 2997, 2996, 2995]),
        ({"time": str(START_MS + 7), "until": str(START_MS + 9)}, [7, 8]),
        ({"until": "0"}, []),
        ({"offset": "5000"}, []),
        ({"partition": 3}, []),
    ],
    ids=str,
)
def test_page_starts_at_the_requested_position(console, numbers, start, expected):
    assert values(console.search(topic=numbers, limit=4, **start)) == list(map(str, expected))


def test_a_search_continues_through_the_whole_topic(console, numbers):
    hits, cursor, read = [], None, 0
    while cursor != {}:
        page = console.search(topic=numbers, text="77$", regex=True, limit=12, cursor=cursor)
        hits, cursor, read = hits + values(page), page["cursor"], read + page["read"]
    assert read == 3000
    assert hits == [str(at) for at in range(2977, 0, -100)]
    nothing = console.search(topic=numbers, text="absent")
    assert (nothing["records"], nothing["read"], nothing["offsets_left"]) == ([], 3000, "0")


def test_an_end_time_before_the_start_time_is_rejected(console, numbers):
    with pytest.raises(Refused, match="not after the start time"):
        console.search(topic=numbers, time="9", until="8")


def test_records_of_aborted_and_open_transactions_are_marked(call, console, broker):
    topic = create_topic(broker.bootstrap, "transactional")
    # The large records put the others in separate fetches.
    produce(broker.bootstrap, topic, [b"aborted", *[b"x" * 700_000] * 3, b"aborted"], transaction="abort")
    produce(broker.bootstrap, topic, [b"committed"], transaction="commit")
    producer = Producer({"bootstrap.servers": broker.bootstrap, "transactional.id": "unfinished"})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce(topic, b"open")
    assert producer.flush(60) == 0
    produce(broker.bootstrap, topic, [b"plain"])

    def marks(rows):
        return [
            (each["value"]["text"], [name for name in ("aborted", "open") if each.get(name)]) for each in rows
        ]

    filters = {"topic": topic, "text": "^[^x]", "regex": True, "uncommitted": True}
    rows = console.search(oldest=True, **filters)["records"]
    expected = [*[("aborted", ["aborted"])] * 2, ("committed", []), ("open", ["open"]), ("plain", [])]
    assert marks(rows) == expected
    assert (
        marks(console.query("record", topic=topic, partition=0, offset=each["offset"]) for each in rows)
        == expected
    )
    with closing(console.events("records.tail", cursor={0: "0"}, **filters)) as events:
        tailed = []
        while len(tailed) < len(expected):
            tailed += reversed(next(events)["records"])
    assert marks(tailed) == expected
    places = [(0, int(each["offset"])) for each in rows]
    with Reader(call.run, topic) as reader:
        assert reader.uncommitted(places) == {places[0], places[1], places[3]}

    committed = {**filters, "uncommitted": False}
    page = console.search(**committed)
    assert values(page) == ["committed"]
    assert f"open in {topic}/0 since offset {places[3][1]}" in page["withheld"]
    with closing(console.events("records.export", format="jsonl", **committed)) as events:
        parts = [next(events)]
        while not parts[-1]["blocker"]:
            parts.append(next(events))
        assert "unfinished" in parts[-1]["blocker"]
        producer.abort_transaction(60)
        text = "".join(each["text"] for each in [*parts, *events])
    assert [json.loads(line)["value"] for line in text.splitlines()] == ["committed", "plain"]


def test_no_event_of_a_search_has_an_unmarked_aborted_record(call, broker, monkeypatch):
    monkeypatch.setattr(records_api, "REPORT_S", 0)
    topic = create_topic(broker.bootstrap, "marked-at-once")
    produce(broker.bootstrap, topic, [b"other"] * 500)
    produce(broker.bootstrap, topic, [b"needle"], transaction="abort")
    events = search(call, SearchParams(topic, text="needle", uncommitted=True))
    marks = [each.get("aborted") for event in events if event for each in event["records"]]
    assert len(marks) > 1
    assert all(marks)


@pytest.mark.parametrize(
    ("change", "problem"), [("trim", "deleted before they were read"), ("recreate", "created again")]
)
def test_an_export_fails_if_its_records_disappear_midway(call, console, broker, change, problem):
    topic = create_topic(broker.bootstrap, f"vanishing-{change}")
    records = [b"x" * 100_000] * 150
    produce(broker.bootstrap, topic, records)
    with closing(export(call, ExportParams(topic=topic, format="jsonl"))) as events:
        assert 0 < next(each for each in events if each["records"])["percent"] < 50
        if change == "trim":
            console.change("topic.empty", topic=topic)
        else:
            console.change("topic.delete", topic=topic)
            produce(broker.bootstrap, create_topic(broker.bootstrap, topic), records)
        with pytest.raises(RpkError, match=problem):
            list(events)


def test_requests_for_the_records_of_a_recreated_topic_are_refused(console, broker):
    topic = create_topic(broker.bootstrap, "replaced")
    produce(broker.bootstrap, topic, [b"old"] * 2)
    page = console.search(topic=topic, limit=1)
    shown = {"topic": topic, "topic_id": page["topic_id"]}
    plan = console.plan("records.resend", **shown, to=topic, places=[[0, "0"]])
    console.change("topic.delete", topic=topic)
    produce(broker.bootstrap, create_topic(broker.bootstrap, topic), [b"new"] * 2)
    for request in (
        lambda: console.search(**shown, cursor=page["cursor"]),
        lambda: console.query("record", **shown, partition=0, offset="0"),
        lambda: console.plan(
            "record.produce", topic=topic, original={**shown, "partition": 0, "offset": "0"}
        ),
        lambda: console.call("apply", plan=plan["id"]),
    ):
        with pytest.raises(Refused, match="TOPIC_RECREATED"):
            request()


@pytest.fixture
def window_sizes(monkeypatch):
    """The number of offsets of each read of a `Reader`."""
    sizes, read = [], Reader.read

    def counting(reader, ranges):
        sizes.append(sum(map(len, ranges.values())))
        return read(reader, ranges)

    monkeypatch.setattr(Reader, "read", counting)
    return sizes


def test_windows_grow_on_a_distant_cluster(broker, numbers, tmp_path, window_sizes):
    with DelayingRelay(broker.bootstrap, 0.15) as relay:
        call = Call(Run(environment=user_environment(tmp_path, relay.bootstrap)), ())
        *_, last = search(call, SearchParams(numbers, text="absent"))
        assert relay.requests[FETCH] >= len(window_sizes)
    assert (last["read"], last["cursor"], len(window_sizes)) == (3000, {}, 2)


def test_a_window_that_grew_over_a_gap_is_abandoned_without_losing_records(
    call, broker, window_sizes, monkeypatch
):
    monkeypatch.setattr(search_module, "WINDOW_BYTES", 10_000)
    topic = create_topic(broker.bootstrap, "uneven")
    produce(broker.bootstrap, topic, [*[b"."] * 100, *[b"x" * 100] * 900, b"needle"])
    *_, last = search(call, SearchParams(topic, text="needle", oldest=True))
    assert (values(last), last["read"]) == (["needle"], 1001)
    assert window_sizes[:2] == [50, 951]
    assert window_sizes[2] < 100


def test_a_search_requests_metadata_only_at_its_start_and_end(call, numbers, monkeypatch):
    lookups, metadata = [], KafkaClient.metadata

    def counting(client, topics):
        lookups.append(topics)
        return metadata(client, topics)

    monkeypatch.setattr(KafkaClient, "metadata", counting)
    *_, last = search(call, SearchParams(numbers, until=str(START_MS + 100)))
    assert (len(last["records"]), lookups) == (50, [[numbers]] * 2)


def test_missing_topic_partition_or_offset_is_reported(console, numbers):
    with pytest.raises(Refused, match="has no partition 9"):
        console.search(topic=numbers, partition=9)
    with pytest.raises(Refused, match="does not exist"):
        console.search(topic="absent")
    with pytest.raises(Refused, match="no record at offset 1000"):
        console.query("record", topic=numbers, partition=0, offset="1000")


def test_a_resumed_tail_misses_nothing_and_a_fast_one_counts_what_it_skips(console, broker):
    topic = create_topic(broker.bootstrap, "tailed")
    produce(broker.bootstrap, topic, [b"before"])
    with closing(console.events("records.tail", topic=topic)) as events:
        first = next(events)
    assert (first["records"], first["cursor"]) == ([], {"0": "1"})
    produce(broker.bootstrap, topic, map(str, range(500)))
    matched = 0
    with closing(console.events("records.tail", topic=topic, cursor=first["cursor"])) as events:
        while matched < 500:
            event = next(events)
            matched += event["matched"]
            assert len(event["records"]) <= 50
    assert (matched, values(event)[0], event["cursor"]) == (500, "499", {"0": "501"})


@pytest.fixture
def call(environment):
    """A `Call` for running console operations in-process."""
    return Call(Run(environment=environment), ())


def test_a_search_assigns_only_numeric_offsets(call, numbers, monkeypatch):
    """librdkafka can apply the result of an earlier lookup of the end to the next assignment, which skips records."""
    assigned = []
    monkeypatch.setattr(
        "rpk.client.records.consumer.library_starts",
        lambda starts: assigned.extend(starts.values()) or library_starts(starts),
    )
    list(search(call, SearchParams(numbers)))
    assert min(each.offset for each in assigned) >= 0


def test_a_tail_notices_a_deleted_topic_and_reads_its_successor_from_the_start(
    call, console, broker, monkeypatch
):
    monkeypatch.setattr(records_api, "METADATA_CHECK_S", 0)
    topic = create_topic(broker.bootstrap, "recreated")
    produce(broker.bootstrap, topic, [b"old"])
    with closing(tail(call, TailParams(topic))) as events:
        first = next(events)
        console.change("topic.delete", topic=topic)
        with pytest.raises(RpkError, match="does not exist"):
            list(events)
    produce(broker.bootstrap, create_topic(broker.bootstrap, topic), [b"a", b"b"])
    position = {"cursor": first["cursor"], "topic_id": first["topic_id"]}
    with closing(console.events("records.tail", topic=topic, **position)) as events:
        assert values(next(each for each in events if each["records"]))[-1] == "a"


def test_a_tail_does_not_replay_a_partition_that_was_unavailable_at_first(
    call, console, numbers, monkeypatch
):
    monkeypatch.setattr(Reader, "offset_ranges", lambda *_: ({0: range(1000)}, {1: RpkError("no leader")}))
    with closing(tail(call, TailParams(numbers))) as events:
        cursor = next(events)["cursor"]
    assert cursor == {0: "1000", 1: None}
    with closing(console.events("records.tail", topic=numbers, partition=1, cursor=cursor)) as events:
        event = next(events)
    assert (event["records"], event["cursor"]["1"]) == ([], "1000")


def test_highly_compressed_records_are_not_fetched_all_at_once(call, broker):
    topic = create_topic(broker.bootstrap, "compressed")
    producer = Producer({"bootstrap.servers": broker.bootstrap, "compression.type": "zstd", "linger.ms": 0})
    for _ in range(20):
        producer.produce(topic, b"a" * 900_000)
        assert producer.flush(60) == 0
    with Reader(call.run, topic) as reader:
        fetches = [[record.offset() for record in records] for records in reader.read({0: range(1, 19)})]
    assert [offset for each in fetches for offset in each] == list(range(1, 19))
    assert max(map(len, fetches)) <= 6


def test_an_edited_record_keeps_the_schema_of_its_guid_header(console, broker):
    topic = create_topic(broker.bootstrap, "guid")
    schemas = [
        json.dumps({"type": "record", "name": "Guid", "fields": [{"name": "n", "type": kind}]})
        for kind in ("int", "double")
    ]
    with SchemaRegistryClient({"url": broker.registry_url}) as registry:
        for schema in schemas:
            context = SerializationContext(topic, MessageField.VALUE, [])
            serializer = AvroSerializer(
                registry, schema, conf={"schema.id.serializer": header_schema_id_serializer}
            )
            produce(
                broker.bootstrap,
                topic,
                [{"value": serializer({"n": 1}, context), "headers": context.headers}],
            )
        guid = console.query("record", topic=topic, partition=0, offset="0", decode=True)["value"]["schema"]
        console.change(
            "record.produce", topic=topic, value={"encoding": "schema", "text": '{"n": 2}', "schema": guid}
        )
        edited = consume(broker, topic, 3)[2][1]
        assert (
            repr(AvroDeserializer(registry)(edited, SerializationContext(topic, MessageField.VALUE)))
            == "{'n': 2}"
        )


def test_a_resend_within_a_topic_keeps_the_partition(console, broker):
    topic = create_topic(broker.bootstrap, "again", 2)
    produce(broker.bootstrap, topic, [{"key": b"k", "value": b"v", "partition": at} for at in (0, 1)])
    console.change("records.resend", topic=topic, to=topic, places=[[0, "0"], [1, "0"]])
    assert sorted(each["partition"] for each in console.search(topic=topic)["records"]) == [0, 0, 1, 1]


def test_records_of_confluents_serializer_are_decoded_and_searched(console, broker):
    topic = create_topic(broker.bootstrap, "avro")
    schema = json.dumps({"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]})
    with SchemaRegistryClient({"url": broker.registry_url}) as registry:
        value = AvroSerializer(registry, schema)(
            {"id": 2**63 - 1}, SerializationContext(topic, MessageField.VALUE)
        )
    lookalikes = [{"key": at.to_bytes(5, "big") + b"k", "value": b"plain"} for at in range(1000, 1030)]
    produce(broker.bootstrap, topic, [value, *lookalikes])
    page = console.search(topic=topic, decode=True, text="9223372036854775807")
    assert [json.loads(each) for each in values(page)] == [{"id": 2**63 - 1}]
    assert page["undecoded"] >= 30
    assert console.search(topic=topic, oldest=True)["records"][0]["value"]["kind"] == "binary"


def test_an_edited_protobuf_record_keeps_its_message(console, broker):
    topic = create_topic(broker.bootstrap, "proto")
    schema = 'syntax = "proto3"; message First { int32 n = 1; string s = 2; } message Second { int32 n = 1; }'
    console.change("schema.register", subject="proto-value", schema=schema, type="PROTOBUF")
    console.change(
        "record.produce", topic=topic, value={"encoding": "schema", "text": '{"n": 7}', "message": "Second"}
    )
    value = console.query("record", topic=topic, partition=0, offset="0", decode=True)["value"]
    assert (value["message"], json.loads(value["text"])) == ("Second", {"n": 7})
    assert base64.b64decode(value["base64"])[5:] == b"\x02\x02\x08\x07"
    console.change("record.produce", topic=topic, value={"encoding": "schema", "text": '{"s": "茶"}'})
    assert values(console.search(topic=topic, decode=True, limit=1)) == ['{"n": 0, "s": "茶"}']
    with pytest.raises(Refused, match="does not match its schema"):
        console.plan("record.produce", topic=topic, value={"encoding": "schema", "text": '{"m": 7}'})


def test_exports_are_whole_and_safe_in_a_spreadsheet(console, broker):
    topic = create_topic(broker.bootstrap, "exported")
    long = "x" * 5000
    produce(
        broker.bootstrap,
        topic,
        [{"key": b"\xff", "value": "=1+1", "headers": [("h", None)]}, b"skipped", long, {"key": b""}],
    )

    def export(format):
        events = console.events(
            "records.export", topic=topic, format=format, places=[[0, "3"], [0, "0"], [0, "2"]]
        )
        return "".join(event["text"] for event in events)

    rows = list(csv.DictReader(io.StringIO(export("csv"))))
    assert [(row["key"], row["key_encoding"], row["value"], row["value_encoding"]) for row in rows] == [
        ("/w==", "base64", "'=1+1", ""),
        ("", "null", long, ""),
        ("", "", "", "null"),
    ]
    assert [json.loads(line).get("value") for line in export("jsonl").splitlines()] == ["=1+1", long, None]


def test_dead_letters_return_unchanged_to_the_topics_in_their_headers(console, broker):
    dead, first, second = (create_topic(broker.bootstrap, name) for name in ("dead", "first", "second"))
    letters = [
        (b"\xff", b"a\r\n", [("from", b"first"), ("twice", b"1"), ("twice", None)]),
        (None, b"x" * 1_020_000, [("from", b"second")]),
        (b"k", None, [("from", b"first")]),
        (None, b"", [("from", b"_schemas")]),
        (None, b"", None),
    ]
    produce(
        broker.bootstrap,
        dead,
        [dict(zip(("key", "value", "headers"), each, strict=True)) for each in letters],
    )

    def plan(*offsets):
        return console.plan(
            "records.resend", topic=dead, to="from", by_header=True, places=[[0, str(at)] for at in offsets]
        )

    with pytest.raises(Refused, match="_schemas"):
        plan(0, 3)
    with pytest.raises(Refused, match="0/4 has no topic name"):
        plan(0, 4)
    planned = plan(2, 1, 0)
    assert "null value" in planned["warnings"][0]
    assert console.call("apply", plan=planned["id"])["message"] == "Resent 3 records to first, second."
    assert consume(broker, first, 2) == [letters[0], letters[2]]
    assert consume(broker, second, 1) == [letters[1]]


def test_a_plan_does_not_recreate_a_destination_that_was_deleted_since(console, broker, numbers):
    topic = create_topic(broker.bootstrap, "gone")
    plans = [
        console.plan("record.produce", topic=topic),
        console.plan("records.resend", topic=numbers, to=topic, places=[[0, "0"]]),
    ]
    console.change("topic.delete", topic=topic)
    for plan in plans:
        with pytest.raises(Refused, match="does not exist"):
            console.call("apply", plan=plan["id"])


def test_a_rejected_record_is_an_error(console, broker):
    topic = create_topic(broker.bootstrap, "small", max_message_bytes="1000")
    noise = "".join(format(hash((at, at)) & 0xFFFFFFFF, "08x") for at in range(1000))
    with pytest.raises(Refused, match="MESSAGE_TOO_LARGE"):
        console.change("record.produce", topic=topic, value={"encoding": "hex", "text": noise})


def test_a_reset_does_not_count_deleted_records_as_skipped(console, broker):
    topic = create_topic(broker.bootstrap, "trimmed")
    produce(broker.bootstrap, topic, map(str, range(10)))
    with closing(Consumer({"bootstrap.servers": broker.bootstrap, "group.id": "behind"})) as consumer:
        consumer.commit(offsets=[TopicPartition(topic, 0, 1)], asynchronous=False)
    admin = AdminClient({"bootstrap.servers": broker.bootstrap})
    for deleted in admin.delete_records([TopicPartition(topic, 0, 6)]).values():
        deleted.result(60)
    assert console.plan("group.seek", group="behind", to="start")["warnings"] == []
    assert console.plan("group.seek", group="behind", to="end")["warnings"] == [
        "The group will skip up to 4 records."
    ]
    assert values(console.search(topic=topic, offset="1")) == ["6", "7", "8", "9"]
